/* A question to all members that changes nothing: a RecoverRequest, or a PromiseRequest with number 0, which every
 * voting replica rejects with the number that it has promised. Recovery and catching up start with one.
 *
 * Members are numbered as for the coordinator, and the own replica is asked like any other. */
#ifndef AURORA_LOG_PAXOS_SURVEY_H
#define AURORA_LOG_PAXOS_SURVEY_H

#include "log/paxos/coordinator.h"

struct survey {
    unsigned quorum;
    unsigned members; /* listed now, including the own replica */
    uint64_t number;  /* of the request; numbers never repeat */
    bool unsent;      /* until the members are a quorum */
    unsigned asked;   /* the number of members when it was sent */
    struct tally tally;
    struct message message;
    unsigned replicas[REPLICA_EMPTY + 1]; /* answers to a RecoverRequest by status */
    uint64_t begin, end;                  /* of the voting ones: the lowest and the highest */
    unsigned promises;                    /* answers to a PromiseRequest */
    uint64_t promised;                    /* the highest of them */
};

/* Request numbers start after `first`, which should be random: answers to an earlier process must not count. */
void survey_init(struct survey *s, unsigned quorum, uint64_t first);
/* See coordinator_members(). */
void survey_members(struct survey *s, unsigned n);
/* Starts a survey; answers to earlier ones no longer count. kind: RECOVER_REQUEST or PROMISE_REQUEST. */
void survey_ask(struct survey *s, enum message_kind kind, struct coordinator_output *out);
/* Sends a question that was waiting for a quorum of members, or whose tally has become void. */
void survey_advance(struct survey *s, struct coordinator_output *out);
/* Returns whether the answer counts: a valid one to this request, and the replica's first. */
bool survey_answer(struct survey *s, uint64_t request, unsigned member, const struct message *m);
/* Whether every member that was asked has answered. */
bool survey_is_over(const struct survey *s);

#endif
