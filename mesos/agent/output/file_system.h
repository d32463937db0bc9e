/* What XFS and btrfs need so that trimming frees space, and what a file system cannot do. */
#ifndef AURORA_MESOS_AGENT_OUTPUT_FILE_SYSTEM_H
#define AURORA_MESOS_AGENT_OUTPUT_FILE_SYSTEM_H

#include <stdbool.h>
#include <stdint.h>

/* Prepares the directories of future sandboxes, and may be repeated. Returns a sentence for the operator if the file
 * system will fail at trimming or transfers, or NULL. */
const char *file_system_prepare(const char *work_dir);

/* btrfs frees an extent, of up to 128 MB, only when no byte of it is in use. There, this has the range written to a new
 * one. It changes no content, so a task may write or truncate the file meanwhile. False if it did nothing. */
bool file_system_relocate(int fd, int64_t from, int64_t to);

#endif
