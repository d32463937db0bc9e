#include "admin/api/http/gate.h"

#include "admin/api/auth/token_login.h"
#include "admin/api/http/endpoints.h"
#include "admin/api/rpc/challenge.h"
#include "admin/api/rpc/exchange.h"
#include "core/base/limits.h"
#include "core/tokens/token_text.h"

#include <stdlib.h>
#include <utlist.h>

/* A request that waits. */
struct guest {
    struct exchange x; /* first */
    struct gate *gate;
    struct login login;
    struct guest *prev, *next;
};

struct gate {
    uv_loop_t *loop;
    struct auth *auth;
    void (*serve)(struct http_request *r, struct str user, void *arg);
    void *arg;
    struct guest *guests; /* the password of the first one is being hashed */
    uint32_t n_guests;
};

struct gate *gate_new(uv_loop_t *loop, struct auth *auth,
                      void (*serve)(struct http_request *r, struct str user, void *arg), void *arg)
{
    struct gate *g = xcalloc(1, sizeof(*g));
    *g = (struct gate){ .loop = loop, .auth = auth, .serve = serve, .arg = arg };
    return g;
}

void gate_free(struct gate *g)
{
    free(g);
}

void gate_ask_login(struct gate *g, struct http_request *r, const char *text)
{
    struct http_header header = challenge_header(g->auth, r);
    rejection_send(r, 401, &header, text);
}

static void refuse(struct gate *g, struct http_request *r, const struct login *l)
{
    const char *why = l->kerberos ? "The Kerberos ticket is not accepted.\n" : "Wrong user name or password.\n";
    struct str error = { (const char *)l->error.data, (uint32_t)l->error.len };
    struct audit_entry e = { .user = token_value_hide(l->name),
                             .client = auth_client(g->auth, r),
                             .method = r->path,
                             .outcome = STR("401"),
                             .detail = error.n ? error : str_trim(str_c(why)) };
    audit_write(auth_audit(g->auth), &e);
    if (l->is_token) http_add_header(r, DENIAL_HEADER, error);

    /* A browser gets 403 for a bad token, except at /login. After a 401 it would prompt again, and hide the reason. */
    bool is_browser = str_has_prefix(http_request_header(r, "User-Agent"), "Mozilla/");
    if (l->is_token && is_browser && !str_eq(r->path, STR("/login"))) {
        struct buf text = { 0 };
        buf_addf(&text, "%.*s Open /login to log in again.\n", STR_ARG(error));
        rejection_send(r, 403, NULL, buf_cstr(&text));
        buf_release(&text);
        return;
    }
    gate_ask_login(g, r, why);
}

static bool is_for_metrics(const struct http_request *r)
{
    static const char *const metrics[] = { "/metrics", "/vars", "/vars.json", "/replica" };
    for (size_t i = 0; i < sizeof(metrics) / sizeof(*metrics); i++)
        if (str_eq(r->path, str_c(metrics[i]))) return true;
    return false;
}

/* A scheduler that may have missed a revocation accepts tokens only for its metrics, which are needed most then. */
static bool can_judge_token(const struct gate *g, const struct http_request *r, const struct login *l)
{
    return auth_tokens_are_current(g->auth) || (!l->wrong && is_for_metrics(r));
}

static void postpone(struct http_request *r)
{
    static const char why[] = "This scheduler cannot check tokens until it has caught up with the replicated log\n";
    http_add_header(r, DENIAL_HEADER, str_trim(str_c(why)));
    rejection_send(r, 503, &(struct http_header){ STR("Retry-After"), STR("1") }, why);
}

/* The login is complete. */
static void let_in(struct gate *g, struct http_request *r, const struct login *l)
{
    /* The tag ends the request when its token becomes invalid: admin/server/token_watch.h. */
    if (l->is_token && !is_for_metrics(r)) r->tag = l->token_id;

    if (l->is_token && !can_judge_token(g, r, l))
        postpone(r);
    else if (l->malformed)
        rejection_send(r, 400, NULL, "The header Authorization must be Negotiate with a token.\n");
    else if (l->wrong)
        refuse(g, r, l);
    else
        g->serve(r, l->user, g->arg);
}

/* ---------------- waiting ---------------- */

static void remove_guest(struct exchange *x)
{
    struct guest *guest = (struct guest *)x;
    DL_DELETE(guest->gate->guests, guest);
    guest->gate->n_guests--;
    login_release(&guest->login);
    free(guest);
}

static void leave(struct guest *guest)
{
    struct http_request *r = guest->x.request;
    if (r) {
        r->user = NULL;
        let_in(guest->gate, r, &guest->login);
    }
    remove_guest(&guest->x);
}

static void work(struct exchange *x)
{
    login_work(&((struct guest *)x)->login);
}

static void on_worked(struct exchange *x);

/* Lets in whoever need not wait any more, up to the next password that must be hashed. */
static void advance(struct gate *g)
{
    struct guest *guest;
    while ((guest = g->guests)) {
        struct http_request *r = guest->x.request;
        if (r && !login_begin(g->auth, http_request_header(r, "Authorization"), &guest->login)) {
            exchange_offload(&guest->x, work, on_worked);
            return;
        }
        leave(guest);
    }
}

static void on_worked(struct exchange *x)
{
    struct guest *guest = (struct guest *)x;
    struct gate *g = guest->gate;
    login_end(g->auth, &guest->login);
    leave(guest);
    advance(g);
}

/* ---------------- entering ---------------- */

/* Counts those that wait from the same host, and of them those of the same connection. */
static uint32_t count_companions(const struct gate *g, const struct http_request *r, uint32_t *of_connection)
{
    uint32_t n = 0;
    const struct guest *guest;
    struct ip client = auth_client(g->auth, r);
    *of_connection = 0;
    DL_FOREACH(g->guests, guest)
    {
        const struct http_request *other = guest->x.request;
        if (!other || !ip_eq(auth_client(g->auth, other), client)) continue;
        n++;
        *of_connection += other->conn == r->conn;
    }
    return n;
}

static void wait_for_turn(struct gate *g, struct http_request *r)
{
    struct guest *guest = xcalloc(1, sizeof(*guest));
    guest->gate = g;
    guest->x.free = remove_guest;
    exchange_begin(&guest->x, r, g->loop);
    DL_APPEND(g->guests, guest);
    g->n_guests++;
    if (g->guests == guest) advance(g);
}

void gate_enter(struct gate *g, struct http_request *r)
{
    uint32_t of_connection, n = count_companions(g, r, &of_connection);
    struct login l = { 0 };
    if (!of_connection && login_begin(g->auth, http_request_header(r, "Authorization"), &l))
        let_in(g, r, &l);
    else if (n >= auth_logins_waiting(g->auth))
        exchange_reply_text(r, 429, "Too many logins of this client are being checked.\n");
    else if (g->n_guests >= LIMIT_LOGINS_WAITING)
        rejection_send(r, 503, NULL, "Too many logins are being checked.\n");
    else
        wait_for_turn(g, r);
    login_release(&l);
}
