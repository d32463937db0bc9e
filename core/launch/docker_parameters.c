#include "core/launch/docker_parameters.h"

#include "core/launch/sandbox.h"

#include <ctype.h>

#define DIGITS "0123456789"
#define LOWER_CASE "abcdefghijklmnopqrstuvwxyz"
#define NAME_CHARACTERS DIGITS LOWER_CASE "ABCDEFGHIJKLMNOPQRSTUVWXYZ_-."

/* Those of Docker's defaults that neither a locked agent nor the trial drops. */
#define CAPABILITIES                                                                                                   \
    "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL NET_BIND_SERVICE SETGID SETPCAP SETUID SYS_CHROOT"
/* Not the priorities, which would take the CPU from other tasks. Locked memory counts toward the task's. */
#define ULIMITS "cpu fsize memlock nofile nproc stack"
/* Not suid and dev, nor a propagation. */
#define TMPFS_SWITCHES "ro rw exec noexec nosuid nodev noatime"
#define TMPFS_NUMBERS "size mode uid gid"

enum { MAX_VALUE_BYTES = 1024 };

/* ---------------- values ---------------- */

static bool consists_of(struct str text, const char *characters)
{
    for (uint32_t i = 0; i < text.n; i++)
        if (!text.p[i] || !strchr(characters, text.p[i])) return false;
    return text.n > 0;
}

static bool is_boolean(struct str value)
{
    return str_is_one_of(value, "true false");
}

static bool is_count(struct str value)
{
    return consists_of(value, DIGITS) && value.p[0] != '0';
}

static bool is_size(struct str value)
{
    return consists_of(value, DIGITS ". kKmMgGibB") && isdigit((unsigned char)value.p[0]);
}

static bool is_name(struct str value)
{
    return consists_of(value, NAME_CHARACTERS);
}

static bool is_signal(struct str value)
{
    return consists_of(value, NAME_CHARACTERS "+");
}

static bool is_user(struct str value)
{
    return is_name(str_cut(&value, ':')) && (!value.n || is_name(value));
}

static bool is_host_entry(struct str value)
{
    /* Newer releases of Docker also take NAME=ADDRESS. */
    char separator = value.n && memchr(value.p, '=', value.n) ? '=' : ':';
    if (!is_name(str_cut(&value, separator))) return false;
    return str_eq(value, STR("host-gateway")) || consists_of(value, DIGITS "abcdefABCDEF.:[]");
}

/* Below /proc, a path can name a descriptor of the container's runtime. */
static bool is_directory(struct str value)
{
    if (str_eq(value, STR("/"))) return true;
    if (value.n && value.p[value.n - 1] == '/') value.n--;
    return !paths_overlap(value, STR("/dev/fd")) && !mount_point_problem(value, MOUNT_OF_DOCKER_DATA);
}

static bool is_tmpfs(struct str value)
{
    if (!is_directory(str_cut(&value, ':'))) return false;
    while (value.n) {
        struct str option = str_cut(&value, ',');
        if (str_is_one_of(option, TMPFS_SWITCHES)) continue;

        /* A size may be a share of the machine's memory. */
        if (str_has_prefix(option, "size=") && option.p[option.n - 1] == '%') option.n--;
        if (!str_is_one_of(str_cut(&option, '='), TMPFS_NUMBERS) || !is_size(option)) return false;
    }
    return true;
}

/* Docker takes any letter case, and an optional CAP_. */
static bool is_default_capability(struct str value)
{
    char upper[MAX_VALUE_BYTES + 1] = "";
    if (!is_name(value)) return false;
    for (uint32_t i = 0; i < value.n; i++) upper[i] = (char)toupper((unsigned char)value.p[i]);
    size_t prefix_bytes = str_has_prefix(str_c(upper), "CAP_") ? strlen("CAP_") : 0;
    return str_is_one_of(str_c(upper + prefix_bytes), CAPABILITIES);
}

static bool is_restriction(struct str value)
{
    return str_is_one_of(value, "no-new-privileges no-new-privileges:true no-new-privileges=true");
}

static bool is_ulimit(struct str value)
{
    /* The host handles a core dump. */
    if (str_is_one_of(value, "core=0 core=0:0")) return true;
    return str_is_one_of(str_cut(&value, '='), ULIMITS) && consists_of(value, DIGITS "-:");
}

/* `env` and `env-file` read the agent's variables and files. `platform` replaces the image that other roles use. */
static const struct harmless_parameter {
    const char *name;
    bool (*accepts)(struct str value);
    const char *rule;
} harmless[] = {
    { "add-host", is_host_entry, "NAME:ADDRESS" },
    { "cap-add", is_default_capability, "one of " CAPABILITIES },
    { "cap-drop", is_name, "a capability or ALL" },
    { "hostname", is_name, "a host name" },
    { "init", is_boolean, "true or false" },
    { "pids-limit", is_count, "a number from 1" },
    { "read-only", is_boolean, "true or false" },
    { "security-opt", is_restriction, "no-new-privileges" },
    { "shm-size", is_size, "a size such as 256m" },
    { "stop-signal", is_signal, "a signal" },
    { "tmpfs", is_tmpfs, "an absolute path, with no other options than " TMPFS_SWITCHES " " TMPFS_NUMBERS },
    { "ulimit", is_ulimit, "core=0, or NAME=SOFT[:HARD] for one of " ULIMITS },
    { "user", is_user, "USER or USER:GROUP" },
    { "workdir", is_directory, "an absolute path outside /proc, /sys and the sandbox" },
};

static const struct harmless_parameter *harmless_named(struct str name)
{
    for (size_t i = 0; i < sizeof(harmless) / sizeof(*harmless); i++)
        if (str_eq(name, str_c(harmless[i].name))) return &harmless[i];
    return NULL;
}

bool docker_parameter_is_harmless(struct str name, struct str value)
{
    const struct harmless_parameter *known = harmless_named(name);
    return known && value.n && value.n <= MAX_VALUE_BYTES && known->accepts(value);
}

/* ---------------- the list ---------------- */

const char *docker_parameter_rule(struct str list, struct str name)
{
    const struct harmless_parameter *known = harmless_named(name);
    while (known && list.n) {
        struct str entry = str_trim(str_cut(&list, ','));
        if (str_eq(entry, STR("harmless")) || str_eq(entry, name)) return known->rule;
    }
    return NULL;
}

bool docker_parameter_is_allowed(struct str list, struct str name, struct str value)
{
    if (docker_parameter_rule(list, name) && docker_parameter_is_harmless(name, value)) return true;

    while (list.n) {
        struct str entry = str_trim(str_cut(&list, ','));
        if (str_eq(entry, STR("harmless"))) continue;
        if (!str_eq(str_cut(&entry, '='), name)) continue;
        if (!entry.n && !harmless_named(name)) return true;
        if (entry.n && (str_eq(entry, STR("*")) || str_eq(entry, value))) return true;
    }
    return false;
}

const char *docker_parameters_flag_problem(struct str list)
{
    while (list.n) {
        struct str entry = str_trim(str_cut(&list, ',')), value = entry, name = str_cut(&value, '=');
        bool lacks_value = name.n < entry.n && !value.n;
        if (!consists_of(name, LOWER_CASE DIGITS "-") || name.p[0] == '-' || lacks_value)
            return "must have entries such as harmless, shm-size or cap-add=NET_ADMIN, separated by commas";
    }
    return NULL;
}

struct str docker_parameter_target(struct str name, struct str value)
{
    if (str_eq(name, STR("tmpfs"))) return str_cut(&value, ':');
    if (str_eq(name, STR("volume"))) {
        struct str first = str_cut(&value, ':');
        return value.n ? str_cut(&value, ':') : first;
    }

    while (str_eq(name, STR("mount")) && value.n) {
        struct str target = str_cut(&value, ',');
        if (str_is_one_of(str_cut(&target, '='), "target dst destination")) return target;
    }
    return STR("");
}
