/* What every verb of the command line uses: exit statuses, messages, waiting, and the description of a verb.
 *
 * A verb is a function that returns an exit status. Whoever finds an error prints it with fail() and returns the
 * status; callers pass the status on. Results go to standard output, everything else to standard error. The process
 * ends after one verb, so options are kept in static variables, and memory that lives until the end comes from
 * client.arena. */
#ifndef AURORA_ADMIN_CLIENT_LIB_CLIENT_H
#define AURORA_ADMIN_CLIENT_LIB_CLIENT_H

#include "core/base/arena.h"
#include "core/base/buf.h"

/* The exit statuses of Aurora's client. Scripts depend on them. aurora_admin has only 0, 1 and 2. */
enum status {
    STATUS_OK = 0,        /* done, also if there was nothing to do */
    STATUS_CRASH = 1,     /* clusters.json or the settings of an update make no sense */
    STATUS_DIFFERS = 1,   /* `job plan --exit-code` has found a change */
    STATUS_USAGE = 2,     /* the command line was not understood */
    STATUS_CONFIG = 3,    /* job file or cluster; whatever fails before the job file is understood */
    STATUS_FAILED = 4,    /* the command failed; whatever the scheduler refuses in `job create` */
    STATUS_PARAMETER = 6, /* no such job, update or instance */
    STATUS_NETWORK = 7,   /* the scheduler is away, and the call must not be repeated */
    STATUS_TIMEOUT = 9,   /* it was away for 10 minutes, or tasks did not change in time */
    STATUS_REFUSED = 10,  /* refused by the scheduler */
    STATUS_REPLACED = 11, /* a newer release has taken the place of one that was waiting */
    STATUS_UNKNOWN = 20,  /* an update that did not succeed; an answer that no scheduler gives */
    STATUS_AUTH = 30,     /* HTTP status 401 or 403; a certificate that cannot be verified */
    STATUS_INTERRUPTED = 130,
};

/* The exit statuses of a plugin for Nagios and its kin. */
enum monitor_status { MONITOR_OK, MONITOR_WARNING, MONITOR_CRITICAL, MONITOR_UNKNOWN };

struct cluster;
struct option;

struct verb {
    const char *name;
    const char *summary;     /* one line, without a full stop */
    const char *description; /* more for --help and the man page; NULL: none */
    const struct option *options;
    enum status (*run)(void);
    /* In place of `run`: it gets the cluster that its first argument names (verb_cluster() of keys.h). */
    enum status (*run_in)(struct cluster *c);
    const char *hint_for_unknown; /* printed in place of an unknown argument, which may be a secret; NULL: none */
    bool is_monitor;              /* its statuses are those of enum monitor_status, also in aurora_admin */
};

/* The options that every verb has, and what belongs to the whole process. */
struct client {
    bool json;            /* --json, --write-json: the result is one JSON text */
    bool verbose;         /* --verbose */
    bool bypass_redirect; /* ask this scheduler, even if another one leads */
    bool detaches;        /* --detach: the command waits for no outcome */
    bool even_if_blocked; /* a request has the field only if this is true, except for a drain: Java Aurora lacks it */
    bool dry_run;         /* --dry-run */
    bool full_watch;      /* --full-watch */
    const char *program;  /* "aurora" or "aurora_admin" */
    bool is_admin;
    const char *command; /* "aurora job create" */
    struct arena arena;
};
extern struct client client;

/* Prints the message on standard error and returns the status. */
enum status fail(enum status status, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Says on standard error what goes on: always; as a warning; only with --verbose. */
void say(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
void warn(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
void note(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/* The client's clock. $AURORA_CLIENT_SPEED=100 makes it run 100 times as fast, so that tests need not wait: sleeping
 * takes a hundredth of the time, and time limits pass as quickly. */
int64_t client_now_ms(void);
/* How long a duration on that clock really takes, in the same unit. */
int64_t client_real_time(int64_t duration);

/* The formatted text in client.arena, as a str and as a C string. */
#define strf(...) arena_strf(&client.arena, __VA_ARGS__)
#define textf(...) arena_textf(&client.arena, __VA_ARGS__)

/* 16 random hexadecimal digits, in client.arena. */
struct str client_random_id(void);

/* Returns an array in client.arena with room for one more than its n elements. Only this function may have made `v`. */
void *client_grow(void *v, uint32_t n, size_t size);

/* Whether the word is in a list that is separated by spaces or commas. */
bool is_listed(struct str word, const char *list);
/* In client.arena. */
struct str lower_case(struct str text);
struct str upper_case(struct str text);

/* The first element of a JSON object's field, or NULL. `object` may be NULL. */
struct node;
const struct node *member_first(const struct node *object, const char *name);

#endif
