#include "admin/api/auth/auth_impl.h"

#include "admin/server/config/settings.h"
#include "core/base/err.h"
#include "core/base/logline.h"

#include <assert.h>
#include <stdlib.h>

#define JAVA_PACKAGE "org.apache.aurora.scheduler.http.api.security."

/* ---------------- flags ---------------- */

static int refuse(enum flag_id id, const char *why, struct buf *err_text)
{
    return flags_error(err_text, "flag -%s: %s", flag_name(id), why);
}

static bool is_known_realm(const struct auth *a, struct str module)
{
    if (str_eq(module, STR("INI_AUTHNZ")) || str_eq(module, STR(JAVA_PACKAGE "IniShiroRealmModule"))) return true;
    bool is_kerberos =
        str_eq(module, STR("KERBEROS5_AUTHN")) || str_eq(module, STR(JAVA_PACKAGE "Kerberos5ShiroRealmModule"));
    return a->kerberos && is_kerberos;
}

static int open_kerberos(struct auth *a, const struct flags *f, struct buf *err_text)
{
    const char *keytab = flag_text(f, FLAG_kerberos_server_keytab);
    const char *principal = flag_text(f, FLAG_kerberos_server_principal);
    struct buf why = { 0 };
    if (!keytab) return refuse(FLAG_kerberos_server_keytab, "is required with NEGOTIATE", err_text);
    if (!principal) return refuse(FLAG_kerberos_server_principal, "is required with NEGOTIATE", err_text);
    int err = kerberos_new(keytab, principal, flag_bool(f, FLAG_kerberos_debug), &a->kerberos, &why);
    if (err) (void)refuse(FLAG_kerberos_server_keytab, buf_cstr(&why), err_text);
    buf_release(&why);
    return err;
}

/* Ignoring one of these flags would give access to somebody whom the operator wants to keep out. */
static int read_flags(struct auth *a, const struct flags *f, struct buf *err_text)
{
    uint32_t n;
    const struct str *realms = flag_list(f, FLAG_shiro_realm_modules, &n);
    bool negotiates = str_eq(flag_str(f, FLAG_http_authentication_mechanism), STR("NEGOTIATE"));
    if (negotiates && open_kerberos(a, f, err_text) != 0) return ERR_INVALID;
    for (uint32_t i = 0; i < n; i++)
        if (!is_known_realm(a, realms[i]))
            return refuse(FLAG_shiro_realm_modules, "can be INI_AUTHNZ and, with NEGOTIATE, KERBEROS5_AUTHN", err_text);
    if (flag_text(f, FLAG_shiro_after_auth_filter))
        return refuse(FLAG_shiro_after_auth_filter, "Java classes cannot be loaded", err_text);
    a->path = flag_text(f, FLAG_shiro_ini_path);
    if (!a->path) return refuse(FLAG_shiro_ini_path, "is required with -http_authentication_mechanism", err_text);
    if (strncmp(a->path, "file:", 5) == 0) a->path += 5;
    if (matcher_find(flag_str(f, FLAG_shiro_credentials_matcher), &a->matcher) != 0)
        return refuse(FLAG_shiro_credentials_matcher, "unknown matcher", err_text);

    const char *rotating = flag_text(f, FLAG_rotating_passwords_file);
    int err = rotating ? settings_read_file(rotating, &a->rotating_passwords, NULL) : 0;
    if (err) return refuse(FLAG_rotating_passwords_file, err_str(err), err_text);
    return 0;
}

/* ---------------- the file ---------------- */

struct reload {
    uv_work_t req;
    struct auth *auth;
    struct accounts *accounts;
    struct buf err_text;
};

/* Runs at the start, and later in the pool. */
static int read_accounts(const struct auth *a, struct accounts **ret, struct buf *err_text)
{
    struct buf text = { 0 };
    int err = settings_read_file(a->path, &text, NULL);
    if (err) {
        buf_addf(err_text, "cannot read %s: %s", a->path, err_str(err));
    } else {
        struct buf why = { 0 };
        const struct matcher *passwords = a->kerberos ? NULL : &a->matcher;
        err = accounts_read(buf_str(&text), passwords, ret, &why);
        if (err) buf_addf(err_text, "%s:%s", a->path, buf_cstr(&why));
        buf_release(&why);
    }
    buf_release(&text);
    return err;
}

static void use(struct auth *a, struct accounts *accounts)
{
    accounts_free(a->accounts);
    a->accounts = accounts;
    logins_forget(a);
    struct arena scratch = { 0 };
    for (struct str rest = accounts_warnings(accounts); rest.n;) {
        struct str warning = str_cut(&rest, '\n');
        log_settings_warning(arena_textf(&scratch, "%s:%.*s", a->path, STR_ARG(warning)));
    }
    arena_release(&scratch);
    logline(LOG_INFO, "users-read", "file=%s users=%u", log_value(str_c(a->path)).text, accounts_count(accounts));
}

static void reload_in_pool(uv_work_t *req)
{
    struct reload *r = req->data;
    (void)read_accounts(r->auth, &r->accounts, &r->err_text);
}

static void on_reloaded(uv_work_t *req, int status)
{
    (void)status;
    struct reload *r = req->data;
    struct auth *a = r->auth;
    if (r->accounts)
        use(a, r->accounts);
    else
        logline(LOG_ERROR, "users-kept", "reason=%s", log_value(str_c(buf_cstr(&r->err_text))).text);
    buf_release(&r->err_text);
    free(r);
    a->reloading = false;
    if (a->reload_again) auth_reload(a);
}

void auth_reload(struct auth *a)
{
    audit_reopen(a->audit);
    a->reload_again = a->reloading;
    if (!a->on || a->reloading) return;
    a->reloading = true;
    struct reload *r = xcalloc(1, sizeof(*r));
    r->auth = a;
    r->req.data = r;
    int rv = uv_queue_work(a->loop, &r->req, reload_in_pool, on_reloaded);
    assert(rv == 0);
}

static int open_audit(struct auth *a, const struct flags *f, struct stats *stats, struct buf *err_text)
{
    uint32_t n;
    struct str bad;
    const struct str *networks = flag_list(f, FLAG_trusted_proxies, &n);
    if (proxies_init(&a->proxies, networks, n, &bad) != 0)
        return flags_error(err_text, "flag -trusted_proxies: '%.*s' is not an address or a network", STR_ARG(bad));
    return audit_new(a->loop, flag_text(f, FLAG_audit_log), stats, &a->audit, err_text);
}

int auth_new(uv_loop_t *loop, const struct flags *flags, struct stats *stats, struct auth **ret, struct buf *err_text)
{
    struct auth *a = xcalloc(1, sizeof(*a));
    *ret = a;
    a->loop = loop;
    a->on = !str_eq(flag_str(flags, FLAG_http_authentication_mechanism), STR("NONE"));
    a->failures = stats_int(stats, "shiro_authorization_failures");
    a->bad_requests = stats_int(stats, "shiro_bad_requests");
    a->private_reads = flag_bool(flags, FLAG_private_reads);
    if (a->private_reads && !a->on) return refuse(FLAG_private_reads, "needs -http_authentication_mechanism", err_text);
    a->private_data = flag_bool(flags, FLAG_private_data);
    if (a->private_data && !a->private_reads) return refuse(FLAG_private_data, "needs -private_reads", err_text);
    int err = open_audit(a, flags, stats, err_text);
    if (err || !a->on) return err;
    int rv = uv_random(NULL, NULL, a->secret, sizeof(a->secret), 0, NULL);
    assert(rv == 0);
    struct accounts *accounts;
    if (read_flags(a, flags, err_text) != 0) return ERR_INVALID;
    if (read_accounts(a, &accounts, err_text) != 0) return ERR_INVALID;
    use(a, accounts);
    return 0;
}

void auth_free(struct auth *a)
{
    if (!a) return;
    logins_forget(a);
    accounts_free(a->accounts);
    buf_release(&a->rotating_passwords);
    kerberos_free(a->kerberos);
    proxies_release(&a->proxies);
    audit_free(a->audit);
    free(a);
}

struct ip auth_client(const struct auth *a, const struct http_request *r)
{
    return a ? proxies_client(&a->proxies, r) : addr_ip(&r->peer);
}

bool auth_is_proxy(struct ip ip, void *auth)
{
    return proxies_trust(&((const struct auth *)auth)->proxies, ip);
}

struct audit *auth_audit(const struct auth *a)
{
    return a ? a->audit : NULL;
}

bool auth_is_on(const struct auth *a)
{
    return a && a->on;
}

bool auth_reads_are_private(const struct auth *a)
{
    return a && a->private_reads;
}
