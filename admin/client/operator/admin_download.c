/* aurora_admin scheduler_download_backup: copies the leader's newest backup to this machine. The bytes go to a hidden
 * file, which gets its name only when it is verified and on the disk. */
#include "admin/client/lib/output.h"
#include "admin/client/lib/terminal.h"
#include "admin/client/operator/admin.h"
#include "admin/client/verbs.h"
#include "core/json/write.h"
#include "log/entry/backup.h"
#include "net/file_draft.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* How often a newer backup may overtake the download. */
enum { MAX_RESTARTS = 3 };

static const char *destination;

static const struct option options[] = {
    GROUP(admin_options),
    ARGUMENT("FILE", parse_text, &destination,
             "the file to write, or a directory in which the backup keeps its name; '-' is standard output"),
    OPTIONS_END,
};

struct download {
    FILE *file;
    struct backup_seal seal; /* its n is the offset of the next part */
    unsigned restarts;
    bool is_complete;
    /* Of the first part. */
    struct str name;
    int64_t timestamp_ms;
};

static enum status fail_to_write(void)
{
    return fail(STATUS_FAILED, "Cannot write to %s: %s", destination, strerror(errno));
}

static enum status restart(struct download *d)
{
    if (d->restarts++ == MAX_RESTARTS)
        return fail(STATUS_FAILED, "The leader writes backups faster than they can be downloaded.");
    d->seal = (struct backup_seal){ 0 };
    if (fseek(d->file, 0, SEEK_SET) != 0 || ftruncate(fileno(d->file), 0) != 0) return fail_to_write();
    return STATUS_OK;
}

static enum status take_part(struct download *d, const struct api_backup_part *part)
{
    /* The name becomes a part of a path. */
    if (!part || !part->backup_id.p || fnmatch(BACKUP_PREFIX BACKUP_TIME_PATTERN, part->backup_id.p, 0) != 0)
        return fail(STATUS_UNKNOWN, "The scheduler's response does not name a backup.");

    if (!d->seal.n) {
        d->name = arena_str(&client.arena, part->backup_id);
        d->timestamp_ms = part->timestamp_ms;
    }
    /* The leader has written a newer backup, or another scheduler leads. */
    if (part->timestamp_ms != d->timestamp_ms) return restart(d);

    if (part->data.n && fwrite(part->data.p, part->data.n, 1, d->file) != 1) return fail_to_write();
    backup_seal_feed(&d->seal, part->data.p, part->data.n);
    d->is_complete = !part->data.n || (int64_t)d->seal.n >= part->file_bytes;
    return STATUS_OK;
}

static enum status fetch_part(struct download *d, struct cluster *c)
{
    struct arena a = { 0 };
    struct api_download_backup_args args = { .has_offset = true, .offset = (int64_t)d->seal.n };
    struct api_response *r;
    enum status st = rpc_ask(c, API_METHOD_DOWNLOAD_BACKUP, &args, RPC_REPEAT, &a, &r);
    if (!st) st = take_part(d, r->result->backup_part);
    if (!st && d->is_complete && r->n_details) warn("%s", rpc_messages(r, &a).p);
    arena_release(&a);
    return st;
}

static enum status verify(const struct download *d)
{
    enum backup_seal_state seal = backup_seal_check(&d->seal);
    if (seal == BACKUP_SEAL_INTACT) return STATUS_OK;
    return fail(STATUS_FAILED, "%s was not saved, since it %s. scheduler_backup_now writes a new backup.", d->name.p,
                seal == BACKUP_SEAL_ABSENT ? "has no checksum" : "is corrupt");
}

/* Fills, verifies, syncs and closes the file. */
static enum status fetch(struct download *d, struct cluster *c, int fd)
{
    d->file = fdopen(fd, "w");
    if (!d->file) return fail_to_write();

    enum status st = STATUS_OK;
    while (!st && !d->is_complete) st = fetch_part(d, c);
    if (!st) st = verify(d);
    if (!st && (fflush(d->file) != 0 || fsync(fd) != 0)) st = fail_to_write();
    if (fclose(d->file) != 0 && !st) st = fail_to_write();
    return st;
}

/* When the backup in this file was made. 0 if there is no file, or if it does not begin as a backup. */
static int64_t time_of_file(const char *path)
{
    uint8_t head[BACKUP_HEAD_BYTES];
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) return 0;
    ssize_t n = read(fd, head, sizeof(head));
    (void)close(fd);
    return n == BACKUP_HEAD_BYTES ? backup_head_parse(head).timestamp_ms : 0;
}

/* Moves a newer backup aside. It does not keep its name: it may be of another cluster, or from a wrong clock. */
static enum status keep_newer(const struct download *d, const char *path)
{
    int64_t present_ms = time_of_file(path);
    if (present_ms <= d->timestamp_ms) return STATUS_OK;

    const char *aside = textf("%s.newer", path);
    if (present_ms > time_of_file(aside) && rename(path, aside) != 0) return fail_to_write();
    warn("The leader's backup is older than the one that it replaces. The newest one is kept as %s.", aside);
    return STATUS_OK;
}

static void print_result(const struct download *d, const char *path)
{
    if (!client.json) {
        printf("Saved and verified %s, the state of %s.\n", path, zoned_time_text(d->timestamp_ms));
        return;
    }
    struct buf out = { 0 };
    json_begin_object(&out);
    json_add_string_field(&out, "backupId", d->name);
    json_add_string_field(&out, "path", str_c(path));
    json_add_int_field(&out, "timestampMs", d->timestamp_ms);
    json_end_object(&out);
    print_buf(&out);
}

/* The bytes wait in a temporary file, because a download may start again, and only a verified one may leave. */
static enum status download_to_stdout(struct cluster *c)
{
    if (client.json || isatty(STDOUT_FILENO))
        return usage_error(&admin_download_backup,
                           "'-' needs a pipe or a file as standard output, and excludes --json");

    destination = "a temporary file";
    FILE *copy = tmpfile();
    if (!copy) return fail_to_write();
    struct download d = { 0 };
    enum status st = fetch(&d, c, dup(fileno(copy)));

    destination = "standard output";
    terminal_allow_raw_pipes();
    static char bytes[64 << 10];
    for (off_t at = 0; !st && at < (off_t)d.seal.n;) {
        ssize_t n = pread(fileno(copy), bytes, sizeof(bytes), at);
        if (n <= 0 || fwrite(bytes, (size_t)n, 1, stdout) != 1 || fflush(stdout) != 0) st = fail_to_write();
        at += n;
    }
    (void)fclose(copy);
    if (!st) say("Verified %s, the state of %s.", d.name.p, zoned_time_text(d.timestamp_ms));
    return st;
}

static enum status download(struct cluster *c)
{
    if (strcmp(destination, "-") == 0) return download_to_stdout(c);

    /* The rename would replace a device, a pipe or a link such as /dev/stdout, and not write to it. */
    struct stat found;
    bool is_directory = stat(destination, &found) == 0 && S_ISDIR(found.st_mode);
    if (!is_directory && lstat(destination, &found) == 0 && !S_ISREG(found.st_mode))
        return fail(STATUS_FAILED, "%s is neither a regular file nor a directory.", destination);

    const char *directory = destination;
    if (!is_directory) directory = dirname((char *)arena_str(&client.arena, str_c(destination)).p);
    char *pattern = (char *)textf("%s/.partial-backup-XXXXXX", directory);
    struct file_draft draft = file_draft_create(pattern);
    if (draft.error) return fail_to_write();

    struct download d = { 0 };
    const char *path = destination;
    enum status st = fetch(&d, c, dup(draft.fd));
    if (!st && is_directory) path = textf("%s/%s", directory, d.name.p);
    if (!st) st = keep_newer(&d, path);
    if (st) {
        file_draft_discard(&draft);
        return st;
    }

    errno = file_draft_publish(&draft, path, DURABLE_NAME);
    if (errno) return fail_to_write();
    print_result(&d, path);
    return STATUS_OK;
}

const struct verb admin_download_backup = {
    .name = "scheduler_download_backup",
    .summary = "Copy the leader's newest backup to this machine",
    .description = "The file appears only when it is complete and its checksum is correct. Only its owner may read it. "
                   "It needs the permission thrift.AuroraAdmin:downloadBackup.",
    .options = options,
    .run_in = download,
};
