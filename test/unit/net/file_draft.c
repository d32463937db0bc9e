/* A file is replaced whole or not at all, and no draft is left behind. */
#include "net/file_draft.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

enum { NOBODY = 65534 };

static char directory[32];

static int replace(const char *text, enum durability durability)
{
    char pattern[] = "file.XXXXXX";
    struct file_draft d = file_draft_create(pattern);
    file_draft_add(&d, text, strlen(text));
    return file_draft_publish(&d, "file", durability);
}

static int enter_directory(void **state)
{
    (void)state;
    (void)snprintf(directory, sizeof(directory), "/tmp/aurora-draft-XXXXXX");
    return !mkdtemp(directory) || chdir(directory) != 0 || replace("old", DURABLE_NOTHING) != 0;
}

/* Fails if a draft is left. */
static int remove_directory(void **state)
{
    (void)state;
    return unlink("file") != 0 || rmdir(directory) != 0;
}

static void expect_file(const char *text, mode_t mode)
{
    char found[16] = "";
    struct stat st = { 0 };
    int fd = open("file", O_RDONLY);
    assert_true(fd >= 0 && read(fd, found, sizeof(found) - 1) >= 0 && fstat(fd, &st) == 0);
    close(fd);
    assert_string_equal(found, text);
    assert_int_equal(st.st_mode & 0777, mode);
}

static void each_durability_replaces_the_file(void **state)
{
    (void)state;
    const char *texts[] = { "nothing", "content", "name", "if possible" };
    for (enum durability d = DURABLE_NOTHING; d <= DURABLE_NAME_IF_POSSIBLE; d++) {
        assert_int_equal(replace(texts[d], d), 0);
        expect_file(texts[d], 0600);
    }
}

static void a_named_draft_has_its_mode_and_can_be_discarded(void **state)
{
    (void)state;
    umask(022);
    struct file_draft first = file_draft_open("new", O_EXCL, 0666), second = file_draft_open("new", O_EXCL, 0666);
    file_draft_add(&first, "first", 5);
    assert_int_equal(file_draft_publish(&second, "file", DURABLE_NAME), EEXIST);
    assert_int_equal(file_draft_publish(&first, "file", DURABLE_NAME), 0);

    struct file_draft third = file_draft_open("new", O_TRUNC, 0600);
    file_draft_add(&third, "third", 5);
    file_draft_discard(&third);
    expect_file("first", 0644);
}

static void a_failure_keeps_the_old_file(void **state)
{
    (void)state;
    struct rlimit before;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    (void)signal(SIGXFSZ, SIG_IGN);
    (void)setrlimit(RLIMIT_FSIZE, &(struct rlimit){ 4, before.rlim_max });
    int error = replace("too long", DURABLE_NAME);
    (void)setrlimit(RLIMIT_FSIZE, &before);
    assert_int_equal(error, EFBIG);

    struct file_draft d = file_draft_open("new", O_TRUNC, 0600);
    assert_int_equal(file_draft_publish(&d, "missing/file", DURABLE_NAME), ENOENT);
    expect_file("old", 0600);
}

static void a_drop_box_needs_the_lenient_durability(void **state)
{
    (void)state;
    uid_t own = geteuid();
    assert_int_equal(chmod(".", 0333), 0);
    assert_int_equal(seteuid(own ? own : NOBODY), 0);
    int strict = replace("strict", DURABLE_NAME), lenient = replace("lenient", DURABLE_NAME_IF_POSSIBLE);
    assert_int_equal(seteuid(own), 0);
    assert_int_equal(strict, EACCES);
    assert_int_equal(lenient, 0);
    expect_file("lenient", 0600);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, enter_directory, remove_directory)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_durability_replaces_the_file),
        TEST(a_named_draft_has_its_mode_and_can_be_discarded),
        TEST(a_failure_keeps_the_old_file),
        TEST(a_drop_box_needs_the_lenient_durability),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
