/* The file of -tier_config: {"default": NAME, "tiers": {NAME: {"preemptible": bool, "revocable": bool}}} */
#ifndef AURORA_ADMIN_SERVER_CONFIG_TIER_FILE_H
#define AURORA_ADMIN_SERVER_CONFIG_TIER_FILE_H

#include "core/json/file.h"
#include "core/sched/sched.h"

/* Sets the tiers of c, in the file's arena. Returns ERR_INVALID and leaves c unchanged after an error. */
int tier_file_read(struct sched_config *c, struct json_file *f);

#endif
