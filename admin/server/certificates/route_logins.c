#include "admin/server/certificates/route_logins.h"

#include "core/platform/network/routes/passwords.h"
#include "core/status/problems.h"
#include "core/store/secret_records.h"
#include "core/thrift/job_key.h"
#include "core/thrift/route_login.h"
#include "core/thrift/task_routes.h"
#include "net/fingerprint.h"

enum { MAX_LOGINS = 100, SALT_DIGITS = 16, ROUTES_PER_LOOK = 100 };

struct logins {
    const struct api_stored_secret *stored; /* NULL: it is missing, or cannot be decrypted */
    struct str lines[MAX_LOGINS];
    uint32_t n, n_ignored;
};

static struct logins read_logins(const struct store *store, const struct secret_keys *keys,
                                 const struct api_job_key *job, struct str name, struct arena *a)
{
    struct logins all = { .stored = store_job_secret(store, job, name) };
    struct str text = { 0 };
    if (!all.stored || secret_decrypt(keys, all.stored, &text, a)) return (struct logins){ 0 };

    while (text.n) {
        struct route_login login = route_login_read(str_cut(&text, '\n'));
        if (login.kind == ROUTE_LOGIN_NONE) continue;
        if (login.kind == ROUTE_LOGIN_VALID && all.n < MAX_LOGINS)
            all.lines[all.n++] = arena_strf(a, "%.*s:%.*s", STR_ARG(login.user), STR_ARG(login.password));
        else
            all.n_ignored++;
    }
    return all;
}

void route_logins_fill(const struct store *store, const struct secret_keys *keys, struct api_route_logins *logins,
                       struct arena *a)
{
    struct api_job_key job = job_key_split(logins->job);
    struct str name = logins->secret;
    struct api_job_key owner = password_secret_owner(&job, &name);

    struct arena scratch = { 0 };
    struct logins all = read_logins(store, keys, &owner, name, &scratch);
    if (all.stored) {
        /* The ciphertext has a random nonce, so each value that is set gets another salt. */
        logins->salt = arena_strf(a, "%.*s", SALT_DIGITS, fingerprint_of_bytes(all.stored->ciphertext).hex);
        THRIFT_SET(logins, hashes, ARENA_ARRAY(a, struct str, all.n));
    }
    for (uint32_t i = 0; i < all.n; i++) {
        struct fingerprint hash =
            fingerprint_of_bytes(arena_strf(&scratch, "%s%.*s", logins->salt.p, STR_ARG(all.lines[i])));
        logins->hashes[logins->n_hashes++] = arena_str(a, str_c(hash.hex));
    }
    arena_release(&scratch);
}

static const char *how_to_admit(const struct api_job_key *job, struct str name, struct arena *a)
{
    return arena_textf(a, "Store lines of user:password with 'aurora secret set %.*s/%.*s/%.*s'", STR_ARG(job->role),
                       STR_ARG(job->environment), STR_ARG(name));
}

void route_logins_warn(const struct store *store, const struct secret_keys *keys, const struct api_task_config *task,
                       struct buf *lines)
{
    struct arena a = { 0 };
    const struct api_job_key *job = task->job;
    struct route_list routes = task_routes(task, &a);
    struct str last = { 0 };
    for (uint32_t i = 0; i < routes.n; i++) {
        struct str name = route_password_in(&routes.v[i], job->environment);
        if (!name.p || str_eq(name, last)) continue;
        last = name;

        struct logins all = read_logins(store, keys, job, name, &a);
        if (!all.n)
            buf_addf(lines, "no visitor can log in to %s. %s\n", route_text(&routes.v[i], &a),
                     how_to_admit(job, name, &a));
        else if (all.n_ignored)
            buf_addf(lines,
                     "the password of %s ignores lines that are not user:password, those with a hash, and those after "
                     "the first %d\n",
                     route_text(&routes.v[i], &a), MAX_LOGINS);
    }
    arena_release(&a);
}

/* Unset if each of the job's passwords admits a visitor. */
static struct str why_locked(struct sched *s, const struct secret_keys *keys, const struct routed_job *job,
                             struct arena *a)
{
    struct route_list served = routes_as_served(s, job, a);
    struct str last = { 0 };
    for (const struct api_route *route = served.v; route < served.v + served.n; route++) {
        struct str name = route->password_secret;
        if (!name.p || str_eq(name, last)) continue;
        last = name;

        struct api_job_key owner = password_secret_owner(job->key, &name);
        if (!read_logins(sched_store(s), keys, &owner, name, a).n)
            return arena_strf(a, "No visitor can log in to %s. %s.", route_text(route, a),
                              how_to_admit(&owner, name, a));
    }
    return (struct str){ 0 };
}

void route_logins_look(struct sched *s, const struct secret_keys *keys, struct buf *position, int64_t now_ms)
{
    const struct map *jobs = &routes_feed(s)->entries;
    const struct map_link *l = map_find(jobs, str_c(buf_cstr(position)));
    if (!l) l = jobs->first;

    for (uint32_t n_routes = 0; l && n_routes < ROUTES_PER_LOOK; l = l->next) {
        const struct routed_job *job = (const struct routed_job *)l;
        struct arena a = { 0 };
        problem_set(s, PROBLEM_ROUTE_LOCKED, l->key, now_ms, why_locked(s, keys, job, &a));
        problem_set(s, PROBLEM_ROUTE_UNDECIDED, l->key, now_ms, routes_describe_undecided(s, job, &a));
        arena_release(&a);
        n_routes += 1 + job->routes.n;
    }
    buf_reset(position);
    if (l) buf_add_str(position, l->key);
}
