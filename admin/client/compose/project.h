/* The state of one import, and what the files of this directory share. See README.md.
 *
 * After an error, project.status is set and the steps go on with harmless values. Only the first error is printed. */
#ifndef AURORA_ADMIN_CLIENT_COMPOSE_PROJECT_H
#define AURORA_ADMIN_CLIENT_COMPOSE_PROJECT_H

#include "admin/client/compose/item.h"
#include "admin/client/lib/options.h"
#include "core/base/env_file.h"
#include "core/base/map.h"

enum {
    LIMIT_COMPOSE_BYTES = 4 << 20, /* of all files with what aliases and `extends` copy, and of all values */
    LIMIT_COMPOSE_ENTRIES = 1000,  /* of one map or list */
    LIMIT_COMPOSE_SERVICES = 200,
    LIMIT_COMPOSE_MOUNTS = 5000, /* of all services; each is compared with the others */
    LIMIT_COMPOSE_FILES = 256,
    LIMIT_COMPOSE_DEPTH = 16, /* of `extends`, and of `include` */
};

/* The grace period of an application's checks. A first start often creates a database. */
enum { FIRST_START_SECS = 300 };

/* What the relative paths and the variables of some files mean. `include` and `extends` begin a new one. */
struct scope {
    struct project *project;
    struct scope *outer;  /* whose variables win; NULL: only the shell's do */
    struct str directory; /* with its last slash; empty for the working directory */
    struct env_file dotenv;
    struct item extended; /* the files that `extends` has read, by their real paths */
    struct str owner;     /* the service or other definition whose values are being interpolated */
};

enum service_order { ORDER_NOT_YET, ORDER_VISITING, ORDER_PLACED };

struct service {
    struct item *from; /* its name is that of the service */
    struct str job_name;
    struct str host;                      /* by which the other services call it */
    struct item *names;                   /* a map of its host names, its own first */
    const struct item *last_written_name; /* those after it are derived */
    struct item *variables;               /* a map, with the values of passwords */
    struct port_list *ports;              /* ports.h */
    struct item *job;
    struct item *mentions; /* its variables, arguments and files, which may name other services */
    struct mount *mounts;  /* mounts.h; an outer path comes before those in it */
    uint32_t n_mounts;
    bool is_batch;
    bool is_built;     /* the project builds its image */
    bool starts_first; /* its new version may run beside the old one */
    enum service_order order;
    struct service *next; /* in the job file */

    const struct item *socket_check; /* the `test` of a database, which application.c translates; may be NULL */
};

/* What --set-secrets has done. */
enum secret_state { SECRET_MISSING, SECRET_SET, SECRET_KEPT };

struct compose_secret {
    struct str name;
    struct str variable; /* of the shell or of .env, if the value is from there */
    struct str value;    /* unset: see `path` */
    const char *path;    /* the file that has the value; NULL for a secret that exists outside the project */
    bool is_used;
    enum secret_state state;
    struct compose_secret *next;
};

/* The order in which notes are shown. */
enum note_rank { NOTE_ACTION, NOTE_LOSS, NOTE_READ_ONLY, NOTE_OTHER };

struct compose_note {
    enum note_rank rank;
    const struct service *service; /* NULL: about the whole file */
    const struct item *at;
    struct str text;
    struct compose_note *next;
};

struct project {
    struct texts paths; /* of the command line */
    const char *path;   /* the first of them */
    const char *data_size;
    bool lacks_storage;   /* --no-storage */
    bool hides_passwords; /* --hide-passwords */
    struct str name;
    struct str key;       /* [cluster/]role/environment */
    struct str bound_key; /* the same with the values of --bind: where its secrets belong */
    struct str environment;
    const char *application; /* the last part of its key */
    struct texts hosts;      /* --host */
    struct texts binds;      /* each NAME=VALUE of --bind */
    enum status status;

    struct item *root;
    struct str standard_input;
    struct {
        uint32_t files, mounts;
        size_t tree_bytes, value_bytes;
    } used; /* of the limits */
    const char *missing_include;

    struct service *services; /* the first of the job file */
    struct service *current;  /* the one that new notes are about */
    struct compose_secret *secrets;
    struct map origins; /* of the variables that files build from others: passwords.c */
    struct compose_note *notes, *last_note;
    bool has_noted_checks;
    struct item shared;   /* the names in `storage`, each with its mount.storage */
    struct item left_out; /* the services that become no job */
};

/* ---- assemble.c ---- */

/* Sets p->root, in which all files are merged, and `include` and `extends` are resolved. */
void project_load(struct project *p);

/* ---- merge.c ---- */

/* These change `base`, and take `over` apart. Tags remain, for a later merge. */
void merge_files(struct project *p, struct item *base, struct item *over);
void merge_services(struct project *p, struct item *base, struct item *over);
/* Removes what has !reset, and all tags. */
void merge_finish(struct item *item);

/* ---- load.c ---- */

/* A list of the file's documents, or NULL after an error. `environment`, `labels` and `depends_on` of a service are
 * maps. */
struct item *load_file(struct scope *scope, const char *path);
/* Adds a file of variables, which win over those that the scope has. */
void scope_load_variables(struct scope *scope, const char *path);
/* The variables of the shell, and then those of each .env. */
struct variable_source scope_variables(struct scope *scope);
/* One of them, where this item was written. Unset if there is none. */
struct str variable_at(const struct item *at, struct str name);
/* Whether the shell or the project's own .env has this variable with this value. */
bool is_project_variable(const struct scope *scope, struct env_variable variable);
/* Counts what is read or copied against LIMIT_COMPOSE_BYTES. */
void count_tree_bytes(struct project *p, const struct item *at, size_t bytes);
/* Turns a list of NAME=value into a map. A name alone has no value. */
void item_make_map(struct project *p, struct item *item);

/* ---- scalars.c ---- */

/* Gives a value without quotes the text that Compose gives it, or makes it ITEM_NULL. */
void resolve_plain_scalar(struct project *p, struct item *item);

/* ---- placeholders.c ---- */

/* Escapes the braces in all jobs, except those of a {{name}} that an option or an image has. */
void escape_other_braces(struct project *p);

/* ---- services.c ---- */

/* Sets p->services, each with its job. */
void project_translate(struct project *p);
/* Returns the new entry of s->mentions. That of a variable gets its name. Its comment is the `place` where the user can
 * change it, which is NULL for a text that the import has derived. */
struct item *service_mention(struct service *s, struct str text, const char *place);
bool service_mentions_host(const struct service *s, struct str host);
/* By `depends_on` or `links`. */
bool service_depends_on(const struct service *user, const struct service *used);
bool is_host_character(char c);
/* The first place in `text` where it has this host name, or NULL. */
const char *find_host(struct str text, struct str host);
/* Whether `user` depends on the other service, or mentions its name. */
bool service_uses(const struct service *user, const struct service *used);
/* Whether the name of its image, without registry and tag, is in a list that is separated by spaces. */
bool service_has_image(const struct service *s, const char *names);
bool service_is_database(const struct service *s);
bool service_is_rabbitmq(const struct service *s);
bool image_is_listed(struct str image, const char *names);
/* A database, a cache or a queue. */
bool service_is_backend(const struct service *s);
/* Unset if the service lacks it. */
struct str service_variable(const struct service *s, const char *name);
/* Gives its job this name. False if that is taken, or no job can have it. */
bool service_rename(struct project *p, struct service *s, struct str name);
/* Whether another service mentions its name. */
bool service_is_mentioned(const struct project *p, const struct service *s);

/* ---- names.c ---- */

void collect_names(struct project *p, struct service *s);
/* Renames jobs, and reports the names that lead nowhere, once the mentions are complete. */
void settle_names(struct project *p);

/* ---- application.c ---- */

/* Finds the steps of a release, once the mentions are complete and before the jobs are ordered. */
void application_prepare(struct project *p);
/* Adds ports, routes, checks and backups. */
void application_finish(struct project *p);

/* ---- set_secrets.c ---- */

/* Sets none if a stored one has another value. */
enum status project_set_secrets(struct project *p);

/* ---- order.c ---- */

/* Reorders p->services, whose mentions must be complete. */
void order_by_use(struct project *p);

/* ---- addresses.c ---- */

/* Adds HOST:PORT to s->mentions for each pair such as DB_HOST and DB_PORT. */
void mention_split_addresses(struct service *s);
void note_local_addresses(struct project *p, const struct service *s);

/* ---- the fields of a job ---- */

/* Sets the mounts of all services, before any is translated. */
void read_mounts(struct project *p);
void translate_settings(struct project *p, struct service *s);
void translate_commands(struct project *p, struct service *s);
void translate_variables(struct project *p, struct service *s);
void translate_mounts(struct project *p, struct service *s);
/* These need the other fields of all jobs. */
void translate_lifecycle(struct project *p, struct service *s);
void read_ports(struct project *p, struct service *s);
void write_ports(struct service *s);
void translate_backup(struct project *p, struct service *s);
void note_losses(struct project *p, const struct service *s);
/* ports.c: once the routes have added theirs. */
void note_closed_ports(struct project *p, const struct service *s);
/* ports.c: whether anything suggests that it accepts connections. */
bool service_listens(const struct project *p, const struct service *s);
/* mounts.c: the path in the container of an entry of `secrets` or `configs`, which is the field. */
struct str grant_target(const struct item *entry, const char *field);
/* commands.c: sets health.command from the `test` of its check. */
void translate_check_command(struct project *p, struct service *s, const struct item *test);
/* commands.c: appends a part of a word, in quotes if a shell needs them. */
void add_shell_text(struct buf *out, struct str text);
/* settings.c: `restart`, or the condition in deploy.restart_policy, which wins. NULL: it has neither. */
struct item *restart_policy(const struct service *s);
/* settings.c: makes it a batch job if it is never restarted and accepts no connections. */
void check_single_run(struct project *p, struct service *s);
/* settings.c: adds to docker.parameters. */
void job_add_parameter(struct project *p, struct service *s, const struct item *at, const char *name, struct str value);
/* settings.c: in seconds. An invalid one is an error. */
double duration_of(struct project *p, const struct item *item);
void job_set_duration(struct item *map, const char *name, double secs);

/* ---- passwords.c ---- */

/* Whether the name of a variable has one of these endings, which are separated by spaces. "_PW" also matches PW. */
bool name_ends_in(struct str name, const char *endings);
/* A guess from the name and the value of a variable. */
bool is_password(struct env_variable variable);
/* The same for a variable from outside the Compose file, which may also be used as a password, or contain one. */
bool has_password(const struct scope *scope, struct env_variable variable);
/* Tells has_password() from which variables the file's own are built. */
void passwords_trace(struct project *p, const struct env_file *file);
/* Whether the value contains a password of this file that is too long to be there by chance. */
bool has_password_of_file(struct str value, const struct env_file *file);
/* The secret APPLICATION-OWNER.PART, or APPLICATION-PART if the owner is unset, which is added if it is new. Another
 * source with the same name is an error. */
struct compose_secret *secret_add(struct project *p, struct str owner, struct str part, struct compose_secret source);
/* The secret of a variable from outside the Compose file. Services share that of a project's variable; otherwise it
 * is named after its owner. */
struct compose_secret *secret_of_variable(const struct scope *scope, struct str owner, struct env_variable variable);
struct compose_secret *secret_named(const struct project *p, struct str name);
/* Marks the secret as used, and returns its name. */
struct str secret_use(struct compose_secret *secret);
/* Whether item->masked, as a template, expands to item->text. If so, its secrets are marked as used. */
bool secrets_use_masked(struct project *p, const struct item *item);
/* The text of an item, for a place where no secret can stand. Any other kind of item is an error, and yields "". */
struct str text_of(struct project *p, const struct item *item);

/* ---- paths.c ---- */

/* A path that the Compose file of `at` names, as seen from the working directory. */
const char *path_beside(const struct item *at, struct str path);
/* The same path as the job file must name it. */
struct str path_in_job_file(const char *path);
/* Whether the path is in the directory of the Compose file, or below. */
bool path_is_in_project(const struct project *p, const char *path);
/* The directory from which the service's image is built, or NULL. */
const char *service_build_directory(const struct service *s);
/* The first argument of the last such instruction in its Dockerfile; empty if there is none. */
struct str dockerfile_argument(const struct service *s, const char *instruction);
/* Absolute, and without links as far as it exists. */
struct str path_resolved(const char *path);
/* With its last slash; empty for a name alone. */
struct str directory_of(const char *path);
struct str path_last_name(struct str path);
/* Returns NULL, or why the file cannot be read. A file that is larger has max_bytes + 1 in *ret. */
const char *path_read(const char *path, uint32_t max_bytes, struct str *ret);

/* ---- notes.c ---- */

void project_error(struct project *p, const struct item *at, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Reports an error unless the item is NULL or of this kind. Returns it, or NULL after an error. */
struct item *expect(struct project *p, struct item *item, enum item_kind kind);
/* The text of a note about data begins with what is lost. */
void note_ranked(struct project *p, enum note_rank rank, const struct item *at, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* Something that works differently, or that the user must do. */
#define note_add(p, at, ...) note_ranked(p, NOTE_OTHER, at, __VA_ARGS__)
/* The same for what an application needs before it runs, which is shown first. */
#define note_action(p, at, ...) note_ranked(p, NOTE_ACTION, at, __VA_ARGS__)
/* Removes the notes about the service's lines. */
void notes_remove_about(struct project *p, const struct service *s);
/* Something that the job file lacks. The text says what to do instead. */
#define note_untranslated(p, at, ...) note_add(p, at, "not translated: " __VA_ARGS__)
#define ALWAYS_FILLED "a new directory always gets the files that the image has at its path"
/* Reports the fields in `parent`, at any depth, that have not been read. */
void notes_add_unread(struct project *p, const struct item *parent, struct str prefix);

/* ---- write.c ---- */

/* The command that stores the secret's present value. */
struct str secret_command(const struct project *p, const struct compose_secret *secret);
/* Appends the job file, with the notes as comments. */
void project_write(const struct project *p, struct buf *out);
/* Prints the notes, and the commands that set the secrets, on standard error. */
void project_report(const struct project *p);
/* The same for what --set-secrets has done. */
void project_report_secrets(const struct project *p);

#endif
