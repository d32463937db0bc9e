#include "net/libprocess.h"

#include "core/base/err.h"
#include "core/base/logline.h"
#include "core/base/text.h"
#include "net/tls.h"

#include <strings.h>
#include <unistd.h>

#define PREFIX "LIBPROCESS_SSL_"
enum { DEFAULT_DEPTH = 4, MAX_DEPTH = 1000000 };

/* As in Mesos, the part after the prefix may have any case. */
static const char *find(const char *prefix, const char *name)
{
    size_t skip = strlen(prefix), n = strlen(name);
    for (char **entry = environ; entry && *entry; entry++)
        if (!strncmp(*entry, prefix, skip) && !strncasecmp(*entry + skip, name, n) && (*entry)[skip + n] == '=')
            return *entry + skip + n + 1;
    return NULL;
}

/* The variable LIBPROCESS_SSL_<name>, or its old form SSL_<name>. */
static const char *switch_variable(const char *name)
{
    const char *value = find(PREFIX, name);
    return value ? value : find("SSL_", name);
}

/* The same for a text, which counts as unset if it is empty. */
static const char *variable(const char *name)
{
    const char *value = find(PREFIX, name);
    if (!value || !*value) value = find("SSL_", name);
    return value && *value ? value : NULL;
}

/* Sets *ret to true if the value says so. Mesos accepts exactly these four words, and the empty one for true. */
static bool parse_switch(const char *prefix, const char *name, const char *value, bool *ret, struct buf *err_text)
{
    if (!value || !strcmp(value, "false") || !strcmp(value, "0")) return true;
    *ret = true;
    if (!*value || !strcmp(value, "true") || !strcmp(value, "1")) return true;
    buf_addf(err_text, "%s%s: '%s' is not true or false", prefix, name, value);
    return false;
}

static bool read_switch(const char *name, bool *ret, struct buf *err_text)
{
    return parse_switch(PREFIX, name, switch_variable(name), ret, err_text);
}

int libprocess_ip_match(bool *ret, struct buf *err_text)
{
    static const char prefix[] = "LIBPROCESS_", name[] = "REQUIRE_PEER_ADDRESS_IP_MATCH";
    *ret = false;
    return parse_switch(prefix, name, find(prefix, name), ret, err_text) ? 0 : ERR_INVALID;
}

static void warn_no_effect(struct str name, const char *reason)
{
    logline(LOG_WARN, "no-effect", "variable=" PREFIX "%s reason=\"%s\"", log_value(name).text, reason);
}

static bool is_known(struct str name)
{
    struct str known = STR("CERT_FILE KEY_FILE CA_FILE CA_DIR SUPPORT_DOWNGRADE VERIFY_SERVER_CERT VERIFY_CERT "
                           "REQUIRE_CLIENT_CERT REQUIRE_CERT VERIFY_IPADD VERIFICATION_DEPTH CIPHERS ECDH_CURVES "
                           "HOSTNAME_VALIDATION_SCHEME ENABLE_SSL_V3 ENABLE_TLS_V1_0 ENABLE_TLS_V1_1 "
                           "ENABLE_TLS_V1_2 ENABLE_TLS_V1_3");
    while (known.n)
        if (str_eq_nocase(name, str_cut(&known, ' '))) return true;
    return false;
}

/* A misspelt name or a forgotten ENABLED would leave the port open unnoticed. */
static void warn_of_unread_variables(bool enabled)
{
    for (char **entry = environ; entry && *entry; entry++) {
        if (strncmp(*entry, PREFIX, strlen(PREFIX)) != 0) continue;
        struct str value = str_c(*entry + strlen(PREFIX)), name = str_cut(&value, '=');
        if (!value.n || str_eq_nocase(name, STR("ENABLED"))) continue;
        if (!is_known(name))
            warn_no_effect(name, "unknown variable");
        else if (!enabled)
            warn_no_effect(name, PREFIX "ENABLED is not true");
    }
}

static void warn_of_gaps(const struct tls_config *c)
{
    static const char *const checks[] = { "CA_FILE", "CA_DIR", "VERIFICATION_DEPTH", "HOSTNAME_VALIDATION_SCHEME" };
    static const char unverified[] = "certificates are verified only with VERIFY_SERVER_CERT or REQUIRE_CLIENT_CERT";
    for (size_t i = 0; i < sizeof(checks) / sizeof(*checks); i++)
        if (!c->verify_server && variable(checks[i])) warn_no_effect(str_c(checks[i]), unverified);
    if (!c->verify_server && c->verify_ip) warn_no_effect(STR("VERIFY_IPADD"), unverified);
    if (c->ciphers && c->no_tls_1_2) warn_no_effect(STR("CIPHERS"), "it applies only to TLS 1.2");

    if (c->verify_server && c->reverse_name == TLS_REVERSE_SERVERS)
        log_settings_warning(PREFIX "HOSTNAME_VALIDATION_SCHEME=openssl: peers that are known only by address are "
                                    "checked by reverse DNS unless VERIFY_IPADD is true");
    if (c->verify_server && c->allow_plain)
        logline(LOG_WARN, "unprotected",
                "variable=LIBPROCESS_SSL_SUPPORT_DOWNGRADE reason=\"peers without encryption need no certificate\"");
}

/* Unlike in Mesos, TLS 1.3 is on by default, except where it would bypass a list of ciphers. */
static bool read_protocols(struct tls_config *c, struct buf *err_text)
{
    static const char *const obsolete[] = { "ENABLE_SSL_V3", "ENABLE_TLS_V1_0", "ENABLE_TLS_V1_1" };
    for (size_t i = 0; i < sizeof(obsolete) / sizeof(*obsolete); i++) {
        bool on = false;
        if (!read_switch(obsolete[i], &on, err_text)) return false;
        if (on) warn_no_effect(str_c(obsolete[i]), "TLS 1.2 is the oldest supported version");
    }

    c->ciphers = variable("CIPHERS");
    c->curves = variable("ECDH_CURVES");
    if (c->curves && strcmp(c->curves, "auto") == 0) c->curves = NULL;

    bool v1_2 = !switch_variable("ENABLE_TLS_V1_2"), v1_3 = !switch_variable("ENABLE_TLS_V1_3") && !c->ciphers;
    if (!read_switch("ENABLE_TLS_V1_2", &v1_2, err_text) || !read_switch("ENABLE_TLS_V1_3", &v1_3, err_text))
        return false;
    c->no_tls_1_2 = !v1_2;
    c->no_tls_1_3 = !v1_3;
    if (!v1_2 && !v1_3) buf_adds(err_text, PREFIX "ENABLE_TLS_V1_2 or " PREFIX "ENABLE_TLS_V1_3 must be true");
    return v1_2 || v1_3;
}

/* The rules are those of verify() and configure_socket() in libprocess's openssl.cpp. */
static bool read_verification(struct tls_config *c, struct buf *err_text)
{
    const char *text = variable("VERIFICATION_DEPTH"), *scheme = variable("HOSTNAME_VALIDATION_SCHEME");
    int64_t depth = DEFAULT_DEPTH;
    if (text && (!text_parse_i64(str_c(text), &depth) || depth < 0 || depth > MAX_DEPTH)) {
        buf_addf(err_text, PREFIX "VERIFICATION_DEPTH: '%s' is not a number from 0 to %d", text, MAX_DEPTH);
        return false;
    }
    c->max_chain = (int)depth + 1;

    if (!scheme || strcmp(scheme, "legacy") == 0) {
        c->reverse_name = TLS_REVERSE_LEGACY;
    } else if (strcmp(scheme, "openssl") == 0) {
        c->reverse_name = c->verify_ip ? TLS_REVERSE_OFF : TLS_REVERSE_SERVERS;
    } else {
        buf_addf(err_text, PREFIX "HOSTNAME_VALIDATION_SCHEME: '%s' is not legacy or openssl", scheme);
        return false;
    }
    return true;
}

int libprocess_tls(struct tls **ret, struct buf *err_text)
{
    struct tls_config c = { .cert_file = variable("CERT_FILE"),
                            .key_file = variable("KEY_FILE"),
                            .ca_file = variable("CA_FILE"),
                            .ca_dir = variable("CA_DIR") };
    bool enabled = false;
    const struct {
        const char *name;
        bool *value;
    } switches[] = {
        { "SUPPORT_DOWNGRADE", &c.allow_plain },
        { "VERIFY_SERVER_CERT", &c.verify_server },
        { "VERIFY_CERT", &c.verify_server }, /* the old name */
        { "REQUIRE_CLIENT_CERT", &c.require_client_cert },
        { "REQUIRE_CERT", &c.require_client_cert }, /* the old name */
        { "VERIFY_IPADD", &c.verify_ip },
    };
    *ret = NULL;
    if (!read_switch("ENABLED", &enabled, err_text)) return ERR_INVALID;
    /* A blank left in a settings file would stop Mesos. It must not stop a scheduler that has run with it. */
    if (!variable("ENABLED") && !(c.cert_file && c.key_file)) enabled = false;
    warn_of_unread_variables(enabled);
    if (!enabled) return 0;
    for (size_t i = 0; i < sizeof(switches) / sizeof(*switches); i++)
        if (!read_switch(switches[i].name, switches[i].value, err_text)) return ERR_INVALID;
    if (!c.cert_file || !c.key_file) {
        buf_adds(err_text, "LIBPROCESS_SSL_ENABLED needs LIBPROCESS_SSL_CERT_FILE and LIBPROCESS_SSL_KEY_FILE");
        return ERR_INVALID;
    }
    c.verify_server |= c.require_client_cert; /* as in Mesos */
    if (!read_protocols(&c, err_text) || !read_verification(&c, err_text)) return ERR_INVALID;
    warn_of_gaps(&c);
    return tls_new(&c, ret, err_text);
}
