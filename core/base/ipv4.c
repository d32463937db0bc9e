#include "core/base/ipv4.h"

int byte_parse(struct str text)
{
    if (text.n < 1 || text.n > 3 || (text.n > 1 && text.p[0] == '0')) return -1;
    int value = 0;
    for (uint32_t i = 0; i < text.n; i++) {
        if (text.p[i] < '0' || text.p[i] > '9') return -1;
        value = value * 10 + (text.p[i] - '0');
    }
    return value <= UINT8_MAX ? value : -1;
}

uint32_t address_parse(struct str text)
{
    uint32_t address = 0;
    for (int i = 0; i < 4; i++) {
        if (!text.n) return 0;
        int byte = byte_parse(i < 3 ? str_cut(&text, '.') : text);
        if (byte < 0) return 0;
        address = address << 8 | (uint32_t)byte;
    }
    return address;
}
