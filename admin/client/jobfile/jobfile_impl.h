/* The parts of the reader of job files. */
#ifndef AURORA_ADMIN_CLIENT_JOBFILE_JOBFILE_IMPL_H
#define AURORA_ADMIN_CLIENT_JOBFILE_JOBFILE_IMPL_H

#include "admin/client/jobfile/jobfile.h"
#include "core/jobspec/bindings.h"
#include "core/json/tree.h"
#include "core/json/write.h"

/* A file that is being read. After the first error nothing else is reported. */
struct source {
    const char *path;
    struct str text;
    struct json_text yaml; /* set if the text is a translation of YAML */
    struct bindings bindings;
    enum status status;
    bool is_quiet;                /* prints no errors */
    bool is_strict;               /* --read-json or a .aurora file: all rules of Aurora's client apply */
    bool is_generated;            /* the text is the output of the evaluator, so its lines mean nothing to the user */
    bool is_listing;              /* only the keys of the jobs are needed */
    const struct job_key *wanted; /* the job that the command line names, or NULL */
};

/* "hello.json:3:12: message" */
void source_error(struct source *s, const char *at, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
void source_warning(const struct source *s, const char *at, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

/* binds.c */
/* The value of the last --bind for this name, or NULL. */
const char *jobfile_binding(const char *name);

/* Reports an error if the job has an unbound name near one of `unused`, the names of --bind that the file lacks. */
void reject_mistyped_binds(struct source *s, const struct node *job, const struct texts *unused);

/* The form of Aurora's client: what `aurora job inspect --write-json` prints, and --read-json reads. */
bool is_aurora_job(const struct node *n);
void aurora_job_read(struct source *s, const struct node *n, struct job *ret);
/* Makes ret a job that has only the cluster, role, environment and name of n. Returns false if another job is
 * wanted. */
bool aurora_job_read_key(const struct source *s, const struct node *n, struct job *ret);

#endif
