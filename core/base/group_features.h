/* What a scheduler can run, as one number that grows with the releases. The schedulers of a group agree through the
 * replicated log on the level that all of them support (log/paxos/membership.h). A request that an older leader would
 * run wrongly must be rejected below its level; see sched_group_supports(). */
#ifndef AURORA_CORE_BASE_GROUP_FEATURES_H
#define AURORA_CORE_BASE_GROUP_FEATURES_H

enum group_features {
    GROUP_FEATURES_NONE = 0, /* Java Aurora, and releases up to 0.2.0 */
    GROUP_FEATURES_0_3 = 1,  /* membership in the replicated log, job records */
    GROUP_FEATURES_0_4 = 2,  /* stored secrets, and the job fields with .needs_0_4 */
    GROUP_FEATURES_0_6 = 3,  /* the job fields with .needs_0_6 */
    GROUP_FEATURES_0_7 = 4,  /* the records of core/store/feature_records.h, and the job fields with .needs_0_7 */
    GROUP_FEATURES_0_8 = 5,  /* the addresses of jobs */
    GROUP_FEATURES_0_9 = 6,  /* addresses of instances; guards of routes; rehearsals; spares of deletions */
    GROUP_FEATURES_0_10 = 7, /* the job fields with .needs_0_10 */
    GROUP_FEATURES_OWN = GROUP_FEATURES_0_10,
};

#endif
