/* What aurora-names does with messages. The input is a series of them, framed as over TCP. */
#include "mesos/agent/names/last_answers.h"

#include <assert.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A copy of the exact size, so that the sanitizer sees a read beyond it. Unset at the end of the input. */
static struct str take_message(struct buf *input)
{
    struct str message = dns_first_framed(input);
    if (!message.n) return (struct str){ 0 };
    message.p = memcpy(xmalloc(message.n), message.p, message.n);
    buf_consume(input, DNS_FRAME_BYTES + message.n);
    return message;
}

static void answer(const struct last_answers *all, const struct dns_query *query)
{
    struct buf out = { 0 };
    if (!last_answers_write(all, query, &out)) dns_write_empty(&out, query->message, DNS_FAILURE);
    assert(dns_responds_to(buf_view(&out), query->message));
    buf_release(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf input = { 0 };
    struct last_answers all = { 0 };
    struct dns_query query = { .transport = size % 2 ? DNS_TCP : DNS_UDP };
    buf_add(&input, data, size);

    for (struct str message; (message = take_message(&input)).p;) {
        (void)dns_asks_below(message, STR("aurora"));
        if (query.message.p && dns_responds_to(message, query.message) && dns_is_conclusive(message))
            last_answers_put(&all, &query, message, 0);

        if (dns_is_query(message)) {
            free((char *)query.message.p);
            query.message = message;
        } else {
            free((char *)message.p);
        }
        if (query.message.p) answer(&all, &query);
    }

    free((char *)query.message.p);
    last_answers_release(&all);
    buf_release(&input);
    return 0;
}
