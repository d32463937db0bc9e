#include "admin/api/auth/permission.h"

const char permission_some[] = "some";

/* Colons at the end have no meaning. */
static struct str without_end(struct str grant)
{
    grant = str_trim(grant);
    while (grant.n && grant.p[grant.n - 1] == ':') grant.n--;
    return grant;
}

static bool only_commas(struct str part)
{
    uint32_t n = 0;
    while (n < part.n && part.p[n] == ',') n++;
    return part.n && n == part.n;
}

bool permission_valid(struct str grant)
{
    grant = without_end(grant);
    if (!grant.n) return false;
    while (grant.n)
        if (only_commas(str_cut(&grant, ':'))) return false;
    return true;
}

/* An unset `wanted` stands for anything, so that only "*" allows it. */
static bool part_allows(struct str part, struct str wanted)
{
    if (wanted.p == permission_some) return true;
    while (part.n) {
        struct str one = str_cut(&part, ',');
        if (str_eq(one, STR("*"))) return true;
        if (wanted.p && str_eq_nocase(one, wanted)) return true;
    }
    return false;
}

bool permission_allows(struct str grant, const struct str *wanted, uint32_t n)
{
    grant = without_end(grant);
    for (uint32_t i = 0; grant.n; i++)
        if (!part_allows(str_cut(&grant, ':'), i < n ? wanted[i] : (struct str){ 0 })) return false;
    return true;
}
