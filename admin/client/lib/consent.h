/* Shows the scheduler's plan of a call, and asks for consent to its harms. The client computes none of it. */
#ifndef AURORA_ADMIN_CLIENT_LIB_CONSENT_H
#define AURORA_ADMIN_CLIENT_LIB_CONSENT_H

#include "admin/client/lib/options.h"
#include "admin/client/lib/rpc.h"

/* --yes */
extern const struct option consent_options[];
/* --dry-run */
extern const struct option plan_options[];
/* --even-if-blocked, for every subcommand that stops instances in order to replace them. */
extern const struct option blocked_options[];

/* Prints each step on a line; nothing with --json. `plan` is NULL if the scheduler has made none. */
void plan_print_steps(const struct api_plan *plan);
/* For --dry-run: makes the dry run, and prints its warnings and its plan. */
enum status plan_show(struct cluster *c, enum api_method method, const void *args);

/* Lists what the plan harms, stops or waits for. If it has a harm, or is NULL, the user must agree: with --yes, or at a
 * terminal. The next call of the method is then bound to the plan. `refusal` is the message after a no. */
enum status consent_obtain(const struct api_plan *plan, enum api_method method, const char *refusal);

#endif
