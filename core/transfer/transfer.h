/* Exports, imports and moves of volumes: see README.md. */
#ifndef AURORA_CORE_TRANSFER_TRANSFER_H
#define AURORA_CORE_TRANSFER_TRANSFER_H

#include "core/launch/transfer_task.h"

#include "api.gen.h"

struct command;
struct sched;

extern const struct sched_feature transfer_feature;

enum report_kind { REPORT_ALIVE, REPORT_DONE, REPORT_FAILED };

/* EV_TRANSFER */
struct transfer_report {
    struct str id;
    enum transfer_side side;
    enum report_kind kind;
    int64_t bytes;                 /* that the receiver has taken */
    int64_t expected_bytes;        /* 0: unknown */
    int64_t stream_sum, files_sum; /* with REPORT_DONE */
    struct str text;               /* with REPORT_DONE a warning, which may be empty; with REPORT_FAILED the reason */
    bool is_delivered;             /* the receiver has taken the whole archive */
};

/* Also one that has ended recently; NULL: none. Valid until the next step. */
const struct api_volume_transfer *transfer_find(const struct sched *s, struct str id);

static inline bool transfer_has_ended(const struct api_volume_transfer *t)
{
    return t->phase == API_TRANSFER_PHASE_SUCCEEDED || t->phase == API_TRANSFER_PHASE_FAILED;
}
/* Whether the user's client is on this side, and not a task. */
static inline bool transfer_side_is_client(const struct api_volume_transfer *t, enum transfer_side side)
{
    return t->kind == (side == SIDE_SENDER ? API_TRANSFER_KIND_IMPORT : API_TRANSFER_KIND_EXPORT);
}

void cmd_export_volume(struct command *c);
void cmd_import_volume(struct command *c);
void cmd_move_volume(struct command *c);
void cmd_use_volume(struct command *c);
void cmd_abort_volume_transfer(struct command *c);

#endif
