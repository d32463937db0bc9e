/* A run's memory, and what it offers to the other files of the agent. */
#include "mesos/local/agent/run/run_impl.h"

#include "core/base/limits.h"
#include "mesos/local/agent/disk/records.h"
#include "mesos/local/agent/disk/volumes.h"
#include "mesos/local/agent/network/own_hosts.h"
#include "mesos/proto.h"

#include <assert.h>
#include <stdlib.h>
#include <unistd.h>
#include <utlist.h>

struct run *run_new(struct runner *r, const Mesos__TaskInfo *info, enum run_state state)
{
    struct run *run = xcalloc(1, sizeof(*run));
    run->r = r;
    run->state = state;
    run->reported = MESOS__TASK_STATE__TASK_STAGING;
    run->config = &r->config;
    run->info = proto_copy(info);
    run->process.data = run->fetcher.data = run->timer.data = run;
    DL_APPEND(r->runs, run);
    uv_timer_init(r->config.loop, &run->timer);
    run->open_parts++;
    run->launched_ms = uv_now(r->config.loop);
    return run;
}

void run_part_closed(void *arg)
{
    struct run *run = arg;
    struct runner *r = run->r;
    if (--run->open_parts) return;
    DL_DELETE(r->runs, run);
    mesos__task_info__free_unpacked(run->info, NULL);
    mesos__task_info__free_unpacked(run->stored_info, NULL);
    sandbox_release(&run->sandbox);
    buf_release(&run->outcome.message);
    words_release(&run->volumes);
    words_release(&run->binds);
    words_free(run->env);
    free(run);
    runner_maybe_closed(r);
}

void run_handle_closed(uv_handle_t *h)
{
    run_part_closed(h->data);
}

int run_spawn(struct run *run, uv_process_t *process, uv_process_options_t o)
{
    int stdout_fd = sandbox_open_output(&run->sandbox, "stdout");
    int stderr_fd = sandbox_open_output(&run->sandbox, "stderr");
    uv_stdio_container_t io[3] = { { .flags = UV_IGNORE },
                                   { .flags = UV_INHERIT_FD, .data.fd = stdout_fd },
                                   { .flags = UV_INHERIT_FD, .data.fd = stderr_fd } };
    o.cwd = run->sandbox.path;
    o.flags = UV_PROCESS_DETACHED; /* a session of its own */
    o.stdio = io;
    o.stdio_count = 3;
    if (run->sandbox.has_user && run->sandbox.uid != geteuid()) {
        o.flags |= UV_PROCESS_SETUID | UV_PROCESS_SETGID;
        o.uid = run->sandbox.uid;
        o.gid = run->sandbox.gid;
        /* Other processes with the same ids could enter a sealed sandbox through the fetcher's /proc/PID/cwd. */
        if (run->sandbox.is_sealed) o.gid = VOLUME_GID;
    }
    int err = UV_EIO;
    if (stdout_fd >= 0 && stderr_fd >= 0) {
        run->open_parts++;
        records_link_output(run);
        err = own_hosts_spawn(run->config->loop, process, &o, run->hosts_file, &run->binds, &run->isolation);
        if (err) uv_close((uv_handle_t *)process, run_handle_closed);
    }
    if (stdout_fd >= 0) close(stdout_fd);
    if (stderr_fd >= 0) close(stderr_fd);
    return err;
}

int64_t run_grace_ms(const struct run *run)
{
    const Mesos__TaskInfo *info = run->info;
    if (!info->kill_policy || !info->kill_policy->grace_period) return LIMIT_LOCAL_KILL_GRACE_MS;
    return info->kill_policy->grace_period->nanoseconds / 1000000;
}

const char *run_container_id(const struct run *run)
{
    assert(run->sandbox.path);
    return strrchr(run->sandbox.path, '/') + 1;
}

bool run_has_executor(const struct run *run, const char *records)
{
    return run->records && strcmp(run->records, records) == 0;
}
