/* The parameters ?dryRun and ?revision. A caller who meant one must never get the call without it. /api, /apibeta and
 * the pages ignore unknown parameters, as Aurora does, so those that resemble the two are recognized here. */
#ifndef AURORA_ADMIN_API_RPC_DRY_RUN_H
#define AURORA_ADMIN_API_RPC_DRY_RUN_H

#include "core/base/str.h"

enum dry_run {
    DRY_RUN_OFF, /* absent, or "false" wherever it occurs */
    DRY_RUN_ON,
    DRY_RUN_MISSPELT,
};

enum dry_run dry_run_of_query(struct str query);
/* Also true if the value of ?revision cannot be decoded. */
bool revision_is_misspelt(struct str query);
/* "dryRun" or "revision" if a member of the JSON arguments of /apibeta resembles it, or NULL. dryRun may be false. */
const char *option_in_body(struct str body);

#endif
