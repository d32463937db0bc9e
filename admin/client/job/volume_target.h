/* What the subcommands of `aurora volume` work on: the volume of an instance, or with --shared a shared directory. */
#ifndef AURORA_ADMIN_CLIENT_JOB_VOLUME_TARGET_H
#define AURORA_ADMIN_CLIENT_JOB_VOLUME_TARGET_H

#include "admin/client/job/transfer_watch.h"
#include "admin/client/verbs.h"
#include "core/thrift/task_data.h"

#define SHARED_OPTION(watch) FLAG("shared", 0, &(watch).is_shared, "the key is ROLE/ENV/NAME of a shared directory")
#define DETACH_OPTION(watch)                                                                                           \
    FLAG("detach", 'd', &(watch).detaches, "exit when the data is in place, without waiting for the services")

/* Sets `instance` and `shared` in the arguments of a call. */
#define TARGET_SET(args, w)                                                                                            \
    do {                                                                                                               \
        (args)->shared = (args)->has_shared = (w)->is_shared;                                                          \
        THRIFT_SET(args, instance, (w)->is_shared ? SHARED_DIRECTORY : (w)->key->instances[0]);                        \
    } while (0)

/* Checks w->key, and sets w->cluster. */
enum status target_find(const struct verb *v, struct transfer_watch *w);
/* In client.arena. */
const char *target_name(const struct transfer_watch *w);
/* Asks "ACTION TARGET?", unless `yes` is set. */
enum status target_confirm(const struct verb *v, const struct transfer_watch *w, bool yes, const char *action);
/* Waits for the instance if the transfer has stopped it. False if it does not run again. */
bool target_runs_again(const struct transfer_watch *w);
/* Follows a transfer that replaces the target's data to its end, and prints the outcome. */
enum status target_await_switch(struct transfer_watch *w);
/* Then waits for the verdict on the instance, or on each service that mounts the directory: the command has succeeded
 * only if they work with the data. */
enum status target_await_services(const struct transfer_watch *w);

#endif
