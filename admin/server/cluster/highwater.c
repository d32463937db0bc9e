#include "admin/server/cluster/highwater.h"

#include "admin/server/cluster/datanode.h"
#include "core/base/logline.h"
#include "log/group.h"
#include "log/integrity.h"
#include "net/handles.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum highwater_state { HIGHWATER_READING, HIGHWATER_QUARANTINE, HIGHWATER_READY };

struct highwater {
    struct highwater_config c;
    enum highwater_state state;
    struct datanode *node;
    uint64_t replica;           /* whose mark `node` is */
    bool disabled;              /* ZooKeeper denies access */
    struct log_mark stored;     /* as ZooKeeper last reported it */
    struct quorum_record group; /* see highwater_prune() */
    uv_timer_t *timer;          /* the quarantine, then the interval between writes */
};

static const char *mark_path(const struct highwater *h, uint64_t replica, struct buf *out)
{
    buf_reset(out);
    buf_addf(out, "%s-marks/%016" PRIx64, h->c.group_path, replica);
    return buf_cstr(out);
}

/* ---- writing ---- */

static void on_denied(const char *why, void *arg);
static void open_mark(struct highwater *h);

static void on_mark_written(int err, void *arg)
{
    if (err == ERR_REFUSED) on_denied("no permission to write the high-water mark", arg);
}

/* False: there is nothing to write. A replica that recovers leaves the old mark, for the case that it restarts. */
static bool write_mark(struct highwater *h)
{
    struct log_mark mark = log_durable_mark(h->c.log);
    if (h->state != HIGHWATER_READY || h->disabled || !log_votes(h->c.log)) return false;
    if (h->replica != log_quorum_record(h->c.log)->replica) open_mark(h); /* it has recovered under a new id */
    if (mark.promised == h->stored.promised && mark.end == h->stored.end) return false;

    char text[64];
    snprintf(text, sizeof(text), "promised=%" PRIu64 " end=%" PRIu64, mark.promised, mark.end);
    (void)datanode_write(h->node, str_c(text), on_mark_written, h);
    return true;
}

/* Repeats until ZooKeeper reports the current mark, which also retries failed writes. */
static void on_write_due(uv_timer_t *t)
{
    if (write_mark(t->data)) uv_timer_start(t, on_write_due, HIGHWATER_INTERVAL_MS, 0);
}

static void schedule_write(void *arg)
{
    struct highwater *h = arg;
    if (!uv_is_active((uv_handle_t *)h->timer)) uv_timer_start(h->timer, on_write_due, 0, 0);
}

/* ---- checking ---- */

static void on_quarantine_over(uv_timer_t *t)
{
    struct highwater *h = t->data;
    h->state = HIGHWATER_READY;
    log_watch_commits(h->c.log, schedule_write, h);
    schedule_write(h);
    h->c.on_ready(h->c.arg);
}

static void check_disk(struct highwater *h)
{
    if (!h->c.ignore_stored) log_check_mark(h->c.log, h->stored, h->c.has_grown);
    uint64_t wait_ms = log_quarantine_ms(h->c.log);
    if (wait_ms) logline(LOG_INFO, "log-recovery-delayed", "ms=%" PRIu64, wait_ms);
    h->state = HIGHWATER_QUARANTINE;
    uv_timer_start(h->timer, on_quarantine_over, wait_ms, 0);
}

static void on_mark_read(struct str data, void *arg)
{
    struct highwater *h = arg;
    h->stored = (struct log_mark){ datanode_number(data, "promised=", 10), datanode_number(data, "end=", 10) };
    if (h->state == HIGHWATER_READING)
        check_disk(h);
    else
        schedule_write(h);
}

/* ACLs that were set up for an earlier release may cover only the group's path. The scheduler must still start. */
static void on_denied(const char *why, void *arg)
{
    struct highwater *h = arg;
    logline(LOG_WARN, "log-mark-disabled", "reason=%s", log_value(str_c(why)).text);
    h->disabled = true;
    if (h->state == HIGHWATER_READING) check_disk(h);
}

bool highwater_is_ready(const struct highwater *h)
{
    return h->state == HIGHWATER_READY;
}

/* ---- lifetime ---- */

static void open_mark(struct highwater *h)
{
    struct buf path = { 0 };
    datanode_free(h->node);
    h->replica = log_quorum_record(h->c.log)->replica;
    h->stored = (struct log_mark){ 0 };
    struct datanode_config node = { .session = h->c.zk,
                                    .path = mark_path(h, h->replica, &path),
                                    .on_data = on_mark_read,
                                    .on_failed = on_denied,
                                    .arg = h };
    int err = datanode_new(&node, &h->node);
    assert(!err);
    buf_release(&path);
}

struct highwater *highwater_new(const struct highwater_config *c)
{
    struct highwater *h = xcalloc(1, sizeof(*h));
    h->c = *c;
    h->timer = loop_timer_new(zk_loop(c->zk), h);
    open_mark(h);
    return h;
}

static void on_marks_listed(const struct zk_result *r, void *arg)
{
    struct highwater *h = arg;
    struct buf path = { 0 };
    if (r->err || r->n_names <= HIGHWATER_MARKS_MAX) return;

    for (uint32_t i = 0; i < r->n_names; i++) {
        uint64_t replica = datanode_number(r->names[i], "", 16);
        bool current = quorum_has_seen(&h->group, replica) || membership_find(log_membership(h->c.log), replica);
        if (!current)
            (void)zk_delete(h->c.zk, mark_path(h, replica, &path), NULL, NULL); /* one that stays does no harm */
    }
    buf_release(&path);
}

void highwater_prune(struct highwater *h, const struct quorum_record *group)
{
    struct buf path = { 0 };
    h->group = *group;
    buf_addf(&path, "%s-marks", h->c.group_path);
    (void)zk_children(h->c.zk, buf_cstr(&path), on_marks_listed, h);
    buf_release(&path);
}

void highwater_free(struct highwater *h)
{
    if (!h) return;
    (void)write_mark(h);
    log_watch_commits(h->c.log, NULL, NULL);
    zk_forget(h->c.zk, h);
    datanode_free(h->node);
    loop_handle_free(h->timer);
    free(h);
}
