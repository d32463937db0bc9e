#include "test/sim/lib/wishes.h"

#include <assert.h>
#include <string.h>

/* ---------------- services: looking ---------------- */

static int count_version(const struct wished_service *w, int version)
{
    int n = 0;
    for (int i = 0; i < WISH_INSTANCES; i++) n += w->on[i] == version;
    return n;
}

int wished_size(const struct wished_service *w)
{
    return WISH_INSTANCES - count_version(w, 0);
}

bool wished_is_mixed(const struct wished_service *w)
{
    for (int i = 0; i < WISH_INSTANCES; i++)
        if (w->on[i]) return count_version(w, w->on[i]) < wished_size(w);
    return false;
}

bool wished_is_broken(const struct wished_service *w)
{
    for (int i = 0; i < WISH_INSTANCES; i++)
        if (version_is_broken(w->on[i])) return true;
    return false;
}

int wished_previous(const struct wished_service *w)
{
    for (int r = w->n_releases - 1; r >= 0; r--) {
        int version = w->releases[r].file.version;
        bool is_there = w->life == LIFE_STOPPED
                            ? version == w->releases[w->current].file.version
                            : w->life == LIFE_RUNNING && count_version(w, version) == wished_size(w);
        if (!version_is_broken(version) && !w->releases[r].has_failed && !is_there) return r;
    }
    return -1;
}

/* ---------------- services: deploys ---------------- */

static unsigned first_ids(int size)
{
    assert(size > 0 && size <= WISH_INSTANCES);
    return (1u << size) - 1;
}

static unsigned ids_of_file(struct wish_file file)
{
    return file.ids ? file.ids : first_ids(file.size);
}

static unsigned present_ids(const struct wished_service *w)
{
    unsigned ids = 0;
    for (int i = 0; i < WISH_INSTANCES; i++) ids |= (unsigned)(w->on[i] != 0) << i;
    return ids;
}

static void fill(struct wished_service *w, int version, unsigned ids)
{
    for (int i = 0; i < WISH_INSTANCES; i++) w->on[i] = ids >> i & 1 ? version : 0;
    w->life = LIFE_RUNNING;
}

/* A job stands for the newest good release that its instances have, or else for the newest. */
static void choose_current(struct wished_service *w)
{
    int best = -1;
    for (int r = 0; r < w->n_releases; r++)
        if (count_version(w, w->releases[r].file.version) &&
            (best < 0 || !w->releases[r].has_failed || w->releases[best].has_failed))
            best = r;
    assert(best >= 0);
    w->current = best;
}

static void end_update(struct wished_service *w, bool has_failed)
{
    assert(w->is_updating);
    w->is_updating = w->awaits_promotion = false;
    w->releases[w->n_releases - 1].has_failed = has_failed;
    choose_current(w);
}

static bool has_same_settings(struct wish_file a, struct wish_file b)
{
    return a.batch == b.batch && a.has_canary == b.has_canary && a.rolls_back == b.rolls_back;
}

/* `keeps_settings`: they make no release by themselves. */
static bool deploy(struct wished_service *w, struct wish_file file, bool keeps_settings)
{
    if (w->is_updating) return false;
    struct wished_service goal = *w;
    fill(&goal, file.version, ids_of_file(file));
    bool is_there = memcmp(goal.on, w->on, sizeof(w->on)) == 0;
    if (is_there && (keeps_settings || has_same_settings(file, w->releases[w->current].file))) return true;

    assert(w->n_releases < WISH_RELEASES);
    w->current = w->n_releases;
    w->releases[w->n_releases++] = (struct wish_release){ .file = file };
    if (is_there) return true;

    w->is_updating = w->life == LIFE_RUNNING;
    memcpy(w->before, w->on, sizeof(w->on));
    if (!w->is_updating) fill(w, file.version, ids_of_file(file));
    return true;
}

bool wish_run(struct wished_service *w, struct wish_file file)
{
    return deploy(w, file, false);
}

/* The first instance to try a version is one that already has it, or else a new one, a broken one, the lowest. */
static int first_to_try(const struct wished_service *w, struct wish_file file)
{
    unsigned ids = ids_of_file(file);
    for (int i = 0; i < WISH_INSTANCES; i++)
        if (ids >> i & 1 && w->on[i] == file.version) return i;
    if (ids & ~present_ids(w)) return __builtin_ctz(ids & ~present_ids(w));

    for (int i = 0; i < WISH_INSTANCES; i++)
        if (ids >> i & 1 && version_is_broken(w->on[i])) return i;
    return __builtin_ctz(ids);
}

void wish_roll(struct wished_service *w)
{
    assert(w->is_updating && !w->awaits_promotion);
    struct wish_file file = w->releases[w->current].file;
    bool changes_version = count_version(w, file.version) < wished_size(w);
    if (version_is_broken(file.version) && file.rolls_back) {
        wish_rollback(w);
        return;
    }

    w->on[first_to_try(w, file)] = file.version;
    bool is_complete = wished_size(w) == file.size && count_version(w, file.version) == file.size;
    if (version_is_broken(file.version))
        end_update(w, true);
    else if (file.has_canary && changes_version && !is_complete)
        w->awaits_promotion = true;
    else
        wish_promote(w);
}

void wish_promote(struct wished_service *w)
{
    fill(w, w->releases[w->current].file.version, ids_of_file(w->releases[w->current].file));
    end_update(w, false);
}

void wish_rollback(struct wished_service *w)
{
    memcpy(w->on, w->before, sizeof(w->on));
    end_update(w, true);
}

void wish_abort(struct wished_service *w, const int on[WISH_INSTANCES])
{
    memmove(w->on, on, sizeof(w->on));
    end_update(w, true);
}

bool wish_revert(struct wished_service *w, int release)
{
    int chosen = release >= 0 ? release : wished_previous(w);
    if (w->life == LIFE_UNKNOWN || chosen < 0) return false;
    struct wish_file file = w->releases[chosen].file;
    file.has_canary = false;
    file.ids = 0;
    if (release < 0) {
        file.ids = w->life == LIFE_RUNNING ? present_ids(w) : w->idle_ids;
        file.size = __builtin_popcount(file.ids);
    }
    return deploy(w, file, release == w->current);
}

/* ---------------- services: size and life ---------------- */

static void remove_all(struct wished_service *w, enum wish_life life)
{
    if (w->life == LIFE_RUNNING) w->idle_ids = present_ids(w);
    memset(w->on, 0, sizeof(w->on));
    w->life = life;
}

/* A job that was killed with a failed release starts as the last one that did not fail. */
static bool start_with(struct wished_service *w, unsigned ids)
{
    if (w->life == LIFE_ENDED && w->releases[w->current].has_failed) {
        w->current = w->n_releases - 1;
        while (w->releases[w->current].has_failed) w->current--; /* the first one was a creation */
    }
    fill(w, w->releases[w->current].file.version, ids);
    return true;
}

bool wish_scale(struct wished_service *w, int size)
{
    if (w->life == LIFE_UNKNOWN || w->is_updating || wished_is_mixed(w)) return false;
    if (w->life != LIFE_RUNNING) return !size || start_with(w, first_ids(size));
    if (!size) return wish_stop(w);
    fill(w, w->releases[w->current].file.version, first_ids(size));
    return true;
}

bool wish_stop(struct wished_service *w)
{
    if (w->life == LIFE_UNKNOWN || w->is_updating) return false;
    remove_all(w, LIFE_STOPPED);
    return true;
}

bool wish_start(struct wished_service *w)
{
    if (w->life == LIFE_UNKNOWN || w->is_updating) return false;
    return w->life == LIFE_RUNNING || start_with(w, w->idle_ids);
}

bool wish_kill(struct wished_service *w, int instance)
{
    if (w->is_updating) return false;
    if (instance >= 0) {
        w->on[instance] = 0;
        choose_current(w);
    } else if (w->life != LIFE_UNKNOWN) {
        remove_all(w, LIFE_ENDED);
    }
    return true;
}

bool wish_forget(struct wished_service *w)
{
    if (w->life == LIFE_UNKNOWN || w->life == LIFE_RUNNING) return false;
    *w = (struct wished_service){ 0 };
    return true;
}

/* ---------------- batch and cron jobs ---------------- */

static void add_run(struct wished_runs *w, struct wish_run run)
{
    if (w->n_runs < WISH_RUNS) w->n_runs++;
    memmove(w->runs + 1, w->runs, (size_t)(w->n_runs - 1) * sizeof(*w->runs));
    w->runs[0] = run;
}

void wish_trigger(struct wished_runs *w)
{
    assert(w->life == LIFE_RUNNING);
    if (w->active && !w->replaces) {
        if (w->runs[0].outcome != OUTCOME_SKIPPED) add_run(w, (struct wish_run){ .outcome = OUTCOME_SKIPPED });
        return;
    }
    wish_end_run(w, OUTCOME_REPLACED);
    add_run(w, (struct wish_run){ .outcome = OUTCOME_SUCCEEDED, .is_open = true });
    w->active = (1U << w->size) - 1;
}

void wish_end_instance(struct wished_runs *w, int instance, enum wish_outcome outcome)
{
    assert(w->active >> instance & 1);
    struct wish_run *run = w->runs[0].is_open ? &w->runs[0] : &w->runs[1];
    w->active &= ~(1U << instance);
    run->is_open = w->active;
    if (outcome > run->outcome) run->outcome = outcome;
}

void wish_end_run(struct wished_runs *w, enum wish_outcome outcome)
{
    for (int i = 0; i < WISH_INSTANCES; i++)
        if (w->active >> i & 1) wish_end_instance(w, i, outcome);
}

const struct wish_run *wished_last_run(const struct wished_runs *w)
{
    for (int i = 0; i < w->n_runs; i++)
        if (!w->runs[i].is_open && w->runs[i].outcome != OUTCOME_SKIPPED) return &w->runs[i];
    return NULL;
}

bool wished_is_overdue(const struct wished_runs *w)
{
    const struct wish_run *last = wished_last_run(w);
    return w->active && (w->runs[0].outcome == OUTCOME_SKIPPED || (last && last->outcome == OUTCOME_REPLACED));
}
