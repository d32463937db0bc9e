#include "core/sched/settings.h"

#include "core/base/quantity.h"

#include <stdlib.h>

static const struct tier_setting default_tiers[] = {
    { { "preemptible", 11 }, true, false },
    { { "preferred", 9 }, false, false },
    { { "revocable", 9 }, true, true },
};

/* The default of allowed_job_environments, for callers without regular expressions. */
static bool default_environment_ok(struct str env, void *arg)
{
    (void)arg;
    if (str_eq(env, STR("prod")) || str_eq(env, STR("devel")) || str_eq(env, STR("test"))) return true;
    if (env.n < 7 || memcmp(env.p, "staging", 7) != 0) return false;
    for (uint32_t i = 7; i < env.n; i++)
        if (env.p[i] < '0' || env.p[i] > '9') return false;
    return true;
}

static int64_t duration_in(double unit, const char *text)
{
    double value;
    if (!quantity_duration(str_c(text), unit, QUANTITY_UNIT_REQUIRED, &value)) abort();
    return (int64_t)value;
}

#define DEFAULT_BOOL(text) str_eq(STR(text), STR("true"))
#define DEFAULT_INT(text) strtoll(text, NULL, 10)
#define DEFAULT_DOUBLE(text) strtod(text, NULL)
#define DEFAULT_TEXT(text) STR(text)
#define DEFAULT_REGEX(text) STR(text)
#define DEFAULT_TIME(text) duration_in(QUANTITY_MS, text)
#define DEFAULT_SECONDS(text) duration_in(QUANTITY_SECONDS, text)

void sched_config_defaults(struct sched_config *c)
{
    *c = (struct sched_config){
        .stats_url_prefix = STR(""),
        .environment_ok = default_environment_ok,
        .tiers = (struct tier_setting *)default_tiers,
        .n_tiers = sizeof default_tiers / sizeof *default_tiers,
        .default_tier = STR("preemptible"),
        .allow_mesos = true,
        .offer_order = { OFFER_BY_CPU, OFFER_BY_MEMORY, OFFER_BY_DISK },
        .n_offer_order = 3,
    };
#define SETTING(name, kind, def, rule, help) c->name = DEFAULT_##kind(def);
#include "core/sched/settings.def"
#undef SETTING
}

const struct tier_setting *tier_named(const struct sched_config *c, struct str name)
{
    for (uint32_t i = 0; i < c->n_tiers; i++)
        if (str_eq(c->tiers[i].name, name)) return &c->tiers[i];
    return NULL;
}
