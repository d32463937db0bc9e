/* Posts a message to the receivers of -notify_config when problems (core/status/problems.h) begin or end.
 *
 * Each receiver has a ledger and one post at a time, which is retried until it is delivered. What was delivered is then
 * stored, so that the next leader neither repeats it nor misses its end; a crash in between repeats one message.
 * A receiver with the format `heartbeat` gets a call each minute instead, and raises an alarm itself when those stop.
 * Receivers are named by their position in the file, because their URLs are secrets. */
#ifndef AURORA_ADMIN_API_EVENTS_NOTIFIER_H
#define AURORA_ADMIN_API_EVENTS_NOTIFIER_H

#include "admin/api/events/notify_message.h"
#include "admin/server/config/notify_file.h"

#include <uv.h>

struct notifier;

struct notifier_config {
    uv_loop_t *loop;
    struct stats *stats;
    const struct sched_config *sched_config;
    struct sched *sched;
    struct tls *tls; /* whom to trust for an https:// URL */
    struct notify_sender sender;
    /* Nothing is sent or stored unless this holds. */
    bool (*leads)(void *arg);
    /* No heartbeat is sent unless this holds too. */
    bool (*can_run_tasks)(void *arg);
    /* Steps EV_NOTIFIED. */
    void (*store)(struct api_notified_problems *notified, void *arg);
    int64_t (*now_ms)(void *arg);
    void *arg;
};

struct notifier *notifier_new(const struct notifier_config *c);
/* Replaces the receivers. One with the same id goes on where it was. Their strings must outlive the notifier. */
void notifier_configure(struct notifier *n, const struct notify_settings *settings);
uint32_t notifier_receivers(const struct notifier *n);

/* `results` is valid during the call. NULL: the notifier was closed first. */
typedef void (*notifier_test_cb)(struct api_notification_tests *results, void *arg);
/* Posts a test message to each receiver, once. There must be one. ERR_BUSY: another test is in progress. */
int notifier_test(struct notifier *n, struct str user, notifier_test_cb cb, void *arg);

/* NULL is allowed. */
void notifier_close(struct notifier *n);

#endif
