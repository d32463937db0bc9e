/* The rule `repairs` of pairs.h. The ten seconds pause only while another revert or restore is at work, or while the
 * database cannot run where it is: wait_is_excused(). */
#include "core/record/record.h"
#include "test/sim/lib/pairs_impl.h"

enum {
    LIMIT_MS = 10 * SECOND,
    SUSTAINED_MS = 16 * SECOND, /* after which the shop's failing health check counts */
    OBSERVATION_MS = 6 * MINUTE,
};

enum fault {
    DB_IS_SICK, /* it runs, and fails its check */
    DB_HANGS,   /* it has crashed, and does not get through its start */
    WEB_CRASHES,
    FAULTS
};

struct incident {
    struct pair pair;
    enum fault fault;
    int version;     /* of the job that is down */
    int64_t down_ms; /* since when */
    struct action repair;
};

static int64_t now_ms(const struct pair *p)
{
    return p->m->rig.now_ms;
}

static const struct job *job_of(const struct pair *p, enum shop_job job)
{
    return store_job(p->m->rig.mirror,
                     &(struct api_job_key){ STR("web"), STR("prod"), arena_strf(&p->m->arena, "j%d", job) });
}

/* ---------------- long work that repairs nothing ---------------- */

static enum outcome long_dump(struct pair *p, struct action *a)
{
    if (a->outcome == NOT_BEGUN) shop_begin_long_dump(p->shop);
    const struct api_offsite_item *item = shop_backup(p->shop);
    return item && item->pending ? IN_PROGRESS : SUCCEEDED;
}

static enum outcome move_of_archive(struct pair *p, struct action *a)
{
    if (a->outcome == NOT_BEGUN) {
        if (!model_call(p->m, "moveVolume", "{" SHOP_JOB ",'instance':0}", SHOP_ARCHIVE)) return REJECTED;
        a->id = arena_str(&p->m->arena, p->m->rig.reply->result->volumes_result->transfers->id);
        model_transfer(p->m, a->id)->size_mb = 2000;
    }
    return model_transfer(p->m, a->id)->ended_ms == NOT_YET ? IN_PROGRESS : SUCCEEDED;
}

/* A long dump needs a quiet shop, so it can only come first. */
static const struct operation_row *draw_operation(struct rng *rng, bool is_first)
{
    static const struct operation_row dump = { "long_dump", long_dump, 60, 0 },
                                      move = { "move_of_archive", move_of_archive, 60, 0 };
    static const char *const names[] = { "release", "release", "forced_release", "revert",  "rollback",
                                         "dump",    "restore", "rehearsal",      "move",    "drain",
                                         "restart", "scaling", "changed_secret", "failover" };
    enum { NAMES = sizeof(names) / sizeof(*names) };
    uint64_t n = rng_below(rng, NAMES + 3);
    if (n < NAMES) return pair_row(names[n]);
    return is_first && n > NAMES ? &dump : &move;
}

static void tick(struct pair *p)
{
    shop_tick(p->shop);
    for (struct action *a = p->actions; a < p->actions + 2; a++)
        if (a->outcome == IN_PROGRESS && now_ms(p) % SECOND < p->m->tick_ms) a->outcome = a->row->advance(p, a);
}

static void pass(struct pair *p, int64_t ms)
{
    for (int64_t end_ms = now_ms(p) + ms; now_ms(p) < end_ms && !*p->m->why;) tick(p);
}

static void begin(struct pair *p, struct action *a)
{
    model_trace(p->m, "== %s begins", a->row->name);
    a->began_ms = now_ms(p);
    a->outcome = a->row->advance(p, a);
}

/* ---------------- the fault ---------------- */

static enum shop_job job_at_fault(const struct incident *x)
{
    return x->fault == WEB_CRASHES ? SHOP_WEB : SHOP_DB;
}

/* Returns false if the job has no process to break just now. */
static bool break_application(struct incident *x)
{
    struct pair *p = &x->pair;
    const struct model_process *working = shop_working(p->shop, job_at_fault(x), false);
    if (!working || !working->is_acknowledged || !p->m->is_connected) return false;

    struct model_process *process = &p->m->processes[working - p->m->processes];
    model_trace(p->m, "== fault %d hits %s", x->fault, process->name.p);
    x->version = shop_process(p->shop, process)->version;
    x->down_ms = now_ms(p) + (x->fault == DB_IS_SICK ? SUSTAINED_MS : 0);
    if (x->fault == WEB_CRASHES)
        p->shop->broken_job[x->version] = SHOP_WEB;
    else
        p->shop->hanging_db_version = x->version;

    if (x->fault == DB_IS_SICK)
        model_fail_checks(p->m, process, 60 * MINUTE);
    else
        model_exit_now(p->m, process, RIG_FAILED);
    return true;
}

/* ---------------- the repairs ---------------- */

static bool repair_has_begun(struct incident *x)
{
    struct pair *p = &x->pair;
    const struct action *a = &x->repair;
    if (a->outcome != IN_PROGRESS) return false;
    if (a->row == pair_row("restore")) return model_transfer(p->m, a->id)->target != NULL;

    /* A revert may find that the site has the version of its target. */
    const struct api_release *r = shop_release(p->shop, "prod", a->number);
    for (uint32_t i = 0; i < r->n_jobs; i++)
        if (str_eq(r->jobs[i].key->name, STR("j3")) && r->jobs[i].started_ms) return true;
    return false;
}

/* ---------------- the judge ---------------- */

static bool wait_is_excused(struct incident *x)
{
    struct pair *p = &x->pair;
    for (const struct action *a = p->actions; a < p->actions + 2; a++)
        if (a->outcome == IN_PROGRESS && (a->row == pair_row("revert") || a->row == pair_row("restore"))) return true;

    /* A database without a process, as on a drained host, can be neither stopped nor used. */
    if (!model_process(p->m, STR("web/prod/j1/0"))) return true;

    /* The site can start only after its database, which a revert never leaves halfway. */
    return x->fault == WEB_CRASHES && (job_of(p, SHOP_DB)->active_update || !shop_working(p->shop, SHOP_DB, false));
}

/* The user asks again each second for as long as the repair is rejected. Returns whether it has begun. */
static bool judge_repair(struct incident *x)
{
    struct pair *p = &x->pair;
    int64_t waited_ms = 0;
    for (int64_t end_ms = now_ms(p) + OBSERVATION_MS; now_ms(p) < end_ms && !*p->m->why; tick(p)) {
        if (shop_working(p->shop, job_at_fault(x), false)) return false;
        if (x->repair.outcome != IN_PROGRESS && now_ms(p) % SECOND < p->m->tick_ms) {
            x->repair.outcome = NOT_BEGUN;
            begin(p, &x->repair);
        }
        if (repair_has_begun(x)) return true;

        bool counts = now_ms(p) >= x->down_ms && p->m->is_connected && !wait_is_excused(x);
        waited_ms = counts ? waited_ms + p->m->tick_ms : 0;
        SHOP_RULE(p->shop, "repairs", waited_ms <= LIMIT_MS, "beside %s and %s, %s has not begun after fault %d",
                  p->actions[0].row->name, p->actions[1].row->name, x->repair.row->name, x->fault);
    }
    return false;
}

void repairs_run_seed(uint64_t seed, char why[256], void *totals)
{
    struct rng rng = { seed };
    const struct operation_row *first = draw_operation(&rng, true), *second = draw_operation(&rng, false);
    struct incident x = { .pair = pair_open(seed, first, second, why), .fault = seed % FAULTS };
    struct pair *p = &x.pair;
    p->shop->migration_waits = model_draw(p->m, 0, 3);
    if (first->advance == long_dump) p->shop->dump_mb = 4000;
    if (first->advance == move_of_archive || second->advance == move_of_archive) shop_add_archive(p->shop);

    /* The fault comes before, between or after the beginnings of the two operations. */
    int moment = model_draw(p->m, first->advance == long_dump, 2);
    bool is_broken = false;
    for (int i = 0; i <= 2 && !*why; i++) {
        for (int64_t end_ms = now_ms(p) + MINUTE; i == moment && !is_broken && now_ms(p) < end_ms; tick(p))
            is_broken = break_application(&x);
        if (i < 2) begin(p, &p->actions[i]);
        pass(p, model_draw(p->m, 0, 20 * SECOND));
    }

    struct repairs_totals *t = totals;
    if (is_broken && !*why) {
        t->played++;
        t->contested += p->actions[0].outcome == IN_PROGRESS || p->actions[1].outcome == IN_PROGRESS;
        x.repair.row = pair_row(x.fault == WEB_CRASHES ? "revert" : "restore");
        t->begun += judge_repair(&x);
    }
    shop_close(p->shop);
}
