#include "mesos/local/authn.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/logline.h"

#include "core/base/textfile.h"
#include "core/json/file.h"
#include "mesos/authentication.pb-c.h"
#include "mesos/cram_md5.h"
#include "mesos/proto.h"

#include <cjson/cJSON.h>
#include <stdlib.h>
#include <utlist.h>

struct credential {
    char *principal, *secret;
    struct credential *next;
};

enum session_state { SESSION_STARTING, SESSION_STEPPING };

struct session {
    struct authn *a;
    struct lp_process *p;
    struct upid peer;      /* the authenticatee */
    struct upid scheduler; /* the one to authenticate */
    enum session_state state;
    char challenge[160];
    struct alarm timeout;
    struct session *prev, *next;
};

struct authn {
    struct authn_config config;
    struct rng rng;
    struct credential *credentials;
    unsigned n_credentials;
    struct session *sessions;
};

/* ---------------- credentials ---------------- */

struct authn *authn_new(const struct authn_config *c)
{
    struct authn *a = xcalloc(1, sizeof(*a));
    a->config = *c;
    a->rng.state = c->seed ^ 0x61757468;
    return a;
}

static void session_free(struct session *s)
{
    alarm_stop(s->a->config.timers, &s->timeout);
    DL_DELETE(s->a->sessions, s);
    free(s);
}

void authn_reset(struct authn *a)
{
    while (a->sessions) session_free(a->sessions);
}

void authn_free(struct authn *a)
{
    if (!a) return;
    authn_reset(a);
    while (a->credentials) {
        struct credential *c = a->credentials;
        a->credentials = c->next;
        free(c->principal);
        free(c->secret);
        free(c);
    }
    free(a);
}

static int add_credential(struct authn *a, const char *principal, const char *secret, struct buf *err_text)
{
    if (a->n_credentials++ == LIMIT_LOCAL_CREDENTIALS) {
        buf_addf(err_text, "more than %d credentials", LIMIT_LOCAL_CREDENTIALS);
        return ERR_TOO_BIG;
    }
    struct credential *c = xcalloc(1, sizeof(*c));
    c->principal = xstrdup(principal);
    c->secret = xstrdup(secret);
    LL_APPEND(a->credentials, c);
    return 0;
}

static int load_json(struct authn *a, const char *text, struct buf *err_text)
{
    cJSON *doc = cJSON_Parse(text), *one;
    const cJSON *list = cJSON_GetObjectItem(doc, "credentials");
    int err = cJSON_IsArray(list) ? 0 : ERR_MALFORMED;
    if (err) buf_adds(err_text, "credentials: not JSON with a list `credentials`");
    cJSON_ArrayForEach(one, list)
    {
        const char *principal = cJSON_GetStringValue(cJSON_GetObjectItem(one, "principal"));
        const char *secret = cJSON_GetStringValue(cJSON_GetObjectItem(one, "secret"));
        if (!err && !principal) {
            buf_adds(err_text, "credentials: an entry without principal");
            err = ERR_MALFORMED;
        }
        if (!err) err = add_credential(a, principal, secret ? secret : "", err_text);
    }
    cJSON_Delete(doc);
    return err;
}

static int load_lines(struct authn *a, char *text, struct buf *err_text)
{
    int err = 0;
    for (char *save = NULL, *line = strtok_r(text, "\r\n", &save); line && !err; line = strtok_r(NULL, "\r\n", &save)) {
        char *word = NULL, *principal = strtok_r(line, " \t", &word), *secret = strtok_r(NULL, " \t", &word);
        if (!principal || *principal == '#') continue;
        if (secret) err = add_credential(a, principal, secret, err_text);
        if (secret) continue;
        buf_addf(err_text, "credentials: no secret for '%s'", principal);
        err = ERR_MALFORMED;
    }
    return err;
}

int authn_load(struct authn *a, struct str text, struct buf *err_text)
{
    struct buf content = { 0 };
    struct arena scratch = { 0 };
    struct json_file file = { .path = "credentials", .text = text, .arena = &scratch, .error = err_text };
    uint32_t line;
    int err = ERR_MALFORMED;
    buf_add_str(&content, text);
    const char *problem = textfile_decode(&content, &line);
    if (problem)
        buf_addf(err_text, "credentials:%u: %s", line, problem);
    else if (*str_trim(json_strip_comments(str_c(buf_cstr(&content)), &scratch)).p != '{')
        err = load_lines(a, (char *)content.data, err_text);
    else if (json_file_parse(&file))
        err = load_json(a, file.text.p, err_text);
    arena_release(&scratch);
    buf_release(&content);
    return err;
}

const char *authn_check(const struct authn *a, struct str answer, struct str challenge)
{
    struct str digest = answer, principal = str_cut(&digest, ' ');
    const struct credential *c = a->credentials;
    while (c && !str_eq(principal, str_c(c->principal))) c = c->next;
    if (!c) return NULL;

    struct buf expected = { 0 };
    cram_md5_answer(principal, str_c(c->secret), challenge.p, challenge.n, &expected);
    bool is_right = str_eq(answer, str_c(buf_cstr(&expected)));
    buf_release(&expected);
    return is_right ? c->principal : NULL;
}

/* ---------------- sessions ---------------- */

static void say(struct lp_process *p, const struct upid *to, const ProtobufCMessage *msg)
{
    struct buf b = { 0 };
    proto_pack(msg, &b);
    lp_send(p, to, proto_name(msg), b.data, b.len);
    buf_release(&b);
}

static void say_error(struct lp_process *p, const struct upid *to, const char *text)
{
    Mesos__Internal__AuthenticationErrorMessage msg = MESOS__INTERNAL__AUTHENTICATION_ERROR_MESSAGE__INIT;
    msg.error = (char *)text;
    say(p, to, &msg.base);
}

/* Ends the attempt. A NULL principal means that it has failed. */
static void session_end(struct session *s, const char *principal)
{
    struct authn *a = s->a;
    struct upid scheduler = s->scheduler;
    lp_terminate(s->p);
    session_free(s);
    logline(LOG_INFO, "authentication", "scheduler=%s principal=%s", scheduler.id,
            principal ? log_value(str_c(principal)).text : "-");
    a->config.on_change(&scheduler, principal, a->config.arg);
}

static void session_error(struct session *s, const char *text)
{
    say_error(s->p, &s->peer, text);
    session_end(s, NULL);
}

static void on_start_message(struct session *s, const void *body, size_t n)
{
    Mesos__Internal__AuthenticationStartMessage *msg =
        mesos__internal__authentication_start_message__unpack(NULL, n, body);
    Mesos__Internal__AuthenticationStepMessage step = MESOS__INTERNAL__AUTHENTICATION_STEP_MESSAGE__INIT;
    if (!msg) return;
    if (s->state != SESSION_STARTING) {
        session_error(s, "Unexpected authentication 'start' received");
    } else if (strcmp(msg->mechanism, "CRAM-MD5") != 0) {
        session_error(s, "SASL(-4): no mechanism available: No worthy mechs found");
    } else if (msg->has_data && msg->data.len) {
        session_error(s, "SASL(-5): bad protocol / cancel: CRAM-MD5 does not accept inital data");
    } else {
        s->state = SESSION_STEPPING;
        snprintf(s->challenge, sizeof(s->challenge), "<%llu.%lld@%.64s>", (unsigned long long)rng_next(&s->a->rng),
                 (long long)(s->a->config.now_ms(s->a->config.arg) / 1000), s->a->config.hostname);
        step.data = (ProtobufCBinaryData){ strlen(s->challenge), (uint8_t *)s->challenge };
        say(s->p, &s->peer, &step.base);
    }
    mesos__internal__authentication_start_message__free_unpacked(msg, NULL);
}

static void on_step_message(struct session *s, const void *body, size_t n)
{
    Mesos__Internal__AuthenticationStepMessage *msg =
        mesos__internal__authentication_step_message__unpack(NULL, n, body);
    Mesos__Internal__AuthenticationCompletedMessage yes = MESOS__INTERNAL__AUTHENTICATION_COMPLETED_MESSAGE__INIT;
    Mesos__Internal__AuthenticationFailedMessage no = MESOS__INTERNAL__AUTHENTICATION_FAILED_MESSAGE__INIT;
    if (!msg) return;
    if (s->state != SESSION_STEPPING) {
        session_error(s, "Unexpected authentication 'step' received");
    } else {
        struct str answer = { (const char *)msg->data.data, (uint32_t)msg->data.len };
        const char *principal = authn_check(s->a, answer, str_c(s->challenge));
        say(s->p, &s->peer, principal ? &yes.base : &no.base);
        session_end(s, principal);
    }
    mesos__internal__authentication_step_message__free_unpacked(msg, NULL);
}

static void on_message(struct lp_process *p, const struct upid *from, struct str name, const void *body, size_t n,
                       void *arg)
{
    (void)p;
    (void)from; /* a real authenticator does not check the sender either */
    if (str_eq(name, STR("mesos.internal.AuthenticationStartMessage"))) on_start_message(arg, body, n);
    if (str_eq(name, STR("mesos.internal.AuthenticationStepMessage"))) on_step_message(arg, body, n);
}

static void on_exited(struct lp_process *p, const struct upid *peer, void *arg)
{
    (void)p;
    (void)peer;
    session_end(arg, NULL);
}

static void on_timeout(void *arg)
{
    session_end(arg, NULL);
}

static struct session *session_new(struct authn *a, struct libprocess *lp, const struct upid *from)
{
    struct session *s = xcalloc(1, sizeof(*s));
    struct lp_handlers h = { .on_message = on_message, .on_exited = on_exited, .arg = s };
    s->a = a;
    s->peer = *from;
    if (lp_spawn_numbered(lp, "crammd5-authenticator-session", &h, &s->p)) {
        free(s);
        return NULL;
    }
    DL_APPEND(a->sessions, s);
    alarm_start(a->config.timers, &s->timeout, a->config.now_ms(a->config.arg) + a->config.timeout_ms, on_timeout, s);
    return s;
}

void authn_start(struct authn *a, struct libprocess *lp, struct lp_process *master, const struct upid *from,
                 const void *body, size_t n)
{
    Mesos__Internal__AuthenticateMessage *msg = mesos__internal__authenticate_message__unpack(NULL, n, body);
    Mesos__Internal__AuthenticationMechanismsMessage mechs = MESOS__INTERNAL__AUTHENTICATION_MECHANISMS_MESSAGE__INIT;
    char *list[] = { (char *)"CRAM-MD5" };
    struct upid scheduler = { 0 };
    struct session *s, *next;
    if (!msg) return;
    upid_parse(str_c(msg->pid), &scheduler);
    mesos__internal__authenticate_message__free_unpacked(msg, NULL);
    /* A new attempt replaces an older one, and also an older success. */
    DL_FOREACH_SAFE(a->sessions, s, next)
    {
        if (!upid_eq(&s->scheduler, &scheduler)) continue;
        lp_terminate(s->p);
        session_free(s);
    }
    a->config.on_change(&scheduler, NULL, a->config.arg);
    s = a->credentials ? session_new(a, lp, from) : NULL;
    if (!s) {
        say_error(master, from, "No authenticator loaded");
        return;
    }
    s->scheduler = scheduler;
    lp_link(s->p, from);
    mechs.n_mechanisms = 1;
    mechs.mechanisms = list;
    say(s->p, from, &mechs.base);
}
