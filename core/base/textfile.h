/* Text files as editors save them. Every reader of a file that people write decodes it here first. */
#ifndef AURORA_CORE_BASE_TEXTFILE_H
#define AURORA_CORE_BASE_TEXTFILE_H

#include "core/base/buf.h"

/* Rewrites `content` as UTF-8 with LF line endings and no byte order mark, followed by a NUL that is not counted.
 * Accepts UTF-8, UTF-16 and UTF-32 in either byte order, and CRLF or CR line endings. Bytes that are not valid UTF-8
 * are kept, because their meaning depends on the format.
 *
 * Returns NULL, or the reason why this is not text, with its line (from 1) in *ret_line and `content` unchanged. */
const char *textfile_decode(struct buf *content, uint32_t *ret_line);
/* The first line that is not valid UTF-8, or 0. */
uint32_t textfile_invalid_line(struct str text);
/* Converts `content` from Latin-1 unless it is valid UTF-8. Returns the first invalid line, or 0. */
uint32_t textfile_assume_latin1(struct buf *content);

#endif
