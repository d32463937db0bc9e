#include "admin/server/config/secret_files.h"

#include "core/base/limits.h"
#include "core/base/textfile.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* What the store has under a name. It is zeroed if it has nothing. */
struct stored_value {
    struct str value;
    const char *problem;
    bool is_of_environment;
};

/* systemd's credentials have no subdirectories, so ROLE@NAME is accepted too. Neither part can contain '@'. */
static int open_secret(struct secret_files *f, const struct secret *secret)
{
    int fd = -1;
    for (const char *separator = "/@"; *separator; separator++) {
        struct str path = arena_strf(&f->arena, "%s/%s%c%s", f->directory, f->read.role.p, *separator, secret->name.p);
        fd = open(path.p, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
        if (fd >= 0 || errno != ENOENT) break;
    }
    return fd;
}

/* Removes what editors and shells add to a value: a byte order mark and one line ending. Windows PowerShell writes
 * UTF-16, which is converted. All other bytes are kept. */
static struct str bare_value(struct str file, struct arena *a)
{
    file = textfile_without_mark(file);
    if (textfile_is_wide(file)) {
        struct buf text = { 0 };
        uint32_t line;
        buf_add_str(&text, file);
        if (!textfile_decode(&text, &line)) file = arena_str(a, str_c(buf_cstr(&text)));
        buf_release(&text);
    }

    if (file.n && file.p[file.n - 1] == '\n') file.n -= file.n > 1 && file.p[file.n - 2] == '\r' ? 2 : 1;
    return file;
}

static const char *too_large(struct arena *a)
{
    return arena_textf(a, "is too large: the secrets of a task may have %u bytes", LIMIT_TASK_SECRET_BYTES);
}

const char *secret_value_of(struct str content, struct str *ret, struct arena *a)
{
    struct str value = bare_value(content, a);
    if (value.n > LIMIT_TASK_SECRET_BYTES) return too_large(a);

    /* An empty file is usually one that is being written, and an empty line comes from an unset variable. */
    if (strspn(value.p, "\r\n") >= value.n) return "is empty";
    if (memchr(value.p, 0, value.n)) return "contains a NUL byte, which a variable cannot hold";
    *ret = value;
    return NULL;
}

static const char *spend(struct secret_files *f, size_t n, size_t *budget)
{
    if (n > *budget) return too_large(&f->arena);
    *budget -= n;
    return NULL;
}

/* Sets secret->value and subtracts its file's size from *budget. Returns NULL, or the end of an error message. */
static const char *read_value(struct secret_files *f, int fd, struct secret *secret, size_t *budget)
{
    struct stat st;
    if (fstat(fd, &st) < 0 || !S_ISREG(st.st_mode)) return "is not a regular file";
    size_t n = (size_t)st.st_size;
    if (n > *budget) return too_large(&f->arena);
    char *file = ARENA_ARRAY(&f->arena, char, n + 2);
    if (read(fd, file, n + 1) != st.st_size) return "could not be read completely";

    const char *problem = secret_value_of((struct str){ file, (uint32_t)n }, &secret->value, &f->arena);
    if (problem) return problem;
    if (secret->value.n > n) n = secret->value.n; /* UTF-8 can be longer than UTF-16 */
    return spend(f, n, budget);
}

static const char *missing(struct secret_files *f, struct secret *secret)
{
    /* It is named as the user should set it. Files belong to the whole role. */
    secret->is_of_environment = f->has_keys;
    if (f->has_keys)
        return arena_textf(&f->arena, "is missing (set it with 'aurora secret set %s')",
                           secret_path(f->read.role, f->read.environment, secret->name, &f->arena));
    if (f->directory) return "is missing (add its file to -secrets_dir; 'aurora secret set' needs -secrets_key_file)";
    return "is missing: the scheduler has no -secrets_dir, and no -secrets_key_file for 'aurora secret set'";
}

static const char *read_secret(struct secret_files *f, struct secret *secret, struct stored_value stored,
                               size_t *budget)
{
    if (!secret_name_valid(f->read.role)) return "is not allowed: the role starts with a dot";

    /* A file wins, even if it is unusable: a task must not get another value because of a passing error.
     * But files are the role's, so a secret of the job's environment hides them. */
    secret->is_of_environment = stored.is_of_environment;
    bool tries_file = f->directory && !stored.is_of_environment;
    int fd = tries_file ? open_secret(f, secret) : -1;
    if (fd >= 0) {
        f->read.overrides_stored |= stored.value.p || stored.problem;
        const char *error = read_value(f, fd, secret, budget);
        close(fd);
        return error;
    }
    if (tries_file && errno != ENOENT) return arena_textf(&f->arena, "cannot be read: %s", strerror(errno));

    if (stored.problem) return stored.problem;
    if (!stored.value.p) return missing(f, secret);
    secret->value = stored.value;
    return spend(f, stored.value.n, budget);
}

static void read_in_pool(uv_work_t *work)
{
    struct secret_files *f = work->data;
    size_t budget = LIMIT_TASK_SECRET_BYTES;
    for (uint32_t i = 0; i < f->read.secrets.n && !f->read.error.p; i++) {
        struct secret *secret = &f->read.secrets.v[i];
        const char *error = read_secret(f, secret, f->stored[i], &budget);
        struct api_job_key job = { .role = f->read.role, .environment = f->read.environment };
        if (error)
            f->read.error = arena_strf(&f->arena, "Secret %s %s", secret_path_in_job(&job, secret, &f->arena), error);
    }
}

/* On the loop, which owns the store and the keys. */
static void decrypt_stored(struct secret_files *f)
{
    struct api_job_key job = { .role = f->read.role, .environment = f->read.environment };
    f->has_keys = f->keys->n > 0;
    f->stored = ARENA_ARRAY(&f->arena, struct stored_value, f->read.secrets.n);
    for (uint32_t i = 0; i < f->read.secrets.n; i++) {
        const struct api_stored_secret *e = store_job_secret(sched_store(f->sched), &job, f->read.secrets.v[i].name);
        if (!e) continue;
        f->stored[i].is_of_environment = e->environment.p != NULL;
        f->stored[i].problem = secret_decrypt(f->keys, e, &f->stored[i].value, &f->arena);
    }
}

/* The callback may start the next read. */
static void after_read(uv_work_t *work, int status)
{
    (void)status;
    struct secret_files *f = work->data;
    struct secret_read result = f->read;
    struct arena arena = f->arena;
    f->arena = (struct arena){ 0 };
    f->busy = false;
    f->on_read(&result, f->arg);
    arena_release(&arena);
}

void secret_files_read(struct secret_files *f, const struct secret_read *request)
{
    if (f->busy) return;
    f->busy = true;
    f->read = (struct secret_read){ .id = request->id,
                                    .role = arena_str(&f->arena, request->role),
                                    .environment = arena_str(&f->arena, request->environment),
                                    .secrets = secret_list_copy(request->secrets, &f->arena) };
    decrypt_stored(f);
    f->work.data = f;
    int err = uv_queue_work(f->loop, &f->work, read_in_pool, after_read);
    assert(!err);
}
