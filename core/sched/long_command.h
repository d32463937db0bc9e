/* Commands that take several steps. Each step runs one slice of one command. Other events are processed between the
 * slices, so a command that changes many tasks does not delay them for long. The caller gets the answer after the last
 * slice. Features start commands too; those have no caller.
 *
 * Each kind of long command has a struct whose first member is a long_command, and a table of functions. Each slice is
 * a separate transaction. A crash may leave the command half done, so the caller must be able to repeat it. A command
 * that must be atomic uses a large transaction (sched.h), as creation.c does. */
#ifndef AURORA_CORE_SCHED_LONG_COMMAND_H
#define AURORA_CORE_SCHED_LONG_COMMAND_H

#include "core/sched/command.h"

enum slice {
    SLICE_MORE,  /* there is more to do */
    SLICE_WAITS, /* there is more to do after long_command_wake() */
    SLICE_LAST,
};

struct long_command;

struct long_command_kind {
    /* Makes some progress, and ends when long_command_slice_full() returns true. */
    enum slice (*next_slice)(struct sched *s, struct long_command *l);
    /* Called after the last slice if there is a caller. Fills in the answer, which is OK by default, and may
     * pass it on to another long command. */
    void (*finish)(struct command *c, struct long_command *l);
    /* Frees what l points to outside its arena, finished or not. May be NULL. */
    void (*release)(struct sched *s, struct long_command *l);
};

struct long_command {
    const struct long_command_kind *kind;
    const struct method *method;   /* NULL: there is no caller */
    uint64_t cookie;               /* of the caller */
    struct call_id call;           /* its key is malloc'ed */
    bool shows_revision;           /* of the job, in the answer */
    const struct api_job_key *job; /* that it changes, in memory of its kind */
    struct api_response *response; /* what the handler had put into it before the start; NULL: nothing */
    struct arena arena;            /* lives as long as the command; also for its kind */
    bool waits;
    struct long_command *next;
};

/* Runs the first slice at once. If it is also the last one, the command is answered like any other. l must have been
 * allocated zeroed, and only its arena and the members of its kind may have been set. */
void long_command_start(struct command *c, struct long_command *l, const struct long_command_kind *kind);
/* Frees a command that has not been started, or has ended. */
void long_command_free(struct sched *s, struct long_command *l, const struct long_command_kind *kind);
/* For a feature. The first slice runs in a later step. */
void long_command_queue(struct sched *s, struct long_command *l, const struct long_command_kind *kind);
/* Returns whether the slice must end before it changes another task, which has this size. */
bool long_command_slice_full(const struct sched *s, size_t task_bytes);
/* Returns false, with an error in the answer, if too many long commands are in progress. */
bool long_command_room(struct command *c);
bool long_commands_have_room(const struct sched *s);
/* Returns false, with an error in the answer, if the stored state has no room for this many more bytes. */
bool long_command_fits(struct command *c, size_t bytes);
bool state_has_room(const struct sched *s, size_t bytes);
/* Returns whether a command in progress changes this job. */
bool long_command_of(const struct sched *s, const struct api_job_key *job);
/* Returns whether the call with this Idempotency-Key is in progress. */
bool long_command_of_call(const struct sched *s, struct str key);
/* Ends the wait of a command whose slice returned SLICE_WAITS. */
void long_command_wake(struct long_command *l);
/* Runs the next slice of l. */
void long_command_go_on(struct sched *s, struct long_command *l);

/* For the engine. Returns the first command that is not waiting, or NULL. Commands take turns. */
struct long_command *long_command_next(const struct sched *s);
void long_commands_release(struct sched *s);

#endif
