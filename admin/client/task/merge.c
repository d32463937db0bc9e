#include "admin/client/task/merge.h"

#include "core/base/hash.h"

/* Prints the lines that had arrived by that time. Then the input waits for its next turn, if it has more. */
static enum status take_turn(struct timers *turns, struct merge_input *in, merge_read_cb *read, output_line_cb print)
{
    int64_t now_ms = in->turn.due_ms;
    for (;;) {
        struct output_lines *held = &in->held;
        for (; held->first < held->n; held->first++) {
            if (held->v[held->first].at_ms > now_ms) {
                timers_set(turns, &in->turn, held->v[held->first].at_ms);
                return STATUS_OK;
            }
            print(in->file, output_lines_text(held, held->first), in->arg);
        }
        output_lines_release(held);
        if (in->is_read) return STATUS_OK;

        bool more = false;
        enum status st = read(in->file, held, in->arg, &more);
        if (st) return st;
        in->is_read = !more;
    }
}

enum status merge_by_time(struct merge_input *inputs, uint32_t n, merge_read_cb *read, output_line_cb print)
{
    struct timers turns = { 0 };
    for (uint32_t i = 0; i < n; i++) timers_set(&turns, &inputs[i].turn, inputs[i].file->started_ms);

    enum status st = STATUS_OK;
    for (struct timer *turn; !st && (turn = timers_pop(&turns, INT64_MAX));)
        st = take_turn(&turns, container_of(turn, struct merge_input, turn), read, print);

    for (uint32_t i = 0; i < n; i++) output_lines_release(&inputs[i].held);
    timers_release(&turns);
    return st;
}
