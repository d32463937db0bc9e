/* The agents of the Mesos cluster, as its master lists them: their addresses, sizes and attributes. The master is asked
 * only when somebody wants to know. A large cluster's list has tens of megabytes, so it is read in libuv's pool. */
#ifndef AURORA_ADMIN_API_AGENTS_AGENTS_H
#define AURORA_ADMIN_API_AGENTS_AGENTS_H

#include "core/base/arena.h"
#include "core/base/str.h"

#include <uv.h>

struct agents;
struct http_call;
struct http_client;
struct http_header;
struct tls;

struct agent_attribute {
    struct str name, value;
    struct agent_attribute *next;
};

struct agent {
    struct str id, host; /* id is first, for compare_str() */
    struct str ip;       /* with a NUL at the end; unset: not known */
    uint16_t port;
    bool active;           /* it answers the master */
    uint32_t version;      /* mesos_version_parse() */
    int64_t registered_ms; /* its last registration with this master; 0: not known */
    double cpus, ram_mb, disk_mb;
    struct agent_attribute *attributes; /* by name */
};

/* A list, sorted by id. It never changes, so other threads may read it while a reference is held. */
struct agent_list {
    unsigned refs;
    struct agent *v;
    uint32_t n, cap;
    struct arena arena;
};

/* Reads the master's answer. ERR_MALFORMED, ERR_TRUNCATED, ... Release in either case. */
int agent_list_read(struct str json, struct agent_list *ret);
void agent_list_release(struct agent_list *l);
const struct agent *agent_list_find(const struct agent_list *l, struct str id); /* l may be NULL */

/* tls: as Mesos uses it, see libprocess_tls(). NULL: it does not. */
struct agents *agents_new(uv_loop_t *loop, struct tls *tls);
/* Before it returns, all waiters are called, and find nothing, and all calls are cancelled. */
void agents_close(struct agents *a);

/* Values of the Authorization header for masters and for agents; unset: none. They are not copied. */
void agents_set_logins(struct agents *a, struct str master, struct str agent);

/* The process id of the leading master, "master@ip:port"; NULL: there is none. */
void agents_set_master(struct agents *a, const char *pid);

/* Calls then() once the list is no older than max_age_ms, or cannot be read; maybe before this function returns. */
struct agents_waiter {
    void (*then)(void *arg);
    void *arg;
    struct agents_waiter *next;
};
void agents_want(struct agents *a, uint64_t max_age_ms, struct agents_waiter *w);

/* The max_age_ms for a request to this agent. Addresses rarely change, but an unknown agent may be new. */
uint64_t agents_tolerable_age_ms(const struct agents *a, struct str id);

/* Valid until the loop's next pass. NULL: there is no such agent. */
const struct agent *agents_find(const struct agents *a, struct str id);
/* The same by the host name. It visits all agents. */
const struct agent *agents_find_on_host(const struct agents *a, struct str host);
/* For users: why a task's agent was not found, or has no address. */
const char *agents_why_unknown(const struct agents *a);
/* The list with one more reference, which only the loop may take and return; NULL: there is none. */
struct agent_list *agents_hold(struct agents *a);
void agents_return(struct agent_list *l);
/* Like http_client_call(), with the TLS of Mesos. The method defaults to GET, and the headers to the login. */
int agents_call(const struct agents *a, struct http_call *call);
/* The same for the leading master, whose address it fills in. ERR_NOT_FOUND: there is none. */
int agents_call_master(const struct agents *a, struct http_call *call);
/* For calls that differ from those. */
struct http_client *agents_client(const struct agents *a);
const struct http_header *agents_login(const struct agents *a); /* NULL: none */
/* How old the list is, on the loop's clock; UINT64_MAX: there is none. */
uint64_t agents_age_ms(const struct agents *a);

#endif
