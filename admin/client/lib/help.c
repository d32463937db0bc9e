/* The usage line and the text of --help, from the tables of options. */
#include "admin/client/lib/options.h"
#include "admin/client/lib/output.h"

#define INDENT 24 /* where the explanations begin */
#define DEFAULT_WIDTH 80

struct usage {
    struct buf *out;
    unsigned width, column, indent;
    bool arguments; /* print these or the options */
};

static void add_word(struct usage *u, const char *word)
{
    unsigned n = (unsigned)strlen(word);
    if (u->column + 1 + n > u->width && u->column > u->indent) {
        buf_addf(u->out, "\n%*s", (int)u->indent, "");
        u->column = u->indent;
    } else {
        buf_addc(u->out, ' ');
        u->column++;
    }
    buf_adds(u->out, word);
    u->column += n;
}

static const char *placeholder(const struct option *o)
{
    return o->choices ? textf("{%s}", o->choices) : o->value;
}

static void add_usage(const struct option *o, void *arg)
{
    static const struct {
        const char *before, *after;
    } affixes[] = { [OPTION_FLAG] = { "[--", "]" },
                    [OPTION_ARGUMENT] = { "", "" },
                    [OPTION_OPTIONAL] = { "[", "]" },
                    [OPTION_SEVERAL] = { "", "..." },
                    [OPTION_COMMAND] = { "[--] [", "...]" } };
    struct usage *u = arg;
    if (!o->help || option_is_argument(o) != u->arguments) return;
    struct buf word = { 0 };
    if (o->kind == OPTION_VALUE)
        buf_addf(&word, "[--%s %s]", o->name, placeholder(o));
    else
        buf_addf(&word, "%s%s%s", affixes[o->kind].before, o->name, affixes[o->kind].after);
    add_word(u, buf_take(&word, &client.arena).p);
}

void options_usage(struct buf *out, const char *command, const struct option *options, unsigned width)
{
    struct usage u = { .out = out, .width = width ? width : DEFAULT_WIDTH };
    size_t start = out->len;
    buf_addf(out, "usage: %s", command);
    u.column = (unsigned)(out->len - start);
    u.indent = u.column + 1;
    options_each(options, add_usage, &u);
    u.arguments = true;
    options_each(options, add_usage, &u);
    buf_addc(out, '\n');
}

static void add_row(struct buf *out, const char *left, const char *help, unsigned width)
{
    buf_addf(out, "  %-*s", INDENT - 2, left);
    if (strlen(left) > INDENT - 4) buf_addf(out, "\n%*s", INDENT, "");
    add_wrapped(out, help, INDENT, INDENT, width);
}

static void add_explanation(const struct option *o, void *arg)
{
    struct usage *u = arg;
    if (!o->help || option_is_argument(o) != u->arguments) return;
    struct buf left = { 0 };
    if (o->letter) buf_addf(&left, "-%c, ", o->letter);
    buf_addf(&left, "%s%s", option_is_argument(o) ? "" : "--", o->name);
    if (o->kind == OPTION_VALUE) buf_addf(&left, " %s", placeholder(o));
    add_row(u->out, buf_cstr(&left), o->help, u->width);
    buf_release(&left);
}

void options_help(struct buf *out, const char *command, const struct verb *v, unsigned width)
{
    struct usage u = { .out = out, .width = width ? width : DEFAULT_WIDTH, .arguments = true };
    options_usage(out, command, v->options, width);
    buf_addc(out, '\n');
    add_wrapped(out, textf("%s.", v->summary), 0, 0, u.width);
    if (v->description) {
        buf_addc(out, '\n');
        add_wrapped(out, v->description, 0, 0, u.width);
    }
    buf_adds(out, "\narguments:\n");
    size_t start = out->len;
    options_each(v->options, add_explanation, &u);
    if (out->len == start) out->len -= strlen("\narguments:\n");
    u.arguments = false;
    buf_adds(out, "\noptions:\n");
    options_each(v->options, add_explanation, &u);
    options_each(common_options, add_explanation, &u);
    add_row(out, "-h, --help", "show this help", u.width);
}
