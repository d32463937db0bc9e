/* Makes one tree of a project's files: those of the command line, and those that `include` and `extends` name. */
#include "admin/client/compose/project.h"

#include <sys/stat.h>
#include <unistd.h>

enum { ITEM_OVERHEAD_BYTES = 4 }; /* about what its punctuation takes in a file */

/* The services or the files that are being resolved, from the innermost. */
struct chain {
    struct str identity;
    const char *name;
    const struct chain *outer;
};

/* False, with an error at `field`, if the innermost link closes a cycle or is one too many. */
static bool check_chain(struct project *p, const struct item *field, const struct chain *chain)
{
    const char *names = chain->name;
    unsigned depth = 0;
    for (const struct chain *link = chain->outer; link; link = link->outer, depth++) {
        names = textf("%s -> %s", link->name, names);
        if (str_eq(link->identity, chain->identity))
            project_error(p, field, "\"%s\" forms a cycle: %s", field->name.p, names);
    }
    if (depth > LIMIT_COMPOSE_DEPTH)
        project_error(p, field, "\"%s\" must have at most %d levels", field->name.p, LIMIT_COMPOSE_DEPTH);
    return !p->status;
}

static struct scope *scope_new(struct project *p, struct scope *outer, struct str directory)
{
    struct scope *scope = ARENA_NEW(&client.arena, struct scope);
    *scope = (struct scope){ p, outer, directory, .extended.kind = ITEM_MAP };
    return scope;
}

static void load_dotenv(struct scope *scope)
{
    /* A directory of this name is usually a virtual environment of Python. */
    const char *path = textf("%.*s.env", STR_ARG(scope->directory));
    struct stat st;
    if (stat(path, &st) == 0 && !S_ISDIR(st.st_mode)) scope_load_variables(scope, path);
}

/* Makes merge_finish() remove the field. It may be NULL. */
static void discard(struct item *field)
{
    if (field) field->tag = TAG_RESET;
}

/* ---------------- extends ---------------- */

static size_t tree_bytes(const struct item *item)
{
    size_t bytes = (size_t)item->name.n + item->text.n + ITEM_OVERHEAD_BYTES;
    EACH_ITEM (child, item) bytes += tree_bytes(child);
    return bytes;
}

/* NULL after an error. */
static struct item *extended_file(struct scope *scope, const char *path)
{
    struct str real = path_resolved(path);
    struct item *root = item_find(&scope->extended, real);
    if (root) return root;

    root = item_first(load_file(scope_new(scope->project, scope, directory_of(path)), path));
    if (!root) return NULL;
    for (struct item *later = root->next; later; later = later->next) merge_files(scope->project, root, later);
    root->name = real;
    item_append(&scope->extended, root);
    return root;
}

static struct chain link_of(const struct item *root, const struct item *service, const struct chain *outer)
{
    struct str identity = strf("%s:%s", path_resolved(root->path).p, service->name.p);
    return (struct chain){ identity, service->name.p, outer };
}

/* `root` is the file of the service, and `chain` begins with it. */
static void resolve_extends(struct scope *scope, const struct item *root, struct item *service,
                            const struct chain *chain)
{
    struct project *p = scope->project;
    struct item *extends = item_take(service, "extends");
    if (p->status || !extends || extends->tag == TAG_RESET) return;

    const struct item *name = extends, *file = item_take(extends, "file");
    if (extends->kind == ITEM_MAP) name = item_take(extends, "service");
    if (file) root = extended_file(scope, path_beside(file, text_of(p, file)));
    struct item *base = name ? item_find(item_find(root, STR("services")), text_of(p, name)) : NULL;
    if (!base || base->kind != ITEM_MAP) {
        project_error(p, extends, "\"extends\" must name a service that exists");
        return;
    }

    struct chain next = link_of(root, base, chain);
    if (check_chain(p, extends, &next)) resolve_extends(scope, root, base, &next);
    count_tree_bytes(p, extends, tree_bytes(base));
    if (p->status) return;

    discard(extends);
    struct item *merged = item_copy(base);
    merge_finish(merged);
    merge_services(p, merged, service);
    service->first = merged->first;
    service->last = merged->last;
}

/* ---------------- include ---------------- */

static struct item *load_files(struct scope *scope, struct texts paths, const struct item *include,
                               const struct chain *outer);

/* Of a string or a list, which may be NULL. */
static struct texts paths_of(struct project *p, struct item *item)
{
    if (item) item_make_list(item);
    struct texts paths = { 0 };
    EACH_ITEM (path, expect(p, item, ITEM_LIST)) texts_add(&paths, path_beside(path, text_of(p, path)));
    return paths;
}

/* NULL after an error or a note. */
static struct item *load_included(const struct item *include, struct item *entry, const struct chain *chain)
{
    struct project *p = entry->scope->project;
    struct texts paths = paths_of(p, entry->kind == ITEM_MAP ? item_take(entry, "path") : entry);
    struct texts variables = paths_of(p, item_take(entry, "env_file"));
    const struct item *directory = item_take(entry, "project_directory");
    notes_add_unread(p, entry, STR("include."));
    if (!paths.n) project_error(p, entry, "an entry of \"include\" must have \"path\"");
    if (p->status) return NULL;

    /* Compose can also fetch it from a registry or from Git. */
    if (access(paths.v[0], F_OK) != 0) {
        p->missing_include = paths.v[0];
        note_untranslated(p, entry, "include: the services of %s are missing, because there is no such file",
                          paths.v[0]);
        return NULL;
    }

    struct scope *scope = scope_new(p, entry->scope, directory_of(paths.v[0]));
    if (directory) scope->directory = strf("%s/", path_beside(directory, text_of(p, directory)));
    for (uint32_t i = 0; i < variables.n; i++) scope_load_variables(scope, variables.v[i]);
    if (!variables.n) load_dotenv(scope);
    return load_files(scope, paths, include, chain);
}

/* The specification asks for a warning, and Compose merges the two. One file may be included more than once. */
static void merge_included(struct project *p, struct item *all, struct item *more)
{
    EACH_ITEM (service, item_find(more, STR("services"))) {
        const struct item *other = item_find(item_find(all, STR("services")), service->name);
        if (other && !str_eq(path_resolved(other->path), path_resolved(service->path)))
            note_add(p, service, "service \"%s\" is also in the included %s, and is merged with that one",
                     service->name.p, other->path);
    }
    merge_files(p, all, more);
}

static void resolve_include(struct project *p, struct item *root, const struct chain *chain)
{
    struct item *include = expect(p, item_take(root, "include"), ITEM_LIST);
    if (!include || include->tag == TAG_RESET) return;

    struct item all = { .kind = ITEM_MAP };
    EACH_ITEM (entry, include) {
        struct item *included = load_included(include, entry, chain);
        if (!included) continue;
        discard(item_find(included, STR("name")));
        merge_finish(included);
        merge_included(p, &all, included);
    }

    discard(include);
    merge_included(p, &all, root);
    root->first = all.first;
    root->last = all.last;
}

/* ---------------- a project ---------------- */

static void resolve_document(struct scope *scope, struct item *root, const struct chain *chain)
{
    resolve_include(scope->project, root, chain);
    EACH_ITEM (service, item_find(root, STR("services"))) {
        struct chain first = link_of(root, service, NULL);
        resolve_extends(scope, root, service, &first);
    }
}

/* `include` is the field that names the files, or NULL. Returns NULL after an error. */
static struct item *load_files(struct scope *scope, struct texts paths, const struct item *include,
                               const struct chain *outer)
{
    struct project *p = scope->project;
    struct item *all = NULL;
    for (uint32_t i = 0; i < paths.n; i++) {
        struct chain chain = { path_resolved(paths.v[i]), paths.v[i], outer };
        if (include && !check_chain(p, include, &chain)) return NULL;
        const struct item *documents = load_file(scope, paths.v[i]);
        if (!documents) return NULL;

        /* The documents of one file are merged as files are. */
        EACH_ITEM (root, documents) {
            resolve_document(scope, root, &chain);
            if (all)
                merge_files(p, all, root);
            else
                all = root;
            merge_finish(all);
        }
    }
    return p->status ? NULL : all;
}

static void load_all(struct project *p)
{
    memset(&p->used, 0, sizeof(p->used));
    p->notes = p->last_note = NULL;

    struct scope *scope = scope_new(p, NULL, directory_of(p->path));
    load_dotenv(scope);
    p->root = load_files(scope, p->paths, NULL, NULL);
}

static void check_services(struct project *p)
{
    struct item *services = item_take(p->root, "services");
    if (!item_first(services)) project_error(p, p->root, "a Compose file must have \"services\"");
    if (item_count(services) > LIMIT_COMPOSE_SERVICES)
        project_error(p, services, "a Compose file must have at most %d services", LIMIT_COMPOSE_SERVICES);
    EACH_ITEM (service, services)
        if (service->kind != ITEM_MAP) project_error(p, service, "service \"%s\" is empty", service->name.p);
}

/* Compose merges such a file by itself, unless files are named. */
static void note_override_file(struct project *p)
{
    struct str name = path_last_name(str_c(p->path)), extension = name, stem = str_cut(&extension, '.');
    if (!is_listed(stem, "compose docker-compose") || !is_listed(extension, "yaml yml")) return;

    for (struct str extensions = STR("yaml yml"); extensions.n;) {
        extension = str_cut(&extensions, ' ');
        struct str other = strf("%.*s.override.%.*s", STR_ARG(stem), STR_ARG(extension));
        if (access(path_beside(p->root, other), F_OK) == 0)
            note_untranslated(p, p->root, "%s: name both files with -f to merge them", other.p);
    }
}

void project_load(struct project *p)
{
    /* A later file may name the project, or show that a variable of an earlier one is a password. */
    load_all(p);
    if (p->root && p->used.files > 1) load_all(p);
    if (!p->root) return;

    check_services(p);
    if (p->paths.n == 1) note_override_file(p);
}
