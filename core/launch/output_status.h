/* What an agent's machine reports to the scheduler: whether output is bounded, and how full the disk and the
 * volumes are.
 *
 * aurora-output keeps one line, and one for each volume, in a file of the agent's work directory. The agent's
 * --external_log_file names that file, so the agent serves it, with its own logins and TLS. */
#ifndef AURORA_CORE_LAUNCH_OUTPUT_STATUS_H
#define AURORA_CORE_LAUNCH_OUTPUT_STATUS_H

#include "core/base/buf.h"

#define OUTPUT_STATUS_FILE "aurora-output.status"

enum {
    OUTPUT_STATUS_INTERVAL_SECS = 5,
    OUTPUT_STATUS_MAX_AGE_SECS = 30,
    OUTPUT_NOTICE_BYTES = 500,
    OUTPUT_EMPTY_BYTES = 200,  /* of volume_line.empty, and of .unnamed */
    OUTPUT_MAX_VOLUMES = 1000, /* an agent serves 64 KB at a time */
};

enum output_state {
    OUTPUT_UNKNOWN,
    OUTPUT_UNREPORTED, /* the agent does not serve the file */
    OUTPUT_STOPPED,
    OUTPUT_TURNED_OFF,
    OUTPUT_UNABLE,
    OUTPUT_BOUNDED,
    N_OUTPUT_STATES
};

struct output_status {
    enum output_state state;
    uint8_t blocks_percent, inodes_percent; /* used, of the work directory's file system; 0 if unknown */
    struct str notice;                      /* for the operator, from --notice_file: printable ASCII, or empty */
};

/* Appends the line. All lines have one length, so the file can be overwritten on a full disk. */
void output_status_write(struct buf *out, const struct output_status *status, int64_t now_secs);
/* `now_secs` is on the agent's clock. An old line, or none, means OUTPUT_STOPPED. The notice points into the line. */
struct output_status output_status_parse(struct str line, int64_t now_secs);

struct volume_line {
    struct str id;
    int64_t used_bytes;
    /* Its directories without a file, as in "/ /a /b ". The image's VOLUMEs that no mount covers do not count. */
    struct str empty;
    /* The paths of an image at which IMAGE_VOLUMES_DIRECTORY has files, with a comma after each. */
    struct str unnamed;
    bool keeps_image_files; /* IMAGE_FILES_DIRECTORY has a list */
};
void volume_line_write(struct buf *out, struct volume_line volume);
/* Takes the next one from the lines after the first, and skips what it cannot read. Returns false at the end. */
bool volume_line_next(struct str *lines, struct volume_line *ret);

/* Why output may be unbounded in this state, and the remedy, without a final period. NULL if nothing is known to be
 * wrong. */
const char *output_state_advice(enum output_state state);

#endif
