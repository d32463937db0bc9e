#include "admin/client/lib/consent.h"

#include "admin/client/lib/output.h"

#include <stdio.h>

static bool agrees_in_advance;

const struct option consent_options[] = {
    FLAG("yes", 'y', &agrees_in_advance, "agree to the harms that the plan lists, without being asked"),
    OPTIONS_END,
};

const struct option plan_options[] = {
    FLAG("dry-run", 0, &client.dry_run, "only print the plan"),
    OPTIONS_END,
};

const struct option blocked_options[] = {
    FLAG("even-if-blocked", 0, &client.even_if_blocked, "stop instances even if their replacements cannot start"),
    OPTIONS_END,
};

void plan_print_steps(const struct api_plan *plan)
{
    if (!plan || client.json) return;
    for (const struct api_plan_step *step = plan->steps; step < plan->steps + plan->n_steps; step++)
        printf("%s%s\n", step->kind == API_PLAN_STEP_KIND_HARM ? "Needs consent: " : "", one_line(step->text));
    if (plan->omitted) printf("%s not shown.\n", plural(plan->omitted, "further step"));
}

enum status plan_show(struct cluster *c, enum api_method method, const void *args)
{
    struct api_response *r;
    enum status st = rpc_dry_run(c, method, args, &r);
    if (st) return st;
    rpc_print_warnings(r);
    if (client.json) print_json(&api_plan_desc, r->plan ? r->plan : &(struct api_plan){ 0 });
    plan_print_steps(r->plan);
    return STATUS_OK;
}

static enum status ask(const char *refusal)
{
    if (agrees_in_advance) return STATUS_OK;
    if (!user_can_be_asked()) return fail(STATUS_FAILED, "%s Without a terminal, --yes agrees to this.", refusal);
    return user_agrees("Go ahead?") ? STATUS_OK : fail(STATUS_FAILED, "%s", refusal);
}

enum status consent_obtain(const struct api_plan *plan, enum api_method method, const char *refusal)
{
    /* Java Aurora makes no plans. Ask in any case: a missing plan is no evidence that nothing is harmed. */
    if (!plan) {
        say("This scheduler makes no plans, so it is not known whether this harms a database or a running job.");
        return ask(refusal);
    }

    uint32_t n_harms = 0;
    for (const struct api_plan_step *step = plan->steps; step < plan->steps + plan->n_steps; step++) {
        bool is_harm = step->kind == API_PLAN_STEP_KIND_HARM;
        if (is_harm || step->kind == API_PLAN_STEP_KIND_STOP || step->kind == API_PLAN_STEP_KIND_WAIT)
            say("%s", one_line(step->text));
        n_harms += is_harm;
    }

    enum status st = n_harms ? ask(refusal) : STATUS_OK;
    if (!st) rpc_bind_to_plan(method, plan->consent);
    return st;
}
