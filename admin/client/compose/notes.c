/* Errors, and the notes on what a job file does differently or lacks. */
#include "admin/client/compose/project.h"

#include <assert.h>

#define AS_PARAMETER "if the agents allow it, add its option of `docker run` to \"docker.parameters\""

/* Fields that jobs do without. */
static const char not_needed[] = "version networks container_name links external_links stdin_open tty attach develop "
                                 "logging healthcheck.start_interval deploy.endpoint_mode volumes.consistency "
                                 "volumes.bind.create_host_path ports.mode ports.app_protocol "
                                 "depends_on.required volumes.bind.selinux volumes.labels configs.name";

/* What to do about a field that nothing reads. The first row that is a prefix of its path applies. */
static const struct {
    const char *path, *advice;
} alternatives[] = {
    { "volumes.driver",
      "a volume is a directory of one agent; mount other storage on the agents, and use \"volumes\"" },
    { "volumes.volume.nocopy", ALWAYS_FILLED },
    { "volumes", "a mount has no options" },
    { "secrets", "a secret is a file that every user of the container can read" },
    { "configs", "a config is a file that every user of the container can read; \"files\" has \"mode\"" },
    { "depends_on", "`job run` deploys in order, and later restarts no job because of another" },
    { "deploy.placement", "choose agents by their attributes with \"where\" and \"prefer\"" },
    { "deploy.update_config", "use \"update\"" },
    { "deploy.rollback_config", "use \"update.rollback\"" },
    { "deploy.restart_policy", "a service is always restarted; \"service: false\" and \"retries\" limit that" },
    { "deploy.resources", "a job has \"cpus\", \"ram\", \"limits\" and \"gpus\"" },
    { "deploy.labels", "use \"metadata\"" },
    { "dns", "the agent sets the resolver, so that jobs find each other; forward other domains there" },
    { "label_file", "use \"metadata\"" },
    { "annotations", "use \"metadata\"" },
    { "gpus", "set \"gpus\" to their number" },
    { "cpu", "use \"cpus\" and \"limits.cpus\"" },
    { "mem", "use \"ram\" and \"limits.ram\"" },
    { "post_start", "run it from the image's entrypoint, or with `aurora task exec`" },
    { "pre_stop", "let the program handle its stop signal; \"stop\" sets the time for that" },
    { "healthcheck", "\"health\" has \"every\", \"timeout\", \"grace\" and \"failures\"" },
};

void project_error(struct project *p, const struct item *at, const char *fmt, ...)
{
    if (p->status) return;
    struct buf text = { 0 };
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(&text, fmt, ap);
    va_end(ap);
    if (p->missing_include) buf_addf(&text, " (\"include\" names %s, which does not exist)", p->missing_include);
    p->status = fail(STATUS_CONFIG, "%s:%u: %s", at->path, at->line, keep_text(&text).p);
}

struct item *expect(struct project *p, struct item *item, enum item_kind kind)
{
    static const char *const kinds[] = { [ITEM_TEXT] = "a string", [ITEM_LIST] = "a list", [ITEM_MAP] = "a mapping" };
    assert(kind != ITEM_NULL);
    if (!item || item->kind == ITEM_NULL) return NULL;
    if (item->kind == kind) return item;

    /* As from a variable that is not set. */
    if (item_is(item, "")) return NULL;

    if (item->name.p)
        project_error(p, item, "\"%s\" must be %s", item->name.p, kinds[kind]);
    else
        project_error(p, item, "this entry must be %s", kinds[kind]);
    return NULL;
}

void note_ranked(struct project *p, enum note_rank rank, const struct item *at, const char *fmt, ...)
{
    struct buf text = { 0 };
    va_list ap;
    va_start(ap, fmt);
    buf_vaddf(&text, fmt, ap);
    va_end(ap);
    struct compose_note *note = ARENA_NEW(&client.arena, struct compose_note);
    *note = (struct compose_note){ .rank = rank, .service = p->current, .at = at, .text = keep_text(&text) };

    const struct compose_note *last = p->last_note;
    if (last && last->service == note->service && last->at == at && str_eq(last->text, note->text)) {
        if (rank != NOTE_OTHER) p->last_note->rank = rank;
        return;
    }
    if (last)
        p->last_note->next = note;
    else
        p->notes = note;
    p->last_note = note;
}

/* The entries of a list are new items once it has become a map, so compare their lines. */
static bool has_line_of(const struct item *item, const struct item *at)
{
    if (item->kind == ITEM_TEXT && item->line == at->line && item->path == at->path) return true;
    EACH_ITEM (child, item)
        if (has_line_of(child, at)) return true;
    return false;
}

void notes_remove_about(struct project *p, const struct service *s)
{
    p->last_note = NULL;
    for (struct compose_note **link = &p->notes; *link;) {
        struct compose_note *note = *link;

        /* Through an alias of YAML, another service may have the same line. */
        bool is_own = note->at->kind == ITEM_TEXT && has_line_of(s->from, note->at);
        for (const struct service *other = p->services; other && is_own; other = other->next)
            if (other != s && has_line_of(other->from, note->at)) is_own = false;
        if (is_own) {
            *link = note->next;
            continue;
        }
        p->last_note = note;
        link = &note->next;
    }
}

static const char *advice_for(const struct project *p, struct str path)
{
    for (size_t i = 0; i < sizeof(alternatives) / sizeof(*alternatives); i++)
        if (str_has_prefix(path, alternatives[i].path)) return alternatives[i].advice;
    if (p->current && !memchr(path.p, '.', path.n)) return "check its spelling; " AS_PARAMETER;
    return "check its spelling, or remove it";
}

static void report_unread(struct project *p, struct item *field, struct str path)
{
    /* Extensions only hold what aliases refer to. */
    if (str_has_prefix(field->name, "x-")) return;

    /* Nothing is lost with a default. */
    if (str_eq(path, STR("volumes.driver")) && item_is(field, "local")) return;
    if (is_listed(path, "volumes.external volumes.volume.nocopy depends_on.restart") && item_is(field, "false")) return;
    if (field->kind == ITEM_NULL && !is_listed(path, not_needed)) return;

    /* losses.c has said that the data of such a volume is not copied. */
    if (is_listed(path, "volumes.external volumes.driver_opts depends_on.restart")) return;

    if (is_listed(path, not_needed))
        item_skip(field);
    else
        note_untranslated(p, field, "%s: %s", path.p, advice_for(p, path));
}

void notes_add_unread(struct project *p, const struct item *parent, struct str prefix)
{
    /* The names in these maps are the user's, and no part of a field's path. */
    bool has_own_names = parent->kind == ITEM_LIST || (is_listed(prefix, "volumes. secrets. configs. depends_on.") &&
                                                       str_eq(parent->name, (struct str){ prefix.p, prefix.n - 1 }));
    EACH_ITEM (child, parent) {
        if (has_own_names) {
            notes_add_unread(p, child, prefix);
            continue;
        }

        /* Of a group of options, it is the options that have advice. */
        struct str path = strf("%s%s", prefix.p, child->name.p);
        if (child->is_read || is_listed(path, "volumes.bind volumes.volume"))
            notes_add_unread(p, child, strf("%s.", path.p));
        else
            report_unread(p, child, path);
    }
}
