#include "mesos/local/agent/disk/inventory.h"

#include "mesos/local/agent/run.h"
#include "mesos/agent/output/paths.h"

#include "core/json/write.h"

#include "scripts.gen.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

enum {
    SHORTEST_PAUSE_MS = 30 * 1000,
    TIME_PARTS = 20, /* measurements take at most one part in this many of the time */
    TIMEOUT_MS = 10 * 60 * 1000,
    MAX_LISTED = 1000, /* of each kind */
};

/* ---------------- measuring ---------------- */

void inventory_refresh(struct inventory *v, struct runner *r, engine_callback *cb, void *arg)
{
    const struct engine *engine = runner_engine(r);
    if (v->child || uv_now(engine->loop) < v->due_ms) return;

    struct words argv = { 0 };
    WORDS_ADD(&argv, "/bin/sh", "-c", SCRIPT_INVENTORY, "inventory",
              engine->program ? engine->program : engine->wanted);
    for (const struct run *run = runner_runs(r); run; run = run->next)
        if (run_is_running(run)) words_addf(&argv, "--exclude=%s", run_container_id(run));

    v->began_ms = uv_now(engine->loop);
    v->child = engine_run(engine, &argv, TIMEOUT_MS, cb, arg);
}

void inventory_take(struct inventory *v, const struct child_result *result, uint64_t now_ms)
{
    free(v->lines);
    v->lines = xstrdup(result->output);
    v->is_complete = result->status == 0;
    v->measured_secs = time(NULL);
    v->child = NULL;
    v->due_ms = now_ms + MAX((now_ms - v->began_ms) * TIME_PARTS, SHORTEST_PAUSE_MS);
}

/* ---------------- the result ---------------- */

struct entry {
    struct str name;
    double mb;
};

/* du prints bytes. Engines print decimal units, such as "1.2GB" and "743 kB". The text ends with a tab. */
static double read_megabytes(const char *size)
{
    static const char prefixes[] = "KMGTP";
    char *unit;
    double bytes = strtod(size, &unit);
    const char *prefix = strchr(prefixes, toupper((unsigned char)unit[*unit == ' ']));
    if (prefix && *prefix) bytes *= pow(1000, (double)(prefix - prefixes + 1));
    return isfinite(bytes) && bytes > 0 ? bytes / (double)MEGABYTE : 0;
}

/* Advances the lines past the next one of this kind. False if there is none. */
static bool next_entry(struct str *lines, const char *kind, struct entry *ret)
{
    while (lines->n) {
        struct str line = str_cut(lines, '\n');
        if (!str_eq(str_cut(&line, '\t'), str_c(kind)) || !line.n) continue;

        struct str size = str_cut(&line, '\t');
        if (!size.n || !line.n) continue;
        *ret = (struct entry){ line, read_megabytes(size.p) };
        return true;
    }
    return false;
}

struct str inventory_engine_root(const struct inventory *v)
{
    struct str lines = str_c(v->lines);
    struct entry root = { 0 };
    (void)next_entry(&lines, "root", &root);
    return root.name;
}

static void write_list(struct str lines, const char *kind, const char *field, struct buf *out)
{
    struct entry e;
    json_begin_array_field(out, field);
    for (int n = 0; n < MAX_LISTED && next_entry(&lines, kind, &e); n++) {
        json_begin_object_element(out);
        json_add_string_field(out, "name", e.name);
        json_add_raw_field(out, "mb", "%.1f", e.mb);
        json_end_object(out);
    }
    json_end_array(out);
}

void inventory_write(const struct inventory *v, bool names_images, struct buf *out)
{
    if (!v->lines) return;

    json_begin_object_field(out, "stored");
    json_add_int_field(out, "at", v->measured_secs * 1000);
    json_add_bool_field(out, "complete", v->is_complete);
    write_list(str_c(v->lines), "directory", "directories", out);
    if (names_images) write_list(str_c(v->lines), "image", "images", out);

    struct entry e;
    struct str lines = str_c(v->lines);
    if (next_entry(&lines, "sandboxes", &e)) json_add_raw_field(out, "oldSandboxesMb", "%.1f", e.mb);

    /* The engine's containers are left out, because each task reports its own. */
    for (lines = str_c(v->lines); next_entry(&lines, "engine", &e);) {
        if (str_eq(e.name, STR("Images"))) json_add_raw_field(out, "imagesMb", "%.1f", e.mb);
        if (str_eq(e.name, STR("Build Cache"))) json_add_raw_field(out, "buildCacheMb", "%.1f", e.mb);
    }
    json_end_object(out);
}
