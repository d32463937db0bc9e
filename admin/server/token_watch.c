#include "admin/server/token_watch.h"

#include "admin/api/auth/token_login.h"
#include "admin/server/app.h"
#include "admin/server/cluster/group_status.h"
#include "core/base/order.h"
#include "core/tokens/tokens.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    LOOK_MS = 1000,
    USE_PRECISION_MS = 60 * 60 * 1000,
    USES_PER_LOOK = 64,  /* a further token is noted at its next use */
    TOLERATED_LAG = 100, /* positions of the log; the standby of a busy leader is always a few behind */
    NAMES_SHOWN = 4,
};

struct token_watch {
    struct app *app;
    char used[USES_PER_LOOK][LIMIT_TOKEN_NAME_BYTES + 1]; /* the names of tokens whose use is not stored yet */
    uint32_t n_used;
    uint64_t *valid_ids; /* sorted by compare_i64() */
    uint32_t n_valid, cap_valid;
};

/* See token_source.is_current. */
static bool is_current(void *watch)
{
    const struct app *a = ((const struct token_watch *)watch)->app;
    if (a->phase == PHASE_STOPPING || !group_status_in_contact(standby_leadership(a->standby))) return false;
    if (a->phase >= PHASE_LEADING) return true;
    return a->phase == PHASE_STANDBY && a->peers && log_votes(a->log) && stream_lag(a->stream) <= TOLERATED_LAG;
}

/* ---------------- open requests ---------------- */

static bool is_invalid(uint64_t id, void *watch)
{
    const struct token_watch *w = watch;
    return !w->n_valid || !bsearch(&id, w->valid_ids, w->n_valid, sizeof(id), compare_i64);
}

static void list_valid_ids(struct token_watch *w)
{
    /* A leader's own store has every revocation. It keeps its requests while it waits for its group. */
    w->n_valid = 0;
    if (w->app->phase < PHASE_LEADING && !is_current(w)) return;

    for (const struct api_stored_token *e = NULL; (e = token_next(sched_store(w->app->sched), e));) {
        ARRAY_GROW(w->valid_ids, w->n_valid + 1, w->cap_valid);
        uint64_t id = auth_token_id(w->app->auth, e);
        if (id) w->valid_ids[w->n_valid++] = id;
    }
    if (w->n_valid) qsort(w->valid_ids, w->n_valid, sizeof(*w->valid_ids), compare_i64);
}

static void end_invalid_requests(struct token_watch *w)
{
    list_valid_ids(w);
    http_server_drop(w->app->http, is_invalid, w);
    if (w->app->https) http_server_drop(w->app->https, is_invalid, w);
    if (w->app->thrift) http_server_drop(w->app->thrift, is_invalid, w);
}

/* ---------------- the last use ---------------- */

static void note_use(const struct api_token *t, void *watch)
{
    struct token_watch *w = watch;
    if (!steps_run(w->app) || w->n_used == USES_PER_LOOK) return;
    if (t->used_ms > app_now_ms(NULL) - USE_PRECISION_MS) return;
    for (uint32_t i = 0; i < w->n_used; i++)
        if (strcmp(w->used[i], t->name.p) == 0) return;

    (void)snprintf(w->used[w->n_used++], sizeof(*w->used), "%s", t->name.p);
}

static void store_uses(struct token_watch *w)
{
    struct arena scratch = { 0 };
    while (w->n_used) {
        const struct api_stored_token *old = token_find(sched_store(w->app->sched), str_c(w->used[--w->n_used]));
        if (!old) continue;

        struct api_stored_token *used = thrift_clone(&api_stored_token_desc, old, &scratch);
        THRIFT_SET(used->token, used_ms, app_now_ms(NULL));
        struct api_feature_record record = token_record(used);
        pipeline_step(w->app->pipeline, &(struct sched_event){ .type = EV_RECORD, .record = &record });
    }
    arena_release(&scratch);
}

/* ---------------- problems ---------------- */

struct finding {
    uint32_t n_tokens;
    struct buf text; /* a sentence for each of the first ones */
};

static void report(const struct app *a, enum problem_kind kind, struct finding *f, const char *advice)
{
    if (!f->n_tokens) {
        problem_end(a->sched, kind, STR(""));
        return;
    }
    if (f->n_tokens > NAMES_SHOWN) buf_addf(&f->text, "'aurora token list' shows %u more. ", f->n_tokens - NAMES_SHOWN);
    buf_adds(&f->text, advice);
    problem_set(a->sched, kind, STR(""), app_now_ms(NULL), str_c(buf_cstr(&f->text)));
    buf_release(&f->text);
}

static void report_problems(const struct app *a)
{
    int64_t now_ms = app_now_ms(NULL);
    struct finding expiring = { 0 }, orphaned = { 0 };
    for (const struct api_stored_token *e = NULL; (e = token_next(sched_store(a->sched), e));) {
        const struct api_token *t = e->token;
        bool is_valid = token_state(t, now_ms) == API_TOKEN_STATE_VALID;
        if (token_needs_renewal(t, now_ms) && ++expiring.n_tokens <= NAMES_SHOWN) {
            buf_addf(&expiring.text, "The token %s is in use, and %s on ", t->name.p, is_valid ? "expires" : "expired");
            token_time_write(&expiring.text, t->expires_ms);
            buf_adds(&expiring.text, ". ");
        }
        if (is_valid && !auth_has_user(a->auth, t->created_by) && ++orphaned.n_tokens <= NAMES_SHOWN)
            buf_addf(&orphaned.text, "The token %s still works, but its creator %.*s is not in shiro.ini. ", t->name.p,
                     STR_ARG(t->created_by));
    }
    report(a, PROBLEM_TOKEN_EXPIRING, &expiring, "Create a new token, and then revoke the old one.");
    report(a, PROBLEM_TOKEN_ORPHANED, &orphaned, "See 'aurora token revoke --created-by'.");
}

/* ---------------- the timer ---------------- */

static void on_timer(uv_timer_t *t)
{
    struct app *a = t->data;
    if (a->phase == PHASE_STOPPING) return;
    end_invalid_requests(a->token_watch);
    if (!steps_run(a)) return;
    store_uses(a->token_watch);
    report_problems(a);
}

void token_watch_wake(struct token_watch *w)
{
    if (w && w->app->phase != PHASE_STOPPING) app_start_timer(w->app, TIMER_TOKENS, on_timer, 0, LOOK_MS);
}

struct token_watch *token_watch_start(struct app *a)
{
    if (!auth_is_on(a->auth)) return NULL;
    struct token_watch *w = xcalloc(1, sizeof(*w));
    w->app = a;
    auth_use_tokens(a->auth, &(struct token_source){ a->sched, app_now_ms, is_current, note_use, w });
    token_watch_wake(w);
    return w;
}

void token_watch_free(struct token_watch *w)
{
    if (w) free(w->valid_ids);
    free(w);
}
