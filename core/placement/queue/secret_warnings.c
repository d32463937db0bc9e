/* Lets a command that has succeeded read secrets before it responds, to warn of what a launch would find. */
#include "core/placement/queue/secrets.h"

#include "core/sched/long_command.h"

#include <assert.h>

struct secret_check {
    struct long_command command;
    struct secret_request request;
    bool is_read;
    struct str warning; /* unset: none */
};

static void on_read(struct sched *s, struct secret_request *r, const struct secret_read *result)
{
    (void)s;
    struct secret_check *x = container_of(r, struct secret_check, request);
    if (result->error.p)
        x->warning = arena_str(&x->command.arena, result->error);
    else if (!r->task && result->overrides_stored)
        x->warning =
            arena_strf(&x->command.arena, "tasks do not get this value while -secrets_dir has a file for %s/%s",
                       r->role.p, r->name.p);

    x->is_read = true;
    long_command_wake(&x->command);
}

static enum slice wait_for_read(struct sched *s, struct long_command *l)
{
    struct secret_check *x = container_of(l, struct secret_check, command);
    if (x->is_read) return SLICE_LAST;
    secrets_request(s, &x->request);
    return SLICE_WAITS;
}

static void finish_check(struct command *c, struct long_command *l)
{
    const struct secret_check *x = container_of(l, struct secret_check, command);
    if (x->warning.p) command_warn(c, x->warning);
}

static void release_check(struct sched *s, struct long_command *l)
{
    struct secret_check *x = container_of(l, struct secret_check, command);
    secrets_cancel(s, &x->request);
}

static void start_check(struct command *c, const struct api_task_config *task, struct str role, struct str name)
{
    static const struct long_command_kind kind = { wait_for_read, finish_check, release_check };
    assert(!c->deferred);

    /* The change has been made, so a busy scheduler does without the warning. */
    if (!long_commands_have_room(c->s)) return;

    struct secret_check *x = xcalloc(1, sizeof(*x));
    x->request = (struct secret_request){ .role = arena_str(&x->command.arena, role),
                                          .name = arena_str(&x->command.arena, name),
                                          .done = on_read };
    if (task) x->request.task = thrift_clone(&api_task_config_desc, task, &x->command.arena);
    command_fix_revision(c);
    long_command_start(c, &x->command, &kind);
}

void secrets_warn_of_missing(struct command *c, const struct api_task_config *task)
{
    if (launch_plan_make(task, &c->s->step.scratch)->secrets.n)
        start_check(c, task, (struct str){ 0 }, (struct str){ 0 });
}

void secrets_warn_of_file(struct command *c, struct str role, struct str name)
{
    start_check(c, NULL, role, name);
}
