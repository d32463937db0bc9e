#include "admin/client/complete.h"

#include "admin/client/lib/clusters.h"

#include <stdio.h>

void completion_add(const struct completion *c, struct str text, const char *end)
{
    const char *begun = c->word + c->kept;
    if (text.n < strlen(begun) || memcmp(text.p, begun, strlen(begun)) != 0) return;
    const char *whole = textf("%.*s%.*s%s", (int)c->kept, c->word, STR_ARG(text), end);
    printf("%s\n", whole + c->known);
}

/* ---- options and arguments of a verb ---- */

/* What stands before the word. */
struct typed {
    const struct option *waiting; /* the word is its value */
    unsigned n_arguments;
    const char *first; /* argument */
    bool only_arguments;
};

static void read_word(struct typed *t, const struct verb *v, const char *word)
{
    if (t->waiting) {
        t->waiting = NULL;
    } else if (t->only_arguments || word[0] != '-' || !word[1]) {
        if (!t->n_arguments++) t->first = word;
    } else if (strcmp(word, "--") == 0) {
        t->only_arguments = true;
    } else {
        const struct option *o = options_find(v, word);
        if (o && o->kind == OPTION_VALUE && !strchr(word, '=')) t->waiting = o;
    }
}

static void add_option(const struct option *o, void *arg)
{
    if (!o->help || o->kind >= OPTION_ARGUMENT) return;
    completion_add(arg, strf("--%s", o->name), o->kind == OPTION_VALUE ? "=" : "");
}

static void add_value(struct completion *c, const struct option *o)
{
    if (o) completion_add_values(c, o->choices ? o->choices : o->value ? o->value : o->name);
}

/* The first argument may be missing: the cluster of aurora_admin's commands if there is a default cluster, and the key
 * before a job file. */
static void add_argument(struct completion *c, const struct verb *v, const struct typed *t)
{
    const struct option *first = options_argument(v->options, 0);
    bool is_cluster = first && strcmp(first->name, "CLUSTER") == 0;
    bool optional = first && first->kind == OPTION_OPTIONAL && (!is_cluster || cluster_has_default());
    bool missing = optional && is_cluster && t->first && !cluster_exists(t->first);
    if (!missing) add_value(c, options_argument(v->options, t->n_arguments));
    if (missing || (optional && !t->first)) add_value(c, options_argument(v->options, t->n_arguments + 1));
}

static void complete_verb(struct completion *c, const struct verb *v, const struct texts *words, uint32_t at)
{
    /* The meaning of an abbreviation depends on the command. */
    client.command = client.program;
    for (uint32_t i = 0; i < at; i++) client.command = textf("%s %s", client.command, words->v[i]);

    struct typed t = { 0 };
    for (; at + 1 < words->n; at++) read_word(&t, v, words->v[at]);
    const char *value = strchr(c->word, '=');
    if (t.first && cluster_exists(t.first)) c->cluster = t.first;
    if (t.waiting) {
        add_value(c, t.waiting);
    } else if (t.only_arguments || c->word[0] != '-') {
        add_argument(c, v, &t);
    } else if (value) {
        c->kept = (size_t)(value + 1 - c->word);
        add_value(c, options_find(v, c->word));
    } else {
        options_each(v->options, add_option, c);
        options_each(common_options, add_option, c);
        completion_add(c, STR("--help"), "");
    }
}

/* ---- nouns and verbs ---- */

static const struct verb *add_or_find(struct completion *c, const struct verb *const *v, const char *name)
{
    if (name) return verb_find(v, name);
    for (; *v; v++)
        if (!verb_is_heading(*v)) completion_add(c, str_c((*v)->name), "");
    return NULL;
}

static void complete_noun(struct completion *c, const struct noun *n, const struct texts *words)
{
    for (; n->name; n++) {
        if (words->n == 1) completion_add(c, str_c(n->name), "");
        if (words->n > 1 && strcmp(n->name, words->v[0]) == 0) break;
    }
    if (!n->name) return;
    const struct verb *v = noun_verb(n);
    if (!v) v = add_or_find(c, n->verbs, words->n > 2 ? words->v[1] : NULL);
    if (v) complete_verb(c, v, words, noun_verb(n) ? 1 : 2);
}

static void complete_admin(struct completion *c, const struct texts *words)
{
    bool helps = words->n == 2 && strcmp(words->v[0], "help") == 0;
    const struct verb *v = add_or_find(c, admin_commands, words->n > 1 && !helps ? words->v[0] : NULL);
    if (v) complete_verb(c, v, words, 1);
    if (words->n == 1) completion_add(c, STR("help"), "");
    complete_noun(c, admin_nouns, helps ? &(struct texts){ .v = words->v + 1, .n = 1 } : words);
}

/* bash also ends words at '=' and ':', which then are words of their own. */
static struct texts join(int argc, char **argv, size_t *ret_known)
{
    struct texts words = { 0 };
    bool goes_on = false;
    for (int i = 0; i < argc; i++) {
        bool is_break = *argv[i] && !argv[i][strspn(argv[i], "=:")];
        goes_on = words.n && (goes_on || is_break);
        if (goes_on)
            words.v[words.n - 1] = textf("%s%s", words.v[words.n - 1], argv[i]);
        else
            texts_add(&words, argv[i]);
        goes_on = is_break;
    }
    *ret_known = strlen(words.v[words.n - 1]) - (goes_on ? 0 : strlen(argv[argc - 1]));
    return words;
}

enum status complete(int argc, char **argv)
{
    struct completion c = { 0 };
    if (argc < 1 || clusters_load()) return STATUS_OK;
    struct texts words = join(argc, argv, &c.known);
    c.word = words.v[words.n - 1];
    if (client.is_admin)
        complete_admin(&c, &words);
    else
        complete_noun(&c, nouns, &words);
    return c.is_file ? STATUS_CRASH : STATUS_OK;
}
