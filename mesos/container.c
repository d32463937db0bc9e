#include "mesos/container.h"

#include "mesos/image_labels.h"
#include "mesos/proto.h"

#include "core/launch/registry.h"
#include "core/launch/sandbox.h"
#include "core/launch/shared_storage.h"
#include "core/thrift/task_data.h"

#include <assert.h>

static_assert((int)API_MODE_RW == (int)MESOS__VOLUME__MODE__RW, "Aurora's modes are Mesos's");
static_assert((int)API_MODE_RO == (int)MESOS__VOLUME__MODE__RO, "Aurora's modes are Mesos's");

static Mesos__Volume *volume(const struct api_volume *from, struct arena *a)
{
    Mesos__Volume *v = proto_new(&mesos__volume__descriptor, a);
    v->container_path = proto_str(from->container_path, a);
    v->host_path = proto_str(from->host_path, a);
    v->mode = from->has_mode ? (Mesos__Volume__Mode)from->mode : MESOS__VOLUME__MODE__RO;
    return v;
}

static Mesos__Image *docker_image(struct str name, struct arena *a)
{
    Mesos__Image *m = proto_new(&mesos__image__descriptor, a);
    m->type = MESOS__IMAGE__TYPE__DOCKER;
    m->docker = proto_new(&mesos__image__docker__descriptor, a);
    m->docker->name = proto_str(name, a);
    return m;
}

static Mesos__Image *image(const struct api_image *from, struct arena *a)
{
    if (from->docker)
        return docker_image(arena_strf(a, "%.*s:%.*s", STR_ARG(from->docker->name), STR_ARG(from->docker->tag)), a);

    Mesos__Image *m = proto_new(&mesos__image__descriptor, a);
    m->type = MESOS__IMAGE__TYPE__APPC;
    m->appc = proto_new(&mesos__image__appc__descriptor, a);
    m->appc->name = proto_str(from->appc->name, a);
    m->appc->id = proto_str(from->appc->image_id, a);
    return m;
}

/* Sets the volumes of the executor (x may be NULL) and of the task, and leaves room for one more. */
static void set_volumes(Mesos__ContainerInfo *m, const struct executor *x, const struct api_mesos_container *c,
                        struct arena *a)
{
    size_t own = x ? x->n_volumes : 0;
    m->volumes = ARENA_ARRAY(a, Mesos__Volume *, own + (c ? c->n_volumes : 0) + 1);
    for (size_t i = 0; i < own; i++) m->volumes[m->n_volumes++] = x->volumes[i];
    for (uint32_t i = 0; c && i < c->n_volumes; i++) m->volumes[m->n_volumes++] = volume(&c->volumes[i], a);
}

static Mesos__ContainerInfo *container_new(Mesos__ContainerInfo__Type type, struct arena *a)
{
    Mesos__ContainerInfo *m = proto_new(&mesos__container_info__descriptor, a);
    m->type = type;
    return m;
}

/* The list doubles whenever its length is a power of two. */
void container_add_parameter(Mesos__ContainerInfo *docker, struct str key, struct str value, struct arena *a)
{
    Mesos__ContainerInfo__DockerInfo *d = docker->docker;
    if ((d->n_parameters & (d->n_parameters - 1)) == 0) {
        Mesos__Parameter **more = ARENA_ARRAY(a, Mesos__Parameter *, 2 * d->n_parameters + 1);
        for (size_t i = 0; i < d->n_parameters; i++) more[i] = d->parameters[i];
        d->parameters = more;
    }

    Mesos__Parameter *p = d->parameters[d->n_parameters++] = proto_new(&mesos__parameter__descriptor, a);
    p->key = proto_str(key, a);
    p->value = proto_str(value, a);
}

static Mesos__ContainerInfo *docker(const struct api_docker_container *c, const struct executor *x, struct arena *a)
{
    Mesos__ContainerInfo *m = container_new(MESOS__CONTAINER_INFO__TYPE__DOCKER, a);
    m->docker = proto_new(&mesos__container_info__docker_info__descriptor, a);
    m->docker->image = proto_str(c->image, a);
    for (uint32_t i = 0; i < c->n_parameters; i++)
        container_add_parameter(m, c->parameters[i].name, c->parameters[i].value, a);
    set_volumes(m, x, NULL, a);
    return m;
}

static bool has_image(const struct api_container *c)
{
    return c->mesos && c->mesos->image;
}

Mesos__ContainerInfo *container_for_executor(const struct api_container *c, const struct executor *x, struct arena *a)
{
    if (!c) return NULL;
    if (c->docker) return docker(c->docker, x, a);
    if (!has_image(c)) return NULL;
    Mesos__ContainerInfo *m = container_new(MESOS__CONTAINER_INFO__TYPE__MESOS, a);
    set_volumes(m, x, c->mesos, a);
    Mesos__Volume *taskfs = proto_new(&mesos__volume__descriptor, a);
    taskfs->container_path = proto_str(STR("taskfs"), a);
    taskfs->mode = MESOS__VOLUME__MODE__RO;
    taskfs->image = image(c->mesos->image, a);
    m->volumes[m->n_volumes++] = taskfs;
    m->mesos = proto_new(&mesos__container_info__mesos_info__descriptor, a); /* empty, as Aurora sends it */
    return m;
}

Mesos__ContainerInfo *container_for_command(const struct api_container *c, struct arena *a)
{
    if (!c) return NULL;
    if (c->docker) return docker(c->docker, NULL, a);
    if (!c->mesos || (!c->mesos->image && c->mesos->n_volumes == 0)) return NULL;
    Mesos__ContainerInfo *m = container_new(MESOS__CONTAINER_INFO__TYPE__MESOS, a);
    set_volumes(m, NULL, c->mesos, a);
    m->mesos = proto_new(&mesos__container_info__mesos_info__descriptor, a);
    if (c->mesos->image) m->mesos->image = image(c->mesos->image, a);
    return m;
}

Mesos__ContainerInfo *container_with_image(struct str name, struct arena *a)
{
    Mesos__ContainerInfo *m = container_new(MESOS__CONTAINER_INFO__TYPE__MESOS, a);
    m->mesos = proto_new(&mesos__container_info__mesos_info__descriptor, a);
    if (name.p) m->mesos->image = docker_image(name, a);
    return m;
}

Mesos__ContainerInfo *container_of_task(Mesos__TaskInfo *info, struct arena *a)
{
    if (!info->container) info->container = container_with_image((struct str){ 0 }, a);
    return info->container;
}

void container_pull_always(Mesos__ContainerInfo *m)
{
    if (m->docker) {
        m->docker->has_force_pull_image = m->docker->force_pull_image = true;
    } else if (m->mesos->image) {
        m->mesos->image->has_cached = true;
        m->mesos->image->cached = false;
    }
}

/* ---------------- mounts ---------------- */

static void make_room_for_volumes(Mesos__ContainerInfo *m, size_t n, struct arena *a)
{
    Mesos__Volume **more = ARENA_ARRAY(a, Mesos__Volume *, m->n_volumes + n);
    for (size_t i = 0; i < m->n_volumes; i++) more[i] = m->volumes[i];
    m->volumes = more;
}

static Mesos__Volume *sandbox_volume(Mesos__Volume__Source__SandboxPath__Type sandbox, struct str path,
                                     struct str container_path, struct arena *a)
{
    Mesos__Volume *v = volume(&(struct api_volume){ .container_path = container_path }, a);
    v->source = proto_new(&mesos__volume__source__descriptor, a);
    v->source->has_type = true;
    v->source->type = MESOS__VOLUME__SOURCE__TYPE__SANDBOX_PATH;
    v->source->sandbox_path = proto_new(&mesos__volume__source__sandbox_path__descriptor, a);
    v->source->sandbox_path->has_type = true;
    v->source->sandbox_path->type = sandbox;
    v->source->sandbox_path->path = proto_str(path, a);
    return v;
}

/* The Mesos containerizer prepares mounts before it fetches, and takes a missing source for a directory. Mounting an
 * existing file at the source makes it create a file there. The fetcher replaces that before anything is mounted. */
static void mount_file(Mesos__ContainerInfo *m, struct str source, struct str target, struct arena *a)
{
    if (m->docker) {
        m->volumes[m->n_volumes++] = volume(&(struct api_volume){ .container_path = target, .host_path = source }, a);
        return;
    }
    m->volumes[m->n_volumes++] =
        sandbox_volume(MESOS__VOLUME__SOURCE__SANDBOX_PATH__TYPE__PARENT, STR("stdout"), source, a);
    m->volumes[m->n_volumes++] = sandbox_volume(MESOS__VOLUME__SOURCE__SANDBOX_PATH__TYPE__SELF, source, target, a);
}

/* Mesos mounts a persistent volume only in the sandbox, which for a task group is that of the executor. */
static Mesos__Volume *data_volume(const struct launch_plan *plan, struct str source, struct str target, struct arena *a)
{
    Mesos__Volume *v;
    if (plan->kind == LAUNCH_GROUP)
        v = sandbox_volume(MESOS__VOLUME__SOURCE__SANDBOX_PATH__TYPE__PARENT, source, target, a);
    else
        v = volume(&(struct api_volume){ .container_path = target, .host_path = source }, a);
    v->mode = MESOS__VOLUME__MODE__RW;
    return v;
}

void container_add_mounts(Mesos__ContainerInfo *m, const struct launch_plan *plan, struct arena *a)
{
    const struct api_command_task *c = launch_command(plan);
    make_room_for_volumes(m, c->n_volumes + (size_t)2 * c->n_files + plan->n_data_mounts + 2, a);
    for (uint32_t i = 0; i < c->n_volumes; i++) m->volumes[m->n_volumes++] = volume(&c->volumes[i], a);
    for (uint32_t i = 0; i < c->n_files; i++)
        if (c->files[i].mount.p) mount_file(m, sandbox_mount_source(i, a), c->files[i].mount, a);

    /* Docker shows the container its whole sandbox, so the login is covered there. */
    if (plan->registry_secret.p) mount_file(m, STR("/dev/null"), STR(REGISTRY_LOGIN_FILE), a);

    if (plan->has_data && plan->data_mount.p)
        m->volumes[m->n_volumes++] = data_volume(plan, STR(DATA_DIRECTORY), plan->data_mount, a);
    for (uint32_t i = 0; i < plan->n_data_mounts; i++) {
        struct str source = arena_strf(a, DATA_DIRECTORY "/%.*s", STR_ARG(plan->data_mounts[i].name));
        m->volumes[m->n_volumes++] = data_volume(plan, source, plan->data_mounts[i].path, a);
    }
    for (uint32_t i = 0; m->docker && i < plan->n_scratch; i++)
        container_add_parameter(m, STR("mount"), arena_strf(a, SCRATCH_MOUNT "%.*s", STR_ARG(plan->scratch[i])), a);
    if (launch_needs_volume_group(plan)) container_add_parameter(m, STR("group-add"), STR(VOLUME_GROUP_ID), a);
}

void container_add_storage(Mesos__ContainerInfo *m, const struct launch_plan *plan, struct str flag, struct arena *a)
{
    make_room_for_volumes(m, storage_count(plan), a);
    for (uint32_t i = 0; i < storage_count(plan); i++) {
        struct storage_mount mount = storage_mount_at(plan, i);
        struct str source = storage_source(storage_site_of(flag), plan->task->job, mount.name, a);

        /* For a volume, Docker would create a source that has been unmounted since the check. */
        if (m->docker) {
            struct str value = arena_strf(a, "type=bind,source=%s,target=%.*s%s", source.p, STR_ARG(mount.path),
                                          mount.is_read_only ? ",readonly" : "");
            container_add_parameter(m, STR("mount"), value, a);
            continue;
        }

        Mesos__Volume *v = volume(&(struct api_volume){ .container_path = mount.path, .host_path = source }, a);
        if (!mount.is_read_only) v->mode = MESOS__VOLUME__MODE__RW;
        m->volumes[m->n_volumes++] = v;
    }
}

void container_share_directory(Mesos__ContainerInfo *m, struct arena *a)
{
    if (!m || !m->mesos->image) return;
    Mesos__Volume *v = sandbox_volume(MESOS__VOLUME__SOURCE__SANDBOX_PATH__TYPE__PARENT, STR(GROUP_DIRECTORY),
                                      STR(GROUP_DIRECTORY), a);
    v->mode = MESOS__VOLUME__MODE__RW;
    make_room_for_volumes(m, 1, a);
    m->volumes[m->n_volumes++] = v;
}

void container_mount_text(Mesos__ContainerInfo *m, struct str path, struct str text, struct arena *a)
{
    assert(m->type == MESOS__CONTAINER_INFO__TYPE__MESOS);
    Mesos__Secret *content = proto_new(&mesos__secret__descriptor, a);
    content->has_type = true;
    content->type = MESOS__SECRET__TYPE__VALUE;
    content->value = proto_new(&mesos__secret__value__descriptor, a);
    content->value->data = (ProtobufCBinaryData){ text.n, (uint8_t *)proto_str(text, a) };

    Mesos__Volume *v = volume(&(struct api_volume){ .container_path = path }, a);
    v->source = proto_new(&mesos__volume__source__descriptor, a);
    v->source->has_type = true;
    v->source->type = MESOS__VOLUME__SOURCE__TYPE__SECRET;
    v->source->secret = content;
    make_room_for_volumes(m, 1, a);
    m->volumes[m->n_volumes++] = v;
}

/* ---------------- mapped ports ---------------- */

static Mesos__NetworkInfo *cni_network_new(const struct task *t, const struct api_command_task *c, struct arena *a)
{
    Mesos__NetworkInfo *net = proto_new(&mesos__network_info__descriptor, a);
    net->port_mappings = ARENA_ARRAY(a, Mesos__NetworkInfo__PortMapping *, t->n_ports);
    for (const struct assigned_port *p = t->ports; p < t->ports + t->n_ports; p++) {
        const struct api_port_details *details = command_task_port_details(c, p->name);
        Mesos__NetworkInfo__PortMapping *mapping = proto_new(&mesos__network_info__port_mapping__descriptor, a);
        mapping->host_port = (uint32_t)p->port;
        mapping->container_port = (uint32_t)command_task_listen_port(c, p->name, p->port);
        mapping->protocol = proto_str(details && details->protocol.p ? details->protocol : STR("tcp"), a);
        net->port_mappings[net->n_port_mappings++] = mapping;
    }
    return net;
}

static void use_bridge(Mesos__ContainerInfo__DockerInfo *d, const Mesos__NetworkInfo *net, struct arena *a)
{
    d->has_network = true;
    d->network = MESOS__CONTAINER_INFO__DOCKER_INFO__NETWORK__BRIDGE;
    d->port_mappings = ARENA_ARRAY(a, Mesos__ContainerInfo__DockerInfo__PortMapping *, net->n_port_mappings);
    for (size_t i = 0; i < net->n_port_mappings; i++) {
        Mesos__ContainerInfo__DockerInfo__PortMapping *mapping =
            proto_new(&mesos__container_info__docker_info__port_mapping__descriptor, a);
        mapping->host_port = net->port_mappings[i]->host_port;
        mapping->container_port = net->port_mappings[i]->container_port;
        mapping->protocol = net->port_mappings[i]->protocol;
        d->port_mappings[d->n_port_mappings++] = mapping;
    }
}

void container_map_ports(Mesos__ContainerInfo *m, const struct task *t, const struct api_command_task *c,
                         struct str cni_network, struct arena *a)
{
    Mesos__NetworkInfo *net = cni_network_new(t, c, a);
    if (m->docker) {
        use_bridge(m->docker, net, a);
        return;
    }
    net->name = proto_str(cni_network, a);
    m->network_infos = ARENA_ARRAY(a, Mesos__NetworkInfo *, 1);
    m->network_infos[m->n_network_infos++] = net;
}
