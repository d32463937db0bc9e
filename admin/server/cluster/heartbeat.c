/* On the wire: the numbers of `fields`, the processes of `alive`, each in 8 bytes with the highest first, then
 * `service` with its terminating zero, and then `registration` and `log`. */
#include "admin/server/cluster/heartbeat.h"

#include <stddef.h>

#include "core/base/endian.h"
#include "core/base/err.h"

#define AT(field) offsetof(struct heartbeat, field)
static const size_t fields[] = { AT(process),  AT(sequence),     AT(sent_ms),     AT(flags),      AT(replica),
                                 AT(promised), AT(known),        AT(patience_ms), AT(streak),     AT(ballot),
                                 AT(lease_ms), AT(echo_process), AT(echo_ms),     AT(granted_ms), AT(granted_until_ms),
                                 AT(n_alive) };
#define FIELDS (sizeof(fields) / sizeof(*fields))

static void write_number(struct buf *out, uint64_t value)
{
    put_be64(buf_reserve(out, 8), value);
    buf_commit(out, 8);
}

static uint64_t read_number(const uint8_t **at)
{
    *at += 8;
    return get_be64(*at - 8);
}

void heartbeat_encode(const struct heartbeat *h, struct buf *out)
{
    for (size_t i = 0; i < FIELDS; i++) write_number(out, *(const uint64_t *)((const char *)h + fields[i]));
    for (size_t i = 0; i < h->n_alive; i++) write_number(out, h->alive[i]);
    buf_add(out, h->service, strlen(h->service) + 1);
    if (!h->registration) return;
    write_number(out, h->registration);
    write_number(out, h->log);
}

int heartbeat_decode(const void *data, size_t n, struct heartbeat *ret)
{
    if (n < FIELDS * 8) return ERR_MALFORMED;
    const uint8_t *at = data, *end = at + n;
    *ret = (struct heartbeat){ 0 };
    for (size_t i = 0; i < FIELDS; i++) *(uint64_t *)((char *)ret + fields[i]) = read_number(&at);

    if (!ret->process || ret->n_alive > HEARTBEAT_PEERS_MAX || ret->n_alive * 8 > (size_t)(end - at))
        return ERR_MALFORMED;
    for (size_t i = 0; i < ret->n_alive; i++) ret->alive[i] = read_number(&at);

    const uint8_t *zero = memchr(at, 0, (size_t)(end - at));
    if (!zero || zero - at >= HEARTBEAT_SERVICE_BYTES) return ERR_MALFORMED;
    memcpy(ret->service, at, (size_t)(zero - at));

    at = zero + 1;
    if (end - at < 16) return 0;
    ret->registration = read_number(&at);
    if (ret->registration) ret->log = read_number(&at);
    return 0;
}
