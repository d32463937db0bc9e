#include "admin/client/lib/http.h"

#include <curl/curl.h>
#include <stdlib.h>

#define CONNECT_SECS 10L
/* A scheduler answers within seconds, except a command on a very large job. */
#define ANSWER_SECS 300L
/* An endless answer has at least a ping each 15 seconds. */
#define SILENCE_SECS 60L

static size_t on_body(char *data, size_t size, size_t n, void *arg)
{
    struct http_exchange *x = arg;
    if (!x->on_piece) {
        buf_add(&x->answer, data, size * n);
        return size * n;
    }
    return x->on_piece((struct str){ data, (uint32_t)(size * n) }, x->arg) ? size * n : 0;
}

static int on_progress(void *arg, curl_off_t to_receive, curl_off_t received, curl_off_t to_send, curl_off_t sent)
{
    (void)to_receive, (void)received, (void)to_send, (void)sent;
    struct http_exchange *x = arg;
    return !x->on_tick(x->arg);
}

/* One handle for all requests, so that they share a connection, and one for a stream that is open meanwhile. */
static CURL *handle(bool for_stream)
{
    static CURL *handles[2];
    if (!handles[for_stream]) handles[for_stream] = curl_easy_init();
    CURL *h = handles[for_stream];
    if (!h) abort();
    curl_easy_reset(h);
    return h;
}

static void set_credentials(CURL *h, const struct cluster *c)
{
    bool kerberos = c->auth_mechanism && strcmp(c->auth_mechanism, "KERBEROS") == 0;
    curl_easy_setopt(h, CURLOPT_HTTPAUTH, kerberos ? CURLAUTH_NEGOTIATE : CURLAUTH_BASIC);
    if (kerberos)
        curl_easy_setopt(h, CURLOPT_USERPWD, ":");
    else
        curl_easy_setopt(h, CURLOPT_NETRC, (long)CURL_NETRC_OPTIONAL);
}

static struct curl_slist *set_request(CURL *h, const struct http_exchange *x)
{
    struct curl_slist *headers = NULL;
    if (client.bypass_redirect) headers = curl_slist_append(headers, "Bypass-Leader-Redirect: true");
    if (x->body.p) {
        headers = curl_slist_append(headers, arena_strf(&client.arena, "Content-Type: %s", x->content_type).p);
        headers = curl_slist_append(headers, "Expect:");
        curl_easy_setopt(h, CURLOPT_POST, 1L);
        curl_easy_setopt(h, CURLOPT_POSTFIELDS, x->body.p);
        curl_easy_setopt(h, CURLOPT_POSTFIELDSIZE, (long)x->body.n);
    }
    curl_easy_setopt(h, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(h, CURLOPT_USERAGENT, client.program);
    curl_easy_setopt(h, CURLOPT_ACCEPT_ENCODING, "");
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
    if (x->on_tick) {
        curl_easy_setopt(h, CURLOPT_NOPROGRESS, 0L);
        curl_easy_setopt(h, CURLOPT_XFERINFOFUNCTION, on_progress);
        curl_easy_setopt(h, CURLOPT_XFERINFODATA, x);
    }
    curl_easy_setopt(h, CURLOPT_ERRORBUFFER, error);
    curl_easy_setopt(h, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(h, CURLOPT_WRITEDATA, x);
}

void http_run(struct http_exchange *x)
{
    const char *base = cluster_url(x->cluster, &x->error);
    if (!base) return;
    char error[CURL_ERROR_SIZE] = "";
    CURL *h = handle(x->on_piece != NULL);
    struct buf url = { 0 };
    buf_addf(&url, "%s%s", base, x->path);
    curl_easy_setopt(h, CURLOPT_URL, buf_cstr(&url));
    set_credentials(h, x->cluster);
    set_behaviour(h, x, error);
    struct curl_slist *headers = set_request(h, x);
    CURLcode code = curl_easy_perform(h);
    curl_slist_free_all(headers);
    buf_release(&url);
    if (code == CURLE_OK || (code == CURLE_WRITE_ERROR && x->on_piece))
        curl_easy_getinfo(h, CURLINFO_RESPONSE_CODE, &x->status);
    else
        buf_addf(&x->error, "%s: %s", base, *error ? error : curl_easy_strerror(code));
}

void http_release(struct http_exchange *x)
{
    buf_release(&x->answer);
    buf_release(&x->error);
}
