/* Text files as editors save them. Every reader of a file that people write decodes it here first. */
#ifndef AURORA_CORE_BASE_TEXTFILE_H
#define AURORA_CORE_BASE_TEXTFILE_H

#include "core/base/buf.h"

/* Rewrites `content` as UTF-8 with LF line endings and no byte order mark, followed by a NUL that is not counted.
 * A byte order mark decides between UTF-8, UTF-16 and UTF-32; a file without one is UTF-8. Lines may end in CRLF or CR.
 *
 * Returns NULL, or the reason why this is not text, with its line (from 1) in *ret_line and `content` unchanged. */
const char *textfile_decode(struct buf *content, uint32_t *ret_line);
/* The same for a properties file, which Java writes in Latin-1. */
const char *textfile_decode_properties(struct buf *content, uint32_t *ret_line);

/* For files whose bytes are kept. */
/* Whether they begin with the byte order mark of UTF-16 or UTF-32. */
bool textfile_is_wide(struct str bytes);
/* What follows the byte order mark of UTF-8, or all of them. */
struct str textfile_without_mark(struct str bytes);
/* The first line that is not valid UTF-8, or 0. */
uint32_t textfile_invalid_line(struct str text);

#endif
