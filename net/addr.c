#include "net/addr.h"

#include "core/base/err.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

int addr_parse(const char *ip, uint16_t port, struct sockaddr_storage *ret)
{
    struct sockaddr_storage a = { 0 };
    if (uv_ip4_addr(ip, port, (struct sockaddr_in *)&a) && uv_ip6_addr(ip, port, (struct sockaddr_in6 *)&a))
        return ERR_INVALID;
    *ret = a;
    return 0;
}

uint16_t addr_port(const struct sockaddr_storage *a)
{
    if (a->ss_family == AF_INET) return ntohs(((const struct sockaddr_in *)a)->sin_port);
    assert(a->ss_family == AF_INET6);
    return ntohs(((const struct sockaddr_in6 *)a)->sin6_port);
}

const char *addr_text(const struct sockaddr_storage *a, char out[ADDR_TEXT_MAX])
{
    char ip[INET6_ADDRSTRLEN] = "?";
    if (a->ss_family != AF_INET && a->ss_family != AF_INET6) return strcpy(out, "?");
    uv_ip_name((const struct sockaddr *)a, ip, sizeof(ip));
    snprintf(out, ADDR_TEXT_MAX, a->ss_family == AF_INET6 ? "[%s]:%u" : "%s:%u", ip, addr_port(a));
    return out;
}

static const uint8_t v4_prefix[12] = { [10] = 0xff, [11] = 0xff };

struct ip addr_ip(const struct sockaddr_storage *a)
{
    struct ip ip = { 0 };
    if (a->ss_family == AF_INET6) {
        memcpy(ip.bytes, &((const struct sockaddr_in6 *)a)->sin6_addr, sizeof(ip.bytes));
    } else if (a->ss_family == AF_INET) {
        memcpy(ip.bytes, v4_prefix, sizeof(v4_prefix));
        memcpy(ip.bytes + sizeof(v4_prefix), &((const struct sockaddr_in *)a)->sin_addr, 4);
    }
    return ip;
}

int ip_parse(struct str text, struct ip *ret)
{
    char literal[ADDR_TEXT_MAX];
    struct sockaddr_storage a;
    if (text.n >= sizeof(literal)) return ERR_INVALID;
    (void)snprintf(literal, sizeof(literal), "%.*s", STR_ARG(text));
    int err = addr_parse(literal, 0, &a);
    if (!err) *ret = addr_ip(&a);
    return err;
}

bool ip_eq(struct ip a, struct ip b)
{
    return memcmp(a.bytes, b.bytes, sizeof(a.bytes)) == 0;
}

bool ip_has_prefix(struct ip a, struct ip prefix, unsigned bits)
{
    assert(bits <= 8 * sizeof(a.bytes));
    unsigned whole = bits / 8, rest = bits % 8;
    if (memcmp(a.bytes, prefix.bytes, whole) != 0) return false;
    return !rest || (a.bytes[whole] ^ prefix.bytes[whole]) >> (8 - rest) == 0;
}

bool ip_is_v4(struct ip a)
{
    return memcmp(a.bytes, v4_prefix, sizeof(v4_prefix)) == 0;
}

bool ip_is_loopback(struct ip a)
{
    return ip_is_v4(a) ? a.bytes[12] == 127 : ip_eq(a, (struct ip){ .bytes[15] = 1 });
}

struct ip ip_client(struct ip a)
{
    if (!ip_is_v4(a)) memset(a.bytes + 8, 0, 8);
    return a;
}

const char *ip_text(struct ip a, char out[ADDR_TEXT_MAX])
{
    bool v4 = ip_is_v4(a);
    if (ip_eq(a, (struct ip){ 0 })) return strcpy(out, "?");
    uv_inet_ntop(v4 ? AF_INET : AF_INET6, a.bytes + (v4 ? sizeof(v4_prefix) : 0), out, ADDR_TEXT_MAX);
    return out;
}
