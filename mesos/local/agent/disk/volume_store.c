#include "mesos/local/agent/disk/volume_store.h"

#include "mesos/local/agent/disk/volumes.h"
#include "mesos/local/agent/sandbox/files.h"
#include "mesos/agent/output/paths.h"

#include "core/base/logline.h"
#include "net/file_draft.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>
#include <utlist.h>

#define CHECKPOINT "checkpoint"
#define COPY "checkpoint.copy"

enum { MAX_FILE_BYTES = 64 << 20, FAILURES_PER_LOG_LINE = 60 };

struct pending {
    uint32_t agent;
    struct buf file;
    int error, trash_error; /* errno of the last attempt */
    bool has_trash;
    uint32_t failures;
    struct pending *next;
};

struct volume_store {
    uv_loop_t *loop;
    const char *work_dir;
    struct pending *queue; /* short, since each entry uses up an offer */
    uv_work_t work;        /* for the first entry */
    bool is_writing, is_closing, has_new_trash;
};

/* ---------------- reading ---------------- */

/* As volume_list_decode(). A missing file is an empty list. */
static const char *read_list(const char *path, struct arena *a, const volume_list **ret)
{
    struct buf file = { 0 };
    uint64_t size = 0;
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 && errno != ENOENT) return "cannot be opened";

    const char *problem = "cannot be read";
    if (fd < 0 || (files_read(fd, 0, MAX_FILE_BYTES, &file, &size) == 0 && size == file.len))
        problem = volume_list_decode(&file, a, ret);
    buf_release(&file);
    return problem;
}

static bool has_volume(const volume_list *list, const char *id)
{
    for (size_t i = 0; i < list->n_resources; i++) {
        const Mesos__Resource__DiskInfo *disk = list->resources[i]->disk;
        if (disk && disk->persistence && strcmp(disk->persistence->id, id) == 0) return true;
    }
    return false;
}

/* Logs each directory that the list lacks, and returns whether there is one. They are never removed. */
static bool report_unlisted(const char *directory, const volume_list *list)
{
    bool has_unlisted = false;
    glob_t found = path_glob(directory, "roles/*/*");
    for (size_t i = 0; i < found.gl_pathc; i++) {
        if (has_volume(list, strrchr(found.gl_pathv[i], '/') + 1)) continue;
        logline(LOG_WARN, "volume-unlisted", "path=%s", log_value(str_c(found.gl_pathv[i])).text);
        has_unlisted = true;
    }
    globfree(&found);
    return has_unlisted;
}

/* For a checkpoint beside volumes that it does not list. */
static const char *check_for_loss(const char *path, bool has_copy)
{
    struct stat st;
    if (stat(path, &st) != 0) return "is missing, but the agent has volumes";
    if (st.st_size > 0) return NULL;

    /* Accept what 0.6.0 leaves if its user cannot delete the files that a container has put into the last volume. */
    if (!has_copy && geteuid() != 0) return NULL;
    return "is empty, but the agent has volumes";
}

const volume_list *volume_store_recover(const struct volume_store *s, uint32_t agent, struct arena *a,
                                        struct buf *err_text)
{
    const char *path = volumes_path(s->work_dir, agent, CHECKPOINT, a),
               *copy = volumes_path(s->work_dir, agent, COPY, a);
    bool has_copy = access(copy, F_OK) == 0;
    const volume_list *list = NULL;
    const char *problem = read_list(path, a, &list);
    if (!problem && report_unlisted(volumes_path(s->work_dir, agent, "", a), list))
        problem = check_for_loss(path, has_copy);
    if (!problem) return list;

    buf_addf(err_text, "%s %s. No volume was changed.", path, problem);
    if (has_copy && !read_list(copy, a, &list)) buf_addf(err_text, " Copy %s over it, and start again.", copy);
    return NULL;
}

/* ---------------- writing, in the pool ---------------- */

static bool replace_file(const char *path, const struct buf *content, struct arena *a)
{
    struct file_draft draft = file_draft_open(arena_textf(a, "%s.new", path), O_TRUNC, 0666);
    file_draft_add(&draft, content->data, content->len);
    errno = file_draft_publish(&draft, path, DURABLE_CONTENT);
    return errno == 0;
}

static bool sync_directory(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return false;
    bool ok = fsync(fd) == 0 || errno == EINVAL; /* some file systems cannot sync a directory */
    close(fd);
    return ok;
}

/* The directories above may be new too. */
static bool write_files(const char *work_dir, const struct pending *p, struct arena *a)
{
    return path_make_directory(volumes_path(work_dir, p->agent, "roles", a)) &&
           replace_file(volumes_path(work_dir, p->agent, COPY, a), &p->file, a) &&
           replace_file(volumes_path(work_dir, p->agent, CHECKPOINT, a), &p->file, a) &&
           sync_directory(volumes_path(work_dir, p->agent, ".", a)) &&
           sync_directory(volumes_path(work_dir, p->agent, "..", a)) && sync_directory(work_dir);
}

static void write_first(uv_work_t *work)
{
    const struct volume_store *s = work->data;
    struct pending *p = s->queue;
    struct arena a = { 0 };
    const volume_list *before = NULL, *after = NULL;
    (void)read_list(volumes_path(s->work_dir, p->agent, CHECKPOINT, &a), &a, &before);
    (void)volume_list_decode(&p->file, &a, &after);
    assert(after);

    p->error = write_files(s->work_dir, p, &a) ? 0 : errno;

    /* On a full disk, remove the destroyed volumes before the list is written. The retry then finds space. */
    bool may_remove = !p->error || p->error == ENOSPC || p->error == EDQUOT;
    for (size_t i = 0; may_remove && before && i < before->n_resources; i++) {
        const Mesos__Resource *r = before->resources[i];
        if (!r->disk || !r->disk->persistence || has_volume(after, r->disk->persistence->id)) continue;
        p->has_trash = true;
        if (!volumes_move_to_trash(s->work_dir, p->agent, r)) p->trash_error = errno;
    }
    arena_release(&a);
}

/* ---------------- the queue ---------------- */

static void drop_first(struct volume_store *s)
{
    struct pending *p = s->queue;
    s->queue = p->next;
    buf_release(&p->file);
    free(p);
}

static void log_error(const char *event, uint32_t agent, int error)
{
    logline(LOG_ERROR, event, "agent=%u error=%s", agent, log_value(str_c(strerror(error))).text);
}

static void on_written(uv_work_t *work, int status)
{
    (void)status;
    struct volume_store *s = work->data;
    struct pending *p = s->queue;
    s->is_writing = false;

    s->has_new_trash |= p->has_trash;

    /* After a failure, wait for a retry. An exit would also end the tasks that still work. */
    if (p->error) {
        if (p->failures++ % FAILURES_PER_LOG_LINE == 0) log_error("checkpoint-failed", p->agent, p->error);
    } else {
        if (p->trash_error) log_error("volume-not-removed", p->agent, p->trash_error);
        drop_first(s);
        volume_store_retry(s);
    }
    if (s->is_closing) volume_store_free(s);
}

void volume_store_retry(struct volume_store *s)
{
    if (s->is_writing || !s->queue) return;
    s->is_writing = true;
    uv_queue_work(s->loop, &s->work, write_first, on_written);
}

void volume_store_save(struct volume_store *s, uint32_t agent, const volume_list *list)
{
    struct pending *p = xcalloc(1, sizeof(*p));
    p->agent = agent;
    volume_list_encode(list, &p->file);
    LL_APPEND(s->queue, p);
    volume_store_retry(s);
}

bool volume_store_is_synced(const struct volume_store *s)
{
    return !s->queue;
}

bool volume_store_has_new_trash(struct volume_store *s)
{
    bool has_new_trash = s->has_new_trash;
    s->has_new_trash = false;
    return has_new_trash;
}

struct volume_store *volume_store_new(uv_loop_t *loop, const char *work_dir)
{
    struct volume_store *s = xmalloc(sizeof(*s));
    *s = (struct volume_store){ .loop = loop, .work_dir = work_dir, .work.data = s };
    return s;
}

void volume_store_free(struct volume_store *s)
{
    s->is_closing = true;
    if (s->is_writing) return;
    while (s->queue) drop_first(s);
    free(s);
}
