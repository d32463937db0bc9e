#include "admin/server/certificates/issuer.h"

#include "admin/server/certificates/lego.h"
#include "admin/server/certificates/pem.h"
#include "admin/server/config/secret_files.h"
#include "core/base/err.h"
#include "core/store/sealed_records.h"
#include "net/url.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum { EMAIL_BYTES = 200, CLOCK_SKEW_MS = 60000 };

struct issuer {
    struct issuer_config c;
    const char *email;            /* NULL: nothing is ordered */
    struct secret_keys transient; /* c.keys points here without -secrets_key_file */
    struct secret_files secrets;
    struct run *reading; /* waits for `secrets` */
    atomic_bool is_stopping;
};

/* One effect. While it is off the loop, only its thread uses it. */
struct run {
    struct issuer *issuer;
    struct arena arena;
    int64_t now_ms;
    struct str input;  /* the decrypted account, CA or secret */
    struct str served; /* with a secret: the decrypted certificate that the host has now; may be unset */
    struct pem pem;
    struct certificate_result result;
    uv_work_t in_pool;
    uv_thread_t thread; /* for an order, which would occupy the pool for too long */
    uv_async_t thread_ended;
};

/* Does nothing if `why` is NULL. */
static void fail_if(struct run *r, enum certificate_outcome outcome, const char *subject, const char *why)
{
    if (!why) return;
    r->result.outcome = outcome;
    r->result.error = arena_strf(&r->arena, "%s %s.", subject, why);
}

/* ---------------- off the loop ---------------- */

static void order_in_thread(void *arg)
{
    struct run *r = arg;
    struct arena *a = &r->arena;
    const struct certificate_work *w = r->result.work;
    struct str key;
    struct lego_order order = { .directory = w->origin.p,
                                .email = r->issuer->email,
                                .account_key = r->input,
                                .request = pem_new_request(w->key.p, &key, a),
                                .is_cancelled = &r->issuer->is_stopping };

    struct lego_result got = lego_run(&order, a);
    r->result.outcome = got.outcome;
    r->result.error = got.error;
    if (got.outcome == CERTIFICATE_OBTAINED) {
        const char *why = pem_check(arena_strf(a, "%s\n%s", got.chain.p, key.p), w->key.p, &r->pem, a);
        fail_if(r, CERTIFICATE_REJECTED, "The CA's response", why);
    }
    (void)uv_async_send(&r->thread_ended);
}

static bool serves_valid_chain(struct run *r)
{
    struct pem old;
    if (!r->served.p || pem_check(r->served, r->result.work->key.p, &old, &r->arena)) return false;
    return old.issuer == PEM_ISSUER_INTERMEDIATE && old.from_ms <= r->now_ms && old.until_ms > r->now_ms;
}

static const char *check_secret(struct run *r)
{
    const char *why = pem_check(r->input, r->result.work->key.p, &r->pem, &r->arena);
    if (why) return why;
    if (r->pem.until_ms <= r->now_ms) return "has a certificate that has expired";
    if (r->pem.from_ms > r->now_ms + CLOCK_SKEW_MS) return "has a certificate that is not valid yet";

    /* A certificate alone suits clients that trust its issuer directly, so reject it only in place of a whole chain. */
    if (r->pem.issuer == PEM_ISSUER_MISSING && serves_valid_chain(r))
        return "lacks the certificate of its issuer, so the host keeps its last one. Set it again with the whole chain";
    return NULL;
}

static void work_in_pool(uv_work_t *req)
{
    struct run *r = req->data;
    const struct certificate_work *w = r->result.work;
    if (r->result.error.p) return;

    assert(w->task != CERTIFICATE_ORDER);
    if (w->task == CERTIFICATE_NEW_ACCOUNT) r->pem = pem_new_account(r->now_ms, &r->arena);
    if (w->task == CERTIFICATE_NEW_CA) r->pem = pem_new_ca(r->now_ms, &r->arena);
    if (w->task == CERTIFICATE_READ) fail_if(r, CERTIFICATE_NOT_ASKED, "Its secret", check_secret(r));
    if (w->task == CERTIFICATE_SIGN)
        fail_if(r, CERTIFICATE_NOT_ASKED, "The own CA", pem_sign(r->input, w->key.p, r->now_ms, &r->pem, &r->arena));
}

/* ---------------- on the loop ---------------- */

static void finish(struct run *r)
{
    const struct issuer_config *c = &r->issuer->c;
    struct api_stored_secret sealed = { .role = STR(SEALED_ROLE), .name = r->result.work->key };
    if (r->result.outcome == CERTIFICATE_OBTAINED) {
        secret_encrypt(&c->keys->v[0], r->pem.text, &sealed, &r->arena);
        r->result.sealed = &sealed;
        r->result.fingerprint = r->pem.fingerprint;
        r->result.valid_from_ms = r->pem.from_ms;
        r->result.valid_until_ms = r->pem.until_ms;
        if (r->result.work->task == CERTIFICATE_NEW_CA) r->result.public_pem = r->pem.chain;
    }

    c->on_result(&r->result, c->arg);
    arena_release(&r->arena);
    free(r);
}

static void after_pool(uv_work_t *req, int status)
{
    (void)status;
    finish(req->data);
}

/* Also for a run that has failed already, since its result must come later. */
static void start_in_pool(struct run *r)
{
    int err = uv_queue_work(r->issuer->c.loop, &r->in_pool, work_in_pool, after_pool);
    assert(!err);
}

static void after_thread(uv_handle_t *handle)
{
    finish(handle->data);
}

static void on_thread_ended(uv_async_t *async)
{
    struct run *r = async->data;
    (void)uv_thread_join(&r->thread);
    uv_close((uv_handle_t *)async, after_thread);
}

static void start_thread(struct run *r)
{
    (void)uv_async_init(r->issuer->c.loop, &r->thread_ended, on_thread_ended);
    if (uv_thread_create(&r->thread, order_in_thread, r) == 0) return;
    fail_if(r, CERTIFICATE_NOT_ASKED, "The leading scheduler", "cannot start a thread");
    uv_close((uv_handle_t *)&r->thread_ended, after_thread);
}

static void on_secret(const struct secret_read *read, void *arg)
{
    struct issuer *i = arg;
    struct run *r = i->reading;
    i->reading = NULL;

    /* The reader's message is left out, because it names the secret, which is private to the job. */
    if (read->error.p)
        fail_if(r, CERTIFICATE_NOT_ASKED, "Its secret", "is missing or cannot be read. See 'aurora secret list'");
    else
        r->input = arena_str(&r->arena, read->secrets.v[0].value);
    start_in_pool(r);
}

static void start_reading(struct issuer *i, struct run *r)
{
    const struct certificate_work *w = r->result.work;
    struct secret_read read = { .role = w->job->role,
                                .environment = w->job->environment,
                                .secrets = { .v = &(struct secret){ .name = w->secret }, .n = 1 } };
    assert(!i->reading);
    i->reading = r;
    secret_files_read(&i->secrets, &read);
}

void issuer_start(struct issuer *i, const struct certificate_work *work)
{
    struct run *r = xmalloc(sizeof(*r));
    *r = (struct run){ .issuer = i, .now_ms = i->c.now_ms(i->c.arg), .in_pool.data = r, .thread_ended.data = r };
    r->result =
        (struct certificate_result){ .work = certificate_work_copy(work, &r->arena), .outcome = CERTIFICATE_OBTAINED };

    if (work->issuer) {
        const char *subject = work->task == CERTIFICATE_ORDER ? "The ACME account" : "The own CA";
        fail_if(r, CERTIFICATE_NOT_ASKED, subject, secret_decrypt(i->c.keys, work->issuer, &r->input, &r->arena));
    }

    if (work->served) (void)secret_decrypt(i->c.keys, work->served, &r->served, &r->arena);

    if (work->task == CERTIFICATE_READ)
        start_reading(i, r);
    else if (work->task == CERTIFICATE_ORDER && !r->result.error.p)
        start_thread(r);
    else
        start_in_pool(r);
}

struct str issuer_unseal(const struct issuer *i, const struct api_feature_record *r, struct arena *a)
{
    /* The record's own key is authenticated, so an edited backup cannot send a user's secret to the edges. */
    struct api_stored_secret sealed = {
        .role = STR(SEALED_ROLE), .name = r->key, .key_id = r->sealed->key_id, .ciphertext = r->sealed->ciphertext
    };
    struct str text = { 0 };
    (void)secret_decrypt(i->c.keys, &sealed, &text, a);
    return text;
}

/* ---------------- settings ---------------- */

/* lego also uses it as a file name. */
static bool is_email(const char *text)
{
    const char *at = strchr(text, '@');
    if (!at || at == text || !at[1] || strchr(at + 1, '@') || strlen(text) > EMAIL_BYTES) return false;

    for (const char *c = text; *c; c++)
        if (*c <= ' ' || *c > '~' || strchr("/,:<>", *c)) return false;
    return true;
}

static bool check_flags(const struct issuer_config *c, const char *email, struct buf *err_text)
{
    struct url_server server;
    if (!url_read_server(flag_str(c->flags, FLAG_acme_directory), &server) || !server.is_https || server.login.p)
        buf_adds(err_text, "flag -acme_directory must be an https:// URL without a login");
    else if (email && !is_email(email))
        buf_addf(err_text, "flag -acme_email must be one address, such as ops@example.com (got '%s')", email);
    else if (email && !c->keys->n)
        buf_adds(err_text, "flag -acme_email needs -secrets_key_file, to store the certificates");
    else
        return true;
    return false;
}

/* Without -secrets_key_file, the own CA and its certificates last only as long as this process. */
static void use_transient_key(struct issuer *i)
{
    struct secret_key *key = &i->transient.v[i->transient.n++];
    uint32_t id;
    if (uv_random(NULL, NULL, key, sizeof(*key), 0, NULL) != 0) abort();
    memcpy(&id, key->id, sizeof(id));
    (void)snprintf(key->id, sizeof(key->id), TRANSIENT_KEY_PREFIX "%07x", id & 0xfffffff);
    i->c.keys = &i->transient;
}

void issuer_keys_changed(struct issuer *i)
{
    struct str ids[LIMIT_SECRET_KEYS], directory = { 0 };
    for (uint32_t k = 0; k < i->c.keys->n; k++) ids[k] = str_c(i->c.keys->v[k].id);
    if (i->email) directory = flag_str(i->c.flags, FLAG_acme_directory);
    certificates_configure(i->c.sched, directory, ids, i->c.keys->n);
}

int issuer_new(const struct issuer_config *c, struct issuer **ret, struct buf *err_text)
{
    const char *email = flag_text(c->flags, FLAG_acme_email);
    if (!check_flags(c, email, err_text)) return ERR_INVALID;

    struct issuer *i = *ret = xcalloc(1, sizeof(*i));
    i->c = *c;
    i->email = email;
    i->secrets = (struct secret_files){ .loop = c->loop,
                                        .directory = flag_text(c->flags, FLAG_secrets_dir),
                                        .keys = c->keys,
                                        .sched = c->sched,
                                        .on_read = on_secret,
                                        .arg = i };
    if (!c->keys->n) use_transient_key(i);
    issuer_keys_changed(i);
    return 0;
}

void issuer_stop(struct issuer *i)
{
    if (i) i->is_stopping = true;
}

void issuer_free(struct issuer *i)
{
    free(i);
}
