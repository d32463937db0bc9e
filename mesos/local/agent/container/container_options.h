/* Translates a task into the options of `docker create`, by the rules of the containerizer that the task asks for.
 *
 * With --private, the scheduler runs jobs for every local user, and must not give them root through the engine. A
 * container is then "confined": it gets no privilege, no parameter that could grant one, and no path of the host that
 * its role could not reach. If it runs as another user than its role, it also stays off the host's network, and has
 * only sealed directories (confinement.h). */
#ifndef AURORA_MESOS_LOCAL_CONTAINER_OPTIONS_H
#define AURORA_MESOS_LOCAL_CONTAINER_OPTIONS_H

#include "mesos/local/agent/run.h"

#define SANDBOX_IN_IMAGE "/mnt/mesos/sandbox"

bool task_info_is_docker(const Mesos__TaskInfo *info);
/* The name of the task's Docker image, under either containerizer; NULL if it has none. */
const char *task_info_image(const Mesos__TaskInfo *info);
/* NULL: the task has no such label. */
const char *task_info_label(const Mesos__TaskInfo *info, const char *key);
bool task_info_has_port(const Mesos__TaskInfo *info, uint32_t port);
/* Whether one of the task's ports is in only one of the lists (port_list.h). */
bool task_info_ports_differ(const Mesos__TaskInfo *info, const char *list, const char *other_list);
/* The address on which the task's agent publishes ports. */
const char *run_agent_address(const struct run *run);

/* `image` is the "Config" of the image. False, with a reason in err_text, if the task cannot run. */
bool options_of_run(const struct run *run, const struct engine *engine, const cJSON *image,
                    struct container_request *out, struct buf *err_text);

bool options_are_confined(const struct runner_config *config, const struct engine *engine);
/* False, with a reason in err_text, if a confined container cannot have the Docker parameter with this key. */
bool options_confined_allows(const struct runner_config *config, const char *key, const char *value,
                             struct buf *err_text);

/* Publishes a port on the address, or on all if it is among public_ports. A NULL protocol is TCP. */
void options_publish(struct words *out, const char *address, const char *public_ports, uint32_t host_port,
                     uint32_t container_port, const char *protocol);
/* Shows the host's programs and libraries in an empty image. With `all`, also its other files, and writable. */
void options_host_files(struct words *out, bool all);

#endif
