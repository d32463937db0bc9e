/* Backup files: they are complete or missing, named by local time, and the oldest are removed. */
#include "admin/server/backup/backups.h"

#include "admin/server/backup/backup_series.h"
#include "core/base/err.h"
#include "core/base/limits.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static const atomic_bool go_on = false;

struct fixture {
    char dir[64]; /* a temporary folder */
    uv_loop_t loop;
    struct store *store;
    struct image *image;
    struct stats *stats;
    struct backups *b;
    int64_t now_ms;
    struct buf why;
    int called, last_err;
    bool closed;
};

static int64_t now(void *arg)
{
    return ((struct fixture *)arg)->now_ms;
}

static int setup(void **state)
{
    struct fixture *f = *state = xcalloc(1, sizeof(*f));
    snprintf(f->dir, sizeof(f->dir), "/tmp/admin_backups.XXXXXX");
    assert_non_null(mkdtemp(f->dir));
    assert_int_equal(uv_loop_init(&f->loop), 0);
    f->store = store_new();
    struct api_save_framework_id save = { .id = STR("framework-7") };
    assert_int_equal(store_apply(f->store, &(struct api_op){ .save_framework_id = &save }), 0);
    f->stats = stats_new();
    f->now_ms = 1700000000000; /* 22:13:20 UTC */
    f->image = image_take(f->store, f->now_ms);
    f->last_err = 1;
    setenv("TZ", "UTC-5:30", 1); /* which is 5:30 hours east */
    tzset();
    return 0;
}

static void on_closed(void *arg)
{
    ((struct fixture *)arg)->closed = true;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    if (f->b) backups_close(f->b, on_closed, f);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_true(!f->b || f->closed);
    assert_int_equal(uv_loop_close(&f->loop), 0);
    image_unref(f->image);
    store_free(f->store);
    stats_free(f->stats);
    buf_release(&f->why);
    char command[128];
    snprintf(command, sizeof(command), "rm -rf %s", f->dir);
    assert_int_equal(system(command), 0);
    free(f);
    return 0;
}

static void open_backups(struct fixture *f, uint32_t max_saved)
{
    struct backups_config c = { .loop = &f->loop,
                                .dir = f->dir,
                                .interval_ms = 1000,
                                .max_saved = max_saved,
                                .now_ms = now,
                                .arg = f,
                                .stats = f->stats };
    assert_int_equal(backups_new(&c, &f->b, &f->why), 0);
}

static void on_saved(struct backup_outcome outcome, void *arg)
{
    struct fixture *f = arg;
    f->called++;
    f->last_err = outcome.err;
}

static const char *in(struct fixture *f, const char *name)
{
    static char path[160];
    snprintf(path, sizeof(path), "%s/%s", f->dir, name);
    return path;
}

static void touch(struct fixture *f, const char *name)
{
    FILE *file = fopen(in(f, name), "w");
    assert_non_null(file);
    fclose(file);
}

/* The names in the folder, each followed by a blank. */
static void assert_files(struct fixture *f, const char *expected)
{
    struct arena a = { 0 };
    struct buf all = { 0 };
    struct str *names;
    uint32_t n;
    assert_int_equal(backup_list(f->dir, &names, &n, &a, &f->why), 0);
    for (uint32_t i = 0; i < n; i++) buf_addf(&all, "%s ", names[i].p);
    assert_string_equal(buf_cstr(&all), expected);
    buf_release(&all);
    arena_release(&a);
}

static int64_t stat_of(struct fixture *f, const char *name)
{
    return stat_get(stats_int(f->stats, name));
}

/* ---------------- files ---------------- */

static void test_written_file_is_read(void **state)
{
    struct fixture *f = *state;
    struct store *back;
    struct backup_head head;
    assert_int_equal(backup_write(f->dir, "scheduler-backup-x", f->image, 1, &go_on, &f->why), 0);
    assert_files(f, "scheduler-backup-x ");
    assert_int_equal(backup_read(in(f, "scheduler-backup-x"), &back, &head, &f->why), 0);
    assert_int_equal(head.timestamp_ms, f->now_ms);
    assert_true(store_hash(back) == store_hash(f->store));
    store_free(back);
    /* A backup of the same name is replaced. */
    assert_int_equal(backup_write(f->dir, "scheduler-backup-x", f->image, 1, &go_on, &f->why), 0);
    assert_files(f, "scheduler-backup-x ");
}

static void test_cancelled_write_leaves_nothing(void **state)
{
    struct fixture *f = *state;
    atomic_bool cancel = true;
    assert_int_equal(backup_write(f->dir, "scheduler-backup-x", f->image, 1, &cancel, &f->why), ERR_CLOSED);
    assert_files(f, "");
}

static void test_failed_write_leaves_nothing(void **state)
{
    struct fixture *f = *state;
    /* The rename fails, since a folder that is not empty has the name. */
    assert_int_equal(mkdir(in(f, "scheduler-backup-x"), 0755), 0);
    touch(f, "scheduler-backup-x/inside");
    assert_int_equal(backup_write(f->dir, "scheduler-backup-x", f->image, 1, &go_on, &f->why), ERR_IO);
    assert_files(f, "scheduler-backup-x ");
    assert_true(f->why.len > 0);
    assert_int_equal(backup_write("/nonexistent", "scheduler-backup-x", f->image, 1, &go_on, &f->why), ERR_NOT_FOUND);
}

static void test_a_link_is_not_followed(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(symlink("/dev/full", in(f, "temp_scheduler-backup-x")), 0);
    /* Links are not followed. */
    assert_int_equal(backup_write(f->dir, "scheduler-backup-x", f->image, 1, &go_on, &f->why), ERR_IO);
    assert_files(f, "");
}

static void test_what_cannot_be_read(void **state)
{
    struct fixture *f = *state;
    struct store *s = NULL;
    struct backup_head head;
    assert_int_equal(backup_read(in(f, "none"), &s, &head, &f->why), ERR_NOT_FOUND);
    assert_int_equal(backup_read(f->dir, &s, &head, &f->why), ERR_IO);
    assert_int_equal(mkfifo(in(f, "pipe"), 0600), 0);
    assert_int_equal(backup_read(in(f, "pipe"), &s, &head, &f->why), ERR_IO);
    touch(f, "empty");
    assert_int_equal(backup_read(in(f, "empty"), &s, &head, &f->why), ERR_TRUNCATED);
    assert_null(s);
}

static void test_names(void **state)
{
    (void)state;
    char longest[257];
    memset(longest, 'x', 256);
    longest[256] = 0;
    assert_true(backup_name_valid(STR("scheduler-backup-2023-11-15-03-43")));
    assert_true(backup_name_valid(STR("..x")));
    assert_true(backup_name_valid((struct str){ longest, 255 }));
    assert_false(backup_name_valid((struct str){ longest, 256 }));
    assert_false(backup_name_valid(STR("")));
    assert_false(backup_name_valid(STR(".")));
    assert_false(backup_name_valid(STR("..")));
    assert_false(backup_name_valid(STR("a/b")));
    assert_false(backup_name_valid(STR("/etc/passwd")));
    assert_false(backup_name_valid(STR("a\0b")));
}

static void test_list_has_a_limit(void **state)
{
    struct fixture *f = *state;
    struct arena a = { 0 };
    struct str *names;
    uint32_t n = 0;
    char name[32];
    for (int i = 0; i < LIMIT_BACKUP_NAMES; i++) {
        snprintf(name, sizeof(name), "f%d", i);
        touch(f, name);
    }
    assert_int_equal(backup_list(f->dir, &names, &n, &a, &f->why), 0);
    assert_int_equal(n, LIMIT_BACKUP_NAMES);
    touch(f, "one more");
    assert_int_equal(backup_list(f->dir, &names, &n, &a, &f->why), ERR_TOO_BIG);
    arena_release(&a);
}

static void test_folder(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(backup_folder_open(in(f, "a/b/c"), &f->why), 0);
    assert_int_equal(backup_folder_open(in(f, "a/b/c"), &f->why), 0);
    touch(f, "file");
    assert_int_equal(backup_folder_open(in(f, "file"), &f->why), ERR_IO);
    assert_int_equal(backup_folder_open(in(f, "file/below"), &f->why), ERR_IO);
    assert_int_equal(backup_folder_open("/proc/none", &f->why), ERR_IO);
    assert_int_equal(backup_folder_open("", &f->why), ERR_IO);
    assert_int_equal(backup_folder_open(in(f, "d/"), &f->why), 0);
    char long_path[5000];
    memset(long_path, 'x', sizeof(long_path) - 1);
    long_path[sizeof(long_path) - 1] = 0;
    assert_int_equal(backup_folder_open(long_path, &f->why), ERR_IO);
}

static void test_stale_files_are_removed(void **state)
{
    struct fixture *f = *state;
    touch(f, "temp_scheduler-backup-2020-01-01-00-00");
    touch(f, "temp_scheduler-backup-2020-01-01-00-01");
    touch(f, "temp_other");
    static const struct timespec long_ago[2] = { { 1, 0 }, { 1, 0 } };
    assert_int_equal(utimensat(AT_FDCWD, in(f, "temp_scheduler-backup-2020-01-01-00-00"), long_ago, 0), 0);
    assert_int_equal(utimensat(AT_FDCWD, in(f, "temp_other"), long_ago, 0), 0);
    open_backups(f, 1);
    assert_files(f, "temp_other temp_scheduler-backup-2020-01-01-00-01 ");
}

/* ---------------- in the scheduler ---------------- */

static void test_due_after_the_interval(void **state)
{
    struct fixture *f = *state;
    open_backups(f, 48);
    int64_t created_ms = f->now_ms;
    assert_false(backups_due(f->b, f->now_ms + 1, created_ms));
    f->now_ms += 999;
    assert_false(backups_due(f->b, f->now_ms + 1, created_ms));
    f->now_ms += 1;
    assert_false(backups_due(f->b, 0, created_ms)); /* only after a snapshot */
    assert_true(backups_due(f->b, f->now_ms + 1, created_ms));
    assert_int_equal(backups_save(f->b, f->image, BACKUP_OF_SERIES, on_saved, f), 0);
    assert_false(backups_due(f->b, f->now_ms + 1, created_ms)); /* the interval begins with the attempt */
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_int_equal(f->called, 1);
    assert_int_equal(f->last_err, 0);
    assert_int_equal(stat_of(f, "scheduler_backup_success"), 1);
    assert_int_equal(stat_of(f, "scheduler_backup_failed"), 0);
    assert_files(f, "scheduler-backup-2023-11-15-03-43 ");
}

static void test_one_after_the_other(void **state)
{
    struct fixture *f = *state;
    open_backups(f, 2);
    for (int i = 0; i < LIMIT_BACKUP_QUEUE; i++)
        assert_int_equal(backups_save(f->b, f->image, BACKUP_OF_SERIES, on_saved, f), 0);
    assert_int_equal(backups_save(f->b, f->image, BACKUP_OF_SERIES, on_saved, f), ERR_FULL);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_int_equal(f->called, LIMIT_BACKUP_QUEUE);
    assert_files(f, "scheduler-backup-2023-11-15-03-43 ");
    for (int minutes = 1; minutes < 4; minutes++) {
        f->now_ms += 60000;
        assert_int_equal(backups_save(f->b, f->image, BACKUP_OF_SERIES, NULL, NULL), 0);
        uv_run(&f->loop, UV_RUN_DEFAULT);
    }
    assert_files(f, "scheduler-backup-2023-11-15-03-45 scheduler-backup-2023-11-15-03-46 ");
}

static void test_a_failure_is_counted(void **state)
{
    struct fixture *f = *state;
    open_backups(f, 1);
    assert_int_equal(rmdir(f->dir), 0);
    assert_int_equal(backups_save(f->b, f->image, BACKUP_OF_SERIES, on_saved, f), 0);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_int_equal(f->last_err, ERR_NOT_FOUND);
    assert_string_equal(backups_health(f->b).failure, "No such file or directory");
    assert_int_equal(mkdir(f->dir, 0700), 0);
    assert_int_equal(stat_of(f, "scheduler_backup_failed"), 1);
    f->now_ms += 60000;
    assert_int_equal(backups_save(f->b, f->image, BACKUP_OF_SERIES, on_saved, f), 0);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_int_equal(f->last_err, 0);
    assert_int_equal(stat_of(f, "scheduler_backup_success"), 1);
    assert_null(backups_health(f->b).failure);
}

#define HOUR_MS ((int64_t)3600000)

static void save_after(struct fixture *f, int64_t ms, enum backup_purpose purpose)
{
    f->now_ms += ms;
    struct image *image = image_take(f->store, f->now_ms);
    assert_int_equal(backups_save(f->b, image, purpose, on_saved, f), 0);
    image_unref(image);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_int_equal(f->last_err, 0);
}

static void test_pruned_in_the_order_of_writing(void **state)
{
    struct fixture *f = *state;
    open_backups(f, 2);
    for (int i = 0; i < 4; i++) {
        save_after(f, -24 * HOUR_MS, BACKUP_OF_SERIES);
        backups_close(f->b, on_closed, f);
        open_backups(f, 2);
    }
    assert_files(f, "scheduler-backup-2023-11-11-03-43 scheduler-backup-2023-11-12-03-43 ");
}

static void test_a_repeated_hour_replaces_nothing(void **state)
{
    struct fixture *f = *state;
    open_backups(f, 2);
    save_after(f, 0, BACKUP_OF_SERIES);
    setenv("TZ", "UTC-4:30", 1);
    tzset();
    save_after(f, HOUR_MS, BACKUP_OF_SERIES);
    assert_files(f, "scheduler-backup-2023-11-15-03-43 scheduler-backup-2023-11-15-03-44 ");
}

static void test_other_files_stay_and_stop_nothing(void **state)
{
    struct fixture *f = *state;
    touch(f, "scheduler-backup-2020-01-01-00-00.md5");
    touch(f, "scheduler-backup-2099-01-01-00-00"); /* an empty backup must not push out a good one */
    assert_int_equal(mkdir(in(f, "scheduler-backup-2023-11-15-03-43"), 0755), 0);
    assert_int_equal(mkfifo(in(f, "scheduler-backup-2023-11-15-03-44"), 0600), 0);
    assert_int_equal(mkfifo(in(f, "temp_scheduler-backup-2023-11-15-03-45"), 0600), 0);
    open_backups(f, 1);
    assert_true(backups_due(f->b, f->now_ms, 1));
    save_after(f, 0, BACKUP_OF_SERIES);
    assert_files(f, "scheduler-backup-2020-01-01-00-00.md5 scheduler-backup-2023-11-15-03-43 "
                    "scheduler-backup-2023-11-15-03-44 scheduler-backup-2023-11-15-03-46 "
                    "temp_scheduler-backup-2023-11-15-03-45 ");
}

static void test_a_retried_restore_has_one_copy(void **state)
{
    struct fixture *f = *state;
    open_backups(f, 1);
    save_after(f, 0, BACKUP_BEFORE_RESTORE);
    save_after(f, HOUR_MS, BACKUP_BEFORE_RESTORE);
    save_after(f, HOUR_MS, BACKUP_OF_SERIES);
    assert_files(f, "before-restore-2023-11-15-03-43 scheduler-backup-2023-11-15-05-43 ");
}

static bool has_file(struct fixture *f, const char *name)
{
    return access(in(f, name), F_OK) == 0;
}

static void test_only_the_newest_stays_uncompressed(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(backup_write(f->dir, "scheduler-backup-2023-11-15-03-43", f->image, 1, &go_on, &f->why), 0);
    open_backups(f, 3);
    for (int i = 0; i < 2; i++) save_after(f, HOUR_MS, BACKUP_OF_SERIES);
    assert_files(f, "scheduler-backup-2023-11-15-03-43 scheduler-backup-2023-11-15-04-43 "
                    "scheduler-backup-2023-11-15-05-43 ");
    assert_true(has_file(f, "scheduler-backup-2023-11-15-03-43")); /* as an earlier release has left it */
    assert_false(has_file(f, "scheduler-backup-2023-11-15-04-43"));
    assert_true(has_file(f, "scheduler-backup-2023-11-15-05-43"));

    struct store *back;
    struct backup_head head;
    assert_int_equal(backup_read(in(f, "scheduler-backup-2023-11-15-04-43.zst"), &back, &head, &f->why), 0);
    assert_int_equal(head.timestamp_ms, f->now_ms - HOUR_MS);
    assert_true(store_hash(back) == store_hash(f->store));
    store_free(back);
}

static void test_a_damaged_compressed_backup_is_found(void **state)
{
    struct fixture *f = *state;
    open_backups(f, 1);
    save_after(f, 0, BACKUP_OF_SERIES);
    int fd = open(in(f, "scheduler-backup-2023-11-15-03-43.zst"), O_RDWR);
    uint8_t good[4096];
    ssize_t n = read(fd, good, sizeof(good));
    assert_false(backup_is_corrupt(fd, &go_on));

    assert_int_equal(pwrite(fd, &(uint8_t){ good[n - 1] ^ 1 }, 1, n - 1), 1);
    assert_true(backup_is_corrupt(fd, &go_on));
    while (n--) {
        assert_int_equal(ftruncate(fd, n), 0);
        assert_true(backup_is_corrupt(fd, &go_on));
    }
    close(fd);
}

/* The name of the corrupt one of three files, or "". */
static const char *scrub_all(struct fixture *f)
{
    static struct backup_scrub last;
    for (int i = 0; i < 3; i++) backup_series_scrub(f->dir, &last, &go_on);
    return last.is_corrupt ? last.name : "";
}

static void test_every_backup_is_read_back(void **state)
{
    struct fixture *f = *state;
    open_backups(f, 48);
    assert_int_equal(backup_write(f->dir, "scheduler-backup-2023-11-15-04-43", f->image, 1, &go_on, &f->why), 0);
    save_after(f, 2 * HOUR_MS, BACKUP_OF_SERIES);
    assert_string_equal(scrub_all(f), "");

    /* Each byte of the oldest one is damaged in turn. */
    const char *name = "scheduler-backup-2023-11-15-04-43";
    int fd = open(in(f, name), O_RDWR);
    uint8_t good[4096];
    ssize_t n = read(fd, good, sizeof(good));
    assert_in_range(n, BACKUP_HEAD_BYTES, sizeof(good) - 1);
    for (ssize_t at = 0; at < n; at++) {
        assert_int_equal(pwrite(fd, &(uint8_t){ good[at] ^ 1 }, 1, at), 1);
        assert_string_equal(scrub_all(f), name);
        assert_int_equal(pwrite(fd, &good[at], 1, at), 1);
    }
    assert_int_equal(ftruncate(fd, 0), 0);
    assert_string_equal(scrub_all(f), name);

    /* A file of Aurora has neither the rank nor the checksum. */
    enum { RANK_BYTES = BACKUP_HEAD_BYTES / 2 };
    assert_true(pwrite(fd, good + RANK_BYTES, (size_t)n - RANK_BYTES - BACKUP_TAIL_BYTES, 0) > 0);
    assert_string_equal(scrub_all(f), "");
    close(fd);
}

static void test_overdue(void **state)
{
    struct fixture *f = *state;
    open_backups(f, 1);
    assert_false(backups_health(f->b).is_overdue);
    backups_expect_within(f->b, HOUR_MS);
    f->now_ms += 2 * HOUR_MS;
    assert_false(backups_health(f->b).is_overdue);
    backups_expect_within(f->b, 1);
    uv_sleep(20);
    uv_update_time(&f->loop);
    assert_true(backups_health(f->b).is_overdue);
}

static void test_closing_ends_what_waits(void **state)
{
    struct fixture *f = *state;
    open_backups(f, 48);
    for (int i = 0; i < 3; i++) assert_int_equal(backups_save(f->b, f->image, BACKUP_OF_SERIES, on_saved, f), 0);
    struct backups *b = f->b;
    f->b = NULL;
    backups_close(b, on_closed, f);
    assert_int_equal(f->called, 2);
    assert_int_equal(f->last_err, ERR_CLOSED);
    assert_false(f->closed);
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_true(f->closed);
    assert_int_equal(f->called, 3);
}

static void test_a_folder_that_is_none(void **state)
{
    struct fixture *f = *state;
    touch(f, "file");
    struct backups_config c = { .loop = &f->loop,
                                .dir = in(f, "file"),
                                .interval_ms = 1000,
                                .max_saved = 1,
                                .now_ms = now,
                                .arg = f,
                                .stats = f->stats };
    assert_int_equal(backups_new(&c, &f->b, &f->why), ERR_IO);
    assert_non_null(strstr(buf_cstr(&f->why), "flag -backup_dir: /tmp/admin_backups."));
    assert_non_null(strstr(buf_cstr(&f->why), "/file cannot be used: "));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_written_file_is_read),
        TEST(test_cancelled_write_leaves_nothing),
        TEST(test_failed_write_leaves_nothing),
        TEST(test_a_link_is_not_followed),
        TEST(test_what_cannot_be_read),
        TEST(test_names),
        TEST(test_list_has_a_limit),
        TEST(test_folder),
        TEST(test_stale_files_are_removed),
        TEST(test_due_after_the_interval),
        TEST(test_one_after_the_other),
        TEST(test_a_failure_is_counted),
        TEST(test_pruned_in_the_order_of_writing),
        TEST(test_a_repeated_hour_replaces_nothing),
        TEST(test_other_files_stay_and_stop_nothing),
        TEST(test_a_retried_restore_has_one_copy),
        TEST(test_only_the_newest_stays_uncompressed),
        TEST(test_a_damaged_compressed_backup_is_found),
        TEST(test_every_backup_is_read_back),
        TEST(test_overdue),
        TEST(test_closing_ends_what_waits),
        TEST(test_a_folder_that_is_none),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
