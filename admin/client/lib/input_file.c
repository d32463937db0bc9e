#include "admin/client/lib/input_file.h"

#include "core/base/textfile.h"

#include <errno.h>
#include <stdio.h>

enum { LIMIT_INPUT_FILE_BYTES = 16 << 20, CHUNK_BYTES = 65536 };

enum status input_file_read(const char *path, struct str *ret)
{
    FILE *f = fopen(path, "re");
    if (!f) return fail(STATUS_CRASH, "%s: %s", path, strerror(errno));

    struct buf content = { 0 };
    while (!feof(f) && !ferror(f) && content.len <= LIMIT_INPUT_FILE_BYTES)
        buf_commit(&content, fread(buf_reserve(&content, CHUNK_BYTES), 1, CHUNK_BYTES, f));
    int err = content.len > LIMIT_INPUT_FILE_BYTES ? EFBIG : 0;
    if (ferror(f)) err = errno;
    (void)fclose(f);

    uint32_t line = 0;
    const char *problem = err ? NULL : textfile_decode(&content, &line);
    *ret = buf_take(&content, &client.arena);
    if (err) return fail(STATUS_CRASH, "%s: %s", path, strerror(err));
    return problem ? fail(STATUS_CRASH, "%s:%u: %s", path, line, problem) : STATUS_OK;
}

struct str input_file_line(struct str *rest)
{
    struct str line = str_cut(rest, '\n');
    return arena_str(&client.arena, str_trim(str_cut(&line, '#')));
}
