/* What `log new-group` keeps of a directory. A log is written as a string with one character per position:
 *
 *   L  a learned transaction       1, 2  an accepted transaction of that ballot      n  a learned no-op
 *   .  a hole                      p     only a promise                              x  a learned append of garbage
 *   [-] the frames of a snapshot                                                     T  a learned truncation to the [
 *
 * The transaction at position p has the timestamp 1000 + p. */
#include "admin/tools/salvage.h"

#include "core/base/err.h"
#include "core/thrift/thrift.h"
#include "log/entry/entry.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { BALLOT = 2, SNAPSHOT_MS = 500, POSITIONS_MAX = 1000 };

struct fixture {
    char directory[40];
    struct storage *storage;
    struct salvage plan;
    struct buf why;
};

static void encode_transaction(uint64_t position, struct buf *out)
{
    struct api_job_update_event event = { .has_timestamp_ms = true, .timestamp_ms = 1000 + (int64_t)position };
    struct api_op op = { .save_job_update_event = &(struct api_save_job_update_event){ .event = &event } };
    struct entry_transaction t = { 0 };
    entry_transaction_begin(&t);
    assert_int_equal(entry_transaction_op(&t, &op), 0);
    entry_transaction_end(&t);
    *out = t.bytes;
}

/* The snapshot takes three records: the header and two chunks. */
static void encode_snapshot_frame(size_t index, struct buf *out)
{
    struct api_log_entry e = { .snapshot = &(struct api_snapshot){ .has_timestamp = true, .timestamp = SNAPSHOT_MS } };
    struct buf entry = { 0 };
    struct entry_frames frames;
    assert_int_equal(tbinary_write(&entry, &api_log_entry_desc, &e), 0);
    entry_frames_init(&frames, entry.data, entry.len, entry.len - 1);
    assert_int_equal(frames.records, 3);
    entry_frames_record(&frames, index, out);
    buf_release(&entry);
}

static struct action record_of(const char *log, uint64_t position, struct buf *bytes)
{
    char c = log[position];
    bool accepted = c == '1' || c == '2';
    uint64_t snapshot = strcspn(log, "[");
    if (c == 'p') return (struct action){ .position = position, .promised = BALLOT };

    if (c == 'L' || accepted) encode_transaction(position, bytes);
    if (c == '[' || c == '-' || c == ']') encode_snapshot_frame(position - snapshot, bytes);
    if (c == 'x') buf_adds(bytes, "garbage");
    return (struct action){ .position = position,
                            .promised = BALLOT,
                            .performed = c == '2' ? 2 : 1,
                            .has_performed = true,
                            .has_learned = !accepted,
                            .learned = !accepted,
                            .type = c == 'n'   ? ACTION_NOP
                                    : c == 'T' ? ACTION_TRUNCATE
                                               : ACTION_APPEND,
                            .to = c == 'T' ? snapshot : 0,
                            .bytes = bytes->data,
                            .n = bytes->len };
}

/* Writes the log into a new directory, and returns the result of its survey. */
static int survey(struct fixture *f, const char *log)
{
    struct storage_metadata m = { .status = REPLICA_VOTING, .promised = BALLOT, .quorum = 2, .id = 7 };
    *f = (struct fixture){ .directory = "/tmp/salvage.XXXXXX" };
    assert_non_null(mkdtemp(f->directory));
    assert_int_equal(storage_open(f->directory, 0, &f->storage, NULL), 0);
    assert_int_equal(storage_write(f->storage, &(struct storage_batch){ .metadata = &m }), 0);
    for (uint64_t position = 0; log[position]; position++) {
        if (log[position] == '.') continue;
        struct buf bytes = { 0 };
        struct action a = record_of(log, position, &bytes);
        assert_int_equal(storage_write(f->storage, &(struct storage_batch){ .actions = &a, .n = 1 }), 0);
        buf_release(&bytes);
    }
    return salvage_survey(f->storage, &f->plan, &f->why);
}

static void finish(struct fixture *f)
{
    char command[80];
    storage_close(f->storage);
    salvage_release(&f->plan);
    buf_release(&f->why);
    (void)snprintf(command, sizeof(command), "rm -rf %s", f->directory);
    assert_int_equal(system(command), 0);
}

/* A: an append. ?: not learned. */
static bool draw_record(const struct action *a, void *arg)
{
    static const char letters[] = {
        [ACTION_NONE] = 'p', [ACTION_NOP] = 'n', [ACTION_APPEND] = 'A', [ACTION_TRUNCATE] = 'T'
    };
    char *picture = arg;
    picture[a->position] = (char)(a->learned ? letters[a->type] : '?');
    return true;
}

/* Applies the plan, and compares the directory with `expected` after opening it again. */
static void assert_result(struct fixture *f, const char *expected)
{
    char picture[POSITIONS_MAX + 1] = "";
    memset(picture, '.', strlen(expected));
    assert_int_equal(salvage_apply(f->storage, &f->plan, BALLOT), 0);
    storage_close(f->storage);
    assert_int_equal(storage_open(f->directory, 0, &f->storage, NULL), 0);
    assert_int_equal(storage_each(f->storage, f->plan.begin, POSITIONS_MAX - 1, draw_record, picture), 0);
    assert_string_equal(picture, expected);
}

static void test_what_is_kept(void **state)
{
    static const char
        *const cases[]
                    [2] = {
                        { "nLLL", "nAAA" },
                        { "nLL11", "nAAAA" },
                        { "nL1L1", "nAAAA" },   /* a learned record with the run's ballot continues it */
                        { "nL2L", "nAAn" },     /* one with another ballot may follow from another value */
                        { "nL112L", "nAAAnn" }, /* a second ballot */
                        { "nL.LL", "nAnnn" },
                        { "nL1.1", "nAAnn" },
                        { "nLpL", "nAnn" },
                        { "nLxL", "nAnn" },
                        { "nL[-]LT1", "..AAAATA" },
                        { "..[-]L.LTL", "..AAAAnnTn" }, /* without its truncation the log would begin with a hole */
                        { "nL[.]L", "nAAnnn" },         /* the entries before an incomplete snapshot are still there */
                    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct fixture f;
        assert_int_equal(survey(&f, cases[i][0]), 0);
        assert_result(&f, cases[i][1]);

        /* A retry keeps the same entries. */
        uint64_t entries = f.plan.kept_entries;
        salvage_release(&f.plan);
        assert_int_equal(salvage_survey(f.storage, &f.plan, &f.why), 0);
        assert_int_equal(f.plan.kept_entries, entries);
        assert_result(&f, cases[i][1]);
        finish(&f);
    }
}

static void test_no_state_can_be_built(void **state)
{
    static const char *const cases[][2] = {
        { "", "first entry" },
        { ".LL", "first entry" },
        { "n.LL", "first entry" },
        { "nL[.]LT", "at position 2, is incomplete from position 3" },
        { "nL[-.LT", "at position 2, is incomplete from position 4" },
    };
    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct fixture f;
        assert_int_equal(survey(&f, cases[i][0]), ERR_INVALID);
        assert_non_null(strstr(buf_cstr(&f.why), cases[i][1]));
        finish(&f);
    }
}

static void test_the_report(void **state)
{
    struct fixture f;
    (void)state;
    assert_int_equal(survey(&f, "nLL11.Ln2"), 0);
    assert_int_equal(f.plan.learned_below, 3);
    assert_int_equal(f.plan.keep_below, 5);
    assert_int_equal(f.plan.end, 8);
    assert_int_equal(f.plan.dropped_records, 2);
    assert_int_equal(f.plan.kept_ms, 1004);
    assert_int_equal(f.plan.dropped_ms, 1008);
    finish(&f);

    assert_int_equal(survey(&f, "..[-]T"), 0);
    assert_int_equal(f.plan.begin, 2);
    assert_int_equal(f.plan.kept_ms, SNAPSHOT_MS);
    assert_int_equal(f.plan.dropped_ms, 0);
    finish(&f);
}

static void test_a_hole_of_several_batches(void **state)
{
    char log[POSITIONS_MAX + 1] = "", expected[POSITIONS_MAX + 1] = "";
    struct fixture f;
    (void)state;
    memset(log, '.', POSITIONS_MAX);
    memset(expected, 'n', POSITIONS_MAX);
    log[0] = log[POSITIONS_MAX - 1] = 'L';
    expected[0] = 'A';
    assert_int_equal(survey(&f, log), 0);
    assert_result(&f, expected);
    finish(&f);
}

static void dropped_records_stay_in_a_copy(void **state)
{
    (void)state;
    struct fixture f;
    struct buf copy = { 0 };
    char picture[POSITIONS_MAX + 1] = "";
    assert_int_equal(survey(&f, "LLpL"), 0);
    assert_int_equal(salvage_keep_copy("/nonexistent", &f.plan, &copy, &f.why), ERR_IO);
    assert_int_equal(salvage_keep_copy(f.directory, &f.plan, &copy, &f.why), 0);
    assert_int_equal(salvage_apply(f.storage, &f.plan, BALLOT), 0);

    storage_close(f.storage);
    assert_int_equal(storage_open_read_only(buf_cstr(&copy), &f.storage, NULL), 0);
    assert_int_equal(storage_each(f.storage, 0, UINT64_MAX, draw_record, picture), 0);
    assert_string_equal(picture, "AA?A");
    buf_release(&copy);
    finish(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(dropped_records_stay_in_a_copy), cmocka_unit_test(test_what_is_kept),
        cmocka_unit_test(test_no_state_can_be_built),     cmocka_unit_test(test_the_report),
        cmocka_unit_test(test_a_hole_of_several_batches),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
