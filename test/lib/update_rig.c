#include "test/lib/update_rig.h"

#include "core/sched/command.h"
#include "core/store/task.h"
#include "core/store/update_status.h"
#include "core/update/update.h"

#include <assert.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct api_job_key web = { { "role", 4 }, { "prod", 4 }, { "web", 3 } };

static const char *text_of(struct rig *r, struct buf *b)
{
    const char *text = arena_str(&r->replies, (struct str){ buf_cstr(b), (uint32_t)b->len }).p;
    buf_release(b);
    return text;
}

/* ---------------- the job ---------------- */

const char *web_more = "";

const char *web_version(struct rig *r, int version)
{
    const char *resources = ",\"resources\":[{\"numCpus\":1.0},{\"ramMb\":128},{\"diskMb\":64}]";
    struct str metadata = arena_strf(&r->replies, ",\"metadata\":[{\"key\":\"version\",\"value\":\"%d\"}]", version);
    return arena_strf(&r->replies, ",\"isService\":true%s%s%s", strstr(web_more, "\"resources\"") ? "" : resources,
                      strstr(web_more, "\"metadata\"") ? "" : metadata.p, web_more)
        .p;
}

static int version_of(const struct api_task_config *c)
{
    return (int)strtol(c->metadata[0].value.p, NULL, 10);
}

void web_create(struct rig *r, int instances, int version)
{
    assert_string_equal(rig_create(r, "web", instances, web_version(r, version)), "OK");
    web_run(r, 1000);
}

/* The configuration as it would be stored. */
static struct api_task_config *config_of(struct rig *r, int version, struct arena *a)
{
    struct buf b = { 0 };
    buf_addf(&b,
             "{\"description\":{\"key\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"web\"},"
             "\"owner\":{\"user\":\"user\"},\"instanceCount\":20,\"taskConfig\":{"
             "\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"web\"},\"owner\":{\"user\":\"user\"},"
             "\"executorConfig\":{\"name\":\"shell\",\"data\":\"true\"}%s}}}",
             web_version(r, version));
    const struct api_response *resp = rig_call_json(r, "populateJobConfig", buf_cstr(&b));
    assert_int_equal(resp->response_code, API_RESPONSE_CODE_OK);
    buf_release(&b);
    return thrift_clone(&api_task_config_desc, resp->result->populate_job_result->task_config, a);
}

/* ---------------- the update ---------------- */

static struct api_instance_task_config *initial_state(struct rig *r, struct arena *a, uint32_t *ret_n)
{
    struct task_list l = store_job_current_tasks(sched_store(r->s), &web, a);
    struct api_instance_task_config *v = ARENA_ARRAY(a, struct api_instance_task_config, l.n);
    *ret_n = 0;
    for (uint32_t i = 0; i < l.n; i++) {
        uint32_t at = 0;
        while (at < *ret_n && v[at].task != l.v[i]->config->api) at++;
        if (at == *ret_n) {
            v[(*ret_n)++] = (struct api_instance_task_config){ .task = (struct api_task_config *)l.v[i]->config->api,
                                                               .has_instances = true,
                                                               .instances = ARENA_ARRAY(a, struct api_range, l.n) };
        }
        int32_t id = l.v[i]->instance_id;
        v[at].instances[v[at].n_instances++] = (struct api_range){ true, id, true, id };
    }
    return v;
}

/* Stands in for startJobUpdate. */
static void begin(struct command *c)
{
    update_begin(c->s, c->args, (struct api_job_update_event){ .user = STR("user") });
}

void web_update(struct rig *r, int instances, int version, const char *settings)
{
    static unsigned updates;
    struct arena a = { 0 };
    struct api_job_update_settings s = { 0 };
    struct buf json = { 0 }, err = { 0 };
    buf_addf(&json, "{%s}", settings);
    assert_int_equal(json_read(buf_cstr(&json), json.len, &api_job_update_settings_desc, &s, &a, JSON_STRICT, &err), 0);
    struct api_range range = { true, 0, true, instances - 1 };
    struct api_instance_task_config desired = { .has_instances = true, .n_instances = 1, .instances = &range };
    desired.task = config_of(r, version, &a);
    struct api_job_update_instructions in = { .settings = &s, .desired_state = instances ? &desired : NULL };
    in.has_initial_state = true;
    in.initial_state = initial_state(r, &a, &in.n_initial_state);
    struct api_job_update_key key = { &web, arena_strf(&a, "update-%u", ++updates) };
    struct api_job_update_summary summary = { .key = &key, .user = STR("user") };
    struct api_job_update u = { &summary, &in };
    thrift_normalize(&api_job_update_desc, &u, &a);

    struct method m = *rig_method("startJobUpdate");
    m.run = begin;
    struct sched_event ev = { .type = EV_COMMAND, .command = { .cookie = 7, .method = &m, .args = &u } };
    rig_step(r, &ev);
    arena_release(&a);
    buf_release(&json);
    buf_release(&err);
}

static const struct api_job_update_details *last_update(struct rig *r, struct arena *a)
{
    const struct api_job_update_details *last = NULL;
    struct update_list l = store_updates(sched_store(r->s), &(struct api_job_update_query){ .job_key = &web }, a);
    for (uint32_t i = 0; i < l.n; i++)
        if (!last || strtoul(l.v[i]->update->summary->key->id.p + 7, NULL, 10) >
                         strtoul(last->update->summary->key->id.p + 7, NULL, 10))
            last = l.v[i];
    assert_non_null(last);
    return last;
}

const char *web_call(struct rig *r, const char *method)
{
    struct arena a = { 0 };
    struct str id = last_update(r, &a)->update->summary->key->id;
    struct buf b = { 0 };
    buf_addf(&b, "{\"key\":{\"job\":{\"role\":\"role\",\"environment\":\"prod\",\"name\":\"web\"},\"id\":\"%.*s\"}}",
             STR_ARG(id));
    const char *answer = rig_answer(r, rig_call_json(r, method, buf_cstr(&b)));
    buf_release(&b);
    arena_release(&a);
    return answer;
}

/* ---------------- the agent ---------------- */

static void report(struct rig *r, const char *id)
{
    const struct task *t = rig_task(r, id);
    if (!t) return;
    int version = version_of(t->config->api);
    if (status_in(t->status, ST(KILLING) | ST(DRAINING) | ST(RESTARTING)))
        rig_status(r, id, RIG_KILLED);
    else if (t->status == API_SCHEDULE_STATUS_ASSIGNED)
        rig_status(r, id, version == VERSION_HANGS ? RIG_STARTING : RIG_RUNNING);
    else if (t->status == API_SCHEDULE_STATUS_RUNNING && version == VERSION_FAILS)
        rig_status(r, id, RIG_FAILED);
}

static void agent_acts(struct rig *r)
{
    if (!r->offers && store_status_count(sched_store(r->s), API_SCHEDULE_STATUS_PENDING))
        rig_offer(r, "agent", 10000, 10000000, 10000000, NULL);
    struct arena a = { 0 };
    struct task_list l = store_job_current_tasks(sched_store(r->s), &web, &a);
    const char **ids = ARENA_ARRAY(&a, const char *, l.n);
    for (uint32_t i = 0; i < l.n; i++) ids[i] = arena_str(&a, l.v[i]->id).p;
    for (uint32_t i = 0; i < l.n; i++) report(r, ids[i]);
    arena_release(&a);
}

void web_run(struct rig *r, int64_t ms)
{
    for (int64_t end = r->now_ms + ms; r->now_ms < end;) {
        agent_acts(r);
        rig_run(r, end - r->now_ms < 100 ? end - r->now_ms : 100);
    }
}

enum api_job_update_status web_status(struct rig *r)
{
    struct arena a = { 0 };
    enum api_job_update_status status = last_update(r, &a)->update->summary->state->status;
    arena_release(&a);
    return status;
}

void web_run_update(struct rig *r, int64_t ms)
{
    for (int64_t end = r->now_ms + ms; r->now_ms < end && update_in(web_status(r), UPDATES_ROLLING);) web_run(r, 100);
}

/* ---------------- looking ---------------- */

const char *web_states(struct rig *r)
{
    struct arena a = { 0 };
    const struct api_job_update_details *d = last_update(r, &a);
    struct buf b = { 0 };
    for (uint32_t i = 0; i < d->n_update_events; i++) {
        const struct api_job_update_event *e = &d->update_events[i];
        buf_addf(&b, "%s%s", i ? "; " : "", tenum_name(&api_job_update_status_enum, (int32_t)e->status));
        if (e->message.p) buf_addf(&b, " (%.*s)", STR_ARG(e->message));
    }
    arena_release(&a);
    return text_of(r, &b);
}

static void add_instance(struct buf *b, const struct api_job_update_details *d, int32_t id)
{
    bool first = true;
    for (uint32_t i = 0; i < d->n_instance_events; i++) {
        const struct api_job_instance_update_event *e = &d->instance_events[i];
        if (e->instance_id != id) continue;
        if (first) buf_addf(b, "%s%d", b->len ? "; " : "", id);
        first = false;
        buf_addf(b, " %s", tenum_name(&api_job_update_action_enum, (int32_t)e->action) + strlen("INSTANCE_"));
        if (e->message.p) buf_addf(b, " (%.*s)", STR_ARG(e->message));
    }
}

const char *web_instance_events(struct rig *r)
{
    struct arena a = { 0 };
    const struct api_job_update_details *d = last_update(r, &a);
    struct buf b = { 0 };
    int32_t most = -1;
    for (uint32_t i = 0; i < d->n_instance_events; i++)
        if (d->instance_events[i].instance_id > most) most = d->instance_events[i].instance_id;
    for (int32_t id = 0; id <= most; id++) add_instance(&b, d, id);
    arena_release(&a);
    return text_of(r, &b);
}

const char *web_tasks(struct rig *r)
{
    struct buf b = { 0 };
    const struct job *job = store_job(sched_store(r->s), &web);
    uint32_t left = job ? job->n_tasks - job->n_terminal : 0;
    for (int32_t i = 0; left; i++) {
        const struct task *t = store_job_instance(job, i);
        if (i) buf_addc(&b, ' ');
        if (!t) {
            buf_addc(&b, '-');
            continue;
        }
        left--;
        buf_addf(&b, "%d", version_of(t->config->api));
        if (t->status != API_SCHEDULE_STATUS_RUNNING) buf_addf(&b, " %s", status_name(t->status));
    }
    return text_of(r, &b);
}
