#include "admin/client/lib/timeout.h"

#include "core/base/quantity.h"

#include <math.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>
#include <uv.h>

enum {
    LAST_CALL_SECS = 3, /* for the call that is in progress when the time is up */
    MAX_TIMEOUT_SECS = 365 * 86400,
};

static int64_t deadline_us; /* 0: none */
static double limit_secs;
static struct str message;

static _Noreturn void time_out(int signal)
{
    (void)signal;
    (void)!write(STDERR_FILENO, message.p, message.n);
    _exit(client.is_admin ? STATUS_CRASH : STATUS_TIMEOUT);
}

bool timeout_read(const char *text, double least, double most, const char *bounds, double *ret_secs, struct buf *why)
{
    bool is_duration = quantity_duration(str_c(text), QUANTITY_SECONDS, QUANTITY_UNIT_OPTIONAL, ret_secs);
    if (is_duration && *ret_secs >= least && *ret_secs <= most) return true;
    return buf_fail(why, "'%s' is not a duration %s, such as 90s or 10m", text, bounds);
}

void timeout_cancel(void)
{
    deadline_us = 0;
    alarm(0);
}

void timeout_set_consequence(const char *consequence)
{
    /* The handler of the alarm reads the message. */
    unsigned left = alarm(0);
    message = strf("%sTimed out after %g s. %s\n", isatty(STDERR_FILENO) ? "\n" : "", limit_secs, consequence);
    alarm(left);
}

void timeout_start(double seconds, unsigned grace_secs, const char *consequence)
{
    timeout_cancel();
    if (seconds <= 0) return;

    deadline_us = (int64_t)(uv_hrtime() / 1000) + llround(seconds * 1e6);
    limit_secs = seconds;
    timeout_set_consequence(consequence);
    (void)signal(SIGALRM, time_out);
    alarm((unsigned)ceil(seconds) + grace_secs);
}

static bool parse_timeout(const char *text, void *to, struct buf *why)
{
    (void)to;
    double seconds;
    if (!timeout_read(text, 0, MAX_TIMEOUT_SECS, "of at most a year", &seconds, why)) return false;
    timeout_start(seconds, LAST_CALL_SECS, "Operations that the scheduler has started continue.");
    return true;
}

const struct option timeout_options[] = {
    VALUE("timeout", 0, "TIME", parse_timeout, &deadline_us, "stop waiting after this time, and fail (default: never)"),
    OPTIONS_END,
};

int64_t timeout_left_us(void)
{
    return deadline_us ? deadline_us - (int64_t)(uv_hrtime() / 1000) : INT64_MAX;
}

void timeout_exit(void)
{
    (void)fflush(stdout);
    time_out(0);
}
