/* The values of --bind and --bind-file. */
#include "admin/client/jobfile/jobfile_impl.h"
#include "admin/client/lib/input_file.h"
#include "core/base/env_file.h"

static struct texts binds, files;

static bool parse_bind(const char *text, void *to, struct buf *why)
{
    const char *equals = strchr(text, '=');
    if (!equals || equals == text || strcspn(text, " \t{}") < (size_t)(equals - text))
        return buf_fail(why, "'%s' does not look like name=value", text);
    return parse_texts(text, to, why);
}

const struct option bind_options[] = {
    VALUE("bind", 0, "NAME=VALUE", parse_bind, &binds, "replace {{NAME}} in the job file; may be repeated"),
    VALUE("bind-file", 0, "FILE", parse_texts, &files, "lines of NAME=VALUE; --bind and later files take precedence"),
    OPTIONS_END,
};

const char *jobfile_binding(const char *name)
{
    size_t n = strlen(name);
    for (uint32_t i = binds.n; i > 0; i--)
        if (strncmp(binds.v[i - 1], name, n) == 0 && binds.v[i - 1][n] == '=') return binds.v[i - 1] + n + 1;
    return NULL;
}

/* Adds the names that have no value yet. */
static enum status read_bind_file(const char *path)
{
    struct str text;
    if (input_file_read(path, &text)) return STATUS_CONFIG;

    struct env_file file = env_file_parse(text, NULL, &client.arena);
    if (file.problem) return fail(STATUS_CONFIG, "%s:%u: %s", path, file.line, file.problem);
    for (uint32_t i = 0; i < file.n; i++) {
        const char *name = arena_str(&client.arena, file.v[i].name).p;
        if (jobfile_binding(name)) continue;
        texts_add(&binds, textf("%s=%.*s", name, STR_ARG(file.v[i].value)));
    }
    return STATUS_OK;
}

enum status binds_read(const struct texts **ret)
{
    enum status st = STATUS_OK;
    while (files.n && !st) st = read_bind_file(files.v[--files.n]);
    *ret = &binds;
    return st;
}

struct bindings binds_for_file(bool is_strict)
{
    struct str *names = ARENA_ARRAY(&client.arena, struct str, binds.n);
    struct str *values = ARENA_ARRAY(&client.arena, struct str, binds.n);
    for (uint32_t i = 0; i < binds.n; i++) {
        values[i] = str_c(binds.v[i]);
        names[i] = arena_str(&client.arena, str_cut(&values[i], '='));
    }
    return (struct bindings){ .arena = &client.arena,
                              .names = names,
                              .values = values,
                              .n = binds.n,
                              .is_strict = is_strict,
                              .bytes_left = SIZE_MAX,
                              .is_used = ARENA_ARRAY(&client.arena, bool, binds.n) };
}
