/* How a Redis, or one of its forks, stores its data. */
#include "admin/client/compose/mounts.h"

#define SEPARATORS " \t\r\n\"'="

/* In a command line or in a file of settings. A value from a variable counts as yes. */
static bool turns_log_on(struct str text)
{
    for (struct str word; (word = next_word(&text, SEPARATORS)).n;)
        if (is_listed(word, "appendonly --appendonly") && !str_eq_nocase(next_word(&text, SEPARATORS), STR("no")))
            return true;
    return false;
}

static bool has_read_file(const struct service *s, struct str path)
{
    EACH_ITEM (mention, s->mentions)
        if (str_eq(str_c(mention->comment), path)) return true;
    return false;
}

/* A script, or a file in the image or in a volume, may have any setting. */
static bool has_unread_settings(const struct service *s, struct str line)
{
    if (service_build_directory(s)) return true;
    for (struct str word; (word = next_word(&line, SEPARATORS)).n;)
        if (matches_any(word, "*.conf *.sh") && !has_read_file(s, word)) return true;
    return false;
}

enum redis_files redis_files_of(const struct service *s)
{
    if (!service_has_image(s, "redis valkey keydb")) return REDIS_FILES_UNKNOWN;

    struct str line = strf("%s %s", command_line(item_find(s->from, STR("entrypoint"))).p,
                           command_line(item_find(s->from, STR("command"))).p);
    if (turns_log_on(line)) return REDIS_APPENDS;

    /* Each argument is a mention of its own, so only those with several words have a setting and its value. */
    EACH_ITEM (mention, s->mentions)
        if (memchr(mention->text.p, ' ', mention->text.n) && turns_log_on(mention->text)) return REDIS_APPENDS;

    /* KeyDB starts with a file of its image. */
    if (service_has_image(s, "keydb") || image_has_own_layout(item_find(s->from, STR("image"))->text))
        return REDIS_FILES_UNKNOWN;
    return has_unread_settings(s, line) ? REDIS_FILES_UNKNOWN : REDIS_SNAPSHOTS;
}
