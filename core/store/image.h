/* An image is the store at one moment. Snapshots, backups and long answers read it while the store changes. An image
 * and what it shows never change, so other threads may read them while a reference is held; only the loop may take and
 * return references.
 *
 * Taking an image copies an array of pointers. No task is counted: what leaves the store (a replaced version, a removed
 * record) is kept by the newest image, and passed to the next older one when that image is freed. Freeing an image thus
 * costs as much as the store has changed since, not as much as it holds. */
#ifndef AURORA_CORE_STORE_IMAGE_H
#define AURORA_CORE_STORE_IMAGE_H

#include "core/store/store.h"

struct image {
    /* Everything except the tasks, as a Snapshot with its timestamp, framework id and build properties. */
    struct api_snapshot rest;
    /* The tasks, in the order of store_each_task(). */
    const struct task *const *tasks;
    uint32_t n;
    /* Changes of hosts, and of what is neither host nor task, so far. Equal numbers in two images of a store mean that
     * the respective part of `rest` is the same. */
    uint64_t host_changes, other_changes;
};

/* The image has one reference. */
struct image *image_take(const struct store *s, int64_t timestamp_ms);
/* The memory of the image itself, without what it shares with the store. i may be NULL. */
size_t image_bytes(const struct image *i);
/* Takes one more reference and returns i. */
struct image *image_ref(struct image *i);
/* Returns a reference. i may be NULL. */
void image_unref(struct image *i);

#endif
