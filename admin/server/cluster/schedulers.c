#include "admin/server/cluster/schedulers.h"

#include "core/base/buf.h"
#include "core/base/logline.h"
#include "zk/group.h"

#include <stdlib.h>

#define LABEL "http"

struct schedulers {
    struct zk_group *group;
    struct zk_endpoint own;
    struct schedulers_list others;
};

static bool is_same(const struct zk_endpoint *a, const struct zk_endpoint *b)
{
    return a->port == b->port && a->https_port == b->https_port && strcmp(a->host, b->host) == 0;
}

static void add(struct schedulers *s, const struct zk_endpoint *e)
{
    struct schedulers_list *l = &s->others;
    bool known = is_same(&s->own, e);
    for (uint32_t i = 0; i < l->n && !known; i++) known = is_same(&l->v[i], e);
    if (!known && l->n < LIMIT_SCHEDULERS) l->v[l->n++] = *e;
}

static void on_members(const struct zk_member *m, uint32_t n, void *arg)
{
    struct schedulers *s = arg;
    struct schedulers_list before = s->others;
    struct zk_endpoint e;
    s->others.n = 0;
    for (uint32_t i = 0; i < n; i++)
        if (str_eq(m[i].label, STR(LABEL)) && zk_service_read(m[i].data, &e) == 0) add(s, &e);
    s->others.n_present = s->others.n;
    for (uint32_t i = 0; i < before.n; i++) add(s, &before.v[i]);
}

static void on_failed(const char *why, void *arg)
{
    (void)arg;
    logline(LOG_WARN, "schedulers-unknown", "reason=%s", log_value(str_c(why)).text);
}

int schedulers_new(struct zk_session *session, const char *path, const struct zk_endpoint *own, struct schedulers **ret)
{
    struct schedulers *s = xcalloc(1, sizeof(*s));
    struct buf data = { 0 };
    zk_service_write(&data, own, LABEL, ZK_OUR_READERS);
    s->own = *own;
    struct zk_group_config c = { .session = session,
                                 .path = path,
                                 .join_data = { buf_cstr(&data), (uint32_t)data.len },
                                 .join_label = LABEL,
                                 .on_members = on_members,
                                 .on_failed = on_failed,
                                 .arg = s };
    int rv = zk_group_new(&c, &s->group);
    buf_release(&data);
    if (rv != 0)
        free(s);
    else
        *ret = s;
    return rv;
}

const struct schedulers_list *schedulers_others(const struct schedulers *s)
{
    return &s->others;
}

void schedulers_free(struct schedulers *s)
{
    if (!s) return;
    zk_group_free(s->group);
    free(s);
}
