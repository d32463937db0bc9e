#include "core/launch/shell_place.h"

#include "core/base/limits.h"
#include "core/launch/final_exec.h"
#include "core/thrift/job_options.h"

#include <ctype.h>

/* What follows the first occurrence of `part`; unset if there is none. */
static struct str text_after(struct str text, struct str part)
{
    for (const char *at; part.n && text.n >= part.n && (at = memchr(text.p, part.p[0], text.n - part.n + 1));) {
        uint32_t left = text.n - (uint32_t)(at - text.p);
        if (memcmp(at, part.p, part.n) == 0) return (struct str){ at + part.n, left - part.n };
        text = (struct str){ at + 1, left - 1 };
    }
    return (struct str){ 0 };
}

/* ---------------- programs that start a group of their own ---------------- */

/* Skips to the end of a simple command, and tells whether that runs in the background. */
static bool skip_if_background(struct str *text)
{
    for (uint32_t i = 1; i < text->n && text->p[i] != ';' && text->p[i] != '\n'; i++) {
        if (text->p[i] != '&' || text->p[i - 1] == '>') continue;
        *text = (struct str){ text->p + i + 1, text->n - i - 1 };
        return !str_has_prefix(*text, "&");
    }
    return false;
}

/* Whether `name`, in the text at `start`, is not the end of an option or of a longer name. */
static bool begins_word(const char *start, const char *name)
{
    return name == start || !(isalnum((unsigned char)name[-1]) || name[-1] == '-' || name[-1] == '_');
}

/* Whether the text uses one of the programs or system calls that go wrong in the leader of a session. */
static bool starts_group(struct str text)
{
    for (const char *start = text.p; (text = text_after(text, STR("set"))).p;) {
        if (!begins_word(start, text.p - strlen("set"))) continue;

        if (str_has_prefix(text, "pgid") || str_has_prefix(text, "pgrp") || str_has_prefix(text, "sid(")) return true;

        /* With --wait or --fork, setsid(1) does the same in any process. */
        bool has_option = str_has_prefix(text, "sid -") && !str_has_prefix(text, "sid -- ");
        if (str_has_prefix(text, "sid ") && !has_option && !skip_if_background(&text)) return true;
    }
    return false;
}

/* As in `exec setsid PROGRAM`, or `exec nice setsid PROGRAM`. */
static bool execs_group_starter(const struct command_ending *ending)
{
    for (uint32_t i = 0; i < ending->n_replacements; i++) {
        struct str text = ending->replacements[i].text;
        text = str_cut(&text, '\'');
        text = str_cut(&text, '"');
        if (ending->replacements[i].has_exec && starts_group(text)) return true;
    }
    return false;
}

static bool replacement_names(const struct command_ending *ending, struct str path)
{
    if (path.n > LIMIT_TASK_FILE_PATH_BYTES) return false;
    for (uint32_t i = 0; i < ending->n_replacements; i++)
        if (text_after(ending->replacements[i].text, path).p) return true;
    return false;
}

enum own_group { OWN_GROUP_UNSEEN, OWN_GROUP_POSSIBLE, OWN_GROUP_NEEDED };

/* The first of the job's files that starts a group, or NULL. */
static const struct api_task_file *file_that_starts_group(const struct api_command_task *c)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < c->n_files; i++) {
        bytes += c->files[i].text.n;
        if (bytes > LIMIT_TASK_FILE_BYTES) break;
        if (starts_group(c->files[i].text)) return &c->files[i];
    }
    return NULL;
}

static enum own_group guess_own_group(const struct api_command_task *c)
{
    const struct api_task_file *file = file_that_starts_group(c);
    if (!file && !starts_group(c->command)) return OWN_GROUP_UNSEEN;

    /* In a leader, this would end the task before its program. */
    struct command_ending ending = command_ending_of(c->command);
    if (execs_group_starter(&ending)) return OWN_GROUP_NEEDED;

    /* The command may signal the group that it leads. */
    if (text_after(c->command, STR("$$")).p) return OWN_GROUP_POSSIBLE;

    /* An inline script, or a last program without `exec`. */
    for (uint32_t i = 0; i < ending.n_replacements; i++)
        if (starts_group(ending.replacements[i].text)) return OWN_GROUP_NEEDED;

    /* A wrapper script in `files`. */
    if (file && (replacement_names(&ending, file->path) || replacement_names(&ending, file->mount))) {
        struct command_ending of_wrapper = command_ending_of(file->text);
        if (execs_group_starter(&of_wrapper)) return OWN_GROUP_NEEDED;
    }
    return OWN_GROUP_POSSIBLE;
}

/* ---------------- the choice ---------------- */

struct shell_choice shell_choose_place(const struct api_task_config *task, const struct api_command_task *process)
{
    struct shell_choice choice = { .place = SHELL_LEADS_GROUP };
    if (!process->command.p || process->command.n > LIMIT_LAUNCH_BYTES) return choice;

    struct str stated_group = task_option(task, OPTION_PROCESS_GROUP);
    enum own_group own = OWN_GROUP_UNSEEN;
    if (!stated_group.p) own = guess_own_group(process);
    choice.doubts_group = own != OWN_GROUP_UNSEEN;

    /* What the job states wins over any guess. */
    bool in_docker = task->container && task->container->docker;
    if (in_docker && process->has_docker_init && !process->docker_init) {
        choice.place = SHELL_IS_PROCESS_1;
        return choice;
    }

    /* Process 1 leads a session too, so this precedes a final `exec`. */
    if (own == OWN_GROUP_NEEDED || str_eq(stated_group, STR("0")))
        return (struct shell_choice){ .place = SHELL_IN_OUR_GROUP };

    if (!in_docker || process->has_docker_init) return choice;

    enum final_exec exec = command_ending_of(process->command).exec;
    if (exec == FINAL_EXEC_ALWAYS) choice.place = SHELL_IS_PROCESS_1;
    choice.doubts_init = exec == FINAL_EXEC_SOMETIMES;
    return choice;
}

bool shell_may_start_bare_group(const struct api_command_task *process)
{
    const struct api_task_file *file = file_that_starts_group(process);
    return text_after(process->command, STR("setpg")).p || (file && text_after(file->text, STR("setpg")).p);
}

/* `words` follows "set -". */
static bool sets_monitor_mode(struct str words)
{
    for (uint32_t i = 0; i < words.n && isalpha((unsigned char)words.p[i]); i++)
        if (words.p[i] == 'm') return true;
    return str_has_prefix(words, "o monitor");
}

bool shell_uses_job_control(struct str command)
{
    for (struct str text = command; (text = text_after(text, STR("set -"))).p;)
        if (begins_word(command.p, text.p - strlen("set -")) && sets_monitor_mode(text)) return true;
    return false;
}
