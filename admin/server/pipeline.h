/* Processes events: runs sched_step(), appends the step's ops to the log, and holds the effects back until the ops are
 * durable. The effects are then carried out in order.
 *
 *     event ─► sched_step ─► ops ─► append ─► durable n ─┐
 *                  └─► effects, held with their index ───┴─► reply, effect
 *
 * A step without ops also waits for the ops of earlier steps, because it may have read changes that could still be
 * lost. The state in memory is ahead of the log by the steps that are held, so the process must exit if the log fails.
 * The pipeline does no I/O of its own. */
#ifndef AURORA_ADMIN_SERVER_PIPELINE_H
#define AURORA_ADMIN_SERVER_PIPELINE_H

#include "core/sched/sched.h"

struct pipeline;

/* The result of one step. It is freed when its effects have been carried out and it is not pinned. */
struct held;

struct pipeline_config {
    struct sched *sched;
    struct stats *stats;
    /* Sets the event's timestamps. */
    void (*stamp)(struct sched_event *ev, void *arg);
    /* Queues ops for the log as one group and returns its index. With n = 0, returns the index of the last group that
     * was queued. After the log has failed, returns an index that never becomes durable, so that no more effects are
     * carried out. */
    uint64_t (*append)(const struct api_op *ops, uint32_t n, void *arg);
    /* Large transactions (core/sched/sched.h): prepare() adds a part, which EV_PREPARED confirms later; commit()
     * appends the transaction to the log. */
    void (*prepare)(const struct api_op *op, bool last, void *arg);
    void (*commit)(void *arg);
    uint64_t (*durable)(void *arg);
    /* While this returns false, durable effects are held too: the leader's lease has lapsed. May be NULL. */
    bool (*may_release)(void *arg);
    /* Carry out the effects of each type, except EFFECT_REPLY. Must not call pipeline_step(). */
    void (*carry_out[EFFECT_TYPES])(const struct effect *e, void *arg);
    /* Sends the response to a command, whose tasks are listed in held_update(). The response is valid until this
     * function returns or, if it pins `h`, until `h` is unpinned. */
    void (*reply)(uint64_t cookie, const struct api_response *response, struct held *h, void *arg);
    /* Reports the memory that a response holds from now until it is sent. May be NULL. */
    void (*charge)(uint64_t cookie, size_t bytes);
    /* Called after each step, since sched_timeout() may have changed. */
    void (*stepped)(void *arg);
    void *arg;
};

struct pipeline *pipeline_new(const struct pipeline_config *c);
/* Drops all effects that are held, and calls the functions that wait in pipeline_after(). No result may be pinned. */
void pipeline_free(struct pipeline *p);

/* Stamps the event, runs a step with it, and carries out effects that are durable already: about as many as it has
 * added, up to LIMIT_RELEASE_WORK. Returns the index that the step's effects wait for. A step may take only some of the
 * updates of an EV_STATUS: the others stay in ev, for another step. */
uint64_t pipeline_step(struct pipeline *p, struct sched_event *ev);
/* Reports that everything up to this index is durable; the index must not decrease. Carries out the effects that have
 * waited for it, but at most about LIMIT_RELEASE_WORK, so that the loop is not blocked. If pipeline_releasable() then
 * returns true, call this again in the next iteration of the loop. */
void pipeline_durable(struct pipeline *p, uint64_t durable);
bool pipeline_releasable(const struct pipeline *p);
/* Calls then(arg) once everything appended so far is durable, possibly before this function returns, and at the latest
 * in pipeline_free(). A caller that has read the state must wait for this before showing it, since changes could still
 * be lost. */
void pipeline_after(struct pipeline *p, void (*then)(void *arg), void *arg);

/* Returns false if LIMIT_PENDING_COMMANDS commands are waiting, so that the next one must be refused. There is room for
 * LIMIT_URGENT_COMMANDS more if they are urgent. */
bool pipeline_has_room(const struct pipeline *p, bool urgent);
/* The number of steps whose effects are held, and how many of them are commands. */
size_t pipeline_held(const struct pipeline *p);
size_t pipeline_held_commands(const struct pipeline *p);
/* Roughly what the held launches will send to Mesos. */
size_t pipeline_launch_bytes(const struct pipeline *p);

void held_pin(struct held *h);
void held_unpin(struct held *h);
const struct sched_update *held_update(const struct held *h);
/* Memory that lives as long as the response. */
struct arena *held_arena(struct held *h);

#endif
