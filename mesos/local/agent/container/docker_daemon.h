/* Docker's socket: calls of its API, one stream of events for all containers, and whether Docker works. The stream is
 * open while a container is watched or Docker is monitored, and is opened again each second while Docker is down. */
#ifndef AURORA_MESOS_LOCAL_DOCKER_DAEMON_H
#define AURORA_MESOS_LOCAL_DOCKER_DAEMON_H

#include "net/http_client.h"

struct docker_daemon;

/* The owner sets the first three fields. */
struct docker_watcher {
    const char *name; /* of the container */
    /* The container may have exited: Docker has said so, is down, or has just returned. It must not unwatch. */
    void (*on_news)(void *arg);
    void *arg;
    struct docker_watcher *prev, *next;
};

enum docker_fault { DOCKER_WORKS, DOCKER_SILENT, DOCKER_WITHOUT_CONTAINERD };

/* Asks whether Docker works. The owner sets the first two fields. */
struct docker_question {
    void (*on_answer)(void *arg); /* docker_daemon_fault() is now up to date */
    void *arg;
    struct docker_daemon *daemon; /* NULL unless it is being asked */
    struct http_call call;
    uint64_t asked_ms;
};

/* Copies the path. */
struct docker_daemon *docker_daemon_new(uv_loop_t *loop, struct http_client *client, const char *socket_path);
/* Nothing is watched any more. NULL is accepted. */
void docker_daemon_close(struct docker_daemon *d);
const char *docker_daemon_socket(const struct docker_daemon *d);
/* Whether the stream of events is wanted, and broken. */
bool docker_daemon_is_down(const struct docker_daemon *d);

/* From now on, it asks every few seconds whether Docker works. Otherwise it asks only while Docker does not. */
void docker_daemon_monitor(struct docker_daemon *d);
void docker_daemon_ask(struct docker_daemon *d, struct docker_question *q);
/* The present fault, if Docker has not worked for at least this long. */
enum docker_fault docker_daemon_fault(const struct docker_daemon *d, uint64_t lasting_ms);
/* Whether a fault has been seen since this time of uv_now(). */
bool docker_daemon_has_failed_since(const struct docker_daemon *d, uint64_t since_ms);

void docker_daemon_watch(struct docker_daemon *d, struct docker_watcher *w);
void docker_daemon_unwatch(struct docker_daemon *d, struct docker_watcher *w);
/* Adds the address to the call, and a time limit if it has none, and starts it. Its target must be valid in a URL. */
void docker_daemon_call(struct docker_daemon *d, struct http_call *call);

#endif
