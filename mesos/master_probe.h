/* Finds out whether a scheduler could register with the Mesos master, without registering.
 *
 * The probe is a re-registration without a framework id. The master rejects it and changes nothing. Unlike /health, the
 * rejection proves that the master is the elected one, has recovered, and can connect back to this process. */
#ifndef AURORA_MESOS_MASTER_PROBE_H
#define AURORA_MESOS_MASTER_PROBE_H

#include "net/libprocess.h"

struct master_probe {
    /* Set by the caller. */
    void (*on_response)(bool after_silence, void *arg);
    void *arg;

    struct lp_process *process;
    struct upid master;
    uint64_t sent_ms;
    unsigned unanswered;
};

/* ERR_EXISTS: lp has such a process already. */
int master_probe_open(struct master_probe *p, struct libprocess *lp);
void master_probe_close(struct master_probe *p);
/* Probes "master@ip:port", at most twice a second however often it is called. */
void master_probe_send(struct master_probe *p, const char *master, uint64_t now_ms);

#endif
