/* Replaces a file atomically: the new content is written to a draft in the same directory, which is then renamed.
 *
 *     struct file_draft d = file_draft_open("a.new", O_TRUNC, 0644);
 *     file_draft_add(&d, text, n);
 *     int error = file_draft_publish(&d, "a", DURABLE_NAME);
 *
 * A draft keeps its first error, and publishing reports it. All calls block, and any thread may make them. */
#ifndef AURORA_NET_FILE_DRAFT_H
#define AURORA_NET_FILE_DRAFT_H

#include <stddef.h>
#include <sys/types.h>

struct file_draft {
    const char *path; /* borrowed */
    int fd;           /* -1 if the draft could not be created. The caller may also write to it, and set its owner */
    int error;        /* an errno */
};

/* What survives a power failure once a draft is published. */
enum durability {
    DURABLE_NOTHING, /* the file may be empty */
    DURABLE_CONTENT, /* the file is whole, but it may be the old one */
    DURABLE_NAME,    /* the file is the new one */
    /* Like DURABLE_NAME, but it accepts a directory that cannot be read, and a file system that syncs none. */
    DURABLE_NAME_IF_POSSIBLE,
};

/* Gives the draft an unused name, by replacing the XXXXXX at the end of `pattern`. Only its owner may read it. */
struct file_draft file_draft_create(char *pattern);
/* Gives the draft this name. `flags` are added to O_WRONLY, O_CREAT and O_CLOEXEC. */
struct file_draft file_draft_open(const char *path, int flags, mode_t mode);
void file_draft_add(struct file_draft *d, const void *data, size_t n);

/* Each draft ends with one of these. They close it, and remove it unless it has been renamed. */
int file_draft_publish(struct file_draft *d, const char *path, enum durability durability); /* 0 or an errno */
void file_draft_discard(struct file_draft *d);

#endif
