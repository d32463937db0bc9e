/* Job files. A file has one job, or a list of them: [{...}, {...}]. Each is written in one of three ways.
 *
 * The short and the long format are those of core/jobspec/jobspec.h.
 *
 * The third is that of Aurora's client, which its `job inspect --write-json` prints: {"cluster", "role", "environment",
 * "name", "task": {"processes": [..], "resources": {..}}, ..}, for jobs that Thermos runs.
 *
 * A file that is neither JSON nor YAML is a .aurora file, which Python evaluates (aurora/evaluate.h).
 *
 * Errors say in which line and column they are. {{name}} is replaced by the value of --bind name=value. */
#ifndef AURORA_ADMIN_CLIENT_JOBFILE_JOBFILE_H
#define AURORA_ADMIN_CLIENT_JOBFILE_JOBFILE_H

#include "admin/client/lib/keys.h"
#include "core/jobspec/bindings.h"
#include "core/jobspec/jobspec.h"
#include "core/json/yaml.h"

struct job {
    const char *cluster; /* if the file names one; otherwise NULL */
    struct api_job_configuration *description;
    struct api_job_update_settings *settings;
    struct api_metadata *update_metadata; /* options for JobUpdateRequest.metadata */
    uint32_t n_update_metadata;
    bool is_aurora;          /* from a .aurora file or Aurora's JSON: see aurora_job_prepare() */
    bool needs_tier;         /* the cluster's tiers decide what `production` means */
    bool has_application;    /* its file has */
    const struct node *node; /* in file_text; NULL if Python evaluated the file */
    struct json_text file_text;
};

struct jobs {
    struct job *v;
    uint32_t n;
    struct api_release_request *release; /* without jobs; NULL unless these are all jobs of an application's file */
};

/* --bind and --bind-file alone. */
extern const struct option bind_options[];
/* Reads the files of --bind-file, once. The result has each NAME=VALUE of both options. */
enum status binds_read(const struct texts **ret);
struct bindings binds_for_file(bool is_strict);

/* --bind, --bind-file and --read-json, for all verbs that read job files. */
extern const struct option jobfile_options[];

/* All jobs of a file, perhaps none; "-" is standard input. STATUS_CONFIG if it cannot be read. Everything is in
 * client.arena. An invalid job of a .aurora file causes a warning, and has only its key. */
enum status jobfile_read(const char *path, struct jobs *ret);
/* The job with this key. A file whose only job has no key gets this one. If no key was given (key->cluster is NULL),
 * the file must have exactly one job, and *key becomes that job's. STATUS_CONFIG. */
enum status jobfile_find(const char *path, struct job_key *key, struct job *ret);
/* For a subcommand that needs only the keys of a file. */
void jobfile_skip_warnings(void);
/* Whether an argument that may also be a key names a job file. */
bool jobfile_is_meant(const char *text, bool is_valid_key);
/* As jobfile_find(), but without a key it returns all jobs of the file. ret_keys has the key of each. */
enum status jobfile_select(const char *path, const struct job_key *key, struct jobs *ret, struct job_key **ret_keys);
/* Prints a warning with file and line for each value that no scheduler accepts. */
void jobfile_warn_of_rejections(const char *file, const struct job *job);

#endif
