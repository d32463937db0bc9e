#include "mesos/local/agent/probe.h"

#include "core/base/arena.h"
#include "core/base/err.h"
#include "core/thrift/command_task.h"
#include "net/addr.h"
#include "net/channel.h"
#include "net/http_parser.h"

#include <assert.h>
#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    OWN_HEADERS = 3,
    ERROR_PAGE_BYTES = 1 << 20, /* the body of a response with status 200 is dropped as it arrives */
};

struct probe {
    struct probe_config config;
    struct arena arena;
    int network_fd, own_network_fd; /* -1: the address is in the network of mesos-local */
    struct sockaddr_storage peer;

    bool is_http, follows_redirects;
    struct http_call call;
    bool is_calling;
    struct channel *channel; /* of a TCP check in progress; it frees itself */
};

/* ---------------- the request ---------------- */

/* Reverses the notation of core/launch/check_headers.c, which has \n and \0 with three octal digits. */
static struct str unescape(const char *text, struct arena *a)
{
    char *plain = ARENA_ARRAY(a, char, strlen(text) + 1), *end = plain;
    while (*text) {
        if (strncmp(text, "\\n", 2) == 0) {
            *end++ = '\n';
            text += 2;
        } else if (strncmp(text, "\\0", 2) == 0 && strspn(text + 2, "01234567") >= 3) {
            *end++ = (char)((text[2] - '0') << 6 | (text[3] - '0') << 3 | (text[4] - '0'));
            text += strlen("\\0123");
        } else {
            *end++ = *text++;
        }
    }
    return (struct str){ plain, (uint32_t)(end - plain) };
}

/* False if curl would send something else than these lines. */
static bool set_headers(struct probe *p, struct str lines)
{
    uint32_t n = 0, n_lines = 1;
    for (uint32_t i = 0; i < lines.n; i++) n_lines += lines.p[i] == '\n';
    struct http_header *headers = ARENA_ARRAY(&p->arena, struct http_header, n_lines + OWN_HEADERS);
    while (lines.n) {
        struct str value = str_cut(&lines, '\n'), name = str_cut(&value, ':');
        /* For curl, a header without a value removes one of its own. */
        if (!str_trim(value).n) return false;
        headers[n++] = (struct http_header){ name, str_trim(value) };
    }

    /* Some applications keep requests out of their logs by the name of the client. */
    const struct http_header own[OWN_HEADERS] = { { STR("User-Agent"), STR("curl/7 (mesos-local)") },
                                                  { STR("Accept"), STR("*/*") },
                                                  { STR("Connection"), STR("close") } };
    for (int i = 0; i < OWN_HEADERS; i++)
        if (!http_header_find(headers, n, own[i].name.p).p) headers[n++] = own[i];
    p->call.headers = headers;
    p->call.n_headers = n;
    return true;
}

/* Whether curl sends the target as it is. It encodes other characters, and resolves the segments "." and "..". */
static bool is_plain_target(const char *target)
{
    for (const char *c = target; *c; c++)
        if (*c <= ' ' || *c > '~') return false;
    return *target == '/' && !strstr(target, "/./") && !strstr(target, "/..");
}

static bool set_request(struct probe *p, const Mesos__HealthCheck__HTTPCheckInfo *http)
{
    if (http->scheme && strcmp(http->scheme, "http") != 0) return false;

    const char *path = http->path && *http->path ? http->path : "/", *mark = strstr(path, CHECK_HEADERS_MARK);
    p->follows_redirects = !mark; /* as in core/launch/scripts/check_curl.sh */
    p->call.method = "GET";
    p->call.target = arena_str(&p->arena, (struct str){ path, (uint32_t)strcspn(path, "#") }).p;
    return is_plain_target(p->call.target) &&
           set_headers(p, mark ? unescape(mark + strlen(CHECK_HEADERS_MARK), &p->arena) : STR(""));
}

/* ---------------- results ---------------- */

static enum probe_result judge_response(const struct probe *p, int err, struct buf *why)
{
    if (err == ERR_REFUSED) {
        buf_addf(why, "curl exited with status 7: curl: (7) Failed to connect to %s port %u: Connection refused",
                 p->call.ip, p->call.port);
        return PROBE_FAILED;
    }
    if (err == ERR_MALFORMED || err == ERR_TOO_BIG) return PROBE_NEEDS_CURL;
    if (err) {
        buf_adds(why, "The connection ended without a complete response.");
        return PROBE_FAILED;
    }

    if (p->call.status >= 400) {
        buf_addf(why, "Unexpected HTTP response code: %d", p->call.status);
        return PROBE_FAILED;
    }
    return p->call.status >= 300 && p->follows_redirects ? PROBE_NEEDS_CURL : PROBE_PASSED;
}

static void on_response(struct http_call *call, int err)
{
    struct probe *p = call->data;
    if (!p->is_calling) return; /* it was cancelled */
    p->is_calling = false;

    struct buf why = { 0 };
    enum probe_result result = judge_response(p, err, &why);
    p->config.on_result(result, buf_cstr(&why), p->config.arg);
    buf_release(&why);
}

static void drop_body(struct http_call *call, struct str part)
{
    (void)call, (void)part;
}

static void on_connected(struct channel *channel, int err)
{
    struct probe *p = channel->data;
    probe_cancel(p);
    p->config.on_result(err ? PROBE_FAILED : PROBE_PASSED, "TCP connection failed", p->config.arg);
}

static void free_channel(struct channel *channel)
{
    free(channel);
}

/* ---------------- checks ---------------- */

static bool open_connection(struct probe *p)
{
    static const struct channel_handlers handlers = { .on_connected = on_connected, .on_closed = free_channel };
    if (p->is_http) {
        p->is_calling = http_client_call(p->config.client, &p->call) == 0;
        return p->is_calling;
    }

    p->channel = xcalloc(1, sizeof(*p->channel));
    p->channel->data = p;
    if (channel_connect(p->channel, p->config.loop, &p->peer, &handlers)) probe_cancel(p);
    return p->channel != NULL;
}

/* A socket stays in the network in which it was created, so this thread enters the task's only for that moment. */
bool probe_start(struct probe *p)
{
    assert(!p->is_calling && !p->channel);
    if (p->network_fd < 0) return open_connection(p);

    if (setns(p->network_fd, CLONE_NEWNET) != 0) return false;
    bool has_started = open_connection(p);
    if (setns(p->own_network_fd, CLONE_NEWNET) != 0) abort(); /* all later sockets would be the task's */
    return has_started;
}

void probe_cancel(struct probe *p)
{
    if (p->channel) channel_close(p->channel);
    p->channel = NULL;
    if (!p->is_calling) return;
    p->is_calling = false;
    http_client_cancel(&p->call);
}

static bool open_networks(struct probe *p, pid_t pid)
{
    p->network_fd = open(arena_textf(&p->arena, "/proc/%d/ns/net", (int)pid), O_RDONLY | O_CLOEXEC);
    p->own_network_fd = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);

    /* Root of a user namespace may be able to enter the task's network, but not to return. */
    return p->network_fd >= 0 && p->own_network_fd >= 0 && setns(p->own_network_fd, CLONE_NEWNET) == 0;
}

struct probe *probe_new(const struct probe_config *c)
{
    const Mesos__HealthCheck *check = c->check;
    assert(check->http || check->tcp);
    uint32_t port = check->http ? check->http->port : check->tcp->port;
    struct probe *p = xmalloc(sizeof(*p));
    *p = (struct probe){ .config = *c, .network_fd = -1, .own_network_fd = -1, .is_http = check->http != NULL };
    p->call = (struct http_call){ .data = p,
                                  .cb = on_response,
                                  .on_data = drop_body,
                                  .ip = arena_str(&p->arena, str_c(c->address)).p,
                                  .port = (uint16_t)port,
                                  .has_own_connection = true,
                                  .timeout_ms = INT32_MAX,
                                  .max_body_bytes = ERROR_PAGE_BYTES };

    bool is_possible = port <= UINT16_MAX && addr_parse(c->address, (uint16_t)port, &p->peer) == 0 &&
                       (!check->http || set_request(p, check->http)) &&
                       (!c->network_of || open_networks(p, c->network_of));
    if (is_possible) return p;
    probe_free(p);
    return NULL;
}

void probe_free(struct probe *p)
{
    if (!p) return;
    probe_cancel(p);
    if (p->network_fd >= 0) close(p->network_fd);
    if (p->own_network_fd >= 0) close(p->own_network_fd);
    arena_release(&p->arena);
    free(p);
}
