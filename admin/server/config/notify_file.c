#include "admin/server/config/notify_file.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/quantity.h"
#include "net/url.h"

#include <openssl/sha.h>

enum {
    DEFAULT_AFTER_MS = 60 * 1000,
    LONGEST_AFTER_MS = 12 * 60 * 60 * 1000, /* each leader counts from 0, and by default it leads for a day */
};

static bool is_one_ascii_word(struct str text)
{
    for (uint32_t i = 0; i < text.n; i++)
        if (text.p[i] <= ' ' || text.p[i] > '~') return false;
    return text.n > 0;
}

static int read_url(struct notify_receiver *r, const struct json_file *f, const struct node *receiver)
{
    const struct node *url = node_member(receiver, "url");
    if (!url) return json_file_error(f, receiver, "a receiver needs the field \"url\"");

    r->url = arena_str(f->arena, str_trim(json_file_scalar(url)));
    if (is_one_ascii_word(r->url) && url_read_server(r->url, &(struct url_server){ 0 })) return 0;
    return json_file_error(f, url, "\"url\" must be http[s]://HOST[:PORT]/PATH, in ASCII and without spaces");
}

static int read_after(struct notify_receiver *r, const struct json_file *f, const struct node *after)
{
    r->after_ms = DEFAULT_AFTER_MS;
    if (!after || after->kind == NODE_NULL) return 0;

    /* A number alone is in seconds, as in job files. */
    double secs;
    if (!quantity_duration(json_file_scalar(after), QUANTITY_SECONDS, QUANTITY_UNIT_OPTIONAL, &secs) ||
        secs * 1000 > LONGEST_AFTER_MS)
        return json_file_error(f, after, "\"after\" must be a duration of at most 12 hours, such as \"2m\"");
    r->after_ms = (int64_t)(secs * 1000);
    return 0;
}

static int read_format(struct notify_receiver *r, const struct json_file *f, const struct node *format)
{
    static const char *const names[NOTIFY_FORMATS] = { "json",        "slack", "mattermost", "discord",
                                                       "google-chat", "teams", "heartbeat" };
    if (!format || format->kind == NODE_NULL) return 0;

    const char *name = arena_str(f->arena, str_trim(json_file_scalar(format))).p;
    for (r->format = 0; r->format < NOTIFY_FORMATS; r->format++)
        if (strcasecmp(name, names[r->format]) == 0) return 0;
    return json_file_error(f, format,
                           "\"format\" must be json, slack, mattermost, discord, google-chat, teams or heartbeat");
}

/* Parts that are left out match anything. Returns unset if the text is no pattern. */
static struct str complete_pattern(struct str text, struct arena *a)
{
    struct str parts[3] = { STR("*"), STR("*"), STR("*") };
    if (!is_one_ascii_word(text) || memchr(text.p, ',', text.n)) return (struct str){ 0 };
    for (int i = 0; i < 3 && text.n; i++) parts[i] = str_cut(&text, '/');
    if (text.n || !parts[0].n || !parts[1].n || !parts[2].n) return (struct str){ 0 };
    return arena_strf(a, "%.*s/%.*s/%.*s", STR_ARG(parts[0]), STR_ARG(parts[1]), STR_ARG(parts[2]));
}

static int read_jobs(struct notify_receiver *r, const struct json_file *f, const struct node *jobs)
{
    if (!jobs || jobs->kind == NODE_NULL) return 0;
    if (jobs->kind != NODE_ARRAY || !jobs->first || node_count(jobs) > LIMIT_NOTIFY_PATTERNS)
        return json_file_error(f, jobs, "\"jobs\" must be an array of 1 to %d patterns", LIMIT_NOTIFY_PATTERNS);

    r->jobs = ARENA_ARRAY(f->arena, struct str, node_count(jobs));
    for (const struct node *n = jobs->first; n; n = n->next) {
        struct str pattern = complete_pattern(str_trim(json_file_scalar(n)), f->arena);
        if (n->kind != NODE_STRING || !pattern.p)
            return json_file_error(f, n, "each of \"jobs\" must be ROLE/ENVIRONMENT/NAME, such as \"shop/prod/*\"");
        r->jobs[r->n_jobs++] = pattern;
    }
    return 0;
}

/* It is stored, also in backups, so it must not reveal the URL. */
static int32_t identify(const struct notify_receiver *r)
{
    struct buf text = { 0 };
    buf_add_str(&text, r->url);
    for (uint32_t i = 0; i < r->n_jobs; i++) buf_addf(&text, " %s", r->jobs[i].p);
    if (r->format == NOTIFY_HEARTBEAT) buf_adds(&text, " heartbeat");

    unsigned char digest[SHA256_DIGEST_LENGTH];
    SHA256(text.data, text.len, digest);
    buf_release(&text);
    return (digest[0] & 0x7f) << 24 | digest[1] << 16 | digest[2] << 8 | digest[3];
}

static int add_receiver(struct notify_settings *s, const struct json_file *f, const struct node *n)
{
    /* The error about an unknown field would quote it. */
    for (const struct node *field = n->first; field; field = field->next)
        if (field->name.n && memchr(field->name.p, '/', field->name.n))
            return json_file_error(f, field, "the URL must be the value of the field \"url\"");

    struct notify_receiver r = { 0 };
    int err = json_file_check_object(f, n, "a receiver", "url, after, jobs, format");
    if (!err) err = read_url(&r, f, n);
    if (!err) err = read_after(&r, f, node_member(n, "after"));
    if (!err) err = read_format(&r, f, node_member(n, "format"));
    if (!err) err = read_jobs(&r, f, node_member(n, "jobs"));
    if (err) return err;

    if (r.format == NOTIFY_HEARTBEAT && (node_member(n, "after") || node_member(n, "jobs")))
        return json_file_error(f, n, "a heartbeat has neither \"after\" nor \"jobs\"");

    r.id = identify(&r);
    for (uint32_t i = 0; i < s->n; i++)
        if (s->receivers[i].id == r.id)
            return json_file_error(f, n, "receiver %u has the same \"url\" and \"jobs\"; remove one", i + 1);
    s->receivers[s->n++] = r;
    return 0;
}

int notify_file_read(struct notify_settings *s, struct json_file *f)
{
    *s = (struct notify_settings){ ARENA_ARRAY(f->arena, struct notify_receiver, LIMIT_NOTIFY_RECEIVERS), 0 };
    const struct node *root = json_file_parse(f);
    if (!root) return ERR_INVALID;
    if (root->kind != NODE_ARRAY) return add_receiver(s, f, root);

    if (node_count(root) > LIMIT_NOTIFY_RECEIVERS)
        return json_file_error(f, root, "the list may have at most %d receivers", LIMIT_NOTIFY_RECEIVERS);
    for (const struct node *n = root->first; n; n = n->next)
        if (add_receiver(s, f, n) != 0) return ERR_INVALID;
    return 0;
}
