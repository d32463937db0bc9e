/* The job file as YAML, and the report beside it. */
#include "admin/client/compose/project.h"
#include "admin/client/lib/output.h"
#include "core/base/map.h"
#include "core/base/text.h"

#include <ctype.h>

enum { WIDTH = 110, INDENT = 2 };

#define ACTION_HEADING "Before you run the file:"

/* ---------------- text ---------------- */

/* The code point at the start of the text, which loses it. An invalid byte is U+FFFD. */
static uint32_t take_character(struct str *text)
{
    const uint8_t *bytes = (const uint8_t *)text->p;
    uint32_t n = (uint32_t)utf8_length(bytes, text->n), code = bytes[0];
    if (n > 1) code &= 0xffu >> (n + 1);
    for (uint32_t i = 1; i < n; i++) code = code << 6 | (bytes[i] & 0x3fu);

    uint32_t used = n ? n : 1;
    *text = (struct str){ text->p + used, text->n - used };
    return n ? code : 0xfffd;
}

/* Whether YAML takes it as a character within a line, and a terminal as text. */
static bool is_printable(uint32_t code)
{
    if (code < ' ' || (code >= 0x7f && code <= 0x9f)) return false;
    return code != 0x2028 && code != 0x2029 && code != 0xfeff && code != 0xfffe && code != 0xffff;
}

static struct str printable(struct str text)
{
    struct buf out = { 0 };
    while (text.n) {
        uint32_t code = take_character(&text);
        utf8_add(&out, is_printable(code) ? code : '?');
    }
    return keep_text(&out);
}

/* Whether every reader of YAML takes it for this string, also between brackets. */
static bool can_be_plain(struct str text)
{
    double unused;
    if (!text.n || text.p[text.n - 1] == ' ' || text_parse_double(text, &unused)) return false;
    if (is_listed(text,
                  "true True TRUE false False FALSE null Null NULL yes Yes YES no No NO on On ON off Off OFF y Y n N"))
        return false;

    bool starts_option = text.n > 1 && text.p[0] == '-' && isalpha((unsigned char)text.p[1 + (text.p[1] == '-')]);
    if (!isalnum((unsigned char)text.p[0]) && text.p[0] != '/' && text.p[0] != '_' && !starts_option) return false;
    if (isdigit((unsigned char)text.p[0]) && !strchr("sB", text.p[text.n - 1])) return false;
    for (uint32_t i = 0; i < text.n; i++)
        if (!isalnum((unsigned char)text.p[i]) && !strchr("_-./= ", text.p[i])) return false;
    return true;
}

static void add_string(struct buf *out, struct str text)
{
    text = arena_str(&client.arena, text);
    if (can_be_plain(text)) {
        buf_add_str(out, text);
        return;
    }

    buf_addc(out, '"');
    while (text.n) {
        uint32_t code = take_character(&text);
        if (code == '"' || code == '\\')
            buf_addf(out, "\\%c", (char)code);
        else if (code == '\n')
            buf_adds(out, "\\n");
        else if (is_printable(code))
            utf8_add(out, code);
        else
            buf_addf(out, "\\u%04x", code);
    }
    buf_addc(out, '"');
}

/* Whether the text has several lines, which a literal block keeps exactly. */
static bool suits_block(const struct item *item)
{
    struct str text = item->text;
    if (item->kind != ITEM_TEXT || text.n < 2 || !memchr(text.p, '\n', text.n - 1)) return false;
    if (isspace((unsigned char)text.p[0]) || isspace((unsigned char)text.p[text.n - 2])) return false;
    while (text.n) {
        uint32_t code = take_character(&text);
        if (code != '\n' && code != '\t' && !is_printable(code)) return false;
    }
    return true;
}

static void add_block(struct buf *out, struct str text, unsigned indent)
{
    buf_adds(out, text.p[text.n - 1] == '\n' ? " |\n" : " |-\n");
    while (text.n) {
        struct str line = str_cut(&text, '\n');
        buf_addf(out, "%*s%.*s\n", line.n ? (int)indent : 0, "", STR_ARG(line));
    }
}

/* ---------------- items ---------------- */

static bool is_empty(const struct item *item)
{
    if (item->kind == ITEM_TEXT) return false;
    EACH_ITEM (child, item)
        if (!is_empty(child)) return false;
    return true;
}

static void add_in_line(struct buf *out, const struct item *item)
{
    if (item->is_bare) {
        buf_add_str(out, item->text);
        return;
    }
    if (item->kind == ITEM_TEXT) {
        add_string(out, item->text);
        return;
    }

    const char *separator = "";
    buf_addc(out, item->kind == ITEM_MAP ? '{' : '[');
    EACH_ITEM (child, item) {
        if (is_empty(child)) continue;
        buf_adds(out, separator);
        separator = ", ";
        if (child->name.p) add_string(out, child->name);
        if (child->name.p) buf_adds(out, ": ");
        add_in_line(out, child);
    }
    buf_addc(out, item->kind == ITEM_MAP ? '}' : ']');
}

/* Entries that people add and remove get a line each. */
static bool needs_lines(const struct item *item, unsigned indent)
{
    bool is_field_of_job = indent == INDENT;
    if (is_field_of_job && is_listed(item->name, "env secrets ports files metadata") && item_count(item) > 1)
        return true;
    EACH_ITEM (child, item)
        if (child->comment || suits_block(child) || needs_lines(child, indent + INDENT)) return true;
    return false;
}

static void add_comment(struct buf *out, const struct item *item)
{
    if (item->comment) buf_addf(out, "  # %s", item->comment);
    buf_addc(out, '\n');
}

/* Appends the rest of a line that is indented already, and the lines below it. */
static void add_entry(struct buf *out, const struct item *item, unsigned indent)
{
    size_t start = out->len;
    if (item->name.p) add_string(out, item->name);
    buf_addc(out, item->name.p ? ':' : '-');
    if (suits_block(item)) {
        add_block(out, item->text, indent + INDENT);
        return;
    }

    size_t after_name = out->len;
    buf_addc(out, ' ');
    add_in_line(out, item);
    bool fits = indent + out->len - start <= WIDTH && !needs_lines(item, indent);
    if (item->kind == ITEM_TEXT || fits) {
        add_comment(out, item);
        return;
    }

    out->len = after_name;
    add_comment(out, item);
    EACH_ITEM (child, item) {
        if (is_empty(child)) continue;
        buf_addf(out, "%*s", (int)(indent + INDENT), "");
        add_entry(out, child, indent + INDENT);
    }
}

/* ---------------- notes and commands ---------------- */

static struct str note_text(const struct compose_note *note, struct str path)
{
    return printable(strf("%s:%u: %s", path.p, note->at->line, note->text.p));
}

static void add_comment_lines(struct buf *out, struct str text)
{
    struct buf wrapped = { 0 };
    add_wrapped(&wrapped, text.p, 0, 0, WIDTH - 4);
    const char *start = "# ";
    for (struct str rest = keep_text(&wrapped); rest.n; start = "#   ") {
        struct str line = str_cut(&rest, '\n');
        buf_addf(out, "%s%.*s\n", start, STR_ARG(line));
    }
}

static void add_notes(struct buf *out, const struct project *p, const struct service *s)
{
    for (enum note_rank rank = NOTE_LOSS; rank <= NOTE_OTHER; rank++)
        for (const struct compose_note *note = p->notes; note; note = note->next)
            if (note->service == s && note->rank == rank)
                add_comment_lines(out, note_text(note, path_last_name(str_c(note->at->path))));
}

static void add_path(struct buf *out, const char *path)
{
    struct str word = printable(strf("%s%s", path[0] == '-' && path[1] ? "./" : "", path));
    buf_addc(out, ' ');
    add_shell_text(out, word);
}

/* No command shows a value, so none gets into a shell's history. */
struct str secret_command(const struct project *p, const struct compose_secret *secret)
{
    struct buf command = { 0 };
    if (secret->value.p) {
        buf_adds(&command, "aurora job import --application ");
        add_shell_text(&command, strf("%s/%s", p->bound_key.p, p->application));
        buf_addf(&command, " --print-secret %s", secret->name.p);
        if (p->hides_passwords) buf_adds(&command, " --hide-passwords");
        for (uint32_t i = 0; i < p->paths.n; i++) {
            if (p->paths.n > 1) buf_adds(&command, " -f");
            add_path(&command, p->paths.v[i]);
        }
        buf_adds(&command, " | ");
    }

    buf_addf(&command, "aurora secret set %.*s/%s", STR_ARG(p->bound_key), secret->name.p);
    if (secret->path) {
        buf_adds(&command, " --file");
        add_path(&command, secret->path);
    }
    return keep_text(&command);
}

static void add_commands(struct buf *out, const struct project *p, const char *prefix)
{
    bool is_first = true;
    for (const struct compose_secret *secret = p->secrets; secret; secret = secret->next) {
        if (!secret->is_used || secret->state != SECRET_MISSING) continue;
        if (is_first)
            buf_addf(out, "%sSet these secrets before `aurora job run`%s%s:\n", prefix,
                     strstr(p->bound_key.p, "{{") ? ", with your values in `secret set`" : "",
                     p->standard_input.p ? ", with the same standard input for each import" : "");
        is_first = false;
        buf_addf(out, "%s  %s\n", prefix, secret_command(p, secret).p);
    }
}

static bool has_notes(const struct project *p, enum note_rank first, enum note_rank last)
{
    for (const struct compose_note *note = p->notes; note; note = note->next)
        if (note->rank >= first && note->rank <= last) return true;
    return false;
}

static void add_head_of_application(struct buf *out, const struct project *p)
{
    if (has_notes(p, NOTE_ACTION, NOTE_ACTION)) buf_adds(out, "# " ACTION_HEADING "\n");
    for (const struct compose_note *note = p->notes; note; note = note->next)
        if (note->rank == NOTE_ACTION) add_comment_lines(out, note_text(note, path_last_name(str_c(note->at->path))));
    add_commands(out, p, "# ");
    if (has_notes(p, NOTE_ACTION, NOTE_ACTION)) buf_addc(out, '\n');
    add_notes(out, p, NULL);

    /* Only the keys of the jobs name the cluster. */
    struct str role = path_last_name((struct str){ p->key.p, p->key.n - p->environment.n });
    buf_adds(out, "application: ");
    add_string(out, strf("%s/%s/%s", role.p, p->environment.p, p->application));
    buf_adds(out, "\njobs:");
}

void project_write(const struct project *p, struct buf *out)
{
    for (uint32_t i = 0; i < p->paths.n; i++) {
        const char *path = strcmp(p->paths.v[i], "-") == 0 ? "standard input" : p->paths.v[i];
        buf_addf(out, "%s%s", i ? ", " : "# Imported from ", printable(path_last_name(str_c(path))).p);
    }
    buf_adds(out, ". From now on, edit this file.\n# Jobs are deployed from top to bottom.\n");
    add_head_of_application(out, p);

    for (const struct service *s = p->services; s; s = s->next) {
        buf_addc(out, '\n');
        add_notes(out, p, s);
        EACH_ITEM (field, s->job) {
            if (is_empty(field)) continue;
            buf_adds(out, field == s->job->first ? "- " : "  ");
            add_entry(out, field, INDENT);
        }
    }
}

/* Notes with the same text. */
struct repeated_note {
    struct map_link by_text; /* first member */
    const struct compose_note *first, *last;
    struct buf others;
};

static void report_notes(const struct project *p, enum note_rank rank)
{
    struct map all = { 0 };
    for (const struct compose_note *note = p->notes; note; note = note->next) {
        if (note->rank != rank) continue;
        struct repeated_note *same = (struct repeated_note *)map_find(&all, note->text);
        if (!same) {
            same = ARENA_NEW(&client.arena, struct repeated_note);
            same->first = note;
            map_add(&all, &same->by_text, note->text);
        } else if (note->service && note->service != same->last->service) {
            buf_addf(&same->others, "%s%s", same->others.len ? ", " : " (also for ", note->service->job_name.p);
        }
        same->last = note;
    }

    while (all.first) {
        struct repeated_note *same = (struct repeated_note *)all.first;
        if (same->others.len) buf_addc(&same->others, ')');
        say("%s%s", note_text(same->first, str_c(same->first->at->path)).p, keep_text(&same->others).p);
        map_remove(&all, all.first);
    }
}

static void report_secrets(const struct project *p, enum secret_state state, const char *heading)
{
    struct buf names = { 0 };
    for (const struct compose_secret *secret = p->secrets; secret; secret = secret->next)
        if (secret->state == state) buf_addf(&names, "%s%s", names.len ? ", " : "", secret->name.p);
    if (names.len) say("%s in %s: %s.", heading, p->bound_key.p, keep_text(&names).p);
}

void project_report_secrets(const struct project *p)
{
    report_secrets(p, SECRET_SET, "New secrets");
    report_secrets(p, SECRET_KEPT, "Secrets that are stored already");
}

void project_report(const struct project *p)
{
    if (has_notes(p, NOTE_ACTION, NOTE_ACTION)) say(ACTION_HEADING);
    report_notes(p, NOTE_ACTION);
    struct buf commands = { 0 };
    add_commands(&commands, p, "");
    say_lines(&commands);
    if (has_notes(p, NOTE_LOSS, NOTE_OTHER)) say("Check these differences:");
    for (enum note_rank rank = NOTE_LOSS; rank <= NOTE_OTHER; rank++) report_notes(p, rank);
}
