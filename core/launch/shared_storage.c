#include "core/launch/shared_storage.h"

#include "core/base/limits.h"
#include "core/launch/script.h"
#include "core/thrift/job_key.h"

#include "scripts.gen.h"

#include <assert.h>

struct storage_site storage_site_of(struct str flag)
{
    /* An @ in the name of a parent directory begins no host. */
    for (uint32_t i = flag.n; i > 0 && flag.p[i - 1] != '/'; i--)
        if (flag.p[i - 1] == '@')
            return (struct storage_site){ .directory = { flag.p, i - 1 }, .host = { flag.p + i, flag.n - i } };
    return (struct storage_site){ .directory = flag };
}

const char *storage_flag_problem(struct str flag)
{
    if (!flag.n) return NULL;

    struct storage_site site = storage_site_of(flag);
    if (!str_has_prefix(site.directory, "/") || (site.host.p && !site.host.n))
        return "must be an absolute path on the agents, or PATH@HOST";

    /* They separate the options of a mount in Docker. */
    for (uint32_t i = 0; i < flag.n; i++)
        if ((unsigned char)flag.p[i] < ' ' || strchr(",\"", flag.p[i]))
            return "must not contain ',', '\"' or control characters";
    return NULL;
}

struct storage_mount storage_mount_at(const struct launch_plan *plan, uint32_t index)
{
    const struct api_command_task *c = launch_command(plan);
    assert(index < c->n_storage);
    struct str mode = c->storage[index], path = str_cut(&mode, ':');

    /* Anything else after a colon stays in the path, which is then invalid. */
    if (!str_eq(mode, STR("ro")) && !str_eq(mode, STR("rw"))) path = c->storage[index];
    return (struct storage_mount){ c->storage_keys[index], path, str_eq(mode, STR("ro")) };
}

struct str storage_source(struct storage_site site, const struct api_job_key *job, struct str name, struct arena *a)
{
    assert(site.directory.n > 0);
    return arena_strf(a, "%.*s/" STORAGE_ROOT "/%.*s/%.*s/%.*s", STR_ARG(site.directory), STR_ARG(job->role),
                      STR_ARG(job->environment), STR_ARG(name));
}

bool storage_is_mounted(const struct launch_plan *plan, const struct api_job_key *directory)
{
    const struct api_job_key *job = plan->task->job;
    if (!job_keys_share_environment(job, directory)) return false;
    for (uint32_t i = 0; i < storage_count(plan); i++)
        if (str_eq(storage_mount_at(plan, i).name, directory->name)) return true;
    return false;
}

bool storage_key_valid(const struct api_job_key *directory)
{
    if (!job_key_valid(directory)) return false;
    if (str_has_prefix(directory->role, ".") || str_has_prefix(directory->environment, ".")) return false;
    return secret_name_valid(directory->name) && directory->name.n <= LIMIT_DATA_MOUNT_NAME_BYTES;
}

struct str storage_copy_name(struct str name, struct str copy_id, struct arena *a)
{
    return copy_id.n ? arena_strf(a, ".%.*s@%.*s", STR_ARG(name), STR_ARG(copy_id)) : name;
}

/* ---------------- scripts ---------------- */

static int32_t exit_status_of(struct str message)
{
    struct str prefix = STR("Command exited with status ");
    if (!str_has_prefix(message, prefix.p)) return OUTCOME_UNKNOWN;
    return option_positive((struct str){ message.p + prefix.n, message.n - prefix.n });
}

int32_t storage_missing_index(const struct launch_plan *plan, struct str message)
{
    int32_t index = exit_status_of(message) - OUTCOME_MISSING;
    return index >= 0 && (uint32_t)index < storage_count(plan) ? index : -1;
}

enum storage_outcome storage_outcome_of(struct str message)
{
    int32_t status = exit_status_of(message);
    if (status < OUTCOME_NOT_MOUNTED || status > OUTCOME_UNCHANGED) return OUTCOME_UNKNOWN;
    return (enum storage_outcome)status;
}

static const char *kind_of(struct storage_site site)
{
    if (!site.host.p) return "network";
    return site.must_exist ? "used" : "local";
}

/* Runs the body with these arguments in the directory of the scope's role and environment. */
static struct str script_in_scope(struct storage_site site, const struct api_job_key *scope, int seconds,
                                  const char *body, const struct str *arguments, uint32_t n, struct arena *a)
{
    struct buf script = { 0 };

    /* A process that waits for a network file system obeys no other signal. */
    buf_addf(&script, "exec timeout -s KILL %d sh -c", seconds);
    add_shell_word(&script, " ", arena_strf(a, "%s%s", SCRIPT_OPEN_STORAGE, body));
    buf_addf(&script, " sh " STORAGE_ROOT " %s", kind_of(site));
    add_shell_word(&script, " ", site.directory);
    add_shell_word(&script, " ", arena_strf(a, "%.*s/%.*s", STR_ARG(scope->role), STR_ARG(scope->environment)));
    for (uint32_t i = 0; i < n; i++) add_shell_word(&script, " ", arguments[i]);

    return buf_take(&script, a);
}

struct str script_of_storage_check(struct storage_site site, const struct launch_plan *plan, const bool *must_exist,
                                   struct arena *a)
{
    struct str *words = ARENA_ARRAY(a, struct str, storage_count(plan));
    for (uint32_t i = 0; i < storage_count(plan); i++) {
        struct str name = storage_mount_at(plan, i).name;
        words[i] = arena_strf(a, "%s:%.*s", must_exist[i] ? "find" : "create", STR_ARG(name));
    }
    return script_in_scope(site, plan->task->job, STORAGE_SCRIPT_SECONDS, SCRIPT_CHECK_STORAGE, words,
                           storage_count(plan), a);
}

struct str script_of_directory_change(struct storage_site site, const struct directory_change *c, struct arena *a)
{
    static const char *const actions[] = {
        [DIRECTORY_FIND] = "find",       [DIRECTORY_CREATE] = "create", [DIRECTORY_SWITCH] = "switch",
        [DIRECTORY_DISCARD] = "discard", [DIRECTORY_REMOVE] = "remove", [DIRECTORY_RETIRE] = "retire",
        [DIRECTORY_MARK] = "mark",
    };
    assert(storage_key_valid(c->key) && (c->copy_id.n || c->action == DIRECTORY_FIND));
    struct str name = c->key->name;
    struct str words[] = { str_c(actions[c->action]), name, storage_copy_name(name, c->copy_id, a),
                           storage_copy_name(name, c->spare_id, a) };
    bool removes_files = c->action == DIRECTORY_DISCARD || c->action == DIRECTORY_REMOVE;
    int seconds = removes_files ? STORAGE_DISCARD_SECONDS : STORAGE_SCRIPT_SECONDS;
    return script_in_scope(site, c->key, seconds, SCRIPT_CHANGE_DIRECTORY, words, sizeof(words) / sizeof(*words), a);
}

struct str script_of_search_in_storage(struct storage_site site, const struct api_job_key *key, struct arena *a)
{
    assert(storage_key_valid(key));
    const char *body = SCRIPT_FIND_FILES "aurora_find_files \"$directory/$root/.aurora-filled\" \"./$1\" ''\n";
    return script_in_scope(site, key, STORAGE_SCRIPT_SECONDS, body, &key->name, 1, a);
}

struct str script_of_search_in_volume(struct str id, struct str directory, struct arena *a)
{
    assert(str_has_prefix(directory, "/") && directory.p[directory.n - 1] == '/');
    struct buf script = { 0 };
    buf_addf(&script, "exec timeout -s KILL %d sh -c", STORAGE_SCRIPT_SECONDS);
    add_shell_word(&script, " ", STR(SCRIPT_FIND_FILES "aurora_find_in_volume \"$@\"\n"));
    add_shell_word(&script, " sh ", id);
    add_shell_word(&script, " ", (struct str){ directory.p + 1, directory.n - 1 });
    return buf_take(&script, a);
}
