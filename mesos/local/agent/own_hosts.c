#include "mesos/local/agent/own_hosts.h"

#include "mesos/local/agent/words.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#define HOSTS "/etc/hosts"
#define PREFIX "TASK_"

enum { ARG_HOSTS_FILE = 2, ARG_UID, ARG_GID, ARG_PROGRAM, ARG_ARGV };

static bool write_text(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0) return false;
    bool ok = write(fd, text, strlen(text)) == (ssize_t)strlen(text);
    close(fd);
    return ok;
}

static bool keep_id(const char *map, unsigned id)
{
    char line[32];
    (void)snprintf(line, sizeof(line), "%u %u 1", id, id);
    return write_text(map, line);
}

/* The process has the same ids in it, and loses its capabilities with the next exec. */
static bool enter_user_namespace(void)
{
    unsigned uid = geteuid(), gid = getegid();
    return unshare(CLONE_NEWUSER) == 0 && write_text("/proc/self/setgroups", "deny") &&
           keep_id("/proc/self/uid_map", uid) && keep_id("/proc/self/gid_map", gid);
}

static bool mount_hosts(const char *file)
{
    if (geteuid() != 0 && !enter_user_namespace()) return false;

    /* The host's mounts still reach the process, but none of its own reaches the host. */
    if (unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL)) return false;
    return mount(file, HOSTS, NULL, MS_BIND, NULL) == 0;
}

bool own_hosts_are_possible(void)
{
    pid_t pid = fork();
    if (pid == 0) _exit(!mount_hosts(HOSTS));

    int status = 1;
    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR) continue;
    return status == 0;
}

int own_hosts_spawn(uv_loop_t *loop, uv_process_t *process, const uv_process_options_t *o, const char *hosts_file)
{
    if (!hosts_file) return uv_spawn(loop, process, o);
    assert(o->env);

    struct words argv = { 0 }, env = { 0 };
    bool switches_user = o->flags & UV_PROCESS_SETUID;
    WORDS_ADD(&argv, "mesos-local", OWN_HOSTS_MODE, hosts_file);
    words_addf(&argv, "%u", (unsigned)(switches_user ? o->uid : geteuid()));
    words_addf(&argv, "%u", (unsigned)(switches_user ? o->gid : getegid()));
    WORDS_ADD(&argv, o->file);
    for (char **word = o->args; *word; word++) WORDS_ADD(&argv, *word);
    for (char **word = o->env; *word; word++) words_addf(&env, PREFIX "%s", *word);

    uv_process_options_t through_us = *o;
    through_us.file = "/proc/self/exe";
    through_us.args = argv.v;
    through_us.env = env.v;
    through_us.flags &= ~(unsigned)(UV_PROCESS_SETUID | UV_PROCESS_SETGID);
    int err = uv_spawn(loop, process, &through_us);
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
    if (argc <= ARG_ARGV) return 1;
    uid_t uid = (uid_t)strtoul(argv[ARG_UID], NULL, 10);
    gid_t gid = (gid_t)strtoul(argv[ARG_GID], NULL, 10);

    if (mount_hosts(argv[ARG_HOSTS_FILE]) && become(uid, gid)) {
        for (char **word = environ; *word; word++)
            if (strncmp(*word, PREFIX, strlen(PREFIX)) == 0) *word += strlen(PREFIX);
        execvp(argv[ARG_PROGRAM], argv + ARG_ARGV);
    }
    fprintf(stderr, "Failed to launch command '%s': %s\n", argv[ARG_PROGRAM], strerror(errno));
    return 1;
}
