#include "core/launch/final_exec.h"

#include "core/launch/task_secrets.h"

#include <assert.h>
#include <ctype.h>

#define KEYWORDS "{ } ! if then elif else fi while until do done esac"
/* What may follow the last program: the report of an error, or the pause of a retry. */
#define BRIEF_COMMANDS ": true false echo printf exit return break continue sleep"
/* These keep a container idle. They need not be process 1, and would ignore the stop signal there. */
#define IDLE_PROGRAMS "sleep tail"
/* No branch waits in these for the stop signal. */
#define BUILTINS "[ [[ test cd export unset set shift trap umask ulimit case for"

enum { MAX_DEPTH = 16 }; /* deeper choices share the last entry */

/* An `if` or a `case` that is being read. */
struct choice {
    bool waits;              /* so far, the current branch ends with a program that the shell waits for */
    bool has_waiting_branch; /* an earlier branch does */
    bool has_exec;           /* in any branch */
};

struct scanner {
    const char *at, *end;
    struct str delimiter; /* of the last here-document of this line */

    struct choice choices[MAX_DEPTH]; /* the first stands for the whole command */
    uint32_t depth;
    bool exits_after_program; /* in some branch, which therefore reaches no later `exec` */
};

/* The words of a simple command that matter, and the operator after it. */
struct simple_command {
    struct str name, argument, joint;
    struct str text;   /* from its name to that operator */
    struct str before; /* the operator before it */
    bool is_exec;      /* it replaces the shell */
    bool is_awaited;   /* it is a program, and the shell remains */
};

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

/* ---------------- branches ---------------- */

static struct choice *current_choice(struct scanner *s)
{
    return &s->choices[s->depth < MAX_DEPTH ? s->depth : MAX_DEPTH - 1];
}

static void end_branch(struct scanner *s)
{
    struct choice *choice = current_choice(s);
    choice->has_waiting_branch |= choice->waits;
    choice->waits = false;
}

/* To the branch around it, a choice counts as one command. */
static void end_choice(struct scanner *s)
{
    if (!s->depth) return;
    end_branch(s);
    struct choice ended = *current_choice(s);
    s->depth--;

    struct choice *around = current_choice(s);
    around->has_exec |= ended.has_exec;
    if (ended.has_waiting_branch || ended.has_exec) around->waits = ended.has_waiting_branch;
}

/* For each word up to the name of a command. */
static void follow_keyword(struct scanner *s, struct str word)
{
    if (str_is_one_of(word, "if case")) {
        s->depth++;
        *current_choice(s) = (struct choice){ 0 };
    } else if (str_eq(word, STR("then"))) {
        current_choice(s)->waits = false; /* that was the condition */
    } else if (str_is_one_of(word, "elif else")) {
        end_branch(s);
    } else if (str_is_one_of(word, "fi esac")) {
        end_choice(s);
    }
}

/* ---------------- commands ---------------- */

static bool precedes_name(struct str word)
{
    if (str_is_one_of(word, KEYWORDS)) return true;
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

        if (!c.name.n) follow_keyword(s, word);
        if (c.name.n)
            c.argument = word;
        else if (word.n > 2 && memcmp(word.p + word.n - 2, "()", 2) == 0)
            *function = (struct str){ word.p, word.n - 2 };
        else if (!precedes_name(word))
            c.name = word;
    }

    if (c.name.n) c.text = text_since(s, c.name.p);

    const char *start = s->at;
    if (s->at < s->end) s->at++;
    if (next_is(s, "&|") && *s->at == *start) s->at++;
    c.joint = text_since(s, start);
    if (str_eq(c.joint, STR("\n"))) skip_documents(s);
    return c;
}

/* Notes what the command `c` means for the end of its branch. */
static void follow_command(struct scanner *s, const struct simple_command *c, const struct simple_command *previous)
{
    struct choice *choice = current_choice(s);
    if (c->is_awaited) choice->waits = true;

    /* `TEST && PROGRAM || exec OTHER` has two branches, too. */
    if (c->is_exec) {
        choice->has_exec = true;
        choice->waits = previous->is_awaited && str_eq(previous->before, STR("&&")) && str_eq(c->before, STR("||"));
    }

    bool leaves_branch = s->depth && str_eq(c->name, STR("exit")) && !str_is_one_of(c->before, "|| &&");
    if (!leaves_branch) return;

    /* A fixed status other than 0 follows the report of an error, not a server. */
    if (c->argument.n && c->argument.p[0] >= '1' && c->argument.p[0] <= '9')
        choice->waits = false;
    else if (choice->waits)
        s->exits_after_program = true;
}

/* A program without `exec` replaces the shell only if it is the last. */
static void note_program(struct command_ending *ending, const struct simple_command *c, bool is_forked)
{
    if (ending->n_replacements && !ending->replacements[ending->n_replacements - 1].has_exec) ending->n_replacements--;
    if (is_forked) return;

    if (ending->n_replacements == MAX_REPLACEMENTS) ending->n_replacements--;
    ending->replacements[ending->n_replacements++] = (struct replacement){ c->text, c->is_exec };
}

struct command_ending command_ending_of(struct str command)
{
    command = str_trim(command);
    struct scanner s = { .at = command.p, .end = command.p + command.n };
    struct command_ending ending = { .exec = FINAL_EXEC_NONE };
    struct simple_command last = { 0 };
    struct str function = { 0 };
    bool ends_in_exec = false;
    while (s.at < s.end) {
        /* The second semicolon at the end of a branch of `case`. */
        if (str_eq(last.joint, STR(";")) && next_is(&s, ";")) end_branch(&s);
        struct simple_command c = read_command(&s, &function), previous = last;

        /* A line may end after an operator. */
        if (!c.name.n && str_eq(c.joint, STR("\n"))) continue;

        c.before = previous.joint;
        bool is_forked = str_is_one_of(c.joint, "| &") || str_eq(c.before, STR("|"));
        bool is_program = c.name.n && !str_is_one_of(c.name, BRIEF_COMMANDS) && !str_eq(c.name, function);
        c.is_exec = !is_forked && str_eq(c.name, STR("exec")) && c.argument.n;
        c.is_awaited = is_program && !c.is_exec && !str_is_one_of(c.name, BUILTINS);
        last = c;

        /* Nothing after it can run. */
        if (c.is_exec && c.name.p == command.p) {
            note_program(&ending, &c, false);
            ends_in_exec = true;
            break;
        }

        bool is_unreachable = previous.is_exec && str_is_one_of(c.before, "|| &&");
        if (is_unreachable) continue;

        /* A parenthesis ends a pattern of `case`. */
        if (str_eq(c.joint, STR(")"))) {
            current_choice(&s)->waits = false;
            continue;
        }

        follow_command(&s, &c, &previous);
        if (!is_program && !is_forked) continue;

        /* If a program follows an `exec`, the shell may remain, and as process 1 it would pass on no signal. */
        ends_in_exec = c.is_exec && !str_is_one_of(c.argument, IDLE_PROGRAMS);
        note_program(&ending, &c, is_forked);
    }

    bool may_remain = s.choices[0].waits || s.exits_after_program;
    if (ends_in_exec) ending.exec = may_remain ? FINAL_EXEC_SOMETIMES : FINAL_EXEC_ALWAYS;
    return ending;
}
