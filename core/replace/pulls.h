/* Brings an image to an agent before a task needs it there, and tells which image its name stands for.
 *
 * Mesos has no call for that. So a pull is an operation whose task, the *probe*, starts the image with the job's login.
 * The container has no network or variables, and only the files that may be that login,
 * and runs `true` in place of the image's program. mesos-local
 * creates no container for it.
 *
 * Callers ask again until the pull has ended, and share it. A new leader ends the pulls of its predecessor. */
#ifndef AURORA_CORE_REPLACE_PULLS_H
#define AURORA_CORE_REPLACE_PULLS_H

#include "core/sched/sched_impl.h"

extern const struct sched_feature pull_feature;

struct pull_request {
    const struct api_task_config *job; /* gives the login, the owner and the containerizer */
    struct str name;
    struct launch_image image; /* zeroed: whatever the name stands for */
    enum pull_mode mode;
    struct str agent_id; /* unset: one that runs the job, or else any that may */
    int64_t since_ms;    /* on the monotonic clock; a pull that has ended earlier does not count */
    bool keeps_image;    /* it is for a release: launch_task.is_released */
};

enum pull_state {
    PULL_UNDER_WAY,
    PULL_UNANSWERED, /* no agent could run the probe */
    PULL_DONE,
    PULL_FAILED,
};

/* Its strings are in the step's scratch memory. */
struct pull_result {
    enum pull_state state;
    struct api_resolved_image image; /* with PULL_DONE. It has no id if the agent has not told that. */
    struct str volumes;              /* with PULL_DONE: status_update.image_volumes */
    bool is_local;                   /* the image is known not to have come from the registry of its name */
    bool is_one_server;
    struct str failure; /* with PULL_FAILED */
};

/* Begins the pull, unless an equal one is under way or has ended. */
struct pull_result pull_ask(struct sched *s, const struct pull_request *request);
/* Whether a recent pull has left the image on the agent. */
bool pull_has_delivered(const struct sched *s, const struct pull_request *request);

#endif
