/* What is printed about flags: -help, and warnings about flags without effect. */
#include "admin/server/config/flag_table.h"

const char *flag_warning(const struct flags *f, enum flag_id id, struct buf *out)
{
    const struct flag *fl = &flag_table[id];
    if (!f->v[id].given || fl->effect == EFFECT_OF_ACTS || fl->effect == EFFECT_OF_REFUSED) return NULL;
    buf_reset(out);
    buf_addf(out, "-%s has no effect: %s", fl->name, fl->help);
    return buf_cstr(out);
}

static void help_flag(const struct flag *fl, struct buf *out)
{
    static const char *const notes[] = {
        [EFFECT_OF_NEVER] = "; no effect", [EFFECT_OF_REFUSED] = "; only the default is supported"
    };
    buf_addf(out, "  -%s=%s", fl->name, fl->def ? fl->def : "");
    if (fl->rule == RULE_REQUIRED) buf_adds(out, "  (required)");
    buf_addf(out, "\n      %s", fl->help);
    if (fl->kind != KIND_TEXT && fl->kind != KIND_SECRET) buf_addf(out, " [%s]", flag_expects(fl));
    if (notes[fl->effect]) buf_adds(out, notes[fl->effect]);
    buf_addc(out, '\n');
}

void flags_help(struct buf *out)
{
    buf_adds(
        out,
        "usage: aurora-scheduler -flag=value ...  runs the scheduler\n"
        "       aurora-scheduler log COMMAND ...  inspects or changes the log of a stopped scheduler; see 'log help'\n"
        "       aurora-scheduler hash-password    reads a password, and prints its hash for shiro.ini\n"
        "       aurora-scheduler restic FILE ...  runs restic with the variables in an -offsite_file\n"
        "       aurora-scheduler --version        prints the version\n\n"
        "  -h, -help  prints this help. Booleans also accept -flag and -no_flag; @file reads arguments from a file.\n"
        "  Durations are like 30secs, 30s or 1m30s, sizes like 512KB, 512K or 1.5GiB.\n"
        "  LIBPROCESS_IP, LIBPROCESS_PORT, LIBPROCESS_ADVERTISE_IP, LIBPROCESS_ADVERTISE_PORT in the environment set\n"
        "  the address at which Mesos reaches the scheduler; LIBPROCESS_SSL_* configures TLS for it. GLOG_v=1 enables\n"
        "  debug logging. SSL_CERT_FILE names the trusted CAs for https:// URLs of SLA coordinators and the "
        "webhook.\n");
#define GROUP(title) buf_adds(out, "\n" title "\n");
#define FLAG(name, kind, def, rule, effect, help) help_flag(&flag_table[FLAG_##name], out);
#define CHOICE(name, kind, def, choices, effect, help) help_flag(&flag_table[FLAG_##name], out);
#include "admin/server/config/flags.def"
#undef GROUP
#undef FLAG
#undef CHOICE
}
