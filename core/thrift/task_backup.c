#include "core/thrift/task_backup.h"

struct api_backup_policy backup_policy_defaults(void)
{
    struct api_backup_policy p = { .has_mode = true, .has_keep_hours = true, .has_keep_months = true };
    THRIFT_SET(&p, keep_days, 7);
    THRIFT_SET(&p, keep_weeks, 4);
    THRIFT_SET(&p, time_limit_secs, 3600);
    return p;
}

static bool dump_is_valid(const struct api_backup_policy *p)
{
    if (p->mode != API_BACKUP_MODE_IDLE || !p->cron.p) return false;
    if (p->dump->kind == API_DUMP_KIND_COMMANDS) return p->dump->save.n && p->dump->load.n;
    if (p->dump->save.p || p->dump->load.p) return false;
    return p->dump->kind == API_DUMP_KIND_POSTGRES || p->dump->kind == API_DUMP_KIND_MYSQL;
}

struct api_backup_policy *backup_policy_decode(struct str stored, struct arena *a)
{
    if (!stored.n) return NULL;
    struct api_backup_policy *p = ARENA_NEW(a, struct api_backup_policy);
    if (json_read(stored.p, stored.n, &api_backup_policy_desc, p, a, JSON_STRICT, NULL) != 0) return NULL;
    if (p->time_limit_secs < 1 || p->time_limit_secs > BACKUP_MAX_SECS) return NULL;
    if (p->dump && !dump_is_valid(p)) return NULL;
    if (p->has_rehearse && !p->dump) return NULL;

    const int32_t counts[] = { p->keep_hours, p->keep_days, p->keep_weeks, p->keep_months };
    int32_t kept = 0;
    for (size_t i = 0; i < sizeof(counts) / sizeof(*counts); i++) {
        if (counts[i] < 0 || counts[i] > BACKUP_MAX_KEPT) return NULL;
        kept += counts[i];
    }
    return kept ? p : NULL;
}

struct api_directory_policy *task_directory_policy(const struct api_task_config *task, struct str name, struct arena *a)
{
    struct str stored = task_option(task, arena_textf(a, OPTION_DIRECTORY_BACKUP "%.*s", STR_ARG(name)));
    if (!stored.n) return NULL;
    struct api_directory_policy *p = ARENA_NEW(a, struct api_directory_policy);
    return json_read(stored.p, stored.n, &api_directory_policy_desc, p, a, JSON_STRICT, NULL) == 0 ? p : NULL;
}
