/* What the thread of one offsite_work does. */
#ifndef AURORA_ADMIN_SERVER_OFFSITE_TASKS_H
#define AURORA_ADMIN_SERVER_OFFSITE_TASKS_H

#include "admin/server/config/flags.h"
#include "admin/server/offsite/handover.h"
#include "admin/server/backup/lineage.h"
#include "core/platform/backup/offsite/offsite.h"

struct offsite_run {
    const struct offsite_work *work;
    const struct flags *flags;
    struct lineage lineage;
    const char *backup_name, *state_tags; /* for OFFSITE_COPY_STATE */
    struct handover handover;             /* for a transfer */
    atomic_bool is_cancelled;
    bool has_traits; /* the file could be read */
    struct offsite_traits traits;
    struct offsite_result result;
    struct arena arena;
};

/* Blocks until the result is complete. */
void offsite_perform(struct offsite_run *run);

#endif
