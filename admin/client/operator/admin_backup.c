/* aurora_admin scheduler_*: backups, recovery and snapshots */
#include "admin/client/operator/admin.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/tasks.h"
#include "admin/client/verbs.h"
#include "core/json/write.h"
#include "core/store/task_status.h"
#include "log/entry/backup.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

static const char *backup, *task_ids;
static bool dry_run;

static enum status simple(struct cluster *c, enum api_method method, const void *args, const char *done)
{
    struct api_response *r;
    enum status st = rpc_ask(c, method, args, RPC_ONCE, &client.arena, &r);
    if (!st) printf("%s\n", client.json ? "{}" : done);
    if (!st) rpc_say_messages(r);
    return st;
}

/* ---- backups ---- */

static enum status ask_backups(struct cluster *c, struct api_list_backups_result *ret)
{
    struct api_list_backups_args args = { 0 };
    struct api_response *r;
    enum status st = rpc_ask(c, API_METHOD_LIST_BACKUPS, &args, RPC_REPEAT, &client.arena, &r);
    *ret = (struct api_list_backups_result){ 0 };
    if (!st && r->result->list_backups_result) *ret = *r->result->list_backups_result;
    return st;
}

/* Java Aurora responds with OK even if it has written nothing. */
static enum status guess_newest(struct cluster *c, struct str *ret)
{
    struct api_list_backups_result all;
    enum status st = ask_backups(c, &all);
    if (st) return st;
    *ret = (struct str){ 0 };
    for (uint32_t i = 0; i < all.n_backups; i++) {
        bool is_backup = fnmatch(BACKUP_PREFIX BACKUP_TIME_PATTERN, all.backups[i].p, 0) == 0;
        if (is_backup && str_cmp(all.backups[i], *ret) > 0) *ret = all.backups[i];
    }
    if (!ret->n) return fail(STATUS_FAILED, "No backup was written. See the scheduler's process log for the reason.");
    warn("This scheduler does not report whether a backup has failed. Check the time in the name.");
    return STATUS_OK;
}

static enum status backup_now(struct cluster *c)
{
    struct api_perform_backup_args args = { 0 };
    struct api_response *r;
    enum status st = rpc_ask_v1(c, API_METHOD_PERFORM_BACKUP, &args, &r);
    if (st) return st;

    struct str newest = { 0 };
    if (r->result->written_backup)
        newest = r->result->written_backup->backup_id;
    else
        st = guess_newest(c, &newest);
    if (!st) printf(client.json ? "{\"newest\":\"%s\"}\n" : "The newest backup is %s.\n", one_line(newest));
    rpc_say_messages(r);
    return st;
}

const struct verb admin_backup_now = {
    .name = "scheduler_backup_now",
    .summary = "Write a backup of the scheduler's state",
    .options = admin_options,
    .run_in = backup_now,
};

static enum status list_backups(struct cluster *c)
{
    struct api_list_backups_result all;
    enum status st = ask_backups(c, &all);
    if (st) return st;
    if (client.json) return print_json(&api_list_backups_result_desc, &all);
    printf("%u available backups:\n", all.n_backups);
    for (uint32_t i = 0; i < all.n_backups; i++) printf("%s\n", all.backups[i].p);
    return STATUS_OK;
}

const struct verb admin_list_backups = {
    .name = "scheduler_list_backups",
    .summary = "List the backups on the scheduler's disk",
    .options = admin_options,
    .run_in = list_backups,
};

static enum status snapshot(struct cluster *c)
{
    struct api_snapshot_args args = { 0 };
    return simple(c, API_METHOD_SNAPSHOT, &args, "The snapshot has been written.");
}

const struct verb admin_snapshot = {
    .name = "scheduler_snapshot",
    .summary = "Write a snapshot to the replicated log",
    .options = admin_options,
    .run_in = snapshot,
};

/* ---- recovery ---- */

static const struct option stage_options[] = {
    GROUP(admin_options),
    ARGUMENT("BACKUP", parse_text, &backup, "the name of the backup, from scheduler_list_backups"),
    OPTIONS_END,
};

static enum status stage(struct cluster *c)
{
    struct api_stage_recovery_args args = { str_c(backup) };
    enum status st = simple(c, API_METHOD_STAGE_RECOVERY, &args,
                            "The backup is loaded. scheduler_print_recovery_tasks shows its tasks, "
                            "scheduler_commit_recovery replaces the scheduler's state with it.");
    if (st == STATUS_REFUSED)
        say("scheduler_list_backups shows all backups, and scheduler_unload_recovery unloads the loaded one.");
    return st;
}

const struct verb admin_stage_recovery = {
    .name = "scheduler_stage_recovery",
    .summary = "Load a backup for inspection, without restoring it",
    .options = stage_options,
    .run_in = stage,
};

static void print_table(const struct api_query_recovery_result *tasks)
{
    struct table_out t = { .colour_column = 4 };
    table_row(&t, "ROLE", "ENV", "JOB", "INSTANCE", "STATUS", "TASK ID", NULL);
    for (uint32_t i = 0; i < tasks->n_tasks; i++) {
        const struct api_assigned_task *a = tasks->tasks[i].assigned_task;
        if (!a || !a->task || !a->task->job) continue;
        table_row(&t, a->task->job->role.p, a->task->job->environment.p, a->task->job->name.p,
                  count_text(true, a->instance_id), enum_text(&api_schedule_status_enum, tasks->tasks[i].status),
                  a->task_id.p, NULL);
    }
    table_print(&t);
}

/* The active tasks of the loaded backup. */
static enum status ask_loaded(struct cluster *c, struct api_query_recovery_result *ret)
{
    struct api_task_query q = tasks_in_states(~TASKS_TERMINAL);
    struct api_query_recovery_args args = { &q };
    struct api_response *r;
    enum status st = rpc_ask(c, API_METHOD_QUERY_RECOVERY, &args, RPC_REPEAT, &client.arena, &r);
    *ret = (struct api_query_recovery_result){ 0 };
    if (!st && r->result->query_recovery_result) *ret = *r->result->query_recovery_result;
    return st;
}

static enum status print_tasks(struct cluster *c)
{
    struct api_query_recovery_result all;
    enum status st = ask_loaded(c, &all);
    if (st) return st;
    if (client.json)
        print_json(&api_query_recovery_result_desc, &all);
    else if (all.n_tasks)
        print_table(&all);
    else
        say("The loaded backup has no active tasks.");
    return STATUS_OK;
}

const struct verb admin_print_recovery_tasks = {
    .name = "scheduler_print_recovery_tasks",
    .summary = "List the active tasks of the loaded backup",
    .options = admin_options,
    .run_in = print_tasks,
};

static const struct option delete_options[] = {
    GROUP(admin_options),
    ARGUMENT("TASK,..", parse_text, &task_ids, "the ids of the tasks"),
    OPTIONS_END,
};

static enum status delete_tasks(struct cluster *c)
{
    struct hosts ids; /* a list in the same form */
    enum status st = hosts_read(task_ids, NULL, &ids);
    struct api_task_query q = { .has_task_ids = true, .n_task_ids = ids.n, .task_ids = ids.v };
    struct api_delete_recovery_tasks_args args = { &q };
    return st ? st
              : simple(c, API_METHOD_DELETE_RECOVERY_TASKS, &args,
                       "The tasks have been removed from the loaded backup.");
}

const struct verb admin_delete_recovery_tasks = {
    .name = "scheduler_delete_recovery_tasks",
    .summary = "Remove tasks from the loaded backup",
    .options = delete_options,
    .run_in = delete_tasks,
};

/* ---- what a recovery would do, by comparing the loaded backup with the present state ---- */

static const struct option commit_options[] = {
    GROUP(admin_options),
    FLAG("dry-run", 0, &dry_run, "only list what would change"),
    OPTIONS_END,
};

static int by_id(const void *a, const void *b)
{
    const struct api_scheduled_task *x = a, *y = b;
    return str_cmp(x->assigned_task->task_id, y->assigned_task->task_id);
}

/* The tasks of a that b does not have. Sorts b. */
static struct api_query_recovery_result missing(const struct api_query_recovery_result *a,
                                                struct api_query_recovery_result *b)
{
    struct api_query_recovery_result only = { .has_tasks = true };
    only.tasks = ARENA_ARRAY(&client.arena, struct api_scheduled_task, a->n_tasks);
    if (b->n_tasks) qsort(b->tasks, b->n_tasks, sizeof(*b->tasks), by_id);
    for (uint32_t i = 0; i < a->n_tasks; i++)
        if (!b->n_tasks || !bsearch(&a->tasks[i], b->tasks, b->n_tasks, sizeof(*b->tasks), by_id))
            only.tasks[only.n_tasks++] = a->tasks[i];
    return only;
}

/* The loaded tasks that have another status now. `present` must be sorted. */
static struct api_query_recovery_result with_other_status(const struct api_query_recovery_result *loaded,
                                                          const struct api_query_recovery_result *present)
{
    struct api_query_recovery_result found = { .has_tasks = true };
    found.tasks = ARENA_ARRAY(&client.arena, struct api_scheduled_task, loaded->n_tasks);
    for (uint32_t i = 0; present->n_tasks && i < loaded->n_tasks; i++) {
        const struct api_scheduled_task *task = &loaded->tasks[i];
        const struct api_scheduled_task *now = bsearch(task, present->tasks, present->n_tasks, sizeof(*task), by_id);
        if (now && now->status != task->status) found.tasks[found.n_tasks++] = *task;
    }
    return found;
}

static enum status ask_present(struct cluster *c, struct api_query_recovery_result *ret)
{
    struct api_task_query q = tasks_in_states(~TASKS_TERMINAL);
    struct tasks present = { 0 };
    enum status st = tasks_query(c, &q, &client.arena, &present);
    *ret = (struct api_query_recovery_result){ .n_tasks = present.n, .tasks = present.v };
    return st;
}

static void print_part(const char *what, const struct api_query_recovery_result *tasks)
{
    printf("%s would be %s%s\n", plural(tasks->n_tasks, "task"), what, tasks->n_tasks ? ":" : ".");
    if (tasks->n_tasks) print_table(tasks);
}

static const char *effect_text(enum api_recovery_effect effect)
{
    if (effect == API_RECOVERY_EFFECT_REMOVED) return "not in the backup";
    if (effect == API_RECOVERY_EFFECT_ADDED) return "only in the backup";
    return "different in the backup";
}

static void print_differences(const struct api_recovery_plan *plan)
{
    printf("%s would change%s\n", plural(plan->n_differences, "other record"), plan->n_differences ? ":" : ".");
    for (uint32_t i = 0; i < plan->n_differences; i++) {
        const struct api_recovery_difference *d = &plan->differences[i];
        printf("  %s %s: %s\n", one_line(d->kind), one_line(d->name), effect_text(d->effect));
    }
}

/* Like the other parts of the result, it has `tasks`. plan may be NULL. */
static void add_changed(struct buf *out, const struct api_query_recovery_result *tasks,
                        const struct api_recovery_plan *plan)
{
    json_begin_object_field(out, "changed");
    json_begin_array_field(out, "tasks");
    for (uint32_t i = 0; i < tasks->n_tasks; i++) add_json_field(out, NULL, &api_scheduled_task_desc, &tasks->tasks[i]);
    json_end_array(out);
    if (plan) add_json_field(out, "records", &api_recovery_plan_desc, plan);
    json_end_object(out);
}

static enum status preview(struct cluster *c)
{
    struct api_query_recovery_result loaded, present;
    struct api_compare_recovery_args args = { 0 };
    struct api_response *r;
    enum status st = ask_loaded(c, &loaded);
    if (!st) st = ask_present(c, &present);
    if (!st) st = rpc_ask(c, API_METHOD_COMPARE_RECOVERY, &args, RPC_IF_KNOWN, &client.arena, &r);
    if (st) return st;
    const struct api_recovery_plan *plan = r->result->recovery_plan;
    if (!plan)
        warn("This scheduler compares only tasks. A restore also sets back cron jobs, quotas and all other records.");

    struct api_query_recovery_result killed = missing(&present, &loaded), started = missing(&loaded, &present);
    struct api_query_recovery_result changed = with_other_status(&loaded, &present);
    if (client.json) {
        struct buf out = { 0 };
        json_begin_object(&out);
        add_json_field(&out, "killed", &api_query_recovery_result_desc, &killed);
        add_json_field(&out, "started", &api_query_recovery_result_desc, &started);
        add_changed(&out, &changed, plan);
        buf_addc(&out, '}');
        return print_buf(&out);
    }
    print_part("killed (not in the backup)", &killed);
    print_part("started again (terminated since the backup)", &started);
    if (changed.n_tasks) print_part("set back to an earlier status", &changed);
    if (plan) print_differences(plan);
    return STATUS_OK;
}

static void print_way_back(const struct api_written_backup *copy)
{
    const char *cluster = admin.cluster ? textf(" %s", admin.cluster) : "";
    printf("The replaced state is in %s on %s.\n", one_line(copy->path), one_line(copy->host));
    printf("To go back, put that file into the leader's -backup_dir if it is not there, and run:\n");
    printf("  aurora_admin scheduler_stage_recovery%s %s\n", cluster, one_line(copy->backup_id));
    printf("  aurora_admin scheduler_commit_recovery%s\n", cluster);
}

static enum status commit(struct cluster *c)
{
    if (dry_run) return preview(c);
    struct api_commit_recovery_args args = { 0 };
    struct api_response *r;
    enum status st = rpc_ask_v1(c, API_METHOD_COMMIT_RECOVERY, &args, &r);
    if (st) return st;

    const struct api_written_backup *copy = r->result->written_backup;
    if (client.json) return print_json(&api_written_backup_desc, copy ? copy : &(struct api_written_backup){ 0 });
    printf("The backup has been restored. This scheduler exits, and the next leader starts from the restored state.\n");
    if (copy) print_way_back(copy);
    return STATUS_OK;
}

const struct verb admin_commit_recovery = {
    .name = "scheduler_commit_recovery",
    .summary = "Replace the scheduler's state with the loaded backup",
    .description =
        "Jobs and tasks that were created after the backup become unknown, and their tasks are killed later. "
        "The replaced state is first saved in -backup_dir, and stays until you delete it. "
        "The leader exits, and the next leader starts from the restored state.",
    .options = commit_options,
    .run_in = commit,
};

static enum status unload(struct cluster *c)
{
    struct api_unload_recovery_args args = { 0 };
    return simple(c, API_METHOD_UNLOAD_RECOVERY, &args, "No backup is loaded.");
}

const struct verb admin_unload_recovery = {
    .name = "scheduler_unload_recovery",
    .summary = "Unload the loaded backup",
    .options = admin_options,
    .run_in = unload,
};
