/* The values that completion offers: names of clusters, and what their schedulers know. */
#include "admin/client/complete.h"
#include "admin/client/lib/http.h"
#include "admin/client/lib/rpc.h"
#include "core/json/tree.h"
#include "core/thrift/replica_name.h"

#include <ctype.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

/* A scheduler that does not answer within this time is left alone. */
#define PATIENCE_SECS 1

static void on_alarm(int signal)
{
    (void)signal;
    _exit(STATUS_OK);
}

/* The cluster to ask: that of the command line, the default, or the only one. */
static struct cluster *cluster_to_ask(const struct completion *c)
{
    const char *name = c->cluster ? c->cluster : cluster_has_default() ? DEFAULT_CLUSTER : cluster_name(0);
    struct cluster *found;
    if (!name || (!c->cluster && !cluster_has_default() && cluster_name(1)) || cluster_find(name, &found)) return NULL;
    fflush(stdout);
    signal(SIGALRM, on_alarm);
    alarm(PATIENCE_SECS);
    return found;
}

/* Empty after any error. */
static struct api_result ask(const struct completion *c, enum api_method method, const void *args)
{
    struct cluster *cluster = cluster_to_ask(c);
    return cluster ? rpc_peek(cluster, method, args, RPC_ONCE, &client.arena) : (struct api_result){ 0 };
}

/* ---- clusters, roles, jobs ---- */

static void add_clusters(struct completion *c, const char *end)
{
    for (uint32_t i = 0; cluster_name(i); i++) completion_add(c, str_c(cluster_name(i)), end);
}

static void only_clusters(struct completion *c)
{
    add_clusters(c, "");
}

static void add_roles_of(struct completion *c, const char *end)
{
    struct api_get_role_summary_args args = { 0 };
    const struct api_role_summary_result *all = ask(c, API_METHOD_GET_ROLE_SUMMARY, &args).role_summary_result;
    for (uint32_t i = 0; all && i < all->n_summaries; i++) completion_add(c, all->summaries[i].role, end);
}

static void add_roles(struct completion *c)
{
    add_roles_of(c, "");
}

/* The environments of a role, or the names of the jobs in one of them. */
static void add_jobs(struct completion *c, struct str role, struct str environment)
{
    struct api_get_jobs_args args = { .owner_role = role };
    const struct api_get_jobs_result *all = ask(c, API_METHOD_GET_JOBS, &args).get_jobs_result;
    for (uint32_t i = 0; all && i < all->n_configs; i++) {
        const struct api_job_key *key = all->configs[i].key;
        if (!key) continue;
        if (!environment.p) completion_add(c, key->environment, "/");
        if (environment.p && str_eq(key->environment, environment)) completion_add(c, key->name, "");
    }
}

/* The active instances of a job; the last one of a list such as "0,2". */
static void add_instances(struct completion *c, const struct str parts[3])
{
    const char *comma = strrchr(c->word + c->kept, ',');
    if (comma) c->kept = (size_t)(comma + 1 - c->word);

    struct api_get_job_status_args args = { .job = &(struct api_job_key){ parts[0], parts[1], parts[2] } };
    const struct api_job_status_result *status = ask(c, API_METHOD_GET_JOB_STATUS, &args).job_status_result;
    for (uint32_t i = 0; status && i < status->n_instances; i++)
        completion_add(c, strf("%d", status->instances[i].instance_id), "");
}

/* Without an environment, it adds the secrets of the whole role, and the environments that have their own. */
static void add_secrets(struct completion *c, struct str role, struct str environment)
{
    struct api_list_secrets_args args = { .role = role, .environment = environment };
    const struct api_secrets_result *all = ask(c, API_METHOD_LIST_SECRETS, &args).secrets_result;
    for (uint32_t i = 0; all && i < all->n_secrets; i++) {
        const struct api_secret_summary *s = &all->secrets[i];
        if (s->environment.p && !environment.p)
            completion_add(c, s->environment, "/");
        else
            completion_add(c, s->name, "");
    }
}

static void add_applications(struct completion *c, struct str role, struct str environment)
{
    struct api_list_applications_args args = { .role = role };
    const struct api_applications_result *all = ask(c, API_METHOD_LIST_APPLICATIONS, &args).applications_result;
    for (uint32_t i = 0; all && i < all->n_applications; i++) {
        const struct api_job_key *key = all->applications[i].key;
        if (key && str_eq(key->environment, environment)) completion_add(c, key->name, "");
    }
}

/* The last part that an argument may have. */
enum key_end { ENDS_WITH_ROLE, ENDS_WITH_SECRET, ENDS_WITH_APPLICATION, ENDS_WITH_NAME, ENDS_WITH_INSTANCES };

static enum key_end key_end_of(const char *what)
{
    if (strcmp(what, "CLUSTER/ROLE") == 0 || strcmp(what, "CLUSTER[/ROLE]") == 0) return ENDS_WITH_ROLE;
    if (strcmp(what, "CLUSTER[/ROLE[/ENV]]") == 0) return ENDS_WITH_ROLE;
    if (strcmp(what, "CLUSTER/ROLE[/ENV]/NAME") == 0) return ENDS_WITH_SECRET;
    if (strstr(what, "/APP")) return ENDS_WITH_APPLICATION;
    if (strstr(what, "INSTANCE")) return ENDS_WITH_INSTANCES;
    return ENDS_WITH_NAME;
}

/* The next part of a key. A cluster may be a URL, and may be missing where there is a default cluster. */
static void add_key_part(struct completion *c, enum key_end end)
{
    bool only_role = end == ENDS_WITH_ROLE;
    struct str parts[4];
    unsigned n = 0;
    const char *p = c->word + c->kept, *host = strstr(p, "://");
    const char *slash = strchr(host ? host + 3 : p, '/');
    for (; slash && n < 4; slash = strchr(p, '/')) {
        parts[n++] = arena_str(&client.arena, (struct str){ p, (uint32_t)(slash - p) });
        p = slash + 1;
    }
    if (slash) return;
    c->kept = (size_t)(p - c->word);
    bool has_cluster = n && cluster_exists(parts[0].p);
    if (!n) add_clusters(c, "/");
    if (has_cluster) c->cluster = parts[0].p;
    if (!has_cluster && !cluster_has_default()) return;
    const struct str *job = parts + has_cluster;
    n -= has_cluster;
    if (n == 0) add_roles_of(c, only_role ? "" : "/");
    if (n == 1 && end == ENDS_WITH_SECRET) add_secrets(c, job[0], (struct str){ 0 });
    if (n == 2 && end == ENDS_WITH_SECRET) add_secrets(c, job[0], job[1]);
    if (only_role || end == ENDS_WITH_SECRET) return;
    if (n == 2 && end == ENDS_WITH_APPLICATION)
        add_applications(c, job[0], job[1]);
    else if (n > 0 && n < 3)
        add_jobs(c, job[0], n == 2 ? job[1] : (struct str){ 0 });
    if (n == 3 && end == ENDS_WITH_INSTANCES) add_instances(c, job);
}

/* ---- others ---- */

static void add_files(struct completion *c)
{
    c->is_file = true;
}

static void add_states(struct completion *c)
{
    for (uint32_t i = 0; i < api_schedule_status_enum.n; i++)
        completion_add(c, str_c(api_schedule_status_enum.names[i]), "");
}

static void add_backups(struct completion *c)
{
    struct api_list_backups_args args = { 0 };
    const struct api_list_backups_result *all = ask(c, API_METHOD_LIST_BACKUPS, &args).list_backups_result;
    for (uint32_t i = 0; all && i < all->n_backups; i++) completion_add(c, all->backups[i], "");
}

static void add_replicas(struct completion *c)
{
    struct api_list_replicas_args args = { 0 };
    const struct api_replica_group *all = ask(c, API_METHOD_LIST_REPLICAS, &args).replica_group;
    for (uint32_t i = 0; all && i < all->n_replicas; i++) completion_add(c, replica_label(&all->replicas[i]), "");
}

static void add_hosts(struct completion *c)
{
    struct http_exchange x = { .cluster = cluster_to_ask(c), .path = "/api/v1/cluster" };
    if (!x.cluster) return;
    http_run(&x);
    const struct node *overview = node_read(str_c(buf_cstr(&x.answer)), &client.arena);
    for (const struct node *agent = member_first(overview, "agents"); agent; agent = agent->next)
        completion_add(c, member_string(agent, "host"), "");
    http_release(&x);
}

static const struct {
    const char *what;
    void (*add)(struct completion *c);
} sources[] = {
    { "CLUSTER", only_clusters }, { "ROLE", add_roles },       { "STATE,..", add_states }, { "HOST,..", add_hosts },
    { "BACKUP", add_backups },    { "FILE", add_files },       { "PROGRAM", add_files },   { "SOURCE", add_files },
    { "DEST", add_files },        { "REPLICA", add_replicas }, { "OLD", add_replicas },    { "NEW", add_replicas },
    { "HOST", add_hosts },
};

void completion_add_values(struct completion *c, const char *what)
{
    size_t kept = c->kept;
    bool is_list = strstr(what, ",..") != NULL;
    const char *comma = strrchr(c->word + c->kept, ',');
    if (is_list && comma) c->kept = (size_t)(comma + 1 - c->word);
    for (unsigned i = 0; i < sizeof(sources) / sizeof(sources[0]); i++)
        if (strcmp(sources[i].what, what) == 0) sources[i].add(c);
    if (strncmp(what, "CLUSTER/", 8) == 0 || strncmp(what, "CLUSTER[", 8) == 0)
        add_key_part(c, key_end_of(what));
    else if (!is_list && strchr(what, ',') && isalpha((unsigned char)*what))
        for (struct str rest = str_c(what); rest.n;) completion_add(c, str_cut(&rest, ','), "");
    c->kept = kept;
}
