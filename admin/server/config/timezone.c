#include "admin/server/config/timezone.h"

#include "admin/server/config/settings.h"
#include "core/base/err.h"

#include <assert.h>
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

/* Debian 13 has the files of these zones only in tzdata-legacy. Upstream's database links them in this way. */
static const char system_v_links[] = "L Europe/Brussels CET\nL America/Chicago CST6CDT\nL Europe/Athens EET\n"
                                     "L America/Panama EST\nL America/New_York EST5EDT\nL Pacific/Honolulu HST\n"
                                     "L Europe/Brussels MET\nL America/Phoenix MST\nL America/Denver MST7MDT\n"
                                     "L America/Los_Angeles PST8PDT\nL Europe/Lisbon WET\n";

static const struct zone_file *find_file(const struct zone_database *database, struct str name)
{
    for (uint32_t i = 0; i < database->n; i++)
        if (str_eq(database->files[i].name, name)) return &database->files[i];
    return NULL;
}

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
    if (!err) err = zone_read(buf_str(&b), ret, a);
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
    if (read_offset(known, ret, a) == 0 || read_from_database(known, ret, a) == 0) return 0;

    const struct zone_file *linked = find_file(timezone_database(), str_c(known));
    return linked && zone_read(linked->tzif, ret, a) == 0 ? 0 : ERR_NOT_FOUND;
}

/* Adds the names that have no file of their own, such as US/Pacific on Debian 13, from the lines "L TARGET NAME" of
 * zic's input. A target may be a link itself, so this is repeated until it adds nothing. */
static void add_links(struct zone_database *database, struct str zic_input, struct arena *a)
{
    uint32_t capacity = database->n;
    for (struct str rest = zic_input; rest.n;) capacity += *str_cut(&rest, '\n').p == 'L';
    struct zone_file *files = ARENA_ARRAY(a, struct zone_file, capacity);
    database->files = memcpy(files, database->files, database->n * sizeof(*files));

    for (uint32_t before = 0; before != database->n;) {
        before = database->n;
        for (struct str rest = zic_input; rest.n;) {
            struct str line = str_cut(&rest, '\n');
            if (!line.n || !str_eq(str_cut(&line, ' '), STR("L")) || !line.n) continue;
            const struct zone_file *target = find_file(database, str_cut(&line, ' '));
            if (!target || !line.n || find_file(database, line)) continue;
            assert(database->n < capacity);
            files[database->n++] = (struct zone_file){ arena_str(a, line), target->tzif };
        }
    }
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

    struct buf links = { 0 };
    if (settings_read_file(DATABASE "tzdata.zi", &links, NULL) != 0) buf_reset(&links);
    buf_addf(&links, "\n%s", system_v_links);
    add_links(&database, str_c(buf_cstr(&links)), &arena);
    buf_release(&links);
    return &database;
}
