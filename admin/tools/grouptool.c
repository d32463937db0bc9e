#include "admin/tools/grouptool.h"

#include "admin/server/config/settings.h"
#include "admin/tools/new_group.h"
#include "core/base/err.h"
#include "log/disk/storage.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

enum { STATUS_DONE = 0, STATUS_USAGE = 2, STATUS_FAILED = 3 };

bool grouptool_wants(int argc, const char *const *argv)
{
    return argc > 2 && strcmp(argv[1], "log") == 0 && strcmp(argv[2], "new-group") == 0;
}

static int open_directory(const char *path, struct storage **ret, struct buf *why)
{
    /* Opening it for writing would create a new log. */
    struct storage *existing = NULL;
    int err = storage_open_read_only(path, &existing, why);
    storage_close(existing);
    if (!err) err = storage_open(path, 0, ret, why);
    if (err) return err;

    struct storage_metadata m;
    if (storage_metadata(*ret, &m) && m.quorum && m.id) return 0;
    buf_addf(why, "log directory %s: no scheduler has used it yet; there is nothing to change", path);
    return ERR_INVALID;
}

static int run(struct new_group_config *c, struct buf *why)
{
    int err = open_directory(flag_text(c->flags, FLAG_native_log_file_path), &c->storage, why);
    if (!err) err = new_group(c, why);
    storage_close(c->storage);
    return err;
}

/* Parses the words after the command. All but its own options are the scheduler's flags. */
static int parse_arguments(struct new_group_config *c, struct flags *flags, int argc, const char *const *argv,
                           struct buf *why)
{
    const char **rest = (const char **)xcalloc((size_t)argc, sizeof(*rest));
    int n = 0;
    for (int i = 2; i < argc; i++) { /* the command takes the place of the program name */
        if (strcmp(argv[i], "--dry-run") == 0)
            c->dry_run = true;
        else if (strcmp(argv[i], "--force") == 0)
            c->force = true;
        else
            rest[n++] = argv[i];
    }
    int err = flags_parse(flags, n, rest, settings_read_file, NULL, why);
    free((void *)rest);
    return err;
}

int grouptool(int argc, const char *const *argv, FILE *out, FILE *err)
{
    struct flags flags = { 0 };
    struct settings settings = { 0 };
    struct new_group_config c = { .flags = &flags, .out = out };
    struct buf why = { 0 };
    int status = STATUS_USAGE;
    assert(grouptool_wants(argc, argv));
    if (parse_arguments(&c, &flags, argc, argv, &why) == 0 && !flags.help &&
        settings_from_flags(&settings, &flags, &why) == 0)
        status = run(&c, &why) ? STATUS_FAILED : STATUS_DONE;
    if (flags.help)
        buf_adds(&why, "usage: aurora-scheduler log new-group [--dry-run] [--force] FLAGS: the scheduler's own, with "
                       "the new -native_log_quorum_size");
    if (status) (void)fprintf(err, "aurora-scheduler log new-group: %s\n", buf_cstr(&why));
    settings_release(&settings);
    flags_release(&flags);
    buf_release(&why);
    return status;
}
