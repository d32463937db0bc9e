#include "core/placement/fit/filter.h"

#include "core/base/limits.h"
#include "core/store/store.h"

#include <assert.h>

/* ---------------- the aggregate ---------------- */

struct aggregate_count {
    struct map_link by_key; /* first member; attribute, NUL, value */
    int32_t n;
};

/* NULL: the value has no count, and `adds` is not set. */
static struct aggregate_count *find_count(struct aggregate *a, struct str attribute, struct str value, bool adds)
{
    char few[256], *text = few;
    if ((size_t)attribute.n + 1 + value.n > sizeof(few)) text = xmalloc((size_t)attribute.n + 1 + value.n);
    if (attribute.n) memcpy(text, attribute.p, attribute.n);
    text[attribute.n] = '\0';
    if (value.n) memcpy(text + attribute.n + 1, value.p, value.n);

    struct str key = { text, attribute.n + 1 + value.n };
    struct aggregate_count *c = (struct aggregate_count *)map_find(&a->counts, key);
    if (!c && adds) c = map_add_new(&a->counts, key, sizeof(*c));
    if (text != few) free(text);
    return c;
}

static void count_value(struct aggregate *a, struct str attribute, struct str value, int32_t n)
{
    struct aggregate_count *c = find_count(a, attribute, value, true);
    c->n += n;
    if (!c->n) map_delete(&a->counts, c);
}

void aggregate_add(struct aggregate *a, const struct api_host_attributes *host, int32_t n)
{
    for (uint32_t i = 0; i < host->n_attributes; i++)
        for (uint32_t j = 0; j < host->attributes[i].n_values; j++)
            count_value(a, host->attributes[i].name, host->attributes[i].values[j], n);
    if (host_name_is_attribute(host)) count_value(a, STR("host"), host->host, n);
}

int32_t aggregate_get(const struct aggregate *a, struct str attribute, struct str value)
{
    if (!a || !a->counts.first) return 0;
    const struct aggregate_count *c = find_count((struct aggregate *)a, attribute, value, false);
    return c ? c->n : 0;
}

void aggregate_release(struct aggregate *a)
{
    map_delete_all(&a->counts);
}

/* ---------------- vetoes ---------------- */

static void add_veto(struct vetoes *out, enum veto_type type, struct str what, int32_t score)
{
    assert(out->n < RES_KINDS);
    if (what.n > LIMIT_VETO_NAME_BYTES) what.n = LIMIT_VETO_NAME_BYTES;
    out->v[out->n++] = (struct veto){ type, what, score };
}

static void check_dedicated(const struct api_host_attributes *host, const struct api_task_config *config,
                            struct vetoes *out)
{
    if (host_attribute(host, STR("dedicated")).n && !config_is_dedicated(config))
        add_veto(out, VETO_DEDICATED_CONSTRAINT_MISMATCH, (struct str){ 0 }, SCORE_DEDICATED);
}

static void check_maintenance(const struct filter_agent *o, int64_t threshold_ms, int64_t now_ms, struct vetoes *out)
{
    enum api_maintenance_mode mode = o->host ? o->host->mode : API_MAINTENANCE_MODE_NONE;
    if (mode == API_MAINTENANCE_MODE_DRAINED)
        add_veto(out, VETO_MAINTENANCE, STR("drained"), SCORE_MAINTENANCE);
    else if (mode == API_MAINTENANCE_MODE_DRAINING ||
             (o->unavailable_from_ms >= 0 && now_ms > o->unavailable_from_ms - threshold_ms))
        add_veto(out, VETO_MAINTENANCE, STR("draining"), SCORE_MAINTENANCE);
}

static bool value_matches(const struct api_value_constraint *c, struct attribute_values attribute)
{
    bool found = false;
    for (uint32_t i = 0; i < attribute.n && !found; i++)
        found = attribute_value_in(attribute.v[i], c->values, c->n_values);
    return found != c->negated;
}

static int32_t limit_allows(const struct api_constraint *c, struct attribute_values attribute,
                            const struct aggregate *aggregate, int32_t most)
{
    for (uint32_t i = 0; i < attribute.n; i++) {
        int64_t left = (int64_t)c->constraint->limit->limit - aggregate_get(aggregate, c->name, attribute.v[i]);
        if (left <= 0) return 0;
        if (left < most) most = (int32_t)left;
    }
    return most;
}

/* Checks value constraints first, since they are cheap and their vetoes last. Stops at the first failure. */
static void check_constraints(const struct api_host_attributes *host, const struct api_task_config *config,
                              const struct aggregate *aggregate, struct vetoes *out)
{
    for (uint32_t i = 0; i < config->n_constraints; i++) {
        const struct api_constraint *c = &config->constraints[i];
        if (!c->constraint || !c->constraint->value) continue;
        if (value_matches(c->constraint->value, host_attribute(host, c->name))) continue;
        add_veto(out, VETO_CONSTRAINT_MISMATCH, c->name, SCORE_CONSTRAINT);
        return;
    }
    for (uint32_t i = 0; i < config->n_constraints; i++) {
        const struct api_constraint *c = &config->constraints[i];
        if (!c->constraint || !c->constraint->limit) continue;

        /* A host without the attribute does not match, since tasks on it cannot be counted. */
        struct attribute_values attribute = host_attribute(host, c->name);
        if (attribute.n && limit_allows(c, attribute, aggregate, 1)) continue;
        add_veto(out, attribute.n ? VETO_LIMIT_NOT_SATISFIED : VETO_CONSTRAINT_MISMATCH, c->name, SCORE_CONSTRAINT);
        return;
    }
}

static const struct {
    struct str name;
    int32_t range; /* how much may be missing per point of the score */
} kinds[RES_KINDS] = {
    [RES_CPUS] = { { "CPU", 3 }, 16 },         [RES_RAM_MB] = { { "RAM", 3 }, 24576 },
    [RES_DISK_MB] = { { "disk", 4 }, 460800 }, [RES_PORTS] = { { "ports", 5 }, 1000 },
    [RES_GPUS] = { { "GPU", 3 }, 4 },
};

int64_t resource_score(enum resource_kind kind, milli missing)
{
    int64_t score = missing > 0 ? missing / kinds[kind].range : 0;
    return score > 1000 ? 1000 : score;
}

bool veto_is_port(const struct veto *v)
{
    return v->type == VETO_INSUFFICIENT_RESOURCES && v->what.n > 5 && memcmp(v->what.p, "port ", 5) == 0;
}

void vetoes_add_port(struct vetoes *v, struct str label)
{
    if (v->n && v->v[0].type != VETO_INSUFFICIENT_RESOURCES) return;
    for (uint32_t i = 0; i < v->n; i++) {
        if (veto_resource(&v->v[i]) != RES_PORTS) continue;
        v->v[i].what = label;
        return;
    }
    add_veto(v, VETO_INSUFFICIENT_RESOURCES, label, (int32_t)resource_score(RES_PORTS, MILLI));
}

enum resource_kind veto_resource(const struct veto *v)
{
    if (veto_is_port(v)) return RES_PORTS;
    for (int k = 0; k < RES_KINDS && v->type == VETO_INSUFFICIENT_RESOURCES; k++)
        if (str_eq(v->what, kinds[k].name)) return (enum resource_kind)k;
    return RES_CPUS;
}

void vetoes_add_shortage(struct vetoes *v, enum resource_kind kind, milli missing)
{
    add_veto(v, VETO_INSUFFICIENT_RESOURCES, kinds[kind].name, (int32_t)resource_score(kind, missing));
}

void filter_resources(const milli available[RES_KINDS], const struct request *request, struct vetoes *out)
{
    for (int k = 0; k < RES_KINDS; k++)
        if (request->total[k] && request->total[k] > available[k])
            vetoes_add_shortage(out, (enum resource_kind)k, request->total[k] - available[k]);
}

bool filter_agent(const struct filter_agent *agent, const struct api_task_config *config,
                  const struct aggregate *aggregate, const struct sched_config *sc, int64_t now_ms,
                  struct vetoes *ret_vetoes)
{
    ret_vetoes->n = 0;
    check_dedicated(agent->host, config, ret_vetoes);
    if (!ret_vetoes->n) check_maintenance(agent, sc->unavailability_threshold, now_ms, ret_vetoes);
    if (!ret_vetoes->n) check_constraints(agent->host, config, aggregate, ret_vetoes);
    return ret_vetoes->n == 0;
}

int32_t filter_limits_allow(const struct api_host_attributes *host, const struct api_task_config *config,
                            const struct aggregate *aggregate, int32_t most)
{
    for (uint32_t i = 0; i < config->n_constraints; i++) {
        const struct api_constraint *c = &config->constraints[i];
        if (c->constraint && c->constraint->limit)
            most = limit_allows(c, host_attribute(host, c->name), aggregate, most);
    }
    return most;
}

bool filter_host(const struct api_host_attributes *host, const struct api_task_config *config)
{
    struct vetoes vetoes = { 0 };
    check_dedicated(host, config, &vetoes);
    if (!vetoes.n) check_constraints(host, config, NULL, &vetoes);
    return !vetoes.n;
}

bool filter_only_dedicated(const struct api_host_attributes *host, const struct api_task_config *config)
{
    struct vetoes of_host = { 0 }, of_job = { 0 };
    check_dedicated(host, config, &of_host);
    if (!of_host.n) return false;
    check_constraints(host, config, NULL, &of_job);
    return !of_job.n;
}

uint32_t filter_cost(const struct api_task_config *config)
{
    /* With the highest cost, a step can still find an agent and compare it with a few others. */
    enum { COMPARISONS_PER_LOOK = 64, HIGHEST_COST = LIMIT_STEP_OFFER_LOOKS / 5 };
    size_t comparisons = 2 * (size_t)config->n_constraints;
    for (uint32_t i = 0; i < config->n_constraints; i++) {
        const struct api_task_constraint *c = config->constraints[i].constraint;
        if (c && c->value) comparisons += attribute_search_cost(c->value->values, c->value->n_values);
    }
    size_t cost = 1 + comparisons / COMPARISONS_PER_LOOK;
    return cost < HIGHEST_COST ? (uint32_t)cost : HIGHEST_COST;
}

int64_t vetoes_score(const struct vetoes *v)
{
    int64_t sum = 0;
    for (uint32_t i = 0; i < v->n; i++) sum += v->v[i].score;
    return sum;
}

void veto_text(const struct veto *v, struct buf *out)
{
    switch (v->type) {
    case VETO_DEDICATED_CONSTRAINT_MISMATCH:
        buf_adds(out, "Host is dedicated");
        return;
    case VETO_MAINTENANCE:
        buf_addf(out, "Host %.*s for maintenance", STR_ARG(v->what));
        return;
    case VETO_CONSTRAINT_MISMATCH:
        buf_addf(out, "Constraint not satisfied: %.*s", STR_ARG(v->what));
        return;
    case VETO_LIMIT_NOT_SATISFIED:
        buf_addf(out, "Limit not satisfied: %.*s", STR_ARG(v->what));
        return;
    case VETO_INSUFFICIENT_RESOURCES:
        buf_addf(out, "Insufficient: %.*s", STR_ARG(v->what));
        return;
    case VETO_TYPES:
        break;
    }
    assert(!"no such veto");
}

const char *veto_type_name(enum veto_type t)
{
    static const char *const names[VETO_TYPES] = {
        [VETO_DEDICATED_CONSTRAINT_MISMATCH] = "dedicated_constraint_mismatch",
        [VETO_MAINTENANCE] = "maintenance",
        [VETO_CONSTRAINT_MISMATCH] = "constraint_mismatch",
        [VETO_LIMIT_NOT_SATISFIED] = "limit_not_satisfied",
        [VETO_INSUFFICIENT_RESOURCES] = "insufficient_resources",
    };
    return names[t];
}

bool config_has_limit_constraint(const struct api_task_config *config)
{
    for (uint32_t i = 0; i < config->n_constraints; i++)
        if (config->constraints[i].constraint && config->constraints[i].constraint->limit) return true;
    return false;
}

bool config_same_constraints(const struct api_task_config *x, const struct api_task_config *y)
{
    if (x->n_constraints != y->n_constraints) return false;
    for (uint32_t i = 0; i < x->n_constraints; i++)
        if (thrift_compare(&api_constraint_desc, &x->constraints[i], &y->constraints[i]) != 0) return false;
    return true;
}
