#include "core/platform/network/addresses/range.h"

#include <assert.h>

enum { RESERVED_FIRST = 16, RESERVED_LAST = 1, MIN_LENGTH = 16, MAX_LENGTH = 27, FIRST_MULTICAST = 224 };

struct str address_text(uint32_t address, struct arena *a)
{
    return arena_strf(a, "%u.%u.%u.%u", address >> 24, address >> 16 & 0xff, address >> 8 & 0xff, address & 0xff);
}

struct address_range range_of(struct str text)
{
    if (!text.n) return (struct address_range){ 0 };
    uint32_t base = address_parse(str_cut(&text, '/'));
    int length = byte_parse(text);
    if (!base || length < MIN_LENGTH || length > MAX_LENGTH) return (struct address_range){ 0 };
    return (struct address_range){ base, 1u << (32 - length) };
}

const char *range_flag_problem(struct str text)
{
    if (!text.n) return NULL;
    struct address_range r = range_of(text);
    if (!r.size) return "must be an IPv4 network such as 198.19.0.0/16, with a length from 16 to 27";
    if (r.base & (r.size - 1)) return "must begin with the first address of its network";
    if (r.base >> 24 == 0 || r.base >> 24 >= FIRST_MULTICAST) return "must consist of unicast addresses";
    return NULL;
}

uint32_t range_capacity(struct address_range r)
{
    return r.size ? r.size - RESERVED_FIRST - RESERVED_LAST : 0;
}

uint32_t range_address(struct address_range r, uint32_t index)
{
    assert(index < range_capacity(r));
    return r.base + RESERVED_FIRST + index;
}

bool range_has(struct address_range r, uint32_t address)
{
    return address >= r.base + RESERVED_FIRST && address - r.base - RESERVED_FIRST < range_capacity(r);
}
