/* An agent's response with the status of aurora-output (core/launch/output_status.h). */
#ifndef AURORA_ADMIN_API_AGENTS_MACHINE_REPORT_H
#define AURORA_ADMIN_API_AGENTS_MACHINE_REPORT_H

#include "core/launch/output_status.h"
#include "net/http_client.h"

#define MACHINE_REPORT_TARGET "/files/read?path=/slave/log&offset=0&length=1024"
#define MACHINE_REPORT_WITH_VOLUMES_TARGET "/files/read?path=/slave/log&offset=0&length=65536"

/* Replaces *report, whose notice is unset or malloc'ed, with a NUL. Appends the lines on volumes, unless they are
 * old. */
void machine_report_read(struct output_status *report, const struct http_call *response, struct buf *volumes);
void machine_report_release(struct output_status *report);

#endif
