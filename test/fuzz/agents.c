/* What agents and the Mesos master answer: no bytes do harm, and what we pass on is JSON. */
#include "admin/api/agents/sandbox.h"

#include <assert.h>
#include <cjson/cJSON.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void assert_json(struct buf *b)
{
    cJSON *json = cJSON_ParseWithLength(buf_cstr(b), b->len);
    assert(json);
    cJSON_Delete(json);
    buf_release(b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct str text = { (const char *)data, (uint32_t)n };
    struct agent_list l = { 0 };
    struct buf piece = { 0 }, out = { 0 };
    int64_t offset;
    (void)agent_list_read(text, &l);
    agent_list_release(&l);
    if (sandbox_read_piece(text, &piece, &offset) && offset >= 0 && offset < INT64_MAX / 2) {
        sandbox_write_piece((struct str){ buf_cstr(&piece), (uint32_t)piece.len }, offset, -1, offset % 2, &out);
        assert_json(&out);
    }
    if (sandbox_write_usage(text, STR("a"), &out) == 0) assert_json(&out);
    buf_reset(&out);
    if (sandbox_write_list(text, &out)) assert_json(&out);
    buf_release(&piece);
    buf_release(&out);
    return 0;
}
