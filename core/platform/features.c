/* The platform's parts, and how the scheduler finds them. */
#include "core/platform/apps/destruction/destruction.h"
#include "core/platform/apps/release/release.h"
#include "core/platform/backup/offsite/offsite.h"
#include "core/platform/backup/transfer/transfer.h"
#include "core/platform/methods.h"
#include "core/platform/network/addresses/addresses.h"
#include "core/platform/network/certificates/certificates.h"
#include "core/platform/network/edges/edges.h"
#include "core/platform/network/routes/routes.h"
#include "core/platform/network/traffic/traffic.h"

#include "core/deploy/deploy.h"
#include "core/record/record.h"
#include "core/replace/pulls.h"
#include "core/status/problems.h"
#include "core/status/status.h"
#include "core/usage/rows.h"

/* In the order in which they hear of changes. The second column is the scheduler's feature that each follows. */
/* clang-format off */
static const struct added_feature features[] = {
    { &traffic_feature,          &usage_feature },
    { &error_rate_feature,       &usage_feature },
    { &transfer_feature,         &pull_feature },
    { &routes_feature,           &record_feature },
    { &edges_feature,            &record_feature },
    { &addresses_feature,        &record_feature },
    { &misleading_names_feature, &record_feature },
    { &shared_users_feature,     &record_feature },
    { &release_feature,          &stop_feature },
    { &certificates_feature,     &notices_feature },
    { &offsite_feature,          &notices_feature },
    { &destruction_feature,      &notices_feature },
};
/* clang-format on */

const struct sched_extension sched_extension = {
    .features = features,
    .n_features = sizeof(features) / sizeof(*features),
    .methods = platform_methods,
};
