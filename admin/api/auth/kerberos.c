#include "admin/api/auth/kerberos.h"

#include "core/base/alloc.h"
#include "core/base/err.h"

#include <gssapi/gssapi_ext.h>
#include <gssapi/gssapi_krb5.h>

#include <stdlib.h>
#include <string.h>

struct kerberos {
    gss_cred_id_t service;
    char *realm; /* "@EXAMPLE.COM" */
};

static gss_OID_desc spnego = { 6, "\x2b\x06\x01\x05\x05\x02" };

/* Appends the texts of one status code. */
static void add_status(struct buf *out, OM_uint32 code, int type)
{
    OM_uint32 minor, more = 0;
    do {
        gss_buffer_desc text = GSS_C_EMPTY_BUFFER;
        if (gss_display_status(&minor, code, type, gss_mech_krb5, &more, &text) != GSS_S_COMPLETE) return;
        if (out->len) buf_adds(out, ": ");
        buf_add(out, text.value, text.length);
        (void)gss_release_buffer(&minor, &text);
    } while (more);
}

static void explain(struct buf *out, OM_uint32 major, OM_uint32 minor)
{
    struct buf b = { 0 };
    add_status(&b, major, GSS_C_GSS_CODE);
    if (minor) add_status(&b, minor, GSS_C_MECH_CODE);
    buf_adds(out, buf_cstr(&b));
    buf_release(&b);
}

/* Appends the name as "user@REALM". */
static bool add_name(struct buf *out, gss_name_t name)
{
    OM_uint32 minor;
    gss_buffer_desc text = GSS_C_EMPTY_BUFFER;
    if (gss_display_name(&minor, name, &text, NULL) != GSS_S_COMPLETE) return false;
    buf_add(out, text.value, text.length);
    (void)gss_release_buffer(&minor, &text);
    return true;
}

/* ---------------- the service ---------------- */

/* Adds the default realm if the principal has none. */
static OM_uint32 find_realm(struct kerberos *k, gss_name_t given, OM_uint32 *minor)
{
    gss_name_t full;
    struct buf text = { 0 };
    OM_uint32 unused, major = gss_canonicalize_name(minor, given, gss_mech_krb5, &full);
    if (major != GSS_S_COMPLETE) return major;
    const char *at = add_name(&text, full) ? strrchr(buf_cstr(&text), '@') : NULL;
    if (at) k->realm = xstrdup(at);
    buf_release(&text);
    (void)gss_release_name(&unused, &full);
    return at ? GSS_S_COMPLETE : GSS_S_BAD_NAME;
}

/* Clients may send a bare ticket, too. Within SPNEGO, nothing but Kerberos is accepted. */
static OM_uint32 find_key(struct kerberos *k, gss_name_t name, const char *keytab, OM_uint32 *minor)
{
    gss_key_value_element_desc file = { "keytab", keytab };
    const gss_key_value_set_desc store = { 1, &file };
    gss_OID_desc both[] = { *gss_mech_krb5, spnego };
    gss_OID_set_desc mechanisms = { 2, both }, only_kerberos = { 1, both };
    OM_uint32 major = gss_acquire_cred_from(minor, name, GSS_C_INDEFINITE, &mechanisms, GSS_C_ACCEPT, &store,
                                            &k->service, NULL, NULL);
    return major == GSS_S_COMPLETE ? gss_set_neg_mechs(minor, k->service, &only_kerberos) : major;
}

int kerberos_new(const char *keytab, const char *principal, bool trace, struct kerberos **ret, struct buf *err_text)
{
    struct kerberos *k = xcalloc(1, sizeof(*k));
    gss_buffer_desc text = { strlen(principal), (void *)(uintptr_t)principal };
    gss_name_t name;
    OM_uint32 unused, minor;
    if (trace) (void)setenv("KRB5_TRACE", "/dev/stderr", 1);
    OM_uint32 major = gss_import_name(&minor, &text, GSS_KRB5_NT_PRINCIPAL_NAME, &name);
    if (major == GSS_S_COMPLETE) {
        major = find_realm(k, name, &minor);
        if (major == GSS_S_COMPLETE) major = find_key(k, name, keytab, &minor);
        (void)gss_release_name(&unused, &name);
    }
    if (major == GSS_S_COMPLETE) {
        *ret = k;
        return 0;
    }
    explain(err_text, major, minor);
    kerberos_free(k);
    return ERR_INVALID;
}

void kerberos_free(struct kerberos *k)
{
    OM_uint32 minor;
    if (!k) return;
    (void)gss_release_cred(&minor, &k->service);
    free(k->realm);
    free(k);
}

/* ---------------- clients ---------------- */

/* Somebody of another realm keeps its name, so that nobody is taken for a user of ours. */
static bool add_user(const struct kerberos *k, gss_name_t client, struct buf *out)
{
    struct buf name = { 0 };
    bool ok = add_name(&name, client);
    const char *at = ok ? strrchr(buf_cstr(&name), '@') : NULL;
    bool is_ours = at && strcmp(at, k->realm) == 0;
    buf_add(out, name.data, is_ours ? (size_t)(at - (const char *)name.data) : name.len);
    buf_release(&name);
    return ok;
}

int kerberos_accept(const struct kerberos *k, struct str token, struct buf *ret_user, struct buf *err_text)
{
    gss_ctx_id_t context = GSS_C_NO_CONTEXT;
    gss_buffer_desc in = { token.n, (void *)(uintptr_t)token.p }, answer = GSS_C_EMPTY_BUFFER;
    gss_name_t client = GSS_C_NO_NAME;
    OM_uint32 unused, minor,
        major = gss_accept_sec_context(&minor, &context, k->service, &in, GSS_C_NO_CHANNEL_BINDINGS, &client, NULL,
                                       &answer, NULL, NULL, NULL);
    bool ok = major == GSS_S_COMPLETE && add_user(k, client, ret_user);
    if (major == GSS_S_CONTINUE_NEEDED)
        buf_adds(err_text, "The client requested negotiation without sending a ticket.");
    else if (!ok)
        explain(err_text, major, minor);
    (void)gss_delete_sec_context(&unused, &context, GSS_C_NO_BUFFER);
    (void)gss_release_buffer(&unused, &answer);
    (void)gss_release_name(&unused, &client);
    return ok ? 0 : ERR_REFUSED;
}
