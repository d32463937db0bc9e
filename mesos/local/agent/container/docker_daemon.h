/* Docker's socket: calls of its API, and one stream of events for all containers. The stream is open only while a
 * container is watched, and is opened again each second while Docker is down. */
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

/* Copies the path. */
struct docker_daemon *docker_daemon_new(uv_loop_t *loop, struct http_client *client, const char *socket_path);
/* Nothing is watched any more. NULL is accepted. */
void docker_daemon_close(struct docker_daemon *d);
const char *docker_daemon_socket(const struct docker_daemon *d);
/* Whether containers are watched, and the stream of events is broken. */
bool docker_daemon_is_down(const struct docker_daemon *d);

void docker_daemon_watch(struct docker_daemon *d, struct docker_watcher *w);
void docker_daemon_unwatch(struct docker_daemon *d, struct docker_watcher *w);
/* Adds the address and a time limit to the call, and starts it. Its target must be valid in a URL. */
void docker_daemon_call(struct docker_daemon *d, struct http_call *call);

#endif
