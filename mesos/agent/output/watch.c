#include "mesos/agent/output/watch.h"

#include "mesos/agent/output/arrivals.h"
#include "mesos/agent/output/chore.h"
#include "mesos/agent/output/disk_use.h"
#include "mesos/agent/output/paths.h"
#include "mesos/agent/output/trim.h"

#include "core/base/logline.h"

#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

/* With this much of `disk` free, there is time to search, measure and trim. */
#define AMPLE_BYTES (48 * MEGABYTE)
#define NOISE_BYTES (MEGABYTE / 4)

enum {
    FAST_BYTES_PER_MS = 100 * 1024, /* the next look comes before output at this rate could exceed `disk` */
    MAX_LOOK_PAUSE_MS = 1000,
    END_PAUSE_MS = 5000,          /* between looks for the executor's end */
    STARTUP_MS = 2000,            /* until then, streams and sidecars are expected to be missing */
    ROUTINE_SEARCH_MS = 2000,     /* without a cause, one sandbox is searched in this time, on average */
    EXCESS_MEMORY_MS = 30 * 1000, /* an excess explains a kill for this long */
    CORE_PARTS = 10,              /* all searches together get a tenth of a core, and so does all measuring */
    QUIET_CORE_PARTS = 1000,
    NOTE_CORE_PARTS = 400, /* the notes of arrivals get this share, within the next two bounds */
    MIN_NOTE_PAUSE_MS = 1000,
    MAX_NOTE_PAUSE_MS = 9000,
};

struct watch {
    const struct output_settings *settings;
    char *executor;
    int64_t since_ms, look_ms, end_look_ms;
    int64_t least_free_bytes, most_free_bytes; /* of the file system, since the last search */
    bool is_failing;
    bool may_have_new_streams; /* a search has ended since `arrivals` last took them */

    /* Of these three chores one runs at a time, and owns the fields below them. */
    struct chore search, trim, finish;
    enum checkpoint_result result;
    struct checkpoint checkpoint;
    struct streams streams;
    bool has_all_streams;
    int64_t searched_ms;
    int64_t keep_bytes;
    int trim_error;
    struct disk_use excess; /* the last use above `disk`; zero if that was long ago */
    int64_t excess_ms;

    /* This one runs beside them, on copies: a task with a million files is trimmed while they are counted. */
    struct chore measure;
    struct measurement {
        char *sandbox, *layer;
        struct streams streams;
        struct disk_use use;
    } measurement;
    bool needs_measuring;
    int64_t measured_ms;
    struct disk_use use;

    /* So does this one, since a note must neither wait for trimming nor delay it. */
    struct chore note;
    struct arrivals arrivals;
    int64_t note_ms; /* when the next look for arrivals is due */
};

/* ---------------- chores, each in its thread ---------------- */

/* A failure to read it again changes nothing. */
static void read_checkpoint(struct watch *w)
{
    struct checkpoint fresh;
    enum checkpoint_result result = checkpoint_read(w->settings->work_dir, w->executor, &fresh);
    if (result == CHECKPOINT_INCOMPLETE) {
        checkpoint_release(&fresh);
    } else {
        checkpoint_release(&w->checkpoint);
        w->checkpoint = fresh;
        w->result = result;
    }
}

static void run_search(void *arg)
{
    struct watch *w = arg;

    /* The agent records the tasks of a group one by one. */
    if (w->result != CHECKPOINT_READ || w->checkpoint.is_group) read_checkpoint(w);
    if (w->result != CHECKPOINT_READ) return;

    w->has_all_streams = streams_find(&w->streams, &w->checkpoint, w->settings->links_dir);
    if (!w->has_all_streams && w->searched_ms - w->since_ms > STARTUP_MS)
        streams_find_deleted(&w->streams, &w->checkpoint);
}

static void run_measure(void *arg)
{
    struct measurement *m = arg;
    m->use = disk_use_measure(m->sandbox, m->layer, &m->streams);
}

static void run_trim(void *arg)
{
    struct watch *w = arg;
    w->trim_error = trim_streams(&w->streams, w->keep_bytes);
}

static void run_note(void *arrivals)
{
    arrivals_note(arrivals);
}

/* Mesos reports only the sum. */
static void explain_kill(const struct watch *w)
{
    const struct checkpoint *c = &w->checkpoint;
    const struct stream *errors = streams_of_task(&w->streams, c->main_task, "stderr");
    if (!errors) return;
    int fd = stream_open(errors, O_WRONLY | O_APPEND);
    if (fd < 0) return;

    /* By now the agent has removed the image's layer, and a burst of output has been trimmed. */
    struct disk_use use = disk_use_measure(c->sandbox, c->layer, &w->streams);
    if (disk_use_total(&use) <= c->disk_bytes && disk_use_total(&w->excess)) use = w->excess;

    struct buf line = { 0 };
    buf_addf(&line, "aurora: killed for its use of disk (disk: %lld MB): ", (long long)(c->disk_bytes / MEGABYTE));
    disk_use_write(&line, &use);
    if (disk_use_total(&use) <= c->disk_bytes)
        buf_adds(&line, ". That fits, so the cause was its volume, or files that are gone");
    dprintf(fd, "\n%s.\n", buf_cstr(&line));
    buf_release(&line);
    close(fd);
}

static void run_finish(void *arg)
{
    struct watch *w = arg;
    run_search(w);
    if (w->result == CHECKPOINT_READ && checkpoint_was_killed_for_disk(&w->checkpoint)) explain_kill(w);

    arrivals_adopt(&w->arrivals, &w->streams, w->checkpoint.sandbox);
    if (arrivals_look(&w->arrivals)) arrivals_note(&w->arrivals);
    arrivals_release(&w->arrivals);

    /* Closing a deleted file frees its blocks, which can take long. */
    streams_close(&w->streams);
}

/* ---------------- what is due ---------------- */

static bool has_rested(const struct chore *c, int64_t since_ms, int64_t parts, const struct watch_tick *tick)
{
    return tick->now_ms - since_ms >= chore_pause_ms(c, parts * tick->n_watches);
}

static bool is_over(struct watch *w, int64_t now_ms)
{
    if (w->result == CHECKPOINT_FOREIGN) return true;

    /* The explanation of a kill should be there when the user looks for it. */
    if (now_ms < w->end_look_ms && !disk_use_total(&w->excess)) return false;
    w->end_look_ms = now_ms + END_PAUSE_MS;
    return checkpoint_has_terminated(w->settings->work_dir, w->executor);
}

static bool needs_search(const struct watch *w, int64_t free_bytes, const struct watch_tick *tick)
{
    int64_t age_ms = w->searched_ms - w->since_ms, pause_ms = tick->now_ms - w->searched_ms;

    /* A task may rename its output as soon as it runs. */
    if (!w->has_all_streams && age_ms <= STARTUP_MS) return true;
    if (!has_rested(&w->search, w->searched_ms, CORE_PARTS, tick)) return false;

    /* The agent may be pulling an image. */
    if (!w->has_all_streams && pause_ms >= age_ms / 8) return true;

    /* Files, or the output of a new session, may have taken a good part of what was free. A neighbor whose output
     * grows and is trimmed in turn does not widen this range. */
    int64_t moved_bytes = w->most_free_bytes - w->least_free_bytes;
    if (moved_bytes > MAX(free_bytes / 4, free_bytes - AMPLE_BYTES) && moved_bytes > NOISE_BYTES) return true;

    /* The first search may have come before the last task of a group. */
    if (w->checkpoint.is_group && age_ms <= STARTUP_MS) return pause_ms >= STARTUP_MS;

    /* A deletion elsewhere can hide growth. */
    return pause_ms >= (int64_t)tick->n_watches * ROUTINE_SEARCH_MS;
}

static void measure_if_due(struct watch *w, const struct watch_tick *tick)
{
    if (!w->needs_measuring || w->measure.is_running) return;

    /* With next to no output that could give way, the files matter only for explaining a kill. */
    int64_t parts = CORE_PARTS;
    if (w->use.output_bytes < w->checkpoint.disk_bytes / 100) parts = QUIET_CORE_PARTS;
    if (!has_rested(&w->measure, w->measured_ms, parts, tick)) return;

    struct measurement *m = &w->measurement;
    if (!m->sandbox) {
        m->sandbox = xstrdup(w->checkpoint.sandbox);
        m->layer = xstrdup(w->checkpoint.layer);
    }
    m->streams = w->streams;
    chore_start(&w->measure, run_measure, m);
    w->needs_measuring = !w->measure.is_running;
}

static void note_arrivals_if_due(struct watch *w, const struct watch_tick *tick)
{
    if (chore_collect(&w->note)) {
        int64_t pause_ms = chore_pause_ms(&w->note, (int64_t)NOTE_CORE_PARTS * tick->n_watches);
        w->note_ms = MAX(w->note_ms, tick->now_ms + MIN(pause_ms, MAX_NOTE_PAUSE_MS));
    }
    if (w->note.is_running || w->finish.is_running) return;

    /* A new stream gets its file at once, so that readers can tell that it has notes. */
    if (w->may_have_new_streams && !w->search.is_running && !w->trim.is_running) {
        uint32_t before = w->arrivals.n;
        arrivals_adopt(&w->arrivals, &w->streams, w->checkpoint.sandbox);
        w->may_have_new_streams = false;
        if (w->arrivals.n > before) w->note_ms = tick->now_ms;
    }
    if (tick->now_ms < w->note_ms) return;

    w->note_ms = tick->now_ms + MIN_NOTE_PAUSE_MS;
    if (arrivals_look(&w->arrivals)) chore_start(&w->note, run_note, &w->arrivals);
}

static void note_excess(struct watch *w, int64_t now_ms)
{
    if (disk_use_total(&w->use) > w->checkpoint.disk_bytes) {
        w->excess = w->use;
        w->excess_ms = now_ms;
    } else if (now_ms - w->excess_ms > EXCESS_MEMORY_MS) {
        w->excess = (struct disk_use){ 0 };
    }
}

/* Measures the output, which is cheap, and starts the chores that this calls for. */
static void look(struct watch *w, bool has_just_trimmed, const struct watch_tick *tick)
{
    w->use.output_bytes = streams_measure(&w->streams);
    note_excess(w, tick->now_ms);
    measure_if_due(w, tick);

    struct output_allowance allowance = output_allowance(w->checkpoint.disk_bytes, w->use.file_bytes);
    int64_t free_bytes = allowance.room_bytes - w->use.output_bytes;
    if (w->has_all_streams) w->look_ms = tick->now_ms + MIN(free_bytes / FAST_BYTES_PER_MS, MAX_LOOK_PAUSE_MS);

    /* An agent does not limit a task without `disk`. */
    bool needs_trim = w->settings->trims && w->checkpoint.disk_bytes > 0 &&
                      w->use.output_bytes > allowance.limit_bytes && trim_can_gain(&w->streams);
    if (!needs_trim) w->is_failing = false;

    /* Trimming comes first. If it is needed all the time, the two alternate. */
    if ((!needs_trim || has_just_trimmed) && needs_search(w, free_bytes, tick)) {
        w->searched_ms = tick->now_ms;
        w->least_free_bytes = w->most_free_bytes = tick->free_bytes;
        chore_start(&w->search, run_search, w);
    } else if (needs_trim) {
        w->keep_bytes = allowance.keep_bytes;
        chore_start(&w->trim, run_trim, w);
    }
}

/* ---------------- the watch ---------------- */

struct watch *watch_new(const struct output_settings *settings, const char *executor, int64_t now_ms)
{
    struct watch *w = xcalloc(1, sizeof(*w));
    w->settings = settings;
    w->executor = xstrdup(executor);
    w->since_ms = w->searched_ms = now_ms;
    return w;
}

static void watch_free(struct watch *w)
{
    assert(!w->measure.is_running && !w->note.is_running && !w->streams.n);
    checkpoint_release(&w->checkpoint);
    free(w->measurement.sandbox);
    free(w->measurement.layer);
    free(w->executor);
    free(w);
}

static void note_trim(struct watch *w)
{
    if (w->trim_error && !w->is_failing)
        logline(LOG_WARN, "output-not-trimmed", "task=%s error=%s", log_value(str_c(w->checkpoint.main_task)).text,
                log_value(str_c(strerror(w->trim_error))).text);
    w->is_failing = w->trim_error != 0;
}

bool watch_step(struct watch *w, const struct watch_tick *tick)
{
    w->least_free_bytes = MIN(w->least_free_bytes, tick->free_bytes);
    w->most_free_bytes = MAX(w->most_free_bytes, tick->free_bytes);

    if (chore_collect(&w->finish)) {
        watch_free(w);
        return false;
    }
    if (chore_collect(&w->measure)) {
        w->use = w->measurement.use;
        w->measured_ms = w->look_ms = tick->now_ms;
    }
    if (chore_collect(&w->search)) {
        w->needs_measuring = w->may_have_new_streams = w->result == CHECKPOINT_READ;
        w->look_ms = tick->now_ms;
    }
    bool has_just_trimmed = chore_collect(&w->trim);
    if (has_just_trimmed) {
        note_trim(w);
        w->look_ms = tick->now_ms;
    }
    note_arrivals_if_due(w, tick);
    if (tick->now_ms < w->look_ms || w->search.is_running || w->trim.is_running || w->finish.is_running) return true;

    if (!w->measure.is_running && !w->note.is_running && is_over(w, tick->now_ms))
        chore_start(&w->finish, run_finish, w);
    else
        look(w, has_just_trimmed, tick);
    return true;
}

bool watch_is_failing(const struct watch *w)
{
    return w->is_failing;
}
