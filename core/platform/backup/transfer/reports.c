/* What the sender, the receiver and the checker report through the relay: EV_TRANSFER. */
#include "core/platform/backup/transfer/transfer_impl.h"

#include "core/base/limits.h"
#include "core/base/text.h"

static void add_warning(struct sched *s, struct operation *op, struct str text)
{
    struct api_volume_transfer *api = op->record.transfer;
    if (text.n && api->warning.n) text = arena_strf(&s->step.scratch, "%s; %.*s", api->warning.p, STR_ARG(text));
    if (text.n) api->warning = arena_str(&op->arena, text);
}

/* Moves what follows the mark from a side's last report to *ret. */
static void take_marked(struct operation *op, struct str *report, const char *mark, size_t most_bytes, struct str *ret)
{
    const char *found = report->n ? memmem(report->p, report->n, mark, strlen(mark)) : NULL;
    if (!found) return;

    struct str rest = { found + strlen(mark), (uint32_t)(report->p + report->n - found - strlen(mark)) };
    if (rest.n <= most_bytes && !memchr(rest.p, 0, rest.n)) *ret = arena_str(&op->arena, rest);
    report->n = (uint32_t)(found - report->p);
}

static void take_marks_of_backup(struct operation *op, struct str *report)
{
    enum { MOST_DIGITS = 19 };
    struct transfer *t = transfer_of(op);
    struct str digits = { 0 };
    take_marked(op, report, TRANSFER_LISTING_MARK, MOST_DIGITS, &digits);
    if (digits.p && !text_parse_i64(digits, &t->listing)) t->listing = 0;

    /* However long the text is, the copy must count as incomplete. */
    struct str *lacks = &t->listed.api.lacks;
    take_marked(op, report, TRANSFER_LACKS_MARK, SIZE_MAX, lacks);
    if (lacks->p) *lacks = arena_str(&op->arena, utf8_cut(*lacks, TRANSFER_LACKS_BYTES));
}

static void on_checker_report(struct sched *s, struct operation *op, enum report_kind kind, struct str text)
{
    struct side *checker = &transfer_of(op)->load.checker;
    if (checker->state == SIDE_DONE) return;
    if (kind == REPORT_FAILED) {
        dump_fail_script(s, op, text);
        return;
    }
    checker->heard_ms = s->mono_ms;
    checker->state = kind == REPORT_DONE ? SIDE_DONE : SIDE_CONNECTED;
    add_warning(s, op, text);
    operation_wake(s, op);
}

void transfer_on_report(struct sched *s, const struct transfer_report *r)
{
    struct operation *op = operation_find(s, r->id);
    if (!transfer_of_operation(op) || !operation_is_active(op)) return;
    struct transfer *t = transfer_of(op);
    struct api_volume_transfer *api = &t->listed.api;
    struct str text = r->text;
    if (r->kind == REPORT_DONE) {
        if (t->backup.is_backup) take_marks_of_backup(op, &text);
        take_marked(op, &text, TRANSFER_LAYOUT_MARK, TRANSFER_LAYOUT_BYTES, &t->copied_layout);
        take_marked(op, &text, DUMP_DIRECTORIES_MARK, DUMP_DIRECTORIES_BYTES, &t->dumped_directories);
    }
    text = utf8_cut(text, LIMIT_STATUS_MESSAGE_BYTES);

    /* A receiver that is being killed has done its work, whatever it says now. */
    bool is_dismissed = api->shared && !transfer_side_is_client(api, r->side) && !transfer_side_is_needed(t, r->side);
    if (op->killed_ms || is_dismissed || r->is_of_checker != t->load.options.is_restarted) return;
    if (r->is_of_checker) {
        on_checker_report(s, op, r->kind, text);
        return;
    }
    if (r->kind == REPORT_FAILED) {
        t->receiver_has_failed = r->side == SIDE_RECEIVER;
        if (api->dump && api->kind == API_TRANSFER_KIND_IMPORT && t->receiver_has_failed)
            dump_fail_script(s, op, text);
        else
            (void)operation_fail(s, op, "%.*s", STR_ARG(text));
        return;
    }

    if (r->bytes > api->bytes) op->progress_ms = s->mono_ms;
    api->bytes = r->bytes;
    t->content = r->content;
    if (r->expected_bytes) api->expected_bytes = r->expected_bytes;
    if (r->volume_bytes && api->rehearsal) t->load.options.original_bytes = r->volume_bytes;
    if (r->is_delivered && !t->is_delivered) operation_wake(s, op);
    t->is_delivered = r->is_delivered;

    struct side *side = &t->sides[r->side];
    side->heard_ms = s->mono_ms;
    if (side->state == SIDE_DONE || (side->state == SIDE_CONNECTED && r->kind == REPORT_ALIVE)) return;
    side->state = r->kind == REPORT_DONE ? SIDE_DONE : SIDE_CONNECTED;
    side->stream_sum = r->stream_sum;
    side->files_sum = r->files_sum;
    add_warning(s, op, text);
    operation_wake(s, op);
}
