/* The settings that all schedulers must share, because a failover would otherwise change what the cluster does.
 *
 * A *summary* has a line FLAG=DIGEST for each. It contains no value, and no digest of a password or a key. */
#ifndef AURORA_ADMIN_SERVER_COMMON_SETTINGS_H
#define AURORA_ADMIN_SERVER_COMMON_SETTINGS_H

#include "admin/server/config/settings.h"

/* The digest of the repository that -offsite_file names now; 0 without a valid file. Blocks. */
uint64_t common_settings_read_offsite(const struct flags *f);
struct str common_settings_summarize(const struct flags *f, const struct settings *s, uint64_t offsite,
                                     struct arena *a);
/* "-a, -b", or "" if they agree. A flag that one summary lacks, as that of another version may, is skipped. */
struct str common_settings_compare(struct str ours, struct str theirs, struct arena *a);

#endif
