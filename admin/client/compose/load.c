/* Reads one Compose file into a tree of items: YAML, and the variables of the shell and of .env. */
#include "admin/client/compose/project.h"
#include "core/base/limits.h"
#include "core/base/textfile.h"
#include "core/json/yaml.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

/* ---------------- variables ---------------- */

static struct str look_up_in_files(const struct scope *scope, struct str name)
{
    if (!scope) return (struct str){ 0 };
    struct str value = look_up_in_files(scope->outer, name);
    for (uint32_t i = scope->dotenv.n; i-- > 0 && !value.p;)
        if (str_eq(scope->dotenv.v[i].name, name)) value = scope->dotenv.v[i].value;
    return value;
}

static struct str look_up(void *arg, struct str name)
{
    const struct scope *scope = arg;
    struct str value = str_c(getenv(arena_str(&client.arena, name).p));
    if (!value.p) value = look_up_in_files(scope, name);
    if (!value.p && str_eq(name, STR("COMPOSE_PROJECT_NAME"))) return scope->project->name;
    return value;
}

struct variable_source scope_variables(struct scope *scope)
{
    return (struct variable_source){ look_up, scope };
}

struct str variable_at(const struct item *at, struct str name)
{
    return look_up(at->scope, name);
}

bool is_project_variable(const struct scope *scope, struct env_variable variable)
{
    while (scope->outer) scope = scope->outer;
    return str_eq(look_up((struct scope *)scope, variable.name), variable.value);
}

/* For the value of a variable whose name says that it is a password. */
static struct str look_up_as_password(void *arg, struct str name)
{
    const struct scope *scope = arg;
    struct str value = look_up(arg, name);
    if (is_password((struct env_variable){ STR("PASSWORD"), value }))
        secret_of_variable(scope, scope->owner, (struct env_variable){ name, value });
    return value;
}

static struct str look_up_masked(void *arg, struct str name)
{
    const struct scope *scope = arg;
    struct env_variable variable = { name, look_up(arg, name) };
    if (!has_password(scope, variable)) return variable.value;
    return strf("%%secret:%s%%", secret_of_variable(scope, scope->owner, variable)->name.p);
}

/* False after an error. */
static bool count_file(struct project *p, const char *path)
{
    if (++p->used.files > LIMIT_COMPOSE_FILES && !p->status)
        p->status = fail(STATUS_CONFIG, "%s: a project must have at most %d files", path, LIMIT_COMPOSE_FILES);
    return !p->status;
}

void scope_load_variables(struct scope *scope, const char *path)
{
    struct project *p = scope->project;
    if (!count_file(p, path)) return;

    struct str bytes;
    const char *problem = path_read(path, LIMIT_ENV_FILE_BYTES, &bytes);
    if (problem) {
        p->status = fail(STATUS_CONFIG, "%s", problem);
        return;
    }

    struct variable_source outside = scope_variables(scope);
    struct env_file file = env_file_parse(bytes, &outside, &client.arena);
    passwords_trace(p, &file);
    struct item *at = ARENA_NEW(&client.arena, struct item);
    *at = (struct item){ .path = path, .line = file.problem ? file.line : file.unset_line };
    if (file.problem)
        project_error(p, at, "%s", file.problem);
    else if (file.unset_line)
        note_add(p, at, "\"$\" names a variable that is not set; for a dollar sign, put the value in single quotes");

    /* Only the copies of earlier files can add up. */
    count_tree_bytes(p, at, scope->dotenv.n * sizeof(struct env_variable));
    struct env_variable *all = ARENA_ARRAY(&client.arena, struct env_variable, scope->dotenv.n + file.n + 1);
    for (uint32_t i = 0; i < scope->dotenv.n; i++) all[i] = scope->dotenv.v[i];
    for (uint32_t i = 0; i < file.n; i++) all[scope->dotenv.n++] = file.v[i];
    scope->dotenv.v = all;
}

/* What `DB_PASSWORD: ${PG}` uses is a password wherever else the file uses it. */
static void find_passwords(struct item *item)
{
    EACH_ITEM (child, item) find_passwords(child);
    if (item->kind != ITEM_TEXT) return;

    struct str value = item->text, name = item->name;
    if (!name.p) name = str_cut(&value, '=');
    if (!is_password((struct env_variable){ name, STR("any") })) return;

    struct buf unused = { 0 };
    interpolate(&(struct interpolation){ { look_up_as_password, item->scope }, .max_bytes = LIMIT_COMPOSE_BYTES },
                value, &unused);
    buf_release(&unused);
}

/* So is a variable that is the value of a secret. */
static void find_secret_variables(const struct item *root)
{
    EACH_ITEM (secret, item_find(root, STR("secrets"))) {
        const struct item *variable = item_find(secret, STR("environment"));
        root->scope->owner = secret->name;
        if (variable && variable->text.n) look_up_as_password(root->scope, variable->text);
    }
}

static void interpolate_text(struct project *p, struct item *item)
{
    struct buf text = { 0 }, masked = { 0 };
    struct interpolation in = { scope_variables(item->scope), .max_bytes = LIMIT_COMPOSE_BYTES };
    const char *problem = interpolate(&in, item->text, &text);
    if (in.required.p)
        project_error(p, item, "variable %.*s is required: %.*s", STR_ARG(in.required), STR_ARG(in.message));
    else if (problem)
        project_error(p, item, "%s", problem);
    else if (in.unset.p)
        note_action(p, item,
                    "variable %.*s is not set, and is empty here; set it in .env, or write $$ for a dollar sign",
                    STR_ARG(in.unset));

    in.source.lookup = look_up_masked;
    interpolate(&in, item->text, &masked);
    item->text = keep_text(&text);
    item->masked = keep_text(&masked);
    assert(item->text.p && item->masked.p);
    if (str_eq(item->masked, item->text)) item->masked = (struct str){ 0 };

    p->used.value_bytes += item->text.n;
    if (p->used.value_bytes > LIMIT_COMPOSE_BYTES)
        project_error(p, item, "the values must have at most %d bytes in total", LIMIT_COMPOSE_BYTES);
    if (strlen(item->text.p) != item->text.n || textfile_invalid_line(item->text))
        project_error(p, item, "a value must be UTF-8, without a NUL character");
}

static void interpolate_all(struct item *item)
{
    struct project *p = item->scope->project;
    if (p->status) return;
    if (item->kind == ITEM_TEXT) interpolate_text(p, item);
    EACH_ITEM (child, item) interpolate_all(child);
}

/* Visits each service, volume and so on as the owner of its values. A field such as `name` owns its own. */
static void visit_definitions(struct item *root, void (*visit)(struct item *definition))
{
    EACH_ITEM (field, root) {
        root->scope->owner = field->name;
        if (field->kind != ITEM_MAP) {
            visit(field);
            continue;
        }
        EACH_ITEM (definition, field) {
            root->scope->owner = definition->name;
            visit(definition);
        }
    }
}

/* ---------------- YAML ---------------- */

struct source_file {
    struct scope *scope;
    const char *path;
    struct json_text text;
    const struct node *documents; /* the list of them; NULL: the file has one */
};

static struct item *item_of_node(struct project *p, const struct source_file *file, const struct node *n)
{
    static const enum item_kind kinds[] = {
        [NODE_NULL] = ITEM_NULL,   [NODE_BOOL] = ITEM_TEXT,  [NODE_NUMBER] = ITEM_TEXT,
        [NODE_STRING] = ITEM_TEXT, [NODE_ARRAY] = ITEM_LIST, [NODE_OBJECT] = ITEM_MAP
    };
    struct item *item = ARENA_NEW(&client.arena, struct item);
    *item = (struct item){ .kind = kinds[n->kind], .name = n->name, .path = file->path, .scope = file->scope };
    item->tag = json_text_tag(&file->text, n->source.p);
    item->line = json_text_locate(&file->text, &(struct text_cursor){ 0 }, n->start).line;
    if (item->kind == ITEM_TEXT) item->text = n->kind == NODE_STRING ? n->string : arena_str(&client.arena, n->source);

    /* In a list, such as `command`, Compose rejects what is no string. */
    if (n->name.p && item->kind == ITEM_TEXT && json_text_is_plain(&file->text, n->source.p))
        resolve_plain_scalar(p, item);

    if (n->is_repeated) project_error(p, item, "\"%s\" appears twice", n->name.p);
    if (n->name.p && strlen(n->name.p) != n->name.n) project_error(p, item, "a name must not have a NUL character");
    if (node_count(n) > LIMIT_COMPOSE_ENTRIES)
        project_error(p, item, "a list or a mapping must have at most %d entries", LIMIT_COMPOSE_ENTRIES);

    for (const struct node *child = n->first; child && !p->status; child = child->next) {
        /* Extensions at the top only hold what aliases refer to, and those are expanded. */
        if (n->parent == file->documents && str_has_prefix(child->name, "x-")) continue;
        item_append(item, item_of_node(p, file, child));
    }
    return item;
}

/* As path_read(). */
static const char *read_standard_input(struct project *p, struct str *ret)
{
    if (!p->standard_input.p) {
        struct buf bytes = { 0 };
        buf_commit(&bytes, fread(buf_reserve(&bytes, LIMIT_COMPOSE_BYTES + 1), 1, LIMIT_COMPOSE_BYTES + 1, stdin));
        p->standard_input = keep_text(&bytes);
    }
    *ret = p->standard_input;
    return ferror(stdin) ? "standard input cannot be read" : NULL;
}

void count_tree_bytes(struct project *p, const struct item *at, size_t bytes)
{
    p->used.tree_bytes += bytes;
    if (p->used.tree_bytes > LIMIT_COMPOSE_BYTES)
        project_error(p, at, "the files must have at most %d bytes, with all that \"extends\" and \"include\" copy",
                      LIMIT_COMPOSE_BYTES);
}

/* Unset after an error. */
static struct str read_text(struct project *p, const char *path)
{
    struct str bytes;
    const char *problem =
        strcmp(path, "-") == 0 ? read_standard_input(p, &bytes) : path_read(path, LIMIT_COMPOSE_BYTES, &bytes);
    if (!problem && bytes.n > LIMIT_COMPOSE_BYTES) problem = textf("%s is too large", path);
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

/* A list of its documents, or NULL after an error. */
static struct item *read_yaml(struct scope *scope, const char *path)
{
    static const char *const tags[] = { [TAG_RESET - 1] = "!reset", [TAG_OVERRIDE - 1] = "!override", NULL };
    struct project *p = scope->project;
    struct str yaml = read_text(p, path);
    if (p->status) return NULL;

    struct source_file file = { .scope = scope, .path = path };
    struct yaml_reader reader = { .arena = &client.arena, .max_bytes = LIMIT_COMPOSE_BYTES, .tags = tags };
    if (!yaml_to_json(&reader, yaml, &file.text)) {
        p->status =
            fail(STATUS_CONFIG, "%s:%u:%u: %s", path, reader.error_at.line, reader.error_at.column, reader.error.p);
        return NULL;
    }

    const char *at, *why;
    const struct node *root = node_parse(file.text.json, &client.arena, &at, &why);
    if (!root) p->status = fail(STATUS_CONFIG, "%s: %s", path, why);
    if (!root) return NULL;

    if (reader.n_documents > 1) file.documents = root;
    struct item *item = item_of_node(p, &file, root);
    count_tree_bytes(p, item, yaml.n > file.text.json.n ? yaml.n : file.text.json.n);
    if (p->status) return NULL;
    if (file.documents) return item;

    struct item *documents = item_new(ITEM_LIST);
    item_append(documents, item);
    return documents;
}

/* ---------------- lists that stand for maps ---------------- */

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
        field->scope = element->scope;
        field->line = element->line;
        field->text = has_value ? value : (struct str){ 0 };
        field->masked = (struct str){ 0 };
        if (!element->masked.p) continue;

        if (str_has_prefix(element->masked, textf("%s=", field->name.p)))
            field->masked = text_after(element->masked, name.n + 1);
        else
            project_error(p, element, "a password must be the value in NAME=value, and no part of the name");
    }
    if (element) project_error(p, element, "this entry must be a string");
}

/* ---------------- files ---------------- */

static void prepare_document(struct project *p, struct item *root)
{
    if (root->kind != ITEM_MAP) project_error(p, root, "a Compose file must have \"services\"");
    if (p->status) return;

    /* The values may use the project's name, which is known once all files have been read. */
    const struct item *name = item_find(root, STR("name"));
    if (!p->root && !root->scope->outer && name && name->text.n && !strchr(name->text.p, '$')) p->name = name->text;
    visit_definitions(root, find_passwords);
    find_secret_variables(root);
    visit_definitions(root, interpolate_all);

    EACH_ITEM (service, expect(p, item_find(root, STR("services")), ITEM_MAP)) {
        expect(p, service, ITEM_MAP);
        item_make_map(p, item_find(service, STR("environment")));
        item_make_map(p, item_find(service, STR("labels")));
        item_make_map(p, item_find(service, STR("depends_on")));
    }
}

struct item *load_file(struct scope *scope, const char *path)
{
    struct project *p = scope->project;
    struct item *documents = count_file(p, path) ? read_yaml(scope, path) : NULL;
    EACH_ITEM (root, documents) prepare_document(p, root);
    return p->status ? NULL : documents;
}
