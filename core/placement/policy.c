#include "core/placement/policy.h"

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

static void prefer(struct policy *p, const struct api_metadata *m)
{
    const uint32_t n = sizeof(PREFERENCE_KEY) - 1;
    if (m->key.n <= n || memcmp(m->key.p, PREFERENCE_KEY, n) != 0 || !m->value.n) return;
    bool avoid = m->value.p[0] == '!';
    p->preferences[p->n_preferences++] = (struct preference){ .attribute = { m->key.p + n, m->key.n - n },
                                                              .values = { m->value.p + avoid, m->value.n - avoid },
                                                              .avoid = avoid };
}

void policy_init(struct policy *p, const struct api_task_config *config, const struct sched_config *sc, struct arena *a)
{
    *p = (struct policy){ .kind = sc->placement_policy };
    if (config->n_metadata) p->preferences = ARENA_ARRAY(a, struct preference, config->n_metadata);
    for (uint32_t i = 0; i < config->n_metadata; i++) {
        if (str_eq(config->metadata[i].key, POLICY_KEY)) choose(p, config->metadata[i].value);
        prefer(p, &config->metadata[i]);
    }
}

/* ---------------- points ---------------- */

/* Whether the list "a,b,c" has the value. */
static bool lists(struct str list, struct str value)
{
    for (const char *at = list.p, *end = list.p + list.n; at <= end;) {
        const char *comma = memchr(at, ',', (size_t)(end - at));
        const char *stop = comma ? comma : end;
        if (attribute_value_eq((struct str){ at, (uint32_t)(stop - at) }, value)) return true;
        at = stop + 1;
    }
    return false;
}

static bool is_met(const struct preference *p, const struct api_host_attributes *host)
{
    struct attribute_values a = host_attribute(host, p->attribute);
    for (uint32_t i = 0; i < a.n; i++)
        if (lists(p->values, a.v[i])) return !p->avoid;
    return p->avoid;
}

/* A host without the attribute comes last. */
static int64_t count_on(const struct api_host_attributes *host, struct str attribute, const struct aggregate *job)
{
    struct attribute_values a = host_attribute(host, attribute);
    if (!a.n) return INT64_MAX;
    int64_t most = 0;
    for (uint32_t i = 0; i < a.n; i++) {
        int64_t n = aggregate_get(job, attribute, a.v[i]);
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
                            const struct sched_config *sc)
{
    struct points r = { { 0 } };
    for (uint32_t i = 0; i < p->n_preferences; i++) r.v[POINT_PREFERENCES] += !is_met(&p->preferences[i], host);
    if (p->kind == PLACE_SPREAD_HOSTS) r.v[POINT_POLICY] = count_on(host, STR("host"), job);
    if (p->kind == PLACE_SPREAD_RACKS) r.v[POINT_POLICY] = count_on(host, STR("rack"), job);
    for (uint32_t i = 0; p->kind == PLACE_PACK && i < sc->n_offer_order; i++)
        r.v[POINT_POLICY + i] = size_by(sc->offer_order[i], agent, sc);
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
