#include "mesos/agent/output/checkpoint.h"

#include "mesos/checkpoint.pb-c.h"
#include "mesos/agent/output/paths.h"
#include "mesos/proto.h"

#include "core/launch/transfer_task.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <stdio.h>
#include <unistd.h>

#define MAX_RECORD_BYTES (16 * MEGABYTE)
#define MAX_DISK_MB 1e10

/* ---------------- records: a length in the host's byte order, and a message ---------------- */

static void *next_record(FILE *f, const ProtobufCMessageDescriptor *type, struct arena *a)
{
    uint32_t n;
    if (fread(&n, sizeof(n), 1, f) != 1 || n > MAX_RECORD_BYTES) return NULL;

    void *bytes = arena_alloc_unset(a, (size_t)n + 1);
    if (fread(bytes, 1, n, f) != n) return NULL;
    return proto_unpack(type, bytes, n, a);
}

static void *first_record(const char *path, const ProtobufCMessageDescriptor *type, struct arena *a)
{
    FILE *f = fopen(path, "re");
    if (!f) return NULL;

    void *message = next_record(f, type, a);
    (void)fclose(f);
    return message;
}

bool checkpoint_append(const char *path, const void *message)
{
    if (!path_make_parents(path)) return false;
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0) return false;

    struct buf record = { 0 };
    uint32_t n = (uint32_t)protobuf_c_message_get_packed_size(message);
    buf_add(&record, &n, sizeof(n));
    proto_pack(message, &record);
    bool ok = write(fd, record.data, record.len) == (ssize_t)record.len;
    buf_release(&record);
    close(fd);
    return ok;
}

/* ---------------- an executor and its tasks ---------------- */

static int64_t sandbox_disk(Mesos__Resource *const *resources, size_t n)
{
    double mb = 0;
    for (size_t i = 0; i < n; i++) {
        const Mesos__Resource *r = resources[i];
        bool is_volume = r->disk && r->disk->volume;
        if (strcmp(r->name, "disk") == 0 && r->scalar && r->scalar->value > 0 && !is_volume) mb += r->scalar->value;
    }
    return llround(fmin(mb, MAX_DISK_MB) * (double)MEGABYTE);
}

static bool has_label(const Mesos__Checkpoint__Task *task, const char *key)
{
    for (size_t i = 0; task->labels && i < task->labels->n_labels; i++)
        if (strcmp(task->labels->labels[i]->key, key) == 0) return true;
    return false;
}

/* The framework's name is the operator's choice, but every release, and Java Aurora, sets this label. */
static bool is_of_aurora(const Mesos__Checkpoint__Task *task)
{
    return has_label(task, "org.apache.aurora.tier");
}

static void note_volume(struct checkpoint *c, Mesos__Resource *const *resources, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const Mesos__Resource *r = resources[i];
        if (!r->disk || !r->disk->persistence || !r->scalar) continue;
        c->volume_id = arena_str(&c->arena, str_c(r->disk->persistence->id)).p;
        c->volume_bytes = llround(fmin(r->scalar->value, MAX_DISK_MB) * (double)MEGABYTE);
    }
}

static void add_task(struct checkpoint *c, const Mesos__Checkpoint__Task *task, const Mesos__ExecutorInfo *executor)
{
    struct str id = arena_str(&c->arena, str_c(task->task_id->value)), sidecar;
    c->tasks[c->n_tasks++] = id.p;
    c->disk_bytes += sandbox_disk(task->resources, task->n_resources);
    note_volume(c, task->resources, task->n_resources);

    /* The id of a loader has dots too, and its sandbox has a job's secrets. */
    (void)member_id_split(id, &sidecar);
    if (sidecar.p && !str_has_prefix(id, LOADER_TASK_PREFIX)) return;
    c->main_task = id.p;
    c->job = arena_str(&c->arena, str_c(task->name));

    /* Of the executors that the scheduler names, only that of a group has no source. */
    c->is_group = task->executor_id && !executor->source;
}

static enum checkpoint_result read_records(struct checkpoint *c, const char *executor, struct arena *scratch)
{
    const Mesos__ExecutorInfo *info =
        first_record(arena_textf(scratch, "%s/executor.info", executor), &mesos__executor_info__descriptor, scratch);
    if (!info) return CHECKPOINT_INCOMPLETE;
    c->disk_bytes = sandbox_disk(info->resources, info->n_resources);
    note_volume(c, info->resources, info->n_resources);

    bool is_foreign = false;
    glob_t files = path_glob(c->run, "tasks/*/task.info");
    for (size_t i = 0; i < files.gl_pathc && i < CHECKPOINT_MAX_TASKS; i++) {
        const Mesos__Checkpoint__Task *task =
            first_record(files.gl_pathv[i], &mesos__checkpoint__task__descriptor, scratch);
        if (!task) continue;
        is_foreign |= !is_of_aurora(task);
        add_task(c, task, info);
    }
    globfree(&files);

    if (is_foreign) return CHECKPOINT_FOREIGN;
    if (!c->main_task) return CHECKPOINT_INCOMPLETE;
    return CHECKPOINT_READ;
}

/* AGENT/frameworks/FRAMEWORK/executors/EXECUTOR */
static const char *from_agent_id(const char *work_dir, const char *executor)
{
    assert(str_has_prefix(str_c(executor), work_dir));
    return executor + strlen(work_dir) + strlen("/meta/slaves/");
}

enum checkpoint_result checkpoint_read(const char *work_dir, const char *executor, struct checkpoint *ret)
{
    *ret = (struct checkpoint){ 0 };
    struct arena *a = &ret->arena, scratch = { 0 };
    const char *container = path_link_name(AT_FDCWD, arena_textf(a, "%s/runs/latest", executor), a);
    if (!container) return CHECKPOINT_INCOMPLETE;

    ret->container = container;
    ret->run = arena_textf(a, "%s/runs/%s", executor, container);
    ret->sandbox = arena_textf(a, "%s/slaves/%s/runs/%s", work_dir, from_agent_id(work_dir, executor), container);
    ret->layer = arena_textf(a, "%s/provisioner/containers/%s/backends/overlay/scratch", work_dir, container);
    enum checkpoint_result result = read_records(ret, executor, &scratch);
    arena_release(&scratch);
    return result;
}

void checkpoint_release(struct checkpoint *c)
{
    arena_release(&c->arena);
    *c = (struct checkpoint){ 0 };
}

/* ---------------- its end ---------------- */

bool checkpoint_has_terminated(const char *work_dir, const char *executor)
{
    if (access(executor, F_OK) != 0) return errno == ENOENT;

    struct arena a = { 0 };
    bool has_sentinel = access(arena_textf(&a, "%s/runs/latest/" CHECKPOINT_SENTINEL, executor), F_OK) == 0;

    /* An agent that has taken a new id writes no sentinel for the executors of the old one. */
    const char *agent = path_link_name(AT_FDCWD, arena_textf(&a, "%s/meta/slaves/latest", work_dir), &a);
    struct str rest = str_c(from_agent_id(work_dir, executor));
    bool is_abandoned = agent && !str_eq(str_cut(&rest, '/'), str_c(agent));
    arena_release(&a);
    return has_sentinel || is_abandoned;
}

bool checkpoint_was_killed_for_disk(const struct checkpoint *c)
{
    struct arena a = { 0 };
    FILE *f = fopen(arena_textf(&a, "%s/tasks/%s/task.updates", c->run, c->main_task), "re");
    bool was_killed = false;
    while (f && !was_killed) {
        arena_release(&a);
        const Mesos__Checkpoint__UpdateRecord *r = next_record(f, &mesos__checkpoint__update_record__descriptor, &a);
        if (!r) break;
        was_killed =
            r->update && r->update->status->reason == MESOS__TASK_STATUS__REASON__REASON_CONTAINER_LIMITATION_DISK;
    }
    if (f) (void)fclose(f);
    arena_release(&a);
    return was_killed;
}

/* `data` is a field of the record that the file has between these offsets. */
static void blank_field(int fd, long from, long to, ProtobufCBinaryData data, struct arena *a)
{
    size_t n = (size_t)(to - from);
    char *record = arena_alloc_unset(a, n);
    char *field = pread(fd, record, n, from) == (ssize_t)n ? memmem(record, n, data.data, data.len) : NULL;
    if (!field) return;

    /* The length stays, so that the agent can read the file at any moment. */
    memset(field, ' ', data.len);
    (void)!pwrite(fd, field, data.len, from + (field - record));
}

void checkpoint_blank_containers(const struct checkpoint *c)
{
    struct arena a = { 0 };
    FILE *f = fopen(arena_textf(&a, "%s/tasks/%s/task.updates", c->run, c->main_task), "r+e");
    for (long from = 0; f; from = ftell(f)) {
        arena_release(&a);
        const Mesos__Checkpoint__UpdateRecord *r = next_record(f, &mesos__checkpoint__update_record__descriptor, &a);
        if (!r) break;

        ProtobufCBinaryData data = r->update ? r->update->status->data : (ProtobufCBinaryData){ 0 };
        if (data.len && memmem(data.data, data.len, "\"Env\"", strlen("\"Env\"")))
            blank_field(fileno(f), from, ftell(f), data, &a);
    }
    if (f) (void)fclose(f);
    arena_release(&a);
}
