/* `command`, `entrypoint` and `healthcheck`. */
#include "admin/client/compose/project.h"
#include "core/base/text.h"
#include "core/launch/placeholders.h"
#include "core/launch/script.h"

#include <ctype.h>
#include <math.h>

/* Docker's defaults. */
enum { CHECK_EVERY_SECS = 30, CHECK_TIMEOUT_SECS = 30, CHECK_RETRIES = 3 };
enum { MOST_GRACE_SECS = 86400 };
/* A job gets no connections until its check has passed, so an application's checks are frequent. */
enum { MOST_EVERY_SECS = 10 };

/* ---------------- words ---------------- */

static char take(struct str *rest)
{
    rest->n--;
    return *rest->p++;
}

/* *rest follows the opening quote. False if the closing one is missing. */
static bool take_quoted(struct str *rest, char quote, struct buf *word)
{
    while (rest->n) {
        char c = take(rest);
        if (c == quote) return true;
        if (c == '\\' && quote == '"' && rest->n && strchr("\"\\$`", rest->p[0])) c = take(rest);
        buf_addc(word, c);
    }
    return false;
}

static bool take_word(struct str *rest, struct buf *word)
{
    while (rest->n && !isspace((unsigned char)rest->p[0])) {
        char c = take(rest);
        if (c == '"' || c == '\'') {
            if (!take_quoted(rest, c, word)) return false;
        } else if (c == '\\' && rest->n) {
            c = take(rest);
            if (c != '\n') buf_addc(word, c);
        } else {
            buf_addc(word, c);
        }
    }
    return true;
}

/* Compose splits a string as a shell does, but starts no shell. */
static void split(struct project *p, const struct item *at, struct item *words)
{
    for (struct str rest = text_of(p, at); (rest = str_trim(rest)).n;) {
        struct buf word = { 0 };
        const char *start = rest.p;
        if (!take_word(&rest, &word)) project_error(p, at, "\"%s\" lacks a closing quote", at->name.p);

        struct str written = { start, (uint32_t)(rest.p - start) }, text = keep_text(&word);
        if (is_listed(written, "&& || | ; & < > >>"))
            note_add(p, at, "no shell reads \"%s\", so %s is an argument; write sh -c '...'", at->name.p, text.p);
        if (!str_eq(written, STR("\\\n"))) item_add_element(words, ITEM_TEXT, text);
    }
}

static void add_words(struct project *p, struct service *s, const struct item *from, const char *field)
{
    struct item *words = item_field(s->job, str_c(field), ITEM_LIST);
    if (from->kind == ITEM_LIST)
        EACH_ITEM (word, from) item_add_element(words, ITEM_TEXT, text_of(p, word));
    else
        split(p, from, words);

    EACH_ITEM (word, words) {
        /* These words name a program or its subcommand, even if a service has the same name. */
        bool is_program = is_listed(word->text, "worker celery beat sidekiq cron");
        if (!is_program) service_mention(s, word->text, textf("\"%s\"", field));

        struct placeholder found;
        if (placeholder_next(&(struct str){ word->text.p, word->text.n }, &found))
            note_add(p, from, "%.*s is a placeholder in \"%s\"; to keep it as it is, pass it in \"env\"",
                     STR_ARG(found.whole), field);
    }
}

static void translate_program(struct project *p, struct service *s)
{
    const struct item *entrypoint = item_take(s->from, "entrypoint"), *command = item_take(s->from, "command");
    if (entrypoint) add_words(p, s, entrypoint, "entrypoint");
    struct item *program = item_find(s->job, STR("entrypoint"));
    if (program->first && !program->first->text.n) program->first = program->last = NULL;

    /* An empty entrypoint removes the image's, so that the command is the program. */
    bool is_cleared = entrypoint && !program->first;
    if (command) add_words(p, s, command, is_cleared ? "entrypoint" : "args");
    if (is_cleared && !program->first)
        note_untranslated(p, entrypoint, "an empty entrypoint: name the program in \"entrypoint\"");
    else if (command && !entrypoint && !item_first(item_find(s->job, STR("args"))))
        note_untranslated(p, command, "an empty command: \"entrypoint\" drops the image's arguments");
}

/* ---------------- the health check ---------------- */

void add_shell_text(struct buf *out, struct str text)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=.,:/@%";
    text = arena_str(&client.arena, text);
    if (strspn(text.p, plain) == text.n)
        buf_add_str(out, text);
    else
        add_shell_word(out, "", text);
}

/* Gives the job a variable with this secret, and returns its name. */
static const char *variable_for_check(struct service *s, const struct project *p, struct str secret)
{
    const char *name = textf("CHECK_%s", secret_named(p, secret)->variable.p);
    item_set_text(item_field(s->job, STR("secrets"), ITEM_MAP), name, arena_str(&client.arena, secret));
    return name;
}

/* One word of ["CMD", ...], for the shell that runs a check. */
static void add_check_word(struct project *p, struct service *s, const struct item *word, struct buf *out)
{
    if (!word->masked.p || !secrets_use_masked(p, word)) {
        struct str text = text_of(p, word);
        if (!text.n) buf_adds(out, "''");
        add_shell_text(out, text);
        return;
    }

    struct str rest = word->masked;
    struct placeholder found;
    for (const char *done = rest.p; placeholder_next(&rest, &found); done = rest.p) {
        add_shell_text(out, (struct str){ done, (uint32_t)(found.whole.p - done) });
        buf_addf(out, "\"$%s\"", variable_for_check(s, p, found.name));
    }
    add_shell_text(out, rest);
}

/* The quote that is open after the text, if `quote` was open before it; or NUL. */
static char open_quote(struct str text, char quote)
{
    for (uint32_t i = 0; i < text.n; i++) {
        char c = text.p[i];
        if (c == '\\' && quote != '\'')
            i++;
        else if (c == quote)
            quote = '\0';
        else if (!quote && (c == '"' || c == '\''))
            quote = c;
    }
    return quote;
}

static void add_check_script(struct project *p, struct service *s, const struct item *script, struct buf *out)
{
    if (!script->masked.p || !secrets_use_masked(p, script)) {
        buf_add_str(out, text_of(p, script));
        return;
    }

    struct str rest = script->masked;
    struct placeholder found;
    char quote = '\0';
    for (const char *done = rest.p; placeholder_next(&rest, &found); done = rest.p) {
        struct str before = { done, (uint32_t)(found.whole.p - done) };
        quote = open_quote(before, quote);

        /* The variable stands in double quotes of its own, between the parts of any others. */
        const char quotes[] = { quote, '\0' };
        buf_addf(out, "%.*s%s\"$%s\"%s", STR_ARG(before), quotes, variable_for_check(s, p, found.name), quotes);
    }
    buf_add_str(out, rest);
}

static struct str check_command(struct project *p, struct service *s, const struct item *test)
{
    struct buf command = { 0 };
    const struct item *kind = test->kind == ITEM_LIST ? test->first : NULL;
    if (test->kind != ITEM_LIST)
        add_check_script(p, s, test, &command);
    else if (!item_is(kind, "CMD") && !item_is(kind, "CMD-SHELL"))
        project_error(p, test, "\"test\" must start with CMD, CMD-SHELL or NONE");

    for (const struct item *word = kind ? kind->next : NULL; word; word = word->next) {
        if (command.len) buf_addc(&command, ' ');
        if (item_is(kind, "CMD"))
            add_check_word(p, s, word, &command);
        else
            add_check_script(p, s, word, &command);
    }

    struct str text = keep_text(&command);
    if (!str_trim(text).n) project_error(p, test, "\"test\" must have a command");
    return text;
}

/* Only a shell can put a secret into a word, and in a list a placeholder would be expanded. */
static bool can_do_without_shell(const struct item *test)
{
    if (!item_is(item_first(test), "CMD") || !test->first->next) return false;
    EACH_ITEM (word, test)
        if (word->masked.p || placeholder_next(&(struct str){ word->text.p, word->text.n }, &(struct placeholder){ 0 }))
            return false;
    return str_trim(test->first->next->text).n > 0;
}

void translate_check_command(struct project *p, struct service *s, const struct item *test)
{
    struct item *health = item_find(s->job, STR("health"));
    if (can_do_without_shell(test)) {
        struct item *words = item_field(health, STR("command"), ITEM_LIST);
        for (const struct item *word = test->first->next; word; word = word->next)
            item_add_element(words, ITEM_TEXT, text_of(p, word));
        return;
    }

    item_set_text(health, "command", check_command(p, s, test));
    if (item_is(item_first(test), "CMD") && !service_is_backend(s))
        note_add(p, test, "this check needs sh in the image; \"health.command\" as a list needs none");
}

/* At their first start, these images fill the database through a temporary server that has only a socket. */
static bool may_check_temporary_server(const struct service *s, const struct item *test)
{
    if (!service_has_image(s, "postgres postgis timescaledb pgvector pgvecto-rs pgautoupgrade mysql mysql-server "
                              "mariadb percona percona-server"))
        return false;

    /* MariaDB's script waits for the network. */
    const char *check = command_line(test).p;
    return !strstr(check, "127.0.0.1") && !(strstr(check, "healthcheck.sh") && strstr(check, "--connect"));
}

/* Docker takes 0 for its default too. */
static double check_seconds(struct project *p, const struct item *check, const char *name, double default_secs)
{
    const struct item *field = item_take(check, name);
    double secs = field ? duration_of(p, field) : 0;
    return secs > 0 ? secs : default_secs;
}

static void translate_health(struct project *p, struct service *s)
{
    struct item *check = expect(p, item_take(s->from, "healthcheck"), ITEM_MAP);
    const struct item *test = item_take(check, "test"), *retries = item_take(check, "retries");
    if (!check) return;

    bool is_disabled = item_is_true(item_take(check, "disable")) || item_is(item_first(test), "NONE");
    if (is_disabled || !test) {
        item_skip(check);
        if (!is_disabled)
            note_untranslated(p, check, "healthcheck: the image's own is not used; copy it into \"health.command\"");
        return;
    }

    int64_t attempts = 0;
    if (retries && (!text_parse_i64(text_of(p, retries), &attempts) || attempts < 0 || attempts > INT32_MAX))
        project_error(p, retries, "\"retries\" must be a whole number from 0");
    if (attempts <= 0) attempts = CHECK_RETRIES;

    struct item *health = item_field(s->job, STR("health"), ITEM_MAP);
    item_field(health, STR("command"), ITEM_NULL);
    if (may_check_temporary_server(s, test))
        s->socket_check = test;
    else
        translate_check_command(p, s, test);

    double every = check_seconds(p, check, "interval", CHECK_EVERY_SECS);
    job_set_duration(health, "every", fmin(every, MOST_EVERY_SECS));
    job_set_duration(health, "timeout", check_seconds(p, check, "timeout", CHECK_TIMEOUT_SECS));

    /* Compose waits for the retries before it gives up on a start, and never restarts an unhealthy container. */
    double grace = check_seconds(p, check, "start_period", 0) + (double)attempts * every;
    job_set_duration(health, "grace", fmin(fmax(grace, FIRST_START_SECS), MOST_GRACE_SECS));
    item_set_text(health, "failures", STR("unlimited"));
    if (attempts > 1) item_set_number(health, "unavailable_after", (double)attempts);

    if (p->has_noted_checks) return;
    p->has_noted_checks = true;
    note_add(p, check,
             "unlike in Compose, a job gets no requests or calls before its check passes, and after \"retries\" "
             "failures in a row");
}

void translate_commands(struct project *p, struct service *s)
{
    translate_program(p, s);
    translate_health(p, s);
}
