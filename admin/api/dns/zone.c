#include "admin/api/dns/zone.h"

#include "core/platform/network/addresses/addresses.h"
#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/store/config_ports.h"
#include "core/store/job_names.h"
#include "core/tasks/availability.h"
#include "core/tasks/unreachable.h"

#include <assert.h>
#include <stdlib.h>

enum {
    LABEL_BYTES = 63,
    MAX_NAMESAKES = 16,
    ADDRESS_SLOTS = 2 * LIMIT_DNS_RECORDS,
};

struct dns_zone {
    const struct sched *sched;
    struct dns_hosts *hosts;
    struct str own_host;
    struct zone_record records[LIMIT_DNS_RECORDS];
    struct host_addresses own[LIMIT_DNS_RECORDS]; /* for each record, if it has the address of a job or an instance */

    /* The addresses in `records`, as a hash set. A slot is empty unless it has the number of the present query. */
    uint64_t query;
    struct {
        uint64_t query;
        const struct ip *ip;
    } addresses[ADDRESS_SLOTS];
};

/* The state of one query for a job's records. */
struct search {
    const struct zone_query *q;
    struct str port; /* its folded name; unset: the query is for addresses */
    bool wants_udp;
    bool wants_all;             /* also instances that are not available */
    bool keeps_lost;            /* see serves() */
    bool omits_addressed_tasks; /* since their agents' addresses lead to other jobs too */
    bool wants_own_addresses;   /* those of instances, in place of their agents' */
    uint32_t n_records;
    bool has_instance, has_port, lacks_address;
};

struct dns_zone *dns_zone_new(const struct sched *sched, struct dns_hosts *hosts, struct str own_host)
{
    struct dns_zone *z = xcalloc(1, sizeof(*z));
    z->sched = sched;
    z->hosts = hosts;
    z->own_host = own_host;
    return z;
}

void dns_zone_free(struct dns_zone *z)
{
    free(z);
}

static struct zone_answer without_records(enum zone_verdict verdict)
{
    return (struct zone_answer){ .verdict = verdict };
}

/* ---- instances ---- */

/* A process may look itself up before the scheduler hears that it runs, so this begins with the launch. */
static bool is_on_reachable_agent(const struct task *t)
{
    return status_in(t->status, TASKS_SLAVE_ASSIGNED & ~ST(PARTITIONED));
}

static bool serves(const struct dns_zone *z, const struct search *s, const struct task *t)
{
    if (s->omits_addressed_tasks && names_give_addresses(z->sched, t->config->api)) return false;
    if (task_keeps_name(t)) return true;
    if (s->wants_all) return is_on_reachable_agent(t);
    return s->keeps_lost ? task_runs_healthy(t) : task_is_available(z->sched, t);
}

static bool port_is_udp(const struct config *config, struct str name)
{
    const struct api_port_details *details = config_port_details(config, name);
    return details && str_eq(details->protocol, STR("udp"));
}

static bool folds_to(struct str name, struct str label)
{
    uint32_t i = 0;
    while (i < name.n && i < label.n && name_fold(name.p[i]) == label.p[i]) i++;
    return i == name.n && i == label.n;
}

/* As with jobs, the exact spelling wins. NULL: the task has no such port. */
static const struct assigned_port *find_port(const struct search *s, const struct task *t)
{
    const struct assigned_port *found = NULL;
    for (const struct assigned_port *p = t->ports; p < t->ports + t->n_ports; p++) {
        if (!folds_to(p->name, s->port) || port_is_udp(t->config, p->name) != s->wants_udp) continue;
        if (!found || str_eq(p->name, s->port)) found = p;
    }
    return found;
}

/* Returns false if the answer has this address already. */
static bool claim_address(struct dns_zone *z, const struct ip *ip)
{
    uint32_t i = hash_key(ip, sizeof(*ip)) % ADDRESS_SLOTS;
    for (; z->addresses[i].query == z->query; i = (i + 1) % ADDRESS_SLOTS)
        if (ip_eq(*z->addresses[i].ip, *ip)) return false;
    z->addresses[i].query = z->query;
    z->addresses[i].ip = ip;
    return true;
}

static const struct host_addresses *set_address(struct host_addresses *host, uint32_t address)
{
    address = htonl(address);
    host->has[DNS_V4] = true;
    memcpy(host->ip[DNS_V4].bytes + sizeof(struct ip) - sizeof(address), &address, sizeof(address));
    return host;
}

/* For the next record. NULL: the address is unknown. */
static const struct host_addresses *address_of(struct dns_zone *z, const struct search *s, const struct task *t)
{
    if (!s->wants_own_addresses || !names_give_addresses(z->sched, t->config->api))
        return dns_hosts_find(z->hosts, t->slave_host);

    /* Nothing leads to a container without ports, so its instances share the address of the job. */
    const struct job *j = store_job_of(t);
    uint32_t address = t->n_ports ? instance_address(z->sched, j, t->instance_id) : job_address(z->sched, j);
    return address ? set_address(&z->own[s->n_records], address) : NULL;
}

static void add_instance(struct dns_zone *z, struct search *s, const struct task *t)
{
    if (!serves(z, s, t)) return;
    s->has_instance = true;
    const struct assigned_port *port = s->port.p ? find_port(s, t) : NULL;
    s->has_port |= port != NULL;

    /* A name with a port has only SRV records, and one without has only addresses. */
    enum zone_type type = s->q->type;
    if (s->port.p && (!port || type != ZONE_SRV)) return;
    if (!s->port.p && type != ZONE_A && type != ZONE_AAAA) return;

    /* The target of an SRV record must resolve, too. */
    const struct host_addresses *host = address_of(z, s, t);
    s->lacks_address |= !host;
    if (!host) return;

    /* Each address is listed once, however many instances it has. */
    if (!port && (!host->has[type] || !claim_address(z, &host->ip[type]))) return;

    assert(s->n_records < s->q->max_records);
    z->records[s->n_records++] = (struct zone_record){ host, t->instance_id, port ? port->port : 0 };
}

/* Some of the instances are a true answer. None is not, if some may have been missed. */
static struct zone_answer conclude(const struct dns_zone *z, const struct search *s, bool is_complete)
{
    if (s->n_records) return (struct zone_answer){ ZONE_FOUND, z->records, s->n_records };
    if (s->lacks_address || (!is_complete && !s->has_instance)) return without_records(ZONE_UNKNOWN);

    /* The name of a port does not exist if the job has instances, and none of them has that port. */
    bool lacks_port = s->port.p && s->has_instance && !s->has_port;
    if (is_complete && lacks_port) return without_records(ZONE_NO_NAME);
    return without_records(ZONE_FOUND);
}

static struct zone_answer find_instances(struct dns_zone *z, struct search *s, const struct job *j)
{
    s->keeps_lost = job_keeps_lost_instances(z->sched, j);
    uint32_t left = job_running_healthy(j) + j->n_in[API_SCHEDULE_STATUS_PARTITIONED];
    const struct task *t = NULL;
    for (uint32_t looks = 0; left && looks < LIMIT_DNS_TASKS && s->n_records < s->q->max_records; looks++) {
        t = store_job_previous(j, t);
        assert(t);
        left -= task_runs_healthy(t) || t->status == API_SCHEDULE_STATUS_PARTITIONED;
        add_instance(z, s, t);
    }
    return conclude(z, s, left == 0);
}

static struct zone_answer find_all_instances(struct dns_zone *z, struct search *s, const struct job *j)
{
    assert(s->wants_all);
    uint32_t left = j->n_tasks - j->n_terminal;
    const struct task *t = NULL;
    for (uint32_t looks = 0; left && looks < LIMIT_DNS_TASKS && s->n_records < s->q->max_records; looks++, left--) {
        t = store_job_previous(j, t);
        assert(t);
        add_instance(z, s, t);
    }
    return conclude(z, s, left == 0);
}

/* Only the canonical spelling of a number is a name. -1: the label is none. */
static int32_t parse_instance(struct str label)
{
    int64_t id;
    if (label.p[0] == '-' || (label.n > 1 && label.p[0] == '0') || !text_parse_i64(label, &id)) return -1;
    return id > INT32_MAX ? -1 : (int32_t)id;
}

static struct zone_answer find_one_instance(struct dns_zone *z, struct search *s, const struct job *j, struct str label)
{
    int32_t id = parse_instance(label);
    const struct task *t = id < 0 ? NULL : store_job_instance(j, id);
    if (!t) return without_records(ZONE_NO_NAME);
    s->keeps_lost = !task_is_available(z->sched, t) && job_keeps_lost_instances(z->sched, j);
    add_instance(z, s, t);
    return conclude(z, s, true);
}

/* A job that has ports but no address yet has no records. */
static struct zone_answer find_job_address(struct dns_zone *z, struct search *s, const struct job *j)
{
    uint32_t address = job_address(z->sched, j);
    s->omits_addressed_tasks = true;
    if (!address || !job_name_gives_address(z->sched, j)) return find_instances(z, s, j);
    if (s->q->type != ZONE_A) return without_records(ZONE_FOUND);

    z->records[0] = (struct zone_record){ .host = set_address(&z->own[0], address) };
    return (struct zone_answer){ ZONE_FOUND, z->records, 1 };
}

static struct zone_answer find_in_job(struct dns_zone *z, const struct zone_query *q, const struct job *j)
{
    struct search s = { .q = q };
    z->query++;
    bool has_addresses = q->wants_job_address && z->sched->config.job_addresses.n;
    if (q->n_labels == ZONE_JOB_LABELS) return has_addresses ? find_job_address(z, &s, j) : find_instances(z, &s, j);

    s.wants_own_addresses = has_addresses && addresses_cover_instances(z->sched);
    struct str label = q->labels[ZONE_JOB_LABELS];
    s.wants_all = str_eq(label, STR("all"));
    if (s.wants_all && q->n_labels == ZONE_JOB_LABELS + 1) return find_all_instances(z, &s, j);
    if (s.wants_all) return find_one_instance(z, &s, j, q->labels[ZONE_JOB_LABELS + 1]);

    s.wants_udp = str_eq(label, STR("_udp"));
    bool is_protocol = s.wants_udp || str_eq(label, STR("_tcp"));
    if (q->n_labels == ZONE_JOB_LABELS + 1)
        return is_protocol ? without_records(ZONE_FOUND) : find_one_instance(z, &s, j, label);

    struct str service = q->labels[ZONE_JOB_LABELS + 1];
    if (!is_protocol || service.p[0] != '_') return without_records(ZONE_NO_NAME);
    s.port = (struct str){ service.p + 1, service.n - 1 };
    return find_instances(z, &s, j);
}

/* ---- jobs ---- */

/* NULL if the name is ambiguous. The result must not depend on the order of jobs, which differs between schedulers. */
static const struct job *choose_owner(const struct job *first, struct str folded)
{
    if (str_eq(first->text, folded)) return first;
    const struct job *active = NULL;
    int n = 0;
    for (const struct job *j = first; j; j = store_next_namesake(j)) {
        bool is_active = j->n_tasks > j->n_terminal;
        if (++n > MAX_NAMESAKES || (is_active && active)) return NULL;
        if (is_active) active = j;
    }
    return active ? active : first;
}

static struct zone_answer find_name_server(struct dns_zone *z, enum zone_type type)
{
    if (type != ZONE_A && type != ZONE_AAAA) return without_records(ZONE_FOUND);
    const struct host_addresses *host = dns_hosts_find(z->hosts, z->own_host);
    if (!host) return without_records(ZONE_UNKNOWN);
    if (!host->has[type]) return without_records(ZONE_FOUND);

    z->records[0] = (struct zone_record){ .host = host };
    return (struct zone_answer){ ZONE_FOUND, z->records, 1 };
}

struct zone_answer dns_zone_find(struct dns_zone *z, const struct zone_query *q)
{
    assert(q->n_labels <= ZONE_MAX_LABELS);
    assert(q->max_records > 0 && q->max_records <= LIMIT_DNS_RECORDS);
    if (q->n_labels == 0) return without_records(ZONE_FOUND);

    /* A role has no address, so one with this name loses nothing. */
    if (q->n_labels == 1 && str_eq(q->labels[0], STR(ZONE_NAME_SERVER))) return find_name_server(z, q->type);

    char text[ZONE_JOB_LABELS * (LABEL_BYTES + 1)];
    struct str folded = { text, 0 };
    for (uint32_t i = 0; i < q->n_labels && i < ZONE_JOB_LABELS; i++) {
        struct str label = q->labels[i];
        assert(label.n > 0 && label.n <= LABEL_BYTES);
        if (memchr(label.p, '/', label.n)) return without_records(ZONE_NO_NAME);
        if (i) text[folded.n++] = '/';
        memcpy(text + folded.n, label.p, label.n);
        folded.n += label.n;
    }

    /* Resolvers take NXDOMAIN for a role to mean that none of its jobs exists (RFC 8020). */
    const struct store *store = sched_store(z->sched);
    if (q->n_labels < ZONE_JOB_LABELS)
        return without_records(store_has_name(store, folded) ? ZONE_FOUND : ZONE_NO_NAME);

    const struct job *j = store_job_named(store, folded);
    if (!j) return without_records(ZONE_NO_NAME);
    j = choose_owner(j, folded);
    return j ? find_in_job(z, q, j) : without_records(ZONE_UNKNOWN);
}
