/* aurora volume export, import, move, use and abort */
#include "admin/client/job/volume_backup.h"
#include "admin/client/job/volume_target.h"
#include "admin/client/jobfile/jobfile.h"
#include "admin/client/lib/output.h"
#include "admin/client/verbs.h"
#include "net/file_draft.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define INSTANCE_ARGUMENT ARGUMENT("CLUSTER/ROLE/ENV/NAME/INSTANCE", parse_instances_key, &o.key, "the instance")

static struct {
    struct job_key key;
    const char *file, *job_file, *id, *host;
    int64_t before_ms; /* 0: no --at */
    int size_mb;       /* 0: no --size */
    bool stop, live, yes, force, dry_run;
} o;
static struct transfer_watch watch = { .key = &o.key };

static bool uses_standard_stream(void)
{
    return strcmp(o.file, "-") == 0;
}

static enum status fail_on_file(const char *action)
{
    return fail(STATUS_FAILED, "Cannot %s %s: %s", action, o.file, strerror(errno));
}

/* ---- export ---- */

/* An earlier archive is replaced only by a whole one, so a regular file is first written as *ret_draft. */
static int open_output(struct file_draft *ret_draft)
{
    struct stat st;
    char resolved[PATH_MAX];
    if (uses_standard_stream()) return STDOUT_FILENO;
    if (stat(o.file, &st) == 0 && !S_ISREG(st.st_mode)) return open(o.file, O_WRONLY | O_CLOEXEC);
    if (lstat(o.file, &st) == 0 && S_ISLNK(st.st_mode) && realpath(o.file, resolved))
        o.file = arena_str(&client.arena, str_c(resolved)).p;
    *ret_draft = file_draft_create((char *)textf("%s.partial-XXXXXX", o.file));
    return ret_draft->fd;
}

static enum status choose_source(struct api_export_volume_args *args)
{
    TARGET_SET(args, &watch);
    watch.is_download |= o.before_ms != 0;
    if (watch.is_download && (o.stop || o.live))
        return usage_error(&volume_export, "an off-site copy needs neither --stop nor --live");
    if (watch.is_download)
        return backups_choose(&volume_export, &watch, (struct copy_choice){ .id = o.id, .before_ms = o.before_ms },
                              &args->copy_id);

    args->volume_id = str_c(o.id);
    THRIFT_SET(args, stop, o.stop);
    THRIFT_SET(args, live, o.live);
    return STATUS_OK;
}

static enum status export_volume(void)
{
    enum status st = target_find(&volume_export, &watch);
    if (st) return st;
    if (o.stop && o.live) return usage_error(&volume_export, "--stop and --live exclude each other");
    if (uses_standard_stream() && (client.json || isatty(STDOUT_FILENO)))
        return usage_error(&volume_export, "'-' needs a pipe or a file as standard output, and excludes --json");

    struct api_export_volume_args args = { .job = &o.key.job };
    st = choose_source(&args);
    if (st) return st;

    struct file_draft draft = { .fd = -1 };
    int fd = open_output(&draft);
    if (fd < 0) return fail_on_file("write");

    st = transfer_watch_begin(&watch, API_METHOD_EXPORT_VOLUME, &args);
    if (!st) {
        transfer_watch_receive(&watch, fd, uses_standard_stream() ? "standard output" : o.file);
        st = transfer_watch_end(&watch);
    }
    if (st) {
        file_draft_discard(&draft);
        return st;
    }

    /* The name must be durable too: a script may delete older copies next. */
    errno = draft.path ? file_draft_publish(&draft, o.file, DURABLE_NAME_IF_POSSIBLE) : 0;
    if (errno) return fail_on_file("write");

    if (client.json) print_json(&api_volume_transfer_desc, &watch.transfer);
    say("Exported %s of %s.", transfer_bytes_text(watch.transfer.bytes), target_name(&watch));

    /* A backup program would discard the archive after an exit status other than 0. */
    if (!target_runs_again(&watch)) warn("The instance is not running yet. See 'aurora job status'.");
    return STATUS_OK;
}

static const struct option export_options[] = {
    INSTANCE_ARGUMENT,
    ARGUMENT("FILE", parse_text, &o.file, "the archive; '-' is standard output"),
    SHARED_OPTION(watch),
    FLAG("stop", 0, &o.stop, "stop the instance during the copy"),
    FLAG("live", 0, &o.live, "let the instance run; files that it changes may be inconsistent"),
    VALUE("id", 0, "ID", parse_text, &o.id, "export this spare instead, or with --offsite this copy"),
    FLAG("offsite", 0, &watch.is_download, "download the newest off-site copy instead; the job need not exist"),
    VALUE("at", 0, "TIME", parse_copy_time, &o.before_ms, "the same for the newest copy up to this time"),
    OPTIONS_END,
};

const struct verb volume_export = {
    .name = "export",
    .summary = "Copy the volume of an instance to a tar archive, or download a dump",
    .description = "A volume in use needs --stop or --live. After --stop the instance starts again, also if this "
                   "command is killed. An existing file is replaced only by a whole archive. An off-site dump "
                   "may be edited between its first and last line, and then imported.",
    .options = export_options,
    .run = export_volume,
};

/* ---- import ---- */

static void describe_foreign_dump(const struct foreign_format *format, struct api_import_volume_args *args)
{
    THRIFT_SET(args, foreign_dump, true);
    if (format->dialect == DIALECT_POSTGRES) THRIFT_SET(args, preset, API_DUMP_KIND_POSTGRES);
    if (format->dialect == DIALECT_MYSQL) THRIFT_SET(args, preset, API_DUMP_KIND_MYSQL);
    if (format->dialect == DIALECT_ANY)
        warn(
            "The input is taken for SQL. Neither pg_dump nor mysqldump has marked its end, so check that it is whole.");
}

static enum status send_input(struct import_input *in, int fd, int64_t file_bytes, struct api_import_volume_args *args)
{
    const char *name = uses_standard_stream() ? "standard input" : o.file;
    if (!import_input_open(in, fd))
        return fail(STATUS_FAILED, "Cannot read %s: %s.", name, in->problem ? in->problem : strerror(errno));
    if (in->foreign) describe_foreign_dump(in->foreign, args);

    enum status st = transfer_watch_begin(&watch, API_METHOD_IMPORT_VOLUME, args);
    if (st) return st;

    /* The size of a compressed file is only a lower bound. */
    bool has_better_size = o.size_mb && (in->is_gzip || !file_bytes);
    transfer_watch_send(&watch, in, name, has_better_size ? (int64_t)o.size_mb << 20 : file_bytes);
    st = target_await_switch(&watch);
    return st ? st : target_await_services(&watch);
}

static enum status import_volume(void)
{
    enum status st = target_find(&volume_import, &watch);
    if (st) return st;
    if (uses_standard_stream() && (isatty(STDIN_FILENO) || (o.job_file && strcmp(o.job_file, "-") == 0)))
        return usage_error(&volume_import, "with '-', standard input must be the archive");

    if (watch.is_shared && o.job_file) return usage_error(&volume_import, "a shared directory needs no --job-file");

    struct job job = { 0 };
    struct job_key key = o.key;
    if (o.job_file) st = jobfile_find(o.job_file, &key, &job);
    if (st) return st;

    struct stat file;
    int fd = uses_standard_stream() ? STDIN_FILENO : open(o.file, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &file) != 0) return fail_on_file("read");

    struct api_import_volume_args args = { .job = &o.key.job, .description = job.description };
    TARGET_SET(&args, &watch);
    THRIFT_SET(&args, stop, o.stop);
    st = target_confirm(&volume_import, &watch, o.yes, "Use the archive in place of the present data of");
    if (st) return st;

    struct import_input *in = ARENA_NEW(&client.arena, struct import_input);
    st = send_input(in, fd, file.st_size, &args);
    import_input_release(in);
    return st;
}

static const struct option import_options[] = {
    INSTANCE_ARGUMENT,
    ARGUMENT("FILE", parse_text, &o.file, "a tar archive or a dump, also with gzip; '-' is standard input"),
    SHARED_OPTION(watch),
    FLAG("stop", 0, &o.stop, "restart the instance when the new volume is complete"),
    FLAG("yes", 'y', &o.yes, "do not ask"),
    VALUE("size", 0, "MB", parse_count, &o.size_mb,
          "the size of what a pipe or gzip brings, so that the volume fits it"),
    VALUE("job-file", 0, "FILE", parse_text, &o.job_file, "the job, if it has not been deployed yet"),
    DETACH_OPTION(watch),
    GROUP(jobfile_options),
    OPTIONS_END,
};

const struct verb volume_import = {
    .name = "import",
    .summary = "Give an instance a new volume from a tar archive or a dump",
    .description = "The present volume stays as a spare; if it is in use, --stop is required. A truncated archive "
                   "changes nothing. A job with a preset of data.backup.dump also loads plain SQL, as from pg_dump or "
                   "mysqldump, and pg_dump -Fc.",
    .options = import_options,
    .run = import_volume,
};

/* ---- move ---- */

static enum status move_volume(void)
{
    enum status st = target_find(&volume_move, &watch);
    if (st) return st;
    struct api_move_volume_args args = { .job = &o.key.job, .host = str_c(o.host) };
    THRIFT_SET(&args, instance, o.key.instances[0]);
    if (o.dry_run) {
        st = rpc_try(watch.cluster, API_METHOD_MOVE_VOLUME, &args);
        if (st) return st;
        return output_result(&api_move_volume_args_desc, &args, "Would move the volume of %s to %s, which has room.",
                             target_name(&watch), o.host ? o.host : "another agent");
    }

    st = target_confirm(&volume_move, &watch, o.yes, "The instance is down during the copy. Move");
    if (!st) st = transfer_watch_begin(&watch, API_METHOD_MOVE_VOLUME, &args);
    if (!st) st = target_await_switch(&watch);
    return st ? st : target_await_services(&watch);
}

static const struct option move_options[] = {
    INSTANCE_ARGUMENT,
    VALUE("to", 0, "HOST", parse_text, &o.host, "the new host (default: any on which the instance fits)"),
    FLAG("yes", 'y', &o.yes, "do not ask"),
    FLAG("dry-run", 0, &o.dry_run, "only check that the move could begin"),
    DETACH_OPTION(watch),
    OPTIONS_END,
};

const struct verb volume_move = {
    .name = "move",
    .summary = "Move an instance with its volume to another agent",
    .description = "Stops the instance, copies and verifies its files, and starts it on the copy. The source stays as "
                   "a spare. Ctrl-C aborts the move; it goes on if this command is killed or disconnected.",
    .options = move_options,
    .run = move_volume,
};

/* ---- use ---- */

static enum status use_volume(void)
{
    enum status st = target_find(&volume_use, &watch);
    if (st) return st;
    if (!o.id) return usage_error(&volume_use, "name the volume with --id; 'aurora volume list' shows the ids");
    struct api_use_volume_args args = { .job = &o.key.job, .volume_id = str_c(o.id) };
    TARGET_SET(&args, &watch);
    THRIFT_SET(&args, stop, o.stop);
    THRIFT_SET(&args, force, o.force);
    st = transfer_watch_begin(&watch, API_METHOD_USE_VOLUME, &args);
    if (!st) st = target_await_switch(&watch);
    return st ? st : target_await_services(&watch);
}

static const struct option use_options[] = {
    INSTANCE_ARGUMENT,
    VALUE("id", 0, "ID", parse_text, &o.id, "the volume"),
    SHARED_OPTION(watch),
    FLAG("stop", 0, &o.stop, "restart the instance if it is running"),
    FLAG("force", 0, &o.force, "accept a volume that is listed as incomplete"),
    DETACH_OPTION(watch),
    OPTIONS_END,
};

const struct verb volume_use = {
    .name = "use",
    .summary = "Give an instance one of its spare volumes",
    .description = "This undoes an import or a move. Nothing is copied: what was written since stays in the present "
                   "volume, which becomes a spare.",
    .options = use_options,
    .run = use_volume,
};

/* ---- abort ---- */

static enum status abort_transfer(void)
{
    enum status st = target_find(&volume_abort, &watch);
    if (st) return st;
    struct api_response *r;
    struct api_abort_volume_transfer_args args = { .job = &o.key.job };
    TARGET_SET(&args, &watch);
    st = rpc_ask(watch.cluster, API_METHOD_ABORT_VOLUME_TRANSFER, &args, RPC_REPEAT, &client.arena, &r);
    return st ? st : output_result(&api_response_desc, r, "%s", one_line(rpc_messages(r, &client.arena)));
}

static const struct option abort_options[] = { INSTANCE_ARGUMENT, SHARED_OPTION(watch), OPTIONS_END };

const struct verb volume_abort = {
    .name = "abort",
    .summary = "End the export, import or move of an instance's volume",
    .description = "The instance keeps its volume, and starts again if it was stopped for the transfer.",
    .options = abort_options,
    .run = abort_transfer,
};
