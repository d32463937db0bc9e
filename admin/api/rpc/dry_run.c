#include "admin/api/rpc/dry_run.h"

#include "core/json/jsonin.h"
#include "net/url.h"

#include <ctype.h>

enum { MAX_TYPOS = 2 };

/* Whether so many insertions, deletions and substitutions turn one word into the other. */
static bool is_within_edits(const char *a, const char *b, int edits)
{
    while (*a && *a == *b) a++, b++;
    if (!*a && !*b) return true;
    if (!edits) return false;

    if (*a && is_within_edits(a + 1, b, edits - 1)) return true; /* a deletion */
    if (*b && is_within_edits(a, b + 1, edits - 1)) return true; /* an insertion */
    return *a && *b && is_within_edits(a + 1, b + 1, edits - 1); /* a substitution */
}

/* The letters of the string, in lower case, in `out`. */
static const char *letters_of(struct str text, struct buf *out)
{
    buf_reset(out);
    for (uint32_t i = 0; i < text.n; i++)
        if (isalpha((unsigned char)text.p[i])) buf_addc(out, (char)tolower((unsigned char)text.p[i]));
    return buf_cstr(out);
}

/* A wrong separator puts the word into a value: ?a=1?dryRun. */
static bool resembles_dry_run(struct str name, struct str value)
{
    struct buf scratch = { 0 };
    const char *letters = letters_of(name, &scratch);
    bool resembles = strncmp(letters, "dry", 3) == 0 || strstr(letters, "dryrun") || strstr(letters, "rundry") ||
                     is_within_edits(letters, "dryrun", MAX_TYPOS) || strstr(letters_of(value, &scratch), "dryrun");
    buf_release(&scratch);
    return resembles;
}

static bool resembles_revision(struct str name, struct str value)
{
    struct buf scratch = { 0 };
    const char *letters = letters_of(name, &scratch);
    bool resembles = strcmp(letters, "rev") == 0 || strstr(letters, "revision") ||
                     is_within_edits(letters, "revision", MAX_TYPOS) || strstr(letters_of(value, &scratch), "revision");
    buf_release(&scratch);
    return resembles;
}

bool revision_is_misspelt(struct str query)
{
    bool found = false;
    struct buf decoded = { 0 };
    while (query.n && !found) {
        struct str value = str_cut(&query, '&'), name = str_cut(&value, '=');
        buf_reset(&decoded);
        if (str_eq(name, STR("revision"))) {
            found = url_decode(value, &decoded, true) != 0;
            continue;
        }
        if (url_decode(name, &decoded, true) == 0) name = buf_str(&decoded);
        found = resembles_revision(name, value);
    }
    buf_release(&decoded);
    return found;
}

enum dry_run dry_run_of_query(struct str query)
{
    enum dry_run result = DRY_RUN_OFF;
    struct buf decoded = { 0 };
    while (query.n && result != DRY_RUN_MISSPELT) {
        struct str value = str_cut(&query, '&'), name = str_cut(&value, '=');
        buf_reset(&decoded);
        if (url_decode(name, &decoded, true) == 0) name = buf_str(&decoded);

        if (str_eq(name, STR("dryRun"))) {
            if (!str_eq(value, STR("false"))) result = DRY_RUN_ON;
        } else if (resembles_dry_run(name, value)) {
            result = DRY_RUN_MISSPELT;
        }
    }
    buf_release(&decoded);
    return result;
}

const char *option_in_body(struct str body)
{
    struct arena names = { 0 };
    struct jsonin in = {
        .p = (const uint8_t *)body.p, .end = (const uint8_t *)body.p + body.n, .a = &names, .gson = true
    };
    struct str name;
    const char *found = NULL;
    bool more = jsonin_accept(&in, '{');
    while (more && !found && jsonin_borrow_string(&in, &name) == 0 && jsonin_accept(&in, ':')) {
        bool is_false = jsonin_accept_word(&in, STR("false"));
        if (!is_false && resembles_dry_run(name, STR(""))) found = "dryRun";
        if (resembles_revision(name, STR(""))) found = "revision";
        more = (is_false || jsonin_skip(&in) == 0) && jsonin_accept(&in, ',');
    }
    arena_release(&names);
    return found;
}
