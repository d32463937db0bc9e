/* The field `files`. The rules for paths and sizes are in check_files.c. */
#include "core/base/textfile.h"
#include "core/jobspec/check.h"

/* The content is copied byte for byte: some formats need their CRLF. Most Linux programs do not, hence the warnings. */
static struct str read_from(struct draft *d, const struct node *from, struct str path)
{
    const char *name = report_quote(d->report, path);
    if (!d->files) {
        report_error(
            d->report, from,
            "file %s can be read only by the `aurora` command; give its content as \"text\" instead of \"from\"", name);
        return STR("");
    }

    struct str text = STR("");
    const char *problem = d->files->load(d->files, path, LIMIT_TASK_FILE_BYTES + 1, &text);
    if (problem)
        report_error(d->report, from, "file %s cannot be read: %s", name, problem);
    else if (text.n > LIMIT_TASK_FILE_BYTES)
        report_error(d->report, from, "file %s must have at most %u bytes; use \"fetch\" for large files", name,
                     LIMIT_TASK_FILE_BYTES);
    else if (memchr(text.p, 0, text.n) || textfile_invalid_line(text))
        report_error(d->report, from, "file %s is not UTF-8 text; save it as UTF-8, or use \"fetch\" for a binary file",
                     name);
    else if (textfile_without_mark(text).n != text.n)
        report_warning(d->report, from, "file %s starts with a byte order mark, which is kept", name);
    else if (memmem(text.p, text.n, "\r\n", 2))
        report_warning(d->report, from, "file %s has CRLF line endings, which are kept", name);
    return text;
}

/* Unset if n is NULL. */
static struct str read_string(struct draft *d, const struct node *n)
{
    struct scalar parsed = { 0 };
    if (n) field_parse(d, &(struct field){ .name = entry_field_name(d, n) }, &field_type_string, n, &parsed);
    return parsed.text;
}

/* The digits are octal, also those of a JSON number. */
static void read_mode(struct draft *d, const struct node *n, struct api_task_file *file)
{
    struct str digits = n->kind == NODE_STRING ? n->string : n->source;
    if (digits.n == 4) strip_prefix(&digits, "0");
    bool valid = digits.n == 3;
    for (uint32_t i = 0; valid && i < digits.n; i++) {
        valid = digits.p[i] >= '0' && digits.p[i] <= '7';
        file->mode = 8 * file->mode + digits.p[i] - '0';
    }
    file->has_mode = true;
    if (!valid)
        report_mismatch(d, &(struct field){ .name = entry_field_name(d, n) }, n, "three octal digits, such as \"755\"");
}

static void read_file(struct draft *d, const struct node *entry)
{
    static const char *const known[] = { "text", "from", "template", "mount", "mode", NULL };
    struct field f = { .name = entry_field_name(d, entry) };
    const struct node *text = given_field(entry, "text"), *from = given_field(entry, "from");
    if (entry->kind == NODE_OBJECT) report_unknown_fields(d, &f, entry, known);
    if (!text == !from) {
        report_mismatch(d, &f, entry,
                        "either {\"from\": \"a path beside the job file\"} or {\"text\": \"the content\"}");
        return;
    }

    struct api_task_file *file = DRAFT_APPEND(d, d->command, files);
    file->path = entry->name;
    file->mount = read_string(d, given_field(entry, "mount"));
    if (given_field(entry, "mode")) read_mode(d, given_field(entry, "mode"), file);

    const struct node *template = given_field(entry, "template");
    struct scalar parsed = { 0 };
    if (template)
        field_parse(d, &(struct field){ .name = entry_field_name(d, template) }, &field_type_boolean, template,
                    &parsed);
    file->has_is_template = file->is_template = parsed.number != 0;

    file->text = read_string(d, text ? text : from);
    if (from && !d->report->error.text.p) file->text = read_from(d, from, file->text);
}

static void read_files(struct draft *d, const struct field *f, const struct node *n)
{
    (void)f;
    /* Counted first, so that no file is opened in vain. */
    const struct node **entries = entries_by_name(d, n);
    uint32_t count = 0;
    while (entries[count]) count++;
    if (!check_file_count(d->report, n, count)) return;

    for (uint32_t i = 0; i < count && !d->report->error.text.p; i++) read_file(d, entries[i]);
}

static void write_files(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    if (!d->command->n_files) return;
    buf_addc(out, '{');
    for (uint32_t i = 0; i < d->command->n_files; i++) {
        const struct api_task_file *file = &d->command->files[i];
        json_add_name(out, file->path);
        buf_addc(out, '{');
        json_add_string_field(out, "text", file->text);
        if (file->is_template) buf_adds(out, ",\"template\":true");
        if (file->mount.p) json_add_string_field(out, "mount", file->mount);
        if (file->has_mode) buf_addf(out, ",\"mode\":\"%03o\"", (unsigned)file->mode);
        buf_addc(out, '}');
    }
    buf_addc(out, '}');
}

const struct field_type field_type_files = { "an object such as {\"app.conf\": {\"from\": \"app.conf\"}}",
                                             .is_object = true, .from_json = read_files, .to_json = write_files };
