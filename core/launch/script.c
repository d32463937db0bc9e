#include "core/launch/script.h"

#include "core/launch/registry.h"
#include "core/launch/sandbox.h"
#include "core/launch/shared_storage.h"
#include "core/thrift/task_data.h"

#include "scripts.gen.h"

#include <assert.h>
#include <limits.h>
#include <math.h>

enum { USUAL_BYTES = 4000 }; /* of a script */

/* After `/bin/sh -c COMMAND`: that shell gets the script's $0, unless it has that anyway. */
#define OWN_NAME " ${0#/bin/sh}"

static const struct {
    const char *account, *extract, *fetched, *outlast, *forward, *read_secrets;
} parts[] = {
    [FORM_WHOLE_SCRIPT] = { SCRIPT_ACCOUNT, SCRIPT_READ_ZIP SCRIPT_EXTRACT, SCRIPT_FETCHED,
                            SCRIPT_ENDING SCRIPT_OUTLAST, SCRIPT_ENDING SCRIPT_FORWARD,
                            SCRIPT_READ_SECRETS "aurora_read_secrets" },
    [FORM_SHORT_SCRIPT] = { SHORT_ACCOUNT, SHORT_EXTRACT, SHORT_FETCHED, SHORT_ENDING SHORT_OUTLAST,
                            SHORT_ENDING SHORT_FORWARD, SHORT_READ_SECRETS "aurora_read_secrets" },
};

void add_shell_word(struct buf *out, const char *before, struct str word)
{
    buf_adds(out, before);
    buf_addc(out, '\'');
    for (const char *quote; word.n && (quote = memchr(word.p, '\'', word.n));) {
        uint32_t n = (uint32_t)(quote - word.p) + 1;
        buf_add(out, word.p, n);
        buf_adds(out, "\\''");
        word = (struct str){ quote + 1, word.n - n };
    }
    buf_add_str(out, word);
    buf_addc(out, '\'');
}

static struct buf begin_script(const struct launch_plan *plan, enum script_form form)
{
    struct buf script = { 0 };
    (void)buf_reserve(&script, USUAL_BYTES);
    buf_adds(&script, parts[form].account);
    add_shell_word(&script, "aurora_account ", plan->task->job->role);
    buf_addc(&script, '\n');
    return script;
}

/* ---------------- the sandbox ---------------- */

static void add_kept_path(struct buf *kept, struct str path)
{
    buf_add_str(kept, path);
    buf_adds(kept, "//");
}

/* The paths that an archive must not write, in the form of scripts/fetched.sh. */
static struct str kept_paths(const struct launch_plan *plan, struct arena *a)
{
    struct buf kept = { 0 };
    buf_adds(&kept, "//stdout//stderr//");
    if (plan->has_data) add_kept_path(&kept, STR(DATA_DIRECTORY));
    if (launch_has_sidecars(plan)) add_kept_path(&kept, STR(GROUP_DIRECTORY));
    if (plan->registry_secret.p) add_kept_path(&kept, STR(REGISTRY_LOGIN_DIRECTORY));
    for (uint32_t i = 0; i < plan->n_files; i++) add_kept_path(&kept, plan->files[i].file->path);
    for (uint32_t i = 0; !plan->has_image && i < storage_count(plan); i++)
        add_kept_path(&kept, storage_mount_at(plan, i).path);

    const struct api_mesos_container *mesos = plan->task->container ? plan->task->container->mesos : NULL;
    for (uint32_t i = 0; mesos && i < mesos->n_volumes; i++) add_kept_path(&kept, mesos->volumes[i].container_path);
    return buf_take(&kept, a);
}

/* Each file is verified just before it is unpacked, since an earlier archive could replace it. */
static void add_fetches(struct buf *out, const struct launch_plan *plan, const struct launch_policy *policy,
                        enum script_form form, struct arena *a)
{
    bool has_functions = false;
    for (uint32_t i = 0; i < plan->task->n_mesos_fetcher_uris; i++) {
        struct launch_fetch fetch = launch_fetch(plan, policy, i);
        if (!fetch.sha256.p && fetch.unpacker != UNPACK_BY_SCRIPT) continue;

        if (!has_functions) {
            buf_adds(out, parts[form].extract);
            buf_adds(out, parts[form].fetched);
            add_shell_word(out, "aurora_kept=", kept_paths(plan, a));
            buf_addc(out, '\n');
            has_functions = true;
        }
        if (fetch.sha256.p) {
            add_shell_word(out, "aurora_verify ", fetch.name);
            add_shell_word(out, " ", fetch.sha256);
            buf_adds(out, " || exit " SCRIPT_FETCH_STATUS "\n");
        }
        if (fetch.unpacker == UNPACK_BY_SCRIPT) {
            add_shell_word(out, "aurora_unpack ", fetch.name);
            buf_adds(out, " \"$aurora_kept\" || exit " SCRIPT_FETCH_STATUS "\n");
        }
    }
}

static void add_sandbox(struct buf *out, const struct launch_plan *plan, const struct launch_process *process,
                        const struct launch_policy *policy, enum script_form form, struct arena *a)
{
    if (launch_has_sidecars(plan)) buf_adds(out, SCRIPT_LINK_SHARED);
    if (process->sidecar.p) return;

    if (plan->kind == LAUNCH_GROUP && plan->has_data && !process->has_image) buf_adds(out, SCRIPT_LINK_DATA);

    /* An agent without the isolator filesystem/linux may ignore a mount. */
    for (uint32_t i = 0; !plan->has_image && i < storage_count(plan); i++) {
        add_shell_word(out, "(cd ./", storage_mount_at(plan, i).path);
        buf_adds(out, ") || exit\n");
    }
    add_fetches(out, plan, policy, form, a);
}

/* ---------------- variables ---------------- */

/* `function` is a script, followed by the name of its function that takes the file. */
static void add_secrets_file(struct buf *out, const struct launch_plan *plan, const char *function)
{
    if (!launch_could_show_secrets(plan)) return;
    buf_addf(out, "%s \"$MESOS_SANDBOX/" SCRIPT_SECRETS_FILE "\"\n", function);
}

struct str script_of_secrets(struct variable_list secrets, struct arena *a)
{
    struct buf script = { 0 };
    for (uint32_t i = 0; i < secrets.n; i++) {
        assert(variable_name_valid(secrets.v[i].name));
        buf_addf(&script, "command export %.*s", STR_ARG(secrets.v[i].name));
        add_shell_word(&script, "=", secrets.v[i].value);
        buf_addc(&script, '\n');
    }
    return buf_take(&script, a);
}

static bool shell_can_export_all(const struct api_command_task *c)
{
    for (uint32_t i = 0; i < c->n_environment; i++)
        if (!variable_name_valid(c->environment_keys[i])) return false;
    return true;
}

static void add_assignments(struct buf *out, const struct api_command_task *c, struct arena *a)
{
    for (uint32_t i = 0; i < c->n_environment; i++)
        add_shell_word(out, " ",
                       arena_strf(a, "%.*s=%.*s", STR_ARG(c->environment_keys[i]), STR_ARG(c->environment[i])));
}

/* Appends `rest`, which runs with the variables that the executor must not have. `command` keeps a read-only
 * variable, such as bash's UID, from ending the shell. */
static void add_with_variables(struct buf *out, const struct launch_plan *plan, const struct launch_process *process,
                               struct str rest, struct arena *a)
{
    for (uint32_t i = 0; plan->variables == VARIABLES_FROM_SCRIPT && i < process->secrets.n; i++) {
        struct str name = process->secrets.v[i].variable;
        assert(variable_name_valid(name));
        buf_addf(out, "[ -z \"$" SCRIPT_SECRET_PREFIX "%.*s\" ] || ", STR_ARG(name));
        buf_addf(out, "command export \"%.*s=$" SCRIPT_SECRET_PREFIX "%.*s\"; unset " SCRIPT_SECRET_PREFIX "%.*s\n",
                 STR_ARG(name), STR_ARG(name), STR_ARG(name));
    }

    const struct api_command_task *c = &process->command;
    if (!c->n_environment) {
        buf_add_str(out, rest);
    } else if (shell_can_export_all(c)) {
        buf_adds(out, "command export");
        add_assignments(out, c, a);
        buf_addc(out, '\n');
        buf_add_str(out, rest);
    } else {
        /* An image need not have env(1), so it is the last resort. */
        buf_adds(out, "exec env --");
        add_assignments(out, c, a);
        add_shell_word(out, " /bin/sh -c ", rest);
        buf_adds(out, OWN_NAME);
    }
}

/* Ends the script with `last`, and releases that. */
static struct str finish_with(struct buf *script, struct buf *last, const struct launch_plan *plan,
                              const struct launch_process *process, bool exports, struct arena *a)
{
    struct str rest = buf_str(last);
    if (exports)
        add_with_variables(script, plan, process, rest, a);
    else
        buf_add_str(script, rest);
    buf_release(last);
    return buf_take(script, a);
}

/* ---------------- the scripts of a process ---------------- */

/* A second more than the grace period, in tenths. */
static int linger_ticks(const struct api_command_task *command)
{
    double grace_secs = command->has_kill_grace_secs ? command->kill_grace_secs : COMMAND_TASK_DEFAULT_GRACE_SECS;
    assert(grace_secs >= 0);
    return (int)lrint(fmin(grace_secs * 10 + 10, INT_MAX));
}

/* Appends the argument of `sh -c`, which must not look like an option. */
static void add_command(struct buf *out, struct str command)
{
    bool is_like_option = str_has_prefix(command, "-") || str_has_prefix(command, "+");
    add_shell_word(out, is_like_option ? " ' '" : " ", command);
}

static void add_exec_of_shell(struct buf *out, struct str command)
{
    buf_adds(out, "exec /bin/sh -c");
    add_command(out, command);
    buf_adds(out, OWN_NAME);
}

/* It has no short form. */
static void add_stop_signal(struct buf *out, const struct launch_plan *plan)
{
    const char *reach = plan->stop_signal->shell_survives ? "shell" : "first";
    buf_adds(out, SCRIPT_ENDING SCRIPT_FORWARD);
    buf_adds(out, SCRIPT_STOP_SIGNAL);
    if (plan->stop == STOP_SIGNALS_ALL) {
        buf_adds(out, SCRIPT_SHELTER);
        reach = "all";
    }
    buf_addf(out, "aurora_stop=%d aurora_reach=%s\n", plan->stop_signal->number, reach);
}

/* Mesos suspends the processes that it signals. If the leader or the parent of a group without a session then exits
 * before the others are resumed, Linux sends them SIGHUP. */
static bool risks_hangup(const struct launch_plan *plan, const struct launch_process *process)
{
    if (plan->stop != STOP_SIGNALS_ALL) return false;
    if (shell_uses_job_control(process->command.command)) return true;
    return process->place == SHELL_IN_OUR_GROUP && shell_may_start_bare_group(&process->command);
}

/* Sends SIGTERM in the place of Mesos, if setsid(1) can hide the command from it. */
static void add_sheltered_stop(struct buf *out)
{
    buf_adds(out, SCRIPT_ENDING SCRIPT_OUTLAST "if [ -n \"$aurora_setsid\" ]; then\n");
    buf_adds(out, SCRIPT_FORWARD SCRIPT_STOP_SIGNAL SCRIPT_SHELTER);
    buf_addf(out, "aurora_stop=%d aurora_reach=all\nfi\n", STOP_SIGNAL_TERM);
}

static void add_run(struct buf *out, const struct launch_plan *plan, const struct launch_process *process,
                    enum script_form form)
{
    const struct api_command_task *c = &process->command;

    /* Some programs must be process 1 of their container. */
    if (process->place == SHELL_IS_PROCESS_1) {
        add_exec_of_shell(out, c->command);
        return;
    }

    if (plan->stop_signal && plan->stop_signal->number != STOP_SIGNAL_TERM && !process->sidecar.p)
        add_stop_signal(out, plan);
    else if (form == FORM_WHOLE_SCRIPT && risks_hangup(plan, process))
        add_sheltered_stop(out);
    else if (plan->stop == STOP_SIGNALS_ALL)
        buf_adds(out, parts[form].outlast);
    else
        buf_adds(out, parts[form].forward);
    if (process->place == SHELL_IN_OUR_GROUP) buf_adds(out, "aurora_setsid=\n");
    buf_addf(out, "aurora_run %d", linger_ticks(c));
    add_command(out, c->command);
}

struct str script_of_process(const struct launch_plan *plan, const struct launch_process *process,
                             const struct launch_policy *policy, enum script_form form, struct arena *a)
{
    assert(launch_runs_command(plan));
    assert(process->command.command.p);
    struct buf script = begin_script(plan, form), run = { 0 };
    add_secrets_file(&script, plan, SCRIPT_SECRETS "aurora_take_secrets");
    add_sandbox(&script, plan, process, policy, form, a);
    if (plan->variables != VARIABLES_FROM_SCRIPT) {
        add_run(&script, plan, process, form);
        return buf_take(&script, a);
    }

    (void)buf_reserve(&run, USUAL_BYTES);
    add_run(&run, plan, process, form);
    return finish_with(&script, &run, plan, process, true, a);
}

struct str script_of_check(const struct launch_plan *plan, const struct launch_process *process, enum script_form form,
                           struct arena *a)
{
    const struct api_health_check *check = process->command.health_check;
    assert(check_runs_command(check));
    struct buf script = begin_script(plan, form), run = { 0 };

    /* The task can write that file, so root must not run it. */
    if (!plan->check_is_root) add_secrets_file(&script, plan, parts[form].read_secrets);
    if (check->command.p)
        add_exec_of_shell(&run, check->command);
    else
        buf_adds(&run, "exec \"$@\"");
    return finish_with(&script, &run, plan, process, plan->variables == VARIABLES_FROM_SCRIPT, a);
}

struct str script_of_http_check(struct str url, struct arena *a)
{
    /* The job's own PATH need not have curl. */
    struct buf script = { 0 };
    buf_adds(&script, SCRIPT_CHECK_CURL "PATH=$PATH:/usr/bin:/bin\n");
    add_shell_word(&script,
                   "aurora_curl --silent --show-error --fail --location --insecure --globoff -o /dev/null --url ", url);
    return buf_take(&script, a);
}

struct str script_of_session(const struct launch_plan *plan, const struct launch_process *process,
                             const struct str *words, uint32_t n_words, struct str terminal_type, struct arena *a)
{
    struct buf script = begin_script(plan, FORM_WHOLE_SCRIPT), run = { 0 };
    add_secrets_file(&script, plan, parts[FORM_WHOLE_SCRIPT].read_secrets);
    if (terminal_type.n) {
        add_shell_word(&run, "export TERM=", terminal_type);
        buf_addc(&run, '\n');
    }
    buf_adds(&run, n_words ? "exec" : SCRIPT_SESSION);
    for (uint32_t i = 0; i < n_words; i++) add_shell_word(&run, " ", words[i]);

    /* A session inherits the variables of its container, but not what a script has added. Docker's containers of
     * earlier releases had theirs from a script, too. */
    return finish_with(&script, &run, plan, process, plan->kind != LAUNCH_GROUP, a);
}

/* ---------------- other scripts ---------------- */

struct str script_with_terminal_size(struct str script, uint16_t rows, uint16_t columns, struct arena *a)
{
    return arena_strf(a, "command -p stty rows %u cols %u 2>/dev/null; %.*s", rows, columns, STR_ARG(script));
}

struct str script_with_mark(struct str script, const char *mark, struct arena *a)
{
    return arena_strf(a, "export AURORA_SESSION=\"${AURORA_SESSION}[%s]\"; %.*s", mark, STR_ARG(script));
}

const char *script_mark_variable(const char *mark, struct arena *a)
{
    return arena_textf(a, "AURORA_SESSION=[%s]", mark);
}

struct str script_of_reaper(const char *mark, struct arena *a)
{
    return arena_strf(a, "%saurora_reap %s", SCRIPT_REAPER, mark);
}

const char *script_launch_word(const struct launch_plan *plan)
{
    if (plan->kind == LAUNCH_EXECUTOR) return NULL;
    if (plan->in_docker) return "docker";
    return plan->kind == LAUNCH_GROUP ? "group" : "command";
}

struct str script_of_group_executor(void)
{
    return STR(SCRIPT_GROUP_EXECUTOR);
}

struct str script_of_volume_opener(void)
{
    return STR(SCRIPT_OPEN_VOLUME "aurora_open_volume " VOLUME_GROUP_ID);
}

struct str script_of_volume_check(const struct launch_plan *plan, struct arena *a)
{
    assert(plan->n_data_mounts > 0);
    struct buf script = { 0 };
    buf_adds(&script, SCRIPT_CHECK_VOLUME);

    /* The Mesos containerizer creates a missing directory for the role. Docker would create it for root alone. */
    struct str group = launch_needs_volume_group(plan) ? STR(VOLUME_GROUP_ID) : STR("");
    add_shell_word(&script, "aurora_check_volume " SCRIPT_NO_DIRECTORY_STATUS " ", group);
    for (uint32_t i = 0; i < plan->n_data_mounts; i++) add_shell_word(&script, " ", plan->data_mounts[i].name);
    return buf_take(&script, a);
}
