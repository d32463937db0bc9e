/* A peer's report, an entry of the log and the stored form: each is rejected, or has a valid membership. */
#include "log/membership_wire.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void check_round_trip(const struct membership *m)
{
    struct membership again;
    struct buf b = { 0 };
    struct replica_role role;
    assert(membership_is_valid(m));
    membership_stored_encode(m, (struct replica_role){ .voter = 1 }, &b);
    assert(membership_stored_decode(b.data, b.len, &again, &role) == 0);
    assert(again.n == m->n && !membership_supersedes(&again, m) && !membership_supersedes(m, &again));
    buf_release(&b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct membership m;
    struct replica_report report;
    struct replica_role role;
    if (report_decode(data, n, &report, &m) == 0) check_round_trip(&m);
    if (membership_entry_decode(data, n, &m) == 0) check_round_trip(&m);
    if (membership_stored_decode(data, n, &m, &role) == 0) check_round_trip(&m);
    return 0;
}
