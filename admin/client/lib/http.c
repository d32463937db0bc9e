#include "admin/client/lib/http.h"

#include "admin/client/lib/passwords.h"
#include "admin/client/lib/token_ca.h"
#include "core/base/group_features.h"
#include "core/base/origin.h"
#include "core/json/tree.h"
#include "core/tokens/token_text.h"

#include "build_info.h"

#include <arpa/inet.h>
#include <curl/curl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <uv.h>

#define CONNECT_SECS 10L
/* A scheduler answers within seconds, except a command on a very large job. */
#define ANSWER_SECS 300L
/* An endless answer has at least a ping each 15 seconds. */
#define SILENCE_SECS 60L
/* The only scheduler gets ten times this to return, since no other could continue. */
#define KEEPALIVE_SECS 6L
/* A leader that has been quiet for the first time span must answer /health within the second, after which the other
 * schedulers have replaced even a busy one. */
#define QUIET_MS 3000
#define HEALTH_MS 8000L
#define STAND_IN_MS 1500L

/* One handle for all requests, so that they share a connection, and one for a stream that is open meanwhile. */
static CURL *handles[2];

static size_t on_body(char *data, size_t size, size_t n, void *arg)
{
    struct http_exchange *x = arg;
    long status = 200;
    if (x->only_success) curl_easy_getinfo(handles[1], CURLINFO_RESPONSE_CODE, &status);
    if (!x->on_piece || status != 200) {
        buf_add(&x->answer, data, size * n);
        return size * n;
    }
    return x->on_piece((struct str){ data, (uint32_t)(size * n) }, x->arg) ? size * n : 0;
}

static CURL *handle(bool for_stream)
{
    if (!handles[for_stream]) handles[for_stream] = curl_easy_init();
    CURL *h = handles[for_stream];
    if (!h) abort();
    curl_easy_reset(h);
    return h;
}

/* Returns the line of ~/.aurora/passwords that it has used, or NULL. */
static const struct password *set_password(CURL *h, const char *url)
{
    curl_easy_setopt(h, CURLOPT_HTTPAUTH, CURLAUTH_BASIC);
    const struct password *p = passwords_find(url);
    if (!p) {
        curl_easy_setopt(h, CURLOPT_NETRC, (long)CURL_NETRC_OPTIONAL);
        return NULL;
    }

    /* It follows a standby's redirect. check_redirect() stops at an address that the file does not list. */
    curl_easy_setopt(h, CURLOPT_USERNAME, p->user);
    curl_easy_setopt(h, CURLOPT_PASSWORD, p->value);
    curl_easy_setopt(h, CURLOPT_UNRESTRICTED_AUTH, 1L);
    return p;
}

/* Returns the same. */
static const struct password *set_credentials(CURL *h, const struct cluster *c, const char *url)
{
    /* A token works on every scheduler, so it follows a standby's redirect. check_redirect() stops at others. */
    if (c->token) {
        curl_easy_setopt(h, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
        curl_easy_setopt(h, CURLOPT_XOAUTH2_BEARER, c->token);
        curl_easy_setopt(h, CURLOPT_UNRESTRICTED_AUTH, 1L);
        return NULL;
    }
    if (!c->auth_mechanism || strcmp(c->auth_mechanism, "KERBEROS") != 0) return set_password(h, url);

    /* A standby redirects to the leader. Each host gets a ticket that is valid only for itself. */
    curl_easy_setopt(h, CURLOPT_HTTPAUTH, CURLAUTH_NEGOTIATE);
    curl_easy_setopt(h, CURLOPT_USERPWD, ":");
    curl_easy_setopt(h, CURLOPT_UNRESTRICTED_AUTH, 1L);
    return NULL;
}

/* A web proxy cannot reach this machine's loopback addresses, and few people list them in no_proxy. */
static void bypass_proxy_for_loopback(CURL *h)
{
    const char *listed = getenv("no_proxy");
    if (!listed || !*listed) listed = getenv("NO_PROXY");
    if (!getenv("http_proxy") || (listed && strcmp(listed, "*") == 0)) return;

    struct buf hosts = { 0 };
    buf_addf(&hosts, "localhost,127.0.0.0/8,::1,%s", listed ? listed : "");
    curl_easy_setopt(h, CURLOPT_NOPROXY, buf_cstr(&hosts));
    buf_release(&hosts);
}

static struct curl_slist *set_request(CURL *h, const struct http_exchange *x)
{
    struct arena scratch = { 0 };
    struct curl_slist *headers = NULL;
    if (client.bypass_redirect) headers = curl_slist_append(headers, "Bypass-Leader-Redirect: true");

    /* In a task, name the job, so that the scheduler rejects a command that would wait for that job. */
    const char *job = client.detaches ? NULL : getenv("AURORA_JOB_KEY");
    if (job && *job && !strpbrk(job, "\r\n")) {
        headers = curl_slist_append(headers, arena_textf(&scratch, "Aurora-Caller: %s", job));
    }

    if (x->body.p) {
        headers = curl_slist_append(headers, arena_textf(&scratch, "Content-Type: %s", x->content_type));
        headers = curl_slist_append(headers, "Expect:");
        curl_easy_setopt(h, CURLOPT_POST, 1L);
        curl_easy_setopt(h, CURLOPT_POSTFIELDS, x->body.p);
        curl_easy_setopt(h, CURLOPT_POSTFIELDSIZE, (long)x->body.n);
    }
    curl_easy_setopt(h, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(h, CURLOPT_USERAGENT, client.is_admin ? "aurora_admin/" BUILD_VERSION : "aurora/" BUILD_VERSION);
    curl_easy_setopt(h, CURLOPT_ACCEPT_ENCODING, "");
    arena_release(&scratch);
    return headers;
}

static void set_behaviour(CURL *h, struct http_exchange *x, char *error)
{
    curl_easy_setopt(h, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(h, CURLOPT_FOLLOWLOCATION, 1L);
    curl_easy_setopt(h, CURLOPT_POSTREDIR, (long)CURL_REDIR_POST_ALL);
    curl_easy_setopt(h, CURLOPT_MAXREDIRS, 5L);
    curl_easy_setopt(h, CURLOPT_CONNECTTIMEOUT, CONNECT_SECS);
    if (!x->on_piece) curl_easy_setopt(h, CURLOPT_TIMEOUT, ANSWER_SECS);
    if (x->on_piece) curl_easy_setopt(h, CURLOPT_LOW_SPEED_LIMIT, 1L);
    if (x->on_piece) curl_easy_setopt(h, CURLOPT_LOW_SPEED_TIME, SILENCE_SECS);
    if (x->timeout_ms) curl_easy_setopt(h, CURLOPT_TIMEOUT_MS, x->timeout_ms);
    curl_easy_setopt(h, CURLOPT_TCP_KEEPALIVE, 1L);
    curl_easy_setopt(h, CURLOPT_TCP_KEEPIDLE, KEEPALIVE_SECS);
    curl_easy_setopt(h, CURLOPT_TCP_KEEPINTVL, KEEPALIVE_SECS);
    curl_easy_setopt(h, CURLOPT_ERRORBUFFER, error);
    curl_easy_setopt(h, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(h, CURLOPT_WRITEDATA, x);
}

/* The path of the CAs to trust and the name of its setting; NULL: those of the system. The variables are those that
 * Aurora's Python client and curl read. */
static const char *trusted_cas(const struct cluster *c, const char **ret_setting)
{
    static const char *const settings[] = { "\"ca_file\" in clusters.json", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE",
                                            "SSL_CERT_FILE", "SSL_CERT_DIR" };
    for (size_t i = 0; i < sizeof(settings) / sizeof(*settings); i++) {
        const char *path = i ? getenv(settings[i]) : c->ca_file;
        *ret_setting = settings[i];
        if (path && *path) return path;
    }
    return NULL;
}

static void set_trusted_cas(CURL *h, const struct cluster *c)
{
    struct stat info;
    const char *setting, *path = c->token_ca_file ? c->token_ca_file : trusted_cas(c, &setting);
    if (!path && c->bundle_ca_file) curl_easy_setopt(h, CURLOPT_CAINFO, c->bundle_ca_file);
    if (!path) return;

    /* libcurl has a default for each of the two, and trusts both. */
    bool is_directory = stat(path, &info) == 0 && S_ISDIR(info.st_mode);
    curl_easy_setopt(h, CURLOPT_CAPATH, is_directory ? path : NULL);
    curl_easy_setopt(h, CURLOPT_CAINFO, is_directory ? NULL : path);
}

/* Another CA is no remedy for a certificate that is out of date or has the wrong name. curl tells these cases apart
 * only in its message. */
static void add_ca_hint(struct http_exchange *x, CURLcode code, const char *message)
{
    const char *setting;
    if (code == CURLE_SSL_CACERT_BADFILE) {
        if (trusted_cas(x->cluster, &setting)) buf_addf(&x->error, ". Correct %s", setting);
    } else if (!strstr(message, "expired") && !strstr(message, "not yet valid") && !strstr(message, "subject name")) {
        buf_adds(&x->error, ". To trust a private CA, set \"ca_file\" in clusters.json or SSL_CERT_FILE");
    }
}

struct transfer {
    CURL *handle;
    const char *downgrade; /* the http:// URL to which an https:// URL redirects; NULL: none */
    const struct http_exchange *x;
    bool is_diverted;                /* a request with a token was redirected to another page */
    const struct password *password; /* that the request carries; NULL: none from ~/.aurora/passwords */
    const char *unlisted; /* the address, not listed with that password, to which it was redirected; or NULL */
    char error[CURL_ERROR_SIZE];

    bool is_pending;      /* a request has gone out, and has been neither redirected nor denied */
    curl_off_t n_bytes;   /* sent and received */
    uint64_t alive_ms;    /* when that last grew, or the scheduler last proved to be alive */
    const char *given_up; /* why the client has ended it; or NULL */
};

/* ---- a leader that dies ---- */

static uint64_t now_ms(void)
{
    return uv_hrtime() / 1000000;
}

/* Asks the server of the URL for /health, on a new connection. Any response counts. */
static CURLcode ask_for_health(const struct cluster *c, const char *url, long timeout_ms)
{
    CURL *h = curl_easy_init();
    CURLU *health = curl_url();
    if (!h || !health) abort();
    (void)curl_url_set(health, CURLUPART_URL, url, CURLU_GUESS_SCHEME);
    (void)curl_url_set(health, CURLUPART_PATH, "/health", 0);
    (void)curl_url_set(health, CURLUPART_QUERY, NULL, 0);
    curl_easy_setopt(h, CURLOPT_CURLU, health);
    curl_easy_setopt(h, CURLOPT_NOBODY, 1L);
    curl_easy_setopt(h, CURLOPT_TIMEOUT_MS, timeout_ms);
    set_trusted_cas(h, c);
    bypass_proxy_for_loopback(h);

    CURLcode code = curl_easy_perform(h);
    curl_easy_cleanup(h);
    curl_url_cleanup(health);
    return code;
}

/* Of the last response; NULL if it has none. */
static const char *header_of(const struct transfer *t, const char *name)
{
    struct curl_header *header;
    return curl_easy_header(t->handle, name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK ? header->value : NULL;
}

static bool was_redirected(const struct transfer *t)
{
    long n = 0;
    curl_easy_getinfo(t->handle, CURLINFO_REDIRECT_COUNT, &n);
    return n > 0;
}

static bool has_standbys(const struct transfer *t)
{
    return t->x->cluster->zk || t->x->cluster->others || was_redirected(t);
}

/* A slow call and a dead leader are both silent, and the kernel of a frozen one still answers TCP's keepalives. */
static bool has_leader_died(struct transfer *t)
{
    if (!t->is_pending || now_ms() - t->alive_ms < QUIET_MS) return false;
    if (t->x->timeout_ms && t->x->timeout_ms <= QUIET_MS + HEALTH_MS) return false;

    /* Go on waiting for what may be the only scheduler, unless giving up costs no more than a retry. */
    if (!has_standbys(t) && !t->x->is_retried) return false;

    char *url = NULL;
    curl_easy_getinfo(t->handle, CURLINFO_EFFECTIVE_URL, &url);
    CURLcode code = ask_for_health(t->x->cluster, url, HEALTH_MS);
    t->alive_ms = now_ms();
    return code == CURLE_OPERATION_TIMEDOUT || code == CURLE_COULDNT_CONNECT;
}

static int on_progress(void *transfer, curl_off_t to_receive, curl_off_t received, curl_off_t to_send, curl_off_t sent)
{
    (void)to_receive, (void)to_send;
    struct transfer *t = transfer;
    if (received + sent != t->n_bytes) t->alive_ms = now_ms();
    t->n_bytes = received + sent;

    if (!t->given_up && has_leader_died(t)) t->given_up = "The leader has stopped responding";
    return t->given_up || (t->x->on_tick && !t->x->on_tick(t->x->arg));
}

static int before_request(void *transfer, __attribute__((unused)) char *peer_ip, __attribute__((unused)) char *own_ip,
                          int peer_port, int own_port)
{
    (void)peer_port, (void)own_port;
    struct transfer *t = transfer;

    /* Stop libcurl from sending a write again by itself, as it does when a kept connection breaks. */
    if (t->is_pending && t->x->is_once && !t->downgrade) {
        t->given_up = "The connection was lost before the response";
        return CURL_PREREQFUNC_ABORT;
    }
    t->is_pending = true;
    t->alive_ms = now_ms();
    return CURL_PREREQFUNC_OK;
}

/* Another scheduler that responds, and so will lead or redirect; or NULL. HTTPS is never replaced by HTTP. */
static const char *find_stand_in(const struct cluster *c, const char *dead)
{
    bool needs_tls = strncasecmp(dead, "https:", strlen("https:")) == 0;
    for (struct str rest = str_c(c->others); rest.n;) {
        struct str url = arena_str(&client.arena, str_cut(&rest, ' '));
        bool is_allowed = str_has_prefix(url, "https://") || (!needs_tls && str_has_prefix(url, "http://"));
        if (is_allowed && strcmp(url.p, dead) != 0 && ask_for_health(c, url.p, STAND_IN_MS) == CURLE_OK) return url.p;
    }
    return NULL;
}

/* Decides where the caller's next attempt goes. */
static void prepare_retry(const struct transfer *t, struct http_exchange *x, const char *base)
{
    struct cluster *c = x->cluster;

    /* Return to the configured address if the user has a login only for that one. */
    if (x->status == 401 && c->stand_in) {
        buf_addf(&x->error, "%s does not take the login for %s", base, c->name);
        c->stand_in = c->others = NULL;
        x->status = 0;
        x->missed_leader = true;
        return;
    }
    if (x->status || x->is_untrusted || client.bypass_redirect) return;

    x->missed_leader = !t->is_pending && has_standbys(t);

    /* Keep a standby that has redirected, since it will know the next leader. */
    if (was_redirected(t)) return;
    c->stand_in = find_stand_in(c, base);
    if (c->stand_in) c->url = c->stand_in;
}

/* ---- redirects and logins ---- */

/* Sets t->unlisted unless ~/.aurora/passwords has the request's login for the target of a redirect too. */
static void check_target_of_password(struct transfer *t, struct str location)
{
    char *present = NULL, *target = NULL;
    curl_easy_getinfo(t->handle, CURLINFO_EFFECTIVE_URL, &present);
    CURLU *url = curl_url();
    if (!url) abort();

    /* The location may be relative. */
    t->unlisted = "an invalid URL";
    if (present && curl_url_set(url, CURLUPART_URL, present, CURLU_GUESS_SCHEME) == CURLUE_OK &&
        curl_url_set(url, CURLUPART_URL, arena_str(&client.arena, str_trim(location)).p, 0) == CURLUE_OK &&
        curl_url_get(url, CURLUPART_URL, &target, 0) == CURLUE_OK) {
        const struct password *p = passwords_find(target);
        bool has_same_login = p && strcmp(p->user, t->password->user) == 0 && strcmp(p->value, t->password->value) == 0;
        t->unlisted = has_same_login ? NULL : arena_str(&client.arena, str_c(target)).p;
    }
    curl_free(target);
    curl_url_cleanup(url);
}

/* A standby keeps the path, unlike a proxy that sends its users to a page for logging in. */
static bool keeps_path(struct str location, struct str target)
{
    struct str to = str_trim(str_cut(&location, '?')), path = str_cut(&target, '?');
    return str_has_suffix(to, path);
}

/* Stops at a redirect from HTTPS to HTTP, where libcurl would send the login, and at one that diverts a token or a
 * password. */
static size_t check_redirect(char *data, size_t size, size_t n, void *arg)
{
    struct transfer *t = arg;
    struct str value = { data, (uint32_t)(size * n) }, name = str_cut(&value, ':');
    long status = 0;
    curl_easy_getinfo(t->handle, CURLINFO_RESPONSE_CODE, &status);
    bool ends_headers = *data == '\r' || *data == '\n';
    if (ends_headers && (status / 100 == 3 || status == 401)) t->is_pending = false;
    if (name.n != 8 || strncasecmp(name.p, "Location", name.n) != 0) return size * n;

    char *scheme = NULL;
    curl_easy_getinfo(t->handle, CURLINFO_SCHEME, &scheme);
    if (status / 100 != 3) return size * n;

    t->is_diverted = t->x->cluster->token && !keeps_path(value, str_c(t->x->path));
    if (t->password) check_target_of_password(t, value);
    if (t->is_diverted || t->unlisted) return 0;
    if (!scheme || strcasecmp(scheme, "https") != 0) return size * n;

    while (value.n && (unsigned char)*value.p <= ' ') value.p++, value.n--;
    if (value.n < 5 || strncasecmp(value.p, "http:", 5) != 0) return size * n;
    value = str_cut(&value, '\n');
    t->downgrade = arena_str(&client.arena, str_cut(&value, '\r')).p;
    return 0;
}

static CURLcode perform(struct transfer *t, struct http_exchange *x, const char *url)
{
    CURL *h = t->handle = handle(x->on_piece != NULL);
    curl_easy_setopt(h, CURLOPT_URL, url);
    if (!t->downgrade) {
        t->password = set_credentials(h, x->cluster, url);
        curl_easy_setopt(h, CURLOPT_HEADERFUNCTION, check_redirect);
        curl_easy_setopt(h, CURLOPT_HEADERDATA, t);
    }
    set_trusted_cas(h, x->cluster);
    bypass_proxy_for_loopback(h);
    set_behaviour(h, x, t->error);
    curl_easy_setopt(h, CURLOPT_PREREQFUNCTION, before_request);
    curl_easy_setopt(h, CURLOPT_PREREQDATA, t);
    curl_easy_setopt(h, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(h, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(h, CURLOPT_XFERINFODATA, t);

    struct curl_slist *headers = set_request(h, x);
    CURLcode code = curl_easy_perform(h);
    curl_slist_free_all(headers);
    return code;
}

/* After a certificate was rejected: makes the cluster trust the CA with this fingerprint, if that server has it. */
static bool trust_token_ca(const struct transfer *t, struct cluster *c, struct str fingerprint)
{
    char *url = NULL;
    curl_easy_getinfo(t->handle, CURLINFO_EFFECTIVE_URL, &url);
    if (!url || !fingerprint.n || c->token_ca_file) return false;

    CURL *h = curl_easy_init();
    if (!h) abort();
    bypass_proxy_for_loopback(h);
    c->token_ca_file = token_ca_fetch(h, url, fingerprint);
    curl_easy_cleanup(h);
    return c->token_ca_file != NULL;
}

/* Returns false, with an error that no retry would end, if the cluster's login cannot be sent. */
static bool perform_with_login(struct transfer *t, struct http_exchange *x, const char *base, CURLcode *ret)
{
    struct token_value token = { 0 };
    if (x->cluster->token && !token_value_parse(str_c(x->cluster->token), &token)) {
        buf_adds(&x->error, "AURORA_TOKEN is not a whole token, as 'aurora token create' prints it.");
        return false;
    }

    struct buf url = { 0 };
    buf_addf(&url, "%s%s", base, x->path);
    *ret = perform(t, x, buf_cstr(&url));
    bool lacks_ca = *ret == CURLE_PEER_FAILED_VERIFICATION || *ret == CURLE_SSL_CACERT_BADFILE;
    if (lacks_ca && trust_token_ca(t, x->cluster, token.fingerprint)) *ret = perform(t, x, buf_cstr(&url));
    buf_release(&url);

    if (t->is_diverted) buf_addf(&x->error, "%s redirects to another page. The token is not sent there.", base);
    if (t->unlisted)
        buf_addf(&x->error,
                 "%s redirects to %s, for which ~/.aurora/passwords lacks this login. The password is not sent there.",
                 base, t->unlisted);
    return !t->is_diverted && !t->unlisted;
}

bool http_is_exposed(const char *url)
{
    CURLU *parsed = curl_url();
    char *scheme = NULL, *host = NULL;
    bool is_plain = parsed && curl_url_set(parsed, CURLUPART_URL, url, CURLU_GUESS_SCHEME) == CURLUE_OK &&
                    curl_url_get(parsed, CURLUPART_SCHEME, &scheme, 0) == CURLUE_OK &&
                    curl_url_get(parsed, CURLUPART_HOST, &host, 0) == CURLUE_OK && strcmp(scheme, "http") == 0;

    struct in_addr ip;
    bool is_local = host && (strcmp(host, "localhost") == 0 || strcmp(host, "[::1]") == 0 ||
                             (inet_pton(AF_INET, host, &ip) == 1 && ntohl(ip.s_addr) >> 24 == IN_LOOPBACKNET));
    curl_free(scheme);
    curl_free(host);
    curl_url_cleanup(parsed);
    return is_plain && !is_local;
}

/* A standby on this machine may have redirected to a leader on another one. */
static void warn_of_plain_http(const struct transfer *t, const char *base)
{
    static bool warned;
    char *last = NULL;
    curl_easy_getinfo(t->handle, CURLINFO_EFFECTIVE_URL, &last);
    if (warned || !(http_is_exposed(base) || (last && http_is_exposed(last)))) return;
    warn("The value was sent over plain HTTP, which others on the network can read. Use the scheduler's -https_port.");
    warned = true;
}

/* A scheduler with -require_https denies a plain request, and names its HTTPS URL. The login is not at fault. */
static void explain_required_https(const struct transfer *t, struct http_exchange *x, const char *base)
{
    if (x->status != 403 || !http_is_exposed(base)) return;
    const char *location = header_of(t, "Location");
    if (!str_has_prefix(str_c(location), "https://")) return;

    const char *host = location + strlen("https://");
    buf_addf(&x->error, "%s accepts only HTTPS from other machines. Use https://%.*s", base, (int)strcspn(host, "/"),
             host);
    x->status = 0;
    x->is_untrusted = true;
}

static bool is_for_leader(const struct http_exchange *x)
{
    return str_has_prefix(str_c(x->path), "/api");
}

static void read_headers(const struct transfer *t, struct http_exchange *x)
{
    const char *denial = x->status ? header_of(t, DENIAL_HEADER) : NULL;
    x->is_explained = denial != NULL;
    if (denial) buf_adds(&x->error, denial);
    if (x->status != 200) return;

    /* For responses whose body has no place for a warning. */
    const char *remark = header_of(t, "Aurora-Note");
    if (remark) warn("%s.", remark);

    struct cluster *c = x->cluster;
    struct str others = str_c(header_of(t, SCHEDULERS_HEADER));
    if (others.p && !str_eq(others, str_c(c->others))) c->others = arena_str(&client.arena, others).p;
    if (!c->release && is_for_leader(x)) c->release = arena_str(&client.arena, str_c(header_of(t, RELEASE_HEADER))).p;
}

static void exchange(struct http_exchange *x)
{
    static bool warned;
    const char *base = cluster_url(x->cluster, &x->error);
    if (!base) return;

    struct transfer t = { .x = x };
    CURLcode code;
    if (!perform_with_login(&t, x, base, &code)) {
        x->is_untrusted = true;
        return;
    }
    if (t.downgrade && x->has_secret) {
        buf_addf(&x->error, "%s redirects from HTTPS to %s. No secret is sent there.", base, t.downgrade);
        x->is_untrusted = true;
        return;
    }
    if (x->has_secret && code == CURLE_OK) warn_of_plain_http(&t, base);
    if (t.downgrade) {
        if (!warned) warn("%s redirects from HTTPS to %s. No credentials are sent there.", base, t.downgrade);
        warned = true;
        code = perform(&t, x, t.downgrade);
    }

    if (code == CURLE_OK || (code == CURLE_WRITE_ERROR && x->on_piece))
        curl_easy_getinfo(t.handle, CURLINFO_RESPONSE_CODE, &x->status);
    else if (t.given_up)
        buf_addf(&x->error, "%s: %s", base, t.given_up);
    else
        buf_addf(&x->error, "%s: %s", base, *t.error ? t.error : curl_easy_strerror(code));
    x->is_untrusted = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
    if (x->is_untrusted) add_ca_hint(x, code, t.error);
    explain_required_https(&t, x, base);
    read_headers(&t, x);

    bool caller_has_ended_it = code == CURLE_ABORTED_BY_CALLBACK && !t.given_up;
    if (!caller_has_ended_it) prepare_retry(&t, x, base);
}

/* ---- the leader's release ---- */

/* For a leader that sends no RELEASE_HEADER. Ours state their release in the description of the RPC, which a standby
 * leaves to the leader, unlike /release. */
static void ask_for_release(struct cluster *c)
{
    struct http_exchange x = { .cluster = c, .path = "/api/v1/openapi.json", .is_retried = true };
    exchange(&x);
    if (x.status && x.status != 503) {
        const struct node *root = node_read(buf_take(&x.answer, &client.arena), &client.arena);
        c->release = member_string(node_member(root, "info"), "version").p;
    }
    http_release(&x);
}

static bool leader_is_too_old(const struct cluster *c)
{
    return c->release && *c->release && strverscmp(c->release, PREVIOUS_RELEASE) < 0;
}

static void exchange_and_learn_release(struct http_exchange *x)
{
    exchange(x);
    if (x->status == 200 && is_for_leader(x) && !x->cluster->release) ask_for_release(x->cluster);
}

/* Learns the release by a read. If that gets no response, it becomes the outcome of the write, and false is
 * returned. */
static bool read_before_write(struct http_exchange *write)
{
    struct http_exchange x = { .cluster = write->cluster,
                               .path = "/api/v1/getTierConfigs",
                               .is_retried = write->is_retried };
    exchange_and_learn_release(&x);
    if (!x.status) {
        buf_adds(&write->error, buf_cstr(&x.error));
        write->missed_leader = x.missed_leader;
        write->is_untrusted = x.is_untrusted;
    }
    http_release(&x);
    return x.status != 0;
}

void http_run(struct http_exchange *x)
{
    struct cluster *c = x->cluster;
    if (x->may_write && !c->release && !read_before_write(x)) return;
    if (!leader_is_too_old(c)) exchange_and_learn_release(x);
    if (!leader_is_too_old(c)) return;

    x->status = 0;
    x->is_untrusted = true;
    buf_reset(&x->answer);
    buf_reset(&x->error);
    buf_addf(&x->error,
             "The leading scheduler of %s has release %s, and this client needs " PREVIOUS_RELEASE
             " or later. Upgrade the schedulers to " PREVIOUS_RELEASE " first, using that release's client.",
             c->name, c->release);
}

enum status http_denial_status(const struct cluster *c)
{
    return leader_is_too_old(c) ? STATUS_REFUSED : STATUS_AUTH;
}

void http_release(struct http_exchange *x)
{
    buf_release(&x->answer);
    buf_release(&x->error);
}

void http_forget_connections(void)
{
    handles[0] = handles[1] = NULL;
}
