#include "core/store/stored_copy.h"

#include "core/base/alloc.h"
#include "core/store/intern.h"

#include <assert.h>

/* A shorter text would save less than its entry in the pool costs. */
enum { SHARED_TEXT_BYTES = 256 };

/* A reference to one of the two. */
struct shared_part {
    struct config_entry *config;
    struct str text;
};

struct collector {
    struct tsharing sharing; /* first member */
    struct config_pool *pool;
    struct shared_part *parts;
    uint32_t n, cap;
    bool has_failed;
};

static void add_part(struct collector *k, struct shared_part part)
{
    ARRAY_GROW(k->parts, k->n + 1, k->cap);
    k->parts[k->n++] = part;
}

static const void *share_config(struct tsharing *sharing, const void *api)
{
    struct collector *k = (struct collector *)sharing;
    struct config_entry *e = config_keep(k->pool, api);
    k->has_failed |= !e;
    if (!e) return api;
    add_part(k, (struct shared_part){ .config = e });
    return e->pub.api;
}

static struct str share_text(struct tsharing *sharing, struct str text)
{
    struct collector *k = (struct collector *)sharing;
    text = intern(&k->pool->texts, text);
    add_part(k, (struct shared_part){ .text = text });
    return text;
}

struct stored_copy *stored_copy_new(struct config_pool *pool, const struct tdesc *d, const void *obj, struct str key)
{
    /* A draft takes the references, and shows how much room the copy needs. */
    struct arena scratch = { 0 };
    const struct tsharing keeps_parts = { .shared = &api_task_config_desc, .text_bytes = SHARED_TEXT_BYTES };
    struct collector k = { .sharing = keeps_parts, .pool = pool };
    k.sharing.share_struct = share_config;
    k.sharing.share_text = share_text;
    void *draft = thrift_clone_sharing(d, obj, &scratch, &k.sharing);
    thrift_normalize_except(d, draft, &scratch, keeps_parts.shared);

    struct arena a = { 0 };
    size_t parts_bytes = k.n * sizeof(*k.parts);
    key = arena_str(&scratch, key);
    arena_reserve(&a, scratch.used + sizeof(struct stored_copy) + parts_bytes);
    struct stored_copy *c = arena_alloc(&a, sizeof(*c) + parts_bytes);
    c->parts = (struct shared_part *)(c + 1);
    c->n_parts = k.n;
    if (k.n) memcpy(c->parts, k.parts, parts_bytes);
    c->key = arena_str(&a, key);
    k.sharing = keeps_parts;
    c->obj = thrift_clone_sharing(d, draft, &a, &k.sharing);
    c->arena = a;

    free(k.parts);
    arena_release(&scratch);
    if (!k.has_failed) return c;
    stored_copy_free(c);
    return NULL;
}

void stored_copy_free(struct stored_copy *c)
{
    if (!c) return;
    for (const struct shared_part *part = c->parts; part < c->parts + c->n_parts; part++) {
        assert(!part->config != !part->text.p);
        if (part->config) config_drop(part->config);
        intern_unref(part->text);
    }
    struct arena a = c->arena;
    arena_release(&a);
}
