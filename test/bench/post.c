/* A load generator that sends a fixed number of POST requests, each with a number of its own in its body.
 *
 * Usage: bench_post PORT PATH BODY EXPECTED CLIENTS FIRST COUNT
 *
 * Each `#` in BODY becomes the request's number, from FIRST on. A client has one connection, and sends its next request
 * when the last one is complete. Every response must have status 200 and contain EXPECTED. Prints one JSON object
 * (turn_end()). */
#include "core/base/buf.h"
#include "test/bench/lib/measure.h"

#include <arpa/inet.h>
#include <llhttp.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { MAX_CLIENTS = 64, TIMEOUT_MS = 60000 };

struct client {
    llhttp_t parser;
    int fd;
    struct buf response;
    uint64_t sent_ns;
};

static struct {
    const char *path, *body, *expected;
    long next, end;
    struct turn turn;
} load;

static _Noreturn void fail(const char *what, const char *detail)
{
    fprintf(stderr, "bench_post: %s: %s\n", what, detail);
    exit(1);
}

static void send_next(struct client *c)
{
    static struct buf body, request;
    if (load.next == load.end) return;

    buf_reset(&body);
    const char *rest = load.body;
    for (const char *mark; (mark = strchr(rest, '#')); rest = mark + 1)
        buf_addf(&body, "%.*s%ld", (int)(mark - rest), rest, load.next);
    buf_adds(&body, rest);
    load.next++;

    buf_reset(&request);
    buf_addf(&request, "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %zu\r\n\r\n", load.path, body.len);
    buf_add(&request, body.data, body.len);
    c->sent_ns = measure_now_ns();
    if (write(c->fd, request.data, request.len) != (ssize_t)request.len) fail("write", "the request was not sent");
}

static int on_body(llhttp_t *parser, const char *data, size_t n)
{
    buf_add(&((struct client *)parser->data)->response, data, n);
    return 0;
}

static int on_complete(llhttp_t *parser)
{
    struct client *c = parser->data;
    const char *response = buf_cstr(&c->response);
    if (parser->status_code != 200 || !strstr(response, load.expected)) fail("unexpected response", response);
    latencies_add(&load.turn.latencies, measure_now_ns() - c->sent_ns);
    buf_reset(&c->response);
    send_next(c);
    return 0;
}

static void receive(struct client *c)
{
    char data[16384];
    ssize_t n = read(c->fd, data, sizeof(data));
    if (n <= 0) fail("read", "the connection was closed");
    if (llhttp_execute(&c->parser, data, (size_t)n) != HPE_OK) fail("response", llhttp_get_error_reason(&c->parser));
}

static int connect_to(uint16_t port)
{
    struct sockaddr_in to = { .sin_family = AF_INET, .sin_port = htons(port) };
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    int on = 1, fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0 || connect(fd, (struct sockaddr *)&to, sizeof(to))) fail("connect", "no server on this port");
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    return fd;
}

int main(int argc, char **argv)
{
    static const llhttp_settings_t settings = { .on_body = on_body, .on_message_complete = on_complete };
    static struct client clients[MAX_CLIENTS];
    struct pollfd polled[MAX_CLIENTS];
    int n = argc == 8 ? atoi(argv[5]) : 0;
    if (n < 1 || n > MAX_CLIENTS) fail("usage", "bench_post PORT PATH BODY EXPECTED CLIENTS FIRST COUNT");

    size_t count = (size_t)atol(argv[7]);
    load.path = argv[2];
    load.body = argv[3];
    load.expected = argv[4];
    load.next = atol(argv[6]);
    load.end = load.next + (long)count;
    for (int i = 0; i < n; i++) {
        llhttp_init(&clients[i].parser, HTTP_RESPONSE, &settings);
        clients[i].parser.data = &clients[i];
        clients[i].fd = connect_to((uint16_t)atoi(argv[1]));
        polled[i] = (struct pollfd){ .fd = clients[i].fd, .events = POLLIN };
    }

    turn_begin(&load.turn);
    for (int i = 0; i < n; i++) send_next(&clients[i]);
    while (load.turn.latencies.n < count) {
        if (poll(polled, (nfds_t)n, TIMEOUT_MS) <= 0) fail("poll", "no response within a minute");
        for (int i = 0; i < n; i++)
            if (polled[i].revents) receive(&clients[i]);
    }
    turn_end(&load.turn, 1);
    return 0;
}
