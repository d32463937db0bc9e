#include "admin/server/config/timezone.h"

#include "admin/server/config/settings.h"
#include "core/base/err.h"

#include <glob.h>
#include <stdlib.h>

#define DATABASE "/usr/share/zoneinfo/"

static const struct {
    const char *old, *name;
} old_names[] = {
    { "ACT", "Australia/Darwin" },
    { "AET", "Australia/Sydney" },
    { "AGT", "America/Argentina/Buenos_Aires" },
    { "ART", "Africa/Cairo" },
    { "AST", "America/Anchorage" },
    { "BET", "America/Sao_Paulo" },
    { "BST", "Asia/Dhaka" },
    { "CAT", "Africa/Harare" },
    { "CNT", "America/St_Johns" },
    { "CST", "America/Chicago" },
    { "CTT", "Asia/Shanghai" },
    { "EAT", "Africa/Addis_Ababa" },
    { "ECT", "Europe/Paris" },
    { "EST", "GMT-5" },
    { "HST", "GMT-10" },
    { "IET", "America/Indiana/Indianapolis" },
    { "IST", "Asia/Kolkata" },
    { "JST", "Asia/Tokyo" },
    { "MIT", "Pacific/Apia" },
    { "MST", "GMT-7" },
    { "NET", "Asia/Yerevan" },
    { "NST", "Pacific/Auckland" },
    { "PLT", "Asia/Karachi" },
    { "PNT", "America/Phoenix" },
    { "PRT", "America/Puerto_Rico" },
    { "PST", "America/Los_Angeles" },
    { "SST", "Pacific/Guadalcanal" },
    { "VST", "Asia/Ho_Chi_Minh" },
};

static bool all_digits(const char *text, size_t n)
{
    return strspn(text, "0123456789") >= n;
}

/* GMT+h, GMT+hh, GMT+hmm, GMT+hhmm, GMT+h:mm or GMT+hh:mm */
static int read_offset(const char *name, struct zone *ret, struct arena *a)
{
    if (strncmp(name, "GMT", 3) != 0 || (name[3] != '+' && name[3] != '-')) return ERR_NOT_FOUND;
    const char *text = name + 4;
    size_t n = strlen(text), hour_digits = n > 2 ? n - 2 : n;
    int minutes = 0;
    if (n > 2) {
        if (!all_digits(text + n - 2, 2)) return ERR_NOT_FOUND;
        minutes = atoi(text + n - 2);
        if (text[hour_digits - 1] == ':') hour_digits--;
    }
    if (hour_digits < 1 || hour_digits > 2 || !all_digits(text, hour_digits)) return ERR_NOT_FOUND;
    int hours = hour_digits == 2 ? (text[0] - '0') * 10 + text[1] - '0' : text[0] - '0';
    if (hours > 23 || minutes > 59) return ERR_NOT_FOUND;
    zone_fixed((name[3] == '-' ? -60 : 60) * (hours * 60 + minutes), ret, a);
    return 0;
}

static int read_from_database(const char *name, struct zone *ret, struct arena *a)
{
    if (strchr(name, '.') || *name == '/') return ERR_NOT_FOUND; /* no way out of the folder */
    struct str path = arena_strf(a, DATABASE "%s", name);
    struct buf b = { 0 };
    int err = settings_read_file(path.p, &b, NULL);
    if (!err) err = zone_read((struct str){ buf_cstr(&b), (uint32_t)b.len }, ret, a);
    buf_release(&b);
    return err ? ERR_NOT_FOUND : 0;
}

int timezone_read(struct str name, struct zone *ret, struct arena *a)
{
    const char *known = arena_str(a, name).p;
    *ret = zone_gmt;
    if (strcmp(known, "GMT") == 0) return 0;
    for (size_t i = 0; i < sizeof(old_names) / sizeof(old_names[0]); i++)
        if (strcmp(known, old_names[i].old) == 0) known = old_names[i].name;
    return read_offset(known, ret, a) == 0 ? 0 : read_from_database(known, ret, a);
}

const struct zone_database *timezone_database(void)
{
    static struct zone_database database;
    static struct arena arena;
    glob_t found;
    /* Names of zones start with a capital letter, unlike the directories "posix" and "right". */
    if (database.files || glob(DATABASE "[A-Z]*{,/*,/*/*}", GLOB_BRACE | GLOB_MARK, NULL, &found) != 0)
        return &database;

    database.files = ARENA_ARRAY(&arena, struct zone_file, found.gl_pathc);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        struct str name = str_c(found.gl_pathv[i] + strlen(DATABASE));
        struct buf b = { 0 };
        if (name.p[name.n - 1] != '/' && settings_read_file(found.gl_pathv[i], &b, NULL) == 0) {
            struct str tzif = { buf_cstr(&b), (uint32_t)b.len };
            database.files[database.n++] = (struct zone_file){ arena_str(&arena, name), arena_str(&arena, tzif) };
        }
        buf_release(&b);
    }
    globfree(&found);
    return &database;
}
