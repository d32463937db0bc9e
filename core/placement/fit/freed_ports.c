#include "core/placement/fit/freed_ports.h"

#include "core/placement/fit/fixed_ports.h"
#include "core/placement/placement_impl.h"
#include "core/store/feature_records.h"
#include "core/thrift/job_key.h"

#include <assert.h>

#define KIND API_RECORD_KIND_FREED_PORT

/* Beyond these numbers, the oldest confirmed port of a host is forgotten. */
enum { KEPT_PER_HOST = 1024, KEPT_IN_ALL = 200 * 1000 };
enum { CLOCK_JITTER_MS = 1000 };

struct freed_port {
    struct map_link by_number; /* first member */
    uint32_t number;
    uint64_t version;
    int64_t freed_ms;
    int64_t begun_ms;       /* of the first task that has had it since the absent agents' version */
    struct api_job_key job; /* points into `bytes` */
    char bytes[];
};

struct freed_host {
    struct map_link by_name; /* first member */
    struct map ports;        /* by ascending version */
    struct map_link in_withholding;
    bool is_withholding;
};

static struct freed_ports *all_of(const struct sched *s)
{
    return &s->placement->freed_ports;
}

static struct freed_host *find_host(const struct sched *s, struct str name)
{
    return (struct freed_host *)map_find(&all_of(s)->hosts, name);
}

/* `host` may be NULL. */
static struct freed_port *find_port(const struct freed_host *host, uint32_t number)
{
    if (!host) return NULL;
    return (struct freed_port *)map_find(&host->ports, (struct str){ (const char *)&number, sizeof(number) });
}

/* ---------------- changes ---------------- */

static void forget_port(struct freed_ports *all, struct freed_host *host, struct freed_port *port)
{
    all->n_ports--;
    map_delete(&host->ports, port);
}

static bool is_known_to_absent_agent(const struct freed_ports *all, const struct freed_port *port)
{
    return all->absent.laggard.len && port->version > all->absent.version && port->begun_ms <= all->absent.informed_ms;
}

static struct freed_host *add_host(struct sched *s, struct str name)
{
    struct freed_host *host = find_host(s, name);
    return host ? host : map_add_new(&all_of(s)->hosts, name, sizeof(*host));
}

static void add_port(struct sched *s, const struct api_freed_port *freed, uint64_t version)
{
    struct freed_ports *all = all_of(s);
    assert(version >= all->newest);
    all->newest = version;

    /* A new leader reads the history of jobs in any order. */
    int64_t freed_ms = freed->freed_ms, begun_ms = freed->begun_ms;
    uint32_t number = (uint32_t)freed->port;
    struct freed_host *host = add_host(s, freed->host);
    struct freed_port *old = find_port(host, number);
    if (old && old->version > all->absent.version) {
        if (begun_ms < old->begun_ms) old->begun_ms = begun_ms;
        begun_ms = old->begun_ms;
    }
    if (old && old->freed_ms > freed_ms) return;
    if (old) forget_port(all, host, old);

    struct freed_port *oldest = (struct freed_port *)host->ports.first;
    bool is_full = map_count(&host->ports) >= KEPT_PER_HOST || all->n_ports >= KEPT_IN_ALL;
    if (is_full && oldest && oldest->version <= all->present.version && !is_known_to_absent_agent(all, oldest))
        forget_port(all, host, oldest);

    const struct api_job_key *job = freed->job;
    struct freed_port *port = xmalloc(sizeof(*port) + job->role.n + job->environment.n + job->name.n + 3);
    *port = (struct freed_port){ .number = number, .version = all->newest, .freed_ms = freed_ms, .begun_ms = begun_ms };
    char *at = port->bytes;
    port->job.role = str_put(&at, job->role);
    port->job.environment = str_put(&at, job->environment);
    port->job.name = str_put(&at, job->name);
    map_add(&host->ports, &port->by_number, (struct str){ (const char *)&port->number, sizeof(port->number) });
    all->n_ports++;
}

void freed_ports_add(struct sched *s, const struct task *t, uint64_t version)
{
    struct api_job_key job = *task_job(t);
    for (uint32_t i = 0; t->slave_host.n && i < t->n_ports; i++) {
        struct api_freed_port freed = { .job = &job,
                                        .host = t->slave_host,
                                        .port = t->ports[i].port,
                                        .begun_ms = t->n_events ? t->events[0].timestamp_ms : 0,
                                        .freed_ms = task_last_event_ms(t) };
        add_port(s, &freed, version);
    }
}

/* ---------------- records ---------------- */

/* NULL: no agent can lead to the port. */
static struct freed_port *find_unconfirmed(const struct sched *s, struct str host, int32_t number)
{
    struct freed_port *port = find_port(find_host(s, host), (uint32_t)number);
    return port && (port->version > all_of(s)->present.version || is_known_to_absent_agent(all_of(s), port)) ? port
                                                                                                             : NULL;
}

void freed_ports_outlast_task(struct sched *s, const struct task *t)
{
    for (uint32_t i = 0; i < t->n_ports; i++) {
        struct freed_port *port = find_unconfirmed(s, t->slave_host, t->ports[i].port);
        if (!port) continue;

        struct api_freed_port freed = { .job = &port->job, .host = t->slave_host };
        THRIFT_SET(&freed, port, t->ports[i].port);
        THRIFT_SET(&freed, begun_ms, port->begun_ms);
        THRIFT_SET(&freed, freed_ms, port->freed_ms);
        struct str key = arena_strf(&s->step.scratch, "%.*s:%u", STR_ARG(t->slave_host), port->number);
        step_save_record(&s->step, &(struct api_feature_record){ .kind = KIND, .key = key, .freed_port = &freed });
    }
}

static bool is_valid(const struct api_freed_port *freed)
{
    return freed && job_key_valid(freed->job) && freed->host.n;
}

void freed_ports_load(struct sched *s, uint64_t version)
{
    for (const struct api_feature_record *r = NULL; (r = store_next_record(s->store, KIND, r));)
        if (is_valid(r->freed_port)) add_port(s, r->freed_port, version);
}

static void remove_confirmed_records(struct sched *s)
{
    const struct api_feature_record *r = store_next_record(s->store, KIND, NULL), *next;
    for (; r && step_has_capacity(&s->step); r = next) {
        next = store_next_record(s->store, KIND, r);
        if (!is_valid(r->freed_port) || !find_unconfirmed(s, r->freed_port->host, r->freed_port->port))
            step_remove_record(&s->step, KIND, arena_str(&s->step.scratch, r->key));
    }
}

/* ---------------- confirmations ---------------- */

/* Returns whether that may release a port. */
static bool take_confirmation(struct confirmation *own, const struct confirmation *given)
{
    bool has_advanced = given->version > own->version || given->informed_ms < own->informed_ms - CLOCK_JITTER_MS;
    own->version = given->version;
    own->informed_ms = given->informed_ms;
    buf_reset(&own->laggard);
    if (given->laggard.len) buf_add(&own->laggard, given->laggard.data, given->laggard.len);
    return has_advanced;
}

void freed_ports_confirm(struct sched *s, const struct confirmation *present, const struct confirmation *absent)
{
    /* An agent that returns with old rules withholds the ports again that no task has taken meanwhile. */
    struct freed_ports *all = all_of(s);
    bool has_advanced = take_confirmation(&all->present, present);
    has_advanced |= take_confirmation(&all->absent, absent);
    remove_confirmed_records(s);
    for (uint32_t n = has_advanced ? map_count(&all->withholding) : 0; n; n--) {
        struct freed_host *host = container_of(all->withholding.first, struct freed_host, in_withholding);
        map_remove(&all->withholding, &host->in_withholding);
        host->is_withholding = false;

        const struct api_host_attributes *stored = store_host(s->store, host->by_name.key);
        if (!stored) continue;
        offers_renew(s, stored->slave_id);
        wakeups_on_host(s, stored->host);
        holds_wake(s, stored->host, HOST_CHANGED);
    }
}

bool freed_ports_await_confirmation(const struct sched *s)
{
    return all_of(s)->newest > all_of(s)->present.version;
}

void freed_ports_release(struct sched *s)
{
    struct freed_ports *all = all_of(s);
    map_clear(&all->withholding);
    for (struct map_link *l = all->hosts.first; l; l = l->next) map_delete_all(&((struct freed_host *)l)->ports);
    map_delete_all(&all->hosts);
    buf_release(&all->present.laggard);
    buf_release(&all->absent.laggard);
}

/* ---------------- questions ---------------- */

int64_t port_freed_ms(const struct sched *s, struct str host, uint32_t port)
{
    const struct freed_port *found = find_port(find_host(s, host), port);
    return found ? found->freed_ms : 0;
}

static bool note_withholding(struct freed_ports *all, struct freed_host *host)
{
    if (!host->is_withholding) map_add(&all->withholding, &host->in_withholding, host->by_name.key);
    host->is_withholding = true;
    return true;
}

static bool withholds(struct freed_ports *all, struct freed_host *host, const struct freed_port *port,
                      const struct api_job_key *job)
{
    if (!port || port->version <= all->present.version || job_key_eq(&port->job, job)) return false;
    return note_withholding(all, host);
}

bool port_is_withheld(const struct sched *s, struct str host, uint32_t port, const struct api_job_key *job)
{
    struct freed_host *found = find_host(s, host);
    return withholds(all_of(s), found, find_port(found, port), job);
}

uint32_t ports_withheld(const struct sched *s, const struct held_offer *o, const struct api_job_key *job)
{
    struct freed_host *host = o && freed_ports_await_confirmation(s) ? find_host(s, o->offer.hostname) : NULL;
    uint32_t n = 0;
    for (const struct map_link *l = host ? host->ports.last : NULL; l; l = l->prev) {
        const struct freed_port *port = (const struct freed_port *)l;
        if (port->version <= all_of(s)->present.version) break;
        n += offer_has_port(o, port->number) && withholds(all_of(s), host, port, job);
    }
    return n;
}

bool port_awaits_absent_agent(const struct sched *s, struct str host, uint32_t port, const struct api_job_key *job)
{
    struct freed_ports *all = all_of(s);
    struct freed_host *found = find_host(s, host);
    const struct freed_port *freed = find_port(found, port);
    if (!freed || !is_known_to_absent_agent(all, freed)) return false;
    if (job_keys_share_environment(&freed->job, job)) return false;
    return note_withholding(all, found);
}

struct str freed_ports_absent_laggard(const struct sched *s)
{
    return str_c(buf_cstr(&all_of(s)->absent.laggard));
}

struct str freed_ports_laggard(const struct sched *s)
{
    return str_c(buf_cstr(&all_of(s)->present.laggard));
}
