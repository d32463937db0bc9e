/* A call whose check needs an answer from an agent. The handler asks, and fails with command_await() before its first
 * change. The call is then *parked*: it runs again from its beginning when an answer has come. After
 * LIMIT_PARKED_CALL_MS the caller gets ERROR_TRANSIENT with the reason, and its retry finds the question still open. */
#ifndef AURORA_CORE_SCHED_PARKED_CALLS_H
#define AURORA_CORE_SCHED_PARKED_CALLS_H

#include "core/sched/command.h"

/* Always returns false. */
bool command_await(struct command *c, struct str why);
/* An agent has answered. */
void parked_calls_wake(struct sched *s);

/* ---- for the engine ---- */

/* Keeps a copy of a call that has ended with command_await(). False: it must get its response now. */
bool parked_calls_add(const struct command *c);
bool parked_calls_are_due(const struct sched *s);
/* Runs one of those. It takes a whole step, as it did the first time. */
void parked_calls_run_one(struct sched *s);
void parked_calls_release(struct sched *s);

#endif
