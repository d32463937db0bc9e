/* In the file of an application, {{name}} needs a value, and {{{{ stands for two braces. The names that the user has
 * put into an option or an image stay placeholders in all values. Any other braces are the project's own text. */
#include "admin/client/compose/project.h"

#include "core/jobspec/bindings.h"
#include "core/jobspec/jobspec.h"

/* Adds each {{name}} of the text to the map. */
static void collect(struct item *placeholders, struct str text)
{
    for (struct str name; jobspec_next_unbound(&text, &name);)
        item_field(placeholders, arena_str(&client.arena, name), ITEM_NULL);
}

static struct item *find_placeholders(const struct project *p)
{
    struct item *all = item_new(ITEM_MAP);
    collect(all, p->key);
    collect(all, str_c(p->application));
    for (uint32_t i = 0; i < p->hosts.n; i++) collect(all, str_c(p->hosts.v[i]));
    for (uint32_t i = 0; i < p->binds.n; i++)
        collect(all, strf("{{%.*s}}", (int)strcspn(p->binds.v[i], "="), p->binds.v[i]));

    /* No name of an image has braces of its own. */
    for (const struct service *s = p->services; s; s = s->next)
        collect(all, item_find(item_find(s->job, STR("docker")), STR("image"))->text);
    return all;
}

/* The placeholder with which the text begins, or NULL. */
static const struct item *placeholder_at(const struct item *placeholders, struct str text)
{
    if (!str_has_prefix(text, "{{")) return NULL;
    EACH_ITEM (placeholder, placeholders)
        if (str_has_prefix(text, placeholder->name.p)) return placeholder;
    return NULL;
}

/* Adds the placeholders that the text has to `used`. */
static struct str escape_text(const struct item *placeholders, struct str text, struct item *used)
{
    struct buf out = { 0 };
    for (uint32_t i = 0; i < text.n;) {
        const struct item *placeholder = placeholder_at(placeholders, text_after(text, i));
        if (!placeholder) {
            i++;
            continue;
        }

        buf_add_str(&out, bindings_escape((struct str){ text.p, i }, &client.arena));
        buf_add_str(&out, placeholder->name);
        item_field(used, placeholder->name, ITEM_NULL);
        text = text_after(text, i + placeholder->name.n);
        i = 0;
    }
    buf_add_str(&out, bindings_escape(text, &client.arena));
    return keep_text(&out);
}

static void escape_item(const struct item *placeholders, struct item *item, struct item *used)
{
    if (item->name.n) item->name = bindings_escape(item->name, &client.arena);
    if (item->text.n) item->text = escape_text(placeholders, item->text, used);
    EACH_ITEM (child, item) escape_item(placeholders, child, used);
}

void escape_other_braces(struct project *p)
{
    const struct item *placeholders = find_placeholders(p);
    for (p->current = p->services; p->current; p->current = p->current->next) {
        EACH_ITEM (field, p->current->job) {
            struct item used = { .kind = ITEM_MAP };
            escape_item(placeholders, field, &used);
            if (is_listed(field->name, "job routes docker")) continue;
            EACH_ITEM (name, &used)
                note_add(p, p->current->from, "in \"%s\", %s gets the value of --bind; to keep it as text, write {{%s",
                         field->name.p, name->name.p, name->name.p);
        }
    }
}
