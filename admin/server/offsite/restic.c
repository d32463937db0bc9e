#include "admin/server/offsite/restic.h"

#include "admin/server/offsite/locks.h"
#include "core/base/limits.h"
#include "core/json/tree.h"

#include <linux/sockios.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <uv.h>

#define LOCKED "already locked"

enum { READ_BYTES = 65536, POLL_MS = 20, RESTART_PAUSE_MS = 5000, RESTART_PATIENCE_SECS = 120 };

char **restic_environment(const struct offsite_file *f, struct arena *a)
{
    const char **own = ARENA_ARRAY(a, const char *, f->variables.n + 3), **next = own;
    for (const struct env_variable *v = f->variables.v; v < f->variables.v + f->variables.n; v++)
        *next++ = arena_textf(a, "%.*s=%.*s", STR_ARG(v->name), STR_ARG(v->value));

    /* restic's memory grows with its threads. */
    *next++ = "GOMAXPROCS=2";
    const char *cache = getenv("CACHE_DIRECTORY");
    if (cache) *next = arena_textf(a, "RESTIC_CACHE_DIR=%s/restic", cache);
    return child_environment(own, RESTIC_ARGS("PATH=", "HOME=", "TMPDIR="), a);
}

static bool start_child(struct restic *r, enum child_data data)
{
    r->child = (struct child){ .data = data, .is_cancelled = r->is_cancelled };
    r->messages = STR("");
    r->error = (struct str){ 0 };
    int error = child_start(&r->child, r->argv, restic_environment(&r->file, r->arena));
    if (error) r->error = arena_strf(r->arena, "cannot run restic, which every scheduler needs: %s", strerror(error));
    if (!error) locks_note_child(r->children_path, r->child.pid);
    return !error;
}

bool restic_start(struct restic *r, enum child_data data, const char *const *args)
{
    size_t n = 0;
    while (args[n]) n++;
    const char **argv = ARENA_ARRAY(r->arena, const char *, n + 4), **next = argv;
    *next++ = "restic";
    *next++ = "--quiet";
    if (!getenv("CACHE_DIRECTORY") && !offsite_file_value(&r->file, "RESTIC_CACHE_DIR").n) *next++ = "--no-cache";
    while (*args) *next++ = *args++;

    r->argv = argv;
    return start_child(r, data);
}

/* ---------------- errors ---------------- */

/* With --json, restic 0.18 writes errors as objects. Other objects yield "". */
static struct str plain_line(struct str line, struct arena *a)
{
    const struct node *object = str_has_prefix(line, "{") ? node_read(line, a) : NULL;
    if (!object) return arena_str(a, line);

    struct str text = member_string(object, "message");
    return arena_str(a, str_cut(&text, '\n'));
}

/* The first fatal error, or else the last retry, or else the first line: a stack trace may follow. */
static struct str telling_line(struct str messages, struct arena *a)
{
    struct str best = STR("");
    while (messages.n) {
        struct str line = plain_line(str_trim(str_cut(&messages, '\n')), a);
        if (strstr(line.p, "signal interrupt") || strstr(line.p, "context canceled")) continue;
        if (str_has_prefix(line, "Fatal: ")) return str_c(line.p + strlen("Fatal: "));
        if (strstr(line.p, "is " LOCKED)) return line;
        if (!best.n || strstr(line.p, "retrying")) best = line;
    }
    return best;
}

static struct str explain(const struct restic *r)
{
    struct str line = offsite_file_mask(&r->file, telling_line(r->messages, r->arena), r->arena);
    for (uint32_t i = 0; i < line.n; i++)
        if (line.p[i] < ' ' || line.p[i] > '~') ((char *)line.p)[i] = '?';

    int status = r->child.status;
    if (!r->child.was_stopped && WIFSIGNALED(status))
        return arena_strf(r->arena, "restic was killed by signal %d", WTERMSIG(status));
    if (line.n) return arena_strf(r->arena, "restic: %s", line.p);
    if (r->child.was_stopped) return STR("");
    return arena_strf(r->arena, "restic has exited with status %d", WEXITSTATUS(status));
}

bool restic_finish(struct restic *r)
{
    bool ok = child_finish(&r->child);
    r->messages = buf_take(&r->child.messages, r->arena);
    if (!ok) r->error = explain(r);
    return ok;
}

/* ---------------- the first input ---------------- */

/* Whether restic reads this byte, which it does once it has opened and locked the repository. */
static bool takes_byte(struct restic *r, const uint8_t *byte)
{
    if (!child_write(&r->child, byte, 1)) return false;
    for (int unread; child_goes_on(&r->child); uv_sleep(POLL_MS))
        if (ioctl(r->child.data_fd, SIOCOUTQ, &unread) != 0 || !unread) return true;
    return false;
}

/* Returns false, with r->error. */
static bool give_up(struct restic *r)
{
    child_stop(&r->child);
    if (restic_finish(r)) r->error = STR("restic has not read its input");
    return false;
}

bool restic_begin_input(struct restic *r, const struct buf *bytes)
{
    if (!bytes->len) return true;
    uint64_t end_ns = uv_hrtime() + RESTART_PATIENCE_SECS * UINT64_C(1000000000);
    while (!takes_byte(r, bytes->data)) {
        (void)give_up(r);
        for (int ms = 0; ms < RESTART_PAUSE_MS && !*r->is_cancelled; ms += POLL_MS) uv_sleep(POLL_MS);
        if (*r->is_cancelled || uv_hrtime() > end_ns || !start_child(r, CHILD_READS_DATA)) return false;
    }
    return child_write(&r->child, bytes->data + 1, bytes->len - 1) || give_up(r);
}

/* ---------------- whole commands ---------------- */

static bool run_once(struct restic *r, const char *const *args, struct buf *out)
{
    buf_reset(out);
    if (!restic_start(r, CHILD_WRITES_DATA, args)) return false;
    while (out->len <= LIMIT_OFFSITE_LIST_BYTES && child_read(&r->child, out, READ_BYTES)) continue;
    if (out->len <= LIMIT_OFFSITE_LIST_BYTES) return restic_finish(r);

    child_stop(&r->child);
    (void)restic_finish(r);
    r->error = STR("restic's output is too large");
    return false;
}

/* `unlock` cannot be given a lock, and takes a process that it may not signal for a dead one. So it runs only if every
 * lock may go. */
static bool remove_abandoned_locks(struct restic *r, struct buf *out)
{
    if (!run_once(r, RESTIC_ARGS("list", "locks", "--no-lock"), out)) return false;
    struct str ids = str_trim(arena_str(r->arena, str_c(buf_cstr(out))));
    if (!ids.n) return true;

    while (ids.n) {
        const char *id = arena_str(r->arena, str_cut(&ids, '\n')).p;
        if (!run_once(r, RESTIC_ARGS("cat", "lock", "--no-lock", id), out)) return false;
        if (!lock_is_abandoned(r->children_path, str_c(buf_cstr(out)), r->arena)) return false;
    }
    return run_once(r, RESTIC_ARGS("unlock"), out);
}

bool restic_run(struct restic *r, const char *const *args, struct buf *out)
{
    if (run_once(r, args, out)) return true;
    if (!strstr(r->messages.p, LOCKED)) return false;

    /* A copy runs the further commands, so that r keeps the error that names the lock's holder. */
    struct restic other = *r;
    return remove_abandoned_locks(&other, out) && run_once(r, args, out);
}
