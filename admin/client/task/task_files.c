/* aurora task files and download */
#include "admin/client/lib/output.h"
#include "admin/client/lib/outputs.h"
#include "admin/client/lib/terminal.h"
#include "admin/client/task/agent_proxy.h"
#include "admin/client/verbs.h"
#include "core/json/tree.h"
#include "core/json/write.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

static struct {
    struct job_key key;
    const char *path, *destination, *sidecar;
    bool previous, whole;
} o;

static const struct option sandbox_options[] = {
    ARGUMENT("CLUSTER/ROLE/ENV/NAME[/INSTANCE]", parse_instances_key, &o.key, "the instance (default: the first)"),
    VALUE("sidecar", 0, "NAME", parse_text, &o.sidecar, "use the sandbox of this sidecar"),
    FLAG("previous", 'p', &o.previous, "the run before the current one, for example after a crash"),
    OPTIONS_END,
};

/* ---- files ---- */

static const struct option files_options[] = {
    GROUP(sandbox_options),
    OPTIONAL_ARGUMENT("DIRECTORY", parse_text, &o.path, "relative to the sandbox"),
    OPTIONS_END,
};

static void print_directory(const struct node *list)
{
    struct table_out table = { 0 };
    table_row(&table, "NAME", "BYTES", "MODIFIED", NULL);
    for (const struct node *entry = list ? list->first : NULL; entry; entry = entry->next) {
        const struct node *name = node_member(entry, "name"), *size = node_member(entry, "size");
        const struct node *is_directory = node_member(entry, "folder"), *time = node_member(entry, "at");
        if (!name || !size || !is_directory || !time) continue;
        table_row(&table, textf("%s%s", one_line(name->string), is_directory->number != 0 ? "/" : ""),
                  is_directory->number != 0 ? "-" : textf("%.0f", size->number), time_text((int64_t)time->number),
                  NULL);
    }
    table_print(&table);
}

/* A Mesos agent lists a file as an empty directory, but reads only a file. */
static enum status check_is_directory(struct cluster *c, struct str task_id)
{
    struct rpc_page page = { 0 };
    enum status st =
        rpc_get_page(c, output_path("output", task_id, o.sidecar, "file", o.path, &client.arena), &client.arena, &page);
    return !st && page.status == 200 ? fail(STATUS_FAILED, "The path is not a directory.") : st;
}

static enum status list_files(struct cluster *c)
{
    struct str task_id;
    struct rpc_page page = { 0 };
    enum status st = proxy_choose_task(c, &o.key, o.previous ? TASK_PREVIOUS : TASK_LATEST, &task_id);
    if (!st)
        st = rpc_get_page(c, output_path("files", task_id, o.sidecar, "path", o.path ? o.path : "", &client.arena),
                          &client.arena, &page);
    if (!st && page.status != 200) st = proxy_fail(page.status, page.body, "");
    if (!st && o.path && *o.path && !strchr(page.body.p, '{')) st = check_is_directory(c, task_id);
    if (!st && client.json) printf("%s\n", page.body.p);
    if (!st && !client.json) print_directory(page.root);
    return st;
}

const struct verb task_files = {
    .name = "files",
    .summary = "List a directory in the sandbox of an instance",
    .description = "It also works after the task has terminated, until the agent removes the sandbox.",
    .options = files_options,
    .run_in = list_files,
};

/* ---- download ---- */

static const struct option download_options[] = {
    GROUP(sandbox_options),
    ARGUMENT("FILE", parse_text, &o.path, "relative to the sandbox"),
    OPTIONAL_ARGUMENT("DEST", parse_text, &o.destination,
                      "a file or directory; '-' is standard output (default: the current directory)"),
    FLAG("whole", 0, &o.whole, "fail if a part of the output has been trimmed"),
    OPTIONS_END,
};

struct local_file {
    const char *path;
    FILE *stream; /* opened with the first data, so that an error leaves an existing file alone */
};

static bool save_data(struct str data, void *file)
{
    struct local_file *f = file;
    if (!f->stream) f->stream = fopen(f->path, "we");
    bool ok = f->stream && fwrite(data.p, 1, data.n, f->stream) == data.n;
    if (!ok) fail(STATUS_CRASH, "%s: %s", f->path, strerror(errno));
    return ok;
}

static const char *local_path(void)
{
    struct stat info;
    const char *slash = strrchr(o.path, '/'), *name = slash ? slash + 1 : o.path;
    if (!o.destination) return name;
    slash = strrchr(o.destination, '/');
    if (slash && !slash[1]) return textf("%s%s", o.destination, name);
    bool is_directory = stat(o.destination, &info) == 0 && S_ISDIR(info.st_mode);
    return is_directory ? textf("%s/%s", o.destination, name) : o.destination;
}

/* Continues a download that has met a gap. */
static enum status download_kept_output(struct download *d)
{
    long long removed = d->gap.bytes;
    if (o.whole)
        return fail(STATUS_FAILED, "%s: at least %lld bytes of output were removed. A task with more disk keeps more.",
                    d->file, removed);

    warn("%s: at least %lld bytes of output were removed; a line marks the place. A task with more disk keeps more.",
         d->file, removed);
    d->skips_gaps = true;
    return proxy_download(d);
}

static enum status download_file(struct cluster *c)
{
    bool to_stdout = o.destination && strcmp(o.destination, "-") == 0;
    struct local_file file = { .path = local_path() };
    struct download d = {
        .cluster = c, .sidecar = o.sidecar, .file = o.path, .on_data = to_stdout ? NULL : save_data, .arg = &file
    };
    terminal_allow_raw_pipes();
    enum status st = proxy_choose_task(c, &o.key, o.previous ? TASK_PREVIOUS : TASK_LATEST, &d.task_id);
    if (!st) st = proxy_download(&d);
    int64_t removed = d.gap.bytes;
    if (removed) st = download_kept_output(&d);
    if (to_stdout) return st;

    if (!st && !save_data(STR(""), &file)) st = STATUS_CRASH; /* an empty file has no data */
    if (file.stream && fclose(file.stream) != 0 && !st) st = fail(STATUS_CRASH, "%s: %s", file.path, strerror(errno));
    if (st) return file.stream ? fail(st, "%s is incomplete.", file.path) : st;

    struct buf out = { 0 };
    if (client.json) {
        json_begin_object(&out);
        json_add_string_field(&out, "file", str_c(file.path));
        json_add_int_field(&out, "bytes", d.offset);
        if (removed) json_add_int_field(&out, "removed", removed);
        json_end_object(&out);
    } else {
        buf_addf(&out, "Saved %s (%s).", file.path, plural((uint64_t)d.offset, "byte"));
    }
    return print_buf(&out);
}

const struct verb task_download = {
    .name = "download",
    .summary = "Download a file from the sandbox of an instance",
    .description = "The file may be binary and of any size. One that was rendered with secrets is not served; "
                   "'aurora task exec' can read it.",
    .options = download_options,
    .run_in = download_file,
};
