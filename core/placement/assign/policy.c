#include "core/placement/assign/policy.h"

#include "core/base/limits.h"
#include "core/placement/placement.h"

#include <stdlib.h>

#define POLICY_KEY STR("aurora.placement")
#define PREFERENCE_KEY "aurora.prefer."

/* ---------------- what the job says ---------------- */

static const struct str names[] = { [PLACE_FIRST_FIT] = { "FIRST_FIT", 9 },
                                    [PLACE_PACK] = { "PACK", 4 },
                                    [PLACE_SPREAD_HOSTS] = { "SPREAD_HOSTS", 12 },
                                    [PLACE_SPREAD_RACKS] = { "SPREAD_RACKS", 12 } };

/* An unknown name changes nothing: metadata belongs to the user. */
static void choose(struct policy *p, struct str name)
{
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
        if (str_eq(names[i], name)) p->kind = (enum placement_policy)i;
}

static int by_hash(const void *a, const void *b)
{
    uint64_t x = ((const struct preferred_value *)a)->hash, y = ((const struct preferred_value *)b)->hash;
    return (x > y) - (x < y);
}

/* The values in the list "a,b,c". Stops counting at most + 1. */
static uint32_t count_values(struct str list, uint32_t most)
{
    uint32_t n = 1;
    for (const char *at = list.p, *end = list.p + list.n; n <= most && (at = memchr(at, ',', (size_t)(end - at))); at++)
        n++;
    return n;
}

/* Splits the list once, so that its length hardly matters when agents are compared. */
static void index_values(struct policy *p, struct preference *to, struct str list, struct arena *a)
{
    uint32_t left = LIMIT_PREFERRED_VALUES - p->n_values, n = count_values(list, left);
    p->exceeds_limits |= n > left;
    if (n > left) n = left;
    p->n_values += n;

    to->values = ARENA_ARRAY(a, struct preferred_value, n);
    for (uint32_t i = 0; i < n; i++) {
        struct str value = str_cut(&list, ',');
        if (value.n <= LIMIT_AGENT_TEXT_BYTES) /* no agent has a longer one */
            to->values[to->n_values++] = (struct preferred_value){ attribute_hash(STR(""), value), value };
    }
    qsort(to->values, to->n_values, sizeof(*to->values), by_hash);
}

static bool is_preference(const struct api_metadata *m)
{
    return str_has_prefix(m->key, PREFERENCE_KEY) && m->key.n > STR(PREFERENCE_KEY).n && m->value.n;
}

size_t policy_count_values(const struct api_task_config *config)
{
    size_t n = 0;
    for (uint32_t i = 0; i < config->n_metadata; i++)
        if (is_preference(&config->metadata[i])) n += count_values(config->metadata[i].value, UINT32_MAX);
    return n;
}

static void prefer(struct policy *p, const struct api_metadata *m, struct arena *a)
{
    const uint32_t n = sizeof(PREFERENCE_KEY) - 1;
    if (!is_preference(m)) return;
    if (p->n_preferences == LIMIT_PREFERENCES) {
        p->n_dropped++;
        p->exceeds_limits = true;
        return;
    }
    struct preference *added = &p->preferences[p->n_preferences++];
    *added = (struct preference){ .attribute = { m->key.p + n, m->key.n - n }, .avoid = m->value.p[0] == '!' };
    index_values(p, added, (struct str){ m->value.p + added->avoid, m->value.n - added->avoid }, a);
}

void policy_init(struct policy *p, const struct api_task_config *config, const struct sched_config *sc, struct arena *a)
{
    *p = (struct policy){ .kind = sc->placement_policy };
    uint32_t most = config->n_metadata < LIMIT_PREFERENCES ? config->n_metadata : LIMIT_PREFERENCES;
    if (most) p->preferences = ARENA_ARRAY(a, struct preference, most);
    for (uint32_t i = 0; i < config->n_metadata; i++) {
        if (str_eq(config->metadata[i].key, POLICY_KEY)) choose(p, config->metadata[i].value);
        prefer(p, &config->metadata[i], a);
    }
}

/* The index of the next entry, from `at` on, that says where the task wants to run. */
static uint32_t next_wish(const struct api_task_config *c, uint32_t at)
{
    while (at < c->n_metadata && !is_preference(&c->metadata[at]) && !str_eq(c->metadata[at].key, POLICY_KEY)) at++;
    return at;
}

bool placement_same_preferences(const struct api_task_config *a, const struct api_task_config *b)
{
    uint32_t i = next_wish(a, 0), k = next_wish(b, 0);
    for (; i < a->n_metadata && k < b->n_metadata; i = next_wish(a, i + 1), k = next_wish(b, k + 1))
        if (!str_eq(a->metadata[i].key, b->metadata[k].key) || !str_eq(a->metadata[i].value, b->metadata[k].value))
            return false;
    return i == a->n_metadata && k == b->n_metadata;
}

/* ---------------- points ---------------- */

static bool lists(const struct preference *p, struct str value)
{
    struct preferred_value wanted = { .hash = attribute_hash(STR(""), value) };
    const struct preferred_value *found = bsearch(&wanted, p->values, p->n_values, sizeof(wanted), by_hash);
    return found && attribute_value_eq(found->value, value);
}

static bool is_met(const struct preference *p, const struct api_host_attributes *host)
{
    struct attribute_values a = host_attribute(host, p->attribute);
    for (uint32_t i = 0; i < a.n; i++)
        if (lists(p, a.v[i])) return !p->avoid;
    return p->avoid;
}

/* A host without the attribute comes last. */
static int64_t count_on(const struct api_host_attributes *host, struct str attribute, const struct aggregate *job,
                        const struct aggregate *extras)
{
    struct attribute_values a = host_attribute(host, attribute);
    if (!a.n) return INT64_MAX;
    int64_t most = 0;
    for (uint32_t i = 0; i < a.n; i++) {
        int64_t n = aggregate_get(job, attribute, a.v[i]) - aggregate_get(extras, attribute, a.v[i]);
        if (n > most) most = n;
    }
    return most;
}

static int64_t size_by(enum offer_key key, const struct offer_traits *agent, const struct sched_config *sc)
{
    static const enum resource_kind kinds[] = {
        [OFFER_BY_CPU] = RES_CPUS, [OFFER_BY_MEMORY] = RES_RAM_MB, [OFFER_BY_DISK] = RES_DISK_MB
    };
    if (key != OFFER_BY_REVOCABLE_CPU) return agent->free[0][kinds[key]];
    milli revocable = agent->free[1][RES_CPUS] - (sc->enable_revocable_cpus ? 0 : agent->free[0][RES_CPUS]);
    return revocable ? revocable : INT64_MAX;
}

struct points policy_points(const struct policy *p, const struct offer_traits *agent,
                            const struct api_host_attributes *host, const struct aggregate *job,
                            const struct aggregate *extras, const struct sched_config *sc)
{
    struct points r = { { 0 } };
    for (uint32_t i = 0; i < p->n_preferences; i++) r.v[POINT_PREFERENCES] += !is_met(&p->preferences[i], host);
    if (p->kind == PLACE_SPREAD_HOSTS) r.v[POINT_POLICY] = count_on(host, STR("host"), job, extras);
    if (p->kind == PLACE_SPREAD_RACKS) r.v[POINT_POLICY] = count_on(host, STR("rack"), job, extras);
    for (uint32_t i = 0; p->kind == PLACE_PACK && i < sc->n_offer_order; i++)
        r.v[POINT_POLICY + i] = size_by(sc->offer_order[i], agent, sc);
    return r;
}

struct points policy_spread_points(const struct policy *p, const struct api_host_attributes *host, int32_t siblings,
                                   const struct aggregate *job, const struct aggregate *extras)
{
    /* Only racks add something to the count of siblings. */
    struct policy spreading = *p;
    if (p->kind != PLACE_SPREAD_RACKS) spreading.kind = PLACE_FIRST_FIT;
    struct points r = policy_points(&spreading, NULL, host, job, extras, NULL);
    r.v[POINT_SIBLINGS] = siblings;
    return r;
}

int points_cmp(const struct points *a, const struct points *b)
{
    for (int i = 0; i < POLICY_POINTS; i++)
        if (a->v[i] != b->v[i]) return a->v[i] < b->v[i] ? -1 : 1;
    return 0;
}

bool points_none(const struct points *p)
{
    return points_cmp(p, &(struct points){ { 0 } }) == 0;
}
