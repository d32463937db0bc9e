/* aurora token create, list and revoke; aurora login and logout */
#include "admin/client/job/secret_value.h"
#include "admin/client/lib/http.h"
#include "admin/client/lib/logins.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/rpc.h"
#include "admin/client/lib/times.h"
#include "admin/client/verbs.h"
#include "core/base/textfile.h"
#include "core/json/write.h"
#include "core/tokens/token_text.h"
#include "net/fingerprint.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { RANDOM_BYTES = 32, GRANT_KINDS = API_GRANT_KIND_DESTROY + 1 };

static struct {
    const char *cluster, *name, *creator;
    struct texts values[GRANT_KINDS];
    bool is_admin, is_edge;
    struct api_create_token_args create;
} o;

static enum status choose_cluster(const struct verb *v, struct cluster **ret)
{
    /* The error about an unknown cluster would print the value. */
    if (token_value_parse(str_c(o.cluster), &(struct token_value){ 0 }))
        return usage_error(v, "expected a cluster, and got a token");
    if (!o.cluster && !cluster_has_default()) return usage_error(v, "name a cluster: %s", cluster_names());
    return cluster_find(o.cluster ? o.cluster : DEFAULT_CLUSTER, ret);
}

static const char *grants_text(const struct api_token *t)
{
    if (!t->n_grants) return "no grants";
    struct buf text = { 0 };
    grants_write(&text, t->grants, t->n_grants);
    return one_line(buf_take(&text, &client.arena));
}

static const char *token_text(const struct api_token *t)
{
    const char *expiry = "never expires";
    if (t->has_expires_ms) expiry = textf("expires on %s", zoned_time_text(t->expires_ms));
    return textf("%s, with %s. It %s.", one_line(t->name), grants_text(t), expiry);
}

static const struct option cluster_option[] = {
    VALUE("cluster", 0, "CLUSTER", parse_text, &o.cluster, "a name or a URL; required if there is no default"),
    OPTIONS_END,
};

static const struct option cluster_argument[] = {
    OPTIONAL_ARGUMENT("CLUSTER", parse_text, &o.cluster, "a name or a URL; required if there is no default"),
    OPTIONS_END,
};

/* ---- create ---- */

static bool parse_lifetime(const char *text, void *to, struct buf *why)
{
    struct api_create_token_args *args = to;
    THRIFT_SET(args, lifetime_secs, 0);
    if (strcmp(text, "never") == 0) return true;

    struct time_span span;
    int64_t now_ms = time_now_ms();
    if (!time_read(text, now_ms, TIME_AHEAD, &span, why)) return false;

    /* Aim at the start of the last second, so that the time of the call does not move the expiry into the next day. */
    int64_t end_ms = span.first_ms == span.last_ms ? span.last_ms : span.last_ms - 999;
    args->lifetime_secs = (end_ms - now_ms) / 1000;
    if (args->lifetime_secs < 1 || args->lifetime_secs > UINT32_MAX)
        return buf_fail(why, "must be from 1s to 36500d ahead, or never (got '%s')", text);
    if (text[strlen(text) - 1] == 'M') warn("--expires %s is in minutes. For months, give days, such as 90d.", text);
    return true;
}

/* A whole key may begin with its cluster, and any pattern with "local". Otherwise the first part is the role, even if
 * the cluster has the same name: dropping it could widen the grant. */
static struct str without_cluster(const struct cluster *c, struct str pattern)
{
    struct str rest = pattern;
    if (!str_eq(str_cut(&rest, '/'), str_c(c->name)) || !rest.n) return pattern;
    bool is_whole_key = strchr(rest.p, '/') != strrchr(rest.p, '/');
    return is_whole_key || strcmp(c->name, DEFAULT_CLUSTER) == 0 ? rest : pattern;
}

static void collect_grants(const struct cluster *c, struct api_create_token_args *args)
{
    uint32_t capacity = 2;
    for (int kind = 0; kind < GRANT_KINDS; kind++) capacity += o.values[kind].n;
    THRIFT_SET(args, grants, ARENA_ARRAY(&client.arena, struct api_grant, capacity));

    if (o.is_admin)
        args->grants[args->n_grants++] = (struct api_grant){ .has_kind = true, .kind = API_GRANT_KIND_ADMIN };
    if (o.is_edge) args->grants[args->n_grants++] = (struct api_grant){ .has_kind = true, .kind = API_GRANT_KIND_EDGE };
    for (int kind = 0; kind < GRANT_KINDS; kind++) {
        for (uint32_t i = 0; i < o.values[kind].n; i++) {
            struct api_grant *g = &args->grants[args->n_grants++];
            THRIFT_SET(g, kind, (enum api_grant_kind)kind);
            g->value = without_cluster(c, str_c(o.values[kind].v[i]));
        }
    }
}

static void print_value(const struct api_token *t, struct str value)
{
    struct buf out = { 0 };
    if (client.json) {
        json_begin_object(&out);
        json_add_string_field(&out, "value", value);
        add_json_field(&out, "token", &api_token_desc, t);
        json_end_object(&out);
    } else {
        buf_add_str(&out, value);
    }
    print_buf(&out);

    say("Created the token %s Its value is shown only now.", token_text(t));
    if (!t->n_grants) say("It can see the state of all jobs and the metrics, but no configuration or output.");
    if (o.values[API_GRANT_KIND_DEPLOY].n)
        say("Through its jobs, it can read the secrets of their environment, and those set for their whole role.");
}

static enum status create(void)
{
    struct cluster *c = NULL;
    struct api_login login = { 0 };
    enum status st = choose_cluster(&token_create, &c);
    if (!st) st = rpc_fetch(c, API_METHOD_GET_LOGIN, &(struct api_get_login_args){ 0 }, &api_login_desc, &login);
    if (st) return st;

    /* The value never leaves this process, so a retry after a lost response creates the same token. */
    char bytes[RANDOM_BYTES];
    if (getentropy(bytes, sizeof(bytes)) != 0) return fail(STATUS_CRASH, "getentropy: %s", strerror(errno));
    struct fingerprint digits = fingerprint_of_bytes((struct str){ bytes, sizeof(bytes) });
    struct str value = strf(TOKEN_PREFIX "%s_%.*s_%s", digits.hex, STR_ARG(login.ca_fingerprint), o.name);
    struct fingerprint hash = fingerprint_of_bytes(value);

    struct api_create_token_args args = o.create;
    args.token_name = str_c(o.name);
    args.hash = str_c(hash.hex);
    collect_grants(c, &args);
    struct api_tokens_result created = { 0 };
    st = rpc_fetch(c, API_METHOD_CREATE_TOKEN, &args, &api_tokens_result_desc, &created);
    if (st) return st;
    if (created.n_tokens != 1) return fail(STATUS_UNKNOWN, "The scheduler's response has no token.");
    print_value(created.tokens, value);
    return STATUS_OK;
}

static const struct option create_options[] = {
    ARGUMENT("NAME", parse_text, &o.name, "its user name, which the audit log and the history of jobs show"),
    VALUE("read", 0, "JOBS", parse_texts, &o.values[API_GRANT_KIND_READ], "read their configuration and output"),
    VALUE("deploy", 0, "JOBS", parse_texts, &o.values[API_GRANT_KIND_DEPLOY], "read, run, change and stop them"),
    VALUE("destroy", 0, "JOBS", parse_texts, &o.values[API_GRANT_KIND_DESTROY],
          "delete their volumes and shared directories"),
    VALUE("exec", 0, "JOBS", parse_texts, &o.values[API_GRANT_KIND_EXEC], "run commands in their tasks"),
    FLAG("admin", 0, &o.is_admin, "do everything except create tokens"),
    FLAG("edge", 0, &o.is_edge, "serve as an edge, which gets the private keys of all routes"),
    VALUE("permission", 0, "TEXT", parse_texts, &o.values[API_GRANT_KIND_PERMISSION], "a permission as in shiro.ini"),
    VALUE("expires", 0, "TIME", parse_lifetime, &o.create, "a lifetime, a date, or never (default: 90d)"),
    GROUP(cluster_option),
    OPTIONS_END,
};

const struct verb token_create = {
    .name = "create",
    .summary = "Create a token, and print its value once",
    .description = "JOBS is ROLE[/ENV[/NAME]], where * and ? are wildcards. Grants can be repeated and combined. You "
                   "can grant only what you may do yourself.",
    .options = create_options,
    .run = create,
};

/* ---- list ---- */

static const char *state_text(const struct api_token *t)
{
    if (t->state == API_TOKEN_STATE_REVOKED) return "revoked";
    return t->state == API_TOKEN_STATE_EXPIRED ? "expired" : "valid";
}

static const char *day_text(bool is_set, int64_t ms)
{
    return is_set ? textf("%.10s", time_text(ms)) : "never";
}

static void print_tokens(const struct api_tokens_result *all)
{
    struct table_out table = { 0 };
    table_row(&table, "TOKEN", "STATE", "BY", "EXPIRES", "USED", "GRANTS", NULL);
    for (const struct api_token *t = all->tokens; t < all->tokens + all->n_tokens; t++)
        table_row(&table, one_line(t->name), state_text(t), one_line(t->created_by),
                  day_text(t->has_expires_ms, t->expires_ms), day_text(t->has_used_ms, t->used_ms), grants_text(t),
                  NULL);
    table_print(&table);
}

static enum status list(void)
{
    struct cluster *c = NULL;
    struct api_tokens_result all = { 0 };
    enum status st = choose_cluster(&token_list, &c);
    if (!st)
        st = rpc_fetch(c, API_METHOD_LIST_TOKENS, &(struct api_list_tokens_args){ 0 }, &api_tokens_result_desc, &all);
    if (st) return st;

    if (client.json)
        print_json(&api_tokens_result_desc, &all);
    else if (all.n_tokens)
        print_tokens(&all);
    else
        say("No tokens.");
    return STATUS_OK;
}

const struct verb token_list = {
    .name = "list",
    .summary = "List tokens, with their creators, expiry, last use and grants",
    .options = cluster_option,
    .run = list,
};

/* ---- revoke ---- */

static enum status revoke_one(struct cluster *c, struct str name)
{
    enum status st = rpc_do(c, API_METHOD_REVOKE_TOKEN, &(struct api_revoke_token_args){ name }, RPC_REPEAT);
    if (!st && !client.json) printf("Revoked the token %s.\n", one_line(name));
    return st;
}

/* Whether it serves only an edge, or a machine that follows the addresses of jobs. */
static bool is_of_machine(const struct api_token *t)
{
    for (const struct api_grant *g = t->grants; g < t->grants + t->n_grants; g++) {
        bool is_for_addresses =
            g->kind == API_GRANT_KIND_PERMISSION && str_has_prefix(g->value, "thrift.AuroraAdmin:getAddressState");
        if (g->kind != API_GRANT_KIND_EDGE && !is_for_addresses) return false;
    }
    return t->n_grants > 0;
}

static enum status revoke_of_creator(struct cluster *c)
{
    assert(c);
    struct api_tokens_result all = { 0 };
    enum status st =
        rpc_fetch(c, API_METHOD_LIST_TOKENS, &(struct api_list_tokens_args){ 0 }, &api_tokens_result_desc, &all);
    if (st) return st;

    /* The caller's own token goes last, because no call succeeds after that. */
    struct str own = token_value_hide(str_c(c->token));
    bool has_any = false, has_own = false;
    for (uint32_t i = 0; i < all.n_tokens && !st; i++) {
        const struct api_token *t = &all.tokens[i];
        if (!str_eq(t->created_by, str_c(o.creator))) continue;
        has_any = true;
        if (t->state == API_TOKEN_STATE_REVOKED) continue;
        if (is_of_machine(t))
            say("Kept the token %s, which a machine needs. To revoke it, give its name.", one_line(t->name));
        else if (str_eq(t->name, own))
            has_own = true;
        else
            st = revoke_one(c, t->name);
    }
    if (!has_any) return fail(STATUS_PARAMETER, "%s has created no token.", o.creator);
    if (!st && has_own) st = revoke_one(c, own);
    return st;
}

static enum status revoke_tokens(void)
{
    if (!o.name == !o.creator) return usage_error(&token_revoke, "give either NAME or --created-by");
    struct cluster *c = NULL;
    enum status st = choose_cluster(&token_revoke, &c);
    if (st) return st;

    st = o.name ? revoke_one(c, token_value_hide(str_c(o.name))) : revoke_of_creator(c);
    if (!st && client.json) printf("{}\n");
    return st;
}

static const struct option revoke_options[] = {
    OPTIONAL_ARGUMENT("NAME", parse_text, &o.name, "the token"),
    VALUE("created-by", 0, "USER", parse_text, &o.creator,
          "instead, all tokens that this user has created, except those of edges and agents"),
    GROUP(cluster_option),
    OPTIONS_END,
};

const struct verb token_revoke = {
    .name = "revoke",
    .summary = "Make a token invalid, and end its open requests",
    .description = "What it has deployed keeps running. Its name can be used again.",
    .options = revoke_options,
    .run = revoke_tokens,
};

/* ---- login and logout ---- */

static enum status read_token(const char **ret)
{
    struct str input;
    enum status st = secret_value_read(NULL, "the token", &input);
    if (st) return st;

    struct buf text = { 0 };
    uint32_t line;
    buf_add_str(&text, input);
    bool is_text = !textfile_decode(&text, &line);
    struct str value = arena_str(&client.arena, str_trim(str_c(buf_cstr(&text))));
    buf_release(&text);
    if (!is_text || !token_value_parse(value, &(struct token_value){ 0 }))
        return fail(STATUS_PARAMETER, "The input is not a whole token, as 'aurora token create' prints it.");
    *ret = value.p;
    return STATUS_OK;
}

static void explain_precedence(const char *token)
{
    struct cluster *usual = NULL;
    if (logins_variable()) warn("AURORA_TOKEN is set, and takes precedence over the stored token.");
    if (getenv("AURORA_URL") && logins_load() == STATUS_OK && cluster_find(DEFAULT_CLUSTER, &usual) == STATUS_OK &&
        !str_eq(str_c(logins_find(usual)), str_c(token)))
        warn("AURORA_URL is set to another address, which stays the default.");
}

static enum status log_in(void)
{
    struct cluster *c = NULL;
    enum status st = choose_cluster(&token_login, &c);
    if (st) return st;
    assert(c);
    if (c->scheduler_uri && strchr(c->scheduler_uri, '@'))
        return usage_error(&token_login, "name the cluster by a URL without a user and password");

    struct api_login login = { 0 };
    st = read_token(&c->token);
    if (!st) st = rpc_fetch(c, API_METHOD_GET_LOGIN, &(struct api_get_login_args){ 0 }, &api_login_desc, &login);
    if (st) return st;
    if (!login.token) return fail(STATUS_FAILED, "%s does not check tokens, so nothing was stored.", c->url);
    st = logins_save(c, c->token);
    if (st) return st;

    if (client.json)
        print_json(&api_token_desc, login.token);
    else
        printf("Logged in to %s as %s\n", c->url, token_text(login.token));
    if (http_is_exposed(c->url)) warn("Others on the network can read a token that is sent over plain HTTP.");
    explain_precedence(c->token);
    return STATUS_OK;
}

const struct verb token_login = {
    .name = "login",
    .summary = "Ask for a token, check it, and store it for a cluster",
    .description = "It asks without echo, or reads standard input. The token is kept in ~/.aurora/logins. Without "
                   "AURORA_URL and clusters.json, this cluster becomes the default.",
    .options = cluster_argument,
    .run = log_in,
    .hint_for_unknown = "The token is no argument: type it at the prompt, or use standard input.",
};

static enum status log_out(void)
{
    struct cluster *c = NULL;
    enum status st = choose_cluster(&token_logout, &c);
    if (st) return st;

    bool is_stored = logins_find(c) != NULL;
    if (is_stored) st = logins_save(c, NULL);
    if (st) return st;
    if (client.json) printf("{}\n");
    say(is_stored ? "Removed the stored token. It stays valid until it expires or is revoked."
                  : "No token is stored for this cluster.");
    return STATUS_OK;
}

const struct verb token_logout = {
    .name = "logout",
    .summary = "Remove the stored token of a cluster",
    .options = cluster_argument,
    .run = log_out,
};
