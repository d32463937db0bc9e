/* The counterparts of Aurora's StateManagerBenchmarks, TaskStoreBenchmarks and ThriftApiBenchmarks. Each operation is
 * one call of the RPC, from its decoded arguments to its response before it is encoded, without a log.
 *
 * Usage: bench_calls BENCHMARK SIZE. The size is a number of roles for the last two, and of tasks for the others.
 * Prints one JSON object. */
#include "core/store/store.h"
#include "test/bench/lib/jmh.h"
#include "test/bench/lib/measure.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { INSERTED_JOBS = 10, ENVIRONMENTS = 5, INSTANCES = 100, SECOND_NS = 1000000000 };

struct bench {
    struct direct d; /* first: the callbacks get it */
    const char *method;
    const void *args;
    uint32_t expected; /* elements of the response */
};

static void begin(struct bench *b)
{
    struct sched_config c;
    jmh_settings(&c);
    direct_new(&b->d, &c);
}

static const struct api_scheduled_task *store_tasks_of(struct bench *b, struct arena *a, struct jmh_job job,
                                                       enum api_schedule_status status, uint32_t n)
{
    return jmh_store_tasks(&b->d, a, &(struct jmh_tasks){ .config = jmh_config(a, &job), .status = status, .n = n });
}

/* ---------------- changes ---------------- */

static void create_job(struct bench *b, uint32_t number, uint32_t tasks)
{
    struct arena a = { 0 };
    struct api_task_config *config = jmh_config(&a, &(struct jmh_job){ .name = arena_strf(&a, "iter_%u", number).p });
    struct api_job_configuration job = { .key = config->job,
                                         .owner = config->owner,
                                         .task_config = config,
                                         .has_instance_count = true,
                                         .instance_count = (int32_t)tasks };
    direct_call(&b->d, "createJob", &(struct api_create_job_args){ .description = &job });
    arena_release(&a);
}

/* As many jobs for the warm-up as for the measurement. All of them stay. */
static void insert_pending_tasks(struct bench *b, struct stopwatch *w, uint32_t tasks)
{
    begin(b);
    direct_lead(&b->d);
    for (uint32_t i = 0; i < INSERTED_JOBS; i++) create_job(b, i, tasks);
    stopwatch_start(w);
    for (uint32_t i = 0; i < INSERTED_JOBS; i++) create_job(b, INSERTED_JOBS + i, tasks);
    stopwatch_stop(w, INSERTED_JOBS);
    jmh_require(store_task_count(sched_store(b->d.s)) == UINT64_C(2) * INSERTED_JOBS * tasks, "all tasks are stored");
    direct_end(&b->d);
}

static void delete_tasks(struct bench *b, struct stopwatch *w, uint32_t tasks)
{
    while (w->ns < SECOND_NS / 2) {
        struct arena a = { 0 };
        begin(b);
        const struct api_scheduled_task *v =
            store_tasks_of(b, &a, (struct jmh_job){ 0 }, API_SCHEDULE_STATUS_FINISHED, tasks);
        direct_lead(&b->d);
        struct api_task_query query = { .has_task_ids = true,
                                        .n_task_ids = tasks,
                                        .task_ids = ARENA_ARRAY(&a, struct str, tasks) };
        for (uint32_t i = 0; i < tasks; i++) query.task_ids[i] = v[i].assigned_task->task_id;

        stopwatch_start(w);
        direct_call(&b->d, "pruneTasks", &(struct api_prune_tasks_args){ .query = &query });
        stopwatch_stop(w, 1);
        jmh_require(!store_task_count(sched_store(b->d.s)), "all tasks are deleted");
        direct_end(&b->d);
        arena_release(&a);
    }
}

/* ---------------- reads ---------------- */

static void count_tasks(struct direct *d, struct sched_update *u, const struct api_response *r)
{
    (void)r;
    answer_tasks_prepare(&u->answer, &u->arena); /* what a large read leaves to the thread pool */
    jmh_require(u->answer.n == ((struct bench *)d)->expected, "the tasks are listed");
}

/* One at a time, as for the encoder of a large response. */
static void convert_tasks(struct direct *d, struct sched_update *u, const struct api_response *r)
{
    count_tasks(d, u, r);
    struct tlazy_list tasks = answer_tasks_lazy(&u->answer);
    for (uint32_t i = 0; i < tasks.n; i++) {
        struct arena a = { 0 };
        tasks.element(tasks.source, i, &a);
        arena_release(&a);
    }
}

static void count_roles(struct direct *d, struct sched_update *u, const struct api_response *r)
{
    answer_tasks_complete(&u->answer, &u->arena);
    jmh_require(r->result->role_summary_result->n_summaries == ((struct bench *)d)->expected, "all roles are listed");
}

static void call(void *arg)
{
    struct bench *b = arg;
    direct_call(&b->d, b->method, b->args);
}

static void repeat_call(struct bench *b, struct stopwatch *w, const char *method, const void *args)
{
    b->method = method;
    b->args = args;
    direct_lead(&b->d);
    stopwatch_repeat(w, 1, call, b);
    direct_end(&b->d);
}

static void fetch(struct bench *b, struct stopwatch *w, uint32_t tasks, struct api_task_query *query)
{
    struct arena a = { 0 };
    begin(b);
    store_tasks_of(b, &a, (struct jmh_job){ 0 }, API_SCHEDULE_STATUS_PENDING, tasks);
    arena_release(&a);
    b->d.on_response = count_tasks;
    repeat_call(b, w, "getTasksStatus", &(struct api_get_tasks_status_args){ .query = query });
}

static void fetch_all(struct bench *b, struct stopwatch *w, uint32_t tasks)
{
    b->expected = tasks;
    fetch(b, w, tasks, &(struct api_task_query){ 0 });
}

static void indexed_fetch_and_filter(struct bench *b, struct stopwatch *w, uint32_t tasks)
{
    struct api_job_key job = { .role = STR("jmh"), .environment = STR("dev"), .name = STR("benchmark") };
    int32_t instance = 0;
    b->expected = 1;
    fetch(b, w, tasks,
          &(struct api_task_query){ .has_job_keys = true,
                                    .n_job_keys = 1,
                                    .job_keys = &job,
                                    .has_instance_ids = true,
                                    .n_instance_ids = 1,
                                    .instance_ids = &instance });
}

/* Each role has one job in each environment, with as many finished tasks as running ones. */
static void store_roles(struct bench *b, uint32_t roles)
{
    begin(b);
    for (uint32_t i = 0; i < roles * ENVIRONMENTS; i++) {
        struct arena a = { 0 };
        struct jmh_job job = { .role = arena_strf(&a, "role%u", i / ENVIRONMENTS).p,
                               .environment = arena_strf(&a, "env%u", i % ENVIRONMENTS).p,
                               .name = "job0" };
        store_tasks_of(b, &a, job, API_SCHEDULE_STATUS_RUNNING, INSTANCES);
        store_tasks_of(b, &a, job, API_SCHEDULE_STATUS_FINISHED, INSTANCES);
        arena_release(&a);
    }
}

static void get_role_summary(struct bench *b, struct stopwatch *w, uint32_t roles)
{
    store_roles(b, roles);
    b->expected = roles;
    b->d.on_response = count_roles;
    repeat_call(b, w, "getRoleSummary", &(struct api_get_role_summary_args){ 0 });
}

static void get_all_tasks(struct bench *b, struct stopwatch *w, uint32_t roles)
{
    store_roles(b, roles);
    b->expected = roles * ENVIRONMENTS * 2 * INSTANCES;
    b->d.on_response = convert_tasks;
    struct api_task_query all = { 0 };
    repeat_call(b, w, "getTasksStatus", &(struct api_get_tasks_status_args){ .query = &all });
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(struct bench *b, struct stopwatch *w, uint32_t size);
    } benchmarks[] = {
        { "InsertPendingTasks", insert_pending_tasks },
        { "DeleteTasks", delete_tasks },
        { "FetchAll", fetch_all },
        { "IndexedFetchAndFilter", indexed_fetch_and_filter },
        { "GetRoleSummary", get_role_summary },
        { "GetAllTasks", get_all_tasks },
    };
    for (size_t i = 0; argc == 3 && i < sizeof(benchmarks) / sizeof(*benchmarks); i++) {
        if (strcmp(benchmarks[i].name, argv[1]) != 0) continue;
        struct bench b = { 0 };
        struct stopwatch w = { 0 };
        benchmarks[i].run(&b, &w, (uint32_t)strtoul(argv[2], NULL, 10));
        stopwatch_print(&w);
        return 0;
    }
    fprintf(stderr, "usage: bench_calls BENCHMARK SIZE\n");
    return 2;
}
