#include "core/launch/variables.h"

#include "core/base/limits.h"
#include "core/base/map.h"
#include "core/base/text.h"

#include <assert.h>

bool command_names_secrets(const struct api_command_task *c)
{
    for (uint32_t i = 0; i < c->n_templates; i++)
        if (placeholders_name_secret(c->templates[i])) return true;
    return c->n_env_files > 0;
}

struct variable_list variables_public(const struct launch_process *process, const struct placeholder_values *values,
                                      struct arena *a)
{
    const struct api_command_task *c = &process->command;
    struct variable_list list = { ARENA_ARRAY(a, struct env_variable, (size_t)c->n_environment + c->n_templates), 0 };
    for (uint32_t i = 0; i < c->n_environment; i++)
        list.v[list.n++] = (struct env_variable){ c->environment_keys[i], c->environment[i] };

    for (uint32_t i = 0; i < c->n_templates; i++) {
        if (placeholders_name_secret(c->templates[i])) continue;
        list.v[list.n++] =
            (struct env_variable){ c->templates_keys[i], placeholders_expand(c->templates[i], values, a) };
    }
    return list;
}

/* ---------------- secret variables ---------------- */

struct entry {
    struct map_link by_name; /* first member */
    struct str value;
    struct str secret; /* the name of the one that the value is from; unset for a template and for plain values */
};

struct collector {
    const struct placeholder_values *values;
    struct arena *arena;
    struct map entries;
    struct str problem; /* the first one */
};

static void set_entry(struct collector *all, struct str name, struct str value, struct str secret)
{
    struct entry *entry = (struct entry *)map_find(&all->entries, name);
    if (!entry) {
        entry = ARENA_NEW(all->arena, struct entry);
        map_add(&all->entries, &entry->by_name, name);
    }
    entry->value = value;
    entry->secret = secret;
}

static void remove_entry(struct collector *all, struct str name)
{
    struct map_link *link = map_find(&all->entries, name);
    if (link) map_remove(&all->entries, link);
}

static bool is_listed_again(const struct api_command_task *c, uint32_t index)
{
    for (uint32_t i = index + 1; i < c->n_env_files; i++)
        if (str_eq(c->env_files[i].secret, c->env_files[index].secret)) return true;
    return false;
}

/* `parsed` has an entry for each of the secrets, which is NULL until it is needed. */
static void collect_file(struct collector *all, const struct secret *secret, struct env_file **parsed)
{
    struct env_file **known = &parsed[secret - all->values->secrets.v];
    if (!*known) {
        *known = ARENA_NEW(all->arena, struct env_file);
        **known = env_file_parse(secret->value, NULL, all->arena);
    }

    struct env_file file = **known;
    if (file.problem && !all->problem.p)
        all->problem = arena_strf(all->arena, "Secret %s is not valid for \"env_file\": line %u: %s",
                                  secret_path_in_job(all->values->job, secret, all->arena), file.line, file.problem);
    for (uint32_t i = 0; i < file.n; i++) set_entry(all, file.v[i].name, file.v[i].value, secret->name);
}

static struct merged_files *merge_files(const struct launch_process *process, const struct placeholder_values *values,
                                        struct env_file **parsed, struct arena *a)
{
    const struct api_command_task *c = &process->command;
    struct collector all = { .values = values, .arena = a };
    for (uint32_t i = 0; i < c->n_env_files; i++) {
        const struct api_env_file *from = &c->env_files[i];
        for (uint32_t k = 0; k < from->n_values; k++)
            set_entry(&all, from->values_keys[k], from->values[k], (struct str){ 0 });

        const struct secret *secret = secret_list_find(values->secrets, from->secret);
        if (secret && !is_listed_again(c, i)) collect_file(&all, secret, parsed);
    }

    /* Without what other sources replace, the limits of a process also bound what each launch copies. */
    for (uint32_t i = 0; i < process->secrets.n; i++) remove_entry(&all, process->secrets.v[i].variable);
    for (uint32_t i = 0; i < c->n_environment; i++) remove_entry(&all, c->environment_keys[i]);
    for (uint32_t i = 0; i < c->n_templates; i++) remove_entry(&all, c->templates_keys[i]);

    struct secret_list list = { .v = ARENA_ARRAY(a, struct secret, map_count(&all.entries)) };
    while (all.entries.first) {
        struct entry *entry = (struct entry *)all.entries.first;
        list.v[list.n++] =
            (struct secret){ .variable = entry->by_name.key, .name = entry->secret, .value = entry->value };
        map_remove(&all.entries, &entry->by_name);
    }
    struct merged_files *merged = ARENA_NEW(a, struct merged_files);
    *merged = (struct merged_files){ .sidecar = process->sidecar, .variables = list, .problem = all.problem };
    return merged;
}

void variables_reuse_files(struct secret_list earlier, struct secret_list *values)
{
    if (earlier.n != values->n) return;
    for (uint32_t i = 0; i < earlier.n; i++)
        if (!str_eq(earlier.v[i].value, values->v[i].value)) return;
    values->merged = earlier.merged;
}

uint32_t variables_extra_work(struct secret_list values)
{
    enum { VARIABLES_PER_LAUNCH = 100 };
    uint32_t n = 0;
    for (const struct merged_files *merged = values.merged; merged; merged = merged->next) n += merged->variables.n;
    return n / VARIABLES_PER_LAUNCH;
}

void variables_merge_files(const struct launch_plan *plan, struct secret_list *values, struct arena *a)
{
    if (values->merged) return;
    struct placeholder_values of_job = { .job = plan->task->job, .secrets = *values };
    struct env_file **parsed = ARENA_ARRAY(a, struct env_file *, values->n);
    for (const struct launch_process *p = plan->processes; p < plan->processes + plan->n_processes; p++) {
        if (!p->command.n_env_files) continue;
        struct merged_files *merged = merge_files(p, &of_job, parsed, a);
        merged->next = values->merged;
        values->merged = merged;
    }
}

static const struct merged_files *files_of(const struct launch_process *process,
                                           const struct placeholder_values *values, struct arena *a)
{
    static const struct merged_files none;
    if (!process->command.n_env_files) return &none;

    for (const struct merged_files *merged = values->secrets.merged; merged; merged = merged->next)
        if (str_eq(merged->sidecar, process->sidecar)) return merged;
    return merge_files(process, values, ARENA_ARRAY(a, struct env_file *, values->secrets.n), a);
}

/* From `secrets` and the templates. None has the name of a variable of files_of(). */
static void collect(struct collector *all, const struct launch_process *process)
{
    const struct api_command_task *c = &process->command;
    for (const struct secret *s = process->secrets.v; s < process->secrets.v + process->secrets.n; s++) {
        const struct secret *read = secret_list_find(all->values->secrets, s->name);
        if (read) set_entry(all, s->variable, read->value, s->name);
    }

    for (uint32_t i = 0; all->entries.first && i < c->n_environment; i++) remove_entry(all, c->environment_keys[i]);
    for (uint32_t i = 0; i < c->n_templates; i++) {
        struct str name = c->templates_keys[i], template = c->templates[i];
        if (placeholders_name_secret(template))
            set_entry(all, name, placeholders_expand(template, all->values, all->arena), (struct str){ 0 });
        else
            remove_entry(all, name);
    }
}

struct variable_list variables_secret(const struct launch_process *process, const struct placeholder_values *values,
                                      struct arena *a)
{
    struct collector all = { .values = values, .arena = a };
    collect(&all, process);

    struct secret_list files = files_of(process, values, a)->variables;
    struct variable_list list = { ARENA_ARRAY(a, struct env_variable, (size_t)files.n + map_count(&all.entries)), 0 };
    for (uint32_t i = 0; i < files.n; i++)
        list.v[list.n++] = (struct env_variable){ files.v[i].variable, files.v[i].value };
    while (all.entries.first) {
        struct entry *entry = (struct entry *)all.entries.first;
        list.v[list.n++] = (struct env_variable){ entry->by_name.key, entry->value };
        map_remove(&all.entries, &entry->by_name);
    }
    return list;
}

/* ---------------- what keeps a task from starting ---------------- */

static bool is_line_of_text(struct str s)
{
    for (size_t at = 0, n; at < s.n; at += n) {
        n = utf8_length((const uint8_t *)s.p + at, s.n - at);
        if (!n || s.p[at] == '\n' || s.p[at] == '\r') return false;
    }
    return true;
}

/* Docker reads one variable from each line of DOCKER_SECRETS_FILE. The name of a variable in a secret is secret too. */
static struct str docker_problem(const struct launch_plan *plan, struct secret_list secrets, const struct entry *entry,
                                 struct arena *a)
{
    if (!plan->has_secrets_file || is_line_of_text(entry->value)) return (struct str){ 0 };
    const struct secret *secret = secret_list_find(secrets, entry->secret);
    if (secret)
        return arena_strf(a,
                          "Secret %s must be one line of UTF-8 to be a variable with \"docker\" (a template "
                          "in \"files\" can hold it)",
                          secret_path_in_job(plan->task->job, secret, a));
    return arena_strf(a,
                      "Variable %.*s must be one line of UTF-8, with its secrets, under \"docker\" (a template in "
                      "\"files\" can hold it)",
                      STR_ARG(entry->by_name.key));
}

static struct str process_problem(const struct launch_plan *plan, const struct launch_process *process,
                                  struct secret_list secrets, struct arena *a)
{
    struct placeholder_values values = { .job = plan->task->job, .command = &process->command, .secrets = secrets };
    const struct merged_files *files = files_of(process, &values, a);
    struct collector all = { .values = &values, .arena = a, .problem = files->problem };
    for (uint32_t i = 0; i < files->variables.n; i++) {
        const struct secret *s = &files->variables.v[i];
        set_entry(&all, s->variable, s->value, s->name);
    }
    collect(&all, process);

    uint64_t bytes = 0;
    uint32_t count = map_count(&all.entries);
    while (all.entries.first) {
        struct entry *entry = (struct entry *)all.entries.first;
        bytes += entry->by_name.key.n + entry->value.n;
        if (!all.problem.p) all.problem = docker_problem(plan, secrets, entry, a);
        map_remove(&all.entries, &entry->by_name);
    }
    if (all.problem.p) return all.problem;

    /* Templates and files can multiply a secret. `secrets` alone has the limits of the secrets themselves. */
    bool fits = count <= LIMIT_SECRET_VARIABLES && bytes <= LIMIT_SECRET_VARIABLE_BYTES;
    if (fits || !command_names_secrets(&process->command)) return (struct str){ 0 };
    return arena_strf(a,
                      "A process may have %d secret variables, of %u bytes in total (a template in \"files\" can "
                      "hold more)",
                      LIMIT_SECRET_VARIABLES, LIMIT_SECRET_VARIABLE_BYTES);
}

struct str variables_problem(const struct launch_plan *plan, struct secret_list values, struct arena *a)
{
    assert(plan->n_processes > 0);
    variables_merge_files(plan, &values, a);
    struct str problem = { 0 };
    for (uint32_t i = 0; !problem.p && i < plan->n_processes; i++)
        problem = process_problem(plan, &plan->processes[i], values, a);
    return problem;
}
