/* One container of the engine, from the pull of its image to its removal:
 *
 *   search for the engine ─ get the image ─ prepare ─ prepare mounts ─ create ─ start and watch ─ remove ─ on_end
 *
 * Under Docker, no process of ours stays with a container that runs (detached.c). The other steps are calls of the
 * engine's client. After a failure or a kill, only the steps that clean up follow. */
#ifndef AURORA_MESOS_LOCAL_CONTAINER_H
#define AURORA_MESOS_LOCAL_CONTAINER_H

#include "mesos/local/agent/answer.h"
#include "mesos/local/agent/container/engine.h"
#include "mesos/local/agent/container/output_copy.h"

#include <cjson/cJSON.h>

struct container;

enum container_network {
    CONTAINER_ELSEWHERE, /* in none, in that of another container, or in one that the job has named */
    CONTAINER_ON_HOST,
    CONTAINER_ON_BRIDGE,
};

/* In which of its directories nobody can put a link while it is being created. image_volumes.sh has the words. */
enum container_trust { TRUSTS_NONE, TRUSTS_VOLUME, TRUSTS_ALL };

/* What to create. */
struct container_request {
    enum container_network network; /* that which the options choose */
    bool has_kept_files;            /* it has `data` or `storage`, and so needs image_volumes.sh */
    bool has_sandbox_user;          /* it runs as the owner of its sandbox, whatever the image says */
    enum container_trust trust;
    struct words preparation; /* a command that prints more options, and may fail; empty: none */
    struct words options;
    struct words arguments;  /* those that follow the image */
    struct buf variables;    /* lines NAME=value */
    struct words client_env; /* the environment of the client; empty: that of mesos-local */
};

enum { CONTAINER_ID_BYTES = 65 };

/* How far a container that exists has come. */
struct container_progress {
    bool has_run;
    bool is_signalled; /* it has got its stop signal */
    bool has_exited;
    int status; /* this and the next count once it has exited */
    bool out_of_memory;
    struct output_position output[OUTPUT_STREAMS];

    /* With these, the kernel reaches it without the engine (first_process.h). */
    pid_t pid; /* 0: it cannot */
    char id[CONTAINER_ID_BYTES];
    int stop_signal; /* 0: only the engine knows its number */
};

struct container_end {
    const char *failure;    /* why it could not run; NULL if it has run, or was killed before */
    bool has_engine_failed; /* with a failure: Docker did not work during the launch */
    bool has_run;
    bool is_missing;        /* the engine no longer has it, and its status is unknown */
    bool has_exited_unseen; /* at its stop signal, while Docker was down; its status is unknown too */
    int status;             /* 128 + N also after signal N */
    bool out_of_memory;     /* of any process at any time; on cgroups v2, an engine misses some */
};

enum container_stop {
    CONTAINER_STOP_FIRST,    /* SIGTERM to the first process, as from Mesos's default executor */
    CONTAINER_STOP_ALL,      /* SIGTERM to its process group, as from the command executor */
    CONTAINER_STOP_AS_IMAGE, /* the image's STOPSIGNAL to the first process, as from Docker */
};

struct container_config {
    struct engine *engine;
    const char *id, *image;      /* copied */
    struct image_request source; /* without a name. Its strings outlive the container. */
    bool has_login;              /* registry_login_copy() */
    enum container_stop stop;
    int64_t grace_ms;              /* after its stop signal, if the engine loses it while it runs */
    const struct sandbox *sandbox; /* receives the output; it outlives the container */
    /* Optional: it will be created from this image. `digests` is the value of LABEL_DIGESTS, and `volumes` the
     * image's "Volumes", or NULL. */
    void (*on_image)(const char *id, const char *digests, const cJSON *volumes, void *arg);
    /* Fills the request, given the "Config" of the image. False, with a reason in err_text, ends the container. */
    bool (*describe)(const cJSON *image, struct container_request *out, struct buf *err_text, void *arg);
    /* Also called, just before on_end, for a container that has already exited. Its pid is then 0. */
    void (*on_running)(void *arg);
    void (*on_progress)(void *arg); /* optional: it is about to be created, or its progress has changed */
    void (*on_vanished)(void *arg); /* optional: it no longer serves, but on_end must wait for Docker or its process */
    void (*on_exit)(void *arg);     /* optional: it has exited by itself, and now stays until container_kill() */
    /* The container has been removed, and is freed after the call. */
    void (*on_end)(const struct container_end *end, void *arg);
    void *arg;
};

/* No callback is called before this returns. */
struct container *container_start(const struct container_config *config);
/* Continues with a container of an earlier mesos-local, after engine_resume(). It is started if it has not run yet. Of
 * the configuration, it needs neither the id and the image nor `describe`. */
struct container *container_adopt(const struct container_config *config, const char *name,
                                  const struct container_progress *progress);
/* Asks it to stop. A container that does not run yet is removed at once. */
void container_terminate(struct container *c);
void container_kill(struct container *c);

bool container_name_is_valid(const char *name);
const char *container_name(const struct container *c);
const struct container_progress *container_progress(const struct container *c);
/* Whether it exists, or is about to, and needs no process of ours. */
bool container_is_detached(const struct container *c);
/* The kernel answers if it can, and otherwise the engine's last word counts. */
enum answer container_is_alive(const struct container *c);
/* The first process, as the host sees it; 0 unless it runs. */
pid_t container_pid(const struct container *c);
/* Appends the words that precede a command to run it in the container, with its user, directory and variables. They
 * must be run with the user and the environment of mesos-local. `variable` is a further NAME=value, or NULL. */
void container_exec_words(const struct container *c, bool has_input, bool has_terminal, const char *variable,
                          struct words *out);
const struct engine *container_engine(const struct container *c);
/* How a program of the host reaches the ports of a running container: appends the words that precede it, if any, and
 * returns the address to connect to. These words need the user of mesos-local, and switch to the sandbox's. */
const char *container_network_words(const struct container *c, const struct sandbox *user, struct words *out);

#endif
