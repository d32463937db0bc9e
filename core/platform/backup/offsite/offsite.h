/* Decides when the state, volumes and shared directories are copied off-site, verified and removed. See README.md. */
#ifndef AURORA_CORE_PLATFORM_BACKUP_OFFSITE_OFFSITE_H
#define AURORA_CORE_PLATFORM_BACKUP_OFFSITE_OFFSITE_H

#include "core/sched/command.h"

extern const struct sched_feature offsite_feature;

enum offsite_mode { OFFSITE_OFF, OFFSITE_READ_ONLY, OFFSITE_ON };

/* Sets the mode. Must be called before EV_LEADING. */
void offsite_configure(struct sched *s, enum offsite_mode mode);

/* What the core must know of -offsite_file. */
struct offsite_traits {
    bool has_doubtful_password; /* a shell may read it differently */
    bool is_append_only;
    bool is_given_up; /* there is no such file, and -offsite_read_only confirms that */
};

/* The server calls this between steps, whenever it has read the file. */
void offsite_set_traits(struct sched *s, struct offsite_traits traits);

enum offsite_task {
    OFFSITE_OPEN, /* proves that the repository can be written, and creates it at a new location */
    OFFSITE_COPY_STATE,
    OFFSITE_COPY_DATA, /* receives an export */
    OFFSITE_RESTORE,   /* sends to an import */
    OFFSITE_DOWNLOAD,  /* sends to an export; a dump gives up its checksum, so that it can be edited */
    OFFSITE_VERIFY,
    OFFSITE_LIST,
    OFFSITE_FORGET,
    OFFSITE_PRUNE,
    OFFSITE_REINDEX, /* makes the uploads of an interrupted backup usable for the next one */
    OFFSITE_CANCEL,  /* ends the work with this id early. It has no result of its own. */
};

/* What an EFFECT_OFFSITE asks the server to do. */
struct offsite_work {
    uint64_t id;
    enum offsite_task task;
    /* The tags of a new copy. LIST returns the copies that match all tags that are set. The tasks that read a
     * copy need `item`. */
    struct str item, job, cluster, series;
    struct str transfer_id;
    struct str copy_id; /* to read */
    bool may_be_empty;  /* of COPY_DATA: a sender without bytes is no error, and the result then has no copy_id */
    /* For OPEN, the locations at which a repository has existed. For FORGET, the ids of the copies. */
    struct str *names;
    uint32_t n_names;
    /* For FORGET, the ids of the notes of those copies that are incomplete. */
    struct str *notes;
    uint32_t n_notes;
};

struct offsite_work *offsite_work_copy(const struct offsite_work *work, struct arena *a);

/* Another cluster that has the same origin as this one, and copies into the same repository: a replaced server that
 * has come back, or the cluster that has replaced this one. */
struct offsite_rival {
    int64_t copied_ms; /* of its newest copy; 0: there is no rival */
    int64_t generation;
    bool is_newer; /* so a restore prefers its copies */
};

/* What an EV_OFFSITE reports. Each offsite_work gets exactly one result. */
struct offsite_result {
    uint64_t id;
    struct str error;                   /* without a final period, for all users; unset after a success */
    struct str repository_id, location; /* OPEN */
    struct str copy_id;                 /* of a new copy; it may be abbreviated */
    int64_t bytes;                      /* that were copied or verified */
    struct str lacks;                   /* of a new copy that is incomplete */
    bool is_dump;                       /* of a new copy */
    struct api_offsite_copies list;
    struct offsite_rival rival; /* in the list */
};

void cmd_backup_volume(struct command *c);
void cmd_backup_offsite(struct command *c);
void cmd_list_volume_backups(struct command *c);
void cmd_delete_volume_backups(struct command *c);
void cmd_restore_volume(struct command *c);
/* Handles exportVolume, of present data or of an off-site copy. */
void cmd_export_data(struct command *c);
/* Handles listVolumes, and adds the state of each item's backups to the response. */
void cmd_list_volumes_with_copies(struct command *c);

#endif
