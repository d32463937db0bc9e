/* What the scheduler, its encodings and authentication know about one method of the RPC. The table is core/methods.h.
 */
#ifndef AURORA_CORE_SCHED_METHOD_H
#define AURORA_CORE_SCHED_METHOD_H

#include "core/thrift/thrift.h"

struct command;

/* Which grant of a token allows a method, besides --admin. */
enum method_grant {
    BY_PERMISSION, /* only a --permission that covers it */
    BY_DEPLOY,
    BY_DESTROY,
    BY_EDGE, /* it is for edges, which get private keys, so no --permission allows it */
};

struct method {
    const struct tmethod *idl; /* name, service, arguments */
    bool writes;               /* changes the cluster, the log or a backup */
    bool needs_leader;         /* a read of more than the store, or in several steps */
    bool urgent;               /* stops something, so it goes before other calls */
    bool removes;              /* kills tasks or deletes records, so damaged arguments must not select more of them */
    bool excludes_java;        /* stores what Java Aurora would drop, so a mixed group rejects it */
    /* With -private_reads, a method of ReadOnlyScheduler needs the permission to read its job, unless this is set. Set
     * it only if the response has no private data outside a TaskConfig, and does not confirm a guess of that data. */
    bool for_all_users;
    /* Our edges or agents call it, and may be of a later release. So /api/v1 skips the fields that it does not know. */
    bool is_for_machines;
    bool checks_arguments; /* they are alternatives or filters, so the handler says what is missing */
    bool checks_in_steps;  /* a write that first reads in batches, so that a dry run may take several steps too */
    bool has_plan;         /* core/sched/plan.h */
    const char *optional;  /* otherwise: the arguments that may be left out, besides "message", between spaces */
    const char *also_for;  /* another method, whose permission allows this one too; NULL: none */
    /* Not for ReadOnlyScheduler, whose methods need the permission to read their job. */
    enum method_grant grant;
    /* Its `job` is an application, which may have any job of its environment. It needs the permission for them all. */
    bool is_for_application;
    /* Where the arguments name what the call is about, as a path of members ("description.key"); NULL: they do not. */
    const char *job;   /* a JobKey */
    const char *role;  /* a string */
    const char *query; /* a TaskQuery */
    /* A string that narrows `role`. */
    const char *environment;
    /* Handles the call inside the scheduler. NULL: admin/ serves the method (backups, replicas). */
    void (*run)(struct command *c);
};

/* The rows of a table that is indexed by enum api_method. */
#define READS(id, ...) [API_METHOD_##id] = { .idl = &api_methods[API_METHOD_##id], __VA_ARGS__ }
#define WRITES(id, ...) READS(id, .writes = true, __VA_ARGS__)
#define REMOVES(id, ...) WRITES(id, .removes = true, __VA_ARGS__)

#endif
