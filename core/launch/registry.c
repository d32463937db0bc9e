#include "core/launch/registry.h"

#include "core/json/tree.h"
#include "core/json/write.h"

enum docker_setting docker_setting_at(struct str path)
{
    struct str names[2] = { { 0 } };
    uint32_t depth = 0;
    while (path.n) {
        struct str name = str_cut(&path, '/');
        if (!name.n || str_eq(name, STR("."))) continue;
        if (str_eq(name, STR("..")) && !depth) return DOCKER_UNKNOWN;

        if (str_eq(name, STR("..")))
            depth--;
        else if (++depth <= 2)
            names[depth - 1] = name;
    }

    if (depth == 1 && str_eq(names[0], STR(".dockercfg"))) return DOCKER_OLD_LOGINS;
    if (depth < 2 || !str_eq(names[0], STR(REGISTRY_LOGIN_DIRECTORY))) return DOCKER_IGNORES;
    if (str_eq(names[1], STR("cli-plugins"))) return DOCKER_PLUGIN;
    return str_eq(names[1], STR("config.json")) ? DOCKER_CONFIG : DOCKER_IGNORES;
}

/* With a credential helper, `docker login` leaves only an empty entry in the file. */
static bool has_credentials(const struct node *entry)
{
    static const char *const names[] = { "auth", "password", "identitytoken", "registrytoken" };
    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++) {
        const struct node *value = node_member(entry, names[i]);
        if (value && value->kind == NODE_STRING && value->string.n) return true;
    }
    return false;
}

struct str registry_logins(struct str config, struct arena *a)
{
    if (!config.n) return (struct str){ 0 };

    const char *at, *why;
    const struct node *auths = node_member(node_parse(config, a, &at, &why), "auths");
    if (!auths || auths->kind != NODE_OBJECT) return (struct str){ 0 };

    const struct node *entry = auths->first;
    while (entry && !has_credentials(entry)) entry = entry->next;
    if (!entry) return (struct str){ 0 };

    struct buf json = { 0 };
    buf_addc(&json, '{');
    json_add_name(&json, STR("auths"));
    buf_add_str(&json, auths->source);
    buf_addc(&json, '}');
    return buf_take(&json, a);
}
