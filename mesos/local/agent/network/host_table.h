/* The addresses of a set of names, as the scheduler's DNS server gives them, for files in the format of /etc/hosts.
 * One query is in flight at a time. A name keeps its addresses while the server does not answer. */
#ifndef AURORA_MESOS_LOCAL_HOST_TABLE_H
#define AURORA_MESOS_LOCAL_HOST_TABLE_H

#include "core/base/buf.h"
#include "mesos/local/agent/network/job_relays.h"
#include "mesos/local/agent/process/words.h"

#include <uv.h>

struct host_table;

/* NULL if there is no socket. */
struct host_table *host_table_new(uv_loop_t *loop, const struct sockaddr_storage *server, void (*on_done)(void *arg),
                                  void *arg);
/* on_done is not called again. The loop frees the memory. */
void host_table_close(struct host_table *t);

/* Replaces the names, which may repeat, and looks them up. on_done follows, and only then the next call. */
void host_table_refresh(struct host_table *t, const struct words *names);
/* Appends a line for each address, as the relays translate it. Names below the search domain also appear without it. */
void host_table_write(const struct host_table *t, const char *search_domain, const struct job_relays *relays,
                      struct buf *out);

#endif
