#include "admin/server/process/slastats.h"

#include "core/base/alloc.h"
#include "net/handles.h"

#include <stdlib.h>

/* Statistics that one pass of the loop updates. */
#define UPDATES_PER_PASS 1000

struct slastats {
    struct slastats_config c;
    const struct store *store;
    uv_timer_t *timer;
    uv_work_t work;
    bool working, closing;
    struct image *image;
    struct sla_window window;
    struct sla_memory memory;       /* for the thread pool while `working` */
    struct sla_metrics shown, next; /* next is shown in parts: those before at_next are, and of shown those before at */
    uint32_t at, at_next;
    uint64_t began_ns;
    struct stat_timer *duration;
};

static void on_interval(uv_timer_t *t);

/* ---------------- showing the results ---------------- */

/* Both lists are sorted. Only what is not in the new one any more is removed. */
static bool show_one(struct slastats *s)
{
    const struct sla_metric *old = s->at < s->shown.n ? &s->shown.v[s->at] : NULL;
    const struct sla_metric *new = s->at_next < s->next.n ? &s->next.v[s->at_next] : NULL;
    if (!old && !new) return false;
    int order = !old ? 1 : !new ? -1 : str_cmp(old->name, new->name);
    if (order < 0) stats_remove(s->c.stats, old->name.p);
    if (order >= 0) stat_set_double(stats_double_untracked(s->c.stats, new->name.p), new->value);
    s->at += order <= 0;
    s->at_next += order >= 0;
    return true;
}

static void show_part(uv_timer_t *t)
{
    struct slastats *s = t->data;
    for (int i = 0; i < UPDATES_PER_PASS; i++) {
        if (show_one(s)) continue;
        sla_metrics_release(&s->shown);
        s->shown = s->next;
        s->next = (struct sla_metrics){ 0 };
        s->at = s->at_next = 0;
        uv_timer_start(t, on_interval, (uint64_t)s->c.interval_ms, 0);
        return;
    }
    uv_timer_start(t, show_part, 1, 0);
}

/* ---------------- computing them ---------------- */

static void free_if_closed(struct slastats *s)
{
    if (!s->closing || s->working) return;
    sla_metrics_release(&s->shown);
    sla_metrics_release(&s->next);
    sla_memory_release(&s->memory);
    free(s);
}

static void in_pool(uv_work_t *w)
{
    struct slastats *s = w->data;
    image_list_tasks(s->image);
    sla_measure(&s->memory, s->image, &s->window, &s->next);
}

static void after_pool(uv_work_t *w, int status)
{
    (void)status;
    struct slastats *s = w->data;
    s->working = false;
    image_unref(s->image);
    stat_timer_add(s->duration, (int64_t)(uv_hrtime() - s->began_ns));
    if (s->closing)
        free_if_closed(s);
    else
        show_part(s->timer);
}

static void on_interval(uv_timer_t *t)
{
    struct slastats *s = t->data;
    int64_t now_ms = s->c.now_ms(s->c.arg);
    s->window = (struct sla_window){
        .from_ms = now_ms - s->c.interval_ms, .to_ms = now_ms, .production = s->c.production, .others = s->c.others
    };
    s->image = image_open(s->store, IMAGE_TASKS);
    s->began_ns = uv_hrtime();
    s->work.data = s;
    s->working = true;
    (void)uv_queue_work(s->c.loop, &s->work, in_pool, after_pool); /* fails only without a function */
}

/* ---------------- life ---------------- */

unsigned slastats_categories(const struct str *names, uint32_t n)
{
    unsigned set = 0;
    if (strs_contain(names, n, STR("JOB_UPTIMES"))) set |= SLA_JOB_UPTIMES;
    if (strs_contain(names, n, STR("PLATFORM_UPTIME"))) set |= SLA_PLATFORM_UPTIME;
    if (strs_contain(names, n, STR("MEDIANS"))) set |= SLA_MEDIANS;
    return set;
}

struct slastats *slastats_new(const struct slastats_config *c)
{
    struct slastats *s = xcalloc(1, sizeof(*s));
    s->c = *c;
    s->duration = stats_timer(c->stats, "sla_stats_computation", "nanos");
    s->timer = loop_timer_new(c->loop, s);
    return s;
}

void slastats_start(struct slastats *s, const struct store *store)
{
    s->store = store;
    uv_timer_start(s->timer, on_interval, (uint64_t)s->c.interval_ms, 0);
}

void slastats_close(struct slastats *s)
{
    s->closing = true;
    loop_handle_free(s->timer);
    free_if_closed(s);
}
