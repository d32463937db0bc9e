#include "admin/server/offsite/layout.h"

#include "build_info.h"
#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/json/tree.h"
#include "net/url.h"

#include <stdlib.h>
#include <time.h>

#define FORMAT "1"
#define NOTE_FORMAT "note"

enum { ID_DIGITS = 64 };

/* ---------------- writing ---------------- */

/* The name has no directory, which some versions of restic reject. No key has a plus sign. */
const char *layout_path(struct str item, struct arena *a)
{
    char *path = (char *)arena_textf(a, "/%s.tar", item.p);
    for (char *slash; (slash = strchr(path + 1, '/'));) *slash = '+';
    return path;
}

static const char *tag(const char *name, struct str value, struct arena *a)
{
    if (!value.p) return "";
    char *text = (char *)arena_textf(a, ",%s=%.*s", name, STR_ARG(value));
    for (char *comma; (comma = strchr(text + 1, ','));) *comma = '_';
    return text;
}

static const char *tags_of_work(const char *format, const struct offsite_work *w, struct arena *a)
{
    const char *item = tag("item", w->item, a), *job = tag("job", w->job, a);
    const char *cluster = tag("cluster", w->cluster, a), *series = tag("series", w->series, a);
    return arena_textf(a, "aurora=%s%s%s%s%s", format, item, job, cluster, series);
}

const char *layout_tags(const struct offsite_work *w, struct arena *a)
{
    return tags_of_work(FORMAT, w, a);
}

const char *layout_note_tags(const struct offsite_work *w, struct arena *a)
{
    return tags_of_work(NOTE_FORMAT, w, a);
}

const char *layout_transfer_tag(const struct offsite_work *w, struct arena *a)
{
    return tag("transfer", w->transfer_id, a);
}

/* The text is encoded as in a URL, since restic splits its tags at commas. */
const char *layout_lacks_tags(const struct offsite_work *w, struct str lacks, struct arena *a)
{
    struct buf text = { 0 };
    buf_adds(&text, "lacks=");
    url_encode(lacks, &text);
    buf_adds(&text, layout_transfer_tag(w, a));
    return buf_take(&text, a).p;
}

const char *layout_state_tags(struct str cluster_name, uint32_t n_jobs, struct arena *a)
{
    return arena_textf(a, "jobs=%u,release=%s%s", n_jobs, BUILD_VERSION, tag("name", cluster_name, a));
}

const char *layout_lineage_tags(const struct lineage *l, struct arena *a)
{
    if (!l->generations[0].number) return "";
    struct str text = arena_strf(a, ",generation=%lld,ancestors=", (long long)l->generations[0].number);
    for (uint32_t i = 1; i < l->n; i++) {
        const struct generation *g = &l->generations[i];
        text = arena_strf(a, "%s%s%lld:%lld", text.p, i > 1 ? "+" : "", (long long)g->number, (long long)g->until_ms);
    }
    return text.p;
}

/* ---------------- reading ---------------- */

/* Returns "" if it is missing. */
static struct str tag_of(const struct node *snapshot, const char *name, struct arena *a)
{
    const struct node *tags = node_member(snapshot, "tags");
    for (const struct node *n = tags ? tags->first : NULL; n; n = n->next) {
        struct str value = n->string;
        if (value.n && str_eq(str_cut(&value, '='), str_c(name))) return arena_str(a, value);
    }
    return STR("");
}

bool layout_read_time(const char *text, int64_t *ret_ms)
{
    struct tm t = { 0 }, zone = { 0 };
    char *rest = strptime(text, "%Y-%m-%dT%H:%M:%S", &t);
    double fraction = rest && *rest == '.' ? strtod(rest, &rest) : 0;
    if (!rest || fraction > 1 || !strptime(rest, "%z", &zone)) return false;
    *ret_ms = ((int64_t)timegm(&t) - zone.tm_gmtoff) * 1000 + (int64_t)(fraction * 1000);
    return true;
}

static bool id_is_valid(struct str id)
{
    return id.n == ID_DIGITS && strspn(id.p, "0123456789abcdef") == ID_DIGITS;
}

static bool read_copy(const struct node *snapshot, struct api_offsite_copy *ret, struct arena *a)
{
    *ret = (struct api_offsite_copy){ .id = arena_str(a, member_string(snapshot, "id")),
                                      .cluster_id = tag_of(snapshot, "cluster", a),
                                      .series = tag_of(snapshot, "series", a),
                                      .has_time_ms = true,
                                      .has_bytes = true };
    int64_t number;
    if (text_parse_i64(tag_of(snapshot, "bytes", a), &number) && number > 0) ret->bytes = number;

    struct str item = tag_of(snapshot, "item", a);
    bool has_number = str_has_prefix(item, "volume/") && text_parse_i64(str_c(strrchr(item.p, '/') + 1), &number);
    if (has_number && number >= 0 && number <= INT32_MAX) THRIFT_SET(ret, instance, (int32_t)number);

    if (!str_eq(tag_of(snapshot, "aurora", a), STR(FORMAT))) return false;
    if (!id_is_valid(ret->id)) return false;
    return layout_read_time(arena_str(a, member_string(snapshot, "time")).p, &ret->time_ms);
}

struct note {
    struct map_link by_transfer; /* first member */
    const struct node *snapshot;
};

static void find_notes(const struct node *first, struct map *notes, struct arena *a)
{
    for (const struct node *n = first; n; n = n->next) {
        if (!str_eq(tag_of(n, "aurora", a), STR(NOTE_FORMAT))) continue;
        struct str transfer = tag_of(n, "transfer", a);
        if (!transfer.n || map_find(notes, transfer)) continue;
        struct note *note = map_add_new(notes, transfer, sizeof(*note));
        note->snapshot = n;
    }
}

static void mark_if_incomplete(const struct node *snapshot, const struct map *notes, struct api_offsite_copy *copy,
                               struct arena *a)
{
    const struct note *note = (const struct note *)map_find(notes, tag_of(snapshot, "transfer", a));
    if (!note) return;

    struct buf lacks = { 0 };
    if (url_decode(tag_of(note->snapshot, "lacks", a), &lacks, false) != 0 || !lacks.len) buf_adds(&lacks, "files");
    copy->lacks = buf_take(&lacks, a);

    struct str id = arena_str(a, member_string(note->snapshot, "id"));
    if (id_is_valid(id)) copy->note_id = id;
}

/* Keeps the newest copy that another cluster has made beside this one. A newer generation goes before an older one. */
static void note_rival(const struct lineage *l, int64_t generation, int64_t time_ms, struct offsite_rival *rival)
{
    /* A copy from before this generation began is one that its restore has avoided. */
    int64_t own = l->generations[0].number;
    if (generation < own && time_ms <= own) return;

    bool is_newer = generation > own;
    if (rival->is_newer && !is_newer) return;
    if (rival->is_newer == is_newer && rival->copied_ms >= time_ms) return;
    *rival = (struct offsite_rival){ .copied_ms = time_ms, .generation = generation, .is_newer = is_newer };
}

/* Gives a copy that is not in the lineage another cluster id, so that no client chooses it as this cluster's. */
static void mark_if_diverged(const struct node *snapshot, const struct lineage *l, struct api_offsite_copy *copy,
                             struct offsite_rival *rival, struct arena *a)
{
    int64_t generation;
    if (!text_parse_i64(tag_of(snapshot, "generation", a), &generation)) generation = 0;
    if (lineage_has(l, generation, copy->time_ms)) return;

    copy->cluster_id = arena_strf(a, "diverged:%s", copy->cluster_id.p);
    note_rival(l, generation, copy->time_ms, rival);
}

static int newest_first(const void *x, const void *y)
{
    const struct api_offsite_copy *a = x, *b = y;
    return (a->time_ms < b->time_ms) - (a->time_ms > b->time_ms);
}

bool layout_read_copies(struct str json, const struct lineage *l, struct api_offsite_copies *ret,
                        struct offsite_rival *ret_rival, struct arena *a)
{
    struct arena tree = { .max_bytes = 4 * (size_t)LIMIT_OFFSITE_LIST_BYTES };
    const struct node *list = node_read(json, &tree);
    bool is_list = list && (list->kind == NODE_ARRAY || list->kind == NODE_NULL);

    *ret = (struct api_offsite_copies){ 0 };
    *ret_rival = (struct offsite_rival){ 0 };
    THRIFT_SET(ret, copies, ARENA_ARRAY(a, struct api_offsite_copy, node_count(list) + 1));
    const struct node *first = is_list ? list->first : NULL;
    struct map notes = { 0 };
    find_notes(first, &notes, a);
    for (const struct node *n = first; n; n = n->next) {
        struct api_offsite_copy *copy = &ret->copies[ret->n_copies];
        if (!read_copy(n, copy, a)) continue;
        mark_if_incomplete(n, &notes, copy, a);
        mark_if_diverged(n, l, copy, ret_rival, a);
        ret->n_copies++;
    }
    map_delete_all(&notes);
    arena_release(&tree);

    qsort(ret->copies, ret->n_copies, sizeof(*ret->copies), newest_first);
    THRIFT_SET(ret, truncated, ret->n_copies > LIMIT_OFFSITE_COPIES);
    if (ret->truncated) ret->n_copies = LIMIT_OFFSITE_COPIES;
    return is_list;
}

int64_t layout_read_volume_bytes(struct str line, struct arena *a)
{
    int64_t bytes;
    const struct node *snapshot = node_read(arena_str(a, line), a);
    return text_parse_i64(tag_of(snapshot, "volume", a), &bytes) && bytes > 0 ? bytes : 0;
}

void layout_read_sizes(struct str json, struct api_offsite_copies *list)
{
    struct arena tree = { .max_bytes = 4 * (size_t)LIMIT_OFFSITE_LIST_BYTES };
    const struct node *hits = node_read(json, &tree);
    for (const struct node *hit = hits && hits->kind == NODE_ARRAY ? hits->first : NULL; hit; hit = hit->next) {
        const struct node *id = node_member(hit, "snapshot"), *matches = node_member(hit, "matches");
        const struct node *size = matches ? node_member(matches->first, "size") : NULL;
        int64_t bytes;
        if (!id || !size || !text_parse_i64(size->source, &bytes) || bytes <= 0) continue;

        for (uint32_t i = 0; i < list->n_copies; i++)
            if (str_eq(list->copies[i].id, id->string)) list->copies[i].bytes = bytes;
    }
    arena_release(&tree);
}
