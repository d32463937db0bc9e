#include "admin/server/common_settings.h"

#include "admin/server/config/offsite_file.h"
#include "core/base/hash.h"

#include <inttypes.h>

enum comparison {
    BY_TEXT,
    BY_ITEMS, /* between commas, in any order */
    BY_TRUTH,
    BY_PRESENCE, /* for a path or a port, which may differ between machines */
    BY_REPOSITORY,
    BY_RECEIVERS,
};

static const struct common_flag {
    enum flag_id id;
    enum comparison comparison;
} common_flags[] = {
    /* Backups and alarms */
    { FLAG_offsite_file, BY_REPOSITORY },
    { FLAG_offsite_read_only, BY_TRUTH },
    { FLAG_backup_dir, BY_PRESENCE },
    { FLAG_notify_config, BY_RECEIVERS },
    { FLAG_webhook_config, BY_PRESENCE },
    { FLAG_audit_log, BY_PRESENCE },

    /* Certificates, names and addresses */
    { FLAG_acme_email, BY_TEXT },
    { FLAG_acme_directory, BY_TEXT },
    { FLAG_job_addresses, BY_TEXT },
    { FLAG_closed_environments, BY_TRUTH },
    { FLAG_allowed_host_ports, BY_ITEMS },
    { FLAG_dns_port, BY_PRESENCE },
    { FLAG_dns_domain, BY_TEXT },
    { FLAG_cni_network, BY_TEXT },

    /* Data and secrets */
    { FLAG_mesos_role, BY_TEXT },
    { FLAG_shared_storage, BY_TEXT },
    { FLAG_secrets_key_file, BY_PRESENCE },
    { FLAG_secrets_dir, BY_PRESENCE },

    /* Access */
    { FLAG_shiro_ini_path, BY_PRESENCE },
    { FLAG_private_reads, BY_TRUTH },
    { FLAG_private_data, BY_TRUTH },
    { FLAG_require_https, BY_TRUTH },
    { FLAG_enable_task_exec, BY_TRUTH },

    /* What jobs may do, and when they run */
    { FLAG_allow_root_jobs, BY_TRUTH },
    { FLAG_allow_container_volumes, BY_TRUTH },
    { FLAG_allow_docker_parameters, BY_TRUTH },
    { FLAG_allowed_container_types, BY_ITEMS },
    { FLAG_allowed_docker_parameters, BY_ITEMS },
    { FLAG_allowed_host_paths, BY_ITEMS },
    { FLAG_allowed_job_environments, BY_TEXT },
    { FLAG_cron_timezone, BY_TEXT },
};

static uint64_t digest_of_text(struct str text)
{
    return text.n ? hash_bytes(text.p, text.n, 0) : 0;
}

uint64_t common_settings_read_offsite(const struct flags *f)
{
    const char *path = flag_text(f, FLAG_offsite_file);
    struct arena a = { 0 };
    struct offsite_file file;
    uint64_t digest = path && !offsite_file_read(path, &file, &a) ? digest_of_text(file.location) : 0;
    arena_release(&a);
    return digest;
}

static uint64_t digest_of_flag(struct common_flag flag, const struct flags *f, const struct settings *s,
                               uint64_t offsite)
{
    struct str text = flag_shown(f, flag.id);
    uint64_t sum = 0;
    switch (flag.comparison) {
    case BY_TEXT:
        return digest_of_text(text);
    case BY_TRUTH:
        return flag_bool(f, flag.id);
    case BY_PRESENCE:
        return text.n > 0;
    case BY_REPOSITORY:
        return offsite;
    case BY_ITEMS:
        while (text.n) sum += digest_of_text(str_trim(str_cut(&text, ',')));
        break;
    case BY_RECEIVERS:
        for (uint32_t i = 0; i < s->notify.n; i++) sum += (uint32_t)s->notify.receivers[i].id;
        break;
    }
    return sum;
}

struct str common_settings_summarize(const struct flags *f, const struct settings *s, uint64_t offsite, struct arena *a)
{
    struct buf lines = { 0 };
    for (size_t i = 0; i < sizeof(common_flags) / sizeof(*common_flags); i++)
        buf_addf(&lines, "%s=%" PRIx64 "\n", flag_name(common_flags[i].id),
                 digest_of_flag(common_flags[i], f, s, offsite));
    return buf_take(&lines, a);
}

static bool has_other_digest(struct str summary, struct str name, struct str digest)
{
    while (summary.n) {
        struct str line = str_cut(&summary, '\n');
        if (str_eq(str_cut(&line, '='), name)) return !str_eq(line, digest);
    }
    return false;
}

struct str common_settings_compare(struct str ours, struct str theirs, struct arena *a)
{
    struct str names = STR("");
    while (ours.n) {
        struct str digest = str_cut(&ours, '\n'), name = str_cut(&digest, '=');
        if (has_other_digest(theirs, name, digest))
            names = arena_strf(a, "%s%s-%.*s", names.p, names.n ? ", " : "", STR_ARG(name));
    }
    return names;
}
