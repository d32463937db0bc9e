#include "admin/client/jobfile/aurora/evaluate.h"

#include "admin/client/jobfile/aurora/schema.h"
#include "core/json/write.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { LIMIT_EVALUATED_BYTES = 64 << 20 };

/* The evaluator is next to the program in a build directory, and below share/ in an installation. */
static const char *find_evaluator(void)
{
    static const char *const places[] = { "python", "../share/aurora/python" };
    char program[PATH_MAX];
    if (!realpath("/proc/self/exe", program)) return NULL;

    const char *directory = dirname(program);
    for (size_t i = 0; i < sizeof(places) / sizeof(*places); i++) {
        const char *path = textf("%s/%s/aurora_evaluate.py", directory, places[i]);
        if (access(path, R_OK) == 0) return path;
    }
    return NULL;
}

static void write_request(struct buf *out, const struct source *s, const struct texts *binds)
{
    json_begin_object(out);
    json_add_base64_field(out, "source", s->text);
    json_add_string_field(out, "path", str_c(s->path));
    if (s->wanted) json_add_string_field(out, "name", s->wanted->job.name);

    json_begin_array_field(out, "binds");
    for (uint32_t i = 0; i < binds->n; i++) json_add_string_element(out, str_c(binds->v[i]));
    json_end_array(out);

    json_begin_array_field(out, "schema");
    for (const struct schema_field *f = aurora_schema; f->owner; f++) {
        json_begin_array_element(out);
        json_add_string_element(out, str_c(f->owner));
        json_add_string_element(out, str_c(f->name));
        json_add_string_element(out, str_c(f->type));
        json_add_string_element(out, str_c(f->otherwise));
        json_end_array(out);
    }
    json_end_array(out);
    json_end_object(out);
}

/* What the job file prints goes to standard error, because standard output is for the result of the command. */
static enum status run_evaluator(const char *path, int exchange)
{
    const char *evaluator = find_evaluator(), *python = getenv("AURORA_PYTHON");
    if (!python || !*python) python = "python3";
    if (!evaluator)
        return fail(STATUS_CONFIG,
                    "%s is not JSON, and the evaluator of .aurora files (share/aurora/python) is missing. Install the "
                    "package aurora-tools, or run 'make install'.",
                    path);

    const char *const argv[] = { python, "-B", evaluator, textf("%d", exchange), NULL };
    posix_spawn_file_actions_t actions;
    pid_t pid;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO, STDOUT_FILENO);
    int err = posix_spawnp(&pid, python, &actions, NULL, (char *const *)argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    if (err)
        return fail(STATUS_CONFIG,
                    "%s: .aurora files need Python 3, but '%s' cannot be run: %s. Install it (apt install python3), or "
                    "set AURORA_PYTHON. JSON job files need no Python.",
                    path, python, strerror(err));

    int status = 0;
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR) continue;
    if (WIFEXITED(status) && WEXITSTATUS(status) == STATUS_CONFIG) return STATUS_CONFIG; /* it has printed the cause */
    return status ? fail(STATUS_CONFIG, "%s: '%s' failed to evaluate the file", path, python) : STATUS_OK;
}

/* Replaces s->text by the response. Both travel in one anonymous file, where the response follows the request. */
static enum status evaluate(struct source *s, const struct texts *binds)
{
    struct buf request = { 0 };
    write_request(&request, s, binds);
    off_t start = (off_t)request.len;
    int fd = memfd_create("aurora-job-file", 0);
    bool sent = fd >= 0 && pwrite(fd, request.data, request.len, 0) == start;
    enum status st = sent ? run_evaluator(s->path, fd) : fail(STATUS_CONFIG, "%s: %s", s->path, strerror(errno));
    buf_release(&request);

    off_t n = st ? 0 : lseek(fd, 0, SEEK_END) - start;
    if (n < 0 || n > LIMIT_EVALUATED_BYTES) st = fail(STATUS_CONFIG, "%s: its jobs are too large", s->path);
    if (!st) {
        char *response = arena_alloc(&client.arena, (size_t)n + 1);
        if (pread(fd, response, (size_t)n, start) != n) st = fail(STATUS_CONFIG, "%s: %s", s->path, strerror(errno));
        s->text = (struct str){ response, (uint32_t)n };
    }
    if (fd >= 0) close(fd);
    return st;
}

/* An entry has the key, and the job or an error unless another job is wanted. A file often has jobs that need a --bind
 * of their own, so listing it only warns about them. */
static enum status read_entry(const struct source *file, const struct node *entry, struct job *ret)
{
    const struct node *job = node_member(entry, "job"), *error = node_member(entry, "error");
    if (!aurora_job_read_key(file, entry, ret)) return STATUS_OK;

    struct source s = *file;
    s.path = textf("%s: job %s", file->path, ret->description->key->name.p);
    s.is_generated = s.is_strict = true;
    ret->settings = jobspec_default_settings(&client.arena);
    if (error) source_error(&s, NULL, "%.*s", STR_ARG(error->string));
    if (job) aurora_job_read(&s, job, ret);
    return s.is_listing ? STATUS_OK : s.status;
}

enum status aurora_file_read(struct source *s, const struct texts *binds, struct jobs *ret)
{
    enum status st = evaluate(s, binds);
    if (st) return st;

    const char *at, *why;
    const struct node *entries = node_parse(s->text, &client.arena, &at, &why);
    if (!entries) return fail(STATUS_CONFIG, "%s: the evaluator returned no jobs: %s", s->path, why);

    *ret = (struct jobs){ .v = ARENA_ARRAY(&client.arena, struct job, node_count(entries)) };
    for (const struct node *n = entries->first; n && !st; n = n->next) st = read_entry(s, n, &ret->v[ret->n++]);
    return st;
}
