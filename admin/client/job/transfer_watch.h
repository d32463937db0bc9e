/* Follows a transfer of a volume: its progress on standard error, and its outcome. */
#ifndef AURORA_ADMIN_CLIENT_JOB_TRANSFER_WATCH_H
#define AURORA_ADMIN_CLIENT_JOB_TRANSFER_WATCH_H

#include "admin/client/job/import_input.h"
#include "admin/client/lib/tasks.h"

struct transfer_watch {
    struct cluster *cluster;
    const struct job_key *key; /* with one instance, unless it is that of a shared directory */
    bool is_shared;
    bool detaches; /* the command ends when the data is in place */
    bool is_rehearsal, is_download;
    bool has_target; /* the transfer's new volume exists */
    struct api_volume_transfer transfer;
    struct arena arena; /* of `transfer` */
    int64_t looked_ms, changed_ms;
    bool has_bar, has_told_wait, has_aborted;
};

/* Makes the call that begins it. From then on, SIGINT and SIGTERM abort it. */
enum status transfer_watch_begin(struct transfer_watch *w, enum api_method method, const void *args);
/* These move the archive of an export or an import. transfer_watch_end() reports a failure. */
void transfer_watch_receive(struct transfer_watch *w, int fd, const char *file_name);
void transfer_watch_send(struct transfer_watch *w, struct import_input *in, const char *file_name,
                         int64_t expected_bytes);
/* Waits until it has ended. Prints why it has failed. */
enum status transfer_watch_end(struct transfer_watch *w);

/* "12.5 MB", in client.arena. */
const char *transfer_bytes_text(int64_t bytes);
/* "CLUSTER/ROLE/ENV/NAME/0", or "CLUSTER/ROLE/ENV/NAME (shared)" for SHARED_DIRECTORY, in client.arena. */
const char *data_name(const struct cluster *c, const struct api_job_key *job, int32_t instance);
/* Drops the transfers of other jobs. */
void transfers_select(const struct job_pattern *jobs, struct api_volumes_result *r);
/* A line for each transfer that is in progress. */
void transfers_print(const struct cluster *c, const struct api_volumes_result *r);

#endif
