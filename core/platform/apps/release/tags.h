/* Which tags a release looks at, and what it does if one has moved: the table in docs/reference/releases.md. */
#ifndef AURORA_CORE_PLATFORM_APPS_RELEASE_TAGS_H
#define AURORA_CORE_PLATFORM_APPS_RELEASE_TAGS_H

#include "core/sched/sched_impl.h"

enum tag_rule {
    TAG_TAKEN,
    TAG_IGNORED,         /* the release does not look at it */
    TAG_TAKEN_IF_FORCED, /* and otherwise refused */
    TAG_REFUSED,
};

/* What the jobs of a file say about one name. */
struct tag_use {
    enum tag_rule rule;
    enum tag_rule rule_if_built;      /* if the image is not from a registry, and so not from Docker Hub's library */
    const struct api_job_key *untold; /* a job with data whose `pull` would settle it; NULL: none. It is the file's. */
    bool is_due;                      /* the release changes a job with the name, or is forced */
    bool is_in_service;               /* a service or a cron job has the name now */
    struct api_resolved_image stored; /* in the step's scratch memory; without an id, it is new or unknown */
};

/* `before` is the file of the application's release, or NULL. Jobs with `pull: always` do not count. */
struct tag_use tag_survey(struct sched *s, const struct api_release_request *request,
                          const struct api_release_request *before, struct str name);
/* The part of it that follows from the file alone. */
enum tag_rule tag_rule_of(struct sched *s, const struct api_release_request *request, struct str name);
/* The job's image. It has no id if the job has another name, or its image is unknown. */
struct api_resolved_image tag_stored_image(struct sched *s, const struct api_job_key *key, struct str name);

bool task_always_pulls(struct sched *s, const struct api_task_config *task);
/* Any other name may be that of an image which was built on the agent. A pull would fail, or bring a stranger's. */
bool image_names_registry(struct str name);

#endif
