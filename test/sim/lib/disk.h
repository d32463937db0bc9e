/* The disks of the nodes. Files are real, in a temporary directory that plays the page cache. disk.c intercepts the
 * calls that change them, those of LMDB included, and remembers how to undo whatever has not been synced. A sync takes
 * virtual time. Any write or sync may fail, or be the last thing that its process does. */
#ifndef AURORA_SIM_DISK_H
#define AURORA_SIM_DISK_H

#include "test/sim/lib/cluster.h"

/* Undoes a random part of what is not synced: sectors of writes in any order, renames and new directories. */
void disk_lose_power(struct sim_node *n);
/* Flips a bit that was recently written and synced. Returns false if there is none. The newest write of a file is
 * spared, because no journal can tell its corruption from a torn write. */
bool disk_corrupt(struct sim_node *n);
/* Flips that bit back. */
void disk_repair(struct sim_node *n);
void disk_erase(struct sim_node *n);
/* Copies the log's directory, and puts that copy back. Neither counts as a write of the node. */
void disk_take_image(const struct sim_node *n);
void disk_restore_image(struct sim_node *n);
/* Removes one file, or puts back that of the image. Returns false unless the witness names a membership. */
bool disk_lose_file(struct sim_node *n);
/* Gives another node a copy of the log's directory. */
void disk_copy(const struct sim_node *from, const struct sim_node *to);
/* The number of writes and renames so far. */
uint64_t disk_changes(const struct sim_node *n);

/* The node's process is gone, and with it its descriptors and locks. */
void disk_close_all(struct sim_node *n);
/* The descriptor is about to be closed. */
void disk_forget_descriptor(int fd);

/* Removes a real directory with all that it contains. */
void remove_tree(const char *path);

#endif
