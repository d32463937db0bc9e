#include "admin/server/offsite/locks.h"

#include "admin/server/offsite/layout.h"
#include "core/base/text.h"
#include "core/json/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

/* A running restic renews its lock every five minutes. */
enum { EXPIRY_SECS = 30 * 60, SLOTS = 1024 };

static off_t offset_of(pid_t pid)
{
    return (off_t)(pid % SLOTS) * (off_t)sizeof(pid);
}

void locks_note_child(const char *children_path, pid_t pid)
{
    int fd = open(children_path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return;
    if (pwrite(fd, &pid, sizeof(pid), offset_of(pid)) > 0) (void)fdatasync(fd);
    close(fd);
}

static bool was_child(const char *children_path, pid_t pid)
{
    int fd = open(children_path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return false;
    pid_t noted = 0;
    bool is_read = pread(fd, &noted, sizeof(noted), offset_of(pid)) == (ssize_t)sizeof(noted);
    close(fd);
    return is_read && noted == pid;
}

/* restic leaves out a number that is 0. */
static int64_t number_of(const struct node *lock, const char *name)
{
    const struct node *n = node_member(lock, name);
    int64_t number;
    return n && text_parse_i64(n->source, &number) ? number : 0;
}

static bool has_expired(const struct node *lock, struct arena *a)
{
    int64_t ms;
    if (!layout_read_time(arena_str(a, member_string(lock, "time")).p, &ms)) return false;
    return time(NULL) - ms / 1000 > EXPIRY_SECS;
}

static bool is_of_dead_child(const struct node *lock, const char *children_path)
{
    struct utsname own;
    const struct node *host = node_member(lock, "hostname");
    if (!host || uname(&own) != 0 || !str_eq(host->string, str_c(own.nodename))) return false;

    int64_t pid = number_of(lock, "pid");
    if (number_of(lock, "uid") != getuid() || pid <= 0 || pid > INT32_MAX) return false;
    return was_child(children_path, (pid_t)pid) && kill((pid_t)pid, 0) != 0 && errno == ESRCH;
}

bool lock_is_abandoned(const char *children_path, struct str json, struct arena *a)
{
    const struct node *lock = node_read(json, a);
    return has_expired(lock, a) || is_of_dead_child(lock, children_path);
}
