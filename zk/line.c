#include "zk/line.h"

#include <stdio.h>

#define MARK "a0fa57fa-"

uint64_t zk_process_id(uint64_t random)
{
    return (random & 0xffff0fff3fffffffULL) | 0x0000400080000000ULL;
}

void zk_mark_uuid(char out[UUID_SIZE], uint64_t process)
{
    (void)snprintf(out, UUID_SIZE, MARK "%04x-%04x-%04x-%04x00000000", (uint16_t)(process >> 48),
                   (uint16_t)(process >> 32), (uint16_t)(process >> 16), (uint16_t)process);
}

uint64_t zk_marked_process(const char *name)
{
    static const char digits[] = "0123456789abcdef";
    const char *at = strstr(name, MARK);
    if (!at) return 0;

    uint64_t process = 0;
    at += strlen(MARK);
    for (int n = 0; n < 16; n++, at++) {
        at += *at == '-';
        const char *digit = *at ? strchr(digits, *at) : NULL;
        if (!digit) return 0;
        process = process << 4 | (uint64_t)(digit - digits);
    }
    return process;
}

const char *zk_lock_key(const char *name)
{
    const char *key = name, *at = name;
    while ((at = strstr(at, "lock-"))) key = at += 5;
    return key;
}

bool zk_is_ahead(const char *name, const char *own)
{
    return own && zk_marked_process(name) && strcmp(zk_lock_key(name), zk_lock_key(own)) < 0;
}

struct zk_line zk_line_read(const struct str *names, uint32_t n, const char *candidate, const char *pin)
{
    struct zk_line line = { .listed = true };
    for (uint32_t i = 0; i < n; i++) {
        const char *name = names[i].p;
        if (pin && strcmp(name, pin) == 0)
            line.pinned = true;
        else if (strncmp(name, ZK_PIN_PREFIX, strlen(ZK_PIN_PREFIX)) == 0)
            line.pinned_by_other = true;
        else if (zk_lock_key(name) != name && !zk_marked_process(name))
            line.foreign = true;
        else if (zk_is_ahead(name, candidate) && line.n_ahead < ZK_LINE_MAX)
            line.ahead[line.n_ahead++] = zk_marked_process(name);
    }
    return line;
}
