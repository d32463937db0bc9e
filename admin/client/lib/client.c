#include "admin/client/lib/client.h"

#include "admin/client/lib/terminal.h"
#include "core/base/mask.h"
#include "core/json/tree.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

struct client client;

static void print(const char *prefix, const char *fmt, va_list ap)
{
    struct buf text = { 0 };
    buf_adds(&text, prefix);
    buf_vaddf(&text, fmt, ap);
    mask_url_credentials(&text);
    buf_addc(&text, '\n');
    fflush(stdout);
    terminal_write_message(&text);
    buf_release(&text);
}

enum status fail(enum status status, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    print("", fmt, ap);
    va_end(ap);
    return status;
}

void say(const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    print("", fmt, ap);
    va_end(ap);
}

void warn(const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    print("warning: ", fmt, ap);
    va_end(ap);
}

void note(const char *fmt, ...)
{
    if (!client.verbose) return;
    va_list ap;
    va_start(ap, fmt);
    print("", fmt, ap);
    va_end(ap);
}

static int64_t speed(void)
{
    const char *text = getenv("AURORA_CLIENT_SPEED");
    int64_t v = text ? atoll(text) : 1;
    return v > 0 ? v : 1;
}

int64_t client_now_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return ((int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000) * speed() / 1000;
}

int64_t client_real_time(int64_t duration)
{
    return duration / speed();
}

struct str client_random_id(void)
{
    unsigned long long id;
    if (getentropy(&id, sizeof(id)) != 0) abort();
    return strf("%016llx", id);
}

void *client_grow(void *v, uint32_t n, size_t size)
{
    /* The capacity is the next power of two. */
    if (n & (n - 1)) return v;
    void *larger = arena_alloc(&client.arena, (n ? 2 * (size_t)n : 1) * size);
    return n ? memcpy(larger, v, n * size) : larger;
}

bool is_listed(struct str word, const char *list)
{
    for (size_t n; *list; list += n + (list[n] != '\0')) {
        n = strcspn(list, " ,");
        if (str_eq((struct str){ list, (uint32_t)n }, word)) return true;
    }
    return false;
}

static struct str convert_case(struct str text, int (*convert)(int))
{
    char *copy = arena_alloc(&client.arena, (size_t)text.n + 1);
    for (uint32_t i = 0; i < text.n; i++) copy[i] = (char)convert((unsigned char)text.p[i]);
    return (struct str){ copy, text.n };
}

struct str lower_case(struct str text)
{
    return convert_case(text, tolower);
}

struct str upper_case(struct str text)
{
    return convert_case(text, toupper);
}

const struct node *member_first(const struct node *object, const char *name)
{
    const struct node *n = node_member(object, name);
    return n ? n->first : NULL;
}
