/* The Compose specification's rules for merging, which are the same for several files and for `extends`. */
#include "admin/client/compose/project.h"

/* Here, a path is that of a field within a service, such as ".healthcheck.test". */
#define OUTSIDE_SERVICES STR("-")

static void replace(struct item *base, const struct item *over)
{
    struct item *next = base->next;
    *base = *over;
    base->next = next;
}

/* Gives a field that has two spellings the one that can be merged. */
static void normalize(struct project *p, struct item *item, struct str path)
{
    if (is_listed(path, ".env_file .dns .dns_search .tmpfs")) item_make_list(item);
    if (is_listed(path, ".sysctls .extra_hosts .networks .annotations")) item_make_map(p, item);
    if (str_eq(path, STR(".build")) && item->kind == ITEM_TEXT) {
        item_make_list(item);
        item->kind = ITEM_MAP;
        item->first->name = STR("context");
        item->first->tag = TAG_NONE;
    }
}

/* Entries of a list with the same key replace each other. Unset: it has none. The readers of ports and of volumes
 * compare those themselves. */
static struct str key_of(const struct item *entry, struct str path)
{
    if (is_listed(path, ".ports .volumes")) return (struct str){ 0 };
    if (is_listed(path, ".secrets .configs")) return grant_target(entry, path.p + 1);
    if (entry->kind != ITEM_TEXT) return (struct str){ 0 };
    if (str_eq(path, STR(".env_file"))) return str_c(path_beside(entry, entry->text));

    struct str rest = entry->text, first = str_cut(&rest, ':');
    if (str_eq(path, STR(".devices")) && str_has_prefix(rest, "/")) return str_cut(&rest, ':');
    return is_listed(path, ".devices .tmpfs") ? first : entry->text;
}

static void merge_lists(struct item *base, const struct item *over, struct str path)
{
    struct str *keys = ARENA_ARRAY(&client.arena, struct str, item_count(base) + item_count(over) + 1);
    uint32_t n = 0;
    EACH_ITEM (entry, base) keys[n++] = key_of(entry, path);

    for (struct item *entry = over->first, *next; entry; entry = next) {
        next = entry->next;
        struct str key = key_of(entry, path);
        struct item *same = key.n ? base->first : NULL;
        for (uint32_t i = 0; same && !str_eq(keys[i], key); i++) same = same->next;
        if (same) {
            replace(same, entry);
        } else {
            keys[n++] = key;
            item_append(base, entry);
        }
    }
}

static void merge(struct project *p, struct item *base, struct item *over, struct str path);

static struct str path_of_field(struct str parent, struct str name)
{
    if (str_eq(parent, STR("-.services"))) return STR("");
    return strf("%s.%s", parent.p, name.p);
}

static void merge_maps(struct project *p, struct item *base, const struct item *over, struct str path)
{
    for (struct item *field = over->first, *next; field; field = next) {
        next = field->next;
        struct item *same = item_find(base, field->name);
        if (same)
            merge(p, same, field, path_of_field(path, field->name));
        else
            item_append(base, field);
    }
}

static void merge(struct project *p, struct item *base, struct item *over, struct str path)
{
    /* A command is never joined, and a variable without a value is one of the shell. */
    bool is_whole = is_listed(path, ".command .entrypoint .healthcheck.test") || str_has_prefix(path, ".environment.");
    if (is_whole || over->tag != TAG_NONE || base->tag == TAG_RESET) {
        replace(base, over);
        return;
    }

    /* Any other field without a value changes nothing. */
    if (over->kind == ITEM_NULL) return;

    normalize(p, base, path);
    normalize(p, over, path);
    if (base->kind != over->kind || base->kind == ITEM_TEXT)
        replace(base, over);
    else if (base->kind == ITEM_MAP)
        merge_maps(p, base, over, path);
    else
        merge_lists(base, over, path);

    if (item_count(base) > LIMIT_COMPOSE_ENTRIES)
        project_error(p, over, "a merged list or mapping must have at most %d entries", LIMIT_COMPOSE_ENTRIES);
}

void merge_files(struct project *p, struct item *base, struct item *over)
{
    merge(p, base, over, OUTSIDE_SERVICES);
}

void merge_services(struct project *p, struct item *base, struct item *over)
{
    merge_maps(p, base, over, STR(""));
}

void merge_finish(struct item *item)
{
    struct item *child = item->first;
    item->first = item->last = NULL;
    item->tag = TAG_NONE;
    for (struct item *next; child; child = next) {
        next = child->next;
        if (child->tag == TAG_RESET) continue;
        merge_finish(child);
        item_append(item, child);
    }
}
