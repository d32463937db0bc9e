#include "mesos/agent/names/last_answers.h"

#include <assert.h>
#include <ctype.h>
#include <stdlib.h>

enum { TYPE_AND_CLASS_BYTES = 4 };
#define AAAA_IN "\0\34\0\1"
#define A_IN "\0\1\0\1"

struct answer {
    struct map_link link; /* first member */
    char key[DNS_QUESTION_BYTES];
    struct buf query, response;
    enum dns_transport transport;
    bool had_records; /* in any response so far */
    uint64_t checked_ms;
};

/* The question, with its name in lower case. */
static struct str key_of(struct str query, char key[DNS_QUESTION_BYTES])
{
    struct str question = dns_question(query);
    assert(question.n > TYPE_AND_CLASS_BYTES);
    memcpy(key, question.p, question.n);
    for (uint32_t i = 0; i < question.n - TYPE_AND_CLASS_BYTES; i++) key[i] = (char)tolower((uint8_t)key[i]);
    return (struct str){ key, question.n };
}

static void release_messages(struct last_answers *all, struct answer *a)
{
    all->bytes -= a->query.len + a->response.len;
    buf_release(&a->query);
    buf_release(&a->response);
}

static void remove_answer(struct last_answers *all, struct map_link *link)
{
    map_remove(&all->by_question, link);
    release_messages(all, (struct answer *)link);
    free(link);
}

void last_answers_release(struct last_answers *all)
{
    while (all->by_question.first) remove_answer(all, all->by_question.first);
}

/* Negative responses go first, because search domains cause any number of them. */
static struct map_link *least_useful(const struct last_answers *all)
{
    for (struct map_link *l = all->by_question.first; l; l = l->next)
        if (!((struct answer *)l)->had_records) return l;
    return all->by_question.first;
}

void last_answers_put(struct last_answers *all, const struct dns_query *query, struct str response, uint64_t now_ms)
{
    char key[DNS_QUESTION_BYTES];
    struct answer *a = (struct answer *)map_find(&all->by_question, key_of(query->message, key));

    /* A truncated response does not replace a whole one: its client asks again over TCP. */
    if (a && dns_is_truncated(response) && a->transport == DNS_TCP) return;

    if (!a) {
        a = xcalloc(1, sizeof(*a));
        map_add(&all->by_question, &a->link, key_of(query->message, a->key));
    } else if (!query->is_refresh) {
        map_remove(&all->by_question, &a->link);
        map_add(&all->by_question, &a->link, key_of(query->message, a->key));
    }

    release_messages(all, a);
    buf_add_str(&a->query, query->message);
    buf_add_str(&a->response, response);
    all->bytes += a->query.len + a->response.len;
    a->transport = query->transport;
    a->had_records |= dns_has_answers(response);
    a->checked_ms = now_ms;

    while (map_count(&all->by_question) > LAST_ANSWERS || all->bytes > LAST_ANSWERS_BYTES)
        remove_answer(all, least_useful(all));
}

bool last_answers_write(const struct last_answers *all, const struct dns_query *query, struct buf *out)
{
    char space[DNS_QUESTION_BYTES];
    struct str key = key_of(query->message, space);
    const struct answer *a = (struct answer *)map_find(&all->by_question, key);
    if (a) {
        dns_write_again(out, query->message, buf_view(&a->response), query->transport);
        return true;
    }

    /* A name with known IPv4 addresses has no IPv6 address, rather than a failure: musl would fail the whole lookup. */
    char *type = space + key.n - TYPE_AND_CLASS_BYTES;
    if (memcmp(type, AAAA_IN, TYPE_AND_CLASS_BYTES) != 0) return false;
    memcpy(type, A_IN, TYPE_AND_CLASS_BYTES);
    if (!map_find(&all->by_question, key)) return false;

    dns_write_empty(out, query->message, DNS_NO_RECORDS);
    return true;
}

bool last_answers_take_oldest(struct last_answers *all, uint64_t now_ms, uint64_t age_ms, struct dns_query *ret)
{
    struct answer *oldest = NULL;
    for (struct map_link *l = all->by_question.first; l; l = l->next) {
        struct answer *a = (struct answer *)l;
        if (a->had_records && (!oldest || a->checked_ms < oldest->checked_ms)) oldest = a;
    }
    if (!oldest || now_ms - oldest->checked_ms < age_ms) return false;

    oldest->checked_ms = now_ms;
    *ret = (struct dns_query){ buf_view(&oldest->query), oldest->transport, .is_refresh = true };
    return true;
}
