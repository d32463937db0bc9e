#include "core/launch/output_status.h"

#include "core/base/text.h"

#include <assert.h>

static const struct {
    const char *word; /* in the file */
    const char *advice;
} states[N_OUTPUT_STATES] = {
    [OUTPUT_UNREPORTED] = { NULL, "unbounded, unless aurora-output runs on the agent; to show that it does, the agent "
                                  "must start with --external_log_file=WORK_DIR/" OUTPUT_STATUS_FILE },
    [OUTPUT_STOPPED] = { "stopped", "unbounded, since aurora-output does not run; start aurora-mesos-output" },
    [OUTPUT_TURNED_OFF] = { "off", "unbounded, since trimming is turned off (TRIM_OUTPUT=no, or --no-trim)" },
    [OUTPUT_UNABLE] = { "unable", "unbounded, since aurora-output cannot trim there; its log says why" },
    [OUTPUT_BOUNDED] = { "trimming", NULL },
};

/* The notice ends before anything that a terminal would interpret. */
static struct str printable_notice(struct str text)
{
    uint32_t n = 0;
    while (n < text.n && n < OUTPUT_NOTICE_BYTES && text.p[n] >= ' ' && text.p[n] <= '~') n++;
    return str_trim((struct str){ text.p, n });
}

void output_status_write(struct buf *out, const struct output_status *status, int64_t now_secs)
{
    assert(states[status->state].word);
    struct str notice = printable_notice(status->notice);
    buf_addf(out, "%-10s %20lld %3u %3u %-*.*s\n", states[status->state].word, (long long)now_secs,
             status->blocks_percent, status->inodes_percent, OUTPUT_NOTICE_BYTES, STR_ARG(notice));
}

static bool next_number(struct str *line, int64_t max, int64_t *ret)
{
    *line = str_trim(*line);
    return text_parse_i64(str_cut(line, ' '), ret) && *ret >= 0 && *ret <= max;
}

struct output_status output_status_parse(struct str line, int64_t now_secs)
{
    const struct output_status stopped = { .state = OUTPUT_STOPPED };
    if (!line.n) return stopped;

    struct str word = str_cut(&line, ' ');
    int64_t written_secs, blocks, inodes;
    if (!next_number(&line, INT64_MAX, &written_secs) || written_secs < now_secs - OUTPUT_STATUS_MAX_AGE_SECS)
        return stopped;
    if (!next_number(&line, 100, &blocks) || !next_number(&line, 100, &inodes)) return stopped;

    /* A later release may have further states. */
    struct output_status status = { OUTPUT_UNKNOWN, (uint8_t)blocks, (uint8_t)inodes, printable_notice(line) };
    for (enum output_state state = 0; state < N_OUTPUT_STATES; state++)
        if (str_eq(word, str_c(states[state].word))) status.state = state;
    return status;
}

void volume_line_write(struct buf *out, struct volume_line volume)
{
    /* Each further fact gets a line of its own, since a reader skips the lines that it does not know. */
    if (volume.keeps_image_files) buf_addf(out, "%.*s image-files\n", STR_ARG(volume.id));
    if (volume.unnamed.n) buf_addf(out, "%.*s unnamed %.*s\n", STR_ARG(volume.id), STR_ARG(volume.unnamed));
    if (volume.empty.n) buf_addf(out, "%.*s empty %.*s\n", STR_ARG(volume.id), STR_ARG(volume.empty));
    buf_addf(out, "%.*s %19lld bytes\n", STR_ARG(volume.id), (long long)volume.used_bytes);
}

bool volume_line_next(struct str *lines, struct volume_line *ret)
{
    *ret = (struct volume_line){ 0 };
    while (lines->n) {
        struct str line = str_cut(lines, '\n'), id = str_cut(&line, ' ');
        if (!str_eq(id, ret->id)) *ret = (struct volume_line){ .id = id, .empty = STR(""), .unnamed = STR("") };

        struct str value = line, fact = str_cut(&value, ' ');
        if (str_eq(fact, STR("image-files"))) ret->keeps_image_files = true;
        if (str_eq(fact, STR("empty"))) ret->empty = value;
        if (str_eq(fact, STR("unnamed"))) ret->unnamed = printable_notice(value);

        /* The unit shows that the number is complete. */
        if (line.n && next_number(&line, INT64_MAX, &ret->used_bytes) && str_eq(line, STR("bytes"))) return true;
    }
    return false;
}

const char *output_state_advice(enum output_state state)
{
    return states[state].advice;
}
