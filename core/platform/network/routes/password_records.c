/* The stored passwords of hosts and of jobs. */
#include "core/platform/network/routes/routes_impl.h"

#include "core/tasks/creation.h"

#define HOSTS API_RECORD_KIND_HOST_PASSWORDS
#define JOBS API_RECORD_KIND_JOB_ACCESS

enum { RECORD_LOOKS = 50 }; /* the cost of tidying one record, for step.sla_looks */

/* ---------------- lists ---------------- */

struct api_route_password *password_find(struct password_list all, struct str port, struct str path)
{
    for (struct api_route_password *p = all.v; p < all.v + all.n; p++)
        if (str_eq(p->path, path) && (!port.p || str_eq(p->port, port))) return p;
    return NULL;
}

bool password_add(struct password_list *all, struct api_route_password password)
{
    if (all->n >= LIMIT_ROUTE_PASSWORDS) return false;
    all->v[all->n++] = password;
    return true;
}

struct password_list job_passwords(const struct api_job_access *access)
{
    if (!access) return (struct password_list){ 0 };
    return (struct password_list){ access->passwords, access->n_passwords };
}

static struct api_open_route *find_open_route(const struct api_job_access *access, const struct api_route *route)
{
    for (uint32_t i = 0; access && i < access->n_open_routes; i++) {
        struct api_open_route *open = &access->open_routes[i];
        if (str_eq(open->host, route->host) && str_eq(open->path, route->path)) return open;
    }
    return NULL;
}

enum api_openness route_openness(const struct api_job_access *access, const struct api_route *route)
{
    const struct api_open_route *open = find_open_route(access, route);
    return open ? open->openness : API_OPENNESS_INHERITS;
}

void route_set_openness(struct api_job_access *access, const struct api_route *route, enum api_openness openness)
{
    struct api_open_route *open = find_open_route(access, route);
    if (openness == API_OPENNESS_INHERITS) {
        if (open) *open = access->open_routes[--access->n_open_routes];
        return;
    }
    if (!open) open = &access->open_routes[access->n_open_routes++];
    *open = (struct api_open_route){ .host = route->host, .path = route->path };
    THRIFT_SET(open, openness, openness);
}

/* A backup may have been edited. */
static bool are_whole(struct password_list all)
{
    for (const struct api_route_password *p = all.v; p < all.v + all.n; p++)
        if (!p->path.n || !p->secret.n || !p->job) return false;
    return true;
}

/* Returns whether that has changed the store. It stores a deep copy, since the old record is freed. */
static bool save(struct sched *s, struct api_feature_record *wanted)
{
    wanted->has_kind = true;
    struct api_feature_record *copy = thrift_clone(&api_feature_record_desc, wanted, &s->step.scratch);
    thrift_normalize(&api_feature_record_desc, copy, &s->step.scratch);

    const struct api_feature_record *old = store_record(s->store, copy->kind, copy->key);
    if (old && thrift_compare(&api_feature_record_desc, old, copy) == 0) return false;
    step_save_record(&s->step, copy);
    return true;
}

/* ---------------- jobs ---------------- */

const struct api_job_access *job_access(const struct store *store, const struct api_job_key *key)
{
    if (!store_record_count(store, JOBS)) return NULL;
    const struct job *j = store_job(store, key);
    struct arena a = { 0 };
    const struct api_feature_record *r = store_record(store, JOBS, j ? j->text : job_key_text(key, &a));
    arena_release(&a);
    return r && r->job_access && r->job_access->job && are_whole(job_passwords(r->job_access)) ? r->job_access : NULL;
}

struct api_job_access *job_access_edit(struct sched *s, const struct api_job_key *key, uint32_t n)
{
    struct arena *a = &s->step.scratch;
    const struct api_job_access blank = { .job = (struct api_job_key *)key }, *stored = job_access(s->store, key);
    struct api_job_access *access = thrift_clone(&api_job_access_desc, stored ? stored : &blank, a);
    THRIFT_SET(access, passwords, ARENA_EXTEND(a, access->passwords, access->n_passwords, n + 1));
    THRIFT_SET(access, open_routes, ARENA_EXTEND(a, access->open_routes, access->n_open_routes, n + 1));
    return access;
}

void job_access_save(struct sched *s, struct api_job_access *access)
{
    struct api_feature_record r = { .kind = JOBS,
                                    .key = job_key_text(access->job, &s->step.scratch),
                                    .job_access = access };
    if (save(s, &r)) routes_request_review(s, access->job);
}

void job_access_tidy(struct sched *s, const struct api_job_key *key)
{
    const struct job *j = store_job(s->store, key);
    if ((j && j->record) || creation_of(s, key)) return;

    const struct api_job_access *access = job_access(s->store, key);
    if (access && !access->change) step_remove_record(&s->step, JOBS, job_key_text(key, &s->step.scratch));
}

/* ---------------- hosts ---------------- */

static const struct api_host_passwords *find_host(const struct sched *s, struct str host)
{
    const struct api_feature_record *r = store_record(s->store, HOSTS, host);
    return r ? r->host_passwords : NULL;
}

struct password_list host_passwords(const struct sched *s, struct str host, struct str role)
{
    const struct api_host_passwords *stored = find_host(s, host);
    if (!stored || !str_eq(stored->role, role)) return (struct password_list){ 0 };

    struct password_list all = { stored->passwords, stored->n_passwords };
    return are_whole(all) ? all : (struct password_list){ 0 };
}

struct password_list host_passwords_edit(struct sched *s, struct str host, struct str role, uint32_t n)
{
    struct password_list stored = host_passwords(s, host, role);
    struct api_host_passwords holder = { .has_passwords = true, .passwords = stored.v, .n_passwords = stored.n };
    const struct api_host_passwords *copy = thrift_clone(&api_host_passwords_desc, &holder, &s->step.scratch);
    return (struct password_list){ ARENA_EXTEND(&s->step.scratch, copy->passwords, stored.n, n + 1), stored.n };
}

void host_passwords_save(struct sched *s, struct str host, struct str role, struct password_list all)
{
    struct api_host_passwords wanted = {
        .role = role, .has_passwords = true, .passwords = all.v, .n_passwords = all.n
    };
    if (all.n) {
        if (!save(s, &(struct api_feature_record){ .kind = HOSTS, .key = host, .host_passwords = &wanted })) return;
    } else {
        if (!host_passwords(s, host, role).n) return;
        step_remove_record(&s->step, HOSTS, arena_str(&s->step.scratch, host));
    }

    const struct api_route_host *h = route_host(s, host);
    for (uint32_t i = 0; i < h->n_claims; i++) routes_request_review(s, h->claims[i].job);
}

static bool change_names_host(const struct api_job_access *access, struct str host)
{
    return access && access->change && strs_contain(access->change->hosts, access->change->n_hosts, host);
}

void host_passwords_tidy(struct sched *s, struct str host)
{
    const struct api_host_passwords *stored = find_host(s, host);
    const struct api_route_host *h = route_host(s, host);
    if (!stored || (h->n_claims && str_eq(h->role, stored->role))) return;

    /* A release has yet to come to the host's job, or its rollback would bring the host back. */
    struct password_list all = host_passwords(s, host, stored->role);
    for (uint32_t i = 0; i < all.n; i++)
        if (change_names_host(job_access(s->store, all.v[i].job), host)) return;
    step_remove_record(&s->step, HOSTS, arena_str(&s->step.scratch, host));
}

/* ---------------- a new leader ---------------- */

bool password_records_tidy_next(struct sched *s)
{
    static const enum api_record_kind kinds[] = { JOBS, HOSTS };
    struct routes *all = s->routes;
    if (all->tidied_kinds == sizeof(kinds) / sizeof(*kinds)) return false;

    enum api_record_kind kind = kinds[all->tidied_kinds];
    const struct api_feature_record *r = store_record(s->store, kind, str_c(buf_cstr(&all->last_tidied)));
    r = store_next_record(s->store, kind, r);
    if (!r) {
        all->tidied_kinds++;
        buf_reset(&all->last_tidied);
        return true;
    }

    struct str key = arena_str(&s->step.scratch, r->key);
    if (kind == HOSTS) host_passwords_tidy(s, key);
    if (kind == JOBS && r->job_access && job_key_valid(r->job_access->job))
        job_access_tidy(s, thrift_clone(&api_job_key_desc, r->job_access->job, &s->step.scratch));
    s->step.sla_looks += RECORD_LOOKS;

    /* After a removal, the same position leads to the next record. */
    if (!store_record(s->store, kind, key)) return true;
    buf_set(&all->last_tidied, key);
    return true;
}

struct str_list passwords_kept_secrets(const struct sched *s, const struct api_job_key *key, struct arena *a)
{
    const struct api_job_access *access = job_access(s->store, key);
    if (!access) return (struct str_list){ 0 };

    struct str_list names = { ARENA_ARRAY(a, struct str, access->n_passwords), access->n_passwords };
    for (uint32_t i = 0; i < names.n; i++) names.v[i] = access->passwords[i].secret;
    return names;
}
