#include "admin/client/lib/output.h"

#include "admin/client/lib/terminal.h"
#include "admin/client/lib/times.h"
#include "core/base/text.h"

#include "api.gen.h"
#include "core/json/write.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

bool output_is_terminal(void)
{
    const char *term = getenv("TERM");
    return isatty(STDOUT_FILENO) && !client.json && term && strcmp(term, "dumb") != 0;
}

bool output_has_colours(void)
{
    static int known = -1;
    if (known < 0) known = output_is_terminal() && !getenv("NO_COLOR");
    return known;
}

unsigned output_width(void)
{
    struct winsize w;
    const char *columns = getenv("COLUMNS");
    if (columns && atoi(columns) > 0) return (unsigned)atoi(columns);
    if (!isatty(STDOUT_FILENO)) return 0;
    return ioctl(STDOUT_FILENO, TIOCGWINSZ, &w) == 0 && w.ws_col ? w.ws_col : 80;
}

void add_wrapped(struct buf *out, const char *text, unsigned column, unsigned indent, unsigned width)
{
    while (*text) {
        size_t n = strcspn(text, " \n");
        if (column > indent && column + 1 + n > width) {
            buf_addf(out, "\n%*s", (int)indent, "");
            column = indent;
        } else if (column > indent) {
            buf_addc(out, ' ');
            column++;
        }
        buf_add(out, text, n);
        column += (unsigned)n;
        text += n;
        if (*text == '\n') {
            buf_addf(out, "\n%*s", (int)indent, "");
            column = indent;
        }
        if (*text) text++;
    }
    buf_addc(out, '\n');
}

void add_one_line(struct buf *out, struct str text)
{
    for (const char *p = text.p; text.n--; p++) buf_add(out, *p == '\n' || *p == '\r' ? " " : p, 1);
}

const char *one_line(struct str text)
{
    struct buf line = { 0 };
    add_one_line(&line, text);
    return buf_take(&line, &client.arena).p;
}

const char *user_text(struct str user)
{
    if (str_eq(user, STR(ANONYMOUS_USER))) return "-";
    return one_line(user);
}

void add_coloured(struct buf *out, enum colour c, const char *text)
{
    static const char *const codes[] = {
        [BOLD] = "1", [DIM] = "2", [RED] = "31", [GREEN] = "32", [YELLOW] = "33", [BLUE] = "34",
    };
    if (c == PLAIN || !output_has_colours()) {
        buf_adds(out, text);
        return;
    }
    terminal_add_control(out, "\033[");
    buf_addf(out, "%sm%s", codes[c], text);
    terminal_add_control(out, "\033[0m");
}

enum colour status_colour(int status)
{
    switch (status) {
    case API_SCHEDULE_STATUS_RUNNING:
        return GREEN;
    case API_SCHEDULE_STATUS_FAILED:
    case API_SCHEDULE_STATUS_LOST:
        return RED;
    case API_SCHEDULE_STATUS_FINISHED:
    case API_SCHEDULE_STATUS_KILLED:
        return DIM;
    default:
        return YELLOW;
    }
}

/* ---- tables ---- */

#define MIN_COLUMN 8 /* the least that is worth showing */

/* A cell is escaped before it is measured, and a line end in it must not look like another row. */
static const char *printable_cell(const char *cell)
{
    struct buf text = { 0 };
    for (; *cell; cell++) buf_add(&text, strchr("\t\r\n", *cell) ? " " : cell, 1);
    terminal_escape(&text);
    return buf_take(&text, &client.arena).p;
}

void table_row(struct table_out *t, const char *first, ...)
{
    va_list ap;
    va_start(ap, first);
    uint32_t n = 0;
    for (const char *cell = first; cell; cell = va_arg(ap, const char *)) {
        t->cells = client_grow(t->cells, t->n_cells, sizeof(*t->cells));
        t->cells[t->n_cells++] = printable_cell(cell);
        n++;
    }
    va_end(ap);
    if (!t->n_columns) t->n_columns = n;
}

static unsigned columns_of(const char *text)
{
    unsigned n = 0;
    for (; *text; text++) n += ((unsigned char)*text & 0xc0) != 0x80;
    return n;
}

/* room: for a sentence in the last column; 0: any. A single word, such as an id, is never cut. */
static void add_cell(struct buf *out, const struct table_out *t, uint32_t i, unsigned width, bool is_last,
                     unsigned room)
{
    uint32_t column = i % t->n_columns;
    const char *text = t->cells[i];
    int32_t status;
    enum colour c = i < t->n_columns ? BOLD : PLAIN;
    if (i >= t->n_columns && t->colour_column && column == (uint32_t)t->colour_column &&
        tenum_value(&api_schedule_status_enum, str_c(text), &status) == 0)
        c = status_colour(status);
    struct str s = str_c(text);
    if (is_last && room && s.n > room && strchr(text, ' '))
        text = textf("%.*s...", STR_ARG(utf8_cut(s, room - (unsigned)strlen("..."))));
    add_coloured(out, c, text);
    if (!is_last) buf_addf(out, "%*s", (int)(width - columns_of(text) + 2), "");
}

/* 0: so little that the lines may as well wrap. */
static unsigned room_of_last_column(const unsigned *widths, uint32_t n, unsigned width)
{
    unsigned before_last = 0;
    for (uint32_t i = 0; i + 1 < n; i++) before_last += widths[i] + 2;
    return width > before_last + MIN_COLUMN ? width - before_last : 0;
}

void table_print(struct table_out *t)
{
    if (!t->n_columns) return;
    unsigned *widths = ARENA_ARRAY(&client.arena, unsigned, t->n_columns);
    for (uint32_t i = 0; i < t->n_cells; i++) {
        unsigned n = columns_of(t->cells[i]);
        if (widths[i % t->n_columns] < n) widths[i % t->n_columns] = n;
    }
    unsigned room = isatty(STDOUT_FILENO) ? room_of_last_column(widths, t->n_columns, output_width()) : 0;
    struct buf out = { 0 };
    for (uint32_t i = 0; i < t->n_cells; i++) {
        uint32_t column = i % t->n_columns;
        add_cell(&out, t, i, widths[column], column + 1 == t->n_columns, room);
        if (column + 1 == t->n_columns) buf_addc(&out, '\n');
    }
    fwrite(out.data, 1, out.len, stdout);
    buf_release(&out);
}

/* ---- JSON and texts ---- */

enum status print_json(const struct tdesc *d, const void *obj)
{
    struct buf out = { 0 };
    json_write(&out, d, obj, JSON_PLAIN);
    return print_buf(&out);
}

enum status output_done(const char *json, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    if (client.json)
        printf("%s", json);
    else
        vprintf(fmt, ap);
    va_end(ap);
    printf("\n");
    return STATUS_OK;
}

enum status output_result(const struct tdesc *d, const void *obj, const char *fmt, ...)
{
    if (client.json) return print_json(d, obj);

    struct buf out = { 0 };
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(&out, fmt, ap);
    va_end(ap);
    return print_buf(&out);
}

enum status print_buf(struct buf *b)
{
    if (b->len && b->data[b->len - 1] != '\n') buf_addc(b, '\n');
    fwrite(b->data, 1, b->len, stdout);
    buf_release(b);
    return STATUS_OK;
}

void say_lines(struct buf *lines)
{
    if (lines->len) say("%.*s", (int)lines->len - 1, buf_cstr(lines));
    buf_release(lines);
}

void add_json_field(struct buf *out, const char *name, const struct tdesc *d, const void *obj)
{
    if (name)
        json_add_name(out, str_c(name));
    else
        json_add_separator(out);
    json_write(out, d, obj, JSON_PLAIN);
}

const char *plural(uint64_t n, const char *noun)
{
    return textf("%llu %s%s", (unsigned long long)n, noun, n == 1 ? "" : "s");
}

const char *enum_text(const struct tenum *e, int32_t value)
{
    const char *name = tenum_name(e, value);
    return name ? name : "?";
}

const char *time_text(int64_t ms)
{
    time_t t = (time_t)(ms / 1000);
    struct tm tm;
    char text[32];
    localtime_r(&t, &tm);
    strftime(text, sizeof(text), "%Y-%m-%d %H:%M:%S", &tm);
    return arena_str(&client.arena, str_c(text)).p;
}

const char *zoned_time_text(int64_t ms)
{
    time_t t = (time_t)(ms / 1000);
    struct tm tm;
    return textf("%s %s", time_text(ms), localtime_r(&t, &tm) ? tm.tm_zone : "");
}

const char *duration_text(int64_t seconds)
{
    long long s = seconds < 0 ? 0 : seconds;
    if (s < 120) return textf("%llds", s);
    if (s < 2 * 3600) return textf("%lldm", s / 60);
    if (s < 48 * 3600) return textf("%lldh", s / 3600);
    return textf("%lldd", s / 86400);
}

const char *age_text(int64_t ms)
{
    return duration_text(time_now_ms() / 1000 - ms / 1000);
}

const char *figure_text(bool is_known, double value, int decimals, const char *unit)
{
    return is_known ? textf("%.*f%s", decimals, value, unit) : "-";
}

const char *count_text(bool is_known, int64_t n)
{
    return figure_text(is_known, (double)n, 0, "");
}

const char *size_text(int64_t mb)
{
    if (mb && mb % 1024 == 0) return textf("%lld GB", (long long)(mb / 1024));
    return textf("%lld MB", (long long)mb);
}

bool user_can_be_asked(void)
{
    return isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

bool user_agrees(const char *question)
{
    char line[16];
    say("%s [y/N]", question);
    return fgets(line, sizeof(line), stdin) && (line[0] == 'y' || line[0] == 'Y');
}
