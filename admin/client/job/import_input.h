/* The input of `volume import`, as the scheduler gets it: gzip is decompressed, and a foreign dump, which another
 * program has written, is put into the frame of a dump (net/dump_frame.h). Anything else passes unchanged. */
#ifndef AURORA_ADMIN_CLIENT_JOB_IMPORT_INPUT_H
#define AURORA_ADMIN_CLIENT_JOB_IMPORT_INPUT_H

#include "admin/client/lib/client.h"
#include "net/dump_frame.h"

#include <sys/types.h>
#include <zlib.h>

enum { INPUT_HEAD_BYTES = 1024, INPUT_END_BYTES = 1024, INPUT_RAW_BYTES = 64 << 10 };

enum input_dialect { DIALECT_ANY, DIALECT_POSTGRES, DIALECT_MYSQL };

/* A kind of foreign dump. */
struct foreign_format {
    const char *sign; /* in the first bytes */
    enum input_dialect dialect;
    const char *first_line; /* in the frame */
    const char *end;        /* in the last bytes of a whole one; NULL: it has no such text */
};

struct import_input {
    const struct foreign_format *foreign; /* NULL: a tar archive, a dump of ours, or nothing known */
    bool is_gzip;
    const char *problem; /* after a failure: what is wrong with the content; NULL: errno says why */
    int fd;

    /* private */
    z_stream gzip; /* its input is what is left of `raw`, also without gzip */
    bool is_within_member, has_ended;
    uint8_t raw[INPUT_RAW_BYTES];
    struct buf pending; /* is returned before further input */
    struct buf last;    /* the end of the input so far */
    struct dump_sum sum;
};

/* Waits for the first bytes, and sets `foreign` and `is_gzip`. In any case the caller must release it. */
bool import_input_open(struct import_input *in, int fd);
/* As read(2). It fails instead of ending if the input is cut off. */
ssize_t import_input_read(void *input, void *bytes, size_t n);
void import_input_release(struct import_input *in);

#endif
