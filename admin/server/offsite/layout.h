/* How copies are named and tagged in the repository. Every later release must read this format, which
 * docs/reference/offsite.md describes. */
#ifndef AURORA_ADMIN_SERVER_OFFSITE_LAYOUT_H
#define AURORA_ADMIN_SERVER_OFFSITE_LAYOUT_H

#include "admin/server/backup/lineage.h"
#include "core/platform/backup/offsite/offsite.h"

/* The name of the only file in a note. */
#define LAYOUT_NOTE_FILE "lacks.txt"

/* The path of the only file in a copy of the item. */
const char *layout_path(struct str item, struct arena *a);
/* The format's tag and the work's, between commas. */
const char *layout_tags(const struct offsite_work *w, struct arena *a);
/* A snapshot gets its tags before its content. So what a copy lacks is in a second snapshot, its note, which is saved
 * first. These are the tags of a note, as layout_tags() has those of a copy. */
const char *layout_note_tags(const struct offsite_work *w, struct arena *a);
/* The further tag that joins a copy of data to its note, with a comma before it. */
const char *layout_transfer_tag(const struct offsite_work *w, struct arena *a);
/* The further tags of a note. */
const char *layout_lacks_tags(const struct offsite_work *w, struct str lacks, struct arena *a);
/* The further tags of the state. */
const char *layout_state_tags(struct str cluster_name, uint32_t n_jobs, struct arena *a);
/* The further tags of each new copy, with a comma before each. Generation 0 has none. */
const char *layout_lineage_tags(const struct lineage *l, struct arena *a);
/* One of restic's times, which follow RFC 3339. */
bool layout_read_time(const char *text, int64_t *ret_ms);
/* Reads the output of `restic snapshots --json`, and skips what is no copy. False if it is malformed. */
bool layout_read_copies(struct str json, const struct lineage *l, struct api_offsite_copies *ret,
                        struct offsite_rival *ret_rival, struct arena *a);
/* The tag `volume` in a line of `restic ls --json`; 0: it has none. */
int64_t layout_read_volume_bytes(struct str line, struct arena *a);
/* Gives the copies the sizes in the output of `restic find --json`. */
void layout_read_sizes(struct str json, struct api_offsite_copies *list);

#endif
