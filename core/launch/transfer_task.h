/* The Mesos task that packs or fills a volume: core/platform/backup/transfer/README.md. It belongs to no job. */
#ifndef AURORA_CORE_LAUNCH_TRANSFER_TASK_H
#define AURORA_CORE_LAUNCH_TRANSFER_TASK_H

#include "core/launch/task_members.h"

#define TRANSFER_TASK_PREFIX VOLUME_OPENER_PREFIX "transfer."
/* The task in which a dump is loaded. Unlike all others with VOLUME_OPENER_PREFIX, it runs the code of a job. */
#define LOADER_TASK_PREFIX VOLUME_OPENER_PREFIX "load."
/* Like a loader, the probe of an image is a user's container without a network. */
#define PROBE_TASK_PREFIX LOADER_TASK_PREFIX "image."
/* The task that removes a shared directory, or a copy of one. */
#define DISCARD_TASK_PREFIX VOLUME_OPENER_PREFIX "discard."
/* A transfer's script ends with this. The arguments are variables: mesos/agent/transfer/program.h. */
#define TRANSFER_COMMAND "exec aurora-volume"

/* In a receiver's last report, this precedes the layout that its archive has. */
#define TRANSFER_LAYOUT_MARK "\naurora-layout: "
enum { TRANSFER_LAYOUT_BYTES = 32 << 10 };

/* In the last report of a backup's sender, this precedes the files that it has omitted, each with the reason. */
#define TRANSFER_LACKS_MARK "\naurora-lacks: "
enum { TRANSFER_LACKS_BYTES = 2048 };
/* After those, this precedes the digest of the listing that it has copied. */
#define TRANSFER_LISTING_MARK "\naurora-listing: "

/* What the sender of an off-site backup is told. It saves all that it can, and reports the rest. */
struct backup_terms {
    bool is_backup;
    struct str excluded;   /* paths below the top, each before a newline; may be unset */
    bool takes_listing;    /* it reports a digest of its listing, unless it is of release 0.11.0 or earlier */
    int64_t known_listing; /* it sends no byte if that digest equals this one; 0: none is known */
};

enum transfer_side { SIDE_SENDER, SIDE_RECEIVER, TRANSFER_SIDES };

struct transfer_task {
    struct str transfer_id, volume_id;
    struct str directory; /* on the agent, in place of a volume; may be unset */
    const struct carve *resources;
    uint32_t n_resources;
    enum transfer_side side;
    int64_t copy_bytes; /* of the archive that a receiver imports; 0: unknown */
    bool is_live;       /* files may change while they are read */
    bool verifies;      /* it reports a checksum of the files on its disk */
    bool for_docker;
    struct str layout; /* of the volume: layout_text() */
    struct backup_terms backup;

    /* If this is set, the task copies no files, but runs the script inside another task. */
    struct {
        struct str task_id, script;
        struct str cover_script; /* only for a backup */
        const char *launch;      /* script_launch_word() */

        /* Only for an upgrade whose new image may make the dump: dump_script.h. */
        struct str new_image, login_script, new_script;
    } dump;
};

static inline struct str transfer_task_id(struct str transfer_id, enum transfer_side side, struct arena *a)
{
    return arena_strf(a, TRANSFER_TASK_PREFIX "%.*s.%s", STR_ARG(transfer_id),
                      side == SIDE_SENDER ? "send" : "receive");
}

#endif
