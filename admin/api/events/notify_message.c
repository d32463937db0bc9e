#include "admin/api/events/notify_message.h"

#include "core/base/limits.h"
#include "core/json/write.h"

#include <assert.h>

/* A service rejects a longer text, and would do so at each retry. Discord takes 2,000 characters. */
enum { TEXT_BYTES = 4000, DISCORD_TEXT_BYTES = 2000 };

enum detail {
    DETAIL_FULL,
    DETAIL_BRIEF, /* one name for each kind, without reasons and links */
};

/* The entries of one kind in one state. */
struct news_of_kind {
    bool has_uncured;
    uint32_t n;
    const struct problem *first[LIMIT_NOTIFY_LINES];
};

struct news {
    uint32_t n;
    struct news_of_kind kinds[PROBLEM_KINDS];
};

static void collect_news(const struct notify_ledger *l, enum ledger_state state, struct news *ret)
{
    *ret = (struct news){ 0 };
    for (const struct map_link *link = l->entries.first; link; link = link->next) {
        const struct ledger_entry *e = (const struct ledger_entry *)link;
        if (e->state != state) continue;
        struct news_of_kind *kind = &ret->kinds[e->problem.kind];
        if (kind->n < LIMIT_NOTIFY_LINES) kind->first[kind->n] = &e->problem;
        kind->n++;
        kind->has_uncured |= !e->is_cured;
        ret->n++;
    }
}

/* ---------------- the text ---------------- */

/* Slack and Mattermost have no escapes in common, so their special characters become look-alikes. */
static void add_inert(struct buf *out, struct str text)
{
    static const char *const stand_ins[UINT8_MAX + 1] = {
        ['<'] = "\u2039", ['>'] = "\u203a", ['@'] = "\uff20", ['&'] = "\uff06", ['#'] = "\uff03",
        ['~'] = "\u223c", ['['] = "(",      [']'] = ")",      ['`'] = "'",      ['*'] = "\u2217",
    };
    text = utf8_cut(text, LIMIT_PROBLEM_REASON_BYTES);
    for (uint32_t i = 0; i < text.n; i++) {
        unsigned char c = (unsigned char)text.p[i];
        bool ends_scheme = c == ':' && i + 1 < text.n && text.p[i + 1] == '/';
        if (stand_ins[c])
            buf_adds(out, stand_ins[c]);
        else if (ends_scheme)
            buf_adds(out, ": ");
        else if (c < ' ')
            buf_addc(out, ' ');
        else
            buf_addc(out, (char)c);
    }
}

/* "Problem in prod: " */
static void begin_line(const struct notify_sender *from, const char *heading, struct buf *text)
{
    if (text->len) buf_addc(text, '\n');
    buf_addf(text, "%s in ", heading);
    add_inert(text, from->cluster);
    buf_adds(text, ": ");
}

static void end_line(const struct notify_sender *from, struct str path, struct buf *text)
{
    buf_addf(text, " %.*s", STR_ARG(from->origin));
    add_inert(text, path);
}

static const char *heading_of(const struct news_of_kind *news, enum ledger_state state)
{
    if (state == LEDGER_BEGAN) return "Problem";
    if (news->has_uncured) return "Resolved or no longer tracked";
    return "Resolved";
}

/* One line for each kind, the most urgent first. Of several problems it has the first one's reason. */
static void add_lines(const struct notify_sender *from, const struct news *news, enum ledger_state state,
                      enum detail detail, struct buf *text)
{
    uint32_t n_names = detail == DETAIL_FULL ? LIMIT_NOTIFY_LINES : 1;
    for (int k = 0; k < PROBLEM_KINDS; k++) {
        const struct news_of_kind *kind = &news->kinds[k];
        if (!kind->n) continue;
        const struct problem *first = kind->first[0];
        begin_line(from, heading_of(kind, state), text);
        buf_adds(text, problem_kinds[k].title);
        if (kind->n > 1) buf_addf(text, " (%u)", kind->n);

        for (uint32_t i = 0; i < kind->n && i < n_names && first->subject.n; i++) {
            buf_adds(text, i ? ", " : ": ");
            add_inert(text, kind->first[i]->subject);
        }
        if (kind->n > n_names) buf_addf(text, " and %u more", kind->n - n_names);
        buf_addc(text, '.');
        if (detail == DETAIL_BRIEF) continue;

        if (state == LEDGER_BEGAN) {
            buf_adds(text, kind->n > 1 ? " The first: " : " ");
            add_inert(text, first->reason);
        }
        end_line(from, kind->n > 1 ? STR("/scheduler") : first->path, text);
    }
}

static uint32_t text_limit(const struct notify_sender *from)
{
    return from->format == NOTIFY_DISCORD ? DISCORD_TEXT_BYTES : TEXT_BYTES;
}

/* Replaces a text that is too long. If even the brief lines are, the least urgent ones are left out. */
static void write_brief_text(const struct notify_sender *from, const struct news *began, const struct news *ended,
                             struct buf *text)
{
    struct buf last_line = { 0 };
    buf_addf(&last_line, "\nThis message is shortened. Problems that began: %u; that ended: %u.", began->n, ended->n);
    end_line(from, STR("/scheduler"), &last_line);

    buf_reset(text);
    add_lines(from, began, LEDGER_BEGAN, DETAIL_BRIEF, text);
    add_lines(from, ended, LEDGER_ENDED, DETAIL_BRIEF, text);
    while (text->len && text->len + last_line.len > text_limit(from)) {
        const uint8_t *line_end = memrchr(text->data, '\n', text->len);
        text->len = line_end ? (size_t)(line_end - text->data) : 0;
    }
    buf_add(text, last_line.data, last_line.len);
    buf_release(&last_line);
}

/* ---------------- the body ---------------- */

/* A workflow of Teams takes an Adaptive Card. Each line is a block, because it ignores single line ends. */
static void add_card(struct str text, struct buf *out)
{
    json_add_string_field(out, "type", STR("message"));
    json_begin_array_field(out, "attachments");
    json_begin_object_element(out);
    json_add_string_field(out, "contentType", STR("application/vnd.microsoft.card.adaptive"));
    json_begin_object_field(out, "content");
    json_add_string_field(out, "type", STR("AdaptiveCard"));
    json_add_string_field(out, "version", STR("1.2"));

    json_begin_array_field(out, "body");
    while (text.n) {
        json_begin_object_element(out);
        json_add_string_field(out, "type", STR("TextBlock"));
        json_add_string_field(out, "text", str_cut(&text, '\n'));
        json_add_bool_field(out, "wrap", true);
        json_end_object(out);
    }
    json_end_array(out);

    json_end_object(out);
    json_end_object(out);
    json_end_array(out);
}

/* A chat gets only its own fields, because some reject any other. */
static void begin_body(const struct notify_sender *from, struct buf *text, struct buf *out)
{
    struct str shown = utf8_cut(str_c(buf_cstr(text)), text_limit(from));
    json_begin_object(out);
    if (from->format == NOTIFY_TEAMS)
        add_card(shown, out);
    else
        json_add_string_field(out, from->format == NOTIFY_DISCORD ? "content" : "text", shown);
    if (from->format == NOTIFY_JSON) json_add_string_field(out, "cluster", from->cluster);
}

static void add_facts(const struct notify_sender *from, const struct notify_ledger *l, enum ledger_state state,
                      struct buf *out)
{
    struct arena scratch = { 0 };
    uint32_t n = 0;
    json_begin_array_field(out, state == LEDGER_BEGAN ? "began" : "ended");
    for (const struct map_link *link = l->entries.first; link && n < LIMIT_NOTIFY_FACTS; link = link->next) {
        const struct ledger_entry *e = (const struct ledger_entry *)link;
        const struct problem *p = &e->problem;
        if (e->state != state) continue;

        n++;
        json_begin_object_element(out);
        json_add_string_field(out, "id", p->id);
        json_add_string_field(out, "kind", str_c(problem_kinds[p->kind].name));
        json_add_string_field(out, "subject", p->subject);
        json_add_string_field(out, "link", arena_strf(&scratch, "%.*s%.*s", STR_ARG(from->origin), STR_ARG(p->path)));
        if (state == LEDGER_BEGAN) {
            json_add_string_field(out, "reason", p->reason);
            json_add_int_field(out, "sinceMs", p->since_ms);
        }
        json_end_object(out);
    }
    json_end_array(out);
    arena_release(&scratch);
}

void notify_write_news(const struct notify_sender *from, const struct notify_ledger *l, struct buf *out)
{
    struct news began, ended;
    collect_news(l, LEDGER_BEGAN, &began);
    collect_news(l, LEDGER_ENDED, &ended);
    assert(began.n || ended.n);

    struct buf text = { 0 };
    add_lines(from, &began, LEDGER_BEGAN, DETAIL_FULL, &text);
    add_lines(from, &ended, LEDGER_ENDED, DETAIL_FULL, &text);
    for (int k = 0; k < PROBLEM_KINDS; k++)
        if (l->counts[k] == LIMIT_NOTIFY_PROBLEMS && began.kinds[k].n)
            buf_addf(&text, "\n%s: further ones are reported when some of these are resolved.", problem_kinds[k].title);
    if (text.len > text_limit(from)) write_brief_text(from, &began, &ended, &text);

    begin_body(from, &text, out);
    if (from->format == NOTIFY_JSON) {
        json_add_int_field(out, "beganCount", began.n);
        json_add_int_field(out, "endedCount", ended.n);
        add_facts(from, l, LEDGER_BEGAN, out);
        add_facts(from, l, LEDGER_ENDED, out);
    }
    json_end_object(out);
    buf_release(&text);
}

void notify_write_test(const struct notify_sender *from, struct str user, struct buf *out)
{
    struct buf text = { 0 };
    begin_line(from, "Test", &text);
    buf_adds(&text, "Problems will be reported here. Sent by ");
    add_inert(&text, user);
    buf_addc(&text, '.');
    end_line(from, STR("/scheduler"), &text);

    begin_body(from, &text, out);
    if (from->format == NOTIFY_JSON) json_add_bool_field(out, "test", true);
    json_end_object(out);
    buf_release(&text);
}
