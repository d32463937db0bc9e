/* What a scheduler can run, as one number that grows with the releases. The schedulers of a group agree through the
 * replicated log on the level that all of them support (log/paxos/membership.h), so the numbers are stored. A scheduler
 * joins no group in which a level between the first two runs (admin/server/cluster/peers.c). */
#ifndef AURORA_CORE_BASE_GROUP_FEATURES_H
#define AURORA_CORE_BASE_GROUP_FEATURES_H

enum group_features {
    GROUP_FEATURES_NONE = 0,     /* Java Aurora, or a voter that has not reported yet */
    GROUP_FEATURES_PREVIOUS = 7, /* PREVIOUS_RELEASE, and also 0.10.0 */
    GROUP_FEATURES_OWN = 8,
};

/* The oldest release whose programs may run beside these. */
#define PREVIOUS_RELEASE "0.11.0"
/* The first release with GROUP_FEATURES_OWN. */
#define OWN_FEATURES_RELEASE "0.12.0"

#endif
