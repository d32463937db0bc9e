/* aurora_admin get_cluster_config, get_scheduler and reconcile_tasks */
#include "admin/client/operator/admin.h"
#include "admin/client/lib/output.h"
#include "admin/client/verbs.h"

#include <stdio.h>

/* ---- get_cluster_config ---- */

static bool as_shell, exported;

static const struct option config_options[] = {
    GROUP(admin_options),
    FLAG("sh", 0, &as_shell, "print shell variable assignments"),
    FLAG("export", 0, &exported, "with --sh: export the variables"),
    OPTIONS_END,
};

/* NAME='value', with quotes where the shell needs them. */
static void add_assignment(struct buf *out, const char *name, const char *value)
{
    bool plain = str_is_alnum_or(str_c(value), "_-.,:/@%+=");
    buf_addf(out, "%sAURORA_CLUSTER_%s", exported ? "export " : "", upper_case(str_c(name)).p);
    buf_adds(out, plain ? "=" : "='");
    for (const char *p = value; *p; p++) {
        if (*p == '\'')
            buf_adds(out, "'\\''");
        else
            buf_addc(out, *p);
    }
    buf_adds(out, plain ? "\n" : "'\n");
}

static void add_setting(struct buf *out, const char *name, const char *value)
{
    if (!value) return;
    if (as_shell) {
        add_assignment(out, name, value);
        return;
    }
    buf_addf(out, "%s\"%s\": ", out->len > 1 ? ", " : "", name);
    json_write_string(out, str_c(value), JSON_PLAIN);
}

static enum status print_config(struct cluster *c)
{
    struct buf out = { 0 };
    if (!as_shell) buf_addc(&out, '{');
    add_setting(&out, "name", c->name);
    add_setting(&out, "scheduler_uri", c->scheduler_uri);
    add_setting(&out, "proxy_url", c->proxy_url);
    add_setting(&out, "zk", c->zk);
    add_setting(&out, "scheduler_zk_path", c->scheduler_zk_path);
    add_setting(&out, "auth_mechanism", c->auth_mechanism);
    add_setting(&out, "slave_root", c->slave_root);
    add_setting(&out, "slave_run_directory", c->slave_run_directory);
    if (c->zk && as_shell) add_assignment(&out, "zk_port", textf("%d", c->zk_port));
    if (c->zk && !as_shell) buf_addf(&out, ", \"zk_port\": %d", c->zk_port);
    if (!as_shell) buf_addc(&out, '}');
    return print_buf(&out);
}

const struct verb admin_get_cluster_config = {
    .name = "get_cluster_config",
    .summary = "Print a cluster's entry in clusters.json",
    .options = config_options,
    .run_in = print_config,
};

/* ---- get_scheduler ---- */

static enum status print_scheduler(struct cluster *c)
{
    struct buf why = { 0 };
    const char *url = cluster_url(c, &why);
    if (!url) return fail(STATUS_CRASH, "%s", buf_take(&why, &client.arena).p);
    printf(client.json ? "{\"url\":\"%s\"}\n" : "Found leading scheduler at: %s\n", url);
    return STATUS_OK;
}

const struct verb admin_get_scheduler = {
    .name = "get_scheduler",
    .summary = "Print the address of the leading scheduler",
    .options = admin_options,
    .run_in = print_scheduler,
};

/* ---- reconcile_tasks ---- */

static struct {
    const char *type;
    int batch_size;
    bool has_batch_size;
} o = { .type = "explicit" };

static bool parse_batch_size(const char *text, void *to, struct buf *why)
{
    o.has_batch_size = true;
    return parse_int(text, to, why);
}

static const struct option reconcile_options[] = {
    GROUP(admin_options),
    CHOICE("type", 't', "explicit,implicit", &o.type,
           "explicit: the tasks that the scheduler knows; implicit: all tasks that Mesos knows"),
    VALUE("batch_size", 'b', "N", parse_batch_size, &o.batch_size, "tasks per request of an explicit reconciliation"),
    OPTIONS_END,
};

static enum status reconcile(struct cluster *c)
{
    struct api_explicit_reconciliation_settings settings = { o.has_batch_size, o.batch_size };
    struct api_trigger_explicit_task_reconciliation_args explicit = { &settings };
    struct api_trigger_implicit_task_reconciliation_args implicit = { 0 };
    bool all = strcmp(o.type, "implicit") == 0;
    enum status st = all ? rpc_do(c, API_METHOD_TRIGGER_IMPLICIT_TASK_RECONCILIATION, &implicit, RPC_ONCE)
                         : rpc_do(c, API_METHOD_TRIGGER_EXPLICIT_TASK_RECONCILIATION, &explicit, RPC_ONCE);
    return st ? st : output_done("{}", "Reconciliation has started.");
}

const struct verb admin_reconcile_tasks = {
    .name = "reconcile_tasks",
    .summary = "Reconcile the scheduler's tasks with Mesos",
    .options = reconcile_options,
    .run_in = reconcile,
};
