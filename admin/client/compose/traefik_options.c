/* Finds which entry points of the project's Traefik are public, and which of its options may keep visitors out. */
#include "admin/client/compose/mounts.h"
#include "admin/client/compose/sites.h"

/* These options keep no visitor out. Those of entry points and `exposedbydefault` are also interpreted below. */
static const char harmless_options[] =
    "api* ping* log* accesslog* metrics* tracing* global.* certificatesresolvers.* acme* *email serverstransport.* "
    "providers.docker providers.swarm docker docker.domain *docker.endpoint *docker.network *docker.watch "
    "*docker.swarmmode *swarm.endpoint *swarm.network *.exposedbydefault "
    "entrypoints.*.address entrypoints.*.http.redirections.* entrypoints.*.http.tls entrypoints.*.http.tls.domains* "
    "entrypoints.*.http.tls.certresolver entrypoints.*.http3* entrypoints.*.transport.* "
    "entrypoints.*.forwardedheaders.*";

/* Of a Traefik outside the project, only the name of an entry point is known. */
static const char usual_entry_points[] = "web websecure web-secure web_secure http https";

/* Where Traefik looks for a file that replaces its options. */
static const char own_files[] = "/etc /etc/traefik */.config */traefik.yml */traefik.yaml */traefik.toml";

/* Each option has its spelling in the file as its comment. */
static void add_arguments(struct item *options, const struct item *command)
{
    struct item *last = NULL;
    struct str rest = command_line(command);
    for (struct str word; (word = next_word(&rest, " \t\n\"'\\")).n;) {
        if (word.p[0] == '-') {
            word = text_after(word, strspn(word.p, "-"));
            struct str name = lower_case(str_cut(&word, '='));
            last = item_add_element(options, ITEM_TEXT, arena_str(&client.arena, word));
            last->name = name;
            last->comment = arena_strf(&client.arena, "--%s", name.p).p;
        } else if (last && !last->text.n) {
            last->text = word;
        }
    }
}

/* TRAEFIK_LOG_LEVEL stands for --log.level. */
static void add_variables(struct item *options, const struct item *variables)
{
    EACH_ITEM (variable, variables) {
        if (!str_has_prefix(variable->name, "TRAEFIK_")) continue;
        struct buf name = { 0 };
        buf_add_str(&name, lower_case(text_after(variable->name, strlen("TRAEFIK_"))));
        for (size_t i = 0; i < name.len; i++)
            if (name.data[i] == '_') name.data[i] = '.';
        struct item *option = item_add_element(options, ITEM_TEXT, variable->text.p ? variable->text : STR(""));
        option->name = keep_text(&name);
        option->comment = variable->name.p;
    }
}

/* Of ":443", "0.0.0.0:443" or ":443/tcp". */
static bool address_is_public(const struct port_list *published, struct str address)
{
    if (str_has_prefix(address, "0.0.0.0:") || str_has_prefix(address, "[::]:"))
        address = str_c(strrchr(address.p, ':'));
    return str_has_prefix(address, ":") && port_is_public(published, leading_port(text_after(address, 1)));
}

static void read_entry_points(struct traefik *traefik, const struct item *options, const struct port_list *published)
{
    bool has_own = false;
    EACH_ITEM (option, options) {
        if (!matches_any(option->name, "entrypoints.*.address")) continue;
        has_own = true;
        struct str name = text_after(option->name, strlen("entrypoints."));
        if (address_is_public(published, option->text) &&
            item_count(&traefik->public_entry_points) < LIMIT_COMPOSE_ENTRIES)
            item_field(&traefik->public_entry_points, str_cut(&name, '.'), ITEM_NULL);
    }

    /* Without any in the options, they are Traefik's default or in a file, so only their names can tell. */
    struct str names = str_c(has_own ? "" : usual_entry_points);
    while (names.n) item_field(&traefik->public_entry_points, str_cut(&names, ' '), ITEM_NULL);
    if (!traefik->public_entry_points.first) guard_add(&traefik->guard, "the private entry points of Traefik");

    /* A router without entry points is served only where the redirect leads. */
    EACH_ITEM (option, options) {
        if (!matches_any(option->name, "entrypoints.*.redirections.entrypoint.to")) continue;
        if (str_has_prefix(option->text, ":") || item_find(&traefik->public_entry_points, lower_case(option->text)))
            continue;
        guard_add(&traefik->guard, "Traefik's redirect to the entry point %s", option->text.p);
    }
}

struct traefik *read_traefik_options(struct project *p, struct service *s)
{
    struct traefik *traefik = ARENA_NEW(&client.arena, struct traefik);
    traefik->public_entry_points.kind = ITEM_MAP;

    struct item options = { .kind = ITEM_LIST };
    const struct item *command = item_find(s->from, STR("command"));
    if (command) add_arguments(&options, command);
    if (item_find(s->from, STR("entrypoint"))) guard_add(&traefik->guard, "Traefik's \"entrypoint\"");

    /* Traefik reads variables only if it has no arguments. */
    if (!options.first && item_find(s->from, STR("env_file"))) guard_add(&traefik->guard, "Traefik's env_file");
    add_variables(&options, item_find(s->from, STR("environment")));

    EACH_ITEM (option, &options) {
        if (!matches_any(option->name, harmless_options)) guard_add(&traefik->guard, "Traefik's %s", option->comment);
        if (name_ends_in(option->name, ".exposedbydefault") && option->text.n)
            traefik->requires_enable |= !item_is_true(option);
    }
    EACH_ITEM (path, mounted_paths(p, s))
        if (matches_any(path->name, own_files)) guard_add(&traefik->guard, "Traefik's settings in %s", path->name.p);

    read_entry_points(traefik, &options, published_ports(p, s));
    return traefik;
}

void check_entry_points(const struct traefik *traefik, struct service *s, const struct item *label)
{
    struct str rest = lower_case(label->text);
    for (struct str name; (name = next_word(&rest, ", ")).n;) {
        if (traefik ? item_find(&traefik->public_entry_points, name) != NULL : is_listed(name, usual_entry_points))
            continue;
        guard_add(&s->guard, "the entry point %s", name.p);
    }
}
