/* What a task uses now, from an agent's /monitor/statistics. */
#include "admin/api/agents/json.h"
#include "admin/api/agents/sandbox.h"
#include "core/json/write.h"

#include <math.h>

/* The members that we know, and how they are shown: the sum of those with the same name, times a factor. */
static const struct measure {
    const char *member, *name;
    double factor;
} measures[] = {
    { "timestamp", "at", 1000 },
    { "cpus_user_time_secs", "cpuSecs", 1 },
    { "cpus_system_time_secs", "cpuSecs", 1 },
    { "cpus_limit", "cpuLimit", 1 },
    { "mem_rss_bytes", "ramMb", 1.0 / (1 << 20) },
    { "mem_limit_bytes", "ramLimitMb", 1.0 / (1 << 20) },
    { "disk_used_bytes", "diskMb", 1.0 / (1 << 20) },
    { "disk_limit_bytes", "diskLimitMb", 1.0 / (1 << 20) },
};
enum { TIME, USER_SECS, SYSTEM_SECS, CPU_LIMIT, RAM, MEASURES = sizeof(measures) / sizeof(measures[0]) };

struct usage_search {
    struct str executor;                                     /* the one that is wanted */
    void (*each)(const struct executor_use *use, void *arg); /* instead: all are wanted */
    void *arg;
    struct str found; /* of the present element */
    double v[MEASURES];
    bool has[MEASURES];
    double peak_bytes; /* 0: unknown */
    struct disk_use {
        bool is_volume, has_used;
        double used_bytes;
    } volume; /* of a task that has one */
};

static int on_disk_member(struct jsonin *in, struct str name, void *disk_use)
{
    struct disk_use *disk = disk_use;
    if (str_eq(name, STR("used_bytes"))) {
        disk->has_used = true;
        return json_number(in, &disk->used_bytes);
    }
    if (str_eq(name, STR("persistence"))) disk->is_volume = true;
    return jsonin_skip(in);
}

/* The isolator disk/du lists the sandbox and each volume, with their use once it has measured them. */
static int on_disk(struct jsonin *in, void *search)
{
    struct usage_search *s = search;
    struct disk_use disk = { 0 };
    int err = json_each_member(in, on_disk_member, &disk);
    if (disk.is_volume) s->volume = disk;
    return err;
}

static int on_measure(struct jsonin *in, struct str name, void *search)
{
    struct usage_search *s = search;
    if (str_eq(name, STR("disk_statistics"))) return json_each_element(in, on_disk, s);
    if (str_eq(name, STR("mem_recent_peak_bytes"))) return json_number(in, &s->peak_bytes);

    /* Without CFS quotas an agent reports only the soft limit. */
    bool is_fallback = !s->each && str_eq(name, STR("cpus_soft_limit"));
    if (is_fallback) name = STR("cpus_limit");
    for (int i = 0; i < MEASURES; i++) {
        if (!str_eq(name, str_c(measures[i].member)) || (is_fallback && s->has[i])) continue;
        s->has[i] = true;
        return json_number(in, &s->v[i]);
    }
    return jsonin_skip(in);
}

static int on_member(struct jsonin *in, struct str name, void *search)
{
    struct usage_search *s = search;
    if (str_eq(name, STR("executor_id"))) return jsonin_string(in, &s->found);
    if (str_eq(name, STR("statistics"))) return json_each_member(in, on_measure, s);
    return jsonin_skip(in);
}

static void write_usage(const struct usage_search *s, struct buf *out)
{
    const char *last = "";
    double sum = 0;
    buf_addc(out, '{');
    for (int i = 0; i < MEASURES; i++) {
        if (!s->has[i]) continue;
        sum = strcmp(last, measures[i].name) == 0 ? sum : 0;
        last = measures[i].name;
        sum += s->v[i] * measures[i].factor;
        if (i + 1 < MEASURES && s->has[i + 1] && strcmp(last, measures[i + 1].name) == 0) continue;
        if (i == TIME) sum = round(sum); /* agents measure more exactly, but times are whole milliseconds here */
        buf_addf(out, "%s\"%s\":%.15g", out->data[out->len - 1] == '{' ? "" : ",", last, sum);
    }
    if (s->volume.has_used) json_add_raw_field(out, "dataMb", "%.15g", s->volume.used_bytes / (1 << 20));
    buf_addc(out, '}');
}

#define FOUND 1

/* NAN unless the agent has sent a figure that can be true. */
static double measured(const struct usage_search *s, int i)
{
    return s->has[i] && s->v[i] >= 0 && s->v[i] < 0x1p62 ? s->v[i] * measures[i].factor : (double)NAN;
}

struct str executor_use_fields(const struct executor_use *use, struct arena *a)
{
    struct buf object = { 0 };
    struct str fields = { 0 };
    write_usage(use->search, &object);
    object.data[0] = ',';
    if (object.len > 2) fields = arena_str(a, (struct str){ buf_cstr(&object), (uint32_t)object.len - 1 });
    buf_release(&object);
    return fields;
}

static int on_executor(struct jsonin *in, void *search)
{
    struct usage_search *s = search;
    *s = (struct usage_search){ .executor = s->executor, .each = s->each, .arg = s->arg };
    int err = json_each_member(in, on_member, s);
    if (err || !s->each) return !err && str_eq(s->found, s->executor) ? FOUND : err;

    struct executor_use use = { .executor = s->found,
                                .at_ms = measured(s, TIME),
                                .cpu_secs = measured(s, USER_SECS) + measured(s, SYSTEM_SECS),
                                .ram_mb = measured(s, RAM),
                                .peak_ram_mb = NAN,
                                .search = s };
    if (s->peak_bytes > 0 && s->peak_bytes < 0x1p62) use.peak_ram_mb = s->peak_bytes * measures[RAM].factor;
    if (s->found.p) s->each(&use, s->arg);
    return 0;
}

static int search_executors(struct str json, struct usage_search *s)
{
    struct arena a = { 0 };
    struct jsonin in = { .p = (const uint8_t *)json.p, .end = (const uint8_t *)json.p + json.n, .a = &a };
    int err = json_each_element(&in, on_executor, s);
    arena_release(&a);
    return err;
}

int sandbox_write_usage(struct str json, struct str executor, struct buf *out)
{
    struct usage_search s = { .executor = executor };
    int err = search_executors(json, &s);
    if (err == FOUND) write_usage(&s, out);
    return err == FOUND ? 0 : err ? err : ERR_NOT_FOUND;
}

int usage_each_executor(struct str json, void (*fn)(const struct executor_use *use, void *arg), void *arg)
{
    return search_executors(json, &(struct usage_search){ .each = fn, .arg = arg });
}
