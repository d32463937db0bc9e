#include "core/launch/output_mark.h"

#include "core/base/text.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

/* Agents and schedulers of different releases share this text, so it can never change. */
#define BEFORE "\n[aurora: output resumes at byte "
#define AFTER "; what came before was removed to keep this task within its limit of disk.]\n"

enum { BEFORE_BYTES = sizeof(BEFORE) - 1, DIGITS = 19, AFTER_BYTES = sizeof(AFTER) - 1 };
static_assert(BEFORE_BYTES + DIGITS + AFTER_BYTES == OUTPUT_MARK_BYTES, "the mark has a fixed length");

void output_mark_write(char mark[OUTPUT_MARK_BYTES], int64_t resume)
{
    assert(resume >= OUTPUT_MARK_END);
    char text[OUTPUT_MARK_BYTES + 2]; /* with room for a sign, which compilers expect, and the NUL */
    snprintf(text, sizeof(text), BEFORE "%0*" PRId64 AFTER, DIGITS, resume);
    memcpy(mark, text, OUTPUT_MARK_BYTES);
}

int64_t output_mark_parse(struct str bytes)
{
    if (bytes.n < OUTPUT_MARK_BYTES || !str_has_prefix(bytes, BEFORE)) return 0;

    struct str digits = { bytes.p + BEFORE_BYTES, DIGITS };
    if (memcmp(digits.p + DIGITS, AFTER, AFTER_BYTES) != 0) return 0;

    int64_t resume;
    if (!text_parse_i64(digits, &resume) || resume < OUTPUT_MARK_END) return 0;
    return resume;
}
