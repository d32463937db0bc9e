#include "mesos/task_info.h"

#include "mesos/command.h"
#include "mesos/container.h"
#include "mesos/image_labels.h"
#include "mesos/locked_agent.h"
#include "mesos/process.h"
#include "mesos/proto.h"
#include "mesos/task_names.h"

#include "core/base/err.h"
#include "core/launch/transfer_task.h"
#include "core/launch/wall.h"
#include "core/store/task.h"

#include <arpa/inet.h>
#include <assert.h>

struct builder {
    const struct task *task;
    const struct api_task_config *config;
    const Mesos__Offer *offer;
    const struct task_info_config *c;
    struct arena *a;
    Mesos__TaskInfo *info;
    const struct launch_plan *plan;
};

/* ---------------- resources ---------------- */

static Mesos__Value__Ranges *carve_ranges(const struct carve *c, struct arena *a)
{
    Mesos__Value__Ranges *m = proto_new(&mesos__value__ranges__descriptor, a);
    m->range = ARENA_ARRAY(a, Mesos__Value__Range *, c->n_ranges);
    for (uint32_t i = 0; i < c->n_ranges; i++) {
        Mesos__Value__Range *r = proto_new(&mesos__value__range__descriptor, a);
        r->begin = c->ranges[i].begin;
        r->end = c->ranges[i].end;
        m->range[m->n_range++] = r;
    }
    return m;
}

Mesos__Resource *carve_resource(const Mesos__Resource *whole, const struct carve *c, struct arena *a)
{
    Mesos__Resource *r = ARENA_NEW(a, Mesos__Resource);
    *r = *whole;
    if (c->kind == RES_PORTS) {
        r->ranges = carve_ranges(c, a);
    } else {
        r->scalar = proto_new(&mesos__value__scalar__descriptor, a);
        r->scalar->value = (double)c->amount / 1000;
    }
    if (c->revocable && !r->revocable) r->revocable = proto_new(&mesos__resource__revocable_info__descriptor, a);
    return r;
}

static int carve_all(const struct builder *b, const struct carve *v, uint32_t n, size_t *ret_n, Mesos__Resource ***ret)
{
    Mesos__Resource **out = ARENA_ARRAY(b->a, Mesos__Resource *, n);
    for (uint32_t i = 0; i < n; i++) {
        if (v[i].index >= b->offer->n_resources) return ERR_INVALID;
        out[i] = carve_resource(b->offer->resources[v[i].index], &v[i], b->a);
    }
    *ret = out;
    *ret_n = n;
    return 0;
}

/* ---------------- labels, discovery ---------------- */

static Mesos__Label *label(struct str key, struct str value, struct arena *a)
{
    Mesos__Label *l = proto_new(&mesos__label__descriptor, a);
    l->key = proto_str(key, a);
    l->value = proto_str(value, a);
    return l;
}

static Mesos__Labels *labels_new(size_t n, struct arena *a)
{
    Mesos__Labels *m = proto_new(&mesos__labels__descriptor, a);
    m->labels = ARENA_ARRAY(a, Mesos__Label *, n);
    return m;
}

static struct str scratch_text(const struct launch_plan *plan, struct arena *a)
{
    struct buf text = { 0 };
    for (uint32_t i = 0; i < plan->n_scratch; i++) buf_addf(&text, "%s%.*s", i ? "," : "", STR_ARG(plan->scratch[i]));
    return buf_take(&text, a);
}

static void set_labels(struct builder *b, const struct launch_task *lt)
{
    const struct api_task_config *c = b->config;
    Mesos__Labels *m = labels_new(5 + c->n_metadata, b->a);
    m->labels[m->n_labels++] = label(STR("org.apache.aurora.tier"), lt->tier, b->a);

    /* The images of releases that fail before they come to a job must not displace those that the job has run. */
    if (lt->is_released) {
        const char *suffix = str_has_prefix(b->task->id, PROBE_TASK_PREFIX) ? "/probe" : "";
        m->labels[m->n_labels++] =
            label(STR(LABEL_KEEPS_IMAGES), arena_strf(b->a, "%s%s", b->info->name, suffix), b->a);
    }
    if (lt->image.id.p) m->labels[m->n_labels++] = label(STR(LABEL_IMAGE_ID), lt->image.id, b->a);
    if (lt->pull == PULL_NEVER) m->labels[m->n_labels++] = label(STR(LABEL_NEVER_PULLS), STR("true"), b->a);
    if (b->plan->n_scratch) m->labels[m->n_labels++] = label(STR(LABEL_SCRATCH), scratch_text(b->plan, b->a), b->a);
    for (uint32_t i = 0; i < c->n_metadata; i++) {
        struct str key = arena_strf(b->a, "org.apache.aurora.metadata.%.*s", STR_ARG(c->metadata[i].key));
        m->labels[m->n_labels++] = label(key, c->metadata[i].value, b->a);
    }
    b->info->labels = m;
}

static Mesos__Ports *discovery_ports(const struct task *t, const struct api_command_task *c, struct arena *a)
{
    Mesos__Ports *m = proto_new(&mesos__ports__descriptor, a);
    m->ports = ARENA_ARRAY(a, Mesos__Port *, t->n_ports);
    for (uint32_t i = 0; i < t->n_ports; i++) {
        Mesos__Port *p = proto_new(&mesos__port__descriptor, a);
        p->number = (uint32_t)t->ports[i].port;
        p->name = proto_str(t->ports[i].name, a);
        const struct api_port_details *details = command_task_port_details(c, t->ports[i].name);
        p->protocol = proto_str(details && str_eq(details->protocol, STR("udp")) ? STR("UDP") : STR("TCP"), a);
        m->ports[m->n_ports++] = p;
    }
    return m;
}

static void set_discovery(struct builder *b)
{
    const struct api_job_key *job = b->config->job;
    Mesos__DiscoveryInfo *m = proto_new(&mesos__discovery_info__descriptor, b->a);
    m->visibility = MESOS__DISCOVERY_INFO__VISIBILITY__CLUSTER;
    struct str name =
        arena_strf(b->a, "%.*s.%.*s.%.*s", STR_ARG(job->name), STR_ARG(job->environment), STR_ARG(job->role));
    m->name = proto_str(name, b->a);
    m->environment = proto_str(job->environment, b->a);
    m->location = proto_str(b->c->cluster_name, b->a);
    if (b->task->n_ports) m->ports = discovery_ports(b->task, launch_command(b->plan), b->a);
    b->info->discovery = m;
}

/* ---------------- what runs ---------------- */

static Mesos__CommandInfo__URI *uri_of_job(const struct builder *b, const struct executor *x, uint32_t index)
{
    const struct api_mesos_fetcher_uri *from = &b->config->mesos_fetcher_uris[index];
    struct launch_fetch fetch = launch_fetch(b->plan, &x->policy, index);
    bool script_needs_it = fetch.sha256.p || fetch.unpacker == UNPACK_BY_SCRIPT;

    Mesos__CommandInfo__URI *u = proto_new(&mesos__command_info__uri__descriptor, b->a);
    u->value = proto_str(from->value, b->a);
    u->has_executable = u->has_extract = u->has_cache = true;
    u->executable = false;
    u->extract = fetch.unpacker == UNPACK_BY_MESOS;
    u->cache = from->cache;
    u->output_file = proto_str(script_needs_it ? fetch.name : from->output_file, b->a);
    return u;
}

/* A copy of base with the URIs of the task appended. */
static Mesos__CommandInfo *command_with_uris(const Mesos__CommandInfo *base, const struct executor *x,
                                             const struct builder *b)
{
    Mesos__CommandInfo *m = proto_new(&mesos__command_info__descriptor, b->a);
    if (base) *m = *base;
    Mesos__CommandInfo__URI **own = m->uris;
    m->uris = ARENA_ARRAY(b->a, Mesos__CommandInfo__URI *, m->n_uris + b->config->n_mesos_fetcher_uris + 2);
    for (size_t i = 0; i < m->n_uris; i++) m->uris[i] = own[i];

    /* The secrets come first, so that their URL is used up at once. The files come last, and replace those of an
     * archive. */
    if (task_downloads_secrets(b->task))
        m->uris[m->n_uris++] = task_files_uri(b->c->files, b->task, ARCHIVE_OF_SECRETS, b->a);
    for (uint32_t i = 0; i < b->config->n_mesos_fetcher_uris; i++) m->uris[m->n_uris++] = uri_of_job(b, x, i);
    if (b->plan->n_files) m->uris[m->n_uris++] = task_files_uri(b->c->files, b->task, ARCHIVE_OF_FILES, b->a);
    return m;
}

/* Thermos and custom executors read the AssignedTask, in the form in which it is stored. */
static ProtobufCBinaryData assigned_task(const struct builder *b)
{
    struct api_scheduled_task st = { 0 };
    task_to_api(b->task, &st, b->a);

    /* The executor's data is not copied: it has only one form, and may be large. */
    struct api_task_config rest = *b->config;
    rest.executor_config = NULL;
    struct api_assigned_task *at = st.assigned_task;
    at->task = thrift_clone(&api_task_config_desc, &rest, b->a);
    thrift_normalize(&api_assigned_task_desc, at, b->a);
    at->task->executor_config = b->config->executor_config;

    struct buf out = { 0 };
    (void)buf_reserve(&out, task_bytes(b->task));
    int err = tbinary_write(&out, &api_assigned_task_desc, at);
    assert(!err); /* the log has already written it */
    ProtobufCBinaryData data = { out.len, arena_alloc_unset(b->a, out.len) };
    memcpy(data.data, out.data, out.len);
    buf_release(&out);
    return data;
}

static void set_executor(struct builder *b, const struct executor *x, Mesos__Resource **resources, size_t n)
{
    const struct api_job_key *job = b->config->job;
    Mesos__ExecutorInfo *m = ARENA_NEW(b->a, Mesos__ExecutorInfo);
    *m = *x->info;
    m->executor_id = proto_new(&mesos__executor_id__descriptor, b->a);
    m->executor_id->value =
        proto_str(arena_strf(b->a, "%.*s%.*s", STR_ARG(x->task_prefix), STR_ARG(b->task->id)), b->a);
    struct str source = arena_strf(b->a, "%.*s.%.*s.%.*s.%d", STR_ARG(job->role), STR_ARG(job->environment),
                                   STR_ARG(job->name), b->task->instance_id);
    m->source = proto_str(source, b->a);
    m->labels = labels_new(1, b->a);
    m->labels->labels[m->labels->n_labels++] = label(STR("source"), source, b->a);
    m->command = command_with_uris(x->info->command, x, b);
    m->resources = resources;
    m->n_resources = n;
    Mesos__ContainerInfo *container = container_for_executor(b->config->container, x, b->a);
    if (container) m->container = container;
    b->info->executor = m;
    b->info->has_data = true;
    b->info->data = assigned_task(b);
}

static void add_limit(Mesos__TaskInfo *info, struct str name, double amount, struct arena *a)
{
    Mesos__TaskInfo__Limit *l = info->limits[info->n_limits++] = proto_new(&mesos__task_info__limit__descriptor, a);
    l->key = proto_str(name, a);
    l->value = proto_new(&mesos__value__scalar__descriptor, a);
    l->value->value = amount;
}

static void set_limits(Mesos__TaskInfo *info, const struct api_resource_limits *limits, struct arena *a)
{
    info->limits = ARENA_ARRAY(a, Mesos__TaskInfo__Limit *, 2);
    if (limits->has_cpus) add_limit(info, STR("cpus"), limits->cpus, a);
    if (limits->has_ram_mb) add_limit(info, STR("mem"), (double)limits->ram_mb, a);
}

/* The network of a group belongs to its executor. */
static void set_container(struct builder *b)
{
    const struct api_command_task *c = launch_command(b->plan);
    b->info->container = container_for_command(b->config->container, b->a);
    if (b->info->container) container_add_mounts(b->info->container, b->plan, b->a);
    if (command_task_maps_ports(c) && b->plan->kind != LAUNCH_GROUP)
        container_map_ports(container_of_task(b->info, b->a), b->task, c, b->c->cni_network, b->a);
}

static void set_main_process(struct builder *b, const struct executor *x, struct secret_list secrets)
{
    const struct api_command_task *c = launch_command(b->plan);
    set_container(b);
    if (c->n_storage) container_add_storage(container_of_task(b->info, b->a), b->plan, x->policy.shared_storage, b->a);
    struct process process = { b->task, b->plan, &b->plan->processes[0], &x->policy, secrets, b->c->scripts };
    process_describe(b->info, &process, b->a);
    if (c->limits) set_limits(b->info, c->limits, b->a);
    b->info->command = command_with_uris(b->info->command, x, b);
}

/* Why this scheduler cannot start a job that it or another release has stored, or NULL. */
static const char *why_unsupported(const struct builder *b, const struct executor *x)
{
    if ((b->plan->n_files || task_downloads_secrets(b->task)) && !b->c->files.key.p)
        return "The scheduler has no key for files.";
    return launch_problem(b->plan, &x->policy, b->a);
}

/* The Docker image defines what to run. */
static void set_image_command(struct builder *b)
{
    b->info->command = proto_new(&mesos__command_info__descriptor, b->a);
    b->info->command->has_shell = true;
    b->info->command->shell = false;
    b->info->command->environment = command_port_environment(b->task, b->a);
    b->info->container = container_for_command(b->config->container, b->a);
    process_choose_docker_signal(b->info->container, b->plan, b->a);
}

static int set_what_runs(struct builder *b, const struct launch_task *lt, const char **ret_why)
{
    if (b->plan->kind == LAUNCH_BARE_DOCKER) {
        set_image_command(b);
        return 0;
    }

    const struct api_executor_config *ec = b->config->executor_config;
    *ret_why = "the task has neither an executor nor a Docker image";
    if (!ec) return ERR_INVALID;
    const struct executor *x = executors_find(b->c->executors, ec->name);
    *ret_why = "the executor of the task is not configured";
    if (!x) return ERR_INVALID;
    *ret_why = why_unsupported(b, x);
    if (*ret_why) return ERR_UNSUPPORTED;

    if (launch_runs_command(b->plan)) {
        set_main_process(b, x, lt->secrets);
        return 0;
    }
    Mesos__Resource **resources;
    size_t n;
    *ret_why = "a resource of the executor is not in the offer";
    int err = carve_all(b, lt->executor_resources, lt->n_executor_resources, &n, &resources);
    if (!err) set_executor(b, x, resources, n);
    return err;
}

static void set_identity(struct builder *b)
{
    const struct api_job_key *job = b->config->job;
    b->info->name = proto_str(
        arena_strf(b->a, "%.*s/%.*s/%.*s", STR_ARG(job->role), STR_ARG(job->environment), STR_ARG(job->name)), b->a);
    b->info->task_id = proto_new(&mesos__task_id__descriptor, b->a);
    b->info->task_id->value = proto_str(b->task->id, b->a);
    b->info->slave_id = b->offer->slave_id;
}

/* Gives a container the MAC address by which the machine knows its job. Returns why that is impossible, or NULL. */
static const char *put_behind_wall(struct builder *b, struct str job_address)
{
    if (!job_address.p || !launch_gets_wall_mac(b->plan->task) || str_has_prefix(b->task->id, LOADER_TASK_PREFIX))
        return NULL;
    uint8_t address[4];
    if (inet_pton(AF_INET, job_address.p, address) != 1)
        return "The environments are closed, and the job has no address yet. See 'aurora status'.";

    /* Without container ports, it would share the network of the host. */
    const struct api_command_task *c = launch_command(b->plan);
    if (!command_task_maps_ports(c)) container_map_ports(b->info->container, b->task, c, b->c->cni_network, b->a);

    unsigned tag = wall_tag_of(b->task->id);
    struct str mac =
        arena_strf(b->a, WALL_MAC_PREFIX "%02x:%02x:%02x:%02x", address[2], address[3], tag >> 8, tag & 0xff);
    container_add_parameter(b->info->container, STR("mac-address"), mac, b->a);
    return NULL;
}

static void set_image(struct builder *b, const struct launch_task *lt)
{
    /* With an executor, the container is that of the executor. */
    Mesos__ContainerInfo *m = b->info->container;
    if (!m && b->info->executor) m = b->info->executor->container;
    if (!m) return;

    if (m->docker && lt->image.reference.p) {
        m->docker->image = proto_str(lt->image.reference, b->a);
        m->docker->force_pull_image = false;
    } else if (lt->pull == PULL_ALWAYS && b->info->container) {
        container_pull_always(m);
    }
}

static void set_network(struct builder *b)
{
    if (!str_has_prefix(b->task->id, LOADER_TASK_PREFIX)) {
        task_names_add(b->info, b->plan, b->offer, b->c->dns_domain, b->a);
        if (b->c->populate_discovery_info) set_discovery(b);
        return;
    }

    /* No client may reach a database while its dump is loaded. */
    if (!b->plan->in_docker) return;
    b->info->container->docker->has_network = true;
    b->info->container->docker->network = MESOS__CONTAINER_INFO__DOCKER_INFO__NETWORK__NONE;
}

int task_info_build(const struct launch_task *lt, const Mesos__Offer *offer, const struct task_info_config *c,
                    struct arena *a, Mesos__TaskInfo **ret, const char **ret_why)
{
    const struct task *t = lt->task;
    struct builder b = { .task = t, .config = t->config->api, .offer = offer, .c = c, .a = a };
    b.plan = lt->plan ? lt->plan : config_plan(t->config);
    assert(b.config->job != NULL);
    b.info = proto_new(&mesos__task_info__descriptor, a);
    *ret_why = "the task has no tier";
    if (!lt->tier.p) return ERR_INVALID;
    set_identity(&b);
    set_labels(&b, lt);
    *ret_why = "a resource of the task is not in the offer";
    int err = carve_all(&b, lt->task_resources, lt->n_task_resources, &b.info->n_resources, &b.info->resources);
    if (!err) err = set_what_runs(&b, lt, ret_why);
    if (err) return err;
    set_image(&b, lt);
    *ret_why = locked_agent_adapt(b.info, b.plan, offer, a);
    if (!*ret_why) *ret_why = put_behind_wall(&b, lt->wall_address);
    if (*ret_why) return ERR_UNSUPPORTED;
    set_network(&b);
    *ret = b.info;
    return 0;
}
