#include "admin/server/cluster/group_status.h"

#include "admin/server/cluster/heartbeats.h"
#include "core/base/group_features.h"
#include "core/json/write.h"

#include <inttypes.h>

bool group_status_in_contact(const struct leadership *l)
{
    return leadership_in_contact(l, heartbeats_now_ms());
}

const char *group_status_reachable(const struct leadership *l, const char *pid)
{
    struct upid parsed;
    const struct contact *p = upid_parse(str_c(pid), &parsed) == 0 ? heartbeats_contact(l, &parsed) : NULL;
    if (p && leadership_reaches(l, p, heartbeats_now_ms())) return "true";

    /* Silence means something only if all members send heartbeats. */
    return l->fast ? "false" : "null";
}

bool group_status_is_silent(const struct leadership *l, const struct upid *pid)
{
    char text[UPID_TEXT_MAX];
    return strcmp(group_status_reachable(l, upid_text(pid, text)), "false") == 0;
}

void group_status_write(const struct leadership *l, struct buf *out)
{
    json_add_int_field(out, "reachable", leadership_reachable(l, heartbeats_now_ms()));
    json_add_bool_field(out, "reachesQuorum", group_status_in_contact(l));
    json_add_bool_field(out, "fastFailover", l->fast);
}

static void add_id_field(struct buf *out, const char *name, uint64_t id)
{
    json_add_raw_field(out, name, "\"%016" PRIx64 "\"", id);
}

void group_status_write_membership(const struct log *log, const struct peers *peers, struct buf *out)
{
    const struct membership *m = log_membership(log);
    add_id_field(out, "replica", log_quorum_record(log)->replica);
    add_id_field(out, "log", m->log);
    json_add_raw_field(out, "epoch", "%" PRIu64, m->epoch);
    json_add_int_field(out, "voters", m->n);
    json_add_bool_field(out, "open", peers && m->open);
    json_add_int_field(out, "features", peers ? peers_features(peers) : GROUP_FEATURES_OWN);
}

void group_status_write_voters(const struct log *log, const struct leadership *l, struct buf *out)
{
    const struct membership *m = log_membership(log);
    json_begin_object_field(out, "voters");
    json_add_int_field(out, "places", m->size);
    json_add_int_field(out, "quorum", membership_quorum(m));
    json_add_int_field(out, "reachable", leadership_reachable(l, heartbeats_now_ms()));
    json_end_object(out);
}

void group_status_export(const struct leadership *l, struct stats *stats)
{
    stat_set(stats_int(stats, "log_members_reachable"), leadership_reachable(l, l->now_ms));
    stat_set(stats_int(stats, "log_quorum_reachable"), leadership_in_contact(l, l->now_ms));
    stat_set(stats_int(stats, "fast_failover_enabled"), l->fast);
}
