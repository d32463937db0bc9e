#include "mesos/local/agent/network/own_hosts.h"

#include "mesos/local/agent/process/cgroups.h"
#include "mesos/agent/output/paths.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#define HOSTS "/etc/hosts"
#define PREFIX "TASK_"

/* The program and its argv follow the binds. An empty hosts file, isolation or cgroup stands for none. */
enum { ARG_HOSTS_FILE = 2, ARG_UID, ARG_GID, ARG_ISOLATION, ARG_CGROUP, ARG_OOM_SCORE, ARG_N_BIND_WORDS, ARG_BINDS };
enum { BIND_SOURCE, BIND_NAME, BIND_MODE, BIND_WORDS };

/* The process has the same ids in it, and loses its capabilities with the next exec. */
static bool enter_user_namespace(void)
{
    unsigned uid = geteuid(), gid = getegid();
    return unshare(CLONE_NEWUSER) == 0 && kernel_file_write("/proc/self", "setgroups", "deny") &&
           kernel_file_write("/proc/self", "uid_map", "%u %u 1", uid, uid) &&
           kernel_file_write("/proc/self", "gid_map", "%u %u 1", gid, gid);
}

static bool mount_hosts(const char *file)
{
    if (geteuid() != 0 && !enter_user_namespace()) return false;

    /* The host's mounts still reach the process, but none of its own reaches the host. */
    if (unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL)) return false;
    return !*file || mount(file, HOSTS, NULL, MS_BIND, NULL) == 0;
}

static bool mount_bind(char *const bind[BIND_WORDS])
{
    /* Root in a container may have left a setuid program there. The second mount inherits the options of the first. */
    const char *source = bind[BIND_SOURCE];
    unsigned long options = MS_REMOUNT | MS_BIND | MS_NOSUID | MS_NODEV;
    struct statvfs st;
    if (statvfs(source, &st) == 0 && (st.f_flag & ST_NOEXEC)) options |= MS_NOEXEC;
    if (strcmp(bind[BIND_MODE], "ro") == 0) options |= MS_RDONLY;
    if (mount(source, source, NULL, MS_BIND, NULL) || mount(NULL, source, NULL, options, NULL)) return false;

    /* The task's user owns the sandbox, and could replace the mount point by a link. */
    int fd = open(bind[BIND_NAME], O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return false;
    bool ok = mount(source, path_of_descriptor(fd).text, NULL, MS_BIND, NULL) == 0;
    close(fd);
    return ok;
}

bool own_hosts_are_possible(void)
{
    pid_t pid = fork();
    if (pid == 0) _exit(!mount_hosts(HOSTS));

    int status = 1;
    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR) continue;
    return status == 0;
}

int own_hosts_spawn(uv_loop_t *loop, uv_process_t *process, const uv_process_options_t *o, const char *hosts_file,
                    const struct words *binds, const struct isolation *isolation)
{
    if (!hosts_file && !binds->n && !isolation->pids) return uv_spawn(loop, process, o);
    assert(o->env);

    struct words argv = { 0 }, env = { 0 };
    bool switches_user = o->flags & UV_PROCESS_SETUID;
    WORDS_ADD(&argv, "mesos-local", OWN_HOSTS_MODE, hosts_file ? hosts_file : "");
    words_addf(&argv, "%u", (unsigned)(switches_user ? o->uid : geteuid()));
    words_addf(&argv, "%u", (unsigned)(switches_user ? o->gid : getegid()));
    WORDS_ADD(&argv, isolation->pids ? "isolated" : "", isolation->cgroup ? isolation->cgroup : "");
    words_addf(&argv, "%d", isolation->oom_score_adj);
    words_addf(&argv, "%zu", binds->n);
    for (size_t i = 0; i < binds->n; i++) WORDS_ADD(&argv, binds->v[i]);
    WORDS_ADD(&argv, o->file);
    for (char **word = o->args; *word; word++) WORDS_ADD(&argv, *word);
    for (char **word = o->env; *word; word++) words_addf(&env, PREFIX "%s", *word);

    uv_process_options_t through_us = *o;
    through_us.file = "/proc/self/exe";
    through_us.args = argv.v;
    through_us.env = env.v;
    through_us.flags &= ~(unsigned)(UV_PROCESS_SETUID | UV_PROCESS_SETGID);
    int err = isolation_spawn(isolation, loop, process, &through_us);
    words_release(&argv);
    words_release(&env);
    return err;
}

static bool become(uid_t uid, gid_t gid)
{
    if (uid == geteuid()) return true;
    return setgroups(0, NULL) == 0 && setgid(gid) == 0 && setuid(uid) == 0;
}

int own_hosts_main(int argc, char **argv)
{
    if (argc <= ARG_BINDS) return 1;
    long program = ARG_BINDS + strtol(argv[ARG_N_BIND_WORDS], NULL, 10);
    if (argc <= program + 1) return 1;
    uid_t uid = (uid_t)strtoul(argv[ARG_UID], NULL, 10);
    gid_t gid = (gid_t)strtoul(argv[ARG_GID], NULL, 10);

    bool is_mounted = mount_hosts(argv[ARG_HOSTS_FILE]);
    for (long i = ARG_BINDS; is_mounted && i < program; i += BIND_WORDS) is_mounted = mount_bind(argv + i);
    if (is_mounted && *argv[ARG_ISOLATION]) is_mounted = isolation_enter(argv[ARG_CGROUP], argv[ARG_OOM_SCORE]);
    if (is_mounted && become(uid, gid)) {
        for (char **word = environ; *word; word++)
            if (strncmp(*word, PREFIX, strlen(PREFIX)) == 0) *word += strlen(PREFIX);
        execvp(argv[program], argv + program + 1);
    }
    fprintf(stderr, "Failed to launch command '%s': %s\n", argv[program], strerror(errno));
    return 1;
}
