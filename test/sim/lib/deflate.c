/* ISA-L's output varies with memory addresses, and with it the number of a snapshot's frames. zlib stands in for it,
 * so that a seed repeats. */
#include "test/sim/lib/cluster.h"

#include <assert.h>
#include <isa-l/igzip_lib.h>
#include <zlib.h>

WRAP(isal_deflate_stateless);
int __wrap_isal_deflate_stateless(struct isal_zstream *s)
{
    enum { RAW_WINDOW_BITS = -15, MEMORY_LEVEL = 8 };
    z_stream z = { .next_in = s->next_in, .avail_in = s->avail_in, .next_out = s->next_out, .avail_out = s->avail_out };
    int rc = deflateInit2(&z, Z_BEST_SPEED, Z_DEFLATED, RAW_WINDOW_BITS, MEMORY_LEVEL, Z_DEFAULT_STRATEGY);
    assert(rc == Z_OK);
    rc = deflate(&z, s->end_of_stream ? Z_FINISH : Z_FULL_FLUSH);
    assert(rc >= Z_OK && z.avail_out > 0);

    s->avail_in = z.avail_in;
    s->total_out = (uint32_t)z.total_out;
    deflateEnd(&z);
    return COMP_OK;
}
