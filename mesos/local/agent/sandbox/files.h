/* Gives HTTP clients access to the files in the work folder, and to no others. */
#ifndef AURORA_MESOS_LOCAL_FILES_H
#define AURORA_MESOS_LOCAL_FILES_H

#include "core/base/buf.h"

/* Opens a regular file or a folder. `path` is absolute or relative to the work folder, or begins with "/frameworks/",
 * as agents also accept it: /frameworks/<id>/executors/<id>/runs/latest. Returns a descriptor, ERR_NOT_FOUND, or
 * ERR_REFUSED if the path leads out of its sandbox or the work folder once links are resolved, or to something else
 * than a file or folder. Attached directories (attachments.h) count as sandboxes of their own. */
int files_open(const char *work_dir, const char *path);
/* Opens a file in the sandbox of the last run of a task, which may have ended. */
int files_open_sandbox(const char *work_dir, const char *task_id, const char *file);
/* The same for a path that is relative to a directory, and must not leave it. The directory has no links. */
int files_open_below(const char *directory, const char *path);
/* Appends up to `length` bytes from `offset` on, sets *ret_size to the size of the file, and closes fd. ERR_UNSUPPORTED
 * for a folder, ERR_IO. */
int files_read(int fd, uint64_t offset, uint64_t length, struct buf *out, uint64_t *ret_size);
/* Appends the entries of a folder by name, as a JSON array in Mesos's form, and closes fd. `path` is the folder's path,
 * with which the paths of the entries begin. ERR_UNSUPPORTED if it is not a folder, ERR_IO. */
int files_list(const char *work_dir, int fd, const char *path, struct buf *out);

#endif
