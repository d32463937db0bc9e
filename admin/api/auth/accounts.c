#include "admin/api/auth/accounts.h"

#include "admin/api/auth/permission.h"
#include "core/base/arena.h"
#include "core/base/err.h"

#include <stdlib.h>
#include <uthash.h>

/* One line: a user with the password and roles, or a role with its permissions. */
struct entry {
    struct str name;
    struct str *values;
    uint32_t n;
    UT_hash_handle hh;
};

struct accounts {
    struct entry *users, *roles;
    struct arena arena;
};

enum section { NONE, USERS, ROLES };

struct reader {
    struct accounts *a;
    const struct matcher *passwords;
    enum section section;
    bool seen[ROLES + 1];
    struct buf line; /* with those that continue it */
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

/* Takes the text up to the next comma outside of quotes, without the quotes. */
static struct str next_value(struct str *rest, struct buf *b)
{
    bool quoted = false;
    uint32_t i = 0;
    buf_reset(b);
    for (; i < rest->n && (quoted || rest->p[i] != ','); i++) {
        if (rest->p[i] != '"') {
            buf_addc(b, rest->p[i]);
        } else if (quoted && i + 1 < rest->n && rest->p[i + 1] == '"') {
            buf_addc(b, '"');
            i++;
        } else {
            quoted = !quoted;
        }
    }
    *rest = (struct str){ rest->p + i, rest->n - i };
    return str_trim((struct str){ buf_cstr(b), (uint32_t)b->len });
}

static void split_values(struct entry *e, struct str text, struct arena *a)
{
    uint32_t most = 1;
    for (uint32_t i = 0; i < text.n; i++) most += text.p[i] == ',';
    e->values = ARENA_ARRAY(a, struct str, most);
    struct buf b = { 0 };
    for (;;) {
        e->values[e->n++] = arena_str(a, next_value(&text, &b));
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
        buf_addf(r->err_text, "'%.*s' is in front of the sections [users] and [roles]", STR_ARG(name));
        return ERR_INVALID;
    }
    if (!name.n || !value.n) {
        buf_addf(r->err_text, "'%.*s' has no value", STR_ARG(name));
        return ERR_INVALID;
    }
    struct entry *e = ARENA_NEW(&r->a->arena, struct entry);
    e->name = arena_str(&r->a->arena, name);
    split_values(e, value, &r->a->arena);
    const struct str *bad = bad_value(r, e);
    if (bad && r->section == USERS) /* never show a password */
        buf_addf(r->err_text, "the password of user '%s' is not of the form that the matcher reads", e->name.p);
    else if (bad)
        buf_addf(r->err_text, "role '%s': '%s' is not a permission", e->name.p, bad->p);
    if (bad) return ERR_INVALID;
    put(r->section == USERS ? &r->a->users : &r->a->roles, e);
    return 0;
}

/* ---------------- the file ---------------- */

/* The line that has been collected is complete. */
static int end_line(struct reader *r)
{
    int err = r->line.len ? take_entry(r, (struct str){ buf_cstr(&r->line), (uint32_t)r->line.len }) : 0;
    buf_reset(&r->line);
    return err;
}

static int take_section(struct reader *r, struct str name)
{
    enum section s = str_eq(name, STR("users")) ? USERS : str_eq(name, STR("roles")) ? ROLES : NONE;
    if (s == NONE || r->seen[s]) {
        buf_addf(r->err_text,
                 s == NONE ? "there may be sections [users] and [roles], but not [%.*s]"
                           : "section [%.*s] occurs twice",
                 STR_ARG(name));
        return ERR_INVALID;
    }
    r->seen[s] = true;
    r->section = s;
    return 0;
}

static bool continues(struct str line)
{
    uint32_t n = 0;
    while (n < line.n && line.p[line.n - 1 - n] == '\\') n++;
    return n % 2 == 1;
}

static int take_line(struct reader *r, struct str line)
{
    line = str_trim(line);
    if (!line.n || line.p[0] == '#' || line.p[0] == ';') return 0;
    if (line.p[0] == '[' && line.p[line.n - 1] == ']') {
        int err = end_line(r);
        return err ? err : take_section(r, str_trim((struct str){ line.p + 1, line.n - 2 }));
    }
    bool more = continues(line);
    buf_add(&r->line, line.p, line.n - more);
    return more ? 0 : end_line(r);
}

static int read_all(struct reader *r, struct str ini)
{
    int err = 0;
    for (const char *p = ini.p, *end = p + ini.n; p < end && !err;) {
        const char *nl = memchr(p, '\n', (size_t)(end - p));
        if (!nl) nl = end;
        err = take_line(r, (struct str){ p, (uint32_t)(nl - p) });
        p = nl + 1;
    }
    if (!err) err = end_line(r);
    if (err || r->a->users || r->a->roles) return err;
    buf_adds(r->err_text, "there are no users and no roles");
    return ERR_INVALID;
}

int accounts_read(struct str ini, const struct matcher *passwords, struct accounts **ret, struct buf *err_text)
{
    struct reader r = { .a = xcalloc(1, sizeof(*r.a)), .passwords = passwords, .err_text = err_text };
    int err = read_all(&r, ini);
    buf_release(&r.line);
    if (err)
        accounts_free(r.a);
    else
        *ret = r.a;
    return err;
}

void accounts_free(struct accounts *a)
{
    if (!a) return;
    HASH_CLEAR(hh, a->users);
    HASH_CLEAR(hh, a->roles);
    arena_release(&a->arena);
    free(a);
}

/* ---------------- asking ---------------- */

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

static bool role_allows(const struct entry *role, const struct str *wanted, uint32_t n)
{
    for (uint32_t i = 0; i < role->n; i++)
        if (permission_allows(role->values[i], wanted, n)) return true;
    return false;
}

bool accounts_allow(const struct accounts *a, struct str user, const struct str *wanted, uint32_t n)
{
    const struct entry *e = find(a->users, user);
    for (uint32_t i = 1; e && i < e->n; i++) {
        const struct entry *role = find(a->roles, e->values[i]);
        if (role && role_allows(role, wanted, n)) return true;
    }
    return false;
}
