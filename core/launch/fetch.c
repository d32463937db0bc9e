/* Who unpacks a fetched archive, and which fetches are unsafe. */
#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/launch/registry.h"
#include "core/launch/sandbox.h"
#include "core/thrift/task_data.h"

#include <assert.h>

/* ---------------- names ---------------- */

/* Mesos's fetcher knows an archive by its name. Only an archive can create links and directories. */
static bool is_archive(struct str name)
{
    static const char *const suffixes[] = { ".tar", ".tgz", ".tar.gz", ".tbz2", ".tar.bz2", ".txz", ".tar.xz", ".zip" };
    for (size_t i = 0; i < sizeof(suffixes) / sizeof(*suffixes); i++)
        if (str_has_suffix(name, str_c(suffixes[i]))) return true;
    return false;
}

static bool is_gzipped_file(struct str name)
{
    return str_has_suffix(name, STR(".gz")) && !is_archive(name);
}

static struct str last_name(struct str path)
{
    uint32_t at = path.n;
    while (at && path.p[at - 1] != '/') at--;
    return (struct str){ path.p + at, path.n - at };
}

struct str fetch_file_name(const struct api_mesos_fetcher_uri *uri)
{
    if (uri->output_file.n) return uri->output_file;
    return last_name(uri->value);
}

/* From its cache, the fetcher goes by the name in the URL. It may also bypass the cache. */
static bool mesos_may_see_archive(const struct api_mesos_fetcher_uri *uri)
{
    return is_archive(fetch_file_name(uri)) || (uri->cache && is_archive(uri->value));
}

/* Validation rejects more checksums than are searched here. */
static struct str checksum_of(const struct api_command_task *command, const struct api_mesos_fetcher_uri *uri)
{
    for (uint32_t i = 0; i < command->n_checksums && i < LIMIT_TASK_FILES; i++)
        if (str_eq(command->checksums[i].url, uri->value)) return command->checksums[i].sha256;
    return (struct str){ 0 };
}

/* ---------------- who unpacks ---------------- */

/* Without a task group, the Mesos containerizer attaches the volume before it fetches. */
static bool fetcher_sees_volume(const struct launch_plan *plan)
{
    return plan->has_data && (plan->kind == LAUNCH_HOST || plan->kind == LAUNCH_IMAGE);
}

/* Whether root opens or mounts a path of the sandbox after the fetch. It follows the links that it finds there. */
static bool root_uses_sandbox(const struct launch_plan *plan)
{
    /* Docker's output goes to `stdout` and `stderr`, and the command executor's image is mounted at `.rootfs`. */
    if (plan->kind == LAUNCH_DOCKER || plan->kind == LAUNCH_IMAGE) return true;

    /* Mount points: `data`, `shared`, and relative paths of `storage` and `volumes`. */
    if (launch_command(plan)->n_storage && !plan->has_image) return true;
    if (plan->has_data || (plan->has_image && launch_has_sidecars(plan))) return true;
    const struct api_mesos_container *mesos = plan->task->container ? plan->task->container->mesos : NULL;
    for (uint32_t i = 0; mesos && i < mesos->n_volumes; i++)
        if (mesos->volumes[i].container_path.n && mesos->volumes[i].container_path.p[0] != '/') return true;

    /* The sources of mounted files. */
    for (uint32_t i = 0; i < plan->n_files; i++)
        if (plan->files[i].file->mount.p) return true;
    return false;
}

static bool mesos_may_unpack(const struct launch_plan *plan, const struct launch_policy *policy)
{
    /* An executor is fetched as Aurora does it, and the scheduler has no script there. */
    if (!launch_runs_command(plan)) return true;

    /* A harmless archive may have a directory `data`, too. */
    if (fetcher_sees_volume(plan)) return false;

    /* It could replace the login with settings for a client that is root. */
    if (plan->registry_secret.p || (plan->in_docker && policy->denies_docker_config)) return false;

    return policy->trust_archives || !root_uses_sandbox(plan);
}

struct launch_fetch launch_fetch(const struct launch_plan *plan, const struct launch_policy *policy, uint32_t index)
{
    assert(index < plan->task->n_mesos_fetcher_uris);
    const struct api_mesos_fetcher_uri *uri = &plan->task->mesos_fetcher_uris[index];
    struct launch_fetch fetch = { fetch_file_name(uri), checksum_of(launch_command(plan), uri), UNPACK_NOTHING };
    if (!uri->extract) return fetch;

    /* A checksum is verified by the script, before anything is unpacked. */
    bool is_one_file = is_gzipped_file(fetch.name) && !mesos_may_see_archive(uri);
    if (!fetch.sha256.p && (is_one_file || mesos_may_unpack(plan, policy)))
        fetch.unpacker = UNPACK_BY_MESOS;
    else if (is_archive(fetch.name) || is_gzipped_file(fetch.name))
        fetch.unpacker = UNPACK_BY_SCRIPT;
    return fetch;
}

/* ---------------- what is unsafe ---------------- */

/* What a fetched file at this path would replace or enter, or NULL. */
static const char *target_problem(const struct launch_plan *plan, const struct launch_policy *policy, struct str path)
{
    /* The scheduler never sees a fetched file, so it cannot reduce it to its logins. */
    enum docker_setting setting = plan->in_docker ? docker_setting_at(path) : DOCKER_IGNORES;
    if (setting == DOCKER_PLUGIN) return DOCKER_PLUGIN_RULE;
    if (setting != DOCKER_IGNORES && policy->denies_docker_config)
        return "must not be that of Docker's settings without -allow_fetched_docker_config; a login belongs in "
               "\"registry\"";

    bool has_own_files = plan->n_files || plan->has_secret_files;
    bool is_first = true;
    while (path.n && (plan->has_data || has_own_files)) {
        struct str name = str_cut(&path, '/');
        if (!name.n || str_eq(name, STR("."))) continue;
        if (str_eq(name, STR(".."))) return "must not contain \"..\"";

        if (is_first && plan->has_data && str_eq(name, STR(DATA_DIRECTORY)))
            return "must be outside the volume of \"data\"";
        if (is_first && has_own_files && str_has_prefix(name, HIDDEN_FILE_PREFIX))
            return "must not start with \"" HIDDEN_FILE_PREFIX "\"";
        if (is_first && plan->registry_secret.p && str_eq(name, STR(REGISTRY_LOGIN_DIRECTORY)))
            return "must be outside \"" REGISTRY_LOGIN_DIRECTORY "\", which has the login of \"registry\"";
        is_first = false;
    }
    return NULL;
}

const char *launch_fetch_problem(const struct launch_plan *plan, const struct launch_policy *policy, struct arena *a)
{
    for (uint32_t i = 0; i < plan->task->n_mesos_fetcher_uris; i++) {
        struct launch_fetch fetch = launch_fetch(plan, policy, i);
        struct str shown = utf8_cut(fetch.name, LIMIT_LOG_VALUE_BYTES);
        const char *problem = target_problem(plan, policy, fetch.name);
        if (!problem && fetch.unpacker != UNPACK_NOTHING && is_gzipped_file(fetch.name)) {
            struct str unpacked = last_name(fetch.name);
            unpacked.n -= STR(".gz").n;
            problem = target_problem(plan, policy, unpacked);
        }
        if (problem)
            return arena_textf(a, "fetch: a file's name %s (got \"%.*s\"); choose another with \"file\"", problem,
                               STR_ARG(shown));

        bool lacks_script = fetch.unpacker == UNPACK_BY_SCRIPT && !launch_command(plan)->command.p;
        if (lacks_script && !fetch.sha256.p)
            return arena_textf(a,
                               "fetch: Mesos cannot unpack \"%.*s\" safely for this container, because root would "
                               "follow the archive's links; use \"command\", whose shell unpacks it, or set "
                               "\"extract\": false, or put the content into the image",
                               STR_ARG(shown));

        /* An executor has no script either, but only a volume and Docker's settings are at stake. */
        bool mesos_unpacks =
            fetch.unpacker == UNPACK_BY_MESOS && mesos_may_see_archive(&plan->task->mesos_fetcher_uris[i]);
        if (mesos_unpacks && plan->in_docker && policy->denies_docker_config)
            return arena_textf(a,
                               "fetch: \"%.*s\" could hold settings for Docker, which needs "
                               "-allow_fetched_docker_config; set \"extract\": false and let the task unpack it",
                               STR_ARG(shown));
        if (!launch_runs_command(plan) && plan->has_data && mesos_unpacks)
            return arena_textf(a,
                               "fetch: Mesos would unpack \"%.*s\" over the volume of \"data\"; set \"extract\": false "
                               "and let the task unpack it",
                               STR_ARG(shown));
    }
    return NULL;
}
