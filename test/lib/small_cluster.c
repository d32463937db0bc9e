#include "test/lib/small_cluster.h"

#include "core/sched/sched_impl.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { TICK_MS = 500, START_MS = 2000, STOP_MS = 1000, DISK_MB = 1000, SETTLE_MS = 15000 };

const char *small_text(struct small_cluster *m, const char *fmt, ...)
{
    struct buf b = { 0 };
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(&b, fmt, ap);
    va_end(ap);
    const char *text = arena_str(&m->texts, str_c(buf_cstr(&b))).p;
    buf_release(&b);
    return text;
}

static struct task_list tasks_on(const struct small_cluster *m, int agent, struct arena *a)
{
    return store_host_current_tasks(sched_store(m->rig.s), arena_strf(a, "host-a%d", agent), UINT32_MAX, a);
}

static void report_tasks(struct small_cluster *m, int agent, struct arena *a)
{
    struct task_list l = tasks_on(m, agent, a);
    const char **ids = ARENA_ARRAY(a, const char *, l.n);
    for (uint32_t i = 0; i < l.n; i++) ids[i] = arena_str(a, l.v[i]->id).p;

    for (uint32_t i = 0; i < l.n; i++) {
        const struct task *t = store_task(sched_store(m->rig.s), str_c(ids[i]));
        int64_t age_ms = m->rig.now_ms - task_last_event_ms(t);
        if (status_in(t->status, TASKS_STOPPING) && age_ms >= STOP_MS)
            rig_status(&m->rig, ids[i], RIG_KILLED);
        else if (t->status == API_SCHEDULE_STATUS_ASSIGNED && age_ms >= START_MS)
            rig_status(&m->rig, ids[i], RIG_RUNNING);
        else if (t->status == API_SCHEDULE_STATUS_RUNNING && agent == m->crashing_agent && age_ms >= STOP_MS)
            rig_status(&m->rig, ids[i], RIG_FAILED);
    }
}

static void offer_rest(struct small_cluster *m, int agent, struct arena *a)
{
    struct str id = arena_strf(a, "a%d", agent);
    struct usage rest = { .cpus = m->cpus[agent] * 1000, .ram_mb = m->cpus[agent] * SMALL_MB_PER_CPU };
    rest.disk_mb = DISK_MB;
    struct task_list l = tasks_on(m, agent, a);
    for (uint32_t i = 0; i < l.n; i++) usage_add(&rest, l.v[i]->config->usage, -1);
    assert_true(rest.cpus >= 0 && rest.ram_mb >= 0);

    for (const struct rig_offer *held = m->rig.offers; held; held = held->hh.next) {
        if (!str_eq(held->o.agent_id, id)) continue;
        rest.cpus -= held->o.resources[0].amount;
        rest.ram_mb -= held->o.resources[1].amount / 1000;
        rest.disk_mb -= held->o.resources[2].amount / 1000;
    }
    if (rest.cpus < 0 || rest.ram_mb < 0 || rest.disk_mb < 0 || (!rest.cpus && !rest.ram_mb)) return;
    rig_offer(&m->rig, id.p, (int)(rest.cpus / 1000), (int)rest.ram_mb, (int)rest.disk_mb,
              arena_strf(a, "rack=r%d", agent / 2).p);
}

void small_run(struct small_cluster *m, int64_t ms)
{
    for (; ms > 0; ms -= TICK_MS) {
        struct arena a = { 0 };
        for (int agent = 0; agent < m->n_agents; agent++) {
            report_tasks(m, agent, &a);
            offer_rest(m, agent, &a);
        }
        arena_release(&a);
        rig_run(&m->rig, TICK_MS);
        rig_clear(&m->rig);
        if (m->check) m->check(m);
    }
}

struct small_cluster *small_cluster_new(uint64_t seed, const int *cpus)
{
    struct small_cluster *m = xcalloc(1, sizeof(*m));
    struct sched_config config;
    rig_defaults(&config);
    config.seed = seed;
    rig_init(&m->rig, &config);
    m->rig.compares_seldom = true;
    m->crashing_agent = -1;
    for (; cpus[m->n_agents]; m->n_agents++) m->cpus[m->n_agents] = cpus[m->n_agents];
    small_run(m, SETTLE_MS);
    return m;
}

void small_cluster_free(struct small_cluster *m)
{
    rig_release(&m->rig);
    arena_release(&m->texts);
    free(m);
}

void small_fail_over(struct small_cluster *m)
{
    rig_fail_over(&m->rig, TICK_MS);
    rig_lead(&m->rig);
}

static void run_one_tick(struct rig *r)
{
    small_run(container_of(r, struct small_cluster, rig), TICK_MS);
}

const char *small_call(struct small_cluster *m, const char *method, const char *json)
{
    m->rig.run_agents = run_one_tick;
    char *quoted = (char *)small_text(m, "%s", json);
    for (char *p = quoted; (p = strchr(p, '\''));) *p = '"';
    return rig_answer(&m->rig, rig_call_json(&m->rig, method, quoted));
}

static const char *key_of(struct small_cluster *m, const char *job)
{
    return small_text(m, "{'role':'role','environment':'prod','name':'%s'}", job);
}

const char *small_call_on(struct small_cluster *m, const char *method, const char *job)
{
    return small_call(m, method, small_text(m, "{'job':%s}", key_of(m, job)));
}

static void expect_ok(struct small_cluster *m, const char *method, const char *json)
{
    const char *answer = small_call(m, method, json);
    if (strncmp(answer, "OK", 2) != 0) fail_msg("%s: %s", method, answer);
}

void small_deploy(struct small_cluster *m, struct small_job job)
{
    const char *key = key_of(m, job.name);
    const char *surge = job.surge ? small_text(m, "{'key':'aurora.surge','value':'%d'}", job.surge) : "";
    expect_ok(m, "applyJob",
              small_text(m,
                         "{'request':{'description':{'key':%s,'instanceCount':%d,'taskConfig':{'job':%s,'isService':%s,"
                         "'resources':[{'numCpus':%d},{'ramMb':%d},{'diskMb':1}],"
                         "'executorConfig':{'name':'shell','data':'true'}%s}},"
                         "'settings':{'updateGroupSize':1,'minWaitInInstanceRunningMs':5000},'metadata':[%s]}}",
                         key, job.instances, key, job.is_batch ? "false" : "true", job.cpus,
                         job.mb ? job.mb : job.cpus * SMALL_MB_PER_CPU, job.more ? job.more : "", surge));
    small_run(m, START_MS + 6 * TICK_MS);
}

void small_drain(struct small_cluster *m, const char *hosts, bool even_if_blocked)
{
    expect_ok(m, "slaDrainHosts",
              small_text(m,
                         "{'hosts':{'hostNames':[%s]},'timeoutSecs':604800,'evenIfBlocked':%s,"
                         "'defaultSlaPolicy':{'percentageSlaPolicy':{'percentage':95,'durationSecs':1800}}}",
                         hosts, even_if_blocked ? "true" : "false"));
}

void small_activate(struct small_cluster *m, const char *hosts)
{
    expect_ok(m, "endMaintenance", small_text(m, "{'hosts':{'hostNames':[%s]}}", hosts));
}

static int available_on(const struct small_cluster *m, const char *job, int agent)
{
    struct arena a = { 0 };
    struct task_list l = tasks_on(m, agent, &a);
    int n = 0;
    for (uint32_t i = 0; i < l.n; i++)
        n += l.v[i]->status == API_SCHEDULE_STATUS_RUNNING && str_eq(task_job(l.v[i])->name, str_c(job));
    arena_release(&a);
    return n;
}

int small_available(struct small_cluster *m, const char *job)
{
    int n = 0;
    for (int agent = 0; agent < m->n_agents; agent++) n += available_on(m, job, agent);
    return n;
}

const char *small_spread(struct small_cluster *m, const char *job)
{
    const char *text = small_text(m, "%d", available_on(m, job, 0));
    for (int agent = 1; agent < m->n_agents; agent++) text = small_text(m, "%s %d", text, available_on(m, job, agent));
    return text;
}
