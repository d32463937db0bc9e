/* The clusters that the client knows: $AURORA_CONFIG_ROOT/clusters.json (default /etc/aurora), and
 * ~/.aurora/clusters.json, whose entries replace those of the same name.
 *
 *     [{"name": "main", "scheduler_uri": "https://aurora.example.com"},
 *      {"name": "west", "zk": "zk1.example.com,zk2.example.com", "scheduler_zk_path": "/aurora/scheduler",
 *       "proxy_url": "https://aurora.example.com/west"}]
 *
 * Without these files, and also with $AURORA_URL, there is a default cluster named "local": the scheduler at
 * $AURORA_URL, or that of the last `aurora login`, or http://127.0.0.1:8081. A URL is accepted in place of a name. */
#ifndef AURORA_ADMIN_CLIENT_LIB_CLUSTERS_H
#define AURORA_ADMIN_CLIENT_LIB_CLUSTERS_H

#include "admin/client/lib/client.h"

#define DEFAULT_CLUSTER "local"

struct cluster {
    const char *name;
    const char *scheduler_uri;
    const char *proxy_url; /* where browsers find the scheduler */
    const char *zk;        /* hosts, separated by commas */
    int zk_port;
    const char *scheduler_zk_path;
    const char *auth_mechanism; /* "KERBEROS", or NULL for a password from ~/.netrc */
    const char *ca_file;        /* the CAs to trust for HTTPS; NULL: those of the environment or the system */
    const char *bundle_ca_file; /* trusted besides the system's CAs; NULL: none */
    bool awaits_setup;          /* it is this machine's, which has the packages but no `aurora-setup init` */
    const char *slave_root;     /* for `task ssh`: the work_dir of agents */
    const char *slave_run_directory;
    const char *docker_registry; /* resolves {{docker.image[..][..]}}; NULL: Docker Hub */
    const char *token;           /* the login; NULL: a password or Kerberos */
    const char *token_ca_file;   /* the CA that the token names, once that was needed */
    /* The scheduler in use, without a slash at the end; NULL until cluster_url() has found it. Whoever meets a
     * failure resets it to NULL. */
    const char *url;
    /* The other schedulers, separated by spaces, as the leader has named them in this run; NULL: none. They are not
     * cached on disk, because an address such as a tunnel's may lead to another cluster tomorrow. */
    const char *others;
    const char *stand_in; /* the one of them that replaces scheduler_uri; NULL: none */
    const char *release;  /* of the leader; "": it states none, like Java Aurora; NULL: not known yet */
};

/* Reads the files. main() calls it once. Fails with STATUS_CRASH if one of them is not understood. */
enum status clusters_load(void);
/* STATUS_CONFIG if there is no such cluster. */
enum status cluster_find(const char *name, struct cluster **ret);
/* The same, but "*" stands for all clusters. */
struct clusters {
    struct cluster **v;
    uint32_t n;
};
enum status clusters_find(const char *name, struct clusters *ret);
bool cluster_exists(const char *name);
/* The names of the known clusters, one by one; NULL after the last one. All of them: "west, east". */
const char *cluster_name(uint32_t i);
const char *cluster_names(void);
/* Whether a key may leave the cluster out. */
bool cluster_has_default(void);
/* `name` was probably not meant as a cluster: cluster_find() then fails with `why`. */
void cluster_explain_unknown(const char *name, const char *why);

/* Whether clusters.json says how to find its scheduler. */
bool cluster_has_address(const struct cluster *c);
/* Finds the address of the scheduler. With ZooKeeper, that of the leader, for which it waits 10 seconds at most. NULL:
 * there is none; the reason is in why. */
const char *cluster_url(struct cluster *c, struct buf *why);
/* A scheduler may list each of its `others` with both schemes. Returns the one to use: "http:" or "https:". */
const char *cluster_scheme_of_others(const struct cluster *c, const struct node *others);
/* The address of a page for people: proxy_url or the scheduler, then /scheduler/role/environment/name, as far as given.
 * NULL if the scheduler is not found. */
const char *cluster_page(struct cluster *c, const char *role, const char *environment, const char *name);

#endif
