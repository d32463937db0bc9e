/* aurora_admin replica list, add, remove and replace. A subcommand turns names into ids once, before its first change:
 * a retry after a failover must not hit another replica that has taken the name meanwhile. */
#include "admin/client/job/release.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/timeout.h"
#include "admin/client/lib/wait.h"
#include "admin/client/operator/admin.h"
#include "admin/client/verbs.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/thrift/replica_name.h"

#include <stdio.h>

/* A scheduler that has just been started needs a moment to register and report. */
enum { APPEAR_MS = 10000, APPEAR_POLL_MS = 200 };

#define NAMES "A replica is named by the HOST:PORT of its scheduler, by its host if that is unambiguous, or by its id."

static const char *old_name, *new_name;

/* Makes a call that returns the group. STATUS_REFUSED, without a message: *ret is a rejection, for rpc_check(). */
static enum status call_group(enum api_method method, const void *args, struct api_response **ret)
{
    struct cluster *c;
    enum status st = admin_cluster(&c);
    if (!st) st = rpc_call(c, method, args, RPC_REPEAT, &client.arena, ret);
    if (st) return st;
    if ((*ret)->response_code != API_RESPONSE_CODE_OK) return STATUS_REFUSED;
    if ((*ret)->result->replica_group) return STATUS_OK;
    say("The scheduler's response has no replicas.");
    return STATUS_UNKNOWN;
}

static enum status fetch_group(const struct api_replica_group **ret)
{
    struct api_response *r = NULL;
    enum status st = call_group(API_METHOD_LIST_REPLICAS, &(struct api_list_replicas_args){ 0 }, &r);
    if (st == STATUS_REFUSED) (void)rpc_check(r);
    if (!st) *ret = r->result->replica_group;
    return st;
}

static void print_summary(const struct api_replica_group *g)
{
    if (g->open)
        printf("The membership is open: every registered replica counts");
    else
        printf("The group has %s", plural((uint64_t)(g->places - g->vacancies), "voter"));
    if (g->vacancies) printf(" and %s", plural((uint64_t)g->vacancies, "vacant place"));
    printf("; quorum %d, epoch %lld, feature level %d.\n", g->quorum, (long long)g->epoch, g->features);
    if (g->older_members) printf("Not listed: %s of Java Aurora.\n", plural((uint64_t)g->older_members, "scheduler"));
}

/* ---- list ---- */

static enum status list_replicas(void)
{
    const struct api_replica_group *g;
    struct table_out table = { 0 };
    enum status st = fetch_group(&g);
    if (st) return st;
    if (client.json) return print_json(&api_replica_group_desc, g);

    table_row(&table, "ID", "NAME", "STATE", "LEADS", "LAG", "FEATURES", NULL);
    for (uint32_t i = 0; i < g->n_replicas; i++) {
        const struct api_replica *r = &g->replicas[i];
        table_row(&table, one_line(r->id), r->name.n ? one_line(r->name) : "-",
                  enum_words(&api_replica_state_enum, r->state), r->leads ? "yes" : "no",
                  count_text(r->has_lag, r->lag), textf("%d", r->features), NULL);
    }
    for (int32_t i = 0; i < g->vacancies && i < 2 * LIMIT_LOG_QUORUM; i++)
        table_row(&table, "-", "-", "vacant", "no", "-", "-", NULL);
    table_print(&table);
    print_summary(g);

    for (const struct api_replica *r = g->replicas; r < g->replicas + g->n_replicas; r++) {
        if (!r->has_quorum_flag || r->quorum_flag == g->quorum) continue;
        warn("%s runs with -native_log_quorum_size=%d. Set it to %d, or an empty directory there may begin a second "
             "log.",
             one_line(replica_label(r)), r->quorum_flag, g->quorum);
    }
    return STATUS_OK;
}

const struct verb replica_list = {
    .name = "list",
    .summary = "List the replicas of the log, and which of them vote",
    .description = "A replica is a voter, is fetching the log, is waiting for a vote, or is down. LAG counts the "
                   "positions of the log that it had not learned at its latest report. While no scheduler leads, ask "
                   "one by its URL with --bypass-leader-redirect.",
    .options = admin_options,
    .run = list_replicas,
};

/* ---- what the changes share ---- */

static bool is_voter(const struct api_replica_group *g, uint32_t id)
{
    const struct api_replica *r = replica_with_id(g, id);
    return r && r->voter;
}

/* Fetches the group and finds a replica in it. A newcomer may still be starting. */
static enum status find_replica(const char *name, enum replica_kind kind, const struct api_replica_group **ret_group,
                                uint32_t *ret_id)
{
    const char *reason = "";
    for (struct wait w = { .pause_ms = APPEAR_POLL_MS, .limit_ms = APPEAR_MS }; wait_round(&w);) {
        struct buf why = { 0 };
        enum status st = fetch_group(ret_group);
        if (st) return st;

        int err = replica_resolve(*ret_group, str_c(name), kind, ret_id, &why);
        reason = buf_take(&why, &client.arena).p;
        if (!err) return STATUS_OK;
        if ((*ret_group)->older_members) {
            say("The group cannot be changed while it has schedulers of Java Aurora; upgrade them first.");
            return STATUS_REFUSED;
        }
        if (err != ERR_NOT_FOUND || kind != REPLICA_KIND_NEWCOMER) break;
    }
    say("%s", reason);
    return STATUS_PARAMETER;
}

/* Prints what was done, and what is left for the operator. */
static enum status report_change(const char *done, const struct api_replica_group *g)
{
    if (client.json) {
        print_json(&api_replica_group_desc, g);
    } else {
        printf("%s\n", done);
        print_summary(g);
        printf("Every scheduler should have -native_log_quorum_size=%d at its next start.\n", g->quorum);
    }
    if (g->places % 2 == 0)
        warn("A group of %d tolerates no more failures than a group of %d. Add or remove another replica.", g->places,
             g->places - 1);
    return STATUS_OK;
}

/* ---- add ---- */

/* Gives the newcomer a vote; with `old_id`, in place of that voter. A process that has just been restarted with an
 * empty directory is still listed with its former id for a moment. So a rejection is final only if the name still has
 * the same id. */
static enum status admit_newcomer(const uint32_t *old_id)
{
    const struct api_replica_group *before;
    struct api_response *r = NULL;
    uint32_t id = 0;
    enum status st = STATUS_REFUSED;
    while (st == STATUS_REFUSED) {
        uint32_t rejected_id = id;
        st = find_replica(new_name, REPLICA_KIND_NEWCOMER, &before, &id);
        if (st) return st;
        if (r && id == rejected_id) return rpc_check(r);

        struct str newcomer = replica_id_text(id, &client.arena);
        if (old_id)
            st =
                call_group(API_METHOD_REPLACE_REPLICA,
                           &(struct api_replace_replica_args){ replica_id_text(*old_id, &client.arena), newcomer }, &r);
        else
            st = call_group(API_METHOD_ADD_REPLICA, &(struct api_add_replica_args){ newcomer }, &r);
    }
    if (st) return st;

    const char *done = is_voter(before, id) ? "is a voter already" : "is a voter now";
    if (old_id) done = textf("has replaced %s, whose scheduler exits if it still runs", old_name);
    return report_change(textf("%s %s.", new_name, done), r->result->replica_group);
}

static enum status add_replica(void)
{
    return admit_newcomer(NULL);
}

static const struct option add_options[] = {
    GROUP(admin_options),
    ARGUMENT("REPLICA", parse_text, &new_name, "the new replica"),
    GROUP(timeout_options),
    OPTIONS_END,
};

const struct verb replica_add = {
    .name = "add",
    .summary = "Grow the group by a running replica",
    .description = "First start the new scheduler with an empty directory and the group's current "
                   "-native_log_quorum_size. The command waits until it has fetched the log. " NAMES,
    .options = add_options,
    .run = add_replica,
};

/* ---- remove ---- */

static enum status remove_voter(struct str name, const char *done)
{
    struct api_response *r = NULL;
    enum status st = call_group(API_METHOD_REMOVE_REPLICA, &(struct api_remove_replica_args){ name }, &r);
    if (st) return st == STATUS_REFUSED ? rpc_check(r) : st;
    return report_change(done, r->result->replica_group);
}

static enum status remove_replica(void)
{
    if (strcmp(old_name, REPLICA_NAME_VACANT) == 0) return remove_voter(str_c(old_name), "No place is vacant now.");

    const struct api_replica_group *before;
    uint32_t id;
    enum status st = find_replica(old_name, REPLICA_KIND_VOTER, &before, &id);
    if (st) return st;

    const char *state = is_voter(before, id) ? "has been removed. Its scheduler exits; disable its service"
                                             : "is not a voter, so nothing has changed";
    return remove_voter(replica_id_text(id, &client.arena), textf("%s %s.", old_name, state));
}

static const struct option remove_options[] = {
    GROUP(admin_options),
    ARGUMENT("REPLICA", parse_text, &old_name, "the voter, which may be down or lead; `vacant` for the vacant places"),
    GROUP(timeout_options),
    OPTIONS_END,
};

const struct verb replica_remove = {
    .name = "remove",
    .summary = "Shrink the group by a voter",
    .description = "The command is rejected if the remaining voters that run would be fewer than their quorum. " NAMES,
    .options = remove_options,
    .run = remove_replica,
};

/* ---- replace ---- */

static enum status replace_replica(void)
{
    const struct api_replica_group *g;
    struct buf unread = { 0 };
    uint32_t old_id, new_id;
    enum status st = find_replica(new_name, REPLICA_KIND_NEWCOMER, &g, &new_id);
    if (st) return st;

    /* An earlier run, or the group itself, may have made the replacement. The old name is then unknown. */
    int err = replica_resolve(g, str_c(old_name), REPLICA_KIND_VOTER, &old_id, &unread);
    buf_release(&unread);
    bool is_old_gone = err == ERR_NOT_FOUND || (!err && !replica_with_id(g, old_id));
    if (is_old_gone && is_voter(g, new_id) && !g->open)
        return report_change(textf("%s is a voter already, and no replica is named %s.", new_name, old_name), g);

    st = find_replica(old_name, REPLICA_KIND_VOTER, &g, &old_id);
    return st ? st : admit_newcomer(&old_id);
}

static const struct option replace_options[] = {
    GROUP(admin_options),
    ARGUMENT("OLD", parse_text, &old_name, "the voter, which may be down or lead"),
    ARGUMENT("NEW", parse_text, &new_name, "the new replica"),
    GROUP(timeout_options),
    OPTIONS_END,
};

const struct verb replica_replace = {
    .name = "replace",
    .summary = "Give a voter's place to a running replica",
    .description = "First start the new scheduler with an empty directory and the group's current "
                   "-native_log_quorum_size. The command waits until it has fetched the log. " NAMES,
    .options = replace_options,
    .run = replace_replica,
};
