/* Reads a Compose file into a tree of items: YAML, the variables of the shell and of .env, and `extends`. */
#include "admin/client/compose/project.h"
#include "core/base/limits.h"
#include "core/base/textfile.h"
#include "core/json/yaml.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---------------- variables ---------------- */

static struct str look_up(void *arg, struct str name)
{
    const struct project *p = arg;
    const char *value = getenv(arena_str(&client.arena, name).p);
    if (value) return str_c(value);

    for (uint32_t i = 0; i < p->dotenv.n; i++)
        if (str_eq(p->dotenv.v[i].name, name)) return p->dotenv.v[i].value;
    if (str_eq(name, STR("COMPOSE_PROJECT_NAME"))) return p->name;
    return (struct str){ 0 };
}

struct variable_source project_variables(struct project *p)
{
    return (struct variable_source){ look_up, p };
}

/* For the value of a variable whose name says that it is a password. */
static struct str look_up_as_password(void *arg, struct str name)
{
    struct str value = look_up(arg, name);
    if (is_password((struct env_variable){ STR("PASSWORD"), value })) secret_of_variable(arg, name, value);
    return value;
}

static struct str look_up_masked(void *arg, struct str name)
{
    struct str value = look_up(arg, name);
    if (!has_password(arg, (struct env_variable){ name, value })) return value;
    return arena_strf(&client.arena, "%%secret:%s%%", secret_of_variable(arg, name, value)->name.p);
}

static void load_dotenv(struct project *p)
{
    struct item *at = ARENA_NEW(&client.arena, struct item);
    at->path = path_beside(&(struct item){ .path = p->path }, STR(".env"));

    /* A directory of this name is usually a virtual environment of Python. */
    struct stat st;
    if (stat(at->path, &st) < 0 || S_ISDIR(st.st_mode)) return;

    struct str bytes;
    const char *problem = path_read(at->path, LIMIT_ENV_FILE_BYTES, &bytes);
    if (problem) {
        p->status = fail(STATUS_CONFIG, "%s", problem);
        return;
    }

    struct variable_source shell = project_variables(p);
    p->dotenv = env_file_parse(bytes, &shell, &client.arena);
    at->line = p->dotenv.problem ? p->dotenv.line : p->dotenv.unset_line;
    if (p->dotenv.problem)
        project_error(p, at, "%s", p->dotenv.problem);
    else if (p->dotenv.unset_line)
        note_add(p, at, "\"$\" names a variable that is not set; for a dollar sign, put the value in single quotes");
}

/* What `DB_PASSWORD: ${PG}` uses is a password wherever else the file uses it. */
static void find_passwords(struct project *p, const struct item *item)
{
    EACH_ITEM (child, item) find_passwords(p, child);
    if (item->kind != ITEM_TEXT) return;

    struct str value = item->text, name = item->name;
    if (!name.p) name = str_cut(&value, '=');
    if (!is_password((struct env_variable){ name, STR("any") })) return;

    struct buf unused = { 0 };
    interpolate(&(struct interpolation){ { look_up_as_password, p }, .max_bytes = LIMIT_COMPOSE_BYTES }, value,
                &unused);
    buf_release(&unused);
}

/* So is a variable that is the value of a secret. */
static void find_secret_variables(struct project *p, const struct item *root)
{
    EACH_ITEM (secret, item_find(root, STR("secrets"))) {
        const struct item *variable = item_find(secret, STR("environment"));
        if (variable && variable->text.n) look_up_as_password(p, variable->text);
    }
}

static void interpolate_text(struct project *p, struct item *item)
{
    struct buf text = { 0 }, masked = { 0 };
    struct interpolation in = { project_variables(p), .max_bytes = LIMIT_COMPOSE_BYTES };
    const char *problem = interpolate(&in, item->text, &text);
    if (in.required.p)
        project_error(p, item, "variable %.*s is required: %.*s", STR_ARG(in.required), STR_ARG(in.message));
    else if (problem)
        project_error(p, item, "%s", problem);
    else if (in.unset.p)
        note_add(p, item, "variable %.*s is not set, and is empty here; set it in .env, or write $$ for a dollar sign",
                 STR_ARG(in.unset));

    in.source.lookup = look_up_masked;
    interpolate(&in, item->text, &masked);
    item->text = keep_text(&text);
    item->masked = keep_text(&masked);
    if (str_eq(item->masked, item->text)) item->masked = (struct str){ 0 };

    p->loaded_bytes += item->text.n;
    if (p->loaded_bytes > LIMIT_COMPOSE_BYTES)
        project_error(p, item, "the values must have at most %d bytes in total", LIMIT_COMPOSE_BYTES);
    if (strlen(item->text.p) != item->text.n || textfile_invalid_line(item->text))
        project_error(p, item, "a value must be UTF-8, without a NUL character");
}

static void interpolate_all(struct project *p, struct item *item)
{
    if (p->status) return;
    if (item->kind == ITEM_TEXT) interpolate_text(p, item);
    EACH_ITEM (child, item) interpolate_all(p, child);
}

/* ---------------- YAML ---------------- */

struct source_file {
    const char *path;
    struct json_text text;
};

static struct item *item_of_node(struct project *p, const struct source_file *file, const struct node *n)
{
    static const enum item_kind kinds[] = {
        [NODE_NULL] = ITEM_NULL,   [NODE_BOOL] = ITEM_TEXT,  [NODE_NUMBER] = ITEM_TEXT,
        [NODE_STRING] = ITEM_TEXT, [NODE_ARRAY] = ITEM_LIST, [NODE_OBJECT] = ITEM_MAP
    };
    struct item *item = ARENA_NEW(&client.arena, struct item);
    *item = (struct item){ .kind = kinds[n->kind], .name = n->name, .path = file->path };
    item->line = json_text_locate(&file->text, &(struct text_cursor){ 0 }, n->start).line;
    if (item->kind == ITEM_TEXT) item->text = n->kind == NODE_STRING ? n->string : arena_str(&client.arena, n->source);

    if (n->is_repeated) project_error(p, item, "\"%s\" appears twice", n->name.p);
    if (n->name.p && strlen(n->name.p) != n->name.n) project_error(p, item, "a name must not have a NUL character");
    if (node_count(n) > LIMIT_COMPOSE_ENTRIES)
        project_error(p, item, "a list or a mapping must have at most %d entries", LIMIT_COMPOSE_ENTRIES);

    for (const struct node *child = n->first; child && !p->status; child = child->next) {
        /* Extensions at the top only hold what aliases refer to, and those are expanded. */
        if (!n->parent && str_has_prefix(child->name, "x-")) continue;
        item_append(item, item_of_node(p, file, child));
    }
    return item;
}

/* Unset after an error. */
static struct str read_text(struct project *p, const char *path)
{
    struct str bytes;
    const char *problem = path_read(path, LIMIT_COMPOSE_BYTES, &bytes);
    if (!problem && bytes.n > LIMIT_COMPOSE_BYTES) problem = arena_strf(&client.arena, "%s is too large", path).p;
    if (problem) {
        p->status = fail(STATUS_CONFIG, "%s", problem);
        return (struct str){ 0 };
    }

    struct buf content = { 0 };
    struct item at = { .path = path };
    buf_add_str(&content, bytes);
    problem = textfile_decode(&content, &at.line);
    if (problem) project_error(p, &at, "%s", problem);
    return keep_text(&content);
}

/* NULL after an error. */
static struct item *read_yaml(struct project *p, const char *path)
{
    struct str yaml = read_text(p, path);
    if (p->status) return NULL;

    struct source_file file = { .path = path };
    struct yaml_reader reader = { .arena = &client.arena, .max_bytes = LIMIT_COMPOSE_BYTES };
    if (!yaml_to_json(&reader, yaml, &file.text)) {
        p->status =
            fail(STATUS_CONFIG, "%s:%u:%u: %s", path, reader.error_at.line, reader.error_at.column, reader.error.p);
        return NULL;
    }

    const char *at, *why;
    const struct node *root = node_parse(file.text.json, &client.arena, &at, &why);
    if (!root) p->status = fail(STATUS_CONFIG, "%s: %s", path, why);
    struct item *item = root ? item_of_node(p, &file, root) : NULL;
    return p->status ? NULL : item;
}

/* ---------------- lists that stand for maps ---------------- */

/* The text after the first `n` bytes. */
static struct str after(struct str text, uint32_t n)
{
    assert(n <= text.n);
    return (struct str){ text.p + n, text.n - n };
}

void item_make_map(struct project *p, struct item *item)
{
    if (!item || item->kind != ITEM_LIST) {
        expect(p, item, ITEM_MAP);
        return;
    }

    struct item *element = item->first;
    item->kind = ITEM_MAP;
    item->first = item->last = NULL;
    for (; element && expect(p, element, ITEM_TEXT); element = element->next) {
        struct str value = element->text, name = str_cut(&value, '=');
        bool has_value = name.n < element->text.n;
        struct item *field = item_field(item, arena_str(&client.arena, name), has_value ? ITEM_TEXT : ITEM_NULL);
        field->path = element->path;
        field->line = element->line;
        field->text = has_value ? value : (struct str){ 0 };
        field->masked = (struct str){ 0 };
        if (!element->masked.p) continue;

        if (str_has_prefix(element->masked, arena_strf(&client.arena, "%s=", field->name.p).p))
            field->masked = after(element->masked, name.n + 1);
        else
            project_error(p, element, "a password must be the value in NAME=value, and no part of the name");
    }
    if (element) project_error(p, element, "this entry must be a string");
}

/* ---------------- files ---------------- */

/* Its `services`, or NULL after an error. */
static struct item *load_services(struct project *p, const char *path)
{
    struct item *root = item_find(p->files, str_c(path));
    if (root) return item_take(root, "services");

    root = read_yaml(p, path);
    if (!root) return NULL;
    root->name = str_c(path);
    item_append(p->files, root);

    /* The values may use the project's name. */
    const struct item *name = item_find(root, STR("name"));
    if (root == p->files->first && name && name->text.n && !strchr(name->text.p, '$')) p->name = name->text;
    find_passwords(p, root);
    find_secret_variables(p, root);
    interpolate_all(p, root);

    struct item *services = expect(p, item_take(root, "services"), ITEM_MAP);
    if (!item_first(services)) project_error(p, root, "a Compose file must have \"services\"");
    if (item_count(services) > LIMIT_COMPOSE_SERVICES)
        project_error(p, services, "a Compose file must have at most %d services", LIMIT_COMPOSE_SERVICES);
    EACH_ITEM (service, services) {
        if (!expect(p, service, ITEM_MAP)) project_error(p, service, "service \"%s\" is empty", service->name.p);
        item_make_map(p, item_find(service, STR("environment")));
        item_make_map(p, item_find(service, STR("labels")));
        item_make_map(p, item_find(service, STR("depends_on")));
    }
    return p->status ? NULL : services;
}

/* ---------------- extends ---------------- */

/* Gives `own` what it lacks of `base`. Lists are joined, except for commands. */
static void merge(struct item *own, const struct item *base)
{
    if (is_listed(own->name, "command entrypoint test")) return;
    if (own->kind == ITEM_MAP && base->kind == ITEM_MAP) {
        struct item *fields = item_copy(base);
        EACH_ITEM (field, fields) {
            struct item *same = item_find(own, field->name);
            if (!same) continue;
            bool is_list = is_listed(field->name, "env_file dns dns_search tmpfs");
            if (is_list) item_make_list(same);
            if (is_list) item_make_list(field);
            merge(same, field);
        }
        EACH_ITEM (field, base)
            if (!item_find(own, field->name)) item_append(own, item_copy(field));
    } else if (own->kind == ITEM_LIST && base->kind == ITEM_LIST) {
        struct item *joined = item_copy(base);
        EACH_ITEM (element, own) item_append(joined, item_copy(element));
        own->first = joined->first;
        own->last = joined->last;
    }
}

static void resolve_extends(struct project *p, struct item *service, unsigned depth)
{
    struct item *extends = item_find(service, STR("extends"));
    if (p->status || !extends || extends->kind == ITEM_NULL) return;
    if (depth == LIMIT_COMPOSE_EXTENDS_DEPTH || item_count(p->files) > LIMIT_COMPOSE_FILES) {
        project_error(p, extends, "\"extends\" must not form a cycle, nor have more than %d levels or %d files",
                      LIMIT_COMPOSE_EXTENDS_DEPTH, LIMIT_COMPOSE_FILES);
        return;
    }

    const struct item *name = extends, *file = item_take(extends, "file");
    if (extends->kind == ITEM_MAP) name = item_take(extends, "service");
    struct item *services = load_services(p, file ? path_beside(file, text_of(p, file)) : service->path);
    struct item *base = name ? item_find(services, text_of(p, name)) : NULL;
    if (!base) {
        project_error(p, extends, "\"extends\" must name a service that exists");
        return;
    }

    resolve_extends(p, base, depth + 1);
    *extends = (struct item){ .name = extends->name, .next = extends->next, .is_read = true };
    if (!p->status) merge(service, base);
}

/* Compose merges such a file by itself. */
static void note_override_file(struct project *p)
{
    struct str name = path_last_name(str_c(p->path)), extension = name, stem = str_cut(&extension, '.');
    if (!is_listed(stem, "compose docker-compose") || !is_listed(extension, "yaml yml")) return;

    for (struct str extensions = STR("yaml yml"); extensions.n;) {
        extension = str_cut(&extensions, ' ');
        struct str other = arena_strf(&client.arena, "%.*s.override.%.*s", STR_ARG(stem), STR_ARG(extension));
        if (access(path_beside(p->root, other), F_OK) == 0)
            note_untranslated(p, p->root,
                              "%s: import the output of `docker compose config --no-interpolate` to get both", other.p);
    }
}

void project_load(struct project *p)
{
    p->files = item_new(ITEM_MAP);
    p->volume_users = item_new(ITEM_MAP);
    p->not_needed = item_new(ITEM_MAP);

    load_dotenv(p);
    struct item *services = p->status ? NULL : load_services(p, p->path);
    EACH_ITEM (service, services) resolve_extends(p, service, 0);
    if (p->status) return;

    p->root = p->files->first;
    note_override_file(p);
}
