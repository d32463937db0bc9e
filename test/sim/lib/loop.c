#include "test/sim/lib/loop.h"

#include "test/sim/lib/network.h"
#include "test/sim/lib/system.h"
#include "test/sim/lib/thread.h"

#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

enum { ACTIVE = 1, CLOSING = 2, UNREFERENCED = 4 };
enum phase { TIMERS, IDLE, PREPARE, IO, CHECK, PHASES };
enum { HANDLES_MAX = 512, BUSY_ITERATION_MAX_US = 100 };
#define LONGEST_WAIT_MS ((uint64_t)3600000)

struct handles {
    unsigned n;
    uv_handle_t *v[HANDLES_MAX];
};

/* A request in the thread pool. One of `work` and `lookup` is set. */
struct job {
    struct job *next;
    struct loop *loop;
    uv_work_t *work;
    uv_getaddrinfo_t *lookup;
};

struct loop {
    struct sim_node *node;
    struct handles active[PHASES];
    unsigned open_handles, jobs;
    struct job *finished;
};

static struct loop *loop_of(const uv_loop_t *loop)
{
    return loop->internal_fields;
}

struct sim_node *loop_node(const uv_loop_t *loop)
{
    return loop_of(loop)->node;
}

/* ---- handles ---- */

int handle_init(uv_loop_t *loop, void *handle, uv_handle_type type)
{
    uv_handle_t *h = handle;
    void *data = h->data;
    memset(h, 0, uv_handle_size(type));
    h->data = data;
    h->loop = loop;
    h->type = type;
    loop_of(loop)->open_handles++;
    return 0;
}

static enum phase phase_of(uv_handle_type type)
{
    if (type == UV_TIMER) return TIMERS;
    if (type == UV_IDLE) return IDLE;
    if (type == UV_PREPARE) return PREPARE;
    return type == UV_CHECK ? CHECK : IO;
}

int handle_set_active(void *handle, bool active)
{
    uv_handle_t *h = handle;
    if (active == uv_is_active(h)) return 0;
    struct loop *l = loop_of(h->loop);
    struct handles *list = &l->active[phase_of(h->type)];
    h->flags ^= ACTIVE;

    if (active) {
        assert(list->n < HANDLES_MAX && !uv_is_closing(h));
        h->u.fd = (int)list->n; /* the index in the list */
        list->v[list->n++] = h;
        if (!this_node()) threads_wake(l->node, l->node);
    } else {
        uv_handle_t *last = list->v[--list->n];
        last->u.fd = h->u.fd;
        list->v[h->u.fd] = last;
    }
    return 0;
}

int uv_is_active(const uv_handle_t *h)
{
    return (h->flags & ACTIVE) != 0;
}

int uv_is_closing(const uv_handle_t *h)
{
    return (h->flags & CLOSING) != 0;
}

void uv_ref(uv_handle_t *h)
{
    h->flags &= ~(unsigned)UNREFERENCED;
}

void uv_unref(uv_handle_t *h)
{
    h->flags |= UNREFERENCED;
}

void uv_close(uv_handle_t *h, uv_close_cb cb)
{
    assert(!uv_is_closing(h));
    handle_set_active(h, false);
    if (h->type == UV_TCP) tcp_close((uv_tcp_t *)h);
    h->flags |= CLOSING;
    h->close_cb = cb;
    LL_PREPEND2(h->loop->closing_handles, h, next_closing);
}

#define WATCHER(name, type)                                                                                            \
    int uv_##name##_init(uv_loop_t *loop, uv_##name##_t *h)                                                            \
    {                                                                                                                  \
        return handle_init(loop, h, type);                                                                             \
    }                                                                                                                  \
    int uv_##name##_start(uv_##name##_t *h, uv_##name##_cb cb)                                                         \
    {                                                                                                                  \
        if (!uv_is_active((uv_handle_t *)h)) h->name##_cb = cb;                                                        \
        return handle_set_active(h, true);                                                                             \
    }                                                                                                                  \
    int uv_##name##_stop(uv_##name##_t *h)                                                                             \
    {                                                                                                                  \
        return handle_set_active(h, false);                                                                            \
    }

WATCHER(idle, UV_IDLE)
WATCHER(prepare, UV_PREPARE)
WATCHER(check, UV_CHECK)

int uv_timer_init(uv_loop_t *loop, uv_timer_t *t)
{
    return handle_init(loop, t, UV_TIMER);
}

int uv_timer_start(uv_timer_t *t, uv_timer_cb cb, uint64_t ms, uint64_t repeat_ms)
{
    if (uv_is_closing((uv_handle_t *)t)) return UV_EINVAL;
    t->timer_cb = cb;
    t->timeout = ms > UINT64_MAX - t->loop->time ? UINT64_MAX : t->loop->time + ms;
    t->repeat = repeat_ms;
    t->start_id = t->loop->timer_counter++;
    return handle_set_active(t, true);
}

int uv_timer_stop(uv_timer_t *t)
{
    return handle_set_active(t, false);
}

int uv_async_init(uv_loop_t *loop, uv_async_t *a, uv_async_cb cb)
{
    handle_init(loop, a, UV_ASYNC);
    a->async_cb = cb;
    return handle_set_active(a, true);
}

int uv_async_send(uv_async_t *a)
{
    a->pending = 1;
    threads_wake(loop_node(a->loop), loop_node(a->loop));
    return 0;
}

int uv_signal_init(uv_loop_t *loop, uv_signal_t *s)
{
    return handle_init(loop, s, UV_SIGNAL);
}

int uv_signal_start(uv_signal_t *s, uv_signal_cb cb, int number)
{
    s->signal_cb = cb;
    s->signum = number;
    return handle_set_active(s, true);
}

int uv_poll_init(uv_loop_t *loop, uv_poll_t *p, int fd)
{
    handle_init(loop, p, UV_POLL);
    p->io_watcher.fd = fd;
    return 0;
}

int uv_poll_start(uv_poll_t *p, int events, uv_poll_cb cb)
{
    p->poll_cb = cb;
    p->io_watcher.events = (unsigned)events;
    return handle_set_active(p, true);
}

int uv_poll_stop(uv_poll_t *p)
{
    return handle_set_active(p, false);
}

/* ---- the thread pool ---- */

static void run_job(void *arg)
{
    struct job *job = arg;
    struct sim_node *n = job->loop->node;
    thread_sleep(world_between(&n->c->w, 20, n->c->faults.work_max_us));
    if (job->work) job->work->work_cb(job->work);

    LL_APPEND(job->loop->finished, job);
    threads_wake(n, n);
}

static int submit_job(uv_loop_t *loop, uv_work_t *work, uv_getaddrinfo_t *lookup)
{
    struct job *job = xmalloc(sizeof(*job));
    *job = (struct job){ .loop = loop_of(loop), .work = work, .lookup = lookup };
    job->loop->jobs++;
    thread_start(job->loop->node, run_job, job);
    return 0;
}

int uv_queue_work(uv_loop_t *loop, uv_work_t *request, uv_work_cb work, uv_after_work_cb after)
{
    request->loop = loop;
    request->work_cb = work;
    request->after_work_cb = after;
    return submit_job(loop, request, NULL);
}

int uv_getaddrinfo(uv_loop_t *loop, uv_getaddrinfo_t *request, uv_getaddrinfo_cb cb, const char *host, const char *port,
                   const struct addrinfo *hints)
{
    request->loop = loop;
    request->cb = cb;
    if (getaddrinfo(host, port, hints, &request->addrinfo)) return UV_EINVAL;
    return submit_job(loop, NULL, request);
}

/* Every job has a thread from the start. */
int uv_cancel(uv_req_t *request)
{
    (void)request;
    return UV_EBUSY;
}

static void report_finished_jobs(struct loop *l)
{
    while (l->finished) {
        struct job job = *l->finished;
        free(l->finished);
        l->finished = job.next;
        l->jobs--;
        if (job.lookup) job.lookup->cb(job.lookup, 0, job.lookup->addrinfo);
        if (job.work && job.work->after_work_cb) job.work->after_work_cb(job.work, 0);
    }
}

/* ---- iterations ---- */

static int poll_events(const uv_poll_t *p)
{
    const struct socket *s = socket_of(p->io_watcher.fd);
    unsigned ready = (socket_is_readable(s) ? UV_READABLE : 0) | (socket_is_writable(s) ? UV_WRITABLE : 0);
    return (int)(ready & p->io_watcher.events);
}

static bool is_ready(const uv_handle_t *h)
{
    switch (h->type) {
    case UV_TCP:
        return tcp_is_ready((const uv_tcp_t *)h);
    case UV_POLL:
        return poll_events((const uv_poll_t *)h) != 0;
    case UV_ASYNC:
        return ((const uv_async_t *)h)->pending;
    case UV_SIGNAL:
        return ((const uv_signal_t *)h)->signum == SIGTERM && loop_node(h->loop)->sigterm;
    default:
        return true;
    }
}

static void dispatch(uv_handle_t *h)
{
    switch (h->type) {
    case UV_TCP:
        tcp_dispatch((uv_tcp_t *)h);
        break;
    case UV_POLL:
        ((uv_poll_t *)h)->poll_cb((uv_poll_t *)h, 0, poll_events((uv_poll_t *)h));
        break;
    case UV_ASYNC:
        ((uv_async_t *)h)->pending = 0;
        ((uv_async_t *)h)->async_cb((uv_async_t *)h);
        break;
    case UV_SIGNAL:
        loop_node(h->loop)->sigterm = false;
        ((uv_signal_t *)h)->signal_cb((uv_signal_t *)h, SIGTERM);
        break;
    case UV_IDLE:
        ((uv_idle_t *)h)->idle_cb((uv_idle_t *)h);
        break;
    case UV_PREPARE:
        ((uv_prepare_t *)h)->prepare_cb((uv_prepare_t *)h);
        break;
    default:
        ((uv_check_t *)h)->check_cb((uv_check_t *)h);
    }
}

/* Calls the handles that are ready when the phase begins, in random order. */
static void run_phase(struct loop *l, enum phase phase)
{
    uv_handle_t *ready[HANDLES_MAX];
    unsigned n = 0;
    for (unsigned i = 0; i < l->active[phase].n; i++)
        if (is_ready(l->active[phase].v[i])) ready[n++] = l->active[phase].v[i];

    while (n) {
        size_t chosen = n > 1 ? rng_below(&l->node->c->w.rng, n) : 0;
        uv_handle_t *h = ready[chosen];
        ready[chosen] = ready[--n];
        if (uv_is_active(h) && is_ready(h)) dispatch(h);
    }
}

static uv_timer_t *earliest_timer(const struct loop *l)
{
    uv_timer_t *first = NULL;
    for (unsigned i = 0; i < l->active[TIMERS].n; i++) {
        uv_timer_t *t = (uv_timer_t *)l->active[TIMERS].v[i];
        if (!first || t->timeout < first->timeout || (t->timeout == first->timeout && t->start_id < first->start_id))
            first = t;
    }
    return first;
}

static void run_timers(uv_loop_t *loop)
{
    for (uv_timer_t *t; (t = earliest_timer(loop_of(loop))) && t->timeout <= loop->time;) {
        uv_timer_stop(t);
        if (t->repeat) uv_timer_start(t, t->timer_cb, t->repeat, t->repeat);
        t->timer_cb(t);
    }
}

static void run_close_callbacks(uv_loop_t *loop)
{
    uv_handle_t *h = loop->closing_handles;
    loop->closing_handles = NULL;
    while (h) {
        uv_handle_t *next = h->next_closing;
        loop_of(loop)->open_handles--;
        if (h->close_cb) h->close_cb(h);
        h = next;
    }
}

int uv_loop_alive(const uv_loop_t *loop)
{
    const struct loop *l = loop_of(loop);
    for (int phase = 0; phase < PHASES; phase++)
        for (unsigned i = 0; i < l->active[phase].n; i++)
            if (!(l->active[phase].v[i]->flags & UNREFERENCED)) return true;
    return l->jobs || loop->closing_handles;
}

/* Takes the place of epoll_wait(). A busy loop lets some time pass too, so that the rest of the world goes on. */
static void wait_for_events(uv_loop_t *loop)
{
    struct loop *l = loop_of(loop);
    const uv_timer_t *timer = earliest_timer(l);
    uint64_t until_ms = loop->time + LONGEST_WAIT_MS;
    if (timer && timer->timeout < until_ms) until_ms = timer->timeout;

    bool busy = until_ms <= loop->time || l->active[IDLE].n || l->finished || loop->closing_handles;
    for (unsigned i = 0; i < l->active[IO].n && !busy; i++) busy = is_ready(l->active[IO].v[i]);

    if (busy || !uv_loop_alive(loop))
        thread_sleep(world_between(&l->node->c->w, 1, BUSY_ITERATION_MAX_US));
    else
        thread_wait(l->node, clock_world_us(l->node, until_ms * 1000));
}

int uv_run(uv_loop_t *loop, uv_run_mode mode)
{
    struct loop *l = loop_of(loop);
    assert(mode == UV_RUN_DEFAULT);
    while (uv_loop_alive(loop) && !loop->stop_flag) {
        uv_update_time(loop);
        run_timers(loop);
        run_phase(l, IDLE);
        run_phase(l, PREPARE);

        if (!loop->stop_flag) wait_for_events(loop);
        uv_update_time(loop);
        run_phase(l, IO);
        report_finished_jobs(l);

        run_phase(l, CHECK);
        run_close_callbacks(loop);
    }
    loop->stop_flag = 0;
    return uv_loop_alive(loop);
}

void uv_update_time(uv_loop_t *loop)
{
    loop->time = clock_monotonic_us(loop_node(loop)) / 1000;
}

uint64_t uv_now(const uv_loop_t *loop)
{
    return loop->time;
}

int uv_loop_init(uv_loop_t *loop)
{
    struct loop *l = xcalloc(1, sizeof(*l));
    l->node = this_node();
    *loop = (uv_loop_t){ .internal_fields = l };
    uv_update_time(loop);
    return 0;
}

int uv_loop_close(uv_loop_t *loop)
{
    if (loop_of(loop)->open_handles || loop_of(loop)->jobs) return UV_EBUSY;
    free(loop_of(loop));
    return 0;
}

int uv_loop_configure(uv_loop_t *loop, uv_loop_option option, ...)
{
    (void)loop;
    return option == UV_METRICS_IDLE_TIME ? 0 : UV_ENOSYS;
}

/* Callbacks take no virtual time. */
uint64_t uv_metrics_idle_time(uv_loop_t *loop)
{
    return clock_monotonic_us(loop_node(loop)) * 1000;
}
