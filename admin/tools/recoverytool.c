#include "admin/tools/recoverytool.h"

#include "admin/server/config/flags.h"
#include "admin/tools/logtool.h"

#include <string.h>

#define NAME "recovery-tool"

static const char USAGE[] =
    "usage: recovery-tool -from=BACKUP -to=LOG -backup=FILE -native_log_file_path=DIR [-native_log_quorum_size=1]\n"
    "\n"
    "Creates a replicated log from a backup. Stop all schedulers first. The directory must be empty or\n"
    "initialised. With a quorum of more than 1, run it on a quorum of machines.\n"
    "  -batch-size  has no effect: the entries must be the same on all machines\n"
    "Other flags of the scheduler that begin with native_log_, dlog_ or zk_ may be given, and have no effect.\n";

enum { FROM, TO, BACKUP, BATCH, PATH, QUORUM, OPTIONS };
static const char *const names[OPTIONS] = {
    "from", "to", "backup", "batch-size", "native_log_file_path", "native_log_quorum_size"
};

/* Flags that Aurora's tool shares with its scheduler. A log that nobody else writes does not need them. */
static bool is_known(struct str name)
{
    bool grouped = str_has_prefix(name, "native_log_") || str_has_prefix(name, "dlog_") || str_has_prefix(name, "zk_");
    for (int id = 0; grouped && id < FLAG_COUNT; id++)
        if (str_eq(name, str_c(flag_name((enum flag_id)id)))) return true;
    return false;
}

/* Reads all options, -name=value or -name value. Returns what is wrong, or NULL. */
static const char *parse(int argc, const char *const *argv, const char *values[OPTIONS])
{
    for (int i = 0; i < argc; i++) {
        if (argv[i][0] != '-') return argv[i];
        const char *word = argv[i] + 1, *equals = strchr(word, '=');
        struct str name = { word, (uint32_t)(equals ? (size_t)(equals - word) : strlen(word)) };
        int o = 0;
        while (o < OPTIONS && !str_eq(name, str_c(names[o]))) o++;
        if (o == OPTIONS && !is_known(name)) return argv[i];
        if (!equals && i + 1 == argc) return argv[i];
        const char *value = equals ? equals + 1 : argv[++i];
        if (o < OPTIONS) values[o] = value;
    }
    return NULL;
}

static int usage(FILE *err)
{
    (void)fputs(USAGE, err);
    return LOGTOOL_USAGE;
}

/* argv without the name of the tool. */
static int import(int argc, const char *const *argv, FILE *out, FILE *err)
{
    const char *v[OPTIONS] = { [FROM] = "", [TO] = "", [QUORUM] = "1" };
    const char *wrong = parse(argc, argv, v);
    if (wrong) (void)fprintf(err, NAME ": \"%s\" is not a flag with a value\n", wrong);
    if (wrong) return usage(err);
    if (strcasecmp(v[FROM], "BACKUP") != 0 || strcasecmp(v[TO], "LOG") != 0 || !v[BACKUP] || !v[PATH])
        return usage(err);
    const char *const args[] = { "import", "-path", v[PATH], "-quorum", v[QUORUM], "-backup", v[BACKUP] };
    return (int)logtool(sizeof(args) / sizeof(*args), args, out, err);
}

/* Arguments that precede those of the tool. */
static int skipped(int argc, const char *const *argv)
{
    const char *slash = strrchr(argv[0], '/');
    if (strcmp(slash ? slash + 1 : argv[0], NAME) == 0) return 1;
    return argc > 1 && strcmp(argv[1], NAME) == 0 ? 2 : 0;
}

bool recoverytool_wants(int argc, const char *const *argv)
{
    return argc > 0 && skipped(argc, argv) > 0;
}

int recoverytool(int argc, const char *const *argv, FILE *out, FILE *err)
{
    int n = skipped(argc, argv);
    for (int i = n; i < argc; i++)
        if (strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-help") == 0) return fputs(USAGE, out) < 0;
    return import(argc - n, argv + n, out, err);
}
