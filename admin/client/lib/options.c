#include "admin/client/lib/options.h"

#include "admin/client/lib/aurora_options.h"
#include "admin/client/lib/output.h"
#include "core/base/text.h"

#include <ctype.h>

static const char *ignored;

const struct option common_options[] = {
    FLAG("json", 0, &client.json, "print the result as JSON"),
    FLAG("write-json", 0, &client.json, NULL),
    FLAG("verbose", 'v', &client.verbose, "print diagnostic messages"),
    VALUE("skip-hooks", 0, "HOOK,..", parse_text, &ignored, NULL),
    OPTIONS_END,
};

/* ---- parsers ---- */

bool parse_text(const char *text, void *to, struct buf *why)
{
    (void)why;
    *(const char **)to = text;
    return true;
}

void texts_add(struct texts *t, const char *text)
{
    t->v = client_grow(t->v, t->n, sizeof(*t->v));
    t->v[t->n++] = text;
}

bool parse_texts(const char *text, void *to, struct buf *why)
{
    (void)why;
    texts_add(to, text);
    return true;
}

bool parse_int(const char *text, void *to, struct buf *why)
{
    int64_t v;
    if (!text_parse_i64(str_trim(str_c(text)), &v) || v < INT32_MIN || v > INT32_MAX)
        return buf_fail(why, "'%s' is not a whole number", text);
    *(int *)to = (int)v;
    return true;
}

bool parse_count(const char *text, void *to, struct buf *why)
{
    if (!parse_int(text, to, why)) return false;
    if (*(int *)to < 1) buf_adds(why, "must be at least 1");
    return *(int *)to >= 1;
}

bool parse_number(const char *text, void *to, struct buf *why)
{
    if (text_parse_double(str_trim(str_c(text)), to)) return true;
    return buf_fail(why, "'%s' is not a number", text);
}

/* ---- the tables ---- */

void options_each(const struct option *o, void (*fn)(const struct option *o, void *arg), void *arg)
{
    for (; o && o->kind != OPTION_END; o++) {
        if (o->kind == OPTION_GROUP)
            options_each(o->group, fn, arg);
        else
            fn(o, arg);
    }
}

bool option_is_argument(const struct option *o)
{
    return o->kind >= OPTION_ARGUMENT;
}

struct option_list {
    const struct option **v;
    uint32_t n;
};

static void collect_argument(const struct option *o, void *arg)
{
    struct option_list *l = arg;
    if (!option_is_argument(o)) return;
    l->v = client_grow(l->v, l->n, sizeof(const struct option *));
    l->v[l->n++] = o;
}

/* Options by name. A prefix means the only option that has it, as in argparse. Aurora's options are tried first, so
 * that ours break no abbreviation in its users' scripts. */
struct search {
    struct str name;
    char letter;
    const struct option *exact, *similar;
    bool are_auroras;       /* the options with the prefix */
    unsigned n_similar;     /* their number */
    const char *candidates; /* their names */
};

static void match(const struct option *o, void *arg)
{
    struct search *s = arg;
    if (option_is_argument(o)) return;
    if (s->letter) {
        if (o->letter == s->letter) s->exact = o;
        return;
    }
    if (strncmp(o->name, s->name.p, s->name.n) != 0) return;
    if (strlen(o->name) == s->name.n) s->exact = o;

    bool is_auroras = aurora_has_option(client.command, o->name);
    if (s->are_auroras && !is_auroras) return;
    if (is_auroras && !s->are_auroras) {
        s->are_auroras = true;
        s->similar = NULL;
        s->n_similar = 0;
    }

    /* Two names for one setting are not ambiguous. */
    if (s->similar && s->similar->to == o->to) return;
    s->similar = o;
    const char *before = s->n_similar++ ? textf("%s, ", s->candidates) : "";
    s->candidates = textf("%s--%s", before, o->name);
}

/* `word` is "--name=value", "--name", or begins with "-" and the letter. */
static struct search search(const struct verb *v, const char *word)
{
    struct search s = { .letter = word[1] };
    if (word[1] == '-') s = (struct search){ .name = { word + 2, (uint32_t)strcspn(word + 2, "=") } };
    options_each(v->options, match, &s);
    options_each(common_options, match, &s);
    if (!s.exact && s.n_similar == 1) s.exact = s.similar;
    return s;
}

const struct option *options_find(const struct verb *v, const char *word)
{
    return search(v, word).exact;
}

const struct option *options_argument(const struct option *options, unsigned n)
{
    struct option_list l = { 0 };
    options_each(options, collect_argument, &l);
    bool is_last = l.n && n >= l.n && l.v[l.n - 1]->kind >= OPTION_SEVERAL;
    if (n < l.n) return l.v[n];
    return is_last ? l.v[l.n - 1] : NULL;
}

/* ---- reading the command line ---- */

struct reading {
    const struct verb *verb;
    int argc, at;
    char **argv;
    struct texts arguments;
    bool wants_help;
};

static enum status reject_unknown(const struct verb *v, const char *word)
{
    if (v->hint_for_unknown) return usage_error(v, "unrecognized arguments. %s", v->hint_for_unknown);
    return usage_error(v, "unrecognized arguments: %s", word);
}

/* aurora_admin has STATUS_USAGE only for unknown options and choices. */
static enum status argument_status(void)
{
    return client.is_admin ? STATUS_CRASH : STATUS_USAGE;
}

static enum status set_value(const struct option *o, const char *text)
{
    struct buf why = { 0 };
    if (o->choices && !is_listed(str_c(text), o->choices))
        buf_addf(&why, "invalid choice: '%s' (choose from %s)", text, o->choices);
    bool is_valid = !why.len && o->parse(text, o->to, &why);
    struct str reason = buf_take(&why, &client.arena);
    if (is_valid) return STATUS_OK;

    if (!reason.n) reason = strf("invalid value: '%s'", text);
    return fail(o->choices ? STATUS_USAGE : argument_status(), "%s: error: argument %s%s: %s\nTry '%s --help'.",
                client.command, option_is_argument(o) ? "" : "--", o->name, reason.p, client.command);
}

/* Whether it does not look like an option: "x", "-", "-1". */
static bool is_value(const char *text)
{
    return text && (text[0] != '-' || !text[1] || isdigit((unsigned char)text[1]) || text[1] == '.');
}

/* The value stands after '=', or is the next argument. */
static enum status use_option(struct reading *r, const struct option *o, const char *value)
{
    if (o->kind == OPTION_FLAG) {
        if (value) return usage_error(r->verb, "argument --%s: takes no value", o->name);
        *(bool *)o->to = true;
        return STATUS_OK;
    }
    if (!value) {
        if (r->at + 1 >= r->argc || !is_value(r->argv[r->at + 1]))
            return usage_error(r->verb, "argument --%s: expected one argument", o->name);
        value = r->argv[++r->at];
    }
    return set_value(o, value);
}

static enum status long_option(struct reading *r, const char *text)
{
    if (strcmp(text, "--help") == 0) {
        r->wants_help = true;
        return STATUS_OK;
    }
    const char *value = strchr(text, '=');
    struct search s = search(r->verb, text);
    if (s.exact) return use_option(r, s.exact, value ? value + 1 : NULL);
    if (s.n_similar) return usage_error(r->verb, "ambiguous option: %s could match %s", text, s.candidates);
    return reject_unknown(r->verb, text);
}

/* -v, -l user, -luser, -vl user */
static enum status short_options(struct reading *r, const char *text)
{
    for (const char *p = text + 1; *p; p++) {
        if (*p == 'h') {
            r->wants_help = true;
            continue;
        }
        const struct option *o = *p == '-' ? NULL : options_find(r->verb, (char[]){ '-', *p, '\0' });
        if (!o) return reject_unknown(r->verb, text);
        bool is_last = o->kind != OPTION_FLAG;
        enum status st = use_option(r, o, is_last && p[1] ? p + 1 + (p[1] == '=') : NULL);
        if (st || is_last) return st;
    }
    return STATUS_OK;
}

static enum status set_arguments(struct reading *r)
{
    struct option_list l = { 0 };
    options_each(r->verb->options, collect_argument, &l);
    uint32_t needed = 0, at = 0;
    for (uint32_t i = 0; i < l.n; i++) needed += l.v[i]->kind != OPTION_OPTIONAL && l.v[i]->kind != OPTION_COMMAND;
    enum status st = STATUS_OK;
    if (r->arguments.n < needed) {
        usage_error(r->verb, "too few arguments");
        st = argument_status();
    }
    uint32_t more = r->arguments.n - needed;
    for (uint32_t i = 0; i < l.n && !st; i++) {
        uint32_t take = l.v[i]->kind == OPTION_ARGUMENT ? 1 : l.v[i]->kind == OPTION_OPTIONAL ? more > 0 : 1 + more;
        if (l.v[i]->kind == OPTION_COMMAND) take = more;
        if (l.v[i]->kind == OPTION_OPTIONAL) more -= take;
        if (l.v[i]->kind >= OPTION_SEVERAL) more = 0;
        while (take-- && !st) st = set_value(l.v[i], r->arguments.v[at++]);
    }
    if (!st && more) {
        reject_unknown(r->verb, r->arguments.v[at]);
        st = argument_status();
    }
    return st;
}

bool options_ask_for_help(const struct verb *v, int argc, char **argv)
{
    unsigned n_arguments = 0;
    for (int i = 0; i < argc && strcmp(argv[i], "--") != 0; i++) {
        if (strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0) return true;
        const struct option *argument = is_value(argv[i]) ? options_argument(v->options, n_arguments++) : NULL;
        if (argument && argument->kind == OPTION_COMMAND) break;
    }
    return false;
}

enum status options_parse(const struct verb *v, int argc, char **argv, bool *ret_done)
{
    struct reading r = { .verb = v, .argc = argc, .argv = argv };
    enum status st = STATUS_OK;
    bool only_arguments = false;
    for (; r.at < argc && !st && !r.wants_help; r.at++) {
        const char *text = argv[r.at];
        if (only_arguments || is_value(text)) {
            const struct option *argument = options_argument(v->options, r.arguments.n);
            only_arguments |= argument && argument->kind == OPTION_COMMAND;
            texts_add(&r.arguments, text);
        } else if (strcmp(text, "--") == 0) {
            only_arguments = true;
        } else {
            st = text[1] == '-' ? long_option(&r, text) : short_options(&r, text);
        }
    }
    *ret_done = r.wants_help;
    if (!st && r.wants_help) {
        struct buf out = { 0 };
        options_help(&out, client.command, v, output_width());
        print_buf(&out);
    } else if (!st) {
        st = set_arguments(&r);
    }
    return st;
}

enum status usage_error(const struct verb *v, const char *fmt, ...)
{
    struct buf out = { 0 };
    options_usage(&out, client.command, v->options, 0);
    buf_addf(&out, "%s: error: ", client.command);
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(&out, fmt, ap);
    va_end(ap);
    return fail(STATUS_USAGE, "%s\nTry '%s --help'.", buf_take(&out, &client.arena).p, client.command);
}
