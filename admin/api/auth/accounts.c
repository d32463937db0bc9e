#include "admin/api/auth/accounts.h"

#include "admin/api/auth/permission.h"
#include "core/base/arena.h"
#include "core/base/err.h"
#include "core/base/textfile.h"

#include <ctype.h>
#include <stdlib.h>
#include <uthash.h>

/* One line: a user with the password and roles, or a role with its permissions. */
struct entry {
    struct str name;
    struct str *values;
    uint32_t n, line;
    struct str text; /* the values as written */
    UT_hash_handle hh;
};

struct accounts {
    struct entry *users, *roles;
    unsigned holds; /* references besides the first */
    struct buf warnings;
    struct arena arena;
};

enum section { NONE, OTHER, USERS, ROLES };

struct reader {
    struct accounts *a;
    const struct matcher *passwords;
    enum section section;
    struct str section_name;
    bool is_repeated; /* an earlier section of this name has entries */
    uint32_t number;  /* of the line where the current entry starts */
    struct buf line;  /* with those that continue it */
    struct buf *err_text;
};

static const struct entry *find(const struct entry *table, struct str name)
{
    const struct entry *e;
    HASH_FIND(hh, table, name.p, name.n, e);
    return e;
}

/* ---------------- one line ---------------- */

static bool separates(struct str line, uint32_t at)
{
    return strchr("=: \t", line.p[at]) && (at == 0 || line.p[at - 1] != '\\');
}

/* Splits "name = value". Either may be empty. */
static void split_pair(struct str line, struct str *name, struct str *value)
{
    uint32_t at = 0;
    while (at < line.n && !separates(line, at)) at++;
    *name = (struct str){ line.p, at };
    while (at < line.n && separates(line, at)) at++;
    *value = (struct str){ line.p + at, line.n - at };
}

/* Takes the text up to the next comma outside of quotes, without the quotes. A comment ends the line, except within a
 * password. */
static struct str next_value(struct str *rest, bool is_password, struct buf *b)
{
    bool quoted = false;
    uint32_t i = 0;
    buf_reset(b);
    for (; i < rest->n && (quoted || rest->p[i] != ','); i++) {
        if (!quoted && !is_password && i && isspace((unsigned char)rest->p[i - 1]) && strchr("#;", rest->p[i])) {
            i = rest->n - 1;
        } else if (rest->p[i] != '"') {
            buf_addc(b, rest->p[i]);
        } else if (quoted && i + 1 < rest->n && rest->p[i + 1] == '"') {
            buf_addc(b, '"');
            i++;
        } else {
            quoted = !quoted;
        }
    }
    *rest = (struct str){ rest->p + i, rest->n - i };
    return str_trim(buf_str(b));
}

static void split_values(struct entry *e, struct str text, bool is_user, struct arena *a)
{
    uint32_t most = 1;
    for (uint32_t i = 0; i < text.n; i++) most += text.p[i] == ',';
    e->values = ARENA_ARRAY(a, struct str, most);
    struct buf b = { 0 };
    for (;;) {
        struct str value = next_value(&text, is_user && !e->n, &b);
        if (value.n || !e->n) e->values[e->n++] = arena_str(a, value);
        if (!text.n) break;
        text = (struct str){ text.p + 1, text.n - 1 }; /* the comma */
    }
    buf_release(&b);
}

/* The value that is not valid, or NULL. */
static const struct str *bad_value(const struct reader *r, const struct entry *e)
{
    if (r->section == USERS) return r->passwords && !matcher_reads(r->passwords, e->values[0]) ? e->values : NULL;
    for (uint32_t i = 0; i < e->n; i++)
        if (!permission_valid(e->values[i])) return &e->values[i];
    return NULL;
}

/* As in Shiro, the last line of a user counts. */
static void put(struct entry **table, struct entry *e)
{
    struct entry *before;
    HASH_FIND(hh, *table, e->name.p, e->name.n, before);
    if (before) HASH_DEL(*table, before);
    HASH_ADD_KEYPTR(hh, *table, e->name.p, e->name.n, e);
}

static int take_entry(struct reader *r, struct str line)
{
    struct str name, value;
    split_pair(line, &name, &value);
    if (r->section == NONE) {
        buf_addf(r->err_text, "'%.*s' is outside the sections [users] and [roles]", STR_ARG(name));
        return ERR_INVALID;
    }
    if (r->section == OTHER || r->is_repeated) {
        buf_addf(r->err_text,
                 r->is_repeated ? "section [%.*s] occurs twice"
                                : "only the sections [users] and [roles] are allowed (got [%.*s])",
                 STR_ARG(r->section_name));
        return ERR_INVALID;
    }
    if (!name.n || !value.n) {
        buf_addf(r->err_text, "'%.*s' has no value", STR_ARG(name));
        return ERR_INVALID;
    }
    struct entry *e = ARENA_NEW(&r->a->arena, struct entry);
    e->name = arena_str(&r->a->arena, name);
    e->line = r->number;
    e->text = arena_str(&r->a->arena, value);
    split_values(e, value, r->section == USERS, &r->a->arena);
    const struct str *bad = bad_value(r, e);
    if (bad && r->section == USERS) /* never show a password */
        buf_addf(r->err_text, "the password of user '%s' is not in the format of -shiro_credentials_matcher",
                 e->name.p);
    else if (bad)
        buf_addf(r->err_text, "role '%s': '%s' is not a permission", e->name.p, bad->p);
    if (bad) return ERR_INVALID;
    if (find(r->section == USERS ? r->a->users : r->a->roles, name))
        buf_addf(&r->a->warnings, "%u: '%s' is repeated; the last line is used\n", e->line, e->name.p);
    if (memmem(line.p, line.n, "\xc2\xa0", 2))
        buf_addf(&r->a->warnings, "%u: a non-breaking space is part of a name or a value\n", e->line);
    put(r->section == USERS ? &r->a->users : &r->a->roles, e);
    return 0;
}

/* ---------------- the file ---------------- */

/* The line that has been collected is complete. */
static int end_line(struct reader *r)
{
    int err = r->line.len ? take_entry(r, buf_str(&r->line)) : 0;
    buf_reset(&r->line);
    return err;
}

/* Shiro drops sections without entries, so only an entry makes a section wrong. */
static void take_section(struct reader *r, struct str name)
{
    r->section = str_eq(name, STR("users")) ? USERS : str_eq(name, STR("roles")) ? ROLES : OTHER;
    r->section_name = name;
    r->is_repeated = (r->section == USERS && r->a->users) || (r->section == ROLES && r->a->roles);
}

static bool continues(struct str line)
{
    uint32_t n = 0;
    while (n < line.n && line.p[line.n - 1 - n] == '\\') n++;
    return n % 2 == 1;
}

static int take_line(struct reader *r, struct str line, uint32_t number)
{
    line = str_trim(line);
    if (!line.n || line.p[0] == '#' || line.p[0] == ';') return 0;
    struct str header = str_trim((struct str){ line.p, (uint32_t)strcspn(line.p, "#;\n") });
    if (header.p[0] == '[' && header.p[header.n - 1] == ']') {
        int err = end_line(r);
        take_section(r, str_trim((struct str){ header.p + 1, header.n - 2 }));
        return err;
    }
    if (!r->line.len) r->number = number;
    bool more = continues(line);
    buf_add(&r->line, line.p, line.n - more);
    return more ? 0 : end_line(r);
}

static int read_all(struct reader *r, struct str ini)
{
    int err = 0;
    for (uint32_t number = 1; ini.n && !err; number++) err = take_line(r, str_cut(&ini, '\n'), number);
    if (!err) err = end_line(r);
    if (err || r->a->users || r->a->roles) return err;
    buf_adds(r->err_text, "there are no users and no roles");
    return ERR_INVALID;
}

/* An undefined role may be the rest of a password with a comma, so it is named only if a space sets it apart. */
static void check_user(struct accounts *a, const struct entry *user)
{
    if (strstr(user->values[0].p, " #") && *user->text.p != '"')
        buf_addf(&a->warnings, "%u: the comment is part of the password of user '%s'\n", user->line, user->name.p);
    if (user->n == 1 && strstr(user->values[0].p, ", "))
        buf_addf(&a->warnings, "%u: user '%s' has no role; the whole quoted string is the password\n", user->line,
                 user->name.p);

    const char *comma = strchr(user->text.p, ',');
    for (uint32_t i = 1; comma && i < user->n; i++) {
        if (find(a->roles, user->values[i])) continue;
        struct str role =
            comma[1] == ' ' ? arena_strf(&a->arena, "'%s'", user->values[i].p) : arena_strf(&a->arena, "number %u", i);
        buf_addf(&a->warnings, "%u: role %s of user '%s' is not defined in [roles]\n", user->line, role.p,
                 user->name.p);
    }
}

int accounts_read(struct str ini, const struct matcher *passwords, struct accounts **ret, struct buf *err_text)
{
    struct buf text = { 0 }, why = { 0 };
    struct reader r = { .a = xcalloc(1, sizeof(*r.a)), .passwords = passwords, .number = 1, .err_text = &why };
    buf_add_str(&text, ini);
    const char *problem = textfile_decode(&text, &r.number);
    int err = problem ? ERR_INVALID : read_all(&r, str_c(buf_cstr(&text)));
    if (err) buf_addf(err_text, "%u: %s", r.number, problem ? problem : buf_cstr(&why));
    for (const struct entry *user = r.a->users; user && !err; user = user->hh.next) check_user(r.a, user);

    buf_release(&why);
    buf_release(&text);
    buf_release(&r.line);
    if (err)
        accounts_free(r.a);
    else
        *ret = r.a;
    return err;
}

struct accounts *accounts_hold(struct accounts *a)
{
    a->holds++;
    return a;
}

void accounts_free(struct accounts *a)
{
    if (!a || a->holds--) return;
    HASH_CLEAR(hh, a->users);
    HASH_CLEAR(hh, a->roles);
    buf_release(&a->warnings);
    arena_release(&a->arena);
    free(a);
}

/* ---------------- asking ---------------- */

struct str accounts_warnings(const struct accounts *a)
{
    return buf_view(&a->warnings);
}

uint32_t accounts_count(const struct accounts *a)
{
    return HASH_COUNT(a->users);
}

struct str accounts_password(const struct accounts *a, struct str user)
{
    const struct entry *e = find(a->users, user);
    return e ? e->values[0] : (struct str){ 0 };
}

struct str accounts_decoy(const struct accounts *a)
{
    return a->users ? a->users->values[0] : (struct str){ 0 };
}

bool accounts_allow(const struct accounts *a, struct str user, const struct str *wanted, uint32_t n)
{
    const struct entry *e = find(a->users, user);
    for (uint32_t i = 1; e && i < e->n; i++) {
        const struct entry *role = find(a->roles, e->values[i]);
        for (uint32_t k = 0; role && k < role->n; k++)
            if (permission_allows(role->values[k], wanted, n)) return true;
    }
    return false;
}
