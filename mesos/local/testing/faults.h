/* Rules that imitate a bad network: each drops, delays, duplicates or reorders a number of messages of one name and
 * direction. The caller provides the time and the timers. */
#ifndef AURORA_MESOS_LOCAL_FAULTS_H
#define AURORA_MESOS_LOCAL_FAULTS_H

#include "mesos/local/master/alarms.h"
#include "net/libprocess.h"

enum fault_action {
    FAULT_DROP,
    FAULT_DELAY,     /* by delay_ms, so that later messages overtake it */
    FAULT_DUPLICATE, /* it arrives twice */
    FAULT_REORDER,   /* it arrives after the next message between the two, or after delay_ms (0: 1 s) */
};

struct fault {
    bool incoming; /* from schedulers; otherwise to them */
    char name[64]; /* the last part of the message's name, the type of a call ("ACKNOWLEDGE"), or "*" for all */
    enum fault_action action;
    uint32_t skip;  /* the number of matching messages that pass before the rule acts */
    uint32_t count; /* the number of messages that it then acts on; UINT32_MAX: no limit */
    int64_t delay_ms;
    uint64_t hits;
};

struct faults;

struct faults_config {
    struct timers *timers;
    /* Passes a message on, now or later. */
    void (*deliver)(bool incoming, const struct upid *peer, struct str name, const void *body, size_t n, void *arg);
    void *arg;
};

struct faults *faults_new(const struct faults_config *c);
void faults_free(struct faults *f);
/* ERR_FULL if there are LIMIT_LOCAL_FAULTS rules. Only the first rule that matches a message acts on it. */
int faults_add(struct faults *f, const struct fault *rule);
/* Removes the rules. Delayed messages still arrive at their time. */
void faults_clear(struct faults *f);
/* Drops the delayed messages, after the connections have gone. */
void faults_forget(struct faults *f);
uint32_t faults_list(const struct faults *f, const struct fault **ret);
/* Applies the rules to a message. kind is the type of a call, and unset for other messages. */
void faults_pass(struct faults *f, bool incoming, const struct upid *peer, struct str name, struct str kind,
                 const void *body, size_t n, int64_t now_ms);

#endif
