/* The parameter ?dryRun. A caller who meant it must never get the real call. /api, /apibeta and the pages ignore
 * unknown parameters, as Aurora does, so those that resemble dryRun are recognized here. */
#ifndef AURORA_ADMIN_API_RPC_DRY_RUN_H
#define AURORA_ADMIN_API_RPC_DRY_RUN_H

#include "core/base/str.h"

enum dry_run {
    DRY_RUN_OFF, /* absent, or "false" wherever it occurs */
    DRY_RUN_ON,
    DRY_RUN_MISSPELT,
};

enum dry_run dry_run_of_query(struct str query);
/* Whether the JSON arguments of /apibeta have a member that resembles dryRun and is not false. */
bool dry_run_is_in_body(struct str body);

#endif
