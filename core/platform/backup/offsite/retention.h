/* Chooses the copies of one series that may be removed. docs/reference/offsite.md has the rules. */
#ifndef AURORA_CORE_PLATFORM_BACKUP_OFFSITE_RETENTION_H
#define AURORA_CORE_PLATFORM_BACKUP_OFFSITE_RETENTION_H

#include "core/cron/zone.h"

#include "api.gen.h"

/* The copies are sorted, newest first. Puts up to n ids into ret_ids, in that order, and returns their number. */
uint32_t retention_select(const struct api_offsite_copy *copies, uint32_t n, const struct api_backup_policy *policy,
                          const struct zone *zone, struct str *ret_ids);

#endif
