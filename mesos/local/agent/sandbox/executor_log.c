#include "mesos/local/agent/sandbox/executor_log.h"

#include "mesos/agent/output/paths.h"

#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

int executor_log_open(const struct sandbox *s)
{

    /* The default executor has a sandbox of its own. */
    struct path path = path_format("%s/stderr", s->parent ? s->parent : s->path);
    return open(path.text, O_WRONLY | O_APPEND | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | (s->parent ? O_CREAT : 0), 0644);
}

void executor_log(const struct sandbox *s, const char *source, const char *format, ...)
{
    char message[1024], date[32];
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof(message), format, args);
    va_end(args);

    struct timespec now;
    struct tm fields;
    clock_gettime(CLOCK_REALTIME, &now);
    strftime(date, sizeof(date), "%Y%m%d %H:%M:%S", localtime_r(&now.tv_sec, &fields));

    int fd = executor_log_open(s);
    if (fd < 0) return;
    dprintf(fd, "I%s.%06ld %5d %s] %s\n", date, now.tv_nsec / 1000, (int)getpid(), source, message);
    close(fd);
}

void executor_log_launch(const struct sandbox *s, const struct task *t)
{
    int fd = sandbox_open_output(s, "stderr");
    if (fd < 0) return;
    close(fd);

    executor_log(s, "exec.cpp:164", "Version: mesos-local");
    executor_log(s, "exec.cpp:237", "Executor registered on agent %s", task_agent_id(t));
    executor_log(s, "executor.cpp:190", "Received SUBSCRIBED event");
    executor_log(s, "executor.cpp:194", "Subscribed executor");
    executor_log(s, "executor.cpp:190", "Received LAUNCH event");
    executor_log(s, "executor.cpp:722", "Starting task %s", task_executor_id(t));
}
