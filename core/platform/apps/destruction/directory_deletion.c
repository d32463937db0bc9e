/* deleteVolume for a shared directory. */
#include "core/platform/apps/destruction/destruction.h"

#include "core/base/limits.h"
#include "core/platform/apps/destruction/inventory.h"
#include "core/jobs/volume_commands.h"
#include "core/placement/volumes/directory_upkeep.h"
#include "core/placement/volumes/storage_checks.h"
#include "core/thrift/job_key.h"
#include "core/volumes/copies.h"

static bool retire_directory(struct command *c, const struct api_job_key *key, const struct api_shared_directory *d)
{
    if (d->n_copies >= LIMIT_DIRECTORY_COPIES)
        return REJECT(c, "A directory may have %d spares. Delete one with --id.", LIMIT_DIRECTORY_COPIES);
    if (command_is_dry(c, "delete the directory, and keep its files as a spare for a week.")) return true;

    struct str id = directory_retire(c->s, key);
    WARN(c, "the files stay for a week, as the spare %s; 'aurora volume use --shared' brings them back", id.p);
    return true;
}

static bool delete_directory(struct command *c, const struct api_job_key *key, const struct api_shared_directory *d,
                             bool with_data)
{
    /* A directory whose files are gone is only given up, so jobs may be waiting for it. */
    if (d->lost || directory_has_vanished(c->s, key) || storage_misses_directory(c->s, key)) {
        if (!command_is_dry(c, "let jobs start without the directory's files.")) directory_note_absent(c->s, key);
        return true;
    }
    if (d->absent) return REJECT(c, "The directory is gone, so only its spares can be deleted. Give --id.");

    struct str user = inventory_find_directory_user(c->s, key);
    if (user.p)
        return REJECT(c,
                      "Job %s uses the directory, or a version to which it could be reverted does. So only its spares "
                      "can be deleted. Stop and forget the job first, or give --id.",
                      user.p);
    if (!c->s->config.shared_storage.n) return REJECT(c, "The scheduler runs without -shared_storage.");
    if (!with_data) return retire_directory(c, key, d);

    if (d->n_copies) command_warn(c, STR("the directory's spares stay until you delete them with --id"));
    if (!command_is_dry(c, "delete the directory, with its files.")) directory_delete(c->s, key);
    return true;
}

static bool delete_of_directory(struct command *c, const struct api_job_key *key, struct str id)
{
    const struct api_shared_directory *d = directory_find(c->s->store, key);
    if (!d) return REJECT(c, "There is no such directory. See 'aurora volume list --shared'.");
    if (transfer_of_instance(c->s, key, SHARED_DIRECTORY))
        return REJECT(c, "A transfer of the directory is in progress. Wait, or run 'aurora volume abort --shared'.");

    bool with_data = str_eq(id, STR(DIRECTORY_CURRENT_ID));
    if (d->spare_id.p && (with_data || str_eq(id, d->spare_id)))
        return command_fail(c, API_RESPONSE_CODE_ERROR_TRANSIENT, "The directory's files are just becoming a spare.");
    if (d->deletion_id.p && (!id.n || with_data || str_eq(id, d->deletion_id))) {
        command_note(c, "The directory is already being deleted.");
        return true;
    }
    if (!id.n || with_data) return delete_directory(c, key, d, with_data);
    if (!directory_find_copy(d, id)) return REJECT(c, "The directory has no spare with this id.");
    if (!command_is_dry(c, "delete the spare, with its files.")) directory_delete_copy(c->s, key, id);
    return true;
}

void cmd_delete_data(struct command *c)
{
    const struct api_delete_volume_args *args = c->args;
    if (!args->shared || !job_key_valid(args->job))
        cmd_delete_volume(c);
    else if (command_ready(c))
        (void)delete_of_directory(c, args->job, args->volume_id);
}
