#include "admin/client/command_list.h"

#include "admin/client/lib/output.h"
#include "admin/client/lib/typos.h"

enum { DEFAULT_WIDTH = 80, NOUN_WIDTH = 10 };

/* ---- lists ---- */

/* Programs take each line with an indent of two spaces for a command, so no other line may have that indent. */
static void add_row(struct buf *out, const char *name, unsigned name_width, const char *text)
{
    unsigned indent = 2 + name_width + 2;
    buf_addf(out, "  %-*s  ", (int)name_width, name);
    add_wrapped(out, text, indent, indent, output_width() ? output_width() : DEFAULT_WIDTH);
}

static void add_nouns(struct buf *out, const struct noun *table, unsigned name_width)
{
    for (const struct noun *n = table; n->name; n++) {
        if (n == table || strcmp(n->heading, n[-1].heading) != 0) buf_addf(out, "\n%s:\n", n->heading);

        struct buf text = { 0 };
        const char *separator = ": ";
        buf_adds(&text, n->summary);
        for (const struct verb *const *v = n->verbs; *v && *v != &from_aurora; v++) {
            if (verb_is_heading(*v) || *v == noun_verb(n)) continue;
            buf_addf(&text, "%s%s", separator, (*v)->name);
            separator = ", ";
        }
        add_row(out, n->name, name_width, buf_cstr(&text));
        buf_release(&text);
    }
}

/* `more` are listed before the verbs from Aurora; NULL: none. */
static void add_verbs(struct buf *out, const struct verb *const *list, const struct noun *more)
{
    unsigned width = 0;
    for (const struct verb *const *v = list; *v; v++)
        if (strlen((*v)->name) > width) width = (unsigned)strlen((*v)->name);

    if (*list && !verb_is_heading(*list)) buf_addc(out, '\n');
    for (const struct verb *const *v = list; *v; v++) {
        if (*v == &from_aurora && more) add_nouns(out, more, width);
        if (verb_is_heading(*v))
            buf_addf(out, "\n%s:\n", (*v)->summary);
        else
            add_row(out, (*v)->name, width, (*v)->summary);
    }
}

void list_aurora_commands(struct buf *out)
{
    buf_adds(out, "usage: aurora COMMAND SUBCOMMAND [options] [arguments]\n\n"
                  "Every day (KEY is ROLE/ENV/NAME):\n"
                  "    aurora job run FILE      deploy a job file\n"
                  "    aurora status            list the problems\n"
                  "    aurora job status KEY    see whether a job is well, and why not\n"
                  "    aurora task logs KEY     read its output\n"
                  "    aurora app revert KEY    undo the last release\n");
    add_nouns(out, nouns, NOUN_WIDTH);
    add_row(out, "", NOUN_WIDTH, "The help of job, update, cron and task lists more of these.");
    buf_adds(out,
             "\n'aurora help COMMAND [SUBCOMMAND]' describes a command.\n'aurora --version' prints the version.\n");
}

void list_admin_commands(struct buf *out)
{
    buf_adds(out, "usage: aurora_admin COMMAND [options] [arguments]\n");
    add_verbs(out, admin_commands, admin_nouns);
    buf_adds(out, "\nTo take a machine out of service, use 'aurora agent drain'.\n"
                  "'aurora_admin help COMMAND' describes a command.\n'aurora_admin --version' prints the version.\n");
}

void list_subcommands(struct buf *out, const struct noun *n)
{
    buf_addf(out, "usage: %s %s SUBCOMMAND [options] [arguments]\n\n%s.\n", client.program, n->name, n->summary);
    add_verbs(out, n->verbs, NULL);
}

/* ---- suggestions ---- */

/* What other tools call the actions on a job. NULL: the word is none of these. */
static const char *translate(const char *word)
{
    static const struct {
        const char *words, *meant;
    } habits[] = {
        { "rollback undo", "'aurora job revert', or during an update 'aurora update rollback'" },
        { "delete remove rm destroy down", "'aurora job stop', and then 'aurora job forget'; or 'aurora app destroy'" },
        { "deploy apply submit up", "'aurora job run'" },
    };
    for (size_t i = 0; i < sizeof(habits) / sizeof(*habits); i++)
        if (is_listed(str_c(word), habits[i].words)) return habits[i].meant;
    return NULL;
}

/* The subcommands of this name under any noun; NULL: none. */
static const char *find_namesakes(const char *word)
{
    const char *found = NULL;
    for (const struct noun *n = nouns; n->name; n++) {
        if (noun_verb(n) || !verb_find(n->verbs, word)) continue;
        const char *command = textf("'aurora %s %s'", n->name, word);
        found = found ? textf("%s or %s", found, command) : command;
    }
    return found;
}

static const char *correct_typo(const struct noun *typed, const char *word)
{
    if (!typed) {
        for (const struct noun *n = nouns; n->name; n++)
            if (names_are_near(str_c(n->name), str_c(word))) return textf("'aurora %s'", n->name);
        return NULL;
    }
    for (const struct verb *const *v = typed->verbs; *v; v++)
        if (!verb_is_heading(*v) && names_are_near(str_c((*v)->name), str_c(word)))
            return textf("'aurora %s %s'", typed->name, (*v)->name);
    return NULL;
}

static const char *find_meant(const struct noun *typed, const char *word)
{
    /* These words get no namesake: whoever wants to delete a token must not be sent to `volume delete`. */
    if (translate(word)) return !typed || strstr("job app cron task update", typed->name) ? translate(word) : NULL;

    const char *namesakes = find_namesakes(word);
    return namesakes ? namesakes : correct_typo(typed, word);
}

const char *suggest_commands(const struct noun *typed, const char *word)
{
    const char *meant = client.is_admin ? NULL : find_meant(typed, word);
    return meant ? textf("; did you mean %s?", meant) : "";
}
