/* The leader's count of the ZooKeeper servers and the Mesos masters. A round asks each member, one at a time, whether
 * it takes part in its group. A running process is no proof of that, and a dead master stays registered for a while. */
#ifndef AURORA_ADMIN_SERVER_CLUSTER_CENSUS_H
#define AURORA_ADMIN_SERVER_CLUSTER_CENSUS_H

#include "admin/server/cluster/master.h"
#include "net/addr.h"

enum { CENSUS_MEMBERS_MAX = 16, CENSUS_HOST_BYTES = 256 };

enum census_state {
    CENSUS_DOWN,
    CENSUS_OUTSIDE, /* it responds, but has not joined its group */
    CENSUS_UP,
};

struct census_member {
    char host[CENSUS_HOST_BYTES];
    uint16_t port;
    char ip[ADDR_TEXT_MAX]; /* "": unknown */
    enum census_state state;
    bool is_observer; /* it has no vote */
};

struct census_group {
    struct census_member members[CENSUS_MEMBERS_MAX];
    unsigned n;
    unsigned size;       /* how many voters it should have; 0: the cluster has no such group */
    unsigned bad_rounds; /* in a row, in which a member was missing */
};

struct census_results {
    struct census_group zookeepers, masters;
    bool has_named_zookeepers; /* a line server.N of the ensemble has a host name instead of an address */
    uint64_t round;            /* 0: none has completed */
};

/* All pointers are borrowed until census_close(). */
struct census_config {
    uv_loop_t *loop;
    const char *zookeepers;     /* "host:port,..."; NULL: none */
    struct zk_session *session; /* with those servers, and without a chroot */
    const struct master *master;
    struct tls *tls;         /* for masters; may be NULL */
    struct str master_login; /* the value of the header Authorization; may be unset */
};

struct census;
struct census *census_new(const struct census_config *c);
/* It frees itself later. NULL is allowed. */
void census_close(struct census *c);

/* A leader calls it every second. It starts the rounds. */
void census_tick(struct census *c);
/* Returns the number of a round that starts after this call. A number that it has returned before stays the same. */
uint64_t census_request(struct census *c, uint64_t round);
const struct census_results *census_results(const struct census *c);
unsigned census_count_up(const struct census_group *g);

#endif
