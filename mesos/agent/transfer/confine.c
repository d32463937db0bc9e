#include "mesos/agent/transfer/confine.h"

#include "core/base/arena.h"

#include <errno.h>
#include <fcntl.h>
#include <iconv.h>
#include <locale.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static bool write_setting(const char *path, struct str text)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    bool ok = fd >= 0 && write(fd, text.p, text.n) == (ssize_t)text.n;
    if (fd >= 0) close(fd);
    return ok;
}

/* A user other than root may change the root directory in a namespace. Some systems forbid that. */
static bool enter_user_namespace(struct arena *a)
{
    struct str users = arena_strf(a, "%u %u 1", geteuid(), geteuid());
    struct str groups = arena_strf(a, "%u %u 1", getegid(), getegid());
    return unshare(CLONE_NEWUSER) == 0 && write_setting("/proc/self/uid_map", users) &&
           write_setting("/proc/self/setgroups", STR("deny")) && write_setting("/proc/self/gid_map", groups);
}

/* Tried in another process, because a namespace without its maps cannot be left. */
static bool has_user_namespaces(struct arena *a)
{
    int status = 0;
    pid_t pid = fork();
    if (pid == 0) _exit(!(enter_user_namespace(a) && chroot(".") == 0));
    return pid > 0 && waitpid(pid, &status, 0) == pid && status == 0;
}

/* libarchive follows no link. This also stops one that a running task puts in the place of a directory. */
static bool enter_volume(const char *directory, struct arena *a)
{
    /* The C library reads its list of converters once, and must not find it in the volume. */
    iconv_t converter = iconv_open("UTF-8", "ASCII");
    if ((intptr_t)converter != -1) iconv_close(converter);

    if (chdir(directory) != 0) return false;
    if (geteuid() == 0) return chroot(".") == 0;

    /* The tasks of such an agent run as this user too. */
    if (!has_user_namespaces(a)) return true;
    return enter_user_namespace(a) && chroot(".") == 0;
}

/* Each may fail: the copy then needs more memory, or reports what it has dropped. */
static void open_outside_files(struct copy_options *o)
{
    char name[] = "hard-links-XXXXXX";
    o->scratch_fd = mkostemp(name, O_CLOEXEC);
    if (o->scratch_fd >= 0) (void)unlink(name);
    o->users = fopen("/etc/passwd", "re");
    o->groups = fopen("/etc/group", "re");
}

bool confine_to_volume(const char *directory, struct copy_options *o, struct copy_result *r)
{
    open_outside_files(o);

    /* In this locale libarchive writes standard names. It would normalize those that it reads. */
    if (!o->size_mb) (void)setlocale(LC_CTYPE, "C.UTF-8");

    struct arena a = { 0 };
    bool has_entered = enter_volume(directory, &a) || copy_fail(r, "cannot open the volume: %s", strerror(errno));
    arena_release(&a);
    if (!has_entered) return false;

    /* See mesos/agent/scripts/rescue.sh. */
    if (o->size_mb || faccessat(AT_FDCWD, ".aurora-rescuing", F_OK, AT_SYMLINK_NOFOLLOW) != 0) return true;
    return copy_fail(r, "the volume has .aurora-rescuing, so files of an earlier container are still outside it. Start "
                        "the job, which moves them or says what to do");
}
