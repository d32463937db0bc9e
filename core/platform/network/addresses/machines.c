/* The machines that follow the addresses, and the problem addresses_behind. Nothing is stored: each present agent must
 * follow them, so a new leader misses the same ones. */
#include "core/platform/network/addresses/addresses_impl.h"

#include "core/base/logline.h"
#include "core/placement/agents/agent_roster.h"
#include "core/placement/fit/freed_ports.h"
#include "core/status/problems.h"
#include "core/thrift/job_key.h"

enum {
    SWEEP_MS = 5 * 1000,
    CONFIRMATION_MS = 100,  /* from a call that may free a port to the sweep that finds out */
    SILENCE_MS = 30 * 1000, /* longer than any call waits */
    FORGET_MS = 24 * 3600 * 1000,
    HOSTS_PER_STEP = 200,
    MAX_MACHINES = 20000,
    ERROR_BYTES = 600,
    MACHINES_IN_REASON = 3,
    MAX_UNCONFINED_TASKS = 100,
};

/* The name under which a server calls, whose agents all have loopback addresses. */
#define LOOPBACK_MACHINE STR("127.0.0.1")

struct machine {
    struct subject subject;  /* first member */
    struct map_link by_name; /* the one that has been silent for longest first */
    struct buf name, error, warning;
    struct buf unconfined_tasks; /* one id on each line */
    uint64_t version;            /* of the feed, which it has applied */
    bool is_closed;              /* as it last said */
    uint32_t address;            /* 0: it has not told */
    int64_t heard_ms;            /* on the monotonic clock */
};

/* A pass through the stored hosts. */
struct machine_sweep {
    struct sched_timer timer;
    struct buf last_host; /* empty: it begins */
    struct buf reason;
    uint32_t n_behind;
    struct confirmation present, absent; /* of the hosts so far */
    uint64_t last_confirmed;
    int64_t unknown_heard_ms; /* the latest at which a machine can have called that is not in the table */
    bool is_urgent;           /* the next pass begins after CONFIRMATION_MS */
};

static struct machine *find_machine(const struct addresses *all, struct str name)
{
    struct map_link *l = map_find(&all->machines, name);
    return l ? container_of(l, struct machine, by_name) : NULL;
}

static struct machine *add_machine(struct addresses *all, struct str name)
{
    struct machine *m = xcalloc(1, sizeof(*m));
    buf_add_str(&m->name, name);
    m->subject.kind = ADDRESSED_MACHINE;
    feed_add(&all->feed, &m->subject.entry, str_c(buf_cstr(&m->name)));
    map_add(&all->machines, &m->by_name, m->subject.entry.by_name.key);
    return m;
}

static void free_machine(struct addresses *all, struct machine *m)
{
    map_remove(&all->machines, &m->by_name);
    feed_remove(&all->feed, &m->subject.entry);
    buf_release(&m->name);
    buf_release(&m->error);
    buf_release(&m->warning);
    buf_release(&m->unconfined_tasks);
    free(m);
}

struct api_addressed_machine machine_describe(const struct subject *machine, struct arena *a)
{
    const struct machine *m = (const struct machine *)machine;
    struct api_addressed_machine out = { .name = arena_str(a, m->by_name.key) };
    if (m->address) out.address = address_text(m->address, a);
    return out;
}

static void seek_confirmation(struct sched *s);

bool machines_note_call(struct command *c, const struct api_address_request *request)
{
    struct addresses *all = c->s->addresses;
    const struct api_addressed_machine *caller = request ? request->machine : NULL;
    if (!caller || !identifier_valid(caller->name) || (caller->address.p && !address_parse(caller->address)))
        return REJECT(c, "request.machine needs a name of letters, digits and \"_-.\", and may have an IPv4 address.");

    struct machine *m = find_machine(all, caller->name);
    if (!m && map_count(&all->machines) >= MAX_MACHINES)
        return REJECT(c, "At most %d machines may follow the addresses.", MAX_MACHINES);
    if (!m) m = add_machine(all, caller->name);

    map_remove(&all->machines, &m->by_name);
    map_add(&all->machines, &m->by_name, m->subject.entry.by_name.key);
    m->heard_ms = c->s->mono_ms;
    if (m->address != address_parse(caller->address)) {
        logline(LOG_INFO, "agent-address", "agent=%s address=%s user=%s", log_value(caller->name).text,
                log_value(caller->address).text, log_value(c->user).text);
        feed_note_change(&all->feed, &m->subject.entry);
    }
    m->address = address_parse(caller->address);
    feed_keep_report(&m->error, request->error, ERROR_BYTES);
    feed_keep_report(&m->warning, request->warning, ERROR_BYTES);
    buf_reset(&m->unconfined_tasks);
    for (uint32_t i = 0; i < request->n_unconfined_tasks && i < MAX_UNCONFINED_TASKS; i++)
        if (store_task(c->s->store, request->unconfined_tasks[i]))
            buf_addf(&m->unconfined_tasks, "%.*s\n", STR_ARG(request->unconfined_tasks[i]));

    /* A machine that reports an error may still have the rules of an earlier version. */
    uint64_t version = m->error.len ? 0 : feed_version_of(&all->feed, request->cursor);
    if (request->has_is_closed) m->is_closed = request->is_closed;
    if (version > m->version) {
        m->version = version;
        seek_confirmation(c->s);
    }
    return true;
}

/* ---------------- the problem ---------------- */

/* NULL: it has not called. */
static struct machine *machine_of_host(const struct addresses *all, struct str host)
{
    struct machine *m = find_machine(all, host);
    return !m && host_is_loopback(host) ? find_machine(all, LOOPBACK_MACHINE) : m;
}

/* Unset if the host's machine keeps up. */
static struct str describe_trouble(struct sched *s, struct str host, struct machine *m)
{
    bool is_silent = m ? s->mono_ms - m->heard_ms > SILENCE_MS : !roster_has_joined_within(s, host, SILENCE_MS);
    if (is_silent && s->mono_ms - s->leading_ms > SILENCE_MS)
        return arena_strf(
            &s->step.scratch,
            "Agent %.*s does not follow the addresses of jobs: its aurora-addresses is down, cannot reach "
            "the scheduler, or has no valid token.",
            STR_ARG(host));
    if (m && m->error.len)
        return arena_strf(&s->step.scratch, "Agent %.*s cannot apply the addresses of jobs: %s.", STR_ARG(host),
                          buf_cstr(&m->error));
    if (m && m->version && !m->is_closed && s->config.closed_environments)
        return arena_strf(&s->step.scratch,
                          "Agent %.*s does not close the environments: upgrade and restart its aurora-addresses.",
                          STR_ARG(host));

    const struct task *outside = m ? wall_find_unconfined(s, str_c(buf_cstr(&m->unconfined_tasks))) : NULL;
    if (outside)
        return arena_strf(&s->step.scratch,
                          "On agent %.*s, a container of %s runs outside the wall, and reaches other environments. "
                          "'aurora-setup init' restarts all such services.",
                          STR_ARG(outside->slave_host), job_key_text(task_job(outside), &s->step.scratch).p);
    if (m && m->warning.len)
        return arena_strf(&s->step.scratch, "On agent %.*s, %s.", STR_ARG(host), buf_cstr(&m->warning));
    return (struct str){ 0 };
}

static void note_version(struct confirmation *lowest, struct str host, uint64_t version)
{
    if (version >= lowest->version) return;
    lowest->version = version;
    feed_keep_report(&lowest->laggard, host, ERROR_BYTES);
}

/* Its containers may run on, with the rules of the last response that its machine has had. */
static void note_absent_host(const struct sched *s, struct machine_sweep *sweep, struct str host,
                             const struct machine *m)
{
    bool still_follows = m && m->version && !m->error.len && s->mono_ms - m->heard_ms <= SILENCE_MS;
    if (still_follows) {
        note_version(&sweep->present, host, m->version);
        return;
    }

    int64_t heard_ms = m ? m->heard_ms : sweep->unknown_heard_ms;
    int64_t informed_ms = s->wall_ms - (s->mono_ms - heard_ms) + SILENCE_MS;
    if (informed_ms > sweep->absent.informed_ms) sweep->absent.informed_ms = informed_ms;
    note_version(&sweep->absent, host, m ? m->version : 0);
}

/* Returns whether more hosts remain. */
static bool examine_hosts(struct sched *s, struct machine_sweep *sweep)
{
    const struct api_host_attributes *hosts[HOSTS_PER_STEP];
    uint32_t n = store_next_hosts(s->store, buf_str_or_unset(&sweep->last_host), hosts, HOSTS_PER_STEP);
    for (uint32_t i = 0; i < n; i++) {
        struct machine *m = machine_of_host(s->addresses, hosts[i]->host);
        if (roster_presence(s, hosts[i]) != AGENT_PRESENT) {
            if (host_is_in_service(hosts[i])) note_absent_host(s, sweep, hosts[i]->host, m);
            continue;
        }

        /* An agent that has yet to confirm anything may be new, so it takes back no earlier confirmation. */
        note_version(&sweep->present, hosts[i]->host, m && m->version ? m->version : sweep->last_confirmed);

        struct str trouble = describe_trouble(s, hosts[i]->host, m);
        if (trouble.p && sweep->n_behind++ < MACHINES_IN_REASON)
            buf_addf(&sweep->reason, "%s%s", sweep->reason.len ? " " : "", trouble.p);
    }

    buf_reset(&sweep->last_host);
    if (n == HOSTS_PER_STEP) buf_add_str(&sweep->last_host, hosts[n - 1]->host);
    return n == HOSTS_PER_STEP;
}

static void forget_silent_machines(struct sched *s)
{
    struct addresses *all = s->addresses;
    for (int i = 0; i < HOSTS_PER_STEP && all->machines.first; i++) {
        struct machine *m = container_of(all->machines.first, struct machine, by_name);
        if (s->mono_ms - m->heard_ms <= FORGET_MS) return;
        all->sweep->unknown_heard_ms = m->heard_ms;
        free_machine(all, m);
    }
}

static void sweep_hosts(struct sched *s, struct sched_timer *t)
{
    struct machine_sweep *sweep = s->addresses->sweep;
    if (!sweep->last_host.len) {
        sweep->is_urgent = false;
        sweep->present.version = sweep->absent.version = s->addresses->feed.version;
        buf_reset(&sweep->present.laggard);
        buf_reset(&sweep->absent.laggard);
        sweep->absent.informed_ms = 0;
    }
    if (examine_hosts(s, sweep)) {
        sched_timer_set(s, t, TIMER_NEEDS_NOTHING, 1, sweep_hosts);
        return;
    }

    if (sweep->n_behind > MACHINES_IN_REASON)
        buf_addf(&sweep->reason, " In all, %u agents are behind.", sweep->n_behind);
    struct str reason = str_c(sweep->n_behind ? buf_cstr(&sweep->reason) : NULL);
    problem_set(s, PROBLEM_ADDRESSES_BEHIND, STR(""), s->wall_ms, reason);
    buf_reset(&sweep->reason);
    sweep->n_behind = 0;
    forget_silent_machines(s);
    sweep->last_confirmed = sweep->present.version;
    freed_ports_confirm(s, &sweep->present, &sweep->absent);
    sched_timer_set(s, t, TIMER_NEEDS_NOTHING, sweep->is_urgent ? CONFIRMATION_MS : SWEEP_MS, sweep_hosts);
}

/* Examines the agents soon if a freed port is waiting for that. */
static void seek_confirmation(struct sched *s)
{
    struct machine_sweep *sweep = s->addresses->sweep;
    if (!sweep || sweep->is_urgent || !freed_ports_await_confirmation(s)) return;
    sweep->is_urgent = true;
    if (!sweep->last_host.len) sched_timer_set(s, &sweep->timer, TIMER_NEEDS_NOTHING, CONFIRMATION_MS, sweep_hosts);
}

void machines_start(struct sched *s)
{
    struct addresses *all = s->addresses;
    if (!all->sweep) all->sweep = xcalloc(1, sizeof(*all->sweep));
    all->sweep->unknown_heard_ms = s->mono_ms;
    sched_timer_set(s, &all->sweep->timer, TIMER_NEEDS_NOTHING, SWEEP_MS, sweep_hosts);
}

void machines_release(struct sched *s)
{
    struct addresses *all = s->addresses;
    while (all->machines.first) free_machine(all, container_of(all->machines.first, struct machine, by_name));
    if (!all->sweep) return;
    sched_timer_cancel(s, &all->sweep->timer);
    buf_release(&all->sweep->last_host);
    buf_release(&all->sweep->reason);
    buf_release(&all->sweep->present.laggard);
    buf_release(&all->sweep->absent.laggard);
    free(all->sweep);
}
