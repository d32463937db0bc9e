/* Job keys, instances and patterns as people type them.
 *
 *     devcluster/www-data/prod/hello        a job: cluster, role, environment, name
 *     devcluster/www-data/prod/hello/0-3,7  some of its instances
 *     devcluster/www-data/prod/web*          all jobs that fit
 *
 * The cluster may be left out where there is a default cluster (admin/client/lib/clusters.h), and may be the URL of a
 * scheduler. */
#ifndef AURORA_ADMIN_CLIENT_LIB_KEYS_H
#define AURORA_ADMIN_CLIENT_LIB_KEYS_H

#include "admin/client/lib/options.h"

#include "api.gen.h"

struct job_key {
    const char *cluster;
    struct api_job_key job;
    const char *text; /* with the cluster: "devcluster/www-data/prod/hello" */
    /* Ascending and without duplicates. Unset if no instances were named. */
    bool has_instances;
    uint32_t n_instances;
    int32_t *instances;
};

/* "*" where nothing was given. single: the pattern names one job. */
struct job_pattern {
    const char *cluster;
    const char *role, *environment, *name;
    bool single;
};

/* A role of a cluster: "devcluster/www-data". */
struct role_key {
    const char *cluster;
    const char *role;
};

/* "devcluster/www-data/prod/db", or "devcluster/www-data/db" for the secret of a whole role. */
struct secret_path {
    const char *cluster;
    const char *role, *name;
    const char *environment; /* NULL: the path names none */
};

/* Parsers for the tables of options. */
bool parse_job_key(const char *text, void *to, struct buf *why);       /* struct job_key, without instances */
bool parse_instances_key(const char *text, void *to, struct buf *why); /* struct job_key; instances may follow */
bool parse_job_pattern(const char *text, void *to, struct buf *why);   /* struct job_pattern */
bool parse_role_key(const char *text, void *to, struct buf *why);      /* struct role_key */
bool parse_secret_path(const char *text, void *to, struct buf *why);   /* struct secret_path */

/* Fills in a pattern that was not given: all jobs of the default cluster. STATUS_USAGE if there is none. */
enum status pattern_complete(const struct verb *v, struct job_pattern *p);
/* Finds the cluster of the verb's first argument, which is a cluster's name or one of the structs above: each begins
 * with that name. Only a pattern may be unset, and is then completed. */
enum status verb_cluster(const struct verb *v, struct cluster **ret);

/* parse_instances_key() without the reason for a failure. */
bool is_instances_key(const char *text, struct job_key *ret);
/* These build a new list of instances, in ascending order. A repeated one is dropped. */
void key_clear_instances(struct job_key *k);
void key_add_instance(struct job_key *k, int32_t id);
/* Reads "0-3,7". */
bool parse_instance_list(const char *text, struct job_key *to, struct buf *why);
/* Whether the pattern selects the job. `*` stands for any text, `?` for a character. */
bool job_pattern_fits(const struct job_pattern *p, const struct api_job_key *job);

/* The role to ask a scheduler for; unset if it has a wildcard. */
struct str job_pattern_role(const struct job_pattern *p);
/* "cluster/role/environment/name" of a job in this cluster, in client.arena. */
const char *job_text(const char *cluster, const struct api_job_key *job);

/* {"job":"cluster/role/environment/name"}, the result of many subcommands, in client.arena. */
const char *job_json(const struct job_key *key);
/* "0-3, 7", in client.arena. */
const char *instances_text(const int32_t *instances, uint32_t n);

#endif
