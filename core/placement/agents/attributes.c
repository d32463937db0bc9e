#include "core/placement/agents/attributes.h"

#include "core/base/hash.h"
#include "core/base/order.h"
#include "core/base/text.h"

#include <ctype.h>

struct attribute_values host_attribute(const struct api_host_attributes *host, struct str name)
{
    if (!host) return (struct attribute_values){ 0 };
    for (uint32_t i = 0; i < host->n_attributes; i++) {
        const struct api_attribute *a = &host->attributes[i];
        if (str_eq(a->name, name)) return (struct attribute_values){ a->values, a->n_values };
    }
    if (host->host.p && str_eq(name, STR("host"))) return (struct attribute_values){ &host->host, 1 };
    return (struct attribute_values){ 0 };
}

bool host_name_is_attribute(const struct api_host_attributes *host)
{
    return host_attribute(host, STR("host")).v == &host->host;
}

static bool may_be_number(struct str value)
{
    return value.n && (isdigit((unsigned char)value.p[0]) || value.p[0] == '-');
}

/* A JSON number, with leading zeros allowed. */
static bool parse_scalar(struct str value, double *ret)
{
    if (!may_be_number(value)) return false;
    while (value.n > 1 && value.p[0] == '0' && isdigit((unsigned char)value.p[1]))
        value = (struct str){ value.p + 1, value.n - 1 };
    if (!text_parse_double(value, ret)) return false;
    if (*ret == 0) *ret = 0; /* -0 must hash like 0 */
    return true;
}

bool attribute_value_eq(struct str a, struct str b)
{
    double x, y;
    return str_eq(a, b) || (parse_scalar(a, &x) && parse_scalar(b, &y) && x == y);
}

enum { FEW_VALUES = 8, BYTES_PER_COMPARISON = 16, SKIPS_PER_COMPARISON = 16 };

/* A number has many spellings, so only other values can be found by binary search. */
bool attribute_value_in(struct str value, const struct str *values, uint32_t n)
{
    double wanted, number;
    bool is_number = parse_scalar(value, &wanted);
    if (!is_number && n > FEW_VALUES) return bsearch(&value, values, n, sizeof(*values), compare_str) != NULL;

    for (uint32_t i = 0; i < n; i++)
        if (is_number ? parse_scalar(values[i], &number) && number == wanted : str_eq(value, values[i])) return true;
    return false;
}

size_t attribute_search_cost(const struct str *values, uint32_t n)
{
    size_t cost = n / SKIPS_PER_COMPARISON;
    for (uint32_t i = 0; i < n; i++)
        if (may_be_number(values[i])) cost += 1 + values[i].n / BYTES_PER_COMPARISON;
    return cost;
}

uint64_t attribute_hash(struct str name, struct str value)
{
    uint64_t seed = hash_bytes(name.p, name.n, 0), bits;
    double number;
    if (!parse_scalar(value, &number)) return hash_bytes(value.p, value.n, seed);
    memcpy(&bits, &number, sizeof(bits));
    return hash_word(hash_word(seed, bits), 0);
}
