#include "admin/server/config/flag_table.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/mask.h"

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
    if (v->given && !flag_is_list(fl)) {
        buf_addf(err_text, "flag -%s is given more than once", fl->name);
        return ERR_INVALID;
    }
    struct str text = unquote(raw);
    if (flag_is_list(fl) && !v->given) v->list.n = 0; /* what is given replaces the default */
    v->given = true;
    if (flag_read(f, fl, v, text) != 0) {
        buf_addf(err_text, "flag -%s: '%.*s' is not %s", fl->name, STR_ARG(shown(fl, text)), flag_expects(fl));
        return ERR_INVALID;
    }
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
    uint32_t n, cap;
};

static int add_arg(struct flags *f, struct args *a, struct str s, struct buf *err_text)
{
    if (a->n == LIMIT_FLAG_ARGUMENTS) {
        buf_addf(err_text, "more than %d arguments", LIMIT_FLAG_ARGUMENTS);
        return ERR_INVALID;
    }
    if (a->n == a->cap) {
        uint32_t cap = a->cap ? 2 * a->cap : 64;
        struct str *v = ARENA_ARRAY(&f->arena, struct str, cap);
        if (a->n) memcpy(v, a->v, a->n * sizeof(*v));
        a->v = v;
        a->cap = cap;
    }
    a->v[a->n++] = arena_str(&f->arena, s);
    return 0;
}

static int add_file(struct flags *f, struct args *a, const char *path, flags_read_file read, void *arg,
                    struct buf *err_text)
{
    struct buf content = { 0 };
    int err = read ? read(path, &content, arg) : ERR_NOT_FOUND;
    if (err) buf_addf(err_text, "can't read the arguments in %s: %s", path, err_str(err));
    for (size_t at = 0; !err && at < content.len;) {
        const char *p = (const char *)content.data + at;
        const char *nl = memchr(p, '\n', content.len - at);
        size_t n = nl ? (size_t)(nl - p) : content.len - at;
        at += n + 1;
        struct str line = str_trim((struct str){ p, (uint32_t)n });
        if (line.n && line.p[0] != '#') err = add_arg(f, a, line, err_text);
    }
    buf_release(&content);
    return err ? ERR_INVALID : 0;
}

static int collect(struct flags *f, struct args *a, int argc, const char *const *argv, flags_read_file read, void *arg,
                   struct buf *err_text)
{
    for (int i = 1; i < argc; i++) {
        int err = argv[i][0] == '@' && argv[i][1] ? add_file(f, a, argv[i] + 1, read, arg, err_text)
                                                  : add_arg(f, a, str_c(argv[i]), err_text);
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
    struct str value; /* unset without = */
};

static struct option split_option(struct str arg)
{
    struct option o = { 0 };
    uint32_t dashes = arg.n > 1 && arg.p[1] == '-' ? 2 : 1;
    o.name = (struct str){ arg.p + dashes, arg.n - dashes };
    const char *eq = memchr(o.name.p, '=', o.name.n);
    if (eq) {
        o.value = (struct str){ eq + 1, (uint32_t)(o.name.p + o.name.n - eq - 1) };
        o.name.n = (uint32_t)(eq - o.name.p);
    }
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
    return is_option(arg) && split_option(arg).id >= 0;
}

static bool is_bool_word(struct str s)
{
    bool b;
    return flag_read_bool(s.p, &b) == 0;
}

static int set_bool(struct flags *f, const struct option *o, struct buf *err_text)
{
    struct str value = o->value.p ? unquote(o->value) : STR("true");
    if (o->negated && value.n == 4 && strncasecmp(value.p, "true", 4) == 0)
        value = STR("false");
    else if (o->negated && value.n == 5 && strncasecmp(value.p, "false", 5) == 0)
        value = STR("true");
    return set_value(f, (enum flag_id)o->id, value, err_text);
}

/* Reads the option at args[*at] and moves *at past it and its value. */
static int read_option(struct flags *f, const struct args *args, uint32_t *at, struct buf *err_text)
{
    struct str arg = args->v[(*at)++];
    if (!is_option(arg)) {
        buf_addf(err_text, "'%.*s' is not a flag: flags begin with a dash (see -help)", STR_ARG(arg));
        return ERR_INVALID;
    }
    struct option o = split_option(arg);
    if (o.id < 0) {
        buf_addf(err_text, "unknown flag -%.*s (see -help)", STR_ARG(o.name));
        return ERR_INVALID;
    }
    const struct flag *fl = &flag_table[o.id];
    struct str next = *at < args->n ? args->v[*at] : (struct str){ 0 };
    if (fl->kind == KIND_BOOL) {
        if (!o.value.p && !o.negated && next.p && is_bool_word(next)) o.value = args->v[(*at)++];
        return set_bool(f, &o, err_text);
    }
    if (!o.value.p) {
        if (!next.p || names_flag(next)) {
            buf_addf(err_text, "flag -%s needs a value: %s", fl->name, flag_expects(fl));
            return ERR_INVALID;
        }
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
    struct str joined = arena_str(&f->arena, (struct str){ buf_cstr(&b), (uint32_t)b.len });
    buf_release(&b);
    return joined;
}

/* What only the whole command line shows: flags that are missing or that must not be ignored. */
static int check_whole(const struct flags *f, struct buf *err_text)
{
    for (int id = 0; id < FLAG_COUNT; id++) {
        const struct flag *fl = &flag_table[id];
        const struct flag_value *v = &f->v[id];
        if (fl->rule == RULE_REQUIRED && !v->given) {
            buf_addf(err_text, "flag -%s is required: %s", fl->name, fl->help);
            return ERR_INVALID;
        }
        if (fl->effect == EFFECT_OF_REFUSED && v->given && (!fl->def || strcasecmp(v->text.p, fl->def) != 0)) {
            buf_addf(err_text, "flag -%s=%.*s is not supported, and ignoring it would not be safe (%s)", fl->name,
                     STR_ARG(v->text), fl->help);
            return ERR_INVALID;
        }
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

static int parse(struct flags *f, int argc, const char *const *argv, flags_read_file read, void *arg,
                 struct buf *err_text)
{
    struct args args = { 0 };
    set_defaults(f);
    if (collect(f, &args, argc, argv, read, arg, err_text) != 0) return ERR_INVALID;
    for (uint32_t i = 0; i < args.n && !f->help; i++) f->help = asks_for_help(args.v[i]);
    if (f->help) return 0;
    for (uint32_t at = 0; at < args.n;)
        if (read_option(f, &args, &at, err_text) != 0) return ERR_INVALID;
    take_former(f);
    f->command_line = join_args(f, &args);
    return check_whole(f, err_text);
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
