#include "mesos/agent/names/dns_message.h"

#include "core/base/endian.h"

#include <assert.h>
#include <ctype.h>
#include <strings.h>

enum {
    HEADER_BYTES = 12,
    ANSWER_COUNT_AT = 6,
    ADDITIONAL_COUNT_AT = 10,
    QUESTION_BYTES = 4, /* after the name */
    RECORD_BYTES = 10,  /* between the name and the data, of which the last two are its size */
    LABEL_BYTES = 63,
    NAME_BYTES = 253,
    OPT_BYTES = 11,
    MIN_UDP_BYTES = 512,
    POINTER = 0xc0,
    FLAG_Z = 0x40, /* in the fourth byte of the header */
    TTL_SECS = 2,  /* as the schedulers' */
    TYPE_A = 1,
    TYPE_OPT = 41,
    CLASS_IN = 1,
    RCODE_NOERROR = 0,
    RCODE_SERVFAIL = 2,
    RCODE_NXDOMAIN = 3,
};

/* In the third byte of the header. */
enum { FLAG_RECURSE = 0x01, FLAG_TRUNCATED = 0x02, FLAG_AUTHORITATIVE = 0x04, FLAG_RESPONSE = 0x80 };

static void write_u16(struct buf *out, uint16_t v)
{
    buf_add(out, (uint8_t[]){ (uint8_t)(v >> 8), (uint8_t)v }, sizeof(v));
}

bool dns_write_query(struct buf *out, uint16_t id, struct str name)
{
    if (name.n > NAME_BYTES) return false;
    buf_add(out, (uint8_t[HEADER_BYTES]){ (uint8_t)(id >> 8), (uint8_t)id, [5] = 1 }, HEADER_BYTES);
    while (name.n) {
        struct str label = str_cut(&name, '.');
        if (label.n == 0 || label.n > LABEL_BYTES) return false;
        buf_addc(out, (char)label.n);
        buf_add_str(out, label);
    }
    buf_add(out, (uint8_t[]){ 0, 0, TYPE_A, 0, CLASS_IN }, 1 + QUESTION_BYTES);
    return true;
}

/* Whether the name at this offset is the domain. */
static bool is_domain(struct str message, uint32_t at, struct str domain)
{
    while (domain.n) {
        struct str label = str_cut(&domain, '.');
        if (at + 1 + label.n >= message.n || (uint8_t)message.p[at] != label.n) return false;
        if (strncasecmp(message.p + at + 1, label.p, label.n) != 0) return false;
        at += 1 + label.n;
    }
    return message.p[at] == 0;
}

bool dns_asks_below(struct str message, struct str domain)
{
    for (uint32_t at = HEADER_BYTES; at < message.n && message.p[at]; at += 1u + (uint8_t)message.p[at])
        if (is_domain(message, at, domain)) return true;
    return false;
}

bool dns_has_id(struct str message, uint16_t id)
{
    return message.n >= HEADER_BYTES && get_be16((const uint8_t *)message.p) == id;
}

bool dns_is_conclusive(struct str response)
{
    if (response.n < HEADER_BYTES) return false;
    int rcode = response.p[3] & 0x0f;
    return rcode == RCODE_NOERROR || rcode == RCODE_NXDOMAIN;
}

/* The result may be beyond the end. */
static size_t skip_name(const uint8_t *message, size_t n, size_t at)
{
    for (; at < n && message[at]; at += 1u + message[at])
        if (message[at] >= POINTER) return at + 2;
    return at + 1;
}

void dns_visit_addresses(uint8_t *response, size_t n, void (*visit)(struct in_addr *address, void *arg), void *arg)
{
    if (n < HEADER_BYTES || get_be16(response + 4) != 1) return;
    size_t at = skip_name(response, n, HEADER_BYTES) + QUESTION_BYTES;

    while ((at = skip_name(response, n, at)) + RECORD_BYTES <= n) {
        uint16_t type = get_be16(response + at), data_bytes = get_be16(response + at + RECORD_BYTES - 2);
        at += RECORD_BYTES;
        if (at + data_bytes > n) return;

        struct in_addr address;
        if (type == TYPE_A && data_bytes == sizeof(address)) {
            memcpy(&address, response + at, sizeof(address));
            visit(&address, arg);
            memcpy(response + at, &address, sizeof(address));
        }
        at += data_bytes;
    }
}

void dns_make_failure(uint8_t *response)
{
    response[3] = RCODE_SERVFAIL;
}

/* ---------------- answering from an earlier response ---------------- */

struct str dns_question(struct str message)
{
    const uint8_t *bytes = (const uint8_t *)message.p;
    if (message.n < HEADER_BYTES || get_be16(bytes + 4) != 1) return (struct str){ 0 };

    size_t end = skip_name(bytes, message.n, HEADER_BYTES) + QUESTION_BYTES;
    if (end > message.n || end - HEADER_BYTES > DNS_QUESTION_BYTES) return (struct str){ 0 };
    return (struct str){ message.p + HEADER_BYTES, (uint32_t)end - HEADER_BYTES };
}

bool dns_is_query(struct str message)
{
    return dns_question(message).p && !(message.p[2] & FLAG_RESPONSE);
}

bool dns_responds_to(struct str response, struct str query)
{
    assert(dns_is_query(query));
    return str_eq(dns_question(response), dns_question(query)) && memcmp(response.p, query.p, sizeof(uint16_t)) == 0;
}

bool dns_is_truncated(struct str response)
{
    return response.p[2] & FLAG_TRUNCATED;
}

bool dns_has_answers(struct str response)
{
    return get_be16((const uint8_t *)response.p + ANSWER_COUNT_AT) > 0;
}

void dns_write_empty(struct buf *out, struct str query, enum dns_empty kind)
{
    uint8_t header[HEADER_BYTES] = { (uint8_t)query.p[0], (uint8_t)query.p[1], [5] = 1 };
    header[2] = FLAG_RESPONSE | FLAG_AUTHORITATIVE | (query.p[2] & FLAG_RECURSE);
    if (kind == DNS_USE_TCP) header[2] |= FLAG_TRUNCATED;
    if (kind == DNS_FAILURE) header[3] = RCODE_SERVFAIL;
    buf_add(out, header, sizeof(header));
    buf_add_str(out, dns_question(query));
}

struct str dns_question_name(struct str message, char space[DNS_QUESTION_BYTES])
{
    struct str question = dns_question(message), name = { space, 0 };
    assert(question.p);
    for (const uint8_t *label = (const uint8_t *)question.p; *label; label += 1 + *label) {
        if (*label > LABEL_BYTES || memchr(label + 1, '.', *label)) return (struct str){ 0 };
        if (name.n) space[name.n++] = '.';
        for (uint32_t i = 1; i <= *label; i++) space[name.n++] = (char)tolower(label[i]);
    }
    return name;
}

void dns_ask_for_job_address(uint8_t *query)
{
    query[3] |= FLAG_Z;
}

void dns_write_address(struct buf *out, struct str query, struct in_addr address)
{
    static const uint8_t record[] = { POINTER, HEADER_BYTES, 0, TYPE_A, 0, CLASS_IN, 0, 0, 0, TTL_SECS, 0, 4 };
    struct str question = dns_question(query);
    assert(question.p);
    size_t begin = out->len;
    dns_write_empty(out, query, DNS_NO_RECORDS);
    if (memcmp(question.p + question.n - QUESTION_BYTES, record + 2, QUESTION_BYTES) != 0) return;

    out->data[begin + ANSWER_COUNT_AT + 1] = 1;
    buf_add(out, record, sizeof(record));
    buf_add(out, &address, sizeof(address));
}

static bool is_opt_record(struct str message, size_t at)
{
    return at + OPT_BYTES <= message.n && memcmp(message.p + at, (uint8_t[]){ 0, 0, TYPE_OPT }, 3) == 0;
}

void dns_write_again(struct buf *out, struct str query, struct str response, enum dns_transport transport)
{
    struct str question = dns_question(query);
    assert(question.p && question.n == dns_question(response).n);
    size_t records_at = HEADER_BYTES + question.n;

    /* A client without EDNS must not get the OPT record, which a scheduler writes last. */
    bool has_edns = is_opt_record(query, records_at);
    uint16_t n_additional = get_be16((const uint8_t *)response.p + ADDITIONAL_COUNT_AT);
    bool may_have_opt = n_additional && response.n >= records_at + OPT_BYTES;
    if (!has_edns && may_have_opt && is_opt_record(response, response.n - OPT_BYTES)) {
        response.n -= OPT_BYTES;
        n_additional--;
    }

    size_t offered = has_edns ? get_be16((const uint8_t *)query.p + records_at + 3) : 0;
    if (transport == DNS_UDP && response.n > MIN_UDP_BYTES && response.n > offered) {
        dns_write_empty(out, query, DNS_USE_TCP);
        return;
    }

    /* The id and the case of the name are the client's. */
    buf_add(out, query.p, sizeof(uint16_t));
    buf_addc(out, (char)((response.p[2] & ~FLAG_RECURSE) | (query.p[2] & FLAG_RECURSE)));
    buf_add(out, response.p + 3, ADDITIONAL_COUNT_AT - 3);
    write_u16(out, n_additional);
    buf_add_str(out, question);
    buf_add(out, response.p + records_at, response.n - records_at);
}

/* ---------------- TCP ---------------- */

void dns_write_framed(struct buf *out, struct str message)
{
    write_u16(out, (uint16_t)message.n);
    buf_add_str(out, message);
}

struct str dns_first_framed(const struct buf *input)
{
    if (input->len < DNS_FRAME_BYTES || input->len - DNS_FRAME_BYTES < get_be16(input->data)) return (struct str){ 0 };
    return (struct str){ (const char *)input->data + DNS_FRAME_BYTES, get_be16(input->data) };
}
