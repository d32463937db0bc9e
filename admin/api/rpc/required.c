#include "admin/api/rpc/required.h"

#include "core/thrift/value.h"

static bool is_optional(const struct method *m, const char *argument)
{
    return str_is_one_of(str_c(argument), m->optional) || strcmp(argument, "message") == 0;
}

static bool is_key(const struct tdesc *d)
{
    return d == &api_job_key_desc || d == &api_job_update_key_desc || d == &api_instance_key_desc;
}

/* A number in a key defaults to 0. */
static const struct tfield *missing_member(const struct tdesc *d, const void *key)
{
    for (uint32_t i = 0; i < d->n_fields; i++)
        if (d->fields[i].type.type != TT_I32 && !tfield_is_set(&d->fields[i], key)) return &d->fields[i];
    return NULL;
}

/* Writes the path of what is missing of the argument f to an empty buffer. */
static bool add_missing(const struct tfield *f, const void *obj, struct buf *path)
{
    buf_adds(path, f->name);
    if (!tfield_is_set(f, obj)) return true;

    while (is_key(f->type.st)) {
        const struct tdesc *d = f->type.st;
        obj = tfield_value(f, obj);
        const struct tfield *missing = missing_member(d, obj);
        f = missing ? missing : &d->fields[0]; /* the other keys begin with a job key */
        buf_addf(path, ".%s", f->name);
        if (missing) return true;
    }
    buf_reset(path);
    return false;
}

static bool find_missing(const struct method *m, const void *args, struct buf *name)
{
    if (m->checks_arguments) return false;
    const struct tdesc *d = m->idl->args;
    if (method_id(m) == API_METHOD_GET_JOB_UPDATE_DETAILS) {
        const struct api_get_job_update_details_args *either = args;
        if (!either->key && !either->query) buf_adds(name, "key or query");
        return name->len > 0;
    }

    for (uint32_t i = 0; i < d->n_fields; i++) {
        if (strcmp(d->fields[i].name, "instance") == 0 && method_is_for_directory(m, args)) continue;
        if (!is_optional(m, d->fields[i].name) && add_missing(&d->fields[i], args, name)) return true;
    }
    return false;
}

bool rpc_lacks_argument(const struct method *m, const void *args, struct buf *why)
{
    struct buf name = { 0 };
    bool lacks = find_missing(m, args, &name);
    if (lacks) buf_addf(why, "%s: is missing", buf_cstr(&name));
    buf_release(&name);
    return lacks;
}
