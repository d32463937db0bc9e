/* Tells the other programs of a server which container is behind each published port, so that they need not pass
 * through docker-proxy, which exits with Docker's daemon. admin/edge/containers.py reads the files.
 *
 * A container has a file with its name, which outlasts mesos-local as the container does. A line of it is
 *
 *     PID PROTOCOL HOST_ADDRESS HOST_PORT CONTAINER_ADDRESS CONTAINER_PORT
 *
 * and counts only while that process exists, because Docker then gives the address to another container. */
#ifndef AURORA_MESOS_LOCAL_PORT_FILES_H
#define AURORA_MESOS_LOCAL_PORT_FILES_H

#include "mesos/local/agent/process/words.h"

#include <cjson/cJSON.h>
#include <sys/types.h>

/* `ports` is NetworkSettings.Ports of an inspection. Without a file, callers use the published ports. */
void port_file_write(const char *name, pid_t pid, const char *address, const cJSON *ports);
void port_file_remove(const char *name);
/* Removes the files of all other containers. */
void port_files_keep(const struct words *names);

#endif
