/* getAddressState: the feed of the jobs with addresses, and of the machines that follow it. */
#include "core/platform/network/addresses/addresses_impl.h"

#include "core/launch/names.h"
#include "core/store/config_ports.h"
#include "core/store/job_names.h"
#include "core/tasks/availability.h"
#include "core/tasks/brake.h"
#include "core/tasks/status.h"
#include "core/tasks/tasks.h"
#include "core/tasks/unreachable.h"
#include "core/thrift/reported_lost.h"

enum { PAGE_ROWS = 250 }; /* subjects and tasks; only the last job of a page may exceed it */

void addresses_follow_brake(struct sched *s)
{
    if (brake_waiting(s) == s->addresses->n_doubted) return;
    s->addresses->n_doubted = brake_waiting(s);
    feed_reset_callers(&s->addresses->feed);
}

/* ---------------- one job ---------------- */

bool job_keeps_lost_instances(const struct sched *s, const struct job *j)
{
    uint32_t n[2] = { 0 }, looks = 0;
    for (const struct task *t = NULL; brake_waiting(s) && looks++ < LIMIT_DNS_TASKS && (t = store_job_previous(j, t));)
        if (task_runs_healthy(t)) n[task_is_available(s, t)]++;
    return reported_lost_still_serve(n[false], n[true]);
}

struct forwards {
    struct api_address_endpoint *endpoint;
    uint32_t n_mapped; /* the first ones, which are container ports */
};

static void add_forward(struct forwards *f, struct str protocol, int32_t port, int32_t host_port)
{
    /* A container port goes before a host port with the same number. */
    struct api_address_endpoint *e = f->endpoint;
    for (uint32_t i = 0; i < f->n_mapped; i++)
        if (e->ports[i].port == port && str_eq(e->ports[i].protocol, protocol)) return;

    struct api_address_port *p = &e->ports[e->n_ports++];
    p->protocol = protocol;
    THRIFT_SET(p, port, port);
    THRIFT_SET(p, host_port, host_port);
}

static struct str protocol_of(const struct api_port_details *details)
{
    return details && str_eq(details->protocol, STR("udp")) ? STR("udp") : STR("tcp");
}

static struct str other_protocol(struct str protocol)
{
    return str_eq(protocol, STR("tcp")) ? STR("udp") : STR("tcp");
}

/* It has room for three forwards of each port. */
static struct api_address_endpoint endpoint_without_ports(const struct task *t, struct arena *a)
{
    struct api_address_endpoint e = { .host = arena_str(a, t->slave_host) };
    THRIFT_SET(&e, ports, ARENA_ARRAY(a, struct api_address_port, (size_t)3 * t->n_ports));
    return e;
}

static void add_container_ports(struct forwards *f, const struct task *t)
{
    for (const struct assigned_port *p = t->ports; p < t->ports + t->n_ports; p++) {
        const struct api_port_details *details = config_port_details(t->config, p->name);
        if (details && details->container) add_forward(f, protocol_of(details), details->container, p->port);
    }
    f->n_mapped = f->endpoint->n_ports;
}

static struct api_address_endpoint describe_endpoint(const struct sched *s, const struct task *t, struct arena *a)
{
    struct api_address_endpoint e = endpoint_without_ports(t, a);
    struct forwards f = { .endpoint = &e };
    add_container_ports(&f, t);
    for (const struct assigned_port *p = t->ports; p < t->ports + t->n_ports; p++) {
        const struct api_port_details *details = config_port_details(t->config, p->name);
        if (!details || !details->host) continue;
        add_forward(&f, protocol_of(details), p->port, p->port);

        /* Without a mapping the task has the agent's port for both protocols, whichever its job names. */
        if (!details->container && !wall_confines(s, t))
            add_forward(&f, other_protocol(protocol_of(details)), p->port, p->port);
    }
    return e;
}

static void describe_endpoints(struct command *c, const struct job *j, struct api_addressed_job *out)
{
    bool keeps_lost = job_keeps_lost_instances(c->s, j);
    THRIFT_SET(out, endpoints, ARENA_ARRAY(c->a, struct api_address_endpoint, j->n_tasks - j->n_terminal));
    for (const struct task *t = NULL; (t = store_job_previous(j, t));)
        if (keeps_lost ? task_runs_healthy(t) : task_is_available(c->s, t))
            out->endpoints[out->n_endpoints++] = describe_endpoint(c->s, t, c->a);
    if (out->n_endpoints) return;

    /* An instance that waits for its agent may well run, and is better than none. */
    for (const struct task *t = NULL; (t = store_job_previous(j, t));)
        if (task_keeps_name(t)) out->endpoints[out->n_endpoints++] = describe_endpoint(c->s, t, c->a);
}

/* For both protocols, since a task need not name the one that it uses. Behind the wall, a container's port leads only
 * to that container: Docker binds the named protocol alone, and nothing before the start. */
static void add_host_ports(const struct sched *s, struct forwards *f, const struct task *t)
{
    bool is_mapped = wall_confines(s, t);
    if (is_mapped && !task_has_run(t) && !task_command_runs(t)) THRIFT_SET(f->endpoint, is_unbound, true);
    for (const struct assigned_port *p = t->ports; p < t->ports + t->n_ports; p++) {
        struct str named = protocol_of(config_port_details(t->config, p->name));
        add_forward(f, named, p->port, p->port);
        if (!is_mapped) add_forward(f, other_protocol(named), p->port, p->port);
    }
}

static void describe_loopback_endpoints(struct command *c, const struct job *j, struct api_addressed_job *out)
{
    THRIFT_SET(out, loopback_endpoints, ARENA_ARRAY(c->a, struct api_address_endpoint, j->n_tasks - j->n_terminal));
    for (const struct task *t = NULL; (t = store_job_previous(j, t));) {
        if (!host_is_loopback(t->slave_host)) continue;
        struct forwards f = { .endpoint = &out->loopback_endpoints[out->n_loopback_endpoints++] };
        *f.endpoint = endpoint_without_ports(t, c->a);
        add_host_ports(c->s, &f, t);
    }
}

/* Unset if another job may own the name, which only a scheduler can then decide. */
static struct str certain_dns_name(struct command *c, const struct job *j)
{
    struct str folded = job_key_folded(&j->key, c->a);
    bool is_alone = store_job_named(c->s->store, folded) == j && !store_next_namesake(j);
    if (!is_alone && !str_eq(folded, j->text)) return (struct str){ 0 };
    return launch_valid_dns_name(&j->key, c->s->config.dns_domain, c->a);
}

/* Its address leads to it whether or not it is available, so that the members of a cluster can find each other. */
static void describe_instance(struct command *c, const struct job *j, int32_t instance, struct api_addressed_job *out)
{
    const struct task *t = store_job_instance(j, instance);
    if (!t || !t->n_ports) return;
    THRIFT_SET(out, endpoints, ARENA_NEW(c->a, struct api_address_endpoint));
    struct forwards f = { .endpoint = &out->endpoints[out->n_endpoints++] };
    *f.endpoint = endpoint_without_ports(t, c->a);
    add_container_ports(&f, t);
    add_host_ports(c->s, &f, t);
}

/* Returns the number of tasks that it has looked at. */
static uint32_t describe_job(struct command *c, const struct addressed_job *job, struct api_addressed_job *out)
{
    *out = (struct api_addressed_job){ .job = arena_str(c->a, job->subject.entry.by_name.key) };
    const struct job *j = store_job(c->s->store, job->key);
    if (!j || job->state != ADDRESS_IN_USE) return 0;
    out->address = address_text(job->address, c->a);
    if (job->instance != WHOLE_JOB) {
        describe_instance(c, j, job->instance, out);
        return 0;
    }

    if (job_name_gives_address(c->s, j)) out->name = certain_dns_name(c, j);
    describe_endpoints(c, j, out);
    describe_loopback_endpoints(c, j, out);
    if (c->s->config.closed_environments) wall_describe_job(c, j, out);
    return j->n_tasks - j->n_terminal;
}

/* ---------------- the call ---------------- */

static struct api_address_state *begin_response(struct command *c)
{
    struct api_address_state *state = command_result(c)->address_state = ARENA_NEW(c->a, struct api_address_state);
    state->framework_id = arena_strf(c->a, "%.*s", STR_ARG(store_framework_id(c->s->store)));
    state->cursor = STR("");
    THRIFT_SET(state, is_reset, true);
    THRIFT_SET(state, more, false);
    THRIFT_SET(state, jobs, ARENA_ARRAY(c->a, struct api_addressed_job, PAGE_ROWS));
    THRIFT_SET(state, machines, ARENA_ARRAY(c->a, struct api_addressed_machine, PAGE_ROWS));
    return state;
}

static void respond(struct command *c, struct feed_page *page)
{
    struct api_address_state *state = begin_response(c);
    state->range = arena_str(c->a, c->s->config.job_addresses);
    if (c->s->config.closed_environments) {
        THRIFT_SET(state, is_closed, true);
        state->allowed_host_ports = arena_str(c->a, c->s->config.allowed_host_ports);
    }

    for (uint32_t rows = 0; page->next && rows < PAGE_ROWS; rows++) {
        const struct subject *subject = (const struct subject *)feed_page_take(page);
        if (subject->kind == ADDRESSED_JOB)
            rows += describe_job(c, (const struct addressed_job *)subject, &state->jobs[state->n_jobs++]);
        else
            state->machines[state->n_machines++] = machine_describe(subject, c->a);
    }
    state->is_reset = page->is_reset;
    state->more = page->next != NULL;
    state->cursor = feed_page_cursor(page, c->a);
}

static const struct feed_method address_state = { respond, LIMIT_LONG_COMMANDS / 2 };

void cmd_get_address_state(struct command *c)
{
    const struct api_address_request *request = ((const struct api_get_address_state_args *)c->args)->request;
    struct addresses *all = c->s->addresses;
    if (!command_ready(c)) return;

    /* A response without a range tells the machine to remove its rules. */
    if (!all) {
        (void)begin_response(c);
        return;
    }
    if (!machines_note_call(c, request)) return;
    wall_note_refusals(c->s, request);

    /* An incomplete table would make machines drop jobs. */
    if (!all->is_ready) {
        (void)command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT,
                           "The leader has yet to give all jobs their addresses.");
        return;
    }
    feed_serve(c, &all->feed, &address_state, request->cursor, request->wait_ms);
}
