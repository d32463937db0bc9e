#include "core/thrift/availability_options.h"

struct str metadata_value(const struct api_metadata *v, uint32_t n, struct str key)
{
    for (uint32_t i = 0; i < n; i++)
        if (str_eq(v[i].key, key)) return v[i].value;
    return (struct str){ 0 };
}

void task_set_option(struct api_task_config *task, const char *key, struct str value, struct arena *a)
{
    struct api_metadata *all = ARENA_ARRAY(a, struct api_metadata, task->n_metadata + 1);
    uint32_t n = 0;
    for (uint32_t i = 0; i < task->n_metadata; i++)
        if (!str_eq(task->metadata[i].key, str_c(key))) all[n++] = task->metadata[i];
    if (value.p) all[n++] = (struct api_metadata){ str_c(key), arena_str(a, value) };
    THRIFT_SET(task, metadata, all);
    task->n_metadata = n;
}

int32_t option_positive(struct str text)
{
    int64_t n = 0;
    for (uint32_t i = 0; i < text.n; i++) {
        if (text.p[i] < '0' || text.p[i] > '9') return 0;
        n = n * 10 + (text.p[i] - '0');
        if (n > INT32_MAX) return 0;
    }
    return (int32_t)n;
}

struct max_unavailable max_unavailable_parse(struct str text)
{
    bool is_percentage = text.n && text.p[text.n - 1] == '%';
    int32_t amount = option_positive((struct str){ text.p, text.n - is_percentage });
    return (struct max_unavailable){ is_percentage && amount > 100 ? 0 : amount, is_percentage };
}

struct max_unavailable max_unavailable_of(const struct api_task_config *c)
{
    return max_unavailable_parse(metadata_value(c->metadata, c->n_metadata, STR(OPTION_MAX_UNAVAILABLE)));
}
