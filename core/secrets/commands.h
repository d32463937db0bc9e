/* The methods for stored secrets. A value is encrypted before its call becomes an event, and arrives here as a
 * secret_input (core/sched/sched.h). See docs/secrets.md. */
#ifndef AURORA_CORE_SECRETS_COMMANDS_H
#define AURORA_CORE_SECRETS_COMMANDS_H

#include "core/sched/command.h"

void cmd_set_secret(struct command *c);
void cmd_list_secrets(struct command *c);
void cmd_delete_secret(struct command *c);
void cmd_restore_secret(struct command *c);
void cmd_copy_secrets(struct command *c);
void cmd_reencrypt_secrets(struct command *c);

/* Removes a stored secret, whether or not a job uses it. */
void secret_remove(struct sched *s, struct str role, struct str environment, struct str name);

#endif
