#include "admin/api/auth/grants.h"

#include "core/base/limits.h"
#include "core/base/wildcard.h"
#include "core/thrift/job_key.h"

#include <assert.h>

struct permission permission_for(const char *domain, const char *action, struct api_job_key scope)
{
    return (struct permission){ { str_c(domain), str_c(action), scope.role, scope.environment, scope.name } };
}

static void write_parts(struct buf *out, const struct permission *p, unsigned first, char separator)
{
    unsigned last = PART_JOB;
    while (last > first && !identifier_valid(p->parts[last])) last--;
    for (unsigned i = first; i <= last; i++) {
        if (i > first) buf_addc(out, separator);
        buf_add_str(out, identifier_valid(p->parts[i]) ? p->parts[i] : STR("*"));
    }
}

void permission_write(struct buf *out, const struct permission *p)
{
    write_parts(out, p, PART_DOMAIN, ':');
}

/* ---------------- what a grant allows ---------------- */

/* Permissions ignore case. */
static bool is_word(struct str text, const char *word)
{
    return text.p && str_eq_nocase(text, str_c(word));
}

static bool is_action(const struct permission *p, const char *domain, const char *action)
{
    return is_word(p->parts[PART_DOMAIN], domain) && is_word(p->parts[PART_ACTION], action);
}

static const char *domain_of(const struct method *m)
{
    if (strcmp(m->idl->service, "AuroraSchedulerManager") == 0) return PERMISSION_JOBS;
    return strcmp(m->idl->service, "AuroraAdmin") == 0 ? PERMISSION_ADMIN : NULL;
}

/* Whether it is the permission of a method with this grant. */
static bool is_granted(const struct permission *p, enum method_grant grant)
{
    for (const struct method *m = method_next(NULL); m; m = method_next(m))
        if (m->grant == grant && is_action(p, domain_of(m), m->idl->name)) return true;
    return false;
}

static bool is_for_edges(const struct permission *p)
{
    return is_granted(p, BY_EDGE);
}

static bool is_for_deploying(const struct permission *p)
{
    return is_action(p, PERMISSION_JOBS, "readJob") || is_granted(p, BY_DEPLOY);
}

static bool part_matches(struct str pattern, struct str name)
{
    if (str_eq(pattern, STR("*")) || str_eq(pattern, name) || name.p == permission_some) return true;
    return identifier_valid(name) && pattern.n <= LIMIT_IDENTIFIER_BYTES && wildcard_matches(pattern, name);
}

static bool pattern_covers(struct str pattern, const struct permission *p)
{
    if (!pattern.n) return false;
    for (unsigned i = PART_ROLE; i <= PART_JOB && pattern.n; i++)
        if (!part_matches(str_cut(&pattern, '/'), p->parts[i])) return false;
    return true;
}

bool grant_allows(const struct api_grant *g, const struct permission *wanted)
{
    /* A kind of a later release allows nothing. */
    if (!g->has_kind) return false;

    switch (g->kind) {
    case API_GRANT_KIND_READ:
        return is_action(wanted, PERMISSION_JOBS, "readJob") && pattern_covers(g->value, wanted);
    case API_GRANT_KIND_DEPLOY:
        return is_for_deploying(wanted) && pattern_covers(g->value, wanted);
    case API_GRANT_KIND_EXEC:
        return is_action(wanted, "task", "exec") && pattern_covers(g->value, wanted);
    case API_GRANT_KIND_DESTROY:
        return is_granted(wanted, BY_DESTROY) && pattern_covers(g->value, wanted);
    case API_GRANT_KIND_ADMIN:
        return true;
    case API_GRANT_KIND_EDGE:
        return is_for_edges(wanted);
    case API_GRANT_KIND_PERMISSION:
        return !is_for_edges(wanted) && permission_valid(g->value) &&
               permission_allows(g->value, wanted->parts, PERMISSION_PARTS);
    default:
        return false;
    }
}

static enum api_grant_kind kind_needed(const struct permission *wanted)
{
    if (is_for_edges(wanted)) return API_GRANT_KIND_EDGE;
    if (is_action(wanted, PERMISSION_JOBS, "readJob")) return API_GRANT_KIND_READ;
    if (is_action(wanted, "task", "exec")) return API_GRANT_KIND_EXEC;
    if (is_granted(wanted, BY_DESTROY)) return API_GRANT_KIND_DESTROY;
    if (is_for_deploying(wanted)) return API_GRANT_KIND_DEPLOY;
    return API_GRANT_KIND_PERMISSION;
}

struct api_grant grant_needed(const struct permission *wanted, struct arena *a)
{
    struct api_grant g = { .has_kind = true, .kind = kind_needed(wanted) };
    if (g.kind == API_GRANT_KIND_EDGE) return g;

    struct buf value = { 0 };
    if (g.kind == API_GRANT_KIND_PERMISSION)
        permission_write(&value, wanted);
    else
        write_parts(&value, wanted, PART_ROLE, '/');
    g.value = buf_take(&value, a);
    return g;
}

/* ---------------- what its creator needs ---------------- */

/* A part with a wildcard counts as all values, because shiro.ini has no narrower wildcards. */
static struct str cut_literal(struct str *rest, char separator)
{
    struct str part = str_cut(rest, separator);
    return identifier_valid(part) ? part : (struct str){ 0 };
}

static uint32_t count_pieces(struct str text, char separator)
{
    uint32_t n = 1;
    for (uint32_t i = 0; i < text.n; i++) n += text.p[i] == separator;
    return n;
}

/* "a:b,c:d,e" stands for four permissions. */
static uint64_t count_alternatives(struct str text)
{
    uint64_t n = 1;
    for (unsigned i = 0; i < PERMISSION_PARTS; i++) n *= count_pieces(str_cut(&text, ':'), ',');
    return n;
}

/* `number` has a digit for each part, whose base is the number of that part's alternatives. */
static struct permission alternative(struct str text, uint32_t number)
{
    struct permission p = { 0 };
    for (unsigned i = 0; i < PERMISSION_PARTS; i++) {
        struct str part = str_cut(&text, ':');
        uint32_t base = count_pieces(part, ',');
        for (uint32_t k = 0; k <= number % base; k++) p.parts[i] = cut_literal(&part, ',');
        number /= base;
    }
    return p;
}

static struct api_job_key scope_of_pattern(struct str pattern)
{
    struct api_job_key scope = { .role = cut_literal(&pattern, '/') };
    scope.environment = cut_literal(&pattern, '/');
    scope.name = cut_literal(&pattern, '/');
    return scope;
}

static void add_methods(struct permissions *all, enum method_grant grant, struct api_job_key scope)
{
    for (const struct method *m = method_next(NULL); m; m = method_next(m))
        if (m->grant == grant) all->v[all->n++] = permission_for(domain_of(m), m->idl->name, scope);
}

struct permissions grant_permissions(const struct api_grant *g, struct arena *a)
{
    struct permissions all = { .v = ARENA_ARRAY(a, struct permission, API_METHODS + LIMIT_GRANT_ALTERNATIVES) };
    switch (g->kind) {
    case API_GRANT_KIND_READ:
        all.v[all.n++] = permission_for(PERMISSION_JOBS, "readJob", scope_of_pattern(g->value));
        break;
    case API_GRANT_KIND_EXEC:
        all.v[all.n++] = permission_for("task", "exec", scope_of_pattern(g->value));
        break;
    case API_GRANT_KIND_DESTROY:
        add_methods(&all, BY_DESTROY, scope_of_pattern(g->value));
        break;
    case API_GRANT_KIND_DEPLOY:
        add_methods(&all, BY_DEPLOY, scope_of_pattern(g->value));
        break;
    case API_GRANT_KIND_EDGE:
        add_methods(&all, BY_EDGE, (struct api_job_key){ 0 });
        break;
    case API_GRANT_KIND_PERMISSION:
        assert(count_alternatives(g->value) <= LIMIT_GRANT_ALTERNATIVES);
        all.n = (uint32_t)count_alternatives(g->value);
        for (uint32_t i = 0; i < all.n; i++) all.v[i] = alternative(g->value, i);
        break;
    default:
        assert(g->kind == API_GRANT_KIND_ADMIN);
        all.v[all.n++] = (struct permission){ 0 };
    }
    return all;
}

/* ---------------- validity ---------------- */

/* No part may be empty: "shop/$UNSET" must not stand for all of shop. */
static bool is_pattern(struct str text)
{
    uint32_t n_parts = count_pieces(text, '/');
    if (!text.n || n_parts > 3) return false;
    while (n_parts--) {
        struct str part = str_cut(&text, '/');
        if (!part.n) return false;
        for (const char *c = part.p; c < part.p + part.n; c++)
            if (*c != '*' && *c != '?' && !identifier_valid((struct str){ c, 1 })) return false;
    }
    return true;
}

static bool is_permission(struct str text)
{
    uint32_t n_parts = count_pieces(text, ':');
    if (!text.n || n_parts > PERMISSION_PARTS) return false;
    while (n_parts--) {
        struct str part = str_cut(&text, ':');
        for (uint32_t n = count_pieces(part, ','); n; n--) {
            struct str word = str_cut(&part, ',');
            if (!identifier_valid(word) && !str_eq(word, STR("*"))) return false;
        }
    }
    return true;
}

static bool includes_action(const struct permission *p, const char *domain, const char *action)
{
    if (p->parts[PART_DOMAIN].p && !is_word(p->parts[PART_DOMAIN], domain)) return false;
    return !p->parts[PART_ACTION].p || is_word(p->parts[PART_ACTION], action);
}

static bool includes_any_action(const struct permission *p)
{
    /* The pages are in a higher layer, so any name passes. */
    if (is_word(p->parts[PART_DOMAIN], "http")) return true;

    for (const struct method *m = method_next(NULL); m; m = method_next(m))
        if (domain_of(m) && includes_action(p, domain_of(m), m->idl->name)) return true;
    return includes_action(p, PERMISSION_JOBS, "readJob") || includes_action(p, "task", "exec");
}

static const char *permission_problem(struct str text)
{
    if (!is_permission(text)) return "must have up to five parts, as in thrift.AuroraSchedulerManager:killTasks:shop";
    uint64_t n = count_alternatives(text);
    if (n > LIMIT_GRANT_ALTERNATIVES) return "has too many alternatives; split it";

    for (uint32_t i = 0; i < n; i++) {
        struct permission p = alternative(text, i);
        if (is_for_edges(&p)) return "names a method that only --edge and --admin allow";
        if (is_action(&p, PERMISSION_ADMIN, "createToken")) return "has no effect: a token cannot create tokens";
        if (!includes_any_action(&p)) return "names an unknown method; GET /api/v1 lists the permissions";
    }
    return NULL;
}

const char *grant_problem(const struct api_grant *g)
{
    if (!g->has_kind || !tenum_name(&api_grant_kind_enum, (int32_t)g->kind)) return "has no known kind";
    if (g->kind == API_GRANT_KIND_ADMIN || g->kind == API_GRANT_KIND_EDGE) return g->value.p ? "takes no value" : NULL;
    if (g->kind == API_GRANT_KIND_PERMISSION) return permission_problem(g->value);
    return is_pattern(g->value) ? NULL : "must be ROLE[/ENVIRONMENT[/NAME]], where * and ? are wildcards";
}
