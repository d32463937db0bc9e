/* Memberships, their encodings, and the file that stores one. */
#include "log/paxos/membership.h"

#include "core/base/err.h"
#include "core/base/group_features.h"
#include "log/disk/membership_file.h"
#include "log/entry/entry.h"
#include "log/membership_wire.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

enum { REPLICAS = 6, COPY_BYTES = 8192 };

/* The voters are the bits of `set`. */
static struct membership with_voters(unsigned set, unsigned size, uint64_t epoch)
{
    struct membership m = { .log = 1, .epoch = epoch, .size = size, .quorums = 1U << (size / 2 + 1) };
    for (uint32_t i = 0; i < REPLICAS && m.n < size; i++)
        if (set >> i & 1) membership_fill_place(&m, &(struct voter){ .id = i + 1 });
    return m;
}

static unsigned count_voters(const struct membership *m, unsigned set)
{
    unsigned n = 0;
    for (unsigned i = 0; i < REPLICAS; i++) n += set >> i & 1 && membership_find(m, i + 1);
    return n;
}

static bool have_disjoint_quorums(const struct membership *a, const struct membership *b)
{
    for (unsigned set = 0; set < 1U << REPLICAS; set++)
        if (count_voters(a, set) >= membership_quorum(a) && count_voters(b, ~set) >= membership_quorum(b)) return true;
    return false;
}

static void no_successor_has_a_disjoint_quorum(void **state)
{
    (void)state;
    unsigned allowed = 0;
    for (unsigned code = 0; code < (REPLICAS * REPLICAS) << 2 * REPLICAS; code++) {
        unsigned sizes = code >> 2 * REPLICAS;
        struct membership a = with_voters(code, 1 + sizes % REPLICAS, 1);
        struct membership b = with_voters(code >> REPLICAS, 1 + sizes / REPLICAS, 2);
        if (!membership_is_valid(&a) || !membership_may_follow(&a, &b)) continue;
        assert_false(have_disjoint_quorums(&a, &b));
        allowed++;
    }
    assert_true(allowed > 1000);
}

static void founders_agree_on_the_identity(void **state)
{
    (void)state;
    struct membership m[3];
    static const uint32_t ids[3][3] = { { 1, 2, 3 }, { 3, 1, 2 }, { 1, 2, 4 } };
    for (int i = 0; i < 3; i++) {
        membership_init(&m[i], 2, 0);
        membership_found(&m[i], ids[i], 3);
    }
    assert_int_equal(m[0].log, m[1].log);
    assert_int_not_equal(m[0].log, m[2].log);
}

static void an_open_membership_is_later_than_the_closed_one_of_its_epoch(void **state)
{
    (void)state;
    struct membership closed = with_voters(7, 3, 1), open = closed, next = with_voters(7, 3, 2), foreign = next;
    open.open = true;
    foreign.log++;
    assert_true(membership_supersedes(&open, &closed) && membership_supersedes(&next, &open));
    assert_false(membership_supersedes(&closed, &open) || membership_supersedes(&closed, &closed));
    assert_false(membership_supersedes(&foreign, &closed));
    assert_true(membership_counts(&open, 0) && membership_counts(&open, 9));
    assert_false(membership_counts(&closed, 0) || membership_counts(&closed, 9));
}

static void the_oldest_voter_decides_the_features(void **state)
{
    (void)state;
    struct membership m = with_voters(7, 3, 1);
    m.voters[0].features = m.voters[1].features = GROUP_FEATURES_OWN + 1;
    assert_int_equal(membership_features(&m), GROUP_FEATURES_NONE);
    m.voters[2].features = GROUP_FEATURES_OWN + 1;
    assert_int_equal(membership_features(&m), GROUP_FEATURES_OWN);
    m.open = true;
    assert_int_equal(membership_features(&m), GROUP_FEATURES_NONE);
}

/* ---- encodings ---- */

static struct membership largest(void)
{
    struct membership m;
    membership_init(&m, LIMIT_LOG_QUORUM, UINT32_MAX);
    membership_begin_epoch(&m);
    m.log = UINT64_MAX;
    for (uint32_t i = 1; i <= MEMBERSHIP_PLACES_MAX; i++) {
        struct voter v = { .id = i, .features = UINT32_MAX, .site = i };
        memset(v.name, 'x', sizeof(v.name) - 1);
        membership_fill_place(&m, &v);
    }
    return m;
}

static void the_entry_is_an_empty_transaction_of_aurora(void **state)
{
    (void)state;
    struct membership m = largest(), read;
    struct buf bytes = { 0 }, why = { 0 };
    struct entry_reader reader = { 0 };
    struct arena a = { 0 };
    const struct api_log_entry *entry = NULL;
    membership_entry_encode(&m, &bytes);
    assert_int_equal(entry_reader_feed(&reader, bytes.data, bytes.len, &a, &entry, &why), 0);
    assert_true(entry->transaction->has_ops);
    assert_int_equal(entry->transaction->n_ops, 0);
    assert_int_equal(entry->transaction->schema_version, 1);

    assert_int_equal(membership_entry_decode(bytes.data, bytes.len, &read), 0);
    assert_memory_equal(read.voters, m.voters, sizeof(m.voters));
    assert_true(read.log == m.log && read.epoch == 1 && read.changes == m.changes && read.size == m.size);

    struct entry_transaction ordinary = { 0 };
    entry_transaction_begin(&ordinary);
    entry_transaction_end(&ordinary);
    assert_int_equal(membership_entry_decode(ordinary.bytes.data, ordinary.bytes.len, &read), ERR_NOT_FOUND);
    buf_release(&ordinary.bytes);
    entry_reader_release(&reader);
    arena_release(&a);
    buf_release(&bytes);
}

static void a_name_cannot_forge_a_log_line(void **state)
{
    (void)state;
    struct membership m = with_voters(7, 3, 1);
    struct replica_report r = { .stamp.process = 1, .self = { .id = 1, .name = "a\"\nb" } };
    struct buf bytes = { 0 };
    report_encode(&r, &m, &bytes);
    assert_int_equal(report_decode(bytes.data, bytes.len, &r, &m), ERR_MALFORMED);
    buf_release(&bytes);
}

/* ---- the file ---- */

static void overwrite_copy(const char *directory, int copy)
{
    char path[80];
    snprintf(path, sizeof(path), "%s/membership", directory);
    int fd = open(path, O_WRONLY);
    assert_true(fd >= 0);
    assert_int_equal(pwrite(fd, "broken", 6, (off_t)copy * COPY_BYTES + 30), 6);
    close(fd);
}

static void assert_file(const char *directory, const struct storage_metadata *m, struct str expected,
                        enum membership_fit fit)
{
    struct buf read = { 0 };
    enum membership_fit found;
    assert_int_equal(membership_file_read(directory, m, &read, &found), 0);
    assert_int_equal(read.len, expected.n);
    assert_memory_equal(read.data, expected.p, expected.n);
    assert_int_equal(found, fit);
    buf_release(&read);
}

static void the_file_survives_one_bad_copy_and_notices_other_writers(void **state)
{
    (void)state;
    char directory[] = "/tmp/log_membership.XXXXXX", command[80];
    struct membership m = largest();
    struct storage_metadata metadata = {
        .status = REPLICA_VOTING, .quorum = 2, .id = 1, .seen = { 1, 2 }, .n_seen = 2
    };
    struct buf bytes = { 0 }, read = { 0 };
    struct storage *s = NULL;
    assert_non_null(mkdtemp(directory));
    membership_stored_encode(&m, (struct replica_role){ .voter = 1 }, &bytes);
    struct storage_batch b = { .metadata = &metadata, .membership = { (char *)bytes.data, (uint32_t)bytes.len } };

    /* Each process writes the file once, which repairs it. */
    for (int copy = 0; copy < 2; copy++) {
        assert_int_equal(storage_open(directory, 0, &s, NULL), 0);
        assert_int_equal(storage_write(s, &b), 0);
        storage_close(s);
        overwrite_copy(directory, copy);
        assert_file(directory, &metadata, b.membership, MEMBERSHIP_FITS);
    }

    struct storage_metadata reordered = metadata, replaced = metadata;
    reordered.seen[0] = 2;
    reordered.seen[1] = 1;
    replaced.seen[1] = 3;
    assert_file(directory, &reordered, b.membership, MEMBERSHIP_FITS);
    assert_file(directory, &replaced, b.membership, MEMBERSHIP_CONTRADICTS);

    /* Like an older release, this process writes the metadata and not the file. */
    assert_int_equal(storage_open(directory, 0, &s, NULL), 0);
    assert_int_equal(storage_write(s, &(struct storage_batch){ .metadata = &replaced }), 0);
    storage_close(s);
    assert_file(directory, &replaced, b.membership, MEMBERSHIP_OUTDATED);

    overwrite_copy(directory, 0);
    assert_int_equal(membership_file_read(directory, &metadata, &read, &(enum membership_fit){ 0 }), ERR_CORRUPT);
    buf_release(&bytes);
    snprintf(command, sizeof(command), "rm -rf %s", directory);
    assert_int_equal(system(command), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_successor_has_a_disjoint_quorum),
        cmocka_unit_test(founders_agree_on_the_identity),
        cmocka_unit_test(an_open_membership_is_later_than_the_closed_one_of_its_epoch),
        cmocka_unit_test(the_oldest_voter_decides_the_features),
        cmocka_unit_test(the_entry_is_an_empty_transaction_of_aurora),
        cmocka_unit_test(a_name_cannot_forge_a_log_line),
        cmocka_unit_test(the_file_survives_one_bad_copy_and_notices_other_writers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
