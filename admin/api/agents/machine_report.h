/* An agent's response with the status of aurora-output (core/launch/output_status.h). */
#ifndef AURORA_ADMIN_API_AGENTS_MACHINE_REPORT_H
#define AURORA_ADMIN_API_AGENTS_MACHINE_REPORT_H

#include "core/launch/output_status.h"
#include "net/http_client.h"

#define MACHINE_REPORT_TARGET "/files/read?path=/slave/log&offset=0&length=1024"

/* Replaces *report, whose notice is unset or malloc'ed, with a NUL. */
void machine_report_read(struct output_status *report, const struct http_call *response);
void machine_report_release(struct output_status *report);

#endif
