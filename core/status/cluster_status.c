/* getClusterStatus. */
#include "core/base/limits.h"
#include "core/maintenance/calendar.h"
#include "core/placement/placement.h"
#include "core/sched/read.h"
#include "core/status/notices.h"
#include "core/status/status.h"

struct survey {
    struct batched_read read; /* its cursor is in the offers */
    struct attention_search search;
};

static bool survey_next_batch(struct sched *s, struct batched_read *r)
{
    for (int i = 0; r->cursor.at && i < LIMIT_READ_ROWS; i++) calendar_note_offer(s, placement_next_offer(&r->cursor));
    return r->cursor.at || attention_next_batch(&((struct survey *)r)->search, s);
}

static void finish_survey(struct command *c, struct batched_read *r)
{
    struct api_cluster_status_result *result = ((struct survey *)r)->search.result;
    THRIFT_SET(result, connected_to_mesos, c->s->connected);
    THRIFT_SET(result, maintenance, calendar_list(c->s, &result->n_maintenance, c->a));
    notices_describe(c->s, result, c->a);
    command_result(c)->cluster_status_result = result;
}

static const struct batched_read_kind survey_kind = { survey_next_batch, finish_survey };

void cmd_get_cluster_status(struct command *c)
{
    if (!command_ready(c)) return;
    struct survey *v = xcalloc(1, sizeof(*v));
    struct str role = ((const struct api_get_cluster_status_args *)c->args)->role;
    v->read.image = image_open(c->s->store, 0);
    attention_begin(&v->search, v->read.image, role, &v->read.arena);
    v->search.with_notices = true;
    placement_walk_offers(c->s, &v->read.cursor);
    batched_read_start(c, &v->read, &survey_kind);
}
