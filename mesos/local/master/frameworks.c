/* Frameworks: how they subscribe, disconnect and end. */
#include "mesos/local/master/state.h"
#include "mesos/local/master/validate.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"

#include <assert.h>
#include <stdlib.h>

struct framework *framework_find(struct master *m, const char *id)
{
    struct framework *f;
    DL_FOREACH(m->frameworks, f)
    {
        if (strcmp(f->id, id) == 0) return f;
    }
    return NULL;
}

bool framework_connected(const struct framework *f)
{
    return f->state == FRAMEWORK_CONNECTED;
}

/* True if the framework is registered with this master, connected or not. */
static bool is_registered(const struct framework *f)
{
    return f->state == FRAMEWORK_CONNECTED || f->state == FRAMEWORK_DISCONNECTED;
}

static struct framework *framework_by_pid(struct master *m, const struct upid *pid)
{
    struct framework *f;
    DL_FOREACH(m->frameworks, f)
    {
        if (is_registered(f) && upid_eq(&f->pid, pid)) return f;
    }
    return NULL;
}

void framework_send(struct master *m, struct framework *f, const ProtobufCMessage *msg)
{
    m->config.io.send(&f->pid, msg, m->config.io.arg);
}

void framework_error(struct master *m, const struct upid *to, const char *text)
{
    Mesos__Internal__FrameworkErrorMessage msg = MESOS__INTERNAL__FRAMEWORK_ERROR_MESSAGE__INIT;
    msg.message = (char *)text;
    logline(LOG_INFO, "framework-error", "to=%s text=%s", log_value(str_c(to->id)).text, log_value(str_c(text)).text);
    m->config.io.send(to, &msg.base, m->config.io.arg);
}

/* ---------------- what a framework is ---------------- */

/* Former roles stay allocated, since tasks and offers may point to their names. */
static void set_role(struct framework *f, const char *name)
{
    uint32_t i = 0;
    while (i < f->n_roles && strcmp(f->roles[i], name) != 0) i++;
    if (i == f->n_roles) {
        f->roles = xrealloc(f->roles, (f->n_roles + 1) * sizeof(*f->roles));
        f->roles[f->n_roles++] = xstrdup(name);
    }
    f->role = f->roles[i];
}

static void replace(char **at, const char *value)
{
    char *old = *at;
    *at = value ? xstrdup(value) : NULL;
    free(old);
}

static unsigned capabilities(const Mesos__FrameworkInfo *info)
{
    unsigned bits = 0;
    for (size_t i = 0; i < info->n_capabilities; i++) {
        Mesos__FrameworkInfo__Capability__Type type = info->capabilities[i]->type;
        if (type == MESOS__FRAMEWORK_INFO__CAPABILITY__TYPE__REVOCABLE_RESOURCES) bits |= CAN_REVOCABLE;
        if (type == MESOS__FRAMEWORK_INFO__CAPABILITY__TYPE__GPU_RESOURCES) bits |= CAN_GPUS;
        if (type == MESOS__FRAMEWORK_INFO__CAPABILITY__TYPE__PARTITION_AWARE) bits |= CAN_PARTITION;
    }
    return bits;
}

/* The user keeps its first value, as in Mesos (MESOS-703). */
static void update_info(struct framework *f, const Mesos__FrameworkInfo *info)
{
    double ms = info->has_failover_timeout ? info->failover_timeout * 1000 : 0;
    replace(&f->name, info->name);
    replace(&f->hostname, info->hostname);
    replace(&f->webui_url, info->webui_url);
    f->failover_timeout_ms = ms > 0 ? (int64_t)ms : 0;
    f->capabilities = capabilities(info);
    set_role(f, info->role);
    f->is_suppressed = false;
}

static struct framework *framework_new(struct master *m, const char *id, const char *user, const char *principal)
{
    struct framework *f = xcalloc(1, sizeof(*f));
    f->m = m;
    f->id = xstrdup(id);
    f->user = xstrdup(user);
    f->principal = principal ? xstrdup(principal) : NULL;
    f->refusal_epoch = 1;
    DL_APPEND(m->frameworks, f);
    return f;
}

struct framework *framework_recover(struct master *m, const Mesos__Stored__Identity *id)
{
    struct framework *f = framework_find(m, id->framework_id);
    if (!f) {
        f = framework_new(m, id->framework_id, id->framework_user, id->framework_principal);
        f->name = xstrdup("");
        f->capabilities = id->framework_capabilities;
        f->state = FRAMEWORK_RECOVERED;
        f->is_stored = true;
    }
    set_role(f, id->role);
    return f;
}

void framework_free(struct master *m, struct framework *f)
{
    assert(!f->tasks);
    assert(!f->offers);
    alarm_stop(&m->timers, &f->failover);
    DL_DELETE(m->frameworks, f);
    for (uint32_t i = 0; i < f->n_roles; i++) free(f->roles[i]);
    free(f->roles);
    free(f->name);
    free(f->user);
    free(f->hostname);
    free(f->webui_url);
    free(f->principal);
    free(f->id);
    free(f);
}

/* Removes the framework's tasks, executors and refusals from all agents. */
static void leave_agents(struct master *m, struct framework *f)
{
    for (struct agent *a = m->agents; a; a = a->hh.next) {
        struct task *t, *next;
        DL_FOREACH_SAFE(a->tasks, t, next)
        {
            if (t->fw == f) task_drop_agent_half(m, t);
        }
        for (struct executor *e = a->executors, *after; e; e = after) {
            after = e->next;
            if (e->fw == f) executor_remove(a, e);
        }
        for (struct refusal *r = a->refusals; r; r = r->next)
            if (r->fw == f) r->fw = NULL;
    }
}

/* ---------------- completed ---------------- */

static bool is_completed(struct master *m, const char *id)
{
    struct completed *c;
    DL_FOREACH(m->completed, c)
    {
        if (strcmp(c->id, id) == 0) return true;
    }
    return false;
}

static void forget_completed(struct master *m, struct completed *c)
{
    DL_DELETE(m->completed, c);
    m->n_completed--;
    free(c->id);
    free(c);
}

static void add_completed(struct master *m, const char *id)
{
    struct completed *c = xcalloc(1, sizeof(*c));
    c->id = xstrdup(id);
    DL_APPEND(m->completed, c);
    if (++m->n_completed > LIMIT_LOCAL_COMPLETED_FRAMEWORKS) forget_completed(m, m->completed);
}

void completed_clear(struct master *m)
{
    while (m->completed) forget_completed(m, m->completed);
}

/* ---------------- registration ---------------- */

static void send_registered(struct master *m, struct framework *f, bool again)
{
    Mesos__FrameworkID id = MESOS__FRAMEWORK_ID__INIT;
    Mesos__Address address = MESOS__ADDRESS__INIT;
    Mesos__MasterInfo info = MESOS__MASTER_INFO__INIT;
    char pid[UPID_TEXT_MAX], ip[16];
    const uint8_t *b = (const uint8_t *)&m->config.self.ip;
    snprintf(ip, sizeof(ip), "%u.%u.%u.%u", b[0], b[1], b[2], b[3]);
    address.hostname = info.hostname = m->hostname;
    address.ip = ip;
    address.port = m->config.self.port;
    info.id = m->id;
    info.ip = m->config.self.ip;
    info.port = m->config.self.port;
    info.pid = (char *)upid_text(&m->config.self, pid);
    info.version = (char *)"1.12.0";
    info.address = &address;
    id.value = f->id;
    /* Both messages have the same content. */
    Mesos__Internal__FrameworkRegisteredMessage first = MESOS__INTERNAL__FRAMEWORK_REGISTERED_MESSAGE__INIT;
    Mesos__Internal__FrameworkReregisteredMessage next = MESOS__INTERNAL__FRAMEWORK_REREGISTERED_MESSAGE__INIT;
    first.framework_id = next.framework_id = &id;
    first.master_info = next.master_info = &info;
    if (again) {
        framework_send(m, f, &next.base);
    } else {
        framework_send(m, f, &first.base);
    }
    logline(LOG_INFO, "framework-registered", "id=%s pid=%s again=%d", f->id, f->pid.id, again);
}

/* A server has one scheduler. If that comes with another framework, as after the loss of its log, nothing would ever
 * stop the stored tasks, or free their ports and volumes. */
static void remove_stored_frameworks(struct master *m)
{
    for (struct framework *f = m->frameworks, *next; f; f = next) {
        next = f->next;
        if (f->is_stored) framework_teardown(m, f);
    }
}

/* The framework's scheduler is now at `from`. The agents send their pending updates again. */
static void connect_framework(struct master *m, struct framework *f, const struct upid *from, bool again)
{
    f->pid = *from;
    f->state = FRAMEWORK_CONNECTED;
    m->config.io.link(from, m->config.io.arg);
    send_registered(m, f, again);

    f->is_stored = false;
    remove_stored_frameworks(m);
    alarm_stop(&m->timers, &f->failover);
    if (!f->active) offers_prompt_all(m);
    f->active = true;
    for (struct task *t = f->tasks; t; t = t->hh.next) task_resume(m, t);
}

static void subscribe_new(struct master *m, const struct upid *from, const Mesos__FrameworkInfo *info,
                          const char *principal)
{
    struct framework *f = framework_by_pid(m, from);
    if (f) {
        send_registered(m, f, false);
        return;
    }
    char id[ID_BYTES];
    snprintf(id, sizeof(id), "%s-%04llu", m->id, (unsigned long long)m->next_framework++);
    f = framework_new(m, id, info->user, principal);
    update_info(f, info);
    connect_framework(m, f, from, false);
}

static void discard_offers(struct master *m, struct framework *f, bool rescind)
{
    struct offered *o, *next;
    DL_FOREACH_SAFE2(f->offers, o, next, fw_next)
    {
        if (rescind) {
            offer_rescind(m, o);
        } else {
            offer_discard(m, o, NULL);
        }
    }
}

static void subscribe_known(struct master *m, const struct upid *from, const Mesos__FrameworkInfo *info, bool force,
                            const char *principal)
{
    struct framework *f = framework_by_pid(m, from);
    /* Another framework has this address and would get the error, so send none. */
    if (f && strcmp(f->id, info->id->value) != 0) return;
    f = framework_find(m, info->id->value);
    if (!f) f = framework_new(m, info->id->value, info->user, principal);
    if (f->state != FRAMEWORK_ABSENT && !str_eq(str_c(f->principal), str_c(principal))) {
        framework_error(m, from, "Changing framework's principal is not allowed.");
        return;
    }
    if (is_registered(f) && !upid_eq(&f->pid, from) && !force) {
        framework_error(m, from, "Framework failed over");
        return;
    }
    update_info(f, info);
    if (!is_registered(f)) {
        /* One that this master knows only from agents, or not at all, is accepted whatever `force` says. */
        replace(&f->principal, principal);
        connect_framework(m, f, from, false);
    } else if (force) {
        if (!upid_eq(&f->pid, from) && framework_connected(f)) framework_error(m, &f->pid, "Framework failed over");
        discard_offers(m, f, false);
        connect_framework(m, f, from, false);
        offers_prompt_all(m);
    } else {
        discard_offers(m, f, true);
        connect_framework(m, f, from, true);
    }
}

static bool check_subscribe(struct master *m, const struct upid *from, const Mesos__FrameworkInfo *info,
                            struct buf *err_text)
{
    if (!validate_framework_info(info, err_text)) return false;
    if (info->id && is_completed(m, info->id->value)) {
        buf_adds(err_text, "Framework has been removed");
        return false;
    }
    return authentication_check(m, from, info, err_text);
}

void framework_subscribe(struct master *m, const struct upid *from, const Mesos__FrameworkInfo *info, bool force)
{
    struct buf err_text = { 0 };
    if (!check_subscribe(m, from, info, &err_text)) {
        framework_error(m, from, buf_cstr(&err_text));
        buf_release(&err_text);
        return;
    }
    const char *principal = info->principal ? info->principal : authenticated_principal(m, from);
    if (info->id && info->id->value[0]) {
        subscribe_known(m, from, info, force, principal);
    } else {
        subscribe_new(m, from, info, principal);
    }
}

/* ---------------- the end of a connection or a framework ---------------- */

void framework_deactivate(struct master *m, struct framework *f, bool rescind)
{
    if (!f->active) return;
    f->active = false;
    f->refusal_epoch++;
    discard_offers(m, f, rescind);
}

static void failover_timeout(void *arg)
{
    struct framework *f = arg;
    assert(f->state == FRAMEWORK_DISCONNECTED);
    framework_teardown(f->m, f);
}

static void framework_disconnect(struct master *m, struct framework *f)
{
    framework_deactivate(m, f, true);
    authentication_forget(m, &f->pid);
    f->state = FRAMEWORK_DISCONNECTED;
    logline(LOG_INFO, "framework-disconnected", "id=%s failover_timeout_ms=%lld", f->id,
            (long long)f->failover_timeout_ms);
    alarm_start(&m->timers, &f->failover, m->now_ms + f->failover_timeout_ms, failover_timeout, f);
}

void master_exited(struct master *m, const struct upid *peer, int64_t now_ms)
{
    m->now_ms = now_ms;
    struct framework *f = framework_by_pid(m, peer);
    if (!f || !framework_connected(f)) return;
    framework_error(m, &f->pid, "Framework disconnected");
    framework_disconnect(m, f);
}

int master_disconnect(struct master *m, const char *framework_id, int64_t now_ms)
{
    struct framework *f = framework_find(m, framework_id);
    if (!f || !framework_connected(f)) return ERR_NOT_FOUND;
    struct upid pid = f->pid;
    master_exited(m, &pid, now_ms);
    return 0;
}

int master_teardown(struct master *m, const char *framework_id, int64_t now_ms)
{
    struct framework *f = framework_find(m, framework_id);
    if (!f) return ERR_NOT_FOUND;
    m->now_ms = now_ms;
    framework_teardown(m, f);
    return 0;
}

void framework_teardown(struct master *m, struct framework *f)
{
    struct task *t, *next;
    logline(LOG_INFO, "framework-removed", "id=%s", f->id);
    framework_deactivate(m, f, false);
    HASH_ITER(hh, f->tasks, t, next)
    {
        if (t->at_master) task_set_state(m, t, MESOS__TASK_STATE__TASK_KILLED);
        task_drop_master_half(m, t);
    }
    leave_agents(m, f);
    if (is_registered(f)) authentication_forget(m, &f->pid);
    add_completed(m, f->id);
    framework_free(m, f);
}

/* True if agents have tasks of the framework. */
static bool has_tasks(struct master *m, const struct framework *f)
{
    for (struct agent *a = m->agents; a; a = a->hh.next) {
        struct task *t;
        DL_FOREACH(a->tasks, t)
        {
            if (t->fw == f) return true;
        }
        for (struct executor *e = a->executors; e; e = e->next)
            if (e->fw == f) return true;
    }
    return false;
}

void framework_forget(struct master *m, struct framework *f)
{
    struct task *t, *next;
    struct offered *o, *after;
    DL_FOREACH_SAFE2(f->offers, o, after, fw_next)
    {
        offer_discard(m, o, NULL);
    }
    HASH_ITER(hh, f->tasks, t, next)
    {
        task_drop_master_half(m, t);
    }
    alarm_stop(&m->timers, &f->failover);
    f->state = FRAMEWORK_ABSENT;
    f->active = false;
    f->refusal_epoch++;
    if (!has_tasks(m, f)) framework_free(m, f);
}
