/* A growing list of strings for execve(): arguments, or variables. A zeroed one is empty. */
#ifndef AURORA_MESOS_LOCAL_WORDS_H
#define AURORA_MESOS_LOCAL_WORDS_H

#include <stdbool.h>
#include <stddef.h>

struct words {
    char **v; /* ends with NULL; NULL while the list is empty */
    size_t n, cap;
};

/* All of these copy the strings. */
void words_addf(struct words *w, const char *format, ...) __attribute__((format(printf, 2, 3)));
void words_add_list(struct words *w, const char *const *list, size_t n);
#define WORDS_ADD(w, ...)                                                                                              \
    words_add_list(w, (const char *const[]){ __VA_ARGS__ }, sizeof((const char *[]){ __VA_ARGS__ }) / sizeof(char *))
/* Adds NAME=value, or replaces the word that sets this name. */
void words_set_variable(struct words *w, const char *name, const char *value);

bool words_have(const struct words *w, const char *word);
void words_release(struct words *w);
/* Frees a list of malloc'ed strings that ends with NULL; NULL is accepted. */
void words_free(char **words);

#endif
