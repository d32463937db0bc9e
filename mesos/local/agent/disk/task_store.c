#include "mesos/local/agent/disk/task_store.h"

#include "core/base/buf.h"
#include "core/base/logline.h"
#include "mesos/local/agent/sandbox/files.h"
#include "mesos/agent/output/paths.h"
#include "mesos/proto.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <isa-l/crc.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define DIRECTORY "tasks"
#define DRAFT "tasks.new"

enum { SLOT_BYTES = 2048, FILE_BYTES = 64 << 20 };

/* Little-endian. */
struct head {
    uint32_t length, checksum;
};

static struct path path_of(const char *work_dir, const char *task_id)
{
    return path_format("%s/" DIRECTORY "/%s", work_dir, task_id);
}

/* ---------------- writing ---------------- */

static void add_message(struct buf *out, const ProtobufCMessage *message)
{
    size_t n = protobuf_c_message_get_packed_size(message);
    uint8_t *at = buf_reserve(out, sizeof(struct head) + n), *bytes = at + sizeof(struct head);
    protobuf_c_message_pack(message, bytes);
    struct head head = { htole32((uint32_t)n), htole32(crc32_gzip_refl(0, bytes, n)) };
    memcpy(at, &head, sizeof(head));
    buf_commit(out, sizeof(head) + n);
}

static void add_slot(struct buf *out, const Mesos__Stored__Progress *progress)
{
    add_message(out, &progress->base);
    assert(out->len <= SLOT_BYTES);
    size_t padding = SLOT_BYTES - out->len;
    memset(buf_reserve(out, padding), 0, padding);
    buf_commit(out, padding);
}

/* Writes at the beginning of the file, and releases the bytes. */
static bool write_file(const char *path, int flags, struct buf *bytes)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC | flags, 0600);
    ssize_t n = fd < 0 ? -1 : write(fd, bytes->data, bytes->len);
    bool is_written = n == (ssize_t)bytes->len;
    int error = n < 0 ? errno : ENOSPC;
    if (fd >= 0) close(fd);
    buf_release(bytes);
    errno = error;
    return is_written;
}

bool task_store_write(const char *work_dir, struct stored_task task)
{
    struct buf bytes = { 0 };
    add_slot(&bytes, task.progress);
    add_message(&bytes, &task.launch->base);

    (void)mkdir(path_of(work_dir, "").text, 0700);
    struct path draft = path_format("%s/" DRAFT, work_dir);
    return write_file(draft.text, O_CREAT | O_TRUNC, &bytes) &&
           rename(draft.text, path_of(work_dir, task.launch->info->task_id->value).text) == 0;
}

void task_store_update(const char *work_dir, const char *task_id, const Mesos__Stored__Progress *progress)
{
    struct buf bytes = { 0 };
    add_slot(&bytes, progress);
    (void)write_file(path_of(work_dir, task_id).text, 0, &bytes);
}

void task_store_remove(const char *work_dir, const char *task_id)
{
    (void)unlink(path_of(work_dir, task_id).text);
}

/* ---------------- reading ---------------- */

/* NULL if it is corrupt. */
static const void *read_message(const ProtobufCMessageDescriptor *type, const uint8_t *at, size_t room, struct arena *a)
{
    struct head head;
    if (room < sizeof(head)) return NULL;
    memcpy(&head, at, sizeof(head));
    size_t n = le32toh(head.length);
    if (n > room - sizeof(head) || le32toh(head.checksum) != crc32_gzip_refl(0, at + sizeof(head), n)) return NULL;
    return proto_unpack(type, at + sizeof(head), n, a);
}

static bool read_task(const char *work_dir, const char *task_id, struct arena *a, struct stored_task *ret)
{
    struct buf file = { 0 };
    *ret = (struct stored_task){ 0 };
    int fd = open(path_of(work_dir, task_id).text, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    struct stat st;
    uint64_t size = fd >= 0 && fstat(fd, &st) == 0 && st.st_size < FILE_BYTES ? (uint64_t)st.st_size : 0;
    if (fd >= 0 && files_read(fd, 0, size, &file, &size) == 0 && file.len > SLOT_BYTES) {
        ret->progress = read_message(&mesos__stored__progress__descriptor, file.data, SLOT_BYTES, a);
        ret->launch =
            read_message(&mesos__stored__launch__descriptor, file.data + SLOT_BYTES, file.len - SLOT_BYTES, a);
    }
    buf_release(&file);
    return ret->progress && ret->launch && strcmp(ret->launch->info->task_id->value, task_id) == 0;
}

static int earlier_first(const void *a, const void *b)
{
    uint64_t x = ((const struct stored_task *)a)->launch->sequence,
             y = ((const struct stored_task *)b)->launch->sequence;
    return (x > y) - (x < y);
}

struct stored_task *task_store_read(const char *work_dir, struct arena *a, size_t *ret_n)
{
    glob_t found = path_glob(work_dir, DIRECTORY "/*");
    struct stored_task *tasks = ARENA_ARRAY(a, struct stored_task, found.gl_pathc + 1);
    *ret_n = 0;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *task_id = strrchr(found.gl_pathv[i], '/') + 1;
        if (read_task(work_dir, task_id, a, &tasks[*ret_n])) {
            ++*ret_n;
            continue;
        }
        logline(LOG_WARN, "stored-task-corrupt", "path=%s", log_value(str_c(found.gl_pathv[i])).text);
        task_store_remove(work_dir, task_id);
    }
    globfree(&found);
    qsort(tasks, *ret_n, sizeof(*tasks), earlier_first);
    return tasks;
}
