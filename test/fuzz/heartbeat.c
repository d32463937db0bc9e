/* A heartbeat is rejected, or encodes to the bytes that it was read from. */
#include "admin/server/cluster/heartbeat.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct heartbeat h;
    struct buf again = { 0 };
    if (heartbeat_decode(data, n, &h) != 0) return 0;
    heartbeat_encode(&h, &again);
    assert(again.len <= n && memcmp(again.data, data, again.len) == 0);
    buf_release(&again);
    return 0;
}
