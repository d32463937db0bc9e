/* What the files of core/platform/network/certificates share. */
#ifndef AURORA_CORE_PLATFORM_NETWORK_CERTIFICATES_CERTIFICATES_IMPL_H
#define AURORA_CORE_PLATFORM_NETWORK_CERTIFICATES_CERTIFICATES_IMPL_H

#include "core/base/limits.h"
#include "core/platform/network/certificates/certificates.h"
#include "core/platform/network/routes/routes.h"
#include "core/store/sealed_records.h"

#define ISSUER_ACCOUNT STR("account")
#define ISSUER_CA STR("ca")

#define MINUTE_MS INT64_C(60000)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)

enum sweep_stage { SWEEP_RESTS, SWEEP_HOSTS, SWEEP_PROBLEMS, SWEEP_OBTAINED, SWEEP_COPIES };

struct route_certificates {
    /* certificates_configure() */
    struct arena settings;
    struct str directory;
    struct str key_ids[LIMIT_SECRET_KEYS];
    uint32_t n_keys; /* 0: the feature is off */

    /* sweep.c. Times are on the monotonic clock. */
    struct sched_timer timer;
    enum sweep_stage stage;
    struct buf after;       /* the key at which the stage continues; empty: it begins */
    int64_t next_sweep_ms;  /* when the sweep after this one is due */
    int64_t next_reread_ms; /* of all secrets, since files of -secrets_dir change without notice */
    bool rereads;           /* this sweep does that */
    uint64_t hosts_version;
    bool is_current; /* neither the settings nor a secret have changed since a sweep was last asked for */
    bool is_running[CERTIFICATE_READ + 1];  /* except for orders */
    char *orders[LIMIT_CERTIFICATE_ORDERS]; /* their hosts; NULL: a free slot */
    bool is_registered;                     /* an order of this leader has had the chance to register the account */
    int64_t alone_until_ms;                 /* until then, no other order starts beside that one */
    struct map failing_jobs;                /* problem.c */
    uint32_t n_to_report;                   /* of them, in this sweep */

    /* The period in which edges have said that they answer the account's challenges. */
    bool has_edge;
    int64_t edge_first_ms, edge_last_ms;
    struct map arrivals; /* arrivals.c: by host, the oldest first */
};

/* What a host has, and what it should have. It is valid until a record changes. */
struct host_state {
    struct str host;
    struct host_tls tls;
    enum api_certificate_source source;
    struct str origin;                       /* unset: the own CA does not exist yet */
    const struct api_feature_record *record; /* NULL: none */
    struct api_stored_certificate stored;    /* zero without a record */
    bool has_certificate;                    /* which the server may be unable to decrypt */
    bool has_attempted;                      /* the stored attempts and error are about `origin` */
};

/* ---- schedule.c ---- */
enum api_record_kind certificate_kind(enum api_route_certificate certificate);
/* False: the host needs no certificate. */
bool host_state_read(const struct sched *s, struct str host, struct host_state *ret, struct arena *a);
bool certificate_is_readable(const struct sched *s, const struct api_feature_record *r);
/* NULL: there is none. */
const struct api_feature_record *certificate_issuer(const struct sched *s, struct str key);
int64_t certificate_renewal_ms(const struct api_stored_certificate *c);
/* Whether its validity has yet to begin, as after a wrong clock. */
bool certificate_is_premature(const struct sched *s, const struct api_stored_certificate *c);
/* When a host with `auto` gets its next attempt, on the wall clock. */
int64_t certificate_due_ms(const struct sched *s, const struct host_state *h);
/* The pause after so many orders in a row have failed. */
int64_t certificate_backoff_ms(int32_t attempts);
bool edges_answer_challenges(const struct sched *s);

/* ---- results.c ---- */
void certificate_save(struct sched *s, enum api_record_kind kind, struct str key, struct api_stored_certificate c,
                      struct api_stored_secret *sealed);
void certificate_take_result(struct sched *s, const struct certificate_result *result);

/* ---- arrivals.c ---- */
bool certificate_needs_probe(const struct host_state *h);
/* An edge has found that the host's challenges now reach the edges. */
void certificate_note_arrival(struct sched *s, struct str host);
/* For a host that is not on order. If it has arrived, shortens its pause, and reads `h` again. */
void certificate_take_arrival(struct sched *s, struct host_state *h);

/* ---- sweep.c ---- */
void certificates_sweep_soon(struct sched *s);
bool certificate_is_on_order(const struct sched *s, struct str host);

/* ---- problem.c ---- */
/* A sweep notes each host, and then reports job after job until that returns false. */
void certificate_problems_note(struct sched *s, const struct host_state *h);
bool certificate_problems_report_next(struct sched *s);
void certificate_problems_release(struct route_certificates *all);

#endif
