#include "net/tls.h"

#include "core/base/arena.h"
#include "core/base/err.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <assert.h>
#include <stdlib.h>

struct tls {
    struct tls_config cfg;
    struct arena strings; /* of cfg */
    SSL_CTX *ctx;
    SSL_CTX *next; /* loaded, but not in force; NULL: none */
    struct tls_validity validity, next_validity;
    struct sockaddr_in named_server;
    char *server_name; /* NULL: none */
};

/* ---- files ---- */

/* The cause of what has just failed. The text is static. */
static const char *error_text(void)
{
    unsigned long code = ERR_peek_error();
    const char *text = ERR_SYSTEM_ERROR(code) ? strerror(ERR_GET_REASON(code)) : ERR_reason_error_string(code);
    ERR_clear_error();
    return text ? text : "unknown error";
}

/* OpenSSL would ask at the terminal. */
static int no_password(char *out, int n, int writing, void *was_asked)
{
    (void)out, (void)n, (void)writing;
    if (was_asked) *(bool *)was_asked = true;
    return -1;
}

static int bad_file(struct buf *err_text, const char *what, const char *path)
{
    buf_addf(err_text, "cannot use the %s %s: %s", what, path, error_text());
    return ERR_INVALID;
}

static int load_own(SSL_CTX *ctx, const struct tls_config *c, struct buf *err_text)
{
    if (!c->cert_file) return 0;
    SSL_CTX_set_default_passwd_cb(ctx, no_password);
    if (SSL_CTX_use_certificate_chain_file(ctx, c->cert_file) != 1)
        return bad_file(err_text, "certificate", c->cert_file);

    bool has_password = false;
    SSL_CTX_set_default_passwd_cb_userdata(ctx, &has_password);
    int rv = SSL_CTX_use_PrivateKey_file(ctx, c->key_file, SSL_FILETYPE_PEM);
    SSL_CTX_set_default_passwd_cb_userdata(ctx, NULL);
    if (rv != 1 && has_password) {
        ERR_clear_error();
        buf_addf(err_text, "cannot use the key %s: it has a password; remove that with 'openssl pkey'", c->key_file);
        return ERR_INVALID;
    }
    if (rv != 1) return bad_file(err_text, "key", c->key_file);
    /* OpenSSL keeps one pair per key type, so loading a key of another type than the certificate's succeeds. */
    if (SSL_CTX_check_private_key(ctx) == 1) return 0;
    ERR_clear_error();
    buf_addf(err_text, "cannot use the key %s: it does not match the certificate %s", c->key_file, c->cert_file);
    return ERR_INVALID;
}

static int restrict_handshake(SSL_CTX *ctx, const struct tls_config *c, struct buf *err_text)
{
    SSL_CTX_set_min_proto_version(ctx, c->no_tls_1_2 ? TLS1_3_VERSION : TLS1_2_VERSION);
    if (c->no_tls_1_3) SSL_CTX_set_max_proto_version(ctx, TLS1_2_VERSION);
    if (c->max_chain) SSL_CTX_set_verify_depth(ctx, c->max_chain - 1);
    if (c->ciphers && SSL_CTX_set_cipher_list(ctx, c->ciphers) != 1) return bad_file(err_text, "ciphers", c->ciphers);
    if (c->curves && SSL_CTX_set1_curves_list(ctx, c->curves) != 1) return bad_file(err_text, "curves", c->curves);
    return 0;
}

/* The names of the authorities tell clients which of their certificates to present. */
static int load_authorities(SSL_CTX *ctx, const struct tls_config *c, struct buf *err_text)
{
    bool given = c->ca_file || c->ca_dir;
    if (given && SSL_CTX_load_verify_locations(ctx, c->ca_file, c->ca_dir) != 1)
        return bad_file(err_text, "CA certificates in", c->ca_file ? c->ca_file : c->ca_dir);
    if (!given && (c->verify_server || c->require_client_cert)) SSL_CTX_set_default_verify_paths(ctx);
    if (c->only_probes) SSL_CTX_set_default_verify_dir(ctx); /* the chain ends at the first CA of the system */
    if (c->require_client_cert && c->ca_file) SSL_CTX_set_client_CA_list(ctx, SSL_load_client_CA_file(c->ca_file));
    return 0;
}

static int load(const struct tls_config *c, SSL_CTX **ret, struct tls_validity *ret_validity, struct buf *err_text)
{
    ERR_clear_error();
    SSL_CTX *ctx = SSL_CTX_new(TLS_method());
    if (!ctx) abort();
    SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_session_id_context(ctx, (const unsigned char *)"aurora", 6);
    int err = load_own(ctx, c, err_text);
    if (!err) err = restrict_handshake(ctx, c, err_text);
    if (!err) err = load_authorities(ctx, c, err_text);
    if (err) {
        SSL_CTX_free(ctx);
        return err;
    }
    *ret = ctx;
    *ret_validity = tls_validity_of_context(ctx, c->ca_file || c->ca_dir);
    return 0;
}

static bool has_expired(const SSL_CTX *ctx)
{
    const X509 *cert = SSL_CTX_get0_certificate(ctx);
    return cert && X509_cmp_current_time(X509_get0_notAfter(cert)) < 0;
}

static const char *copy(struct tls *t, const char *text)
{
    return text ? arena_str(&t->strings, str_c(text)).p : NULL;
}

int tls_new(const struct tls_config *c, struct tls **ret, struct buf *err_text)
{
    SSL_CTX *ctx;
    struct tls_validity validity;
    assert(!c->cert_file == !c->key_file);
    int err = load(c, &ctx, &validity, err_text);
    if (err) return err;
    struct tls *t = xcalloc(1, sizeof(*t));
    t->ctx = ctx;
    t->cfg = *c;
    t->cfg.cert_file = copy(t, c->cert_file);
    t->cfg.key_file = copy(t, c->key_file);
    t->cfg.ca_file = copy(t, c->ca_file);
    t->cfg.ca_dir = copy(t, c->ca_dir);
    t->cfg.ciphers = copy(t, c->ciphers);
    t->cfg.curves = copy(t, c->curves);
    t->validity = validity;
    *ret = t;
    return 0;
}

int tls_load(struct tls *t, struct buf *err_text)
{
    SSL_CTX_free(t->next);
    t->next = NULL;
    int err = load(&t->cfg, &t->next, &t->next_validity, err_text);
    if (err || !has_expired(t->next) || has_expired(t->ctx)) return err;

    SSL_CTX_free(t->next);
    t->next = NULL;
    buf_addf(err_text, "cannot use the certificate %s: it has expired", t->cfg.cert_file);
    return ERR_INVALID;
}

void tls_renew(struct tls *t)
{
    if (!t->next) return;
    SSL_CTX_free(t->ctx);
    t->ctx = t->next;
    t->next = NULL;
    t->validity = t->next_validity;
}

struct fingerprint tls_root_fingerprint(const struct tls *t)
{
    X509 *last = SSL_CTX_get0_certificate(t->ctx);
    STACK_OF(X509) *issuers = NULL;
    SSL_CTX_get0_chain_certs(t->ctx, &issuers);
    if (sk_X509_num(issuers) > 0) last = sk_X509_value(issuers, sk_X509_num(issuers) - 1);

    if (!last || X509_self_signed(last, 0) != 1) return (struct fingerprint){ 0 };
    return fingerprint_of_certificate(last);
}

void tls_free(struct tls *t)
{
    if (!t) return;
    SSL_CTX_free(t->ctx);
    SSL_CTX_free(t->next);
    arena_release(&t->strings);
    free(t->server_name);
    free(t);
}

void tls_name_server(struct tls *t, const struct sockaddr_in *address, struct str name)
{
    free(t->server_name);
    t->server_name = xstrndup(name.p, name.n);
    t->named_server = *address;
}

static bool is_named_server(const struct tls *t, const struct sockaddr_storage *peer)
{
    const struct sockaddr_in *a = (const struct sockaddr_in *)peer;
    return t->server_name && a->sin_family == AF_INET && a->sin_port == t->named_server.sin_port &&
           a->sin_addr.s_addr == t->named_server.sin_addr.s_addr;
}

bool tls_allows_plain(const struct tls *t)
{
    return t->cfg.allow_plain;
}

bool tls_authenticates_clients(const struct tls *t)
{
    return t && t->cfg.require_client_cert && !t->cfg.allow_plain;
}

const char *tls_cert_file(const struct tls *t)
{
    return t->cfg.cert_file;
}

const struct tls_validity *tls_own_validity(const struct tls *t)
{
    return &t->validity;
}

/* ---- what OpenSSL reads and writes instead of a socket ---- */

static int take_input(BIO *b, char *ret, int n)
{
    struct tls_session *s = BIO_get_data(b);
    size_t left = s->in.len - s->in_used, k = left < (size_t)n ? left : (size_t)n;
    BIO_clear_retry_flags(b);
    if (!k) {
        BIO_set_retry_read(b);
        return -1;
    }
    memcpy(ret, s->in.data + s->in_used, k);
    s->in_used += k;
    if (s->in_used == s->in.len) {
        s->in_used = 0;
        buf_release(&s->in);
    }
    return (int)k;
}

static int add_output(BIO *b, const char *data, int n)
{
    struct tls_session *s = BIO_get_data(b);
    buf_add(&s->out, data, (size_t)n);
    return n;
}

static long control(BIO *b, int command, long number, void *p)
{
    (void)b, (void)number, (void)p;
    return command == BIO_CTRL_FLUSH;
}

static BIO *session_bio(struct tls_session *s)
{
    static BIO_METHOD *method;
    if (!method) {
        method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "buffers");
        BIO_meth_set_read(method, take_input);
        BIO_meth_set_write(method, add_output);
        BIO_meth_set_ctrl(method, control);
    }
    BIO *b = BIO_new(method);
    if (!b) abort();
    BIO_set_data(b, s);
    BIO_set_init(b, 1);
    return b;
}

/* ---- one connection ---- */

static struct tls_session *session_new(struct tls *t)
{
    struct tls_session *s = xcalloc(1, sizeof(*s));
    s->ssl = SSL_new(t->ctx);
    if (!s->ssl) abort();
    BIO *b = session_bio(s);
    SSL_set_bio(s->ssl, b, b);
    return s;
}

struct tls_session *tls_accept(struct tls *t)
{
    struct tls_session *s = session_new(t);
    SSL_set_accept_state(s->ssl);
    if (t->cfg.require_client_cert) SSL_set_verify(s->ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    return s;
}

struct tls_session *tls_connect(struct tls *t, const struct sockaddr_storage *peer, const char *host)
{
    struct tls_session *s = session_new(t);
    X509_VERIFY_PARAM *rules = SSL_get0_param(s->ssl);
    char ip[INET6_ADDRSTRLEN];
    if (t->cfg.verify_server && is_named_server(t, peer)) s->server_name = xstrdup(t->server_name);
    if (!host && t->cfg.reverse_name != TLS_REVERSE_LEGACY) host = s->server_name;
    bool by_ip = !host && t->cfg.verify_ip && t->cfg.reverse_name == TLS_REVERSE_OFF;
    SSL_set_connect_state(s->ssl);
    if (t->cfg.verify_server || (host && !t->cfg.only_probes)) SSL_set_verify(s->ssl, SSL_VERIFY_PEER, NULL);
    /* The host of a URL may be an IP address, which a certificate names differently, and SNI not at all. */
    if (host && X509_VERIFY_PARAM_set1_ip_asc(rules, host) != 1) {
        X509_VERIFY_PARAM_set1_host(rules, host, 0);
        SSL_set_tlsext_host_name(s->ssl, host);
    }
    if (by_ip && !uv_ip_name((const struct sockaddr *)peer, ip, sizeof(ip))) X509_VERIFY_PARAM_set1_ip_asc(rules, ip);
    ERR_clear_error();
    return s;
}

void tls_session_free(struct tls_session *s)
{
    if (!s) return;
    SSL_free(s->ssl);
    free(s->server_name);
    buf_release(&s->in);
    buf_release(&s->out);
    free(s);
}

void tls_receive(struct tls_session *s, const void *data, size_t n)
{
    buf_add(&s->in, data, n);
}

/* Sets the state after a call that returned rv <= 0. A refused certificate has a more precise text than the error. */
static void take_result(struct tls_session *s, int rv)
{
    switch (SSL_get_error(s->ssl, rv)) {
    case SSL_ERROR_WANT_READ:
        return;
    case SSL_ERROR_ZERO_RETURN:
        s->state = TLS_ENDED;
        return;
    default:
        s->state = TLS_FAILED;
        s->error = ERR_GET_REASON(ERR_peek_error()) == SSL_R_CERTIFICATE_VERIFY_FAILED
                       ? X509_verify_cert_error_string(SSL_get_verify_result(s->ssl))
                       : error_text();
    }
}

void tls_shake(struct tls_session *s)
{
    if (s->state != TLS_SHAKING) return;
    ERR_clear_error();
    int rv = SSL_do_handshake(s->ssl);
    if (rv == 1)
        s->state = TLS_OPEN;
    else
        take_result(s, rv);
    if (s->state != TLS_ENDED) return;
    s->state = TLS_FAILED;
    s->error = "closed in the handshake";
}

bool tls_needs_name(const struct tls *t, const struct tls_session *s, const struct sockaddr_storage *peer)
{
    if (t->cfg.reverse_name == TLS_REVERSE_OFF || SSL_get_verify_mode(s->ssl) == SSL_VERIFY_NONE) return false;
    if (t->cfg.reverse_name == TLS_REVERSE_SERVERS && (SSL_is_server(s->ssl) || s->server_name)) return false;

    char ip[INET6_ADDRSTRLEN];
    X509 *cert = SSL_get0_peer_certificate(s->ssl);
    if (!cert || !t->cfg.verify_ip || uv_ip_name((const struct sockaddr *)peer, ip, sizeof(ip)) != 0) return true;
    return X509_check_ip_asc(cert, ip, 0) != 1;
}

static bool is_text(const ASN1_STRING *text, const char *name)
{
    return str_eq((struct str){ (const char *)ASN1_STRING_get0_data(text), (uint32_t)ASN1_STRING_length(text) },
                  str_c(name));
}

/* Mesos's legacy rule: any DNS name, or the first common name, with the same case. */
static bool has_exact_name(X509 *cert, const char *name)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    bool found = false;
    for (int i = 0; i < sk_GENERAL_NAME_num(names) && !found; i++) {
        const GENERAL_NAME *one = sk_GENERAL_NAME_value(names, i);
        found = one->type == GEN_DNS && is_text(one->d.dNSName, name);
    }
    GENERAL_NAMES_free(names);

    const X509_NAME *subject = X509_get_subject_name(cert);
    int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    return found || (at >= 0 && is_text(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)), name));
}

bool tls_accepts_name(const struct tls *t, const struct tls_session *s, const char *name)
{
    bool legacy = t->cfg.reverse_name == TLS_REVERSE_LEGACY;
    X509 *cert = SSL_get0_peer_certificate(s->ssl);
    if (!cert) return false;
    if (!name) name = s->server_name;
    if (!name) return legacy && !t->cfg.verify_ip && !t->cfg.require_client_cert; /* as in Mesos */
    return legacy ? has_exact_name(cert, name) : X509_check_host(cert, name, 0, 0, NULL) == 1;
}

size_t tls_read(struct tls_session *s, char *ret, size_t n)
{
    size_t got = 0;
    if (s->state != TLS_OPEN) return 0;
    ERR_clear_error();
    int rv = SSL_read_ex(s->ssl, ret, n, &got);
    if (rv <= 0) take_result(s, rv);
    return got;
}

void tls_write(struct tls_session *s, const void *data, size_t n)
{
    size_t done = 0;
    assert(s->state == TLS_OPEN || s->state == TLS_ENDED);
    if (!n) return;
    ERR_clear_error();
    int rv = SSL_write_ex(s->ssl, data, n, &done);
    if (rv <= 0) take_result(s, rv);
}

void tls_end(struct tls_session *s)
{
    if (s->state != TLS_OPEN && s->state != TLS_ENDED) return;
    if (SSL_get_shutdown(s->ssl) & SSL_SENT_SHUTDOWN) return;
    ERR_clear_error();
    (void)SSL_shutdown(s->ssl);
    ERR_clear_error();
}
