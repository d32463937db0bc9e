/* Which of restic's locks the scheduler may remove. Its children die with it, so a file keeps their process ids for its
 * successor. That has a fixed size: a later id may replace an earlier one, whose lock must then expire. */
#ifndef AURORA_ADMIN_SERVER_OFFSITE_LOCKS_H
#define AURORA_ADMIN_SERVER_OFFSITE_LOCKS_H

#include "core/base/arena.h"

#include <sys/types.h>

/* On any thread. A failure is ignored, since the child's lock expires in any case. */
void locks_note_child(const char *children_path, pid_t pid);
/* Whether the lock, as `restic cat lock` prints it, has expired or is that of a dead child. */
bool lock_is_abandoned(const char *children_path, struct str json, struct arena *a);

#endif
