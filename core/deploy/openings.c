#include "core/deploy/openings.h"

#include "core/base/wildcard.h"
#include "core/record/record.h"
#include "core/thrift/job_options.h"
#include "core/thrift/task_allow.h"

static struct str allow_of(const struct api_task_config *task)
{
    struct str list = task_option(task, OPTION_ALLOW);
    return allow_list_is_valid(list) ? list : (struct str){ 0 };
}

/* Whether a pattern of the list admits all that this one does. */
static bool list_admits(struct str list, struct str pattern)
{
    while (list.n)
        if (wildcard_matches(str_cut(&list, ','), pattern)) return true;
    return false;
}

/* Appends the patterns of `list` that `other` admits, and that the result does not yet. */
static void add_admitted(struct buf *result, uint32_t *n, struct str list, struct str other)
{
    while (list.n && *n < MAX_ALLOW_PATTERNS) {
        struct str pattern = str_cut(&list, ',');
        if (!list_admits(other, pattern) || list_admits(str_c(buf_cstr(result)), pattern)) continue;
        buf_addf(result, "%s%.*s", (*n)++ ? "," : "", STR_ARG(pattern));
    }
}

static bool admits_all(struct str list, struct str patterns)
{
    while (patterns.n)
        if (!list_admits(list, str_cut(&patterns, ','))) return false;
    return true;
}

struct str allow_of_both(const struct api_task_config *earlier, const struct api_task_config *present, struct arena *a)
{
    if (admits_all(allow_of(present), allow_of(earlier))) return task_option(earlier, OPTION_ALLOW);

    struct buf both = { 0 };
    uint32_t n = 0;
    add_admitted(&both, &n, allow_of(earlier), allow_of(present));
    add_admitted(&both, &n, allow_of(present), allow_of(earlier));
    struct str list = n ? arena_str(a, str_c(buf_cstr(&both))) : (struct str){ 0 };
    buf_release(&both);
    return list;
}

void warn_of_kept_access(struct command *c, const struct api_task_config *earlier)
{
    features_note_deployment(c, DEPLOY_WARN_OF_REVERT, (struct deployed_job){ .task = earlier });

    const struct api_job_key *key = earlier->job;
    struct str present = allow_of(record_job(c->s, record_load(c->s, key, c->a)).task_config);
    for (struct str list = allow_of(earlier); list.n;) {
        struct str pattern = str_cut(&list, ',');
        if (list_admits(present, pattern)) continue;
        WARN(c, "the revert does not restore \"allow: %.*s\", in job %.*s; only a file does", STR_ARG(pattern),
             STR_ARG(key->name));
    }
}
