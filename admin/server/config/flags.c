#include "admin/server/config/flag_table.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/mask.h"
#include "core/base/textfile.h"

#include <assert.h>
#include <ctype.h>

const struct flag flag_table[FLAG_COUNT] = {
#define GROUP(title)
#define FLAG(name, kind, def, rule, effect, help)                                                                      \
    [FLAG_##name] = { #name, KIND_##kind, def, RULE_##rule, EFFECT_OF_##effect, NULL, help },
#define CHOICE(name, kind, def, choices, effect, help)                                                                 \
    [FLAG_##name] = { #name, KIND_##kind, def, RULE_ANY, EFFECT_OF_##effect, choices, help },
#include "admin/server/config/flags.def"
#undef GROUP
#undef FLAG
#undef CHOICE
};

/* Blanks and one pair of quotes around a value are not part of it. */
static struct str unquote(struct str s)
{
    s = str_trim(s);
    if (s.n >= 2 && (s.p[0] == '"' || s.p[0] == '\'') && s.p[s.n - 1] == s.p[0]) s.p++, s.n -= 2;
    return s;
}

static struct str shown(const struct flag *fl, struct str text)
{
    return fl->kind == KIND_SECRET ? STR(MASKED) : text;
}

static int set_value(struct flags *f, enum flag_id id, struct str raw, struct buf *err_text)
{
    const struct flag *fl = &flag_table[id];
    struct flag_value *v = &f->v[id];
    if (v->given && !flag_is_list(fl)) return flags_error(err_text, "flag -%s is given more than once", fl->name);
    struct str text = unquote(raw);
    if (flag_is_list(fl) && !v->given) v->list.n = 0; /* what is given replaces the default */
    v->given = true;
    if (flag_read(f, fl, v, text) != 0)
        return flags_error(err_text, "flag -%s: '%.*s' is not %s", fl->name, STR_ARG(shown(fl, text)),
                           flag_expects(fl));
    if (fl->kind == KIND_DATA && flag_counts_bits(text))
        log_settings_warning(arena_textf(
            &f->arena, "flag -%s: '%s' counts bits, as in Aurora; KB, MB and GB count bytes", fl->name, v->text.p));
    const char *broken = flag_broken_rule(fl, v);
    if (broken) buf_addf(err_text, "flag -%s: '%.*s' %s", fl->name, STR_ARG(shown(fl, text)), broken);
    return broken ? ERR_INVALID : 0;
}

static void set_defaults(struct flags *f)
{
    for (int id = 0; id < FLAG_COUNT; id++) {
        const struct flag *fl = &flag_table[id];
        struct flag_value *v = &f->v[id];
        if (!fl->def) continue;
        int err = flag_read(f, fl, v, str_c(fl->def));
        assert(err == 0);
        assert(!flag_broken_rule(fl, v));
    }
}

/* ---------------- arguments ---------------- */

struct args {
    struct str *v;
    const char **origins; /* "file:line: " for each, or "" for the command line */
    uint32_t n;
};

static int add_arg(struct flags *f, struct args *a, struct str s, const char *origin, struct buf *err_text)
{
    if (a->n == LIMIT_FLAG_ARGUMENTS) return flags_error(err_text, "more than %d arguments", LIMIT_FLAG_ARGUMENTS);
    a->origins[a->n] = origin;
    a->v[a->n++] = arena_str(&f->arena, s);
    return 0;
}

/* Appends the lines of a file, except empty ones and comments. `what` names its content in messages. */
static int add_file(struct flags *f, struct args *a, const char *path, const char *what, flags_read_file read,
                    void *arg, struct buf *err_text)
{
    struct buf content = { 0 };
    uint32_t number = 1;
    int err = read ? read(path, &content, arg) : ERR_NOT_FOUND;
    const char *problem = err ? NULL : textfile_decode(&content, &number);
    if (err) buf_addf(err_text, "cannot read %s in %s: %s", what, path, err_str(err));
    if (problem) buf_addf(err_text, "%s:%u: %s", path, number, problem);

    for (struct str rest = str_c(buf_cstr(&content)); !err && !problem && rest.n; number++) {
        struct str line = str_trim(str_cut(&rest, '\n'));
        if (line.n && line.p[0] != '#')
            err = add_arg(f, a, line, arena_textf(&f->arena, "%s:%u: ", path, number), err_text);
    }
    buf_release(&content);
    return err || problem ? ERR_INVALID : 0;
}

static int collect(struct flags *f, struct args *a, int argc, const char *const *argv, flags_read_file read, void *arg,
                   struct buf *err_text)
{
    for (int i = 1; i < argc; i++) {
        int err = argv[i][0] == '@' && argv[i][1] ? add_file(f, a, argv[i] + 1, "the arguments", read, arg, err_text)
                                                  : add_arg(f, a, str_c(argv[i]), "", err_text);
        if (err) return err;
    }
    return 0;
}

static int find_flag(struct str name)
{
    for (int id = 0; id < FLAG_COUNT; id++)
        if (str_eq(str_c(flag_table[id].name), name)) return id;
    return -1;
}

/* One argument that begins with a dash, taken apart. */
struct option {
    int id; /* -1: unknown */
    bool negated;
    struct str name;  /* without dashes */
    struct str value; /* after = or whitespace; otherwise unset */
};

static struct option split_option(struct str arg)
{
    struct option o = { 0 };
    uint32_t dashes = arg.n > 1 && arg.p[1] == '-' ? 2 : 1;
    o.name = (struct str){ arg.p + dashes, arg.n - dashes };
    uint32_t n = 0;
    while (n < o.name.n && o.name.p[n] != '=' && !isspace((unsigned char)o.name.p[n])) n++;
    struct str rest = str_trim((struct str){ o.name.p + n, o.name.n - n });
    if (rest.n) o.value = *rest.p == '=' ? (struct str){ rest.p + 1, rest.n - 1 } : rest;
    o.name.n = n;
    struct str last = o.name; /* without the class of a qualified name */
    const char *dot = memrchr(last.p, '.', last.n);
    if (dot) last = (struct str){ dot + 1, (uint32_t)(last.p + last.n - dot - 1) };
    o.id = find_flag(last);
    if (o.id < 0 && last.n > 3 && memcmp(last.p, "no_", 3) == 0) {
        int id = find_flag((struct str){ last.p + 3, last.n - 3 });
        if (id >= 0 && flag_table[id].kind == KIND_BOOL) {
            o.id = id;
            o.negated = true;
        }
    }
    return o;
}

static bool is_option(struct str arg)
{
    return arg.n > 1 && arg.p[0] == '-';
}

static bool names_flag(struct str arg)
{
    /* With whitespace after the name it is a value, as in: -thermos_executor_flags "--hostname x" */
    return is_option(arg) && split_option(arg).id >= 0 && strcspn(arg.p, " \t") >= strcspn(arg.p, "=");
}

static bool is_bool_word(struct str s)
{
    bool b;
    return flag_read_bool(s.p, &b) == 0;
}

static int set_bool(struct flags *f, const struct option *o, struct buf *err_text)
{
    struct str value = o->value.p ? unquote(o->value) : STR("true");
    if (o->negated && str_eq_nocase(value, STR("true")))
        value = STR("false");
    else if (o->negated && str_eq_nocase(value, STR("false")))
        value = STR("true");
    return set_value(f, (enum flag_id)o->id, value, err_text);
}

/* A flag that starts a word of the value. The executor's options have two dashes, and some have our names. */
static int embedded_flag(const struct option *o)
{
    for (const char *p = o->value.p; p < o->value.p + o->value.n; p++) {
        if (*p != '-' || !isspace((unsigned char)p[-1])) continue;
        if (p[1] == '-' && o->id == FLAG_thermos_executor_flags) continue;
        int id = split_option((struct str){ p, (uint32_t)strcspn(p, "= \t\n") }).id;
        if (id >= 0) return id;
    }
    return -1;
}

/* Where a comment or a shell's continuation starts in the value, or its end. */
static const char *find_trailer(struct str value)
{
    const char *quote = value.n && strchr("\"'", *value.p) ? memchr(value.p + 1, *value.p, value.n - 1) : NULL;
    const char *p = quote ? quote : value.p, *end = value.p + value.n;
    while (p < end && !(isspace((unsigned char)p[-1]) && (*p == '#' || (*p == '\\' && p + 1 == end)))) p++;
    return p;
}

/* Handles what a shell would have taken out of a value, which follows its flag's name in the same argument. */
static int clean_value(struct flags *f, struct option *o, const char *origin, struct buf *err_text)
{
    const struct flag *fl = &flag_table[o->id];
    struct str whole = str_trim(o->value);
    struct str value = *origin ? str_trim((struct str){ whole.p, (uint32_t)(find_trailer(whole) - whole.p) }) : whole;
    bool is_quoted = value.n > 1 && unquote(value).n < value.n && !memchr(value.p + 1, *value.p, value.n - 2);
    o->value = value.n || !whole.n || fl->kind != KIND_BOOL ? value : STR("true");

    int other = is_quoted || !value.n ? -1 : embedded_flag(o);
    if (other >= 0) {
        const char *message = arena_textf(
            &f->arena, "flag -%s: its value contains the flag -%s; put each flag on its own line, or quote the value",
            fl->name, flag_table[other].name);
        if (o->id != FLAG_thermos_executor_flags) return flags_error(err_text, "%s", message);
        log_settings_warning(arena_textf(&f->arena, "%s%s", origin, message));
    }

    /* In free text it may be meant. Dropping it could change a password, or the directory of the replicated log. */
    bool is_text =
        fl->kind == KIND_TEXT || fl->kind == KIND_SECRET || fl->kind == KIND_REGEX || fl->kind == KIND_PARAMS;
    if (value.n < whole.n && is_text && !is_quoted && o->id != FLAG_mesos_master_address) {
        o->value = whole;
        log_settings_warning(
            arena_textf(&f->arena, "%sflag -%s: the comment or backslash is part of its value; put the value in quotes",
                        origin, fl->name));
    }
    return 0;
}

/* Reads the option at args[*at] and moves *at past it and its value. */
static int read_option(struct flags *f, const struct args *args, uint32_t *at, struct buf *err_text)
{
    struct str arg = args->v[(*at)++];
    if (!is_option(arg))
        return flags_error(err_text, "'%.*s' is not a flag: flags begin with a dash (see -help)",
                           (int)strcspn(arg.p, "= \t"), arg.p);
    struct option o = split_option(arg);
    if (o.id < 0) return flags_error(err_text, "unknown flag -%.*s (see -help)", STR_ARG(o.name));
    const struct flag *fl = &flag_table[o.id];
    if (o.value.p && clean_value(f, &o, args->origins[*at - 1], err_text) != 0) return ERR_INVALID;
    struct str next = *at < args->n ? args->v[*at] : (struct str){ 0 };
    if (fl->kind == KIND_BOOL) {
        if (!o.value.p && !o.negated && next.p && is_bool_word(next)) o.value = args->v[(*at)++];
        return set_bool(f, &o, err_text);
    }
    if (!o.value.p) {
        if (!next.p || names_flag(next))
            return flags_error(err_text, "flag -%s needs a value: %s", fl->name, flag_expects(fl));
        o.value = args->v[(*at)++];
    }
    return set_value(f, (enum flag_id)o.id, o.value, err_text);
}

static bool asks_for_help(struct str arg)
{
    static const char *const words[] = { "-h", "-help", "--h", "--help" };
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        if (str_eq(arg, str_c(words[i]))) return true;
    return false;
}

/* The arguments as one text, with the values of secrets masked. */
static struct str join_args(struct flags *f, const struct args *args)
{
    struct buf b = { 0 };
    bool secret_next = false;
    for (uint32_t i = 0; i < args->n; i++) {
        struct str arg = args->v[i];
        struct option o = is_option(arg) ? split_option(arg) : (struct option){ .id = -1 };
        bool secret = o.id >= 0 && flag_table[o.id].kind == KIND_SECRET;
        if (i) buf_addc(&b, ' ');
        if (secret && o.value.p)
            buf_addf(&b, "-%s=" MASKED, flag_table[o.id].name);
        else
            buf_add_str(&b, secret_next ? STR(MASKED) : arg);
        secret_next = secret && !o.value.p;
    }
    return buf_take(&b, &f->arena);
}

/* Names every required flag that is missing, and explains the first. */
static int check_required(const struct flags *f, struct buf *err_text)
{
    unsigned n_missing = 0;
    for (int id = 0; id < FLAG_COUNT; id++) {
        const struct flag *fl = &flag_table[id];
        if (fl->rule != RULE_REQUIRED || f->v[id].given) continue;
        if (n_missing == 0)
            buf_addf(err_text, "flag -%s is required: %s", fl->name, fl->help);
        else
            buf_addf(err_text, "%s -%s", n_missing == 1 ? ". Also missing:" : ",", fl->name);
        n_missing++;
    }
    return n_missing ? ERR_INVALID : 0;
}

/* What only the whole command line shows: flags that are missing or that must not be ignored. */
static int check_whole(const struct flags *f, struct buf *err_text)
{
    if (check_required(f, err_text)) return ERR_INVALID;

    for (int id = 0; id < FLAG_COUNT; id++) {
        const struct flag *fl = &flag_table[id];
        const struct flag_value *v = &f->v[id];
        if (fl->effect == EFFECT_OF_REFUSED && v->given && (!fl->def || strcasecmp(v->text.p, fl->def) != 0))
            return flags_error(err_text, "flag -%s=%.*s is not supported, and ignoring it would not be safe (%s)",
                               fl->name, STR_ARG(v->text), fl->help);
    }
    return 0;
}

/* Gives flags the values of their former names. */
static void take_former(struct flags *f)
{
    static const enum flag_id names[][2] = { { FLAG_first_schedule_delay, FLAG_initial_schedule_delay },
                                             { FLAG_max_schedule_penalty, FLAG_max_schedule_delay } };
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
        struct flag_value *now = &f->v[names[i][0]];
        const struct flag_value *former = &f->v[names[i][1]];
        if (former->given && !now->given) *now = *former;
    }
}

/* libmesos also takes the master as file://PATH, which holds the address, and as master@host:port. Reuses `lines`. */
static int resolve_master(struct flags *f, struct args *lines, flags_read_file read, void *arg, struct buf *err_text)
{
    struct str *address = &f->v[FLAG_mesos_master_address].text;
    if (strncmp(address->p, "file://", 7) == 0) {
        const char *path = address->p + 7;
        lines->n = 0;
        if (add_file(f, lines, path, "-mesos_master_address", read, arg, err_text) != 0) return ERR_INVALID;
        if (lines->n != 1 || !strchr(lines->v[0].p, ':'))
            return flags_error(err_text, "flag -mesos_master_address: %s must have one line, host:port or a zk:// URL",
                               path);
        *address = lines->v[0];
    }
    if (strncmp(address->p, "master@", 7) == 0) *address = str_c(address->p + 7);
    return 0;
}

static int parse(struct flags *f, int argc, const char *const *argv, flags_read_file read, void *arg,
                 struct buf *err_text)
{
    struct args args = { .v = ARENA_ARRAY(&f->arena, struct str, LIMIT_FLAG_ARGUMENTS),
                         .origins = ARENA_ARRAY(&f->arena, const char *, LIMIT_FLAG_ARGUMENTS) };
    set_defaults(f);
    if (collect(f, &args, argc, argv, read, arg, err_text) != 0) return ERR_INVALID;
    for (uint32_t i = 0; i < args.n && !f->help; i++) f->help = asks_for_help(args.v[i]);
    if (f->help) return 0;
    for (uint32_t at = 0; at < args.n;) {
        size_t before = err_text->len;
        buf_adds(err_text, args.origins[at]);
        if (read_option(f, &args, &at, err_text) != 0) return ERR_INVALID;
        err_text->len = before;
    }
    take_former(f);
    f->command_line = join_args(f, &args);
    if (check_whole(f, err_text) != 0) return ERR_INVALID;
    return resolve_master(f, &args, read, arg, err_text);
}

int flags_parse(struct flags *f, int argc, const char *const *argv, flags_read_file read, void *arg,
                struct buf *err_text)
{
    int err = parse(f, argc, argv, read, arg, err_text);
    /* One line, whatever the arguments held. */
    for (size_t i = 0; i < err_text->len; i++)
        if (err_text->data[i] < 0x20) err_text->data[i] = '?';
    return err;
}

int flags_error(struct buf *err_text, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(err_text, fmt, ap);
    va_end(ap);
    return ERR_INVALID;
}

void flags_release(struct flags *f)
{
    arena_release(&f->arena);
    memset(f, 0, sizeof(*f));
}

/* ---------------- reading the values ---------------- */

const char *flag_name(enum flag_id id)
{
    return flag_table[id].name;
}

const char *flag_text(const struct flags *f, enum flag_id id)
{
    return f->v[id].text.p;
}

struct str flag_str(const struct flags *f, enum flag_id id)
{
    return f->v[id].text;
}

bool flag_bool(const struct flags *f, enum flag_id id)
{
    assert(flag_table[id].kind == KIND_BOOL);
    return f->v[id].b;
}

int64_t flag_int(const struct flags *f, enum flag_id id)
{
    assert(flag_table[id].kind == KIND_INT || flag_table[id].kind == KIND_LONG);
    return f->v[id].i;
}

double flag_double(const struct flags *f, enum flag_id id)
{
    assert(flag_table[id].kind == KIND_DOUBLE);
    return f->v[id].d;
}

int64_t flag_ms(const struct flags *f, enum flag_id id)
{
    assert(flag_table[id].kind == KIND_TIME);
    return f->v[id].i / 1000000 + (f->v[id].i % 1000000 != 0);
}

int64_t flag_bytes(const struct flags *f, enum flag_id id)
{
    assert(flag_table[id].kind == KIND_DATA);
    return f->v[id].i;
}

const struct str *flag_list(const struct flags *f, enum flag_id id, uint32_t *ret_n)
{
    assert(flag_is_list(&flag_table[id]));
    *ret_n = f->v[id].list.n;
    return f->v[id].list.v;
}

struct str flag_shown(const struct flags *f, enum flag_id id)
{
    struct str text = f->v[id].text;
    return text.p ? shown(&flag_table[id], text) : STR("");
}
