/* A batch job counts as done only for data that has seen it. */
#ifndef AURORA_CORE_RECORD_UNDONE_RUNS_H
#define AURORA_CORE_RECORD_UNDONE_RUNS_H

#include "core/record/record.h"

/* The newest run that has succeeded, or whose outcome is unknown; NULL: none. */
struct api_stored_run *run_last_effective(const struct api_job_record *r);
/* The data of this job has returned to that time. Each batch job of the environment's applications that has succeeded
 * since gets an unknown outcome, so that even an unchanged file runs it again. Returns one of them; NULL: there is
 * none. */
const struct api_job_key *runs_undo_since(struct sched *s, const struct api_job_key *job, int64_t since_ms);

#endif
