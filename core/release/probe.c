/* A probe asks an agent for an image by starting it, as a job's launch would: with its login and its pull. The
 * container has no network, files or variables, and runs `true` in place of the image's program. */
#include "core/release/release_impl.h"

#include "core/base/uuid.h"
#include "core/launch/transfer_task.h"
#include "core/placement/probe_tasks.h"
#include "core/store/new_tasks.h"
#include "core/tasks/downloads.h"
#include "core/tasks/launch_failures.h"
#include "core/tasks/status.h"
#include "core/thrift/job_options.h"

#include <assert.h>

enum {
    PROBE_RAM_MB = 32,
    LAUNCH_MS = 10 * 1000,    /* after which no agent is taken to have room for it */
    PULL_MS = 30 * 60 * 1000, /* from its launch */
    FAILURE_BYTES = 1024,
};

static struct config *probe_config(struct sched *s, const struct api_task_config *job, struct str image, bool pulls)
{
    struct arena *a = &s->step.scratch;
    struct str program = STR("true");
    struct api_command_task command = { .registry = launch_command(launch_plan_make(job, a))->registry,
                                        .pull = pulls ? STR("always") : (struct str){ 0 },
                                        .n_entrypoint = 1 };
    THRIFT_SET(&command, entrypoint, &program);
    struct buf json = { 0 };
    json_write(&json, &api_command_task_desc, &command, JSON_PLAIN);
    struct api_executor_config executor = { .name = COMMAND_EXECUTOR_V2, .data = str_c(buf_cstr(&json)) };

    struct api_resource resources[] = { { .has_num_cpus = true, .num_cpus = 0.01 },
                                        { .has_ram_mb = true, .ram_mb = PROBE_RAM_MB } };
    struct api_docker_container docker = { .image = image };
    struct api_task_config task = { .job = job->job,
                                    .owner = job->owner,
                                    .tier = job->tier,
                                    .has_resources = true,
                                    .resources = resources,
                                    .n_resources = sizeof(resources) / sizeof(*resources),
                                    .executor_config = &executor,
                                    .container = &(struct api_container){ .docker = &docker } };

    /* This chooses the account that owns the sandbox, which the role may lack. */
    struct api_metadata owner = { STR(OPTION_DOCKER_OWNER), task_option(job, OPTION_DOCKER_OWNER) };
    THRIFT_SET(&task, metadata, &owner);
    task.n_metadata = owner.value.p != NULL;

    struct config *config = store_intern_config(s->store, &task);
    buf_release(&json);
    return config;
}

static void end_probe(struct probe *p, enum probe_state state, struct str failure)
{
    assert(state >= PROBE_UNANSWERED);
    p->state = state;
    p->failure = arena_str(&p->arena, utf8_cut(failure, FAILURE_BYTES));
}

static void on_secrets(struct sched *s, struct secret_request *r, const struct secret_read *result)
{
    struct probe *p = container_of(r, struct probe, request);
    (void)s;
    if (result->error.p) {
        end_probe(p, PROBE_MISSING, result->error);
        return;
    }
    p->secrets = secret_list_copy(result->secrets, &p->secrets_arena);
    p->state = PROBE_PLACING;
}

void probe_begin(struct sched *s, struct probe *p, const struct api_task_config *job, struct str image, bool pulls)
{
    assert(p->state == PROBE_IDLE);
    p->sched = s;
    p->began_ms = s->mono_ms;
    p->config = probe_config(s, job, image, pulls);
    if (!p->config || download_obstacle(s, p->config, 0, &s->step.scratch).p) {
        p->state = PROBE_UNANSWERED;
        return;
    }

    p->state = config_plan(p->config)->secrets.n ? PROBE_READING : PROBE_PLACING;
    p->request = (struct secret_request){ .task = p->config->api, .done = on_secrets };
    if (p->state == PROBE_READING) secrets_request(s, &p->request);
}

static void launch(struct sched *s, struct operation *op, struct probe *p)
{
    const struct offer *o = probe_find_offer(s, p->config);
    if (!o) return;

    char id[UUID_SIZE];
    uuid_random(id, &s->rng);
    struct api_assigned_task assigned = { .task_id = arena_strf(&s->step.scratch, PROBE_TASK_PREFIX "%s", id),
                                          .slave_id = o->agent_id,
                                          .slave_host = o->hostname };
    struct api_scheduled_task api = { .assigned_task = &assigned, .status = API_SCHEDULE_STATUS_ASSIGNED };
    op->fetching_task = p->task = new_task_unstored(s->store, &api, p->config);
    p->state = PROBE_RUNNING;
    p->began_ms = s->mono_ms;

    download_store_key(s);
    probe_launch(s, op, p->task, p->secrets);
    download_open(s, p->task->id);
    p->secrets = (struct secret_list){ 0 };
    arena_release(&p->secrets_arena);
}

bool probe_advance(struct sched *s, struct operation *op, struct probe *p)
{
    assert(p->state != PROBE_IDLE);
    if (p->state == PROBE_PLACING && s->connected) launch(s, op, p);

    int64_t waited_ms = s->mono_ms - p->began_ms;
    if (p->state < PROBE_RUNNING && waited_ms > LAUNCH_MS) p->state = PROBE_UNANSWERED;
    if (p->state == PROBE_RUNNING && waited_ms > PULL_MS)
        end_probe(p, PROBE_MISSING, STR("The pull has not ended within 30 minutes."));
    return p->state >= PROBE_UNANSWERED;
}

void probe_on_status(struct probe *p, const struct status_update *u)
{
    if (p->state != PROBE_RUNNING || !str_eq(u->task_id, p->task->id)) return;
    if (*u->image_id) p->image_id = arena_str(&p->arena, str_c(u->image_id));
    if (!status_update_is_final(u)) return;

    /* The image is there even if its container fails, as one without `true` does. */
    if (launch_failed_to_pull(u))
        end_probe(p, PROBE_MISSING, u->message);
    else
        p->state = p->image_id.p ? PROBE_FOUND : PROBE_UNANSWERED;
}

void probe_release(struct operation *op, struct probe *p)
{
    if (p->sched) secrets_cancel(p->sched, &p->request);
    op->fetching_task = NULL;
    task_unref(p->task);
    config_unref(p->config);
    arena_release(&p->secrets_arena);
    arena_release(&p->arena);
    *p = (struct probe){ 0 };
}
