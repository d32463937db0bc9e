/* Detection of the leading Mesos master (apache/mesos src/zookeeper/detector.cpp, src/master/detector/zookeeper.cpp):
 * the smallest number among all numbered children leads, whatever its label; the label says how to read the data. */
#ifndef AURORA_ZK_DETECTOR_H
#define AURORA_ZK_DETECTOR_H

#include "zk/session.h"

struct zk_detector;
struct zk_member;

/* The parts of zk://[user:password@]host1:port1,host2:port2/path. */
struct zk_url {
    char credentials[256]; /* "": none */
    char endpoints[1024];
    char path[512];
};
/* ERR_MALFORMED: another form, a path that is only "/", or a part that is too long. */
int zk_url_parse(const char *url, struct zk_url *ret);

struct zk_detector_config {
    struct zk_session *session;
    const char *path;
    /* The leading master's process id, "master@ip:port", or NULL for none. Called once it is known, after each change,
     * and again for the same master after a lost session. Data that cannot be read are logged and count as no
     * leader. */
    void (*on_master)(const char *pid, void *arg);
    /* All registered masters, before on_master(). May be NULL. */
    void (*on_members)(const struct zk_member *m, uint32_t n, void *arg);
    void *arg;
};
int zk_detector_new(const struct zk_detector_config *c, struct zk_detector **ret);
/* No callback runs after the call. */
void zk_detector_free(struct zk_detector *d);

/* Appends the process id from a master's znode with this label (unset, "info" or "json.info") to out. It must be
 * visible ASCII with an '@' and a later ':', and not longer than this. ERR_MALFORMED, ERR_UNSUPPORTED (label): out is
 * unchanged. */
#define ZK_MASTER_PID_MAX 299
int zk_master_pid(struct str label, struct str data, struct buf *out);

#endif
