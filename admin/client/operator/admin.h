/* What the commands of aurora_admin share. */
#ifndef AURORA_ADMIN_CLIENT_OPERATOR_ADMIN_H
#define AURORA_ADMIN_CLIENT_OPERATOR_ADMIN_H

#include "admin/client/lib/options.h"
#include "admin/client/lib/rpc.h"

/* The cluster, the first argument of every command, which may be left out where there is a default cluster; and options
 * that every command has. */
struct admin_options {
    const char *cluster;
};
extern struct admin_options admin;
extern const struct option admin_options[];

/* Finds the cluster. main() calls it for a command with `run_in`. */
enum status admin_cluster(struct cluster **ret);

/* ---- hosts ---- */

/* Sorted. */
struct hosts {
    struct str *v;
    uint32_t n;
};

/* Reads "a,b", or a file with one host in a line. Neither: no hosts. STATUS_CRASH for both, and for an empty file. */
enum status hosts_read(const char *list, const char *file, struct hosts *ret);
bool hosts_have(const struct hosts *h, struct str host);

/* --hosts and --filename, one of which must be given. */
struct host_options {
    const char *list, *file;
};
extern struct host_options host_options;
extern const struct option host_option_table[];
enum status hosts_given(struct hosts *ret);

/* ---- SLA ---- */

bool parse_percentage(const char *text, void *to, struct buf *why); /* double, more than 0, at most 100 */
bool parse_duration(const char *text, void *to, struct buf *why);   /* int64_t: seconds, of "1h30m" */

/* --grouping. false: each host is a group of its own; true: all are one. */
bool parse_grouping(const char *text, void *to, struct buf *why);

struct sla {
    double percentage; /* of a job's instances must be up */
    int64_t seconds;   /* for so long */
};

/* What becomes of a job if the group of a host goes down. */
struct sla_effect {
    struct str host;
    const char *job;
    struct sla wanted;
    double percentage;
    bool safe;
    int64_t safe_in; /* seconds until it would be safe; -1: not by waiting */
};
struct sla_effects {
    struct sla_effect *v; /* by host and job */
    uint32_t n;
};

/* The effects on production jobs of at least min_instances. hosts: only these; with n == 0, all. limit gives the SLA of
 * a job. */
enum status sla_probe(struct cluster *c, const struct hosts *hosts, int min_instances, bool one_group,
                      struct sla (*limit)(const char *job), struct sla_effects *ret);
/* Prints a table on a terminal; elsewhere lines like "host  job  percentage  True  0", with tabs. */
void sla_print(const struct sla_effects *e, bool only_unsafe);

#endif
