#include "admin/server/config/tier_file.h"

#include "core/base/err.h"

static int read_switch(const struct json_file *f, const struct node *tier, const char *name, bool *ret)
{
    const struct node *n = node_member(tier, name);
    *ret = str_eq(json_file_scalar(n), STR("true"));
    if (!n || *ret || str_eq(json_file_scalar(n), STR("false"))) return 0;
    return json_file_error(f, n, "\"%s\" of tier \"%.*s\" must be true or false", name, STR_ARG(tier->name));
}

int tier_file_read(struct sched_config *c, struct json_file *f)
{
    const struct node *root = json_file_parse(f);
    if (!root || json_file_check_object(f, root, "the tier file", "default, tiers")) return ERR_INVALID;
    const struct node *list = node_member(root, "tiers"), *fallback = node_member(root, "default");
    if (!list || list->kind != NODE_OBJECT || !list->first)
        return json_file_error(f, list ? list : root, "\"tiers\" must be an object with at least one tier");

    struct tier_setting *tiers = ARENA_ARRAY(f->arena, struct tier_setting, node_count(list)), *t = tiers;
    bool has_default = false;
    for (const struct node *n = list->first; n; n = n->next) {
        if (n->is_repeated) continue;
        if (json_file_check_object(f, n, "a tier", "preemptible, revocable") ||
            read_switch(f, n, "preemptible", &t->preemptible) || read_switch(f, n, "revocable", &t->revocable))
            return ERR_INVALID;
        has_default |= fallback && str_eq(n->name, fallback->string);
        t++->name = arena_str(f->arena, n->name);
    }
    if (!fallback || !has_default)
        return json_file_error(f, fallback ? fallback : root, "\"default\" must name one of the tiers");

    c->tiers = tiers;
    c->n_tiers = (uint32_t)(t - tiers);
    c->default_tier = fallback->string;
    return 0;
}
