/* uthash, set to abort when memory runs out. Its tables iterate in order of insertion, so that no behavior depends on
 * hash values or addresses. */
#ifndef AURORA_CORE_BASE_HASH_H
#define AURORA_CORE_BASE_HASH_H

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define uthash_fatal(msg) abort()
#include <uthash.h>

static inline uint64_t hash_word(uint64_t h, uint64_t word)
{
    h = (h ^ word) * UINT64_C(0x9e3779b97f4a7c15);
    return h ^ h >> 32;
}

/* Keys are often task ids of 60 bytes: eight bytes at a time take a quarter of the time that uthash's own function
 * needs. Not for what is stored or compared between processes. */
static inline uint32_t hash_key(const void *key, size_t n)
{
    const char *p = key;
    uint64_t h = n, word = 0;
    if (n < sizeof(word)) {
        for (; n; n--) word = word << 8 | (unsigned char)*p++;
    } else {
        for (; n > sizeof(word); n -= sizeof(word), p += sizeof(word)) {
            memcpy(&word, p, sizeof(word));
            h = hash_word(h, word);
        }
        memcpy(&word, p + n - sizeof(word), sizeof(word)); /* the last eight bytes: some may come twice */
    }
    return (uint32_t)(hash_word(hash_word(h, word), 0) >> 32);
}
#undef HASH_FUNCTION
#define HASH_FUNCTION(key, n, hash) ((hash) = hash_key((key), (n)))

#define container_of(ptr, type, member) ((type *)((char *)(ptr)-offsetof(type, member)))

/* FNV-1a, 64 bits. */
static inline uint64_t hash_bytes(const void *data, size_t n, uint64_t seed)
{
    const unsigned char *p = data;
    uint64_t h = 0xcbf29ce484222325u ^ seed;
    for (size_t i = 0; i < n; i++) h = (h ^ p[i]) * 0x100000001b3u;
    return h;
}

#endif
