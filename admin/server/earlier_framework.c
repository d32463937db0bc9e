#include "admin/server/earlier_framework.h"

#include "core/base/alloc.h"
#include "core/base/limits.h"
#include "core/json/tree.h"
#include "net/http_client.h"

#include <assert.h>
#include <stdlib.h>

/* Agents may report their tasks to a new master at any time, but its response is large. So each pause doubles. */
enum { FIRST_PAUSE_TICKS = 5, LAST_PAUSE_TICKS = 3600 };

struct finding {
    struct buf id;
    unsigned tasks; /* 0: there is no such framework */
};

struct earlier_framework {
    uv_loop_t *loop;
    const struct agents *master;
    struct str name;
    struct finding found;
    unsigned pause_ticks, ticks_left;
    bool is_asking;

    /* The question in progress. The last three belong to the pool while that reads the response. */
    struct http_call call;
    uv_work_t work;
    struct buf own_id, response;
    struct finding next;
};

void earlier_framework_free(struct earlier_framework *e)
{
    if (!e) return;
    buf_release(&e->own_id);
    buf_release(&e->response);
    buf_release(&e->found.id);
    buf_release(&e->next.id);
    free(e);
}

/* One with our name and a scheduler is another cluster's. Ours may have lost its connection since the question. */
static bool is_abandoned(struct earlier_framework *e, const struct node *framework)
{
    const struct node *id = node_member(framework, "id"), *name = node_member(framework, "name");
    const struct node *connected = node_member(framework, "connected");
    if (!id || !name || !connected || connected->number > 0) return false;
    return str_eq(name->string, e->name) && !str_eq(id->string, str_c(buf_cstr(&e->own_id)));
}

static void read_in_pool(uv_work_t *work)
{
    struct earlier_framework *e = work->data;
    struct arena a = { 0 };
    const struct node *all = node_member(node_read(str_c(buf_cstr(&e->response)), &a), "frameworks");
    e->next.tasks = 0;
    for (const struct node *f = all ? all->first : NULL; f && !e->next.tasks; f = f->next) {
        const struct node *running = node_member(f, "TASK_RUNNING");
        if (!running || running->number < 1 || running->number > UINT32_MAX || !is_abandoned(e, f)) continue;
        e->next.tasks = (unsigned)running->number;
        buf_set(&e->next.id, node_member(f, "id")->string);
    }
    arena_release(&a);
}

static void end_question(struct earlier_framework *e)
{
    e->is_asking = false;
    e->pause_ticks = e->found.tasks || !e->pause_ticks ? FIRST_PAUSE_TICKS : 2 * e->pause_ticks;
    if (e->pause_ticks > LAST_PAUSE_TICKS) e->pause_ticks = LAST_PAUSE_TICKS;
    e->ticks_left = e->pause_ticks;
    buf_release(&e->response);
}

static void after_reading(uv_work_t *work, int status)
{
    (void)status;
    struct earlier_framework *e = work->data;
    struct finding previous = e->found;
    e->found = e->next;
    e->next = previous;
    end_question(e);
}

static void on_response(struct http_call *call, int err)
{
    struct earlier_framework *e = call->data;

    /* Without a response, the last finding stands. */
    if (err || call->status != 200) {
        end_question(e);
        return;
    }

    e->work.data = e;
    int rv = uv_queue_work(e->loop, &e->work, read_in_pool, after_reading);
    assert(rv == 0);
}

void earlier_framework_tick(struct earlier_framework *e, struct str own_id)
{
    if (e->is_asking || (e->ticks_left && --e->ticks_left)) return;

    e->is_asking = true;
    buf_set(&e->own_id, own_id);
    e->call = (struct http_call){ .data = e,
                                  .cb = on_response,
                                  .target = "/master/state-summary",
                                  .take_body = &e->response,
                                  .max_body_bytes = LIMIT_AGENT_LIST_BYTES };
    if (agents_call_master(e->master, &e->call) != 0) end_question(e);
}

struct str earlier_framework_problem(const struct earlier_framework *e, struct arena *a)
{
    if (!e->found.tasks) return (struct str){ 0 };
    return arena_strf(a,
                      "Mesos runs %u task%s of an earlier framework %.*s (%.*s), which this log does not know. If "
                      "that was this cluster, deploy nothing: correct -native_log_file_path, or see \"The log is "
                      "lost\" in docs/log.md. Otherwise end that framework with the master's /teardown.",
                      e->found.tasks, e->found.tasks == 1 ? "" : "s", STR_ARG(e->name), (int)e->found.id.len,
                      (const char *)e->found.id.data);
}

struct earlier_framework *earlier_framework_new(uv_loop_t *loop, const struct agents *master, struct str name)
{
    struct earlier_framework *e = xcalloc(1, sizeof(*e));
    *e = (struct earlier_framework){ .loop = loop, .master = master, .name = name };
    return e;
}
