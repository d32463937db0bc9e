#include "core/launch/final_exec.h"

#include "core/launch/task_secrets.h"

#include <assert.h>
#include <ctype.h>

#define KEYWORDS "{ } ! if then elif else fi while until do done esac"
/* What may follow the last program: the report of an error, or the pause of a retry. */
#define BRIEF_COMMANDS ": true false echo printf exit return break continue sleep"
/* These keep a container idle. They need not be process 1, and would ignore the stop signal there. */
#define IDLE_PROGRAMS "sleep tail"

struct scanner {
    const char *at, *end;
    struct str delimiter; /* of the last here-document of this line */
};

/* The words of a simple command that matter, and the operator after it. */
struct simple_command {
    struct str name, argument, joint;
};

static bool is_among(struct str word, const char *words)
{
    for (struct str rest = str_c(words); rest.n;)
        if (str_eq(str_cut(&rest, ' '), word)) return true;
    return false;
}

/* ---------------- words ---------------- */

static bool next_is(const struct scanner *s, const char *characters)
{
    return s->at < s->end && *s->at && strchr(characters, *s->at);
}

static struct str text_since(const struct scanner *s, const char *start)
{
    return (struct str){ start, (uint32_t)(s->at - start) };
}

static void skip_to_newline(struct scanner *s)
{
    while (s->at < s->end && *s->at != '\n') s->at++;
}

static void skip_space(struct scanner *s)
{
    for (;;) {
        if (next_is(s, " \t"))
            s->at++;
        else if (s->end - s->at >= 2 && memcmp(s->at, "\\\n", 2) == 0)
            s->at += 2;
        else
            break;
    }
    if (next_is(s, "#")) skip_to_newline(s);
}

/* Quoted text and whatever is in parentheses belong to the word. */
static struct str read_word(struct scanner *s)
{
    const char *start = s->at;
    uint32_t depth = 0;
    char quote = 0;
    while (s->at < s->end && (quote || depth || !next_is(s, " \t\n;&|<>)"))) {
        char c = *s->at++;
        if (c == '\\' && quote != '\'' && s->at < s->end) {
            s->at++;
        } else if (quote) {
            if (c == quote) quote = 0;
        } else if (c == '\'' || c == '"' || c == '`') {
            quote = c;
        } else if (c == '(') {
            depth++;
        } else if (c == ')') {
            depth--;
        } else if (isspace((unsigned char)c) && next_is(s, "#")) {
            skip_to_newline(s);
        }
    }
    return text_since(s, start);
}

static void skip_redirection(struct scanner *s)
{
    const char *start = s->at;
    while (next_is(s, "<>")) s->at++;
    bool is_document = str_eq(text_since(s, start), STR("<<"));
    if (next_is(s, is_document ? "-" : "&|")) s->at++;
    skip_space(s);

    struct str word = read_word(s);
    if (!is_document) return;
    if (word.n && strchr("'\"\\", word.p[0])) word = (struct str){ word.p + 1, word.n - 1 };
    if (word.n && strchr("'\"", word.p[word.n - 1])) word.n--;
    s->delimiter = word;
}

static void skip_documents(struct scanner *s)
{
    while (s->delimiter.n && s->at < s->end) {
        while (next_is(s, "\t")) s->at++;
        const char *start = s->at;
        skip_to_newline(s);
        if (str_eq(text_since(s, start), s->delimiter)) s->delimiter.n = 0;
        if (s->at < s->end) s->at++;
    }
}

/* ---------------- commands ---------------- */

static bool precedes_name(struct str word)
{
    if (is_among(word, KEYWORDS)) return true;
    return memchr(word.p, '=', word.n) && variable_name_valid(str_cut(&word, '='));
}

/* Sets *function to the name of one that it begins to define. */
static struct simple_command read_command(struct scanner *s, struct str *function)
{
    struct simple_command c = { 0 };
    for (skip_space(s); s->at < s->end && !next_is(s, "\n;&|)"); skip_space(s)) {
        if (next_is(s, "<>")) {
            skip_redirection(s);
            continue;
        }

        struct str word = read_word(s);
        assert(word.n > 0);
        bool is_descriptor = word.n == 1 && isdigit((unsigned char)word.p[0]) && next_is(s, "<>");
        if (is_descriptor || c.argument.n) continue;

        if (c.name.n)
            c.argument = word;
        else if (word.n > 2 && memcmp(word.p + word.n - 2, "()", 2) == 0)
            *function = (struct str){ word.p, word.n - 2 };
        else if (!precedes_name(word))
            c.name = word;
    }

    const char *start = s->at;
    if (s->at < s->end) s->at++;
    if (next_is(s, "&|") && *s->at == *start) s->at++;
    c.joint = text_since(s, start);
    if (str_eq(c.joint, STR("\n"))) skip_documents(s);
    return c;
}

bool command_ends_in_exec(struct str command)
{
    command = str_trim(command);
    struct scanner s = { .at = command.p, .end = command.p + command.n };
    struct str function = { 0 }, before = { 0 };
    bool ends_in_exec = false, follows_exec = false;
    while (s.at < s.end) {
        struct simple_command c = read_command(&s, &function);

        /* A line may end after an operator. */
        if (!c.name.n && str_eq(c.joint, STR("\n"))) continue;

        bool is_forked = is_among(c.joint, "| &") || str_eq(before, STR("|"));
        bool is_exec = !is_forked && str_eq(c.name, STR("exec")) && c.argument.n;
        bool is_unreachable = follows_exec && is_among(before, "|| &&");
        before = c.joint;
        follows_exec = is_exec;

        /* Nothing after it can run. */
        if (is_exec && c.name.p == command.p) return true;

        /* A parenthesis ends a pattern of `case`. */
        if (is_unreachable || str_eq(c.joint, STR(")"))) continue;

        /* If a program follows an `exec`, the shell may remain, and as process 1 it would pass on no signal. */
        bool is_program = c.name.n && !is_among(c.name, BRIEF_COMMANDS) && !str_eq(c.name, function);
        if (is_program || is_forked) ends_in_exec = is_exec && !is_among(c.argument, IDLE_PROGRAMS);
    }
    return ends_in_exec;
}
