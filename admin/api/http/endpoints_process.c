/* Pages about the process: its threads and its log. */
#include "admin/api/http/endpoints.h"

#include "core/base/logline.h"

#include <dirent.h>
#include <stdio.h>

/* ---------------- threads ---------------- */

/* Reads the first line of a file about a thread; "" if it has none. */
static void read_line(const char *thread, const char *name, char *ret, size_t size)
{
    char path[300];
    ret[0] = 0;
    (void)snprintf(path, sizeof(path), "/proc/self/task/%s/%s", thread, name);
    FILE *f = fopen(path, "re");
    if (!f) return;
    if (!fgets(ret, (int)size, f)) ret[0] = 0;
    ret[strcspn(ret, "\n")] = 0;
    (void)fclose(f);
}

/* The state is a letter as in ps(1): R runs, S waits for work, D waits for a disk. */
static void write_thread(const char *id, bool only_blocked, struct buf *out)
{
    char name[64], stat[1024], place[128];
    read_line(id, "comm", name, sizeof(name));
    read_line(id, "stat", stat, sizeof(stat));
    read_line(id, "wchan", place, sizeof(place));
    const char *end = strrchr(stat, ')');
    char state = end && end[1] ? end[2] : '?';
    if (only_blocked && state != 'D') return;
    buf_addf(out, "Name: %s\nState: %c\nID: %s\nWaits in: %s\n\n", name, state, id, place);
}

static void write_threads(bool only_blocked, struct buf *out)
{
    DIR *d = opendir("/proc/self/task");
    if (!d) return;
    for (const struct dirent *e; (e = readdir(d));)
        if (e->d_name[0] != '.') write_thread(e->d_name, only_blocked, out);
    (void)closedir(d);
}

void page_threads(struct page *p)
{
    write_threads(false, p->out);
}

void page_contention(struct page *p)
{
    buf_adds(p->out, "Blocked threads:\n\n");
    write_threads(true, p->out);
}

/* ---------------- the log ---------------- */

static const char *const levels[] = {
    [LOG_DEBUG] = "DEBUG", [LOG_INFO] = "INFO", [LOG_WARN] = "WARN", [LOG_ERROR] = "ERROR"
};
enum { N_LEVELS = sizeof(levels) / sizeof(levels[0]) };

static void set_level(struct str form)
{
    struct arena a = { 0 };
    struct str name = query_value(form, "level", &a);
    if (str_eq(name, STR("INHERIT"))) logline_set_level(LOG_INFO);
    for (int i = 0; i < N_LEVELS; i++)
        if (str_eq(name, str_c(levels[i]))) logline_set_level((enum log_level)i);
    arena_release(&a);
}

/* Shows the level of the log. A POST changes it until the process ends. There is one logger, whatever `logger` says. */
void page_logconfig(struct page *p)
{
    if (str_eq(p->request->method, STR("POST"))) set_level(p->request->body);
    html_begin(p->out, "Logger Config", "Logger Config");
    buf_adds(p->out, "<form method=\"post\"><select name=\"level\">");
    for (int i = 0; i < N_LEVELS; i++)
        buf_addf(p->out, "<option%s>%s</option>", (int)logline_level() == i ? " selected" : "", levels[i]);
    buf_adds(p->out, "</select> <button>Set</button></form>\n");
    html_end(p->out);
}
