/* The container engine: Docker or Podman, used through its command line and Docker's socket. It is looked for when the
 * first task needs it, so mesos-local starts without one.
 *
 * On a server, Docker's containers outlast mesos-local, and the next one adopts them. Elsewhere a janitor process waits
 * for the end of mesos-local, and removes them. One that is neither adopted nor removed is a *leftover*, which may
 * still write to its volumes. The link `engine` in the work directory tells the next mesos-local to look for those. */
#ifndef AURORA_MESOS_LOCAL_ENGINE_H
#define AURORA_MESOS_LOCAL_ENGINE_H

#include "core/base/buf.h"
#include "mesos/local/agent/container/docker_daemon.h"
#include "mesos/local/agent/process/child.h"
#include "mesos/local/agent/process/words.h"

#include <limits.h>

/* An image without files, in which programs of the host can run. */
#define ENGINE_EMPTY_IMAGE "localhost/mesos-local-empty"

enum { ENGINE_TIMEOUT_MS = 120000 };
/* The removal of a container may first copy a database out of it. */
enum { ENGINE_RESCUE_TIMEOUT_MS = 3600000 };
/* A shorter outage is a restart. */
enum { ENGINE_DEAD_MS = 20000 };

struct engine {
    uv_loop_t *loop;
    struct guard *guard;
    struct http_client *client;
    const char *wanted;   /* "auto", "docker", "podman" or "none" */
    const char *work_dir; /* the label of the containers, and the directory in which clients run */
    bool is_server;       /* set it after engine_init() */
    char prefix[48];      /* of the names of this process's containers */

    const char *program;          /* NULL until an engine has been found */
    bool is_podman;               /* also if the program is called docker */
    bool is_rootless;             /* root in a container is the user of mesos-local */
    struct docker_daemon *daemon; /* NULL unless it is a Docker with a Unix socket */
    int janitor_fd;               /* -1: there is no janitor */
    uint32_t containers;          /* those that may exist */

    char own_program[PATH_MAX];          /* mesos-local. After an upgrade, /proc/self/exe no longer has its path. */
    char last_program[sizeof("docker")]; /* the engine in which the last mesos-local may have leftovers; empty: none */
    bool is_adopting;                    /* no sweep has begun yet, so a container can still be adopted */
    struct words adopted;                /* the names of its containers that are no leftovers */
    struct words left;                   /* the names of our own leftovers */
    size_t n_sweeping;                   /* how many of those the last sweep has got */
};

typedef void engine_callback(const struct child_result *result, void *arg);

/* The strings must outlive the engine. */
void engine_init(struct engine *e, uv_loop_t *loop, struct guard *guard, struct http_client *client, const char *wanted,
                 const char *work_dir);
void engine_release(struct engine *e);

/* Looks for an engine that answers. The callback passes its result to engine_found(). */
struct child *engine_search(struct engine *e, engine_callback *cb, void *arg);
/* False if there is none, with advice for the user in err_text. */
bool engine_found(struct engine *e, const struct child_result *result, struct buf *err_text);

/* Uses the Docker of an earlier mesos-local without a search, since it may be down now. False if it must not. */
bool engine_resume(struct engine *e, const char *socket_path);
/* Whether its detached containers outlast mesos-local. */
bool engine_keeps_containers(const struct engine *e);
/* Whether it is known not to respond. */
bool engine_is_down(const struct engine *e);
/* "docker" or "containerd", if that has not responded for ENGINE_DEAD_MS. Otherwise NULL. */
const char *engine_dead_part(const struct engine *e);
bool engine_has_leftovers(const struct engine *e);
/* Removes the leftovers, one sweep at a time. The callback calls engine_swept() if the status is 0. The output then
 * names the stopped containers whose files could not be rescued, which need a later sweep. */
struct child *engine_sweep(struct engine *e, engine_callback *cb, void *arg);
void engine_swept(struct engine *e);
/* Calls a function of volume_calls.sh: `call` has its name and arguments. */
struct child *engine_call_on_volumes(struct engine *e, const struct words *call, uint64_t timeout_ms,
                                     engine_callback *cb, void *arg);

/* The records of pulled_images.sh: whether pulls make them, a use of an image, and prune_images. */
void engine_record_pulls(const struct engine *e);
void engine_touch_image(const struct engine *e, const char *id);
struct child *engine_prune_images(struct engine *e, int64_t delay_ms, int64_t short_delay_ms, uint32_t headroom,
                                  engine_callback *cb, void *arg);

struct image_request {
    const char *name;
    const char *id; /* an image with this id is taken in place of the name's; may be NULL */
    enum { IMAGE_IF_MISSING, IMAGE_ALWAYS, IMAGE_NEVER } pull;
    const char *keeper; /* the job whose last images stay for a revert; may be NULL */
};

/* Finds or pulls an image. `logins` is a directory with a config.json; with NULL, those of the engine's user apply. The
 * output is the JSON of `image inspect`, and a last line with the value of LABEL_DIGESTS. */
struct child *engine_get_image(struct engine *e, const struct image_request *request, const char *logins,
                               engine_callback *cb, void *arg);
/* The configuration of a call of the client, with a time limit. */
struct child_config engine_call(const struct engine *e, char **argv, engine_callback *cb, void *arg);
/* Starts such a call with this limit, and releases the words. */
struct child *engine_run(const struct engine *e, struct words *argv, uint64_t timeout_ms, engine_callback *cb,
                         void *arg);
/* Appends `docker create` with the options that all containers have. */
void engine_create_words(const struct engine *e, const char *name, bool is_detached, struct words *out);

#endif
