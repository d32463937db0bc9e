#include "core/launch/stop_signal.h"

#include <ctype.h>

/* The last two stop systemd. */
static const struct stop_signal signals[] = {
    { "SIGHUP", 1, false },
    { "SIGINT", 2, true },
    { "SIGQUIT", 3, true },
    { "SIGABRT", 6, false },
    { "SIGKILL", STOP_SIGNAL_KILL, false },
    { "SIGUSR1", 10, false },
    { "SIGUSR2", 12, false },
    { "SIGALRM", 14, false },
    { "SIGTERM", STOP_SIGNAL_TERM, false },
    { "SIGWINCH", 28, true },
    { "SIGPWR", 30, false },
    { "SIGRTMIN+3", 37, false },
    { "SIGRTMIN+4", 38, false },
};

static bool spells(struct str typed, const char *name)
{
    if (typed.n != strlen(name)) return false;
    for (uint32_t i = 0; i < typed.n; i++)
        if (toupper((unsigned char)typed.p[i]) != name[i]) return false;
    return true;
}

const struct stop_signal *stop_signal_named(struct str name)
{
    for (size_t i = 0; name.n && i < sizeof(signals) / sizeof(*signals); i++)
        if (spells(name, signals[i].name) || spells(name, signals[i].name + strlen("SIG"))) return &signals[i];
    return NULL;
}

const struct stop_signal *stop_signal_of(const struct api_task_config *task)
{
    return stop_signal_named(task_option(task, OPTION_STOP_SIGNAL));
}
