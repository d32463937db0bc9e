/* The file, the ledger and the text of notifications, on virtual time. Their delivery:
 * test/e2e/test_notifications.py. */
#include "admin/api/events/notify_message.h"
#include "admin/server/config/notify_file.h"
#include "core/base/err.h"
#include "core/base/limits.h"
#include "test/lib/sched_rig.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

static struct {
    struct rig rig;
    struct notify_ledger ledger;
    struct arena arena;
    int64_t now_ms;
    enum notify_format format;
    bool is_down;     /* the receiver */
    const char *text; /* of the last message */
} f;

static int set_up(void **state)
{
    (void)state;
    memset(&f, 0, sizeof(f));
    rig_init(&f.rig, NULL);
    problems_note_examined(f.rig.s, SUBJECT_JOB);
    problems_note_examined(f.rig.s, SUBJECT_AGENT);
    f.now_ms = f.rig.now_ms;
    f.ledger.after_ms = 60000;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    notify_ledger_release(&f.ledger);
    arena_release(&f.arena);
    rig_release(&f.rig);
    return 0;
}

static void deliver(void)
{
    struct buf body = { 0 };
    const char *where, *why;
    notify_write_news(&(struct notify_sender){ STR("west"), STR("http://s:1"), f.format }, &f.ledger, &body);
    const struct node *root = node_parse(arena_str(&f.arena, str_c(buf_cstr(&body))), &f.arena, &where, &why);
    assert_non_null(root);
    if (f.format == NOTIFY_JSON) assert_in_range(node_count(node_member(root, "began")), 0, LIMIT_NOTIFY_FACTS);
    f.text = node_member(root, f.format == NOTIFY_DISCORD ? "content" : "text")->string.p;
    notify_ledger_note_delivery(&f.ledger);
    buf_release(&body);
}

/* Returns the number of messages in this time. */
static int pass(int secs)
{
    int n = 0;
    for (int i = 0; i < secs; i++, f.now_ms += 1000) {
        struct cursor walk = { 0 };
        problems_walk(f.rig.s, &walk);
        for (const struct problem *p; (p = problems_next(&walk));) notify_ledger_watch(&f.ledger, p, f.now_ms);
        (void)notify_ledger_review(&f.ledger, f.rig.s, f.now_ms);
        if (f.is_down || !notify_ledger_is_due(&f.ledger, f.now_ms)) continue;
        deliver();
        n++;
    }
    return n;
}

static void set_crashing(const char *reason)
{
    problem_set(f.rig.s, PROBLEM_JOB_CRASHING, STR("a/b/c"), 0, str_c(reason));
}

#define BEGAN "Problem in west: Service keeps crashing: a/b/c. Why. http://s:1/scheduler/a/b/c"
#define ENDED "Resolved in west: Service keeps crashing: a/b/c. http://s:1/scheduler/a/b/c"

static void test_a_short_problem_is_not_told(void **state)
{
    (void)state;
    set_crashing("Why.");
    assert_int_equal(pass(60), 0);
    set_crashing(NULL);
    assert_int_equal(pass(600), 0);
    assert_null(f.ledger.entries.first);
}

static void test_a_flapping_problem_is_told_once(void **state)
{
    (void)state;
    int n = 0;
    for (int i = 0; i < 50; i++) {
        set_crashing("Why.");
        n += pass(10);
        set_crashing(NULL);
        n += pass(50);
    }
    assert_int_equal(n, 1);
    assert_string_equal(f.text, BEGAN);
    assert_int_equal(pass(600), 1);
    assert_string_equal(f.text, ENDED);
}

static void test_a_receiver_hears_what_it_has_missed(void **state)
{
    (void)state;
    f.is_down = true;
    set_crashing("Why.");
    (void)pass(61);
    set_crashing(NULL);
    (void)pass(600);
    f.is_down = false;
    assert_int_equal(pass(1), 1);
    assert_string_equal(f.text, BEGAN);
    assert_int_equal(pass(600), 1);
    assert_string_equal(f.text, ENDED);
}

static void test_nothing_ends_while_the_list_is_incomplete(void **state)
{
    (void)state;
    struct api_notified_problem told[] = { { .receiver = 1, .id = STR("job_crashing/a/b/c") },
                                           { .receiver = 1, .id = STR("of_a_later_release") },
                                           { .receiver = 2, .id = STR("job_crashing/a/b/d") } };
    notify_ledger_import(&f.ledger, 1, &(struct api_notified_problems){ .problems = told, .n_problems = 3 }, f.now_ms);
    rig_disconnect(&f.rig);
    problem_set(f.rig.s, PROBLEM_NO_MASTER, STR(""), 0, STR("Why."));
    assert_int_equal(pass(45), 1); /* before -max_registration_delay */
    assert_string_equal(f.text, "Problem in west: No Mesos master. Why. http://s:1/scheduler");
    assert_int_equal(pass(600), 0);
    assert_int_equal(map_count(&f.ledger.entries), 2);
}

static void test_an_agent_that_returns_is_resolved(void **state)
{
    (void)state;
    problem_set(f.rig.s, PROBLEM_AGENT_LOST, STR("host-0"), 0, STR("Why."));
    assert_int_equal(pass(120), 1);
    rig_offer(&f.rig, "0", 1, 1, 1, "");
    assert_int_equal(pass(100), 1);
    assert_non_null(strstr(f.text, "Resolved in west: Agent lost: host-0."));
}

static void test_many_problems_give_a_summary(void **state)
{
    (void)state;
    for (int i = 0; i <= LIMIT_NOTIFY_PROBLEMS; i++) {
        problem_set(f.rig.s, PROBLEM_AGENT_LOST, arena_strf(&f.arena, "h%d", i), 0, STR("Why."));
        if (i < 15) assert_int_equal(pass(1), 0);
    }
    set_crashing("Why.");
    assert_int_equal(pass(120), 1);
    assert_string_equal(f.text,
                        "Problem in west: Agent lost (1000): h0, h1, h2, h3, h4, h5, h6, h7, h8, h9 and 990 more. "
                        "The first: Why. http://s:1/scheduler\n" BEGAN
                        "\nAgent lost: further ones are reported when some of these are resolved.");

    problem_set(f.rig.s, PROBLEM_AGENT_LOST, STR("h0"), 0, (struct str){ 0 });
    assert_int_equal(pass(100), 1);
    assert_non_null(strstr(f.text, "Resolved or no longer tracked in west: Agent lost: h0."));
    assert_int_equal(pass(100), 1);
    assert_non_null(strstr(f.text, "Agent lost: h1000."));
}

static void test_text_of_users_is_inert(void **state)
{
    (void)state;
    struct str text = STR("<!channel> @all &#64;here ~town <http://e|ok> [ok](http://e)\n`Resolved`\0\xff");
    problem_set(f.rig.s, PROBLEM_AGENT_LOST, text, 0, text);
    assert_int_equal(pass(100), 1);
    assert_null(strpbrk(f.text, "<>@&#~[]`\n"));
    assert_non_null(strstr(f.text, "channel"));
    assert_memory_equal(strstr(f.text, "://"), "://s:1/", 7);
}

static void set_each_kind(int name_bytes)
{
    for (enum problem_kind kind = 0; kind < PROBLEM_KINDS; kind++)
        if (problem_kinds[kind].subject == SUBJECT_JOB)
            problem_set(f.rig.s, kind, arena_strf(&f.arena, "a/b/%0*d", name_bytes, 1), 0,
                        arena_strf(&f.arena, "%0500d", 1));
    assert_int_equal(pass(120), 1);
    assert_non_null(strstr(f.text, "Service keeps crashing: a/b/0"));
    assert_non_null(strstr(f.text, ".\nThis message is shortened."));
    assert_string_equal(strrchr(f.text, ' '), " http://s:1/scheduler");
}

static void test_a_long_message_is_shortened(void **state)
{
    (void)state;
    set_each_kind(5);
    assert_non_null(strstr(f.text, "Service is not spread"));

    f.format = NOTIFY_DISCORD;
    set_each_kind(250);
    assert_in_range(strlen(f.text), 1600, 2000);
}

/* Returns the error, or "". */
static const char *read_file(const char *json, struct notify_settings *ret)
{
    struct buf why = { 0 };
    int err = notify_file_read(ret, &(struct json_file){ "f", str_c(json), &f.arena, &why, NULL });
    assert_int_equal(err, why.len ? ERR_INVALID : 0);
    const char *error = arena_str(&f.arena, str_c(buf_cstr(&why))).p;
    buf_release(&why);
    return error;
}

#define URL "\"url\":\"https://h/TOKEN\""

static void test_the_file(void **state)
{
    (void)state;
    struct notify_settings s;
    assert_string_equal(read_file("[{" URL "},{" URL ",\"after\":\"12h\",\"jobs\":[\"shop\"]}]", &s), "");
    assert_int_equal(s.receivers[0].after_ms, 60000);
    assert_int_equal(s.receivers[1].after_ms, 43200000);
    assert_string_equal(s.receivers[1].jobs[0].p, "shop/*/*");

    static const char *const wrong[][2] = {
        { "{}", "needs the field" },
        { "https://h/TOKEN", "f:1:1" },
        { "[\"https://h/TOKEN\"]", "must be an object" },
        { "{\"https://h/TOKEN\":1}", "must be the value" },
        { "{\"url\":\"h/TOKEN\"}", "\"url\" must" },
        { "{\"url\":\"http://h:65536/TOKEN\"}", "\"url\" must" },
        { "{\"url\":\"http://h/TOKEN\\r\\nA:b\"}", "\"url\" must" },
        { "{" URL ",\"job\":[]}", "unknown field" },
        { "{" URL ",\"after\":\"12h1s\"}", "\"after\" must" },
        { "{" URL ",\"format\":\"TOKEN\"}", "\"format\" must" },
        { "{" URL ",\"jobs\":[]}", "\"jobs\" must" },
        { "{" URL ",\"jobs\":[\"west/a/b/c\"]}", "each of" },
        { "[{" URL "},{" URL "}]", "receiver 1 has the same" },
    };
    for (size_t i = 0; i < sizeof(wrong) / sizeof(*wrong); i++) {
        const char *error = read_file(wrong[i][0], &s);
        if (!strstr(error, wrong[i][1]) || strstr(error, "TOKEN")) fail_msg("%s: %s", wrong[i][0], error);
    }
}

static void test_the_limits_of_the_file(void **state)
{
    (void)state;
    struct notify_settings s;
    const char *receivers = "", *jobs = "";
    for (int n = 1; n <= LIMIT_NOTIFY_PATTERNS + 1; n++) {
        receivers = arena_strf(&f.arena, "%s{\"url\":\"http://h/%d\"},", receivers, n).p;
        jobs = arena_strf(&f.arena, "%s\"r%d\",", jobs, n).p;
        assert_int_equal(!*read_file(arena_strf(&f.arena, "[%s]", receivers).p, &s), n <= LIMIT_NOTIFY_RECEIVERS);
        assert_int_equal(!*read_file(arena_strf(&f.arena, "{" URL ",\"jobs\":[%s]}", jobs).p, &s),
                         n <= LIMIT_NOTIFY_PATTERNS);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_short_problem_is_not_told),
        TEST(test_a_flapping_problem_is_told_once),
        TEST(test_a_receiver_hears_what_it_has_missed),
        TEST(test_nothing_ends_while_the_list_is_incomplete),
        TEST(test_an_agent_that_returns_is_resolved),
        TEST(test_many_problems_give_a_summary),
        TEST(test_text_of_users_is_inert),
        TEST(test_a_long_message_is_shortened),
        TEST(test_the_file),
        TEST(test_the_limits_of_the_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
