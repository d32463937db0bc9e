#include "admin/api/agents/machine_report.h"

#include "core/json/tree.h"
#include "net/http_parser.h"

#include <stdlib.h>
#include <strings.h>
#include <time.h>

/* The agent's clock may differ from ours. 0 if the response has no date; then no report counts as old. */
static int64_t agent_secs(const struct http_call *response, struct arena *a)
{
    struct str text = arena_str(a, http_header_find(response->ret_headers, response->n_ret_headers, "Date"));
    struct tm date = { 0 };
    return text.n && strptime(text.p, "%a, %d %b %Y %T GMT", &date) ? timegm(&date) : 0;
}

void machine_report_read(struct output_status *report, const struct http_call *response, struct buf *volumes)
{
    /* An agent serves the file only if it existed at the agent's start, and if its ACLs allow that. */
    machine_report_release(report);
    report->state = OUTPUT_UNREPORTED;
    if (response->status != 200 || !response->ret_body.n) return;

    struct arena a = { 0 };
    const struct node *data = node_member(node_read(arena_str(&a, response->ret_body), &a), "data");
    if (data && data->kind == NODE_STRING) {
        struct output_status status = output_status_parse(data->string, agent_secs(response, &a));
        status.notice.p = status.notice.n ? xstrndup(status.notice.p, status.notice.n) : NULL;
        *report = status;

        struct str lines = data->string;
        (void)str_cut(&lines, '\n');
        if (status.state != OUTPUT_STOPPED) buf_add_str(volumes, lines);
    }
    arena_release(&a);
}

void machine_report_release(struct output_status *report)
{
    free((char *)report->notice.p);
    *report = (struct output_status){ 0 };
}
