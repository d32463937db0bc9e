/* The help that lists commands, and the hints for one that does not exist. */
#ifndef AURORA_ADMIN_CLIENT_COMMAND_LIST_H
#define AURORA_ADMIN_CLIENT_COMMAND_LIST_H

#include "admin/client/verbs.h"

void list_aurora_commands(struct buf *out);
void list_admin_commands(struct buf *out);
void list_subcommands(struct buf *out, const struct noun *n);

/* "; did you mean 'aurora task logs'?", or "". `typed` is the noun before the unknown word, or NULL. */
const char *suggest_commands(const struct noun *typed, const char *word);

#endif
