#include "core/deploy/openings.h"

#include "core/base/wildcard.h"
#include "core/record/record.h"
#include "core/thrift/task_allow.h"

/* ---------------- reverts ---------------- */

static struct str allow_of(const struct api_task_config *task)
{
    struct str list = task_option(task, OPTION_ALLOW);
    return allow_list_is_valid(list) ? list : (struct str){ 0 };
}

/* Whether a pattern of the list admits all that this one does. */
static bool list_admits(struct str list, struct str pattern)
{
    while (list.n)
        if (wildcard_matches(str_cut(&list, ','), pattern)) return true;
    return false;
}

/* Appends the patterns of `list` that `other` admits, and that the result does not yet. */
static void add_admitted(struct buf *result, uint32_t *n, struct str list, struct str other)
{
    while (list.n && *n < MAX_ALLOW_PATTERNS) {
        struct str pattern = str_cut(&list, ',');
        if (!list_admits(other, pattern) || list_admits(str_c(buf_cstr(result)), pattern)) continue;
        buf_addf(result, "%s%.*s", (*n)++ ? "," : "", STR_ARG(pattern));
    }
}

static bool admits_all(struct str list, struct str patterns)
{
    while (patterns.n)
        if (!list_admits(list, str_cut(&patterns, ','))) return false;
    return true;
}

struct str allow_of_both(const struct api_task_config *earlier, const struct api_task_config *present, struct arena *a)
{
    if (admits_all(allow_of(present), allow_of(earlier))) return task_option(earlier, OPTION_ALLOW);

    struct buf both = { 0 };
    uint32_t n = 0;
    add_admitted(&both, &n, allow_of(earlier), allow_of(present));
    add_admitted(&both, &n, allow_of(present), allow_of(earlier));
    struct str list = n ? arena_str(a, str_c(buf_cstr(&both))) : (struct str){ 0 };
    buf_release(&both);
    return list;
}

static void warn_of_kept_password(struct command *c, const struct api_task_config *earlier)
{
    const struct routed_job *job = routes_of_job(c->s, earlier->job);
    if (!job) return;

    struct route_list served = routes_as_served(c->s, job, c->a), routes = task_routes(earlier, c->a);
    for (const struct api_route *r = served.v; r < served.v + served.n; r++) {
        const struct api_route *own = route_find(job->routes, r->host, r->path);
        const struct api_route *same = route_serving(routes, r->host, r->path);
        if (!own || !route_password_in(own, job->key->environment).p) continue;
        if (same && str_eq(route_password_in(same, job->key->environment), r->password_secret)) continue;
        if (!same && !routes.n) continue;

        WARN(c, "the revert keeps the password of %s, in job %.*s; only a file changes it", route_text(r, c->a),
             STR_ARG(job->key->name));
        return;
    }
}

void warn_of_kept_access(struct command *c, const struct api_task_config *earlier)
{
    warn_of_kept_password(c, earlier);

    const struct api_job_key *key = earlier->job;
    struct str present = allow_of(record_job(c->s, record_load(c->s, key, c->a)).task_config);
    for (struct str list = allow_of(earlier); list.n;) {
        struct str pattern = str_cut(&list, ',');
        if (list_admits(present, pattern)) continue;
        WARN(c, "the revert does not restore \"allow: %.*s\", in job %.*s; only a file does", STR_ARG(pattern),
             STR_ARG(key->name));
    }
}

/* ---------------- releases ---------------- */

static struct deployed_file file_of(const struct api_release_request *request, bool deploys_whole_role)
{
    return (struct deployed_file){ .jobs = request->jobs,
                                   .n_jobs = request->n_jobs,
                                   .application = request->application,
                                   .deploys_whole_role = deploys_whole_role };
}

enum password_verdict openings_admit_release(struct command *c, const struct api_release_request *request,
                                             bool deploys_whole_role)
{
    return passwords_admit(c, file_of(request, deploys_whole_role));
}

bool openings_begin_release(struct sched *s, const struct api_stored_release *r,
                            const struct api_release_request *request)
{
    if (!routes_are_ready(s)) return false;
    if (!r->info->reverts_to) passwords_begin_release(s, file_of(request, r->deploys_whole_role));
    for (uint32_t i = 0; r->info->reverts_to && i < request->n_jobs; i++)
        passwords_keep(s, request->jobs[i].description->task_config);
    return true;
}

static enum deployment_progress progress_of(const struct api_release *r)
{
    if (r->state == API_RELEASE_STATE_SUCCEEDED) return DEPLOYMENT_SUCCEEDED;
    if (r->state != API_RELEASE_STATE_DEPLOYING || r->failure) return DEPLOYMENT_FAILED;

    /* A smoke test follows the services, and may call what the file has opened. */
    for (const struct api_release_job *j = r->jobs; j < r->jobs + r->n_jobs; j++) {
        if (j->action == API_RELEASE_ACTION_RUN || j->action == API_RELEASE_ACTION_STOP) continue;
        if (j->action != API_RELEASE_ACTION_SCHEDULE && j->state != API_RELEASE_JOB_STATE_DONE)
            return DEPLOYMENT_UNDER_WAY;
    }
    return DEPLOYMENT_HAS_REPLACED;
}

void openings_follow_release(struct sched *s, const struct api_release *r)
{
    /* A rollback needs the passwords of the hosts that it brings back, so the change lasts until its end. */
    enum deployment_progress progress = progress_of(r);
    if (progress == DEPLOYMENT_FAILED && !r->finished_ms) progress = DEPLOYMENT_UNDER_WAY;
    for (uint32_t i = 0; i < r->n_jobs; i++) passwords_follow_release(s, r->application, r->jobs[i].key, progress);
}
