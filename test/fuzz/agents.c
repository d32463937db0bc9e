/* What agents and the Mesos master answer: no bytes do harm, and what we pass on is JSON. */
#include "admin/api/agents/agent_calls.h"
#include "admin/api/agents/sandbox.h"
#include "net/recordio.h"

#include <assert.h>
#include <cjson/cJSON.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void assert_json(struct buf *b)
{
    cJSON *json = cJSON_ParseWithLength(buf_cstr(b), b->len);
    assert(json);
    cJSON_Delete(json);
    buf_release(b);
}

/* The scheduler frees the master's response and keeps the list, so no string may point into the response. */
static void use_list_after_response(struct str text)
{
    struct agent_list l = { 0 };
    struct buf response = { 0 }, out = { 0 };
    buf_add_str(&response, text);
    int err = agent_list_read((struct str){ buf_cstr(&response), text.n }, &l);
    buf_release(&response);

    for (uint32_t i = 0; !err && i < l.n; i++) {
        const struct agent *a = &l.v[i];
        assert(agent_list_find(&l, a->id));
        buf_add_str(&out, a->host);
        buf_add_str(&out, a->ip);
        for (const struct agent_attribute *t = a->attributes; t; t = t->next) {
            buf_add_str(&out, t->name);
            buf_add_str(&out, t->value);
        }
    }
    buf_release(&out);
    agent_list_release(&l);
}

static void read_as_session(struct str text)
{
    struct buf out = { 0 };
    (void)agent_find_container(text, STR("f"), STR("t"), &out);
    (void)agent_read_wait_status(text);
    (void)sandbox_failed_member(text);
    buf_reset(&out);
    struct notice_filter filter = { 0 };
    for (struct str record; recordio_next(&text, 1000, &record) == 0;)
        if (agent_convert_output(record, &filter, &out) == 0 && out.len) assert_json(&out);
    buf_release(&out);
}

/* The text is both the notes and the output that they date. */
static void read_as_times(struct str text)
{
    struct buf notes = { 0 }, out = { 0 };
    buf_adds(&notes, OUTPUT_TIMES_HEADER);
    buf_add_str(&notes, text);
    struct output_period period = { .wanted = { 5, 500 }, .life = { 1, 1000 } };
    period_take_notes(&period, (struct str){ buf_cstr(&notes), (uint32_t)notes.len });
    period_locate(&period, text.n);

    buf_addc(&out, '[');
    (void)sandbox_write_parts(&period, text, 0, &(struct sandbox_query){ .own = text.n % 2 }, &out);
    buf_addc(&out, ']');
    assert_json(&out);
    output_times_write(&out, &period.times, 1000);
    free(period.times.v);
    buf_release(&notes);
    buf_release(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct str text = { (const char *)data, (uint32_t)n };
    struct buf piece = { 0 }, out = { 0 };
    int64_t offset;
    use_list_after_response(text);
    read_as_session(text);
    read_as_times(text);
    if (sandbox_read_piece(text, &piece, &offset) && offset >= 0 && offset < INT64_MAX / 2) {
        sandbox_write_tail((struct str){ buf_cstr(&piece), (uint32_t)piece.len }, offset, -1, offset - offset % 2,
                           &out);
        assert_json(&out);
    }
    if (sandbox_write_usage(text, STR("a"), &out) == 0) assert_json(&out);
    buf_reset(&out);
    if (sandbox_write_list(text, &out)) assert_json(&out);
    buf_release(&piece);
    buf_release(&out);
    return 0;
}
