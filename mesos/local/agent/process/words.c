#include "mesos/local/agent/process/words.h"

#include "core/base/buf.h"

#include <stdlib.h>

void words_add_list(struct words *w, const char *const *list, size_t n)
{
    ARRAY_GROW(w->v, w->n + n + 1, w->cap);
    for (size_t i = 0; i < n; i++) w->v[w->n++] = xstrdup(list[i]);
    w->v[w->n] = NULL;
}

void words_addf(struct words *w, const char *format, ...)
{
    struct buf word = { 0 };
    va_list args;
    va_start(args, format);
    buf_vaddf(&word, format, args);
    va_end(args);
    WORDS_ADD(w, buf_cstr(&word));
    buf_release(&word);
}

void words_set_variable(struct words *w, const char *name, const char *value)
{
    size_t length = strlen(name);
    words_addf(w, "%s=%s", name, value);
    char *added = w->v[w->n - 1];
    for (size_t i = 0; i + 1 < w->n; i++) {
        if (strncmp(w->v[i], added, length + 1) != 0) continue;
        free(w->v[i]);
        w->v[i] = added;
        w->v[--w->n] = NULL;
        return;
    }
}

bool words_have(const struct words *w, const char *word)
{
    for (size_t i = 0; i < w->n; i++)
        if (strcmp(w->v[i], word) == 0) return true;
    return false;
}

void words_release(struct words *w)
{
    words_free(w->v);
    *w = (struct words){ 0 };
}

void words_free(char **words)
{
    for (char **w = words; w && *w; w++) free(*w);
    free(words);
}
