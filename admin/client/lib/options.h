/* Options and arguments of a verb, declared as a table. The parser, the usage line, --help, the man pages and the
 * completion of bash all read it.
 *
 *     static struct { int batch; bool strict; struct texts bind; struct job_key key; } o = { .batch = 1 };
 *     static const struct option options[] = {
 *         VALUE("batch-size", 0, "N", parse_int, &o.batch, "instances that are killed at once (default: 1)"),
 *         FLAG("strict", 0, &o.strict, "fail if an instance does not exist"),
 *         GROUP(config_options),
 *         ARGUMENT("CLUSTER/ROLE/ENV/NAME", parse_job_key, &o.key, "the job"),
 *         OPTIONS_END,
 *     };
 *
 * As with Python's argparse, which Aurora's client uses, options may be shortened, may follow the arguments, and take
 * their value as `--name value` or `--name=value`. An abbreviation must fit only one option of client.command, or
 * only one of those that Aurora has too (aurora_options.h). */
#ifndef AURORA_ADMIN_CLIENT_LIB_OPTIONS_H
#define AURORA_ADMIN_CLIENT_LIB_OPTIONS_H

#include "admin/client/lib/client.h"

/* Reads `text` into *to. On failure returns false, with the reason in `why` or nothing there for "invalid value". */
typedef bool (*option_parser)(const char *text, void *to, struct buf *why);

enum option_kind {
    OPTION_END,
    OPTION_FLAG,     /* bool */
    OPTION_VALUE,    /* given several times, the last one counts, unless the parser collects them */
    OPTION_GROUP,    /* the options of another table */
    OPTION_ARGUMENT, /* without dashes */
    OPTION_OPTIONAL, /* an argument that may be missing */
    OPTION_SEVERAL,  /* one or more arguments; others may follow it */
    OPTION_COMMAND,  /* the last argument: any number of words, none of which is an option after the first */
};

struct option {
    enum option_kind kind;
    const char *name;    /* "batch-size"; of an argument: what help calls it */
    char letter;         /* -b, or 0 */
    const char *value;   /* what help calls the value */
    const char *choices; /* NULL, or the allowed values: "PENDING,RUNNING" */
    option_parser parse;
    void *to;
    const char *help;
    const struct option *group;
};

#define FLAG(name, letter, to, help)                                                                                   \
    {                                                                                                                  \
        OPTION_FLAG, name, letter, NULL, NULL, NULL, to, help, NULL                                                    \
    }
#define VALUE(name, letter, value, parse, to, help)                                                                    \
    {                                                                                                                  \
        OPTION_VALUE, name, letter, value, NULL, parse, to, help, NULL                                                 \
    }
#define CHOICE(name, letter, choices, to, help)                                                                        \
    {                                                                                                                  \
        OPTION_VALUE, name, letter, NULL, choices, parse_text, to, help, NULL                                          \
    }
#define GROUP(table)                                                                                                   \
    {                                                                                                                  \
        OPTION_GROUP, NULL, 0, NULL, NULL, NULL, NULL, NULL, table                                                     \
    }
#define ARGUMENT(name, parse, to, help)                                                                                \
    {                                                                                                                  \
        OPTION_ARGUMENT, name, 0, NULL, NULL, parse, to, help, NULL                                                    \
    }
#define OPTIONAL_ARGUMENT(name, parse, to, help)                                                                       \
    {                                                                                                                  \
        OPTION_OPTIONAL, name, 0, NULL, NULL, parse, to, help, NULL                                                    \
    }
#define SEVERAL_ARGUMENTS(name, parse, to, help)                                                                       \
    {                                                                                                                  \
        OPTION_SEVERAL, name, 0, NULL, NULL, parse, to, help, NULL                                                     \
    }
#define COMMAND_WORDS(name, to, help)                                                                                  \
    {                                                                                                                  \
        OPTION_COMMAND, name, 0, NULL, NULL, parse_texts, to, help, NULL                                               \
    }
#define OPTIONS_END                                                                                                    \
    {                                                                                                                  \
        OPTION_END, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL                                                        \
    }

/* In client.arena. */
struct texts {
    const char **v;
    uint32_t n;
};
void texts_add(struct texts *t, const char *text);

/* Parsers for common types. */
bool parse_text(const char *text, void *to, struct buf *why);   /* const char * */
bool parse_texts(const char *text, void *to, struct buf *why);  /* struct texts: each use adds one */
bool parse_int(const char *text, void *to, struct buf *why);    /* int */
bool parse_count(const char *text, void *to, struct buf *why);  /* int, at least 1 */
bool parse_number(const char *text, void *to, struct buf *why); /* double */

/* --json, --verbose and the others that every verb has. */
extern const struct option common_options[];

/* Whether --help is certainly among the options, and not a word of a command. Nothing is parsed. */
bool options_ask_for_help(const struct verb *v, int argc, char **argv);
/* Reads the command line after the verb. STATUS_OK: run the verb. With *ret_done set, there is nothing left to do: help
 * was printed. */
enum status options_parse(const struct verb *v, int argc, char **argv, bool *ret_done);
/* Prints the usage and an error; returns STATUS_USAGE. For errors that a verb finds in its arguments. */
enum status usage_error(const struct verb *v, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* "usage: aurora job kill [--strict] ... CLUSTER/ROLE/ENV/NAME", broken into lines of this width. */
void options_usage(struct buf *out, const char *command, const struct option *options, unsigned width);
/* The whole text of --help. */
void options_help(struct buf *out, const char *command, const struct verb *v, unsigned width);
/* Calls fn for each option of the table and of its groups, in order. */
void options_each(const struct option *options, void (*fn)(const struct option *o, void *arg), void *arg);

/* Whether it stands without dashes. */
bool option_is_argument(const struct option *o);
/* The option that a word such as "--batch-size=3", "--batch" or "-b" means, or NULL. */
const struct option *options_find(const struct verb *v, const char *word);
/* What the n-th argument without dashes is, counted from 0, or NULL. */
const struct option *options_argument(const struct option *options, unsigned n);

#endif
