#include "core/sched/feed.h"

#include "core/base/text.h"
#include "core/sched/long_command.h"

#include <assert.h>

enum { MAX_WAIT_MS = 20 * 1000 };

/* ---------------- the order of changes ---------------- */

void feed_add(struct feed *feed, struct feed_entry *entry, struct str name)
{
    entry->version = ++feed->version;
    map_add(&feed->entries, &entry->by_name, name);
}

void feed_note_change(struct feed *feed, struct feed_entry *entry)
{
    struct str name = entry->by_name.key;
    map_remove(&feed->entries, &entry->by_name);
    feed_add(feed, entry, name);
}

void feed_remove(struct feed *feed, struct feed_entry *entry)
{
    if (entry->version > feed->forgotten_version) feed->forgotten_version = entry->version;
    map_remove(&feed->entries, &entry->by_name);
}

void feed_reset_callers(struct feed *feed)
{
    feed->forgotten_version = ++feed->version;
}

/* The entry with the oldest change after this version; NULL: there is none. */
static const struct feed_entry *changed_since(const struct feed *feed, int64_t version)
{
    if (!version) return (const struct feed_entry *)feed->entries.first;
    const struct feed_entry *oldest = NULL;
    for (const struct map_link *l = feed->entries.last; l; l = l->prev) {
        if ((int64_t)((const struct feed_entry *)l)->version <= version) break;
        oldest = (const struct feed_entry *)l;
    }
    return oldest;
}

/* ---------------- cursors and pages ---------------- */

static struct feed_position read_cursor(struct str text)
{
    struct feed_position p;
    bool is_valid = text.n && text_parse_i64(str_cut(&text, '-'), &p.epoch) &&
                    text_parse_i64(str_cut(&text, '-'), &p.version) && text_parse_i64(str_cut(&text, '-'), &p.began);
    p.is_partial = text.n > 0;
    return is_valid ? p : (struct feed_position){ 0 };
}

static bool can_continue(const struct feed *feed, struct feed_position p)
{
    if (p.epoch != feed->epoch || p.version > (int64_t)feed->version) return false;
    return p.version >= (int64_t)feed->forgotten_version || p.began >= (int64_t)feed->forgotten_version;
}

uint64_t feed_version_of(const struct feed *feed, struct str cursor)
{
    struct feed_position p = read_cursor(cursor);
    if (p.is_partial || p.epoch != feed->epoch || p.version < 0 || p.version > (int64_t)feed->version) return 0;
    return (uint64_t)p.version;
}

const struct feed_entry *feed_page_take(struct feed_page *page)
{
    const struct feed_entry *entry = page->next;
    assert(entry);
    page->next = (const struct feed_entry *)entry->by_name.next;
    page->position.version = (int64_t)entry->version;
    return entry;
}

struct str feed_page_cursor(const struct feed_page *page, struct arena *a)
{
    /* The last page also covers the changes that no entry has any more. */
    struct feed_position p = page->position;
    if (!page->next) p.version = (int64_t)page->feed->version;
    return arena_strf(a, "%lld-%lld-%lld%s", (long long)p.epoch, (long long)p.version, (long long)p.began,
                      page->next ? "-more" : "");
}

/* ---------------- calls ---------------- */

struct feed_call {
    struct long_command command; /* first member */
    const struct feed *feed;
    const struct feed_method *method;
    struct feed_position from;
    struct sched_timer patience;
};

static enum slice await_change(struct sched *s, struct long_command *l)
{
    (void)s;
    const struct feed_call *call = (struct feed_call *)l;
    bool has_news = !can_continue(call->feed, call->from) || call->from.version < (int64_t)call->feed->version;
    return has_news || !sched_timer_is_set(&call->patience) ? SLICE_LAST : SLICE_WAITS;
}

static void respond(struct command *c, struct long_command *l)
{
    const struct feed_call *call = (struct feed_call *)l;
    const struct feed *feed = call->feed;
    struct feed_page page = { .feed = feed, .position = call->from, .is_reset = !can_continue(feed, call->from) };
    if (page.is_reset) page.position = (struct feed_position){ .epoch = feed->epoch, .began = (int64_t)feed->version };
    page.next = changed_since(feed, page.position.version);
    call->method->respond(c, &page);
}

static void release_call(struct sched *s, struct long_command *l)
{
    sched_timer_cancel(s, &((struct feed_call *)l)->patience);
}

static const struct long_command_kind feed_call_kind = { await_change, respond, release_call };

static bool is_call_of(const struct long_command *l, const struct feed *feed)
{
    return l->kind == &feed_call_kind && ((const struct feed_call *)l)->feed == feed;
}

void feed_wake_calls(struct sched *s, struct feed *feed)
{
    if (feed->woken_version == feed->version) return;
    feed->woken_version = feed->version;
    for (struct long_command *l = s->long_commands; l; l = l->next)
        if (is_call_of(l, feed)) long_command_wake(l);
}

static uint32_t count_calls(const struct sched *s, const struct feed *feed)
{
    uint32_t n = 0;
    for (const struct long_command *l = s->long_commands; l; l = l->next) n += is_call_of(l, feed);
    return n;
}

static void on_patience_end(struct sched *s, struct sched_timer *t)
{
    (void)s;
    long_command_wake(&container_of(t, struct feed_call, patience)->command);
}

void feed_serve(struct command *c, struct feed *feed, const struct feed_method *method, struct str cursor,
                int32_t wait_ms)
{
    if (!feed->epoch) feed->epoch = c->s->wall_ms + (int64_t)rng_below(&c->s->rng, INT64_MAX / 2);

    struct feed_call *call = xcalloc(1, sizeof(*call));
    call->feed = feed;
    call->method = method;
    call->from = read_cursor(cursor);
    if (wait_ms > MAX_WAIT_MS) wait_ms = MAX_WAIT_MS;
    if (wait_ms > 0 && count_calls(c->s, feed) < method->max_waiting_calls)
        sched_timer_set(c->s, &call->patience, TIMER_NEEDS_NOTHING, wait_ms, on_patience_end);
    long_command_start(c, &call->command, &feed_call_kind);
}

void feed_keep_report(struct buf *to, struct str text, uint32_t max_bytes)
{
    buf_reset(to);
    text = utf8_cut(text, max_bytes);
    for (uint32_t i = 0; i < text.n; i++) buf_addc(to, (char)((uint8_t)text.p[i] < ' ' ? ' ' : text.p[i]));
}
