#include "core/launch/shared_storage.h"

#include "core/launch/script.h"

#include "scripts.gen.h"

#include <assert.h>

struct storage_site storage_site_of(struct str flag)
{
    /* An @ in the name of a parent directory begins no host. */
    for (uint32_t i = flag.n; i > 0 && flag.p[i - 1] != '/'; i--)
        if (flag.p[i - 1] == '@') return (struct storage_site){ { flag.p, i - 1 }, { flag.p + i, flag.n - i } };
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

struct str script_of_storage_check(struct storage_site site, const struct launch_plan *plan, struct arena *a)
{
    const struct api_job_key *job = plan->task->job;
    struct buf script = { 0 };

    /* A process that waits for a network file system obeys no other signal. */
    add_shell_word(&script, "exec timeout -s KILL 20 sh -c ", STR(SCRIPT_CHECK_STORAGE));
    buf_addf(&script, " sh " STORAGE_MISSING_STATUS " " STORAGE_ROOT " %s", site.host.p ? "local" : "network");
    add_shell_word(&script, " ", site.directory);
    add_shell_word(&script, " ", arena_strf(a, "%.*s/%.*s", STR_ARG(job->role), STR_ARG(job->environment)));
    for (uint32_t i = 0; i < storage_count(plan); i++) add_shell_word(&script, " ", storage_mount_at(plan, i).name);

    struct str text = arena_str(a, str_c(buf_cstr(&script)));
    buf_release(&script);
    return text;
}
