#include "mesos/task_files.h"

#include "mesos/proto.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/launch/registry.h"
#include "core/launch/script.h"
#include "core/launch/variables.h"
#include "core/store/task.h"

#include <archive.h>
#include <archive_entry.h>
#include <assert.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>

/* Where the fetcher stores each archive. */
static const char *const archive_names[] = {
    [ARCHIVE_OF_SECRETS] = SECRETS_ARCHIVE,
    [ARCHIVE_OF_FILES] = HIDDEN_FILE_PREFIX "files.tar",
};

/* ---------------- the URL ---------------- */

/* A task with secrets has a token for each archive, so that the URL of its files does not open its secrets. Task ids
 * have no slash. */
static struct str signed_text(const struct task *t, enum task_archive which, struct arena *a)
{
    if (!task_downloads_secrets(t)) return t->id;
    return arena_strf(a, "%.*s/%s", STR_ARG(t->id), archive_names[which]);
}

struct str task_files_sign(struct str key, struct str text, struct arena *a)
{
    assert(key.n > 0);
    uint8_t mac[SHA256_DIGEST_LENGTH];
    const uint8_t *made = HMAC(EVP_sha256(), key.p, (int)key.n, (const uint8_t *)text.p, text.n, mac, NULL);
    assert(made != NULL);

    char *hex = ARENA_ARRAY(a, char, 2 * sizeof(mac) + 1);
    for (size_t i = 0; i < sizeof(mac); i++) (void)snprintf(hex + 2 * i, 3, "%02x", mac[i]);
    return str_c(hex);
}

Mesos__CommandInfo__URI *task_files_uri(struct task_files_source from, const struct task *t, enum task_archive which,
                                        struct arena *a)
{
    struct str token = task_files_sign(from.key, signed_text(t, which, a), a);
    struct str url = arena_strf(a, "%.*s" TASK_FILES_ROUTE "%.*s/%s", STR_ARG(from.origin), STR_ARG(t->id), token.p);

    Mesos__CommandInfo__URI *u = proto_new(&mesos__command_info__uri__descriptor, a);
    u->value = proto_str(url, a);
    u->has_extract = u->extract = true;
    u->output_file = proto_str(str_c(archive_names[which]), a);
    return u;
}

static bool token_is_for(struct str key, const struct task *t, enum task_archive which, struct str token)
{
    struct arena a = { 0 };
    struct str expected = task_files_sign(key, signed_text(t, which, &a), &a);
    bool valid = token.n == expected.n && CRYPTO_memcmp(token.p, expected.p, expected.n) == 0;
    arena_release(&a);
    return valid;
}

bool task_files_of_token(struct str key, const struct task *t, struct str token, enum task_archive *ret)
{
    if (!key.n) return false;
    *ret = ARCHIVE_OF_FILES;
    if (token_is_for(key, t, *ret, token)) return true;
    *ret = ARCHIVE_OF_SECRETS;
    return token_is_for(key, t, *ret, token);
}

/* ---------------- writing an archive ---------------- */

struct writer {
    struct archive *tar;
    struct buf *out;
    int64_t mtime;
    int err; /* the first one */
};

struct entry {
    struct str name, content;
    struct str link_to; /* unset: a regular file */
    int32_t mode;
    int64_t mtime; /* 0: that of the writer */
};

static la_ssize_t append_bytes(struct archive *tar, void *out, const void *bytes, size_t n)
{
    (void)tar;
    buf_add(out, bytes, n);
    return (la_ssize_t)n;
}

static struct writer writer_open(struct buf *out, int64_t mtime)
{
    struct writer w = { archive_write_new(), out, mtime, 0 };
    assert(w.tar != NULL);
    bool ok = archive_write_set_format_pax_restricted(w.tar) == ARCHIVE_OK &&
              archive_write_set_bytes_in_last_block(w.tar, 1) == ARCHIVE_OK &&
              archive_write_open(w.tar, out, NULL, append_bytes, NULL) == ARCHIVE_OK;
    if (!ok) w.err = ERR_IO;
    return w;
}

/* The names are terminated by NUL. */
static void add_entry(struct writer *w, struct entry e)
{
    if (w->err) return;
    struct archive_entry *header = archive_entry_new();
    assert(header != NULL);
    archive_entry_copy_pathname(header, e.name.p);
    archive_entry_set_mode(header, AE_IFREG | ((unsigned)e.mode & 0777));
    archive_entry_set_mtime(header, e.mtime ? e.mtime : w->mtime, 0);
    archive_entry_set_size(header, e.content.n);
    if (e.link_to.p) archive_entry_copy_hardlink(header, e.link_to.p);

    if (archive_write_header(w->tar, header) != ARCHIVE_OK) w->err = ERR_IO;
    if (!w->err && e.content.n && archive_write_data(w->tar, e.content.p, e.content.n) != e.content.n) w->err = ERR_IO;
    archive_entry_free(header);
}

static int writer_close(struct writer *w)
{
    if (archive_write_free(w->tar) != ARCHIVE_OK && !w->err) w->err = ERR_IO;
    return w->err;
}

/* ---------------- the content ---------------- */

struct placeholder_values task_placeholder_values(const struct task *t, struct arena *a)
{
    struct placeholder_port *ports = ARENA_ARRAY(a, struct placeholder_port, t->n_ports);
    for (uint32_t i = 0; i < t->n_ports; i++)
        ports[i] = (struct placeholder_port){ t->ports[i].name, t->ports[i].port };
    return (struct placeholder_values){ .job = task_job(t),
                                        .command = launch_command(config_plan(t->config)),
                                        .instance = t->instance_id,
                                        .host = t->slave_host,
                                        .ports = ports,
                                        .n_ports = t->n_ports };
}

/* A short template may name a large secret many times, so its size is found before it is expanded. */
static uint64_t expanded_bytes(const struct api_task_file *f, const struct placeholder_values *values, struct arena *a)
{
    uint64_t bytes = f->text.n;
    struct placeholder p;
    for (struct str rest = f->text; f->is_template && placeholder_next(&rest, &p) && bytes <= LIMIT_TASK_ARCHIVE_BYTES;)
        bytes += placeholders_expand(p.whole, values, a).n;
    return bytes;
}

static struct str hidden_name(uint32_t index, struct arena *a)
{
    return arena_strf(a, HIDDEN_FILE_PREFIX "secret-%u", index);
}

static int32_t mode_of(const struct launch_file *planned)
{
    int32_t mode = planned->file->has_mode ? planned->file->mode : 0644;
    return planned->is_secret ? mode & SECRET_MODE_MASK : mode;
}

/* Adds the content of a file, and its copy for a mount. */
static void add_content(struct writer *w, const struct launch_plan *plan, uint32_t index,
                        const struct placeholder_values *values, struct arena *a)
{
    const struct launch_file *planned = &plan->files[index];
    const struct api_task_file *f = planned->file;
    uint64_t copies = f->mount.p ? 2 : 1;
    if (w->out->len + copies * expanded_bytes(f, values, a) > LIMIT_TASK_ARCHIVE_BYTES) w->err = ERR_TOO_BIG;
    if (w->err) return;

    struct entry e = { .name = f->path, .content = f->text, .mode = mode_of(planned) };
    if (f->is_template) e.content = placeholders_expand(f->text, values, a);
    if (planned->is_secret) {
        e.name = hidden_name(index, a);
        e.mtime = SECRET_MTIME;
    }

    /* Root reads this one when it pulls, and may find only logins. The copy for a mount stays whole. */
    struct entry in_sandbox = e;
    if (plan->in_docker && docker_setting_at(f->path) == DOCKER_CONFIG) {
        struct str logins = registry_logins(e.content, a);
        in_sandbox.content = logins.p ? logins : STR("{}");
    }
    add_entry(w, in_sandbox);
    if (!f->mount.p) return;

    e.name = sandbox_mount_source(index, a);
    if (plan->user == USER_OF_IMAGE) e.mode = mode_of(&(struct launch_file){ .file = f });
    add_entry(w, e);
}

/* For a file that only the agent or the script reads. */
static void add_private_file(struct writer *w, struct str name, struct str content)
{
    add_entry(w, (struct entry){ .name = name, .content = content, .mode = 0600, .mtime = SECRET_MTIME });
}

static void add_registry_login(struct writer *w, struct str name, struct secret_list secrets, struct arena *a)
{
    const struct secret *config = secret_list_find(secrets, name);
    assert(config != NULL);
    add_private_file(w, STR(REGISTRY_LOGIN_FILE), registry_logins(config->value, a));
}

static void add_docker_secrets(struct writer *w, struct variable_list secrets)
{
    struct buf lines = { 0 };
    for (uint32_t i = 0; i < secrets.n; i++)
        buf_addf(&lines, "%.*s=%.*s\n", STR_ARG(secrets.v[i].name), STR_ARG(secrets.v[i].value));
    add_private_file(w, STR(DOCKER_SECRETS_FILE), str_c(buf_cstr(&lines)));
    buf_release(&lines);
}

static void add_secrets(struct writer *w, const struct launch_plan *plan, const struct placeholder_values *values,
                        struct arena *a)
{
    for (uint32_t i = 0; i < plan->n_files; i++)
        if (plan->files[i].is_secret) add_content(w, plan, i, values, a);
    if (plan->has_secrets_file) add_docker_secrets(w, variables_secret(&plan->processes[0], values, a));
    if (launch_could_show_secrets(plan))
        add_private_file(w, STR(SCRIPT_SECRETS_FILE),
                         script_of_secrets(variables_secret(&plan->processes[0], values, a), a));
    if (plan->registry_secret.p) add_registry_login(w, plan->registry_secret, values->secrets, a);
}

static void add_files(struct writer *w, const struct launch_plan *plan, const struct placeholder_values *values,
                      struct arena *a)
{
    assert(values->secrets.n == 0);
    for (uint32_t i = 0; i < plan->n_files; i++) {
        const struct launch_file *planned = &plan->files[i];
        if (!planned->is_secret) {
            add_content(w, plan, i, values, a);
            continue;
        }
        struct entry link = { .name = planned->file->path, .link_to = hidden_name(i, a), .mtime = SECRET_MTIME };
        link.mode = mode_of(planned);
        add_entry(w, link);
    }
}

int task_files_write(struct buf *out, const struct task *t, enum task_archive which, struct secret_list secrets)
{
    struct arena a = { 0 };
    const struct launch_plan *plan = config_plan(t->config);
    struct placeholder_values values = task_placeholder_values(t, &a);
    struct writer w = writer_open(out, task_last_event_ms(t) / 1000);

    if (which == ARCHIVE_OF_SECRETS) {
        values.secrets = secrets;
        add_secrets(&w, plan, &values, &a);
    } else {
        add_files(&w, plan, &values, &a);
    }

    /* The fetcher leaves the archive in the sandbox, so its last entry replaces it. */
    add_entry(&w, (struct entry){ .name = str_c(archive_names[which]), .mode = 0600 });
    arena_release(&a);
    return writer_close(&w);
}
