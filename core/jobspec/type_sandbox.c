/* Field types for the files that a task sees: fetch, image, volumes and Docker parameters. */
#include "core/jobspec/field.h"

#include <ctype.h>
#include <stdlib.h>

/* A non-empty string: the field `name` of n, or with NULL n itself. Anything else is an error, and yields "". */
static struct str required_string(struct draft *d, const struct field *f, const struct node *n, const char *name)
{
    const struct node *value = name ? node_member(n, name) : n;
    if (value && value->string.n) return value->string;
    report_mismatch(d, f, n, f->type->expected);
    return STR("");
}

/* ---- fetch ---- */

/* Mesos's fetcher recognizes an archive by the end of its file name. */
static bool is_archive(struct str name)
{
    static const char *const endings[] = { ".tar", ".tgz", ".gz", ".tbz2", ".tar.bz2", ".txz", ".tar.xz", ".zip" };
    for (size_t i = 0; i < sizeof(endings) / sizeof(*endings); i++) {
        size_t n = strlen(endings[i]);
        if (name.n > n && memcmp(name.p + name.n - n, endings[i], n) == 0) return true;
    }
    return false;
}

/* What a plain URL stands for. Only archives get `extract`, so that the configs of jobs that fetch other files equal
 * those of earlier releases. The fetcher would keep a query string in the file name, and then not see the archive. */
static struct api_mesos_fetcher_uri uri_with_defaults(struct str url, struct arena *a)
{
    struct api_mesos_fetcher_uri uri = { .value = url };
    if (!url.n) return uri;

    struct str query = url, path = str_cut(&query, '?'), name = path;
    while (path.n) name = str_cut(&path, '/');
    if (query.n && is_archive(name)) uri.output_file = arena_str(a, name);
    uri.has_extract = uri.extract = is_archive(name) || is_archive(url);
    return uri;
}

static void read_fetch_switch(struct draft *d, const struct node *n, bool *has, bool *value)
{
    if (!n) return;
    struct field f = { .name = arena_textf(d->arena, "fetch.%s", n->name.p) };
    struct scalar parsed;
    *has = field_parse(d, &f, &field_type_boolean, n, &parsed);
    *value = parsed.number != 0;
}

static void read_checksum(struct draft *d, const struct field *f, const struct node *item, struct str url)
{
    struct str digits = arena_str(d->arena, str_trim(required_string(d, f, item, "sha256")));
    for (uint32_t i = 0; i < digits.n; i++) ((char *)digits.p)[i] = (char)tolower((unsigned char)digits.p[i]);
    *DRAFT_APPEND(d, d->command, checksums) = (struct api_fetch_checksum){ url, digits };
}

static int compare_checksums(const void *a, const void *b)
{
    return thrift_compare(&api_fetch_checksum_desc, a, b);
}

static struct str checksum_of(const struct api_command_task *command, struct str url)
{
    for (uint32_t i = 0; i < command->n_checksums; i++)
        if (str_eq(command->checksums[i].url, url)) return command->checksums[i].sha256;
    return (struct str){ 0 };
}

static void read_fetch(struct draft *d, const struct field *f, const struct node *n)
{
    static const char *const known[] = { "url", "extract", "cache", "file", "sha256", NULL };
    for (const struct node *item = first_item(n); item; item = next_item(n, item)) {
        bool is_object = item->kind == NODE_OBJECT;
        if (is_object) report_unknown_fields(d, f, item, known);

        struct api_mesos_fetcher_uri *uri = DRAFT_APPEND(d, d->task, mesos_fetcher_uris);
        *uri = uri_with_defaults(required_string(d, f, item, is_object ? "url" : NULL), d->arena);
        if (given_field(item, "file")) {
            uri->output_file = required_string(d, f, item, "file");
            uri->has_extract = uri->extract = is_archive(uri->output_file);
        }
        read_fetch_switch(d, given_field(item, "extract"), &uri->has_extract, &uri->extract);
        read_fetch_switch(d, given_field(item, "cache"), &uri->has_cache, &uri->cache);
        if (!uri->extract && !given_field(item, "file")) uri->output_file = (struct str){ 0 };
        if (given_field(item, "sha256")) read_checksum(d, f, item, uri->value);
    }
    /* The URIs are a set, so their order must not matter. */
    struct api_command_task *c = d->command;
    if (c->n_checksums) qsort(c->checksums, c->n_checksums, sizeof(*c->checksums), compare_checksums);
}

static void write_fetch(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    buf_addc(out, '[');
    for (uint32_t i = 0; i < d->task->n_mesos_fetcher_uris; i++) {
        const struct api_mesos_fetcher_uri *uri = &d->task->mesos_fetcher_uris[i];
        struct api_mesos_fetcher_uri plain = uri_with_defaults(uri->value, d->arena);
        struct str sha256 = checksum_of(d->command, uri->value);
        json_add_separator(out);
        if (!sha256.p && uri->extract == plain.extract && !uri->cache && str_eq(uri->output_file, plain.output_file)) {
            text_json_string(out, uri->value, false);
            continue;
        }

        buf_addc(out, '{');
        json_add_string_field(out, "url", uri->value);
        if (uri->output_file.p) json_add_string_field(out, "file", uri->output_file);
        if (sha256.p) json_add_string_field(out, "sha256", sha256);
        buf_addf(out, ",\"extract\":%s%s}", uri->extract ? "true" : "false", uri->cache ? ",\"cache\":true" : "");
    }
    buf_addc(out, ']');
}

const struct field_type field_type_fetch = { "a list of URLs, or of objects with \"url\"", .from_json = read_fetch,
                                             .to_json = write_fetch };

/* ---- image ---- */

static struct api_mesos_container *ensure_mesos_container(struct draft *d)
{
    struct api_task_config *task = d->task;
    if (!task->container) task->container = ARENA_NEW(d->arena, struct api_container);
    if (!task->container->mesos) task->container->mesos = ARENA_NEW(d->arena, struct api_mesos_container);
    return task->container->mesos;
}

static void read_image(struct draft *d, const struct field *f, const struct node *n)
{
    static const char *const known[] = { "appc", "id", NULL };
    struct api_image *image = ensure_mesos_container(d)->image = ARENA_NEW(d->arena, struct api_image);
    if (n->kind == NODE_OBJECT) {
        report_unknown_fields(d, f, n, known);
        image->appc = ARENA_NEW(d->arena, struct api_appc_image);
        image->appc->name = required_string(d, f, n, "appc");
        image->appc->image_id = required_string(d, f, n, "id");
        return;
    }

    /* A colon before a slash belongs to the port of a registry. */
    struct str name = required_string(d, f, n, NULL), tag = STR("latest");
    const char *colon = strrchr(name.p, ':');
    if (colon && !strchr(colon, '/')) {
        tag = str_c(colon + 1);
        name.n = (uint32_t)(colon - name.p);
    }
    if (!name.n || !tag.n || strchr(name.p, ' ') || strstr(name.p, "://")) report_mismatch(d, f, n, f->type->expected);
    image->docker = ARENA_NEW(d->arena, struct api_docker_image);
    *image->docker = (struct api_docker_image){ arena_str(d->arena, name), tag };
}

static void write_image(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    const struct api_container *container = d->task->container;
    const struct api_image *image = container && container->mesos ? container->mesos->image : NULL;
    if (image && image->docker) {
        struct str text = arena_strf(d->arena, "%.*s:%.*s", STR_ARG(image->docker->name), STR_ARG(image->docker->tag));
        text_json_string(out, text, false);
    } else if (image && image->appc) {
        buf_addc(out, '{');
        json_add_string_field(out, "appc", image->appc->name);
        json_add_string_field(out, "id", image->appc->image_id);
        buf_addc(out, '}');
    }
}

const struct field_type field_type_image = { "an image such as \"nginx:1.27\", or an object with \"appc\" and \"id\"",
                                             .from_json = read_image, .to_json = write_image };

/* ---- volumes ---- */

/* Docker would create a volume of this name. Mesos takes it for a path in the sandbox, which is right only for what the
 * job puts there. */
static void warn_of_named_volume(struct draft *d, const struct node *job, const struct node *item, struct str name)
{
    if (!name.n || strchr(name.p, '/') || given_field(job, "fetch")) return;
    if (given_field(job, "data") && str_eq(name, STR("data"))) return;
    for (uint32_t i = 0; i < d->command->n_files; i++) {
        struct str path = d->command->files[i].path;
        if (str_eq(str_cut(&path, '/'), name)) return;
    }
    report_warning(d->report, item,
                   "%s in \"volumes\" is a path in the sandbox, not a named volume, and keeps no data; \"data\" is a "
                   "volume that the scheduler creates",
                   report_quote(d->report, name));
}

static void read_volumes(struct draft *d, const struct field *f, const struct node *n)
{
    static const char *const known[] = { "host", "container", "mode", NULL };
    for (const struct node *item = first_item(n); item; item = next_item(n, item)) {
        struct api_mesos_container *mesos = given_field(n->parent, "docker") ? NULL : ensure_mesos_container(d);
        struct api_volume *volume = mesos ? DRAFT_APPEND(d, mesos, volumes) : DRAFT_APPEND(d, d->command, volumes);
        struct str mode = STR("");
        if (item->kind == NODE_OBJECT) {
            report_unknown_fields(d, f, item, known);
            volume->host_path = required_string(d, f, item, "host");
            volume->container_path = required_string(d, f, item, "container");
            if (given_field(item, "mode")) mode = required_string(d, f, item, "mode");
        } else {
            struct str rest = required_string(d, f, item, NULL);
            volume->host_path = arena_str(d->arena, str_cut(&rest, ':'));
            volume->container_path = arena_str(d->arena, str_cut(&rest, ':'));
            mode = rest;
        }

        bool read_only = strcasecmp(mode.p, "ro") == 0;
        if (mode.n && !read_only && strcasecmp(mode.p, "rw") != 0)
            report_error(d->report, item, "the mode of a volume must be \"rw\" or \"ro\" (got %s)",
                         report_quote(d->report, mode));
        /* "/data:ro" would otherwise be mounted writable, at "ro". */
        bool has_paths = volume->host_path.n && volume->container_path.n &&
                         (mode.n || strcasecmp(volume->container_path.p, "ro") != 0);
        if (!has_paths) report_mismatch(d, f, item, f->type->expected);
        if (mesos) warn_of_named_volume(d, n->parent, item, volume->host_path);
        THRIFT_SET(volume, mode, read_only ? API_MODE_RO : API_MODE_RW);
    }
}

static void write_volumes(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    const struct api_mesos_container *container = d->task->container ? d->task->container->mesos : NULL;
    buf_addc(out, '[');
    for (uint32_t i = 0; i < (container ? container->n_volumes : d->command->n_volumes); i++) {
        const struct api_volume *volume = container ? &container->volumes[i] : &d->command->volumes[i];
        json_begin_object_element(out);
        json_add_string_field(out, "host", volume->host_path);
        json_add_string_field(out, "container", volume->container_path);
        json_add_string_field(out, "mode", volume->mode == API_MODE_RW ? STR("rw") : STR("ro"));
        buf_addc(out, '}');
    }
    buf_addc(out, ']');
}

const struct field_type field_type_volumes = {
    "a list of \"host:container[:ro|rw]\", or of objects with \"host\", \"container\" and \"mode\"",
    .from_json = read_volumes,
    .to_json = write_volumes,
};

/* ---- docker.parameters: a list, since Docker's options can be repeated and their order matters ---- */

static void read_parameters(struct draft *d, const struct field *f, const struct node *n)
{
    for (const struct node *item = first_item(n); item; item = next_item(n, item)) {
        struct str value = required_string(d, f, item, NULL);
        if (!strchr(value.p, '=') || value.p[0] == '=') report_mismatch(d, f, item, f->type->expected);
        strip_prefix(&value, "--");
        struct str name = arena_str(d->arena, str_cut(&value, '='));
        *DRAFT_APPEND(d, d->task->container->docker, parameters) = (struct api_docker_parameter){ name, value };
    }
}

static void write_parameters(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    const struct api_docker_container *docker = d->task->container->docker;
    buf_addc(out, '[');
    for (uint32_t i = 0; i < docker->n_parameters; i++) {
        const struct api_docker_parameter *p = &docker->parameters[i];
        json_add_string_element(out, arena_strf(d->arena, "%.*s=%.*s", STR_ARG(p->name), STR_ARG(p->value)));
    }
    buf_addc(out, ']');
}

const struct field_type field_type_parameters = { "a list of \"name=value\"", .from_json = read_parameters,
                                                  .to_json = write_parameters };
