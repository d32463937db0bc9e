/* Who may do what. Every request that may change something passes through here, whatever its port, path and encoding:
 *
 *   1. login_*() finds out who sent it, from the header Authorization.
 *   2. auth_call() or auth_page() decides whether that user may do it.
 *   3. audit_write() records what came of it.
 *
 * Flags decide on the way of authentication, and a shiro.ini or a token says who has which permission. As in Aurora,
 * whoever reaches the scheduler may read, unless -private_reads is set (reads.h). Without authentication everybody may
 * do everything. */
#ifndef AURORA_ADMIN_API_AUTH_AUTH_H
#define AURORA_ADMIN_API_AUTH_AUTH_H

#include "admin/api/auth/audit.h"
#include "admin/api/auth/matcher.h"
#include "admin/server/config/flags.h"
#include "core/methods.h"
#include "net/http.h"

#include <uv.h>

#define LOGIN_KEY_BYTES 32

struct auth;

/* Opens the files of -shiro_ini_path and -audit_log, which blocks (start-up only). flags and stats must outlive it. An
 * error has one line in err_text. */
int auth_new(uv_loop_t *loop, const struct flags *flags, struct stats *stats, struct auth **ret, struct buf *err_text);
/* After the loop has ended. NULL is allowed. */
void auth_free(struct auth *a);

/* Users must log in to change something. As for auth_call() and auth_page(), NULL stands for no authentication. */
bool auth_is_on(const struct auth *a);
bool auth_reads_are_private(const struct auth *a);
/* Reads the file of users again, in the pool. What it says replaces the old users and roles at once, or, if it cannot
 * be read or has an error, not at all. Either way there is a line in the log. The audit log is opened again. */
void auth_reload(struct auth *a);

/* ---- 1. who ---- */

/* How many requests of one address may wait for their login. */
uint32_t auth_logins_waiting(const struct auth *a);

struct login {
    struct str user;   /* unset: nobody has logged in */
    bool wrong;        /* there are credentials, and they are not right */
    bool malformed;    /* there is something else in their place */
    bool is_token;     /* the credentials are those of a token, right or wrong */
    uint64_t token_id; /* 0 unless a token has logged in */
    struct buf error;  /* why a ticket or a token is wrong; may be empty */
    /* internal */
    const struct kerberos *kerberos; /* NULL: there is a password */
    struct buf principal;            /* the user's, once the ticket is accepted */
    struct buf text;                 /* user:password, or the token */
    struct str name, password;
    struct buf stored; /* what the password is compared with */
    struct matcher matcher;
    bool known;                   /* there is such a user */
    bool matches;                 /* the result of login_work() */
    uint8_t key[LOGIN_KEY_BYTES]; /* under which it will be remembered */
};

/* Begins with a zeroed login; login_release() is due in any case. authorization is that header's value, or unset. True:
 * the login is complete. False: it takes login_work(), which may run on any thread, and then login_end(). */
bool login_begin(struct auth *a, struct str authorization, struct login *l);
void login_work(struct login *l);
void login_end(struct auth *a, struct login *l);
void login_release(struct login *l);
/* Whether login_begin() would look for a token. */
bool login_has_token(struct str authorization);

/* Where the request comes from, as far as proxies are trusted. */
struct ip auth_client(const struct auth *a, const struct http_request *r);
/* Whether the address is that of a trusted proxy. For http_hosts.is_common. */
bool auth_is_proxy(struct ip ip, void *auth);
/* For audit_write(). */
struct audit *auth_audit(const struct auth *a);

/* The value of the header WWW-Authenticate. */
struct str auth_challenge(const struct auth *a);

/* ---- 2. what ---- */

enum auth_verdict {
    AUTH_ALLOWED,
    AUTH_LOGIN,  /* users must log in first */
    AUTH_DENIED, /* this user may not */
    AUTH_NO_JOB  /* the permission depends on a job, and the call has none */
};

/* Why a request is not allowed. It begins zeroed, and is filled in for every verdict except AUTH_ALLOWED. */
struct denial {
    struct buf message; /* for the body of the response; programs may depend on it */
    struct buf advice;  /* in plain words; may be empty */
};
/* Puts the advice into a header of the request's response. r may be NULL. */
void denial_attach(struct denial *d, struct http_request *r);
void denial_release(struct denial *d);

/* Whether the user, unset for nobody, may call the method with these arguments. */
enum auth_verdict auth_call(struct auth *a, struct str user, const struct method *m, const void *args,
                            struct denial *why);
/* For call_options, of a call that auth_call() has allowed. */
bool auth_deploys_whole_role(const struct auth *a, struct str user, const struct method *m, const void *args);
/* Whether the user may do what is not part of the RPC: "quitquitquit" needs the permission http:quitquitquit. */
enum auth_verdict auth_page(struct auth *a, struct str user, const char *name, struct denial *why);
/* Whether the user may run commands in the job's tasks: task:exec:ROLE:ENVIRONMENT:NAME. No permission for the RPC
 * includes it. */
enum auth_verdict auth_exec(struct auth *a, struct str user, const struct api_job_key *job, struct denial *why);
/* Whether the user may read what is not private to a job. */
enum auth_verdict auth_read(struct auth *a, struct str user, struct denial *why);
/* Whether the user may read the files, output and executor data of the job; with NULL, of all jobs. */
enum auth_verdict auth_read_job(struct auth *a, struct str user, const struct api_job_key *job, struct denial *why);
/* The same for files that may have the job's data or secrets: see subject_reads_data(). */
enum auth_verdict auth_read_data(struct auth *a, struct str user, const struct api_job_key *job, struct denial *why);

/* The result of getLogin, without the fingerprint. An unset part of the scope stands for all. */
struct api_login *auth_describe(const struct auth *a, struct str user, struct api_job_key scope, struct arena *arena);
/* Login.denial for a method. Unlike auth_call(), it counts no failure. */
struct str auth_explain(const struct auth *a, struct str user, const struct method *m, struct api_job_key scope,
                        struct arena *arena);

#endif
