/* Which values are passwords, and the secrets that take their place in the job file. */
#include "admin/client/compose/project.h"
#include "core/launch/placeholders.h"

#include <assert.h>
#include <ctype.h>
#include <strings.h>
#include <unistd.h>

#define SWITCHES "true false yes no 0 1"

enum {
    MAX_NAME_BYTES = 100,
    LEAST_DISTINCT_BYTES = 8, /* a shorter password may be a part of another value by chance */
    MAX_TRACE_STEPS = 1000,
};

bool name_ends_in(struct str name, const char *endings)
{
    struct str word = strf("_%.*s", STR_ARG(name));
    for (struct str rest = str_c(endings); rest.n;) {
        struct str ending = str_cut(&rest, ' ');
        if (word.n >= ending.n && strncasecmp(word.p + word.n - ending.n, ending.p, ending.n) == 0) return true;
    }
    return false;
}

static bool names_password(struct str name)
{
    if (str_eq(name, STR("PWD"))) return false;
    return name_ends_in(name,
                        "PASSWORD PASSWD PASSPHRASE SECRET TOKEN APIKEY _PASS _PW _PWD _KEY _SALT _KEY_BASE _AUTH "
                        "_ERLANG_COOKIE PRIVATEKEY PRESHAREDKEY REQUIREPASS MASTERAUTH SECRETS CREDENTIALS _KEYS "
                        "_PEPPER");
}

/* A key in Base64 may begin with a slash too, but it has capitals. */
static bool is_path_of_key(struct env_variable variable)
{
    struct str value = variable.value;
    if (!str_has_prefix(value, "/") && !str_has_prefix(value, "./")) return false;
    for (uint32_t i = 0; i < value.n; i++)
        if (!islower((unsigned char)value.p[i]) && !strchr("0123456789/._-", value.p[i])) return false;
    return name_ends_in(variable.name, "_KEY") &&
           (memchr(value.p + 1, '/', value.n - 1) || memchr(value.p, '.', value.n));
}

/* scheme://user:password@host. People escape neither the "@" of an address as a user, nor a "/" in a password. */
static bool is_url_with_password(struct str value)
{
    const char *start = memmem(value.p, value.n, "://", 3);
    if (!start) return false;
    struct str rest = { start + 3, (uint32_t)(value.p + value.n - start - 3) };
    struct str password = str_cut(&rest, ' '), user = str_cut(&password, ':');
    const char *end = password.n ? memrchr(password.p, '@', password.n) : NULL;
    if (!end || memchr(user.p, '/', user.n)) return false;

    /* In host:8080/@name, that is a port. */
    uint32_t n_digits = 0;
    while (isdigit((unsigned char)password.p[n_digits])) n_digits++;
    return !n_digits || password.p[n_digits] != '/';
}

/* "host=db password=x", "Server=db;Pwd=x", "jdbc:...?password=x" or "user:x@tcp(db)/name" */
static bool is_connection_with_password(struct str value)
{
    if (!memchr(value.p, '=', value.n) && !memchr(value.p, '@', value.n)) return false;
    const char *text = arena_str(&client.arena, value).p, *address = strstr(text, "@tcp(");
    const char *colon = strchr(text, ':');
    if (address && colon && colon + 1 < address) return true;

    const char *field = strcasestr(text, "password=");
    if (!field) field = strcasestr(text, ";pwd=");
    if (!field) field = strcasestr(text, "; pwd=");
    if (!field) return false;
    struct str password = str_c(strchr(field, '=') + 1);
    password.n = (uint32_t)strcspn(password.p, " ;&");
    return password.n && !is_listed(password, SWITCHES);
}

bool is_password(struct env_variable variable)
{
    /* Such as MYSQL_ALLOW_EMPTY_PASSWORD=yes, and the path of a file that has the password. */
    struct str value = variable.value;
    if (!value.n || is_listed(value, SWITCHES) || str_has_prefix(value, "/run/secrets/")) return false;
    if (is_path_of_key(variable)) return false;
    return names_password(variable.name) || is_url_with_password(value) || is_connection_with_password(value);
}

struct compose_secret *secret_named(const struct project *p, struct str name)
{
    struct compose_secret *secret = p->secrets;
    while (secret && !str_eq(secret->name, name)) secret = secret->next;
    return secret;
}

/* In lower case, with one dash for each run of other characters. */
static void add_name_part(struct buf *name, struct str part)
{
    for (uint32_t i = 0; i < part.n && name->len < MAX_NAME_BYTES; i++) {
        if (isalnum((unsigned char)part.p[i]))
            buf_addc(name, (char)tolower((unsigned char)part.p[i]));
        else if (!strchr("-.", name->data[name->len - 1]))
            buf_addc(name, '-');
    }
}

/* A name depends on nothing else in the project, so no edit gives it to another value. */
static struct str name_of_secret(const struct project *p, struct str owner, struct str part)
{
    struct buf name = { 0 };
    buf_addf(&name, "%s-", with_sample_values(str_c(p->application)).p);
    add_name_part(&name, owner);
    if (owner.n) buf_addc(&name, '.');
    add_name_part(&name, part);
    return keep_text(&name);
}

static bool has_same_source(const struct compose_secret *a, const struct compose_secret *b)
{
    if (a->path && b->path) return str_eq(path_resolved(a->path), path_resolved(b->path));
    return !a->path && !b->path && str_eq(a->value, b->value);
}

struct compose_secret *secret_add(struct project *p, struct str owner, struct str part, struct compose_secret source)
{
    if (!source.name.p) source.name = name_of_secret(p, owner, part);
    struct compose_secret **end = &p->secrets;
    uint32_t count = 0;
    for (; *end && !str_eq((*end)->name, source.name); count++) end = &(*end)->next;

    if (*end && !has_same_source(*end, &source) && !p->status)
        p->status = fail(STATUS_CONFIG, "%s: %.*s and another value would both be the secret %s; rename one", p->path,
                         STR_ARG(part), source.name.p);
    if (*end && source.variable.p) (*end)->variable = source.variable;
    if (*end) return *end;

    struct compose_secret *secret = ARENA_NEW(&client.arena, struct compose_secret);
    *secret = source;
    if (count < LIMIT_COMPOSE_ENTRIES)
        *end = secret;
    else if (!p->status)
        p->status = fail(STATUS_CONFIG, "%s must have at most %u secrets", p->path, count);
    return secret;
}

struct compose_secret *secret_of_variable(const struct scope *scope, struct str owner, struct env_variable variable)
{
    assert(variable.value.n > 0);
    if (is_project_variable(scope, variable)) owner = (struct str){ 0 };
    struct compose_secret source = { .variable = arena_str(&client.arena, variable.name), .value = variable.value };
    return secret_add(scope->project, owner, variable.name, source);
}

static bool is_built_from(struct str value, struct str password)
{
    return password.n >= LEAST_DISTINCT_BYTES && value.n > password.n && strstr(value.p, password.p);
}

bool has_password_of_file(struct str value, const struct env_file *file)
{
    for (const struct env_variable *v = file->v; v < file->v + file->n; v++)
        if (is_built_from(value, v->value) && is_password(*v)) return true;
    return false;
}

static bool has_password_of_shell(struct str value)
{
    for (char **entry = environ; *entry; entry++) {
        struct str password = str_c(*entry), name = str_cut(&password, '=');
        if (is_built_from(value, password) && is_password((struct env_variable){ name, password })) return true;
    }
    return false;
}

/* What the lines of .env and of each `env_file` say about the variables of one name. */
struct origin {
    struct map_link by_name; /* first member */
    struct env_reference *sources;
    bool feeds_password; /* as PG does in DB_PASSWORD=$PG */
};

static struct origin *origin_of(struct project *p, struct str name)
{
    struct origin *origin = (struct origin *)map_find(&p->origins, name);
    if (origin) return origin;
    origin = ARENA_NEW(&client.arena, struct origin);
    map_add(&p->origins, &origin->by_name, name);
    return origin;
}

void passwords_trace(struct project *p, const struct env_file *file)
{
    for (const struct env_reference *r = file->references; r; r = r->earlier) {
        /* Many services may name one file. */
        struct env_reference **end = &origin_of(p, r->name)->sources;
        while (*end && !(str_eq((*end)->source.name, r->source.name) && str_eq((*end)->source.value, r->source.value)))
            end = &(*end)->earlier;
        if (*end) continue;
        *end = ARENA_NEW(&client.arena, struct env_reference);
        (*end)->source = r->source;

        /* Only a whole password counts: in CACHE_KEY=${APP}-cache, APP is none. */
        if (!is_password((struct env_variable){ r->name, r->source.value })) continue;
        for (const struct env_variable *v = file->v; v < file->v + file->n; v++)
            if (str_eq(v->name, r->name) && str_eq(v->value, r->source.value))
                origin_of(p, r->source.name)->feeds_password = true;
    }
}

/* The variables that a search has met. Lines may refer to each other in a circle. */
struct trace {
    const struct env_variable *v[MAX_TRACE_STEPS];
    uint32_t n;
};

static bool trace_has(const struct trace *t, const struct env_variable *variable)
{
    for (uint32_t i = 0; i < t->n; i++)
        if (t->v[i] == variable) return true;
    return false;
}

/* Whether the variable is a password, or a line has built it from one, however short. */
static bool stems_from_password(const struct project *p, const struct env_variable *variable)
{
    struct trace t = { { variable }, 1 };
    for (uint32_t i = 0; i < t.n; i++) {
        if (is_password(*t.v[i])) return true;
        for (const struct compose_secret *secret = p->secrets; secret; secret = secret->next)
            if (str_eq(secret->variable, t.v[i]->name)) return true;

        const struct origin *origin = (struct origin *)map_find(&p->origins, t.v[i]->name);
        if (!origin) continue;
        if (origin->feeds_password) return true;
        for (const struct env_reference *r = origin->sources; r; r = r->earlier) {
            /* ${PASSWORD:+yes} uses a variable without its value. */
            if (!strstr(t.v[i]->value.p, r->source.value.p) || trace_has(&t, &r->source)) continue;

            /* What cannot be followed to its end is treated as a password. */
            if (t.n == MAX_TRACE_STEPS) return true;
            t.v[t.n++] = &r->source;
        }
    }
    return false;
}

bool has_password(const struct scope *scope, struct env_variable variable)
{
    if (!variable.value.n) return false;
    if (stems_from_password(scope->project, &variable) || has_password_of_shell(variable.value)) return true;

    for (const struct compose_secret *secret = scope->project->secrets; secret; secret = secret->next)
        if (is_built_from(variable.value, secret->value)) return true;
    for (; scope; scope = scope->outer)
        if (has_password_of_file(variable.value, &scope->dotenv)) return true;
    return false;
}

struct str secret_use(struct compose_secret *secret)
{
    secret->is_used = true;
    return secret->name;
}

/* The text around a secret may look like a placeholder too, and a template has no escape for that. */
static bool expands_to_text(const struct project *p, const struct item *item)
{
    struct buf expanded = { 0 };
    struct str rest = item->masked;
    struct placeholder found;
    for (const char *done = rest.p; placeholder_next(&rest, &found); done = rest.p) {
        const struct compose_secret *secret = secret_named(p, found.name);
        buf_add(&expanded, done, (size_t)(found.whole.p - done));
        if (found.kind == PLACEHOLDER_SECRET && secret) buf_add_str(&expanded, secret->value);
    }
    buf_add_str(&expanded, rest);
    return str_eq(keep_text(&expanded), item->text);
}

bool secrets_use_masked(struct project *p, const struct item *item)
{
    assert(item->masked.p);
    if (!expands_to_text(p, item)) return false;

    struct placeholder found;
    for (struct str rest = item->masked; placeholder_next(&rest, &found);) secret_use(secret_named(p, found.name));
    return true;
}

struct str text_of(struct project *p, const struct item *item)
{
    if (item->kind == ITEM_NULL) project_error(p, item, "a value is missing");
    if (!expect(p, (struct item *)item, ITEM_TEXT)) return STR("");
    if (item->masked.p && p->hides_passwords)
        project_error(p, item,
                      "no secret can stand for the password here; pass it in \"environment\", and read it "
                      "as in: sh -c 'exec PROGRAM \"$$PASSWORD\"'");
    else if (item->masked.p)
        note_add(p, item,
                 "the job file now has a password, because no secret can stand here; let the program read it from a "
                 "variable in \"secrets\", or from a template in \"files\"");
    return item->text;
}
