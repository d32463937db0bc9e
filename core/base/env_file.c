#include "core/base/env_file.h"

#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/base/textfile.h"

#include <assert.h>

#define NAME_SIGNS "_.-[]"

struct entry {
    struct map_link by_name; /* first member */
    struct str value;
};

struct parser {
    struct str rest;
    const struct variable_source *outside;
    struct arena *arena;
    struct map entries;
    size_t bytes;     /* of all values so far */
    struct buf value; /* of the current line, before its variables are replaced */
    bool has_unset;   /* the current line refers to a variable that is unset */
    struct str name;  /* that the current line sets */
    struct env_reference *references;
};

/* ---------------- characters ---------------- */

/* NUL at the end of the text, which has none of its own. */
static char peek(const struct parser *p)
{
    if (!p->rest.n) return '\0';
    return p->rest.p[0];
}

static char take(struct parser *p)
{
    assert(p->rest.n > 0);
    p->rest.n--;
    return *p->rest.p++;
}

static bool is_blank(char c)
{
    return c == ' ' || c == '\t';
}

static void skip_blanks(struct parser *p)
{
    while (is_blank(peek(p))) take(p);
}

/* Skips whitespace, a comment and the line ending. False if the line has anything else. */
static bool end_line(struct parser *p)
{
    skip_blanks(p);
    if (peek(p) && peek(p) != '\n' && peek(p) != '#') return false;
    str_cut(&p->rest, '\n');
    return true;
}

bool env_file_name_valid(struct str name)
{
    return str_is_alnum_or(name, NAME_SIGNS);
}

/* Also skips the whitespace after it. */
static struct str take_name(struct parser *p)
{
    struct str name = { p->rest.p, 0 };
    for (; char_is_alnum_or(peek(p), NAME_SIGNS); take(p)) name.n++;
    skip_blanks(p);
    return name;
}

/* ---------------- values ---------------- */

static const char *take_unquoted(struct parser *p)
{
    const char *start = p->rest.p;
    while (peek(p) && peek(p) != '\n' && !(peek(p) == '#' && is_blank(p->rest.p[-1]))) take(p);
    buf_add_str(&p->value, str_trim((struct str){ start, (uint32_t)(p->rest.p - start) }));

    /* Text from a web page has it. Taken literally, it would make a comment part of the value. */
    if (strstr(buf_cstr(&p->value), "\xc2\xa0#")) return "replace the non-breaking space before #, or use quotes";
    return NULL;
}

/* Appends what a backslash and `c` stand for, in the form that interpolate() reads. */
static void add_escape(struct buf *out, char quote, char c)
{
    static const char letters[] = "abfnrtv\\", meanings[] = "\a\b\f\n\r\t\v\\";
    const char *letter = strchr(letters, c);
    if (c == quote) {
        buf_addc(out, c);
    } else if (quote == '"' && letter) {
        buf_addc(out, meanings[letter - letters]);
    } else if (quote == '"' && c == '$') {
        buf_adds(out, "$$");
    } else {
        buf_addc(out, '\\');
        buf_addc(out, c);
    }
}

static const char *take_quoted(struct parser *p)
{
    char quote = take(p);
    while (peek(p)) {
        char c = take(p);
        if (c == quote) return NULL;
        if (c == '\\' && peek(p))
            add_escape(&p->value, quote, take(p));
        else
            buf_addc(&p->value, c);
    }
    return "the closing quote is missing";
}

static struct str look_up(void *arg, struct str name)
{
    struct parser *p = arg;
    struct str value = { 0 };
    if (p->outside) value = p->outside->lookup(p->outside->arg, name);
    const struct entry *earlier = (struct entry *)map_find(&p->entries, name);
    if (!value.p && earlier) value = earlier->value;
    if (!p->outside || !value.n) return value;

    struct env_reference *reference = ARENA_NEW(p->arena, struct env_reference);
    *reference = (struct env_reference){ p->name, { arena_str(p->arena, name), value }, p->references };
    p->references = reference;
    return value;
}

static const char *replace_variables(struct parser *p)
{
    struct interpolation in = { .source = { look_up, p }, .max_bytes = LIMIT_ENV_FILE_BYTES };
    struct buf replaced = { 0 };
    const char *problem = interpolate(&in, str_c(buf_cstr(&p->value)), &replaced);
    p->has_unset = in.unset.p != NULL;
    buf_release(&p->value);
    p->value = replaced;

    if (problem) return problem;
    if (p->has_unset && !p->outside)
        return "\"$\" names a variable that no earlier line sets; for a dollar sign, put the value in single quotes";
    return NULL;
}

static const char *take_value(struct parser *p)
{
    buf_reset(&p->value);
    skip_blanks(p);
    char first = peek(p);
    bool is_quoted = first == '"' || first == '\'';
    const char *problem = is_quoted ? take_quoted(p) : take_unquoted(p);
    if (problem) return problem;

    if (!end_line(p)) return "only a comment may follow the closing quote";
    if (first == '\'') return NULL;
    return replace_variables(p);
}

/* ---------------- lines ---------------- */

static const char *set_variable(struct parser *p, struct str name, struct str value)
{
    p->bytes += value.n;
    if (p->bytes > LIMIT_ENV_FILE_BYTES) return "the values are too large once their variables are replaced";

    struct entry *entry = (struct entry *)map_find(&p->entries, name);
    if (!entry) {
        entry = ARENA_NEW(p->arena, struct entry);
        map_add(&p->entries, &entry->by_name, arena_str(p->arena, name));
    }
    entry->value = arena_str(p->arena, value);
    return NULL;
}

static const char *take_line(struct parser *p)
{
    static const char expected[] = "a line must be NAME=value, with a name of letters, digits and \"_.-\"";
    if (end_line(p)) return NULL;

    struct str name = take_name(p);
    if (str_eq(name, STR("export")) && char_is_alnum_or(peek(p), NAME_SIGNS)) name = take_name(p);
    if (!name.n) return expected;

    /* A name alone passes on a variable of the environment, if that has it. */
    if (p->outside && end_line(p)) {
        struct str value = p->outside->lookup(p->outside->arg, name);
        if (!value.p) return NULL;
        return set_variable(p, name, value);
    }

    if (peek(p) != '=' && peek(p) != ':') return expected;
    take(p);
    if (p->outside) p->name = arena_str(p->arena, name);
    const char *problem = take_value(p);
    if (problem) return problem;
    return set_variable(p, name, str_c(buf_cstr(&p->value)));
}

static void take_lines(struct parser *p, struct env_file *file)
{
    for (file->line = 1; p->rest.n;) {
        const char *start = p->rest.p;
        file->problem = take_line(p);
        if (file->problem) return;

        assert(p->rest.p > start);
        if (p->has_unset && !file->unset_line) file->unset_line = file->line;
        for (const char *c = start; c < p->rest.p; c++) file->line += *c == '\n';
    }
}

struct env_file env_file_parse(struct str bytes, const struct variable_source *outside, struct arena *a)
{
    if (bytes.n > LIMIT_ENV_FILE_BYTES) return (struct env_file){ .problem = "the file is too large", .line = 1 };

    struct env_file file = { 0 };
    struct buf content = { 0 };
    buf_add_str(&content, bytes);
    file.problem = textfile_decode(&content, &file.line);

    struct parser p = { .rest = str_c(buf_cstr(&content)), .outside = outside, .arena = a };
    if (!file.problem) take_lines(&p, &file);
    file.references = p.references;

    file.v = ARENA_ARRAY(a, struct env_variable, map_count(&p.entries));
    while (p.entries.first) {
        struct entry *entry = (struct entry *)p.entries.first;
        if (!file.problem) file.v[file.n++] = (struct env_variable){ entry->by_name.key, entry->value };
        map_remove(&p.entries, &entry->by_name);
    }
    buf_release(&p.value);
    buf_release(&content);
    return file;
}
