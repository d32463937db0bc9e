#include "mesos/local/agent/container/first_process.h"

#include "mesos/local/agent/process/cgroups.h"
#include "mesos/agent/output/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/pidfd.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    OUTPUT_PIPE_BYTES = 1 << 20, /* what is unread counts against the container's memory */
    FIRST_REALTIME_SIGNAL = 34,  /* to Docker, whatever the C library of the image reserves */
};

enum answer first_process_open(struct first_process *p, pid_t pid, const char *container_id)
{
    first_process_close(p);
    if (pid <= 1 || !*container_id) return ANSWER_UNKNOWN;

    /* Take the descriptor first. If the number is used again meanwhile, the cgroup is the wrong one. */
    int fd = pidfd_open(pid, 0);
    if (fd < 0) return errno == ESRCH ? ANSWER_NO : ANSWER_UNKNOWN;

    char text[KERNEL_FILE_BYTES];
    const char *cgroups = process_file_read(pid, "cgroup", text);
    if (!strstr(cgroups, container_id)) {
        close(fd);
        return *cgroups ? ANSWER_NO : ANSWER_UNKNOWN;
    }

    p->fd = fd;
    return ANSWER_YES;
}

void first_process_close(struct first_process *p)
{
    if (p->fd) close(p->fd);
    *p = (struct first_process){ 0 };
}

bool first_process_is_alive(const struct first_process *p)
{
    return p->fd && poll(&(struct pollfd){ .fd = p->fd, .events = POLLIN }, 1, 0) <= 0;
}

bool first_process_signal(const struct first_process *p, int signo)
{
    return p->fd && signo && pidfd_send_signal(p->fd, signo, NULL, 0) == 0;
}

void first_process_widen_output(pid_t pid)
{
    for (int stream = STDOUT_FILENO; stream <= STDERR_FILENO; stream++) {
        /* The process chooses what its descriptors lead to, so only a pipe is really opened. */
        int handle = open(path_format("/proc/%d/fd/%d", (int)pid, stream).text, O_PATH | O_CLOEXEC);
        if (handle < 0) continue;

        struct stat file;
        bool is_pipe = fstat(handle, &file) == 0 && S_ISFIFO(file.st_mode);
        int fd = is_pipe ? open(path_of_descriptor(handle).text, O_WRONLY | O_NONBLOCK | O_CLOEXEC) : -1;
        close(handle);
        if (fd < 0) continue;

        if (fcntl(fd, F_GETPIPE_SZ) < OUTPUT_PIPE_BYTES) (void)fcntl(fd, F_SETPIPE_SZ, OUTPUT_PIPE_BYTES);
        close(fd);
    }
}

int signal_number(const char *name)
{
    if (strncasecmp(name, "SIG", strlen("SIG")) == 0) name += strlen("SIG");
    for (int signo = 1; signo < NSIG; signo++)
        if (sigabbrev_np(signo) && strcasecmp(name, sigabbrev_np(signo)) == 0) return signo;

    long base = 0;
    if (strncasecmp(name, "RTMIN", strlen("RTMIN")) == 0) base = FIRST_REALTIME_SIGNAL;
    if (strncasecmp(name, "RTMAX", strlen("RTMAX")) == 0) base = SIGRTMAX;
    char *end;
    long offset = strtol(base ? name + strlen("RTMIN") : name, &end, 10);
    return !*end && offset > -base && offset < NSIG - base ? (int)(base + offset) : 0;
}
