/* The command line: Aurora's flags (admin/server/config/flags.def), in both grammars that Aurora has had.
 *
 *   -flag=value   -flag value       a value; quotes around it are removed
 *   -flag         -no_flag          true and false, for booleans
 *   --flag                          the same as -flag
 *   -org.apache.aurora.X.flag=value the same as -flag=value
 *   @file                           stands for the lines of that file, except blank lines and comments (#)
 *
 * A list may be given more than once, which adds to it. Any other flag that is given twice is an error, and so is
 * everything that is not understood.
 *
 * The parser does no I/O (files come through a callback) and never exits. Warnings go to the process log. */
#ifndef AURORA_ADMIN_SERVER_CONFIG_FLAGS_H
#define AURORA_ADMIN_SERVER_CONFIG_FLAGS_H

#include "core/base/arena.h"
#include "core/base/buf.h"
#include "core/base/str.h"

enum flag_id {
#define GROUP(title)
#define FLAG(name, kind, def, rule, effect, help) FLAG_##name,
#define CHOICE(name, kind, def, choices, effect, help) FLAG_##name,
#include "admin/server/config/flags.def"
#undef GROUP
#undef FLAG
#undef CHOICE
    FLAG_COUNT
};

enum flag_kind {
    KIND_TEXT,
    KIND_SECRET,    /* a text that is never shown */
    KIND_REGEX,     /* a text; its user compiles it */
    KIND_BOOL,      /* true, false in any case */
    KIND_INT,       /* 32 bits */
    KIND_LONG,      /* 64 bits */
    KIND_DOUBLE,    /* finite */
    KIND_TIME,      /* a duration with a unit (core/base/quantity.h) */
    KIND_DATA,      /* a size with a unit; BITS, Kb, Mb and Gb count bits */
    KIND_ENUM,      /* one of the choices, any case */
    KIND_ENUMS,     /* a list of them */
    KIND_LIST,      /* a,b,c */
    KIND_HOSTPORTS, /* a list of host:port; the port may be * */
    KIND_PARAMS,    /* a list of name=value */
    KIND_VOLUMES,   /* a list of host:container:rw|ro */

    KIND_SECONDS = KIND_TIME, /* differs only in the unit of its setting */
};

enum flag_rule { RULE_ANY, RULE_REQUIRED, RULE_POSITIVE, RULE_NOT_NEGATIVE, RULE_PORT };
enum flag_effect { EFFECT_OF_ACTS, EFFECT_OF_NEVER, EFFECT_OF_REFUSED };

struct flag_value {
    bool given;      /* on the command line */
    struct str text; /* as given or the default; lists joined by commas; unset: neither */
    union {
        bool b;
        int64_t i; /* INT, LONG; TIME in nanoseconds; DATA in bytes */
        double d;
        struct {
            struct str *v;
            uint32_t n;
        } list;
    };
};

struct flags {
    struct flag_value v[FLAG_COUNT];
    bool help;               /* -h or -help was given; all other arguments are ignored */
    struct str command_line; /* all arguments, separated by blanks, with secrets masked */
    struct arena arena;
};

/* Appends the content of a file to out. Returns 0 or an error. */
typedef int (*flags_read_file)(const char *path, struct buf *out, void *arg);

/* Reads argv[1..argc-1] into *f, which is zeroed; flags_release() is due in any case. Without `read`, @file is an
 * error. ERR_INVALID with one line in err_text. */
int flags_parse(struct flags *f, int argc, const char *const *argv, flags_read_file read, void *arg,
                struct buf *err_text);
void flags_release(struct flags *f);
/* Appends why a flag cannot be used, and returns ERR_INVALID. */
int flags_error(struct buf *err_text, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

const char *flag_name(enum flag_id id);
/* NULL if unset. The text of a list is its items joined by commas. */
const char *flag_text(const struct flags *f, enum flag_id id);
struct str flag_str(const struct flags *f, enum flag_id id);
bool flag_bool(const struct flags *f, enum flag_id id);
int64_t flag_int(const struct flags *f, enum flag_id id);
double flag_double(const struct flags *f, enum flag_id id);
int64_t flag_ms(const struct flags *f, enum flag_id id);    /* of a TIME, rounded up */
int64_t flag_bytes(const struct flags *f, enum flag_id id); /* of a DATA, rounded up */
const struct str *flag_list(const struct flags *f, enum flag_id id, uint32_t *ret_n);
/* The text for logs and pages: secrets are masked, and an unset flag is "". */
struct str flag_shown(const struct flags *f, enum flag_id id);
/* A warning if the flag was given but has no effect, or NULL. It is valid until the next call with the same `out`. */
const char *flag_warning(const struct flags *f, enum flag_id id, struct buf *out);

/* The text that -help prints. */
void flags_help(struct buf *out);

#endif
