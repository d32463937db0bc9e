/* How the scheduler asks mesos-local for a health check, beyond the protocol of Mesos: core/tasks/passed_checks.h.
 *
 * The request is a call MESSAGE. Its executor_id is the id of the task, and its data is a positive number as text. */
#ifndef AURORA_MESOS_CHECK_REQUESTS_H
#define AURORA_MESOS_CHECK_REQUESTS_H

/* Each update of mesos-local that tells a task's health has this label: the request that a pass answers, or else 0. */
#define LABEL_CHECK_REQUEST "org.apache.aurora.check_request"

#endif
