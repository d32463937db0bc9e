#include "admin/api/agents/agents.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"
#include "core/base/order.h"
#include "net/addr.h"
#include "net/http_client.h"

#include <assert.h>
#include <stdlib.h>

struct agents {
    uv_loop_t *loop;
    struct http_client *client;
    struct tls *tls;
    struct http_header master_login, agent_login;
    char ip[ADDR_TEXT_MAX]; /* of the master; "": there is none */
    uint16_t port;
    struct agent_list *list; /* NULL: none yet */
    uint64_t read_ms;        /* when it was asked for, on the loop's clock; 0: never */
    struct agents_waiter *waiters;

    /* The question under way. */
    bool busy;
    uint64_t asked_ms;
    struct http_call call;
    uv_work_t work;
    struct buf answer;
    struct agent_list *next;
    int err;
    bool closing, in_pool;
};

/* ---------------- the master ---------------- */

void agents_set_master(struct agents *a, const char *pid)
{
    const char *at = pid ? strchr(pid, '@') : NULL, *from = at ? at + 1 : pid;
    const char *colon = pid ? strrchr(from, ':') : NULL;
    (void)snprintf(a->ip, sizeof(a->ip), "%.*s", colon ? (int)(colon - from) : 0, colon ? from : "");
    a->port = colon ? (uint16_t)strtoul(colon + 1, NULL, 10) : 0;
}

static void finish(struct agents *a, int err)
{
    struct agents_waiter *w = a->waiters;
    a->busy = false;
    a->err = err;
    a->waiters = NULL;
    if (err) logline(LOG_WARN, "agents-unknown", "error=%s", err_str(err));
    while (w) {
        struct agents_waiter *next = w->next;
        w->then(w->arg);
        w = next;
    }
}

static void read_in_pool(uv_work_t *w)
{
    struct agents *a = w->data;
    a->err = agent_list_read(buf_view(&a->answer), a->next);
}

static void free_if_over(struct agents *a)
{
    if (a->in_pool) return;
    agents_return(a->list);
    agents_return(a->next);
    buf_release(&a->answer);
    free(a);
}

static void after_reading(uv_work_t *w, int status)
{
    struct agents *a = w->data;
    (void)status;
    a->in_pool = false;
    if (a->closing) {
        free_if_over(a);
        return;
    }
    buf_release(&a->answer);
    agents_return(a->err ? a->next : a->list);
    if (!a->err) a->list = a->next;
    if (!a->err) a->read_ms = a->asked_ms;
    a->next = NULL;
    finish(a, a->err);
}

static void on_answer(struct http_call *c, int err)
{
    struct agents *a = c->data;
    if (a->closing) return;
    if (!err && (c->status == 401 || c->status == 403))
        logline(LOG_WARN, "master-denied", "status=%d flag=mesos_master_http_authentication_file", c->status);
    if (!err && c->status != 200) err = ERR_REFUSED;
    if (err) {
        buf_release(&a->answer);
        finish(a, err);
        return;
    }
    a->work.data = a;
    a->in_pool = true;
    a->next = xcalloc(1, sizeof(*a->next));
    a->next->refs = 1;
    int rv = uv_queue_work(a->loop, &a->work, read_in_pool, after_reading);
    assert(rv == 0);
}

static void ask(struct agents *a)
{
    a->call = (struct http_call){ .data = a,
                                  .cb = on_answer,
                                  .target = "/master/slaves",
                                  .take_body = &a->answer,
                                  .max_body_bytes = LIMIT_AGENT_LIST_BYTES };
    a->busy = true;
    a->asked_ms = uv_now(a->loop);
    int err = agents_call_master(a, &a->call);
    if (err) finish(a, err);
}

/* ---------------- for others ---------------- */

void agents_set_logins(struct agents *a, struct str master, struct str agent)
{
    a->master_login = (struct http_header){ STR("Authorization"), master };
    a->agent_login = (struct http_header){ STR("Authorization"), agent };
}

const struct http_header *agents_login(const struct agents *a)
{
    return a->agent_login.value.p ? &a->agent_login : NULL;
}

struct http_client *agents_client(const struct agents *a)
{
    return a->client;
}

static int send_call(const struct agents *a, struct http_call *call, const struct http_header *login)
{
    call->tls = a->tls;
    if (!call->method) call->method = "GET";
    if (!call->headers && login->value.p) {
        call->headers = login;
        call->n_headers = 1;
    }
    return http_client_call(a->client, call);
}

int agents_call(const struct agents *a, struct http_call *call)
{
    return send_call(a, call, &a->agent_login);
}

int agents_call_master(const struct agents *a, struct http_call *call)
{
    call->ip = a->ip;
    call->port = a->port;
    return *a->ip ? send_call(a, call, &a->master_login) : ERR_NOT_FOUND;
}

uint64_t agents_age_ms(const struct agents *a)
{
    return a->read_ms ? uv_now(a->loop) - a->read_ms : UINT64_MAX;
}

void agents_want(struct agents *a, uint64_t max_age_ms, struct agents_waiter *w)
{
    if (a->closing || agents_age_ms(a) <= max_age_ms) {
        w->then(w->arg);
        return;
    }
    w->next = a->waiters;
    a->waiters = w;
    if (!a->busy) ask(a);
}

uint64_t agents_tolerable_age_ms(const struct agents *a, struct str id)
{
    return agents_find(a, id) ? 5 * 60 * 1000 : 2000;
}

const struct agent *agents_find(const struct agents *a, struct str id)
{
    return a->closing ? NULL : agent_list_find(a->list, id);
}

const struct agent *agents_find_on_host(const struct agents *a, struct str host)
{
    for (uint32_t i = 0; !a->closing && a->list && i < a->list->n; i++)
        if (a->list->v[i].active && str_eq(a->list->v[i].host, host)) return &a->list->v[i];
    return NULL;
}

const char *agents_why_unknown(const struct agents *a)
{
    if (a->closing || a->err || !a->list) return "The Mesos master is unreachable, or did not list its agents";
    return "Mesos no longer knows the task's agent: it is down, or has a new id";
}

const struct agent *agent_list_find(const struct agent_list *l, struct str id)
{
    return l && l->n ? bsearch(&id, l->v, l->n, sizeof(*l->v), compare_str) : NULL;
}

struct agent_list *agents_hold(struct agents *a)
{
    if (a->list) a->list->refs++;
    return a->list;
}

void agents_return(struct agent_list *l)
{
    if (!l || --l->refs) return;
    agent_list_release(l);
    free(l);
}

/* ---------------- life ---------------- */

struct agents *agents_new(uv_loop_t *loop, struct tls *tls)
{
    struct agents *a = xcalloc(1, sizeof(*a));
    a->loop = loop;
    a->tls = tls;
    a->client = http_client_new(loop);
    return a;
}

void agents_close(struct agents *a)
{
    a->closing = true;
    finish(a, 0);
    http_client_close(a->client, NULL, NULL);
    free_if_over(a);
}
