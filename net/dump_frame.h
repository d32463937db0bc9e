/* A dump as it is transferred and stored: a first line, the output of the job's command, and a last line with the CRC
 * of both. Those lines are comments in SQL. It is no tar archive, because that needs the size in advance, and because
 * version 0.7.0 would unpack it and start an empty database. No function here does I/O or allocates. */
#ifndef AURORA_NET_DUMP_FRAME_H
#define AURORA_NET_DUMP_FRAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DUMP_HEAD "-- aurora dump 1\n"
/* A dump may be followed by files: a second line announces 32 random digits, and the boundary repeats them. Each line
 * after that has a block of a tar archive in base64. */
#define DUMP_HEAD_WITH_FILES "-- aurora dump 2\n"
#define DUMP_ANNOUNCEMENT "-- files follow "
#define DUMP_BOUNDARY "\n-- files "
#define DUMP_FILES_LINE "\n-- "
#define DUMP_TAIL "\n-- end of aurora dump "
/* It stands for the CRC in a dump that a user may edit. The tail still shows that the dump is whole. */
#define DUMP_EDITABLE_TAIL DUMP_TAIL "without checksum\n"

/* The tail ends with 16 digits and a newline. */
enum { DUMP_HEAD_BYTES = sizeof(DUMP_HEAD) - 1, DUMP_TAIL_BYTES = sizeof(DUMP_TAIL) - 1 + 16 + 1 };
enum { DUMP_BOUNDARY_DIGITS = 32, DUMP_BOUNDARY_BYTES = sizeof(DUMP_BOUNDARY) - 1 + DUMP_BOUNDARY_DIGITS };

/* An editor may put a byte order mark before the head, and white space in place of the last newline. */
#define DUMP_BYTE_ORDER_MARK "\xef\xbb\xbf"
enum { DUMP_LONGEST_HEAD_BYTES = 128, DUMP_LONGEST_TAIL_BYTES = DUMP_TAIL_BYTES + 64 };

/* A zeroed one is at the start of a dump. */
struct dump_sum {
    uint64_t crc; /* of all before `last` */
    uint8_t last[DUMP_LONGEST_TAIL_BYTES];
    size_t n_last;
};

/* Whether a stream with this first piece, which may be shorter than the head, is a dump. */
bool dump_begins(const void *piece, size_t n);
/* Returns the length of the head with which the bytes begin, or 0. The boundary is empty unless files follow. */
size_t dump_read_head(const uint8_t *bytes, size_t n, char ret_boundary[DUMP_BOUNDARY_BYTES + 1]);
/* Whether it was a dump before an editor gave it CRLF line endings or UTF-16. Those would change its rows too. */
bool dump_is_converted(const void *piece, size_t n);
void dump_sum_add(struct dump_sum *s, const void *bytes, size_t n);
/* For a reader, after the last byte: whether there was a tail, whether it lacks a CRC, and whether that is right. */
bool dump_sum_has_tail(const struct dump_sum *s);
bool dump_sum_is_editable(const struct dump_sum *s);
bool dump_sum_matches(const struct dump_sum *s);
/* The bytes of the tail, if there was one. */
size_t dump_sum_tail_bytes(const struct dump_sum *s);
/* For the writer: the tail that follows the bytes so far, with a NUL. */
void dump_sum_make_tail(const struct dump_sum *s, char ret[DUMP_TAIL_BYTES + 1]);

#endif
