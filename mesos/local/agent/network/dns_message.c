#include "mesos/local/agent/network/dns_message.h"

#include <strings.h>

enum {
    HEADER_BYTES = 12,
    QUESTION_BYTES = 4, /* after the name */
    RECORD_BYTES = 10,  /* between the name and the data, of which the last two are its size */
    LABEL_BYTES = 63,
    NAME_BYTES = 253,
    POINTER = 0xc0,
    TYPE_A = 1,
    CLASS_IN = 1,
    RCODE_NOERROR = 0,
    RCODE_NXDOMAIN = 3,
};

static uint16_t read_u16(const uint8_t *p)
{
    return (uint16_t)(p[0] << 8 | p[1]);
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
    return message.n >= HEADER_BYTES && read_u16((const uint8_t *)message.p) == id;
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
    if (n < HEADER_BYTES || read_u16(response + 4) != 1) return;
    size_t at = skip_name(response, n, HEADER_BYTES) + QUESTION_BYTES;

    while ((at = skip_name(response, n, at)) + RECORD_BYTES <= n) {
        uint16_t type = read_u16(response + at), data_bytes = read_u16(response + at + RECORD_BYTES - 2);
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
