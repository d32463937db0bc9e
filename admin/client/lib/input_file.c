#include "admin/client/lib/input_file.h"

#include "core/base/textfile.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

enum { LIMIT_INPUT_FILE_BYTES = 16 << 20, CHUNK_BYTES = 65536 };

int input_read_bytes(const char *path, size_t max, struct buf *out)
{
    FILE *f = path ? fopen(path, "re") : stdin;
    if (!f) return errno;
    while (!feof(f) && !ferror(f) && out->len <= max)
        buf_commit(out, fread(buf_reserve(out, CHUNK_BYTES), 1, CHUNK_BYTES, f));
    int err = out->len > max ? EFBIG : 0;
    if (ferror(f)) err = errno;
    if (path) (void)fclose(f);
    return err;
}

enum status input_file_read(const char *path, struct str *ret)
{
    struct buf content = { 0 };
    uint32_t line = 0;
    int err = input_read_bytes(path, LIMIT_INPUT_FILE_BYTES, &content);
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

const char *path_in_home(const char *path)
{
    const char *home = getenv("HOME");
    return home && *home ? textf("%s/%s", home, path) : NULL;
}
