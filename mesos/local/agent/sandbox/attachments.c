#include "mesos/local/agent/sandbox/attachments.h"

#include "mesos/local/agent/container/container_options.h"
#include "mesos/local/agent/disk/mounts.h"
#include "mesos/agent/output/paths.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define RECORDS "%s.attached"

/* A record is a kind, a path in the sandbox, NUL, a directory, NUL. A directory precedes those attached within it. */
enum kind {
    MOUNTED = 'm',
    LINKED = 'l', /* applies while the path is a link, wherever that leads: a task may put its own files there */
};

bool attachments_record(const struct run *run, struct buf *err_text)
{
    const struct sandbox *s = &run->sandbox;
    if (!s->parent && !run->volumes.n) return true;

    struct buf member = { 0 }, records = { 0 };
    if (s->parent) {
        buf_addf(&member, "tasks/%s", task_id(run->task));
        buf_addf(&records, "%c%s%c%s%c", LINKED, buf_cstr(&member), 0, s->path, 0);
        buf_addc(&member, '/');
        buf_addf(&records, "%c%s" GROUP_DIRECTORY "%c%s/" GROUP_DIRECTORY "%c", LINKED, buf_cstr(&member), 0, s->parent,
                 0);
        buf_addf(&records, "%c" GROUP_DIRECTORY "%c%s/" GROUP_DIRECTORY "%c", MOUNTED, 0, s->parent, 0);

        /* An agent mounts the volumes of all members in the executor's sandbox. */
        for (size_t i = 0; i < run->volumes.n; i += 2)
            buf_addf(&records, "%c%s%c%s%c", MOUNTED, run->volumes.v[i], 0, run->volumes.v[i + 1], 0);
    }
    bool has_mounts = task_info_image(run->info) || run->confinement.is_isolated;
    for (size_t i = 0; i < run->volumes.n; i += 2)
        buf_addf(&records, "%c%s%s%c%s%c", has_mounts ? MOUNTED : LINKED, buf_cstr(&member), run->volumes.v[i], 0,
                 run->volumes.v[i + 1], 0);

    FILE *f = fopen(path_format(RECORDS, s->parent ? s->parent : s->path).text, "ae");
    bool ok = f && fwrite(records.data, 1, records.len, f) == records.len;
    if (f && fclose(f)) ok = false;
    if (!ok) buf_addf(err_text, "Failed to attach the directories of the task: %s", strerror(errno));
    buf_release(&member);
    buf_release(&records);
    return ok;
}

/* Skips slashes and the name ".". */
static const char *next_name(const char *path)
{
    while (*path == '/' || (*path == '.' && (path[1] == '/' || !path[1]))) path++;
    return path;
}

/* What follows the names of the prefix in the path; NULL if it does not begin with them. */
static const char *after_names(const char *path, const char *prefix)
{
    for (size_t n; *(prefix = next_name(prefix)); prefix += n, path += n) {
        path = next_name(path);
        n = strcspn(prefix, "/");
        if (strcspn(path, "/") != n || strncmp(path, prefix, n) != 0) return NULL;
    }
    return path;
}

static bool is_link(const char *sandbox, const char *path)
{
    struct stat st;
    return lstat(path_format("%s/%s", sandbox, path).text, &st) == 0 && S_ISLNK(st.st_mode);
}

char *attachment_find(const char *sandbox, const char **path)
{
    FILE *f = fopen(path_format(RECORDS, sandbox).text, "re");
    if (!f) return NULL;

    const char *whole = *path;
    char *head = NULL, *directory = NULL, *found = NULL;
    size_t head_size = 0, directory_size = 0;
    while (getdelim(&head, &head_size, 0, f) > 1 && getdelim(&directory, &directory_size, 0, f) > 1) {
        const char *rest = after_names(whole, head + 1);
        if (!rest || (*head == LINKED && !is_link(sandbox, head + 1))) continue;
        free(found);
        found = xstrdup(directory);
        *path = rest;
    }
    (void)fclose(f);
    free(head);
    free(directory);
    return found;
}
