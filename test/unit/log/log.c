/* The log as its users see it, on a real disk: alone, and as three members on one loop whose messages go through
 * memory. */
#include "log/log.h"

#include "core/base/err.h"
#include "log/disk/local.h"
#include "log/disk/storage.h"
#include "log/group.h"
#include "log/paxos/message.h"
#include "log/scrub.h"
#include "log/wire.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

enum { MEMBERS = 3 };

static char folder[40];
static uv_loop_t loop;

static int setup(void **state)
{
    (void)state;
    snprintf(folder, sizeof(folder), "/tmp/log_log.XXXXXX");
    return mkdtemp(folder) && uv_loop_init(&loop) == 0 ? 0 : -1;
}

static int teardown(void **state)
{
    (void)state;
    char command[80];
    snprintf(command, sizeof(command), "rm -rf %s", folder);
    return uv_loop_close(&loop) || system(command);
}

static struct log_config config(const char *path)
{
    return (struct log_config){ .loop = &loop,
                                .path = path,
                                .quorum = 1,
                                .seed = 1,
                                .initialize = true,
                                .election_timeout_ms = 2000,
                                .read_timeout_ms = 5000,
                                .write_timeout_ms = 2000,
                                .election_retries = 10 };
}

static struct log *must_open(const struct log_config *c)
{
    struct log *l = NULL;
    struct buf why = { 0 };
    if (log_open(c, &l, &why)) fail_msg("%s", buf_cstr(&why));
    buf_release(&why);
    return l;
}

static struct log *open_alone(void)
{
    struct log_config c = config(folder);
    return must_open(&c);
}

/* ---- waiting ---- */

static void on_done(struct log_req *r, int err)
{
    *(int *)r->data = err;
}

static void on_flag(void *arg)
{
    *(bool *)arg = true;
}

static int wait_for(const int *result)
{
    while (*result == 1) uv_run(&loop, UV_RUN_ONCE);
    return *result;
}

static void close_log(struct log *l)
{
    bool closed = false;
    log_close(l, on_flag, &closed);
    while (!closed) uv_run(&loop, UV_RUN_ONCE);
}

static int elect(struct log *l, struct log_req *r)
{
    int result = 1;
    *r = (struct log_req){ .data = &result, .cb = on_done };
    log_elect(l, r);
    assert_int_equal(result, 1); /* never before the call returns */
    return wait_for(&result);
}

static int append(struct log *l, const char *text, uint64_t *position)
{
    int result = 1;
    struct log_req r = { .data = &result, .cb = on_done };
    log_append(l, &r, text, strlen(text));
    assert_int_equal(result, 1);
    wait_for(&result);
    if (position) *position = r.position;
    return result;
}

static int truncate_to(struct log *l, uint64_t to)
{
    int result = 1;
    struct log_req r = { .data = &result, .cb = on_done };
    log_truncate(l, &r, to);
    return wait_for(&result);
}

static int collect(uint64_t position, const void *bytes, size_t n, void *arg)
{
    buf_addf(arg, "%llu=%.*s ", (unsigned long long)position, (int)n, (const char *)bytes);
    return 0;
}

static int read_all(struct log *l, uint64_t from, uint64_t to, struct buf *out)
{
    int result = 1;
    struct log_req r = { .data = &result, .cb = on_done };
    buf_reset(out);
    log_read(l, &r, from, to, collect, out);
    return wait_for(&result);
}

/* ---- alone ---- */

static void appended_entries_survive_a_restart(void **state)
{
    (void)state;
    struct log_req r;
    uint64_t p;
    struct buf text = { 0 };
    struct log *l = open_alone();
    assert_int_equal(elect(l, &r), 0);
    assert_int_equal(r.position, 0);
    assert_int_equal(append(l, "one", &p), 0);
    assert_int_equal(p, 1);
    assert_int_equal(append(l, "two", &p), 0);
    assert_int_equal(p, 2);
    close_log(l);
    l = open_alone();
    assert_int_equal(elect(l, &r), 0);
    assert_int_equal(r.begin, 0);
    assert_int_equal(r.position, 2);
    assert_int_equal(append(l, "three", &p), 0);
    assert_int_equal(p, 3);
    assert_int_equal(read_all(l, 0, 3, &text), 0);
    assert_string_equal(buf_cstr(&text), "1=one 2=two 3=three ");
    assert_int_equal(truncate_to(l, 2), 0);
    assert_int_equal(read_all(l, 1, 3, &text), ERR_INVALID);
    assert_int_equal(read_all(l, 2, 9, &text), ERR_INVALID);
    assert_int_equal(read_all(l, 2, 4, &text), 0);
    assert_string_equal(buf_cstr(&text), "2=two 3=three ");
    close_log(l);
    l = open_alone();
    assert_int_equal(elect(l, &r), 0);
    assert_int_equal(r.begin, 2);
    assert_int_equal(r.position, 4);
    close_log(l);
    buf_release(&text);
}

static void a_write_without_election_is_rejected(void **state)
{
    (void)state;
    struct log *l = open_alone();
    assert_int_equal(append(l, "x", NULL), ERR_REJECTED);
    assert_int_equal(truncate_to(l, 0), ERR_REJECTED);
    close_log(l);
}

static void closing_ends_what_is_under_way(void **state)
{
    (void)state;
    int result = 1;
    struct log_req r = { .data = &result, .cb = on_done };
    struct log *l = open_alone();
    log_elect(l, &r);
    close_log(l);
    assert_int_equal(result, ERR_CLOSED);
}

static void a_single_member_begins_a_new_log(void **state)
{
    (void)state;
    struct log_config c = config(folder);
    struct log_req r;
    c.initialize = false;
    c.auto_initialize = true;
    struct log *l = must_open(&c);
    assert_false(log_votes(l));
    assert_int_equal(log_set_peers(l, NULL, 0), 0);
    assert_int_equal(elect(l, &r), 0);
    assert_true(log_votes(l));
    assert_int_equal(append(l, "one", NULL), 0);
    close_log(l);
}

/* Whoever was refused with a wrong size has left nothing behind but an empty folder. */
static void an_empty_folder_takes_another_size(void **state)
{
    (void)state;
    struct log_config c = config(folder);
    c.initialize = false;
    c.quorum = 3;
    close_log(must_open(&c));
    c.quorum = 2;
    struct log *l = must_open(&c);
    assert_int_equal(log_quorum_record(l)->size, 2);
    close_log(l);
    c.quorum = 1;
    c.initialize = true;
    close_log(must_open(&c));
    struct buf why = { 0 };
    c.quorum = 2;
    assert_int_equal(log_open(&c, &l, &why), ERR_INVALID);
    buf_release(&why);
}

static bool is_complete(void)
{
    struct storage *s = NULL;
    struct storage_metadata m;
    assert_int_equal(storage_open_read_only(folder, &s, NULL), 0);
    assert_true(storage_metadata(s, &m));
    storage_close(s);
    return m.complete;
}

/* Only what the writer has closed has everything for sure. */
static void the_writer_leaves_a_complete_log(void **state)
{
    (void)state;
    struct log_req r;
    struct log *l = open_alone();
    close_log(l);
    assert_false(is_complete());
    l = open_alone();
    assert_int_equal(elect(l, &r), 0);
    assert_int_equal(append(l, "one", NULL), 0);
    close_log(l);
    assert_true(is_complete());
    close_log(open_alone()); /* writes nothing */
    assert_true(is_complete());
    l = open_alone();
    struct membership m = *log_membership(l);
    membership_found(&m, &(uint32_t){ (uint32_t)log_quorum_record(l)->replica }, 1);
    log_adopt(l, &m); /* any write */
    close_log(l);
    assert_false(is_complete());
}

static void another_quorum_size_is_refused(void **state)
{
    (void)state;
    close_log(open_alone());
    struct log_config c = config(folder);
    struct log *l = NULL;
    struct buf why = { 0 };
    c.quorum = 2;
    assert_int_equal(log_open(&c, &l, &why), ERR_INVALID);
    assert_non_null(strstr(buf_cstr(&why), "set it to 1"));
    buf_release(&why);
}

static void a_full_log_says_so(void **state)
{
    (void)state;
    static char big[100000];
    struct log_config c = config(folder);
    struct log_req r;
    c.map_bytes = 1 << 20;
    struct log *l = must_open(&c);
    assert_int_equal(elect(l, &r), 0);
    memset(big, 'x', sizeof(big) - 1);
    int err = 0;
    while (!err) err = append(l, big, NULL);
    assert_int_equal(err, ERR_NOSPACE);
    assert_non_null(strstr(log_error(l), "limit of 1048576 bytes"));
    assert_int_equal(append(l, "small", NULL), ERR_NOSPACE);
    assert_int_equal(elect(l, &r), ERR_NOSPACE);
    close_log(l);
}

static int count_bytes(uint64_t position, const void *bytes, size_t n, void *arg)
{
    (void)position;
    (void)bytes;
    *(size_t *)arg += n;
    return 0;
}

static int stop_at_three(uint64_t position, const void *bytes, size_t n, void *arg)
{
    (void)bytes;
    (void)n;
    (void)arg;
    return position == 3 ? ERR_MALFORMED : 0;
}

static void long_reads_come_in_slices(void **state)
{
    (void)state;
    static char big[300001];
    struct log_req r;
    struct log *l = open_alone();
    assert_int_equal(elect(l, &r), 0);
    memset(big, 'x', sizeof(big) - 1);
    for (int i = 0; i < 20; i++) assert_int_equal(append(l, big, NULL), 0);
    size_t bytes = 0;
    int result = 1;
    struct log_req read = { .data = &result, .cb = on_done };
    log_read(l, &read, 0, 20, count_bytes, &bytes);
    assert_int_equal(wait_for(&result), 0);
    assert_int_equal(bytes, 20 * 300000);
    result = 1;
    log_read(l, &read, 0, 20, stop_at_three, NULL);
    assert_int_equal(wait_for(&result), ERR_MALFORMED);
    close_log(l);
}

struct answers {
    unsigned n;
    uint64_t positions[2 * LOCAL_NEEDED_MAX];
    bool accepted[2 * LOCAL_NEEDED_MAX], learned[2 * LOCAL_NEEDED_MAX];
};

static void keep_answer(uint64_t request, const char *to, const char *name, const void *body, size_t n, void *arg)
{
    struct answers *g = arg;
    struct arena a = { 0 };
    struct message m;
    assert_int_equal(request, 0);
    assert_string_equal(to, "somebody");
    assert_string_equal(name, message_name(MESSAGE_PROMISE_RESPONSE));
    assert_int_equal(message_decode(MESSAGE_PROMISE_RESPONSE, body, n, &a, &m), 0);
    g->accepted[g->n] = m.answer == ANSWER_ACCEPT;
    g->learned[g->n] = m.has_action && m.action.learned;
    g->positions[g->n++] = m.has_action ? m.action.position : m.position;
    arena_release(&a);
}

static void ask_promise(struct log *l, uint64_t proposal, uint64_t position)
{
    struct buf body = { 0 };
    struct message m = {
        .kind = MESSAGE_PROMISE_REQUEST, .proposal = proposal, .has_position = true, .position = position
    };
    message_encode(&m, &body);
    assert_int_equal(log_request(l, "somebody", str_c(message_name(m.kind)), body.data, body.len), 0);
    buf_release(&body);
}

/* Somebody catches up: what his promises need is read together and answered by few commits, each for itself. */
static void promises_of_many_positions_share_commits(void **state)
{
    (void)state;
    enum { N = LOCAL_NEEDED_MAX + 10 };
    struct answers got = { 0 };
    struct stats *stats = stats_new();
    struct log_config c = config(folder);
    struct log_req r;
    c.stats = stats;
    c.send = keep_answer;
    c.arg = &got;
    struct log *l = must_open(&c);
    assert_int_equal(elect(l, &r), 0);
    for (int i = 0; i < N; i++) assert_int_equal(append(l, "v", NULL), 0);
    struct stat *commits = stats_int(stats, "log_commit_events");
    int64_t before = stat_get(commits);
    for (uint64_t p = 1; p <= N; p++) ask_promise(l, 100, p);
    ask_promise(l, 100, N);     /* not higher than the one before */
    ask_promise(l, 101, N);     /* of the same position */
    ask_promise(l, 101, N + 1); /* nobody has written there */
    while (got.n < N + 3) uv_run(&loop, UV_RUN_ONCE);
    for (uint64_t i = 0; i < N; i++) {
        assert_int_equal(got.positions[i], i + 1);
        assert_true(got.accepted[i]);
        assert_true(got.learned[i]);
    }
    assert_false(got.accepted[N]);
    assert_true(got.accepted[N + 1]);
    assert_int_equal(got.positions[N + 1], N);
    assert_true(got.accepted[N + 2]);
    assert_false(got.learned[N + 2]);
    assert_in_range(stat_get(commits) - before, 1, 8);
    close_log(l);
    stats_free(stats);
}

struct reading {
    struct log *log;
    struct log_req req;
    struct buf text;
    int result;
};

static void on_elected_again(struct log_req *r, int err)
{
    struct reading *g = r->data;
    assert_int_equal(err, 0);
    g->req = (struct log_req){ .data = &g->result, .cb = on_done };
    log_read(g->log, &g->req, 1, 1, collect, &g->text);
}

/* A commit's answer ends an election, whose user goes on at once. That must not touch what has arrived meanwhile and
 * waits for the next commit. */
static void an_election_ends_while_others_wait_for_the_next_commit(void **state)
{
    (void)state;
    struct answers got = { 0 };
    struct log_config c = config(folder);
    struct log_req r;
    c.send = keep_answer;
    c.arg = &got;
    struct reading g = { .log = must_open(&c), .result = 1 };
    assert_int_equal(elect(g.log, &r), 0);
    assert_int_equal(append(g.log, "one", NULL), 0);
    r = (struct log_req){ .data = &g, .cb = on_elected_again };
    log_elect(g.log, &r);
    ask_promise(g.log, 100, 7);
    assert_int_equal(wait_for(&g.result), 0);
    assert_string_equal(buf_cstr(&g.text), "1=one ");
    assert_int_equal(append(g.log, "two", NULL), 0);
    assert_int_equal(got.n, 1);
    buf_release(&g.text);
    close_log(g.log);
}

/* The loop is blocked for longer than the timeout, while the disk is done at once. */
static void a_blocked_loop_does_not_time_out(void **state)
{
    (void)state;
    struct log_config c = config(folder);
    struct log_req r;
    struct buf text = { 0 };
    c.write_timeout_ms = c.read_timeout_ms = 100;
    struct log *l = must_open(&c);
    assert_int_equal(elect(l, &r), 0);
    int result = 1;
    struct log_req write = { .data = &result, .cb = on_done };
    log_append(l, &write, "one", 3);
    uv_sleep(300);
    assert_int_equal(wait_for(&result), 0);
    result = 1;
    log_read(l, &write, 0, 1, collect, &text);
    uv_sleep(300);
    assert_int_equal(wait_for(&result), 0);
    assert_string_equal(buf_cstr(&text), "1=one ");
    buf_release(&text);
    close_log(l);
}

/* More jobs than libuv's pool has threads; each waits until the test ends. */
enum { BLOCKED_JOBS = 64 };

static uv_sem_t pool_may_go_on;

static void block_thread(uv_work_t *w)
{
    (void)w;
    uv_sem_wait(&pool_may_go_on);
}

static void on_unblocked(uv_work_t *w, int status)
{
    assert_int_equal(status, 0);
    ++*(int *)w->data;
}

/* Others may fill the pool with long jobs at any time. */
static void a_busy_thread_pool_does_not_delay_the_log(void **state)
{
    (void)state;
    uv_work_t jobs[BLOCKED_JOBS];
    int ended = 0;
    struct log_req r;
    struct buf text = { 0 };
    assert_int_equal(uv_sem_init(&pool_may_go_on, 0), 0);
    for (int i = 0; i < BLOCKED_JOBS; i++) {
        jobs[i].data = &ended;
        assert_int_equal(uv_queue_work(&loop, &jobs[i], block_thread, on_unblocked), 0);
    }
    struct log *l = open_alone();
    assert_int_equal(elect(l, &r), 0);
    assert_int_equal(append(l, "one", NULL), 0);
    assert_int_equal(read_all(l, 0, 1, &text), 0);
    assert_string_equal(buf_cstr(&text), "1=one ");
    close_log(l);
    assert_int_equal(ended, 0);
    for (int i = 0; i < BLOCKED_JOBS; i++) uv_sem_post(&pool_may_go_on);
    while (ended < BLOCKED_JOBS) uv_run(&loop, UV_RUN_ONCE);
    uv_sem_destroy(&pool_may_go_on);
    buf_release(&text);
}

/* ---- three members ---- */

struct member {
    struct log *log;
    struct network *net;
    char pid[48], path[64];
    bool cut; /* neither sends nor gets */
    uint64_t map_bytes, scrub_pause_ms;
    struct stats *stats;
    int failure; /* that its follower was told of */
};

struct network {
    struct member v[MEMBERS];
    uint64_t write_timeout_ms; /* 0: long enough for a slow disk */
    unsigned quorum;           /* 0: two */
    bool empty;                /* the members begin the log together */
    bool reports;              /* they tell each other their memberships after every message */
};

/* What libprocess would carry, on its way through one loop iteration. */
struct parcel {
    uv_timer_t timer;
    struct member *from, *to;
    uint64_t request; /* of a request: its number at the sender; of an answer: at the receiver */
    bool is_answer;
    char *name;
    struct buf body;
};

static void on_parcel_closed(uv_handle_t *h)
{
    struct parcel *p = h->data;
    free(p->name);
    buf_release(&p->body);
    free(p);
}

/* What the reports between schedulers do. */
static void share_memberships(struct network *net)
{
    for (struct member *from = net->v; from < net->v + MEMBERS; from++) {
        for (struct member *to = net->v; from->log && to < net->v + MEMBERS; to++) {
            struct membership m = *log_membership(from->log);
            if (to->log && (membership_supersedes(&m, log_membership(to->log)) || log_may_join(to->log, &m)))
                log_adopt(to->log, &m);
        }
    }
}

static void on_parcel(uv_timer_t *t)
{
    struct parcel *p = t->data;
    char from[80];
    if (p->to->log && !p->to->cut && !p->from->cut) {
        snprintf(from, sizeof(from), "%llu/%s", (unsigned long long)p->request, p->from->pid);
        if (p->is_answer)
            (void)log_answer(p->to->log, p->request, p->from->pid, str_c(p->name), p->body.data, p->body.len);
        else
            (void)log_request(p->to->log, from, str_c(p->name), p->body.data, p->body.len);
    }
    if (p->to->net->reports) share_memberships(p->to->net);
    uv_close((uv_handle_t *)t, on_parcel_closed);
}

/* `to` is a pid, or what log_request() was told: "request/pid". */
static void send_parcel(uint64_t request, const char *to, const char *name, const void *body, size_t n, void *arg)
{
    struct member *from = arg;
    struct parcel *p = xcalloc(1, sizeof(*p));
    const char *slash = strchr(to, '/');
    p->is_answer = slash != NULL;
    p->request = slash ? strtoull(to, NULL, 10) : request;
    p->from = from;
    for (int i = 0; i < MEMBERS; i++)
        if (strcmp(from->net->v[i].pid, slash ? slash + 1 : to) == 0) p->to = &from->net->v[i];
    assert_non_null(p->to);
    p->name = xstrdup(name);
    buf_add(&p->body, body, n);
    p->timer.data = p;
    uv_timer_init(&loop, &p->timer);
    uv_timer_start(&p->timer, on_parcel, 0, 0);
}

static void start_member(struct network *net, int i)
{
    struct member *m = &net->v[i];
    const char *peers[MEMBERS - 1];
    unsigned n = 0;
    m->net = net;
    snprintf(m->pid, sizeof(m->pid), "log-replica(1)@127.0.0.1:%d", 5101 + i);
    snprintf(m->path, sizeof(m->path), "%s/%d", folder, i);
    for (int k = 0; k < MEMBERS; k++)
        if (k != i) peers[n++] = net->v[k].pid;
    struct log_config c = config(m->path);
    c.quorum = net->quorum ? net->quorum : 2;
    c.seed = (uint64_t)i + 1;
    c.write_timeout_ms = net->write_timeout_ms ? net->write_timeout_ms : 20000;
    c.initialize = !net->empty;
    c.auto_initialize = net->empty;
    c.map_bytes = m->map_bytes;
    c.scrub_pause_ms = m->scrub_pause_ms;
    c.stats = m->stats;
    c.send = send_parcel;
    c.arg = m;
    m->log = must_open(&c);
    assert_int_equal(log_set_peers(m->log, peers, n), 0);
}

static void start_network(struct network *net)
{
    for (int i = 0; i < MEMBERS; i++)
        snprintf(net->v[i].pid, sizeof(net->v[i].pid), "log-replica(1)@127.0.0.1:%d", 5101 + i);
    for (int i = 0; i < MEMBERS; i++) start_member(net, i);
}

static void stop_network(struct network *net)
{
    for (int i = 0; i < MEMBERS; i++) {
        struct log *l = net->v[i].log;
        net->v[i].log = NULL;
        if (l) close_log(l);
    }
    while (uv_run(&loop, UV_RUN_DEFAULT)) {
    }
}

static void three_members_agree(void **state)
{
    (void)state;
    struct network net = { 0 };
    struct log_req r;
    uint64_t p;
    struct buf text = { 0 };
    start_network(&net);
    assert_int_equal(elect(net.v[0].log, &r), 0);
    assert_int_equal(append(net.v[0].log, "one", &p), 0);
    net.v[2].cut = true; /* a minority is away */
    assert_int_equal(append(net.v[0].log, "two", &p), 0);
    assert_int_equal(p, 2);
    net.v[2].cut = false;
    assert_int_equal(elect(net.v[2].log, &r), 0); /* it fetches what it missed */
    assert_int_equal(r.position, 2);
    assert_int_equal(read_all(net.v[2].log, 0, 2, &text), 0);
    assert_string_equal(buf_cstr(&text), "1=one 2=two ");
    assert_int_equal(append(net.v[0].log, "stale", &p), ERR_REJECTED);
    assert_int_equal(append(net.v[2].log, "three", &p), 0);
    assert_int_equal(p, 3);
    stop_network(&net);
    start_network(&net);
    assert_int_equal(elect(net.v[1].log, &r), 0);
    assert_int_equal(read_all(net.v[1].log, 0, r.position, &text), 0);
    assert_string_equal(buf_cstr(&text), "1=one 2=two 3=three ");
    stop_network(&net);
    buf_release(&text);
}

static void without_a_quorum_a_write_times_out(void **state)
{
    (void)state;
    struct network net = { .write_timeout_ms = 300 };
    struct log_req r;
    start_network(&net);
    assert_int_equal(elect(net.v[0].log, &r), 0);
    net.v[1].cut = net.v[2].cut = true;
    assert_int_equal(append(net.v[0].log, "lonely", NULL), ERR_TIMEOUT);
    assert_int_equal(append(net.v[0].log, "more", NULL), ERR_REJECTED);
    stop_network(&net);
}

/* With a new ZooKeeper session all members disappear from the group for a moment. Answers that arrive then are lost. */
static void a_write_survives_a_change_of_members(void **state)
{
    (void)state;
    struct network net = { 0 };
    struct log_req r;
    int result = 1;
    start_network(&net);
    assert_int_equal(elect(net.v[0].log, &r), 0);
    net.v[1].cut = net.v[2].cut = true;
    r = (struct log_req){ .data = &result, .cb = on_done };
    log_append(net.v[0].log, &r, "one", 3);
    for (int i = 0; i < 10; i++) uv_run(&loop, UV_RUN_NOWAIT);
    net.v[1].cut = net.v[2].cut = false;
    assert_int_equal(log_set_peers(net.v[0].log, NULL, 0), 0);
    assert_int_equal(log_set_peers(net.v[0].log, (const char *const[]){ net.v[1].pid, net.v[2].pid }, 2), 0);
    assert_int_equal(wait_for(&result), 0);
    assert_int_equal(append(net.v[0].log, "two", NULL), 0);
    stop_network(&net);
}

/* Quorum 3, and only the writer and one peer are up. The peer accepts the write, moves to another port, and accepts it
 * again. */
static void a_peer_on_a_new_port_does_not_vote_twice(void **state)
{
    (void)state;
    struct network net = { .quorum = 3, .write_timeout_ms = 1000 };
    struct member *writer = &net.v[0], *peer = &net.v[1], *moved = &net.v[2];
    struct log_req r;
    const char *pid;
    uint64_t acknowledged = 0;
    int result = 1;
    start_network(&net);
    assert_int_equal(elect(writer->log, &r), 0);

    moved->cut = true;
    r = (struct log_req){ .data = &result, .cb = on_done };
    log_append(writer->log, &r, "one", 3);
    while (result == 1 && log_peer(writer->log, 0, &pid, &acknowledged) && !acknowledged) uv_run(&loop, UV_RUN_ONCE);

    close_log(moved->log);
    moved->log = peer->log;
    moved->cut = false;
    peer->log = NULL;
    log_set_sender(moved->log, send_parcel, moved);
    assert_int_equal(log_set_peers(writer->log, (const char *const[]){ peer->pid, moved->pid }, 2), 0);
    assert_int_equal(wait_for(&result), ERR_TIMEOUT);
    stop_network(&net);
}

static void on_follower(void *arg)
{
    struct member *m = arg;
    m->failure = log_failure(m->log);
}

/* The others can do without it, but its process is to know. */
static void a_full_log_is_told_to_the_follower(void **state)
{
    (void)state;
    static char big[100000];
    struct network net = { 0 };
    struct log_req r;
    struct member *full = &net.v[2];
    full->map_bytes = 1 << 20;
    start_network(&net);
    log_follow(full->log, on_follower, full);
    assert_int_equal(elect(net.v[0].log, &r), 0);
    memset(big, 'x', sizeof(big) - 1);
    while (!full->failure) assert_int_equal(append(net.v[0].log, big, NULL), 0);
    assert_int_equal(full->failure, ERR_NOSPACE);
    assert_int_equal(log_failure(net.v[0].log), 0);
    assert_int_equal(append(net.v[0].log, big, NULL), 0);
    stop_network(&net);
}

static void founders_are_the_first_voters(void **state)
{
    (void)state;
    struct network net = { .empty = true };
    start_network(&net);
    struct log *l = net.v[0].log;
    for (int i = 1; !log_votes(l); i++) { /* the first one; the others would need its report */
        uv_run(&loop, UV_RUN_ONCE);
        l = net.v[i % MEMBERS].log;
    }

    assert_false(log_membership(l)->open);
    for (int i = 0; i < MEMBERS; i++)
        assert_non_null(membership_find(log_membership(l), log_quorum_record(net.v[i].log)->replica));
    stop_network(&net);
}

struct rereader {
    struct log_req req;
    struct log *log;
    bool goes_on, has_ended;
};

static int ignore_entry(uint64_t position, const void *bytes, size_t n, void *arg)
{
    (void)position, (void)bytes, (void)n, (void)arg;
    return 0;
}

static void read_again(struct log_req *r, int err)
{
    struct rereader *reader = r->data;
    assert_int_equal(err, 0);
    reader->has_ended = !reader->goes_on;
    if (reader->goes_on) log_read(reader->log, r, 1, 1, ignore_entry, NULL);
}

/* A follower learns a change and reports it, while the writer's own replica is busy with a read. */
static void change_membership_during_reads(struct network net)
{
    struct log_req r;
    start_network(&net);
    for (int i = 0; i < MEMBERS; i++)
        while (!log_votes(net.v[i].log)) uv_run(&loop, UV_RUN_ONCE);
    struct log *writer = net.v[0].log;
    assert_int_equal(elect(writer, &r), 0);
    assert_int_equal(append(writer, "before", NULL), 0);
    struct rereader reader = { { .data = &reader, .cb = read_again }, writer, true, false };
    read_again(&reader.req, 0);

    for (int round = 0; round < 50; round++) {
        int result = 1;
        struct membership next = *log_membership(writer);
        membership_begin_epoch(&next);
        next.origin = (struct log_origin){ .founded = 1000, .cluster = 7 };
        r = (struct log_req){ .data = &result, .cb = on_done };
        log_reconfigure(writer, &r, &next);
        assert_int_equal(wait_for(&result), 0);
        assert_int_equal(log_membership(writer)->epoch, next.epoch);
        assert_memory_equal(&log_membership(writer)->origin, &next.origin, sizeof(next.origin));
        assert_int_equal(append(writer, "after", NULL), 0);
    }
    reader.goes_on = false;
    while (!reader.has_ended) uv_run(&loop, UV_RUN_ONCE);
    stop_network(&net);
}

static void a_writer_may_hear_of_its_own_change_first(void **state)
{
    (void)state;
    change_membership_during_reads((struct network){ .empty = true, .reports = true });
}

/* Recovery has a deadline that nothing advances after the failure. */
static void a_disk_failure_during_recovery_leaves_the_loop_idle(void **state)
{
    (void)state;
    static char big[2 << 20];
    struct network net = { .empty = true, .v[0] = { .cut = true, .map_bytes = 1 << 20 } };
    struct message learned = {
        .kind = MESSAGE_LEARNED,
        .action = { .has_learned = true, .learned = true, .type = ACTION_APPEND, .bytes = big, .n = sizeof(big) }
    };
    struct buf body = { 0 };
    start_network(&net);
    struct log *l = net.v[0].log;
    net.v[0].log = NULL;

    message_encode(&learned, &body);
    assert_int_equal(log_request(l, net.v[1].pid, str_c(message_name(MESSAGE_LEARNED)), body.data, body.len), 0);
    while (!log_failure(l)) uv_run(&loop, UV_RUN_ONCE);
    assert_int_equal(log_failure(l), ERR_NOSPACE);

    alarm(60);
    stop_network(&net); /* runs the loop until no timer is left */
    alarm(0);
    close_log(l);
    buf_release(&body);
}

/* ---- lagging and corrupt replicas ---- */

static void an_election_fetches_many_positions_per_commit(void **state)
{
    (void)state;
    enum { MISSED = 640 };
    struct network net = { .v[1].stats = stats_new(), .v[2] = { .stats = stats_new(), .cut = true } };
    struct log_req r;
    start_network(&net);
    assert_int_equal(elect(net.v[0].log, &r), 0);
    for (int i = 0; i < MISSED; i++) assert_int_equal(append(net.v[0].log, "v", NULL), 0);
    struct stat *peer_records = stats_int(net.v[1].stats, "log_commit_records");
    int64_t before = stat_get(peer_records);

    net.v[0].cut = true;
    net.v[2].cut = false;
    assert_int_equal(elect(net.v[2].log, &r), 0);
    assert_int_equal(r.position, MISSED);
    assert_in_range(stat_get(stats_int(net.v[2].stats, "log_commit_events")), 1, MISSED / 4);
    assert_in_range(stat_get(peer_records) - before, 0, MISSED / 4);
    stop_network(&net);
    stats_free(net.v[1].stats);
    stats_free(net.v[2].stats);
}

/* Flips a bit at this distance from each copy of the text in data.mdb. */
static void flip_near(const char *directory, const char *text, int distance, uint8_t bit)
{
    char name[96];
    unsigned copies = 0;
    snprintf(name, sizeof(name), "%s/data.mdb", directory);
    int fd = open(name, O_RDWR);
    size_t n = (size_t)lseek(fd, 0, SEEK_END);
    uint8_t *file = mmap(NULL, n, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    for (uint8_t *at = file; (at = memmem(at, (size_t)(file + n - at), text, strlen(text))); at++, copies++)
        at[distance] ^= bit;
    assert_true(copies > 0);
    munmap(file, n);
    close(fd);
}

/* From the entry to the fields of LMDB's node before it. */
enum { TO_KEY = -40, TO_HIGH_LENGTH = -45 };

/* Leaves three stopped members, whose files have "1=one 2=two 3=three". */
static void store_three_entries(struct network *net)
{
    struct log_req r;
    start_network(net);
    assert_int_equal(elect(net->v[0].log, &r), 0);
    assert_int_equal(append(net->v[0].log, "one", NULL), 0);
    assert_int_equal(append(net->v[0].log, "two", NULL), 0);
    assert_int_equal(append(net->v[0].log, "three", NULL), 0);
    for (int i = 0; i < MEMBERS; i++)
        while (log_known(net->v[i].log, 0) < 4) uv_run(&loop, UV_RUN_ONCE);
    stop_network(net);
}

static void a_read_waits_for_the_repair_of_what_it_finds(void **state)
{
    (void)state;
    struct network net = { 0 };
    struct buf text = { 0 };
    store_three_entries(&net);
    start_network(&net);
    flip_near(net.v[0].path, "two", 0, 1);
    flip_near(net.v[1].path, "two", 0, 1); /* found by the request for it */
    assert_int_equal(read_all(net.v[0].log, 0, 3, &text), 0);
    assert_string_equal(buf_cstr(&text), "1=one 2=two 3=three ");
    while (log_corrupt_records(net.v[1].log)) uv_run(&loop, UV_RUN_ONCE);
    assert_int_equal(log_failure(net.v[1].log), 0);
    stop_network(&net);
    buf_release(&text);
}

/* Members 0 and 1 have chosen a value. If member 1 said that it has none, members 1 and 2 would choose a no-op. */
static void a_corrupt_record_is_not_replaced_by_a_no_op(void **state)
{
    (void)state;
    struct network net = { .v[2].cut = true };
    struct log_req r;
    struct buf text = { 0 };
    start_network(&net);
    assert_int_equal(elect(net.v[0].log, &r), 0);
    assert_int_equal(append(net.v[0].log, "precious", NULL), 0);
    assert_int_equal(append(net.v[0].log, "next", NULL), 0);
    stop_network(&net);

    flip_near(net.v[1].path, "precious", 0, 1);
    net.v[0].cut = true;
    net.v[2].cut = false;
    start_network(&net);
    assert_true(log_votes(net.v[1].log));
    int result = 1;
    r = (struct log_req){ .data = &result, .cb = on_done };
    log_elect(net.v[2].log, &r);
    for (uint64_t until_ms = uv_now(&loop) + 500; uv_now(&loop) < until_ms;) uv_run(&loop, UV_RUN_ONCE);
    assert_int_equal(result, 1);

    net.v[0].cut = false;
    assert_int_equal(wait_for(&result), 0);
    assert_int_equal(read_all(net.v[2].log, 0, 2, &text), 0);
    assert_string_equal(buf_cstr(&text), "1=precious 2=next ");
    stop_network(&net);
    buf_release(&text);
}

/* Scrubbing makes the member exit, and its next start gives up the files. */
static void a_corrupt_key_or_length_is_no_single_record(void **state)
{
    (void)state;
    struct network net = { .v[1].scrub_pause_ms = 1, .v[2].scrub_pause_ms = 1 };
    store_three_entries(&net);
    start_network(&net);
    flip_near(net.v[1].path, "two", TO_KEY, 16);
    flip_near(net.v[2].path, "two", TO_HIGH_LENGTH, 1); /* reading it raises SIGBUS */
    while (!log_failure(net.v[1].log) || !log_failure(net.v[2].log)) uv_run(&loop, UV_RUN_ONCE);
    assert_int_equal(log_failure(net.v[1].log), ERR_CORRUPT);
    assert_non_null(strstr(log_error(net.v[2].log), "unreadable sector or a corrupt page"));
    stop_network(&net);

    flip_near(net.v[0].path, "three", TO_KEY, 4); /* still in order */
    start_network(&net);
    for (int i = 0; i < MEMBERS; i++) assert_false(log_votes(net.v[i].log));
    stop_network(&net);
}

static void a_single_member_with_a_corrupt_file_keeps_running(void **state)
{
    (void)state;
    struct log_config c = config(folder);
    struct log_req r;
    struct log *l = must_open(&c);
    assert_int_equal(elect(l, &r), 0);
    assert_int_equal(append(l, "one", NULL), 0);
    close_log(l);

    c.scrub_pause_ms = 1;
    c.stats = stats_new();
    l = must_open(&c);
    assert_int_equal(elect(l, &r), 0);
    flip_near(folder, "one", TO_HIGH_LENGTH, 1);
    while (!stat_get(stats_int(c.stats, "log_replica_faults_corrupt"))) uv_run(&loop, UV_RUN_ONCE);
    assert_int_equal(append(l, "two", NULL), 0);
    close_log(l);
    stats_free(c.stats);
}

#define WITH_LOOP(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_LOOP(appended_entries_survive_a_restart),
        WITH_LOOP(a_write_without_election_is_rejected),
        WITH_LOOP(closing_ends_what_is_under_way),
        WITH_LOOP(a_single_member_begins_a_new_log),
        WITH_LOOP(another_quorum_size_is_refused),
        WITH_LOOP(an_empty_folder_takes_another_size),
        WITH_LOOP(the_writer_leaves_a_complete_log),
        WITH_LOOP(a_full_log_says_so),
        WITH_LOOP(long_reads_come_in_slices),
        WITH_LOOP(promises_of_many_positions_share_commits),
        WITH_LOOP(an_election_ends_while_others_wait_for_the_next_commit),
        WITH_LOOP(a_blocked_loop_does_not_time_out),
        WITH_LOOP(a_busy_thread_pool_does_not_delay_the_log),
        WITH_LOOP(three_members_agree),
        WITH_LOOP(without_a_quorum_a_write_times_out),
        WITH_LOOP(an_election_fetches_many_positions_per_commit),
        WITH_LOOP(a_read_waits_for_the_repair_of_what_it_finds),
        WITH_LOOP(a_corrupt_record_is_not_replaced_by_a_no_op),
        WITH_LOOP(a_corrupt_key_or_length_is_no_single_record),
        WITH_LOOP(a_single_member_with_a_corrupt_file_keeps_running),
        WITH_LOOP(a_write_survives_a_change_of_members),
        WITH_LOOP(a_peer_on_a_new_port_does_not_vote_twice),
        WITH_LOOP(founders_are_the_first_voters),
        WITH_LOOP(a_writer_may_hear_of_its_own_change_first),
        WITH_LOOP(a_disk_failure_during_recovery_leaves_the_loop_idle),
        WITH_LOOP(a_full_log_is_told_to_the_follower),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
