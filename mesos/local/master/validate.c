#include "mesos/local/master/validate.h"

#include "mesos/proto.h"

#include <limits.h>
#include <math.h>

/* Appends the reason of a nested check, after a prefix. */
static bool nested(struct buf *err_text, const char *prefix, struct buf *inner)
{
    buf_addf(err_text, "%s%s", prefix, buf_cstr(inner));
    buf_release(inner);
    return false;
}

/* ---------------- ids, roles ---------------- */

bool validate_id(const char *id, struct buf *err_text)
{
    size_t n = strlen(id);
    if (n == 0) return buf_fail(err_text, "ID must not be empty");
    if (n > NAME_MAX) return buf_fail(err_text, "ID must not be greater than %d characters", NAME_MAX);
    if (strcmp(id, ".") == 0 || strcmp(id, "..") == 0) return buf_fail(err_text, "'%s' is disallowed", id);
    for (const unsigned char *c = (const unsigned char *)id; *c; c++)
        if (*c < 0x20 || *c == 0x7f || *c == '/' || *c == '\\')
            return buf_fail(err_text, "'%s' contains invalid characters", id);
    return true;
}

static bool role_component(const char *role, const char *part, size_t n, struct buf *err_text)
{
    if (n == 1 && part[0] == '.') return buf_fail(err_text, "Role '%s' cannot include '.' as a component", role);
    if (n == 2 && part[0] == '.' && part[1] == '.')
        return buf_fail(err_text, "Role '%s' cannot include '..' as a component", role);
    if (n == 1 && part[0] == '*') return buf_fail(err_text, "Role '%s' cannot include '*' as a component", role);
    if (part[0] == '-')
        return buf_fail(err_text, "Role component '%.*s' is invalid because it starts with a dash", (int)n, part);
    for (size_t i = 0; i < n; i++)
        if (strchr("\x09\x0a\x0b\x0c\x0d\x20\x7f", part[i]))
            return buf_fail(err_text, "Role component '%.*s' is invalid because it contains backspace or whitespace",
                            (int)n, part);
    return true;
}

static bool validate_role(const char *role, struct buf *err_text)
{
    size_t n = strlen(role);
    if (strcmp(role, "*") == 0) return true;
    if (n && role[0] == '/') return buf_fail(err_text, "Role '%s' cannot start with a slash", role);
    if (n && role[n - 1] == '/') return buf_fail(err_text, "Role '%s' cannot end with a slash", role);
    if (strstr(role, "//")) return buf_fail(err_text, "Role '%s' cannot contain two adjacent slashes", role);
    if (!n) return buf_fail(err_text, "Role names cannot be the empty string");
    for (const char *part = role; part;) {
        const char *slash = strchr(part, '/');
        if (!role_component(role, part, slash ? (size_t)(slash - part) : strlen(part), err_text)) return false;
        part = slash ? slash + 1 : NULL;
    }
    return true;
}

/* ---------------- frameworks ---------------- */

bool validate_framework_info(const Mesos__FrameworkInfo *info, struct buf *err_text)
{
    struct buf why = { 0 };
    if (!info->checkpoint) return buf_fail(err_text, "mesos-local takes only frameworks with checkpoints");
    if (info->n_roles) return buf_fail(err_text, "mesos-local gives a framework only one role");
    if (!validate_role(info->role, &why)) return nested(err_text, "'FrameworkInfo.role' is not a valid role: ", &why);
    if (info->id && info->id->value[0] && !validate_id(info->id->value, err_text)) return false;
    /* The limit is what fits in 64 bits as nanoseconds. NaN passes, as in Mesos. */
    double ns = info->has_failover_timeout ? info->failover_timeout * 1e9 : 0;
    if (ns > (double)INT64_MAX || ns < (double)INT64_MIN)
        return buf_fail(err_text, "The framework failover_timeout (%g) is invalid", info->failover_timeout);
    return true;
}

/* ---------------- calls ---------------- */

/* A uuid must have 16 bytes and a version of RFC 4122. */
static bool validate_uuid(const uint8_t *p, size_t n)
{
    if (n != 16) return false;
    unsigned version = p[6] >> 4;
    return version >= 1 && version <= 5;
}

static bool validate_subscribe(const Mesos__Scheduler__Call *call, struct buf *err_text)
{
    if (!call->subscribe) return buf_fail(err_text, "Expecting 'subscribe' to be present");
    const Mesos__FrameworkID *id = call->subscribe->framework_info->id;
    if (strcmp(id ? id->value : "", call->framework_id ? call->framework_id->value : "") != 0)
        return buf_fail(err_text, "'framework_id' differs from 'subscribe.framework_info.id'");
    return true;
}

bool validate_call(const Mesos__Scheduler__Call *call, struct buf *err_text)
{
    if (!call->has_type) return buf_fail(err_text, "Expecting 'type' to be present");
    if (call->type == MESOS__SCHEDULER__CALL__TYPE__SUBSCRIBE) return validate_subscribe(call, err_text);
    if (!call->framework_id) return buf_fail(err_text, "Expecting 'framework_id' to be present");
    switch (call->type) {
#define NEEDS(TYPE, field)                                                                                             \
    case MESOS__SCHEDULER__CALL__TYPE__##TYPE:                                                                         \
        return call->field ? true : buf_fail(err_text, "Expecting '" #field "' to be present")
        NEEDS(ACCEPT, accept);
        NEEDS(DECLINE, decline);
        NEEDS(ACCEPT_INVERSE_OFFERS, accept_inverse_offers);
        NEEDS(KILL, kill);
        NEEDS(RECONCILE, reconcile);
        NEEDS(MESSAGE, message);
#undef NEEDS
    case MESOS__SCHEDULER__CALL__TYPE__ACKNOWLEDGE:
        if (!call->acknowledge) return buf_fail(err_text, "Expecting 'acknowledge' to be present");
        if (!validate_uuid(call->acknowledge->uuid.data, call->acknowledge->uuid.len))
            return buf_fail(err_text, "Not a valid UUID");
        return true;
    default:
        return true;
    }
}

/* ---------------- resources ---------------- */

static bool validate_value(const Mesos__Resource *r, struct buf *err_text)
{
    switch (r->type) {
    case MESOS__VALUE__TYPE__SCALAR:
        if (!r->scalar || r->ranges || r->set) return buf_fail(err_text, "Invalid scalar resource");
        if (!isfinite(r->scalar->value) || fabs(r->scalar->value) > 1e15)
            return buf_fail(err_text, "Invalid scalar resource: value is not a number of use");
        if (r->scalar->value != 0 && res_milli(r->scalar->value) <= 0)
            return buf_fail(err_text, "Invalid scalar resource: value <= 0");
        return true;
    case MESOS__VALUE__TYPE__RANGES:
        if (r->scalar || !r->ranges || r->set) return buf_fail(err_text, "Invalid ranges resource");
        for (size_t i = 0; i < r->ranges->n_range; i++) {
            const Mesos__Value__Range *a = r->ranges->range[i];
            if (a->begin > a->end) return buf_fail(err_text, "Invalid ranges resource: begin > end");
            for (size_t j = i + 1; j < r->ranges->n_range; j++)
                if (a->begin <= r->ranges->range[j]->begin && r->ranges->range[j]->begin <= a->end)
                    return buf_fail(err_text, "Invalid ranges resource: overlapping ranges");
        }
        return true;
    default:
        return buf_fail(err_text, "Unsupported resource type");
    }
}

static bool validate_reservations(const Mesos__Resource *r, struct buf *err_text)
{
    for (size_t i = 0; i < r->n_reservations; i++) {
        const Mesos__Resource__ReservationInfo *v = r->reservations[i];
        if (!v->has_type)
            return buf_fail(err_text, "Invalid reservation: 'Resource.ReservationInfo.type' field must be set.");
        if (!v->role)
            return buf_fail(err_text, "Invalid reservation: 'Resource.ReservationInfo.role' field must be set.");
        if (!validate_role(v->role, err_text)) return false;
        if (strcmp(v->role, "*") == 0) return buf_fail(err_text, "Invalid reservation: role \"*\" cannot be reserved");
    }
    if (r->n_reservations) return true;
    if (!validate_role(r->role, err_text)) return false;
    if (!r->reservation) return true;
    if (r->reservation->has_type)
        return buf_fail(err_text,
                        "'Resource.ReservationInfo.type' must not be set for the 'Resource.reservation' field");
    if (r->reservation->role)
        return buf_fail(err_text,
                        "'Resource.ReservationInfo.role' must not be set for the 'Resource.reservation' field");
    if (strcmp(r->role, "*") == 0)
        return buf_fail(err_text, "Invalid reservation: role \"*\" cannot be dynamically reserved");
    return true;
}

static bool validate_resource(const Mesos__Resource *r, struct buf *err_text)
{
    if (!r->name[0]) return buf_fail(err_text, "Empty resource name");
    if (!validate_value(r, err_text)) return false;
    if (r->disk && strcmp(r->name, "disk") != 0)
        return buf_fail(err_text, "DiskInfo should not be set for %s resource", r->name);
    if (!validate_reservations(r, err_text)) return false;
    if (r->shared && strcmp(r->name, "disk") != 0) return buf_fail(err_text, "Resource %s cannot be shared", r->name);
    if (r->shared && (!r->disk || !r->disk->persistence))
        return buf_fail(err_text, "Only persistent volumes can be shared");
    return true;
}

bool validate_resource_list(Mesos__Resource *const *v, size_t n, struct buf *err_text)
{
    for (size_t i = 0; i < n; i++) {
        struct buf why = { 0 };
        if (validate_resource(v[i], &why)) continue;
        buf_adds(err_text, "Resource '");
        res_text_proto(v[i], err_text);
        return nested(err_text, "' is invalid: ", &why);
    }
    return true;
}

static bool validate_group_operation(const Mesos__Offer__Operation__LaunchGroup *g, struct buf *err_text)
{
    if (!g)
        return buf_fail(err_text,
                        "A LAUNCH_GROUP offer operation must have the Offer.Operation.launch_group field set.");
    for (size_t i = 0; i < g->task_group->n_tasks; i++) {
        const Mesos__TaskInfo *t = g->task_group->tasks[i];
        if (!validate_resource_list(t->resources, t->n_resources, err_text)) return false;
    }
    return validate_resource_list(g->executor->resources, g->executor->n_resources, err_text);
}

bool validate_operation(const Mesos__Offer__Operation *op, struct buf *err_text)
{
    if (op->type == MESOS__OFFER__OPERATION__TYPE__LAUNCH_GROUP)
        return validate_group_operation(op->launch_group, err_text);
    if (op->type != MESOS__OFFER__OPERATION__TYPE__LAUNCH) return true;
    if (!op->launch)
        return buf_fail(err_text, "A LAUNCH offer operation must have the Offer.Operation.launch field set.");
    for (size_t i = 0; i < op->launch->n_task_infos; i++) {
        const Mesos__TaskInfo *t = op->launch->task_infos[i];
        if (!validate_resource_list(t->resources, t->n_resources, err_text)) return false;
        if (t->executor && !validate_resource_list(t->executor->resources, t->executor->n_resources, err_text))
            return false;
    }
    return true;
}

/* Refuses fractions of GPUs and incomplete volumes. */
static bool validate_special(Mesos__Resource *const *v, size_t n, struct buf *err_text)
{
    int64_t gpus = 0;
    for (size_t i = 0; i < n; i++)
        if (strcmp(v[i]->name, "gpus") == 0 && v[i]->scalar) gpus += res_milli(v[i]->scalar->value);
    if (gpus % 1000)
        return buf_fail(err_text, "Invalid 'gpus' resource: The 'gpus' resource must be an unsigned integer");
    for (size_t i = 0; i < n; i++) {
        const Mesos__Resource__DiskInfo *d = v[i]->disk;
        if (!d || d->persistence) continue;
        if (d->volume) return buf_fail(err_text, "Invalid DiskInfo: Non-persistent volume not supported");
        if (!d->source) return buf_fail(err_text, "Invalid DiskInfo: DiskInfo is set but empty");
    }
    return true;
}

/* Resources without allocation_info get the role of the offer. */
static const char *allocation_role(const Mesos__Resource *r, const char *offered)
{
    return r->allocation_info && r->allocation_info->role ? r->allocation_info->role : offered;
}

static bool validate_single_role(Mesos__Resource *const *v, size_t n, const char *offered, struct buf *err_text)
{
    for (size_t i = 1; i < n; i++) {
        const char *first = allocation_role(v[0], offered), *role = allocation_role(v[i], offered);
        if (strcmp(first, role) != 0)
            return buf_fail(
                err_text,
                "The resources have multiple allocation roles ('%s' and '%s') but only one allocation role is "
                "allowed",
                role, first);
    }
    return true;
}

static bool validate_not_mixed(Mesos__Resource *const *v, size_t n, struct buf *err_text)
{
    for (size_t i = 0; i < n; i++)
        for (size_t j = 0; j < i; j++)
            if (strcmp(v[i]->name, v[j]->name) == 0 && !v[i]->revocable != !v[j]->revocable)
                return buf_fail(err_text, "Cannot use both revocable and non-revocable '%s' at the same time",
                                v[i]->name);
    return true;
}

static bool validate_set(Mesos__Resource *const *v, size_t n, const char *role, const char *who, const char *whose,
                         struct buf *err_text)
{
    struct buf why = { 0 };
    if (!validate_special(v, n, &why)) {
        buf_adds(err_text, who);
        return nested(err_text, " uses invalid resources: ", &why);
    }
    if (!validate_single_role(v, n, role, &why)) {
        buf_addf(err_text, "Invalid %s", whose);
        return nested(err_text, " resources: ", &why);
    }
    if (!validate_not_mixed(v, n, &why)) {
        buf_adds(err_text, who);
        return nested(err_text, " mixes revocable and non-revocable resources: ", &why);
    }
    return true;
}

/* ---------------- commands and containers ---------------- */

static bool validate_variable(const Mesos__Environment__Variable *v, struct buf *err_text)
{
    switch (v->type) {
    case MESOS__ENVIRONMENT__VARIABLE__TYPE__VALUE:
        if (!v->value)
            return buf_fail(err_text, "Environment variable '%s' of type 'VALUE' must have a value set", v->name);
        if (v->secret)
            return buf_fail(err_text, "Environment variable '%s' of type 'VALUE' must not have a secret set", v->name);
        return true;
    case MESOS__ENVIRONMENT__VARIABLE__TYPE__SECRET:
        if (!v->secret)
            return buf_fail(err_text, "Environment variable '%s' of type 'SECRET' must have a secret set", v->name);
        if (v->value)
            return buf_fail(err_text, "Environment variable '%s' of type 'SECRET' must not have a value set", v->name);
        return true;
    default:
        return buf_fail(err_text, "Environment variable of type 'UNKNOWN' is not allowed");
    }
}

static bool validate_command(const Mesos__CommandInfo *c, struct buf *err_text)
{
    for (size_t i = 0; c->environment && i < c->environment->n_variables; i++)
        if (!validate_variable(c->environment->variables[i], err_text)) return false;
    return true;
}

/* Some kinds of sources are not in our .proto file, so they arrive as unknown fields. They still count. */
static bool has_field(const ProtobufCMessage *m, uint32_t tag)
{
    for (unsigned i = 0; i < m->n_unknown_fields; i++)
        if (m->unknown_fields[i].tag == tag) return true;
    return false;
}

static bool validate_volume_source(const Mesos__Volume__Source *s, struct buf *err_text)
{
    switch (s->has_type ? s->type : MESOS__VOLUME__SOURCE__TYPE__UNKNOWN) {
    case MESOS__VOLUME__SOURCE__TYPE__DOCKER_VOLUME:
        return s->docker_volume || buf_fail(err_text, "'source.docker_volume' is not set for DOCKER_VOLUME volume");
    case MESOS__VOLUME__SOURCE__TYPE__HOST_PATH:
        return s->host_path || buf_fail(err_text, "'source.host_path' is not set for HOST_PATH volume");
    case MESOS__VOLUME__SOURCE__TYPE__SANDBOX_PATH:
        return s->sandbox_path || buf_fail(err_text, "'source.sandbox_path' is not set for SANDBOX_PATH volume");
    case MESOS__VOLUME__SOURCE__TYPE__SECRET:
        return s->secret || buf_fail(err_text, "'source.secret' is not set for SECRET volume");
    case MESOS__VOLUME__SOURCE__TYPE__CSI_VOLUME:
        return has_field(&s->base, 6) || buf_fail(err_text, "'source.csi_volume' is not set for CSI volume");
    default:
        return buf_fail(err_text, "'source.type' is unknown");
    }
}

static bool validate_container(const Mesos__ContainerInfo *c, struct buf *err_text)
{
    for (size_t i = 0; i < c->n_volumes; i++) {
        const Mesos__Volume *v = c->volumes[i];
        struct buf why = { 0 };
        if (!!v->host_path + !!v->image + !!v->source != 1)
            return buf_fail(err_text,
                            "Invalid volume: Only one of them should be set: 'host_path', 'image' and 'source'");
        if (v->source && !validate_volume_source(v->source, &why)) return nested(err_text, "Invalid volume: ", &why);
    }
    if (c->type != MESOS__CONTAINER_INFO__TYPE__DOCKER) return true;
    if (!c->docker) return buf_fail(err_text, "DockerInfo 'docker' is not set for DOCKER typed ContainerInfo");
    for (size_t i = 0; i < c->docker->n_parameters; i++)
        if (strcmp(c->docker->parameters[i]->key, "name") == 0)
            return buf_fail(err_text, "Parameter in DockerInfo must not be 'name'");
    return true;
}

/* ---------------- executors ---------------- */

void executor_identity(const Mesos__ExecutorInfo *e, const char *framework_id, struct buf *out)
{
    Mesos__FrameworkID id = MESOS__FRAMEWORK_ID__INIT;
    Mesos__ExecutorInfo filled = *e;
    id.value = (char *)framework_id;
    if (!filled.framework_id) filled.framework_id = &id;
    proto_pack(&filled, out);
}

static bool validate_executor_info(const Mesos__ExecutorInfo *e, struct buf *err_text)
{
    struct buf why = { 0 };
    if (e->has_type && e->type == MESOS__EXECUTOR_INFO__TYPE__DEFAULT && e->command)
        return buf_fail(err_text, "'ExecutorInfo.command' must not be set for 'DEFAULT' executor");
    if (e->has_type && e->type == MESOS__EXECUTOR_INFO__TYPE__CUSTOM && !e->command)
        return buf_fail(err_text, "'ExecutorInfo.command' must be set for 'CUSTOM' executor");
    if (!validate_id(e->executor_id->value, err_text)) return false;
    if (e->shutdown_grace_period && e->shutdown_grace_period->nanoseconds < 0)
        return buf_fail(err_text, "ExecutorInfo's 'shutdown_grace_period' must be non-negative");
    if (e->command && !validate_command(e->command, &why))
        return nested(err_text, "Executor's `CommandInfo` is invalid: ", &why);
    if (e->container && !validate_container(e->container, &why))
        return nested(err_text, "Executor's `ContainerInfo` is invalid: ", &why);
    return true;
}

static bool validate_compatible(const struct launch_context *c, const Mesos__ExecutorInfo *e, struct buf *err_text)
{
    struct str running = c->executor(e->executor_id->value, c->arg);
    if (!running.p) return true;
    struct buf mine = { 0 };
    executor_identity(e, c->framework_id, &mine);
    bool same = str_eq(running, buf_view(&mine));
    buf_release(&mine);
    return same ||
           buf_fail(err_text, "ExecutorInfo is not compatible with existing ExecutorInfo with same ExecutorID.\n");
}

bool validate_executor(const struct launch_context *c, const Mesos__ExecutorInfo *e, struct buf *err_text)
{
    if (!validate_executor_info(e, err_text)) return false;
    if (e->framework_id && strcmp(e->framework_id->value, c->framework_id) != 0)
        return buf_fail(err_text, "ExecutorInfo has an invalid FrameworkID (Actual: %s vs Expected: %s)",
                        e->framework_id->value, c->framework_id);
    if (!validate_set(e->resources, e->n_resources, c->role, "Executor", "executor", err_text)) return false;
    return validate_compatible(c, e, err_text);
}

static bool validate_custom_executor(const struct launch_context *c, const Mesos__ExecutorInfo *e, struct buf *err_text)
{
    if (!validate_executor(c, e, err_text)) return false;
    if (e->has_type && e->type != MESOS__EXECUTOR_INFO__TYPE__CUSTOM)
        return buf_fail(err_text, "'ExecutorInfo.type' must be 'CUSTOM'");
    if (!e->command) return buf_fail(err_text, "'ExecutorInfo.command' must be set");
    return true;
}

/* ---------------- tasks ---------------- */

static bool validate_task_id(const struct launch_context *c, const Mesos__TaskInfo *t, struct buf *err_text)
{
    const char *id = t->task_id->value;
    if (!validate_id(id, err_text)) return false;
    enum task_known known = c->known(id, c->arg);
    if (known == TASK_KNOWN) return buf_fail(err_text, "Task has duplicate ID: %s", id);
    if (known == TASK_KNOWN_UNREACHABLE) return buf_fail(err_text, "Task reuses the ID of an unreachable task: %s", id);
    if (strcmp(t->slave_id->value, c->agent_id) != 0)
        return buf_fail(err_text, "Task uses invalid agent %s while agent %s is expected", t->slave_id->value,
                        c->agent_id);
    return true;
}

bool validate_task_info(const struct launch_context *c, const Mesos__TaskInfo *t, struct buf *err_text)
{
    struct buf why = { 0 };
    if (!validate_task_id(c, t, err_text)) return false;
    if (t->kill_policy && t->kill_policy->grace_period && t->kill_policy->grace_period->nanoseconds < 0)
        return buf_fail(err_text, "Task's 'kill_policy.grace_period' must be non-negative");
    if (t->max_completion_time && t->max_completion_time->nanoseconds < 0)
        return buf_fail(err_text, "Task's `max_completion_time` must be non-negative");
    if (!t->n_resources) return buf_fail(err_text, "Task uses no resources");
    if (!validate_set(t->resources, t->n_resources, c->role, "Task", "task", err_text)) return false;
    if (t->command && !validate_command(t->command, &why))
        return nested(err_text, "Task's `CommandInfo` is invalid: ", &why);
    if (t->container && !validate_container(t->container, &why))
        return nested(err_text, "Task's `ContainerInfo` is invalid: ", &why);
    return validate_limits(c, t, err_text);
}

/* The task and its executor must not name the same port twice, nor mix revocable and other resources of one name. */
static bool validate_together(const struct launch_context *c, const Mesos__TaskInfo *t, struct buf *err_text)
{
    const Mesos__ExecutorInfo *e = t->executor;
    struct res task = { 0 }, executor = { 0 };
    res_add_proto(c->table, &task, t->resources, t->n_resources);
    res_add_proto(c->table, &executor, e->resources, e->n_resources);
    bool ok = !res_overlap(&task, &executor);
    if (!ok) {
        buf_adds(err_text, "There are overlapping resources in the task resources ");
        res_text(&task, c->role, err_text);
        buf_adds(err_text, " and executor resources ");
        res_text(&executor, c->role, err_text);
    }
    for (size_t i = 0; ok && i < t->n_resources; i++)
        for (size_t j = 0; ok && j < e->n_resources; j++)
            if (strcmp(t->resources[i]->name, e->resources[j]->name) == 0 &&
                !t->resources[i]->revocable != !e->resources[j]->revocable)
                ok = buf_fail(
                    err_text,
                    "Task and its executor mix revocable and non-revocable resources: Cannot use both revocable "
                    "and non-revocable '%s' at the same time",
                    t->resources[i]->name);
    res_release(&task);
    res_release(&executor);
    return ok;
}

/* The offers must contain all that the launch takes, allocated to the same role. */
static bool validate_fits(const struct launch_context *c, const Mesos__TaskInfo *t, bool new_executor,
                          struct res *ret_total, struct buf *err_text)
{
    const char *role = allocation_role(t->resources[0], c->role);
    struct res total = { 0 };
    res_add_proto(c->table, &total, t->resources, t->n_resources);
    bool ok = strcmp(role, c->role) == 0;
    if (new_executor && t->executor->n_resources) {
        res_add_proto(c->table, &total, t->executor->resources, t->executor->n_resources);
        ok = ok && strcmp(allocation_role(t->executor->resources[0], c->role), role) == 0;
    }
    if (ok && res_contains(c->available, &total)) {
        *ret_total = total;
        return true;
    }
    buf_adds(err_text, "Total resources ");
    res_text(&total, role, err_text);
    buf_adds(err_text, " required by task and its executor is more than available ");
    res_text(c->available, c->role, err_text);
    res_release(&total);
    return false;
}

bool validate_launch(const struct launch_context *c, const Mesos__TaskInfo *t, struct res *ret_total,
                     struct buf *err_text)
{
    if (!validate_task_info(c, t, err_text)) return false;
    if (!task_info_shares_cgroups(t))
        return buf_fail(err_text, "Only tasks in a task group may have 'share_cgroups' set to 'false'");
    if (!t->executor == !t->command)
        return buf_fail(err_text,
                        "Task should have at least one (but not both) of CommandInfo or ExecutorInfo present");
    if (t->executor && !validate_custom_executor(c, t->executor, err_text)) return false;
    if (t->executor && !validate_together(c, t, err_text)) return false;
    bool new_executor = t->executor && !c->executor(t->executor->executor_id->value, c->arg).p;
    return validate_fits(c, t, new_executor, ret_total, err_text);
}
