/* `environment` and `env_file`. */
#include "admin/client/compose/project.h"
#include "core/base/limits.h"
#include "core/launch/placeholders.h"

#include <unistd.h>

/* ---------------- one variable ---------------- */

/* A database and its user are often named after the service that uses them. */
static void mention_variable(struct service *s, struct env_variable variable)
{
    item_set_text(s->variables, variable.name.p, variable.value);
    if (name_ends_in(variable.name, "USER USERNAME PASSWORD _DB_NAME _DATABASE_NAME")) return;
    if (service_is_database(s) && name_ends_in(variable.name, "_DB _DATABASE")) return;
    service_mention(s, variable.value, arena_str(&client.arena, variable.name).p)->name = variable.name;
}

static void set_plain(struct service *s, struct env_variable variable)
{
    item_set_text(item_field(s->job, STR("env"), ITEM_MAP), variable.name.p, variable.value);
}

static void set_template(struct service *s, struct str name, struct str template)
{
    struct str rest = template;
    struct placeholder found;
    if (placeholder_next(&rest, &found) && found.whole.n == template.n && variable_name_valid(name))
        item_set_text(item_field(s->job, STR("secrets"), ITEM_MAP), name.p, arena_str(&client.arena, found.name));
    else
        item_set_text(item_field(item_field(s->job, STR("env"), ITEM_MAP), name, ITEM_MAP), "template", template);
}

static void set_secret(struct service *s, struct str name, struct compose_secret *secret)
{
    set_template(s, name, strf("%%secret:%s%%", secret_use(secret).p));
}

/* For the variables with which the usual images turn their passwords off. */
static void note_open_database(struct project *p, const struct item *at, struct env_variable v)
{
    const char *advice = NULL;
    if (str_eq(v.name, STR("POSTGRES_HOST_AUTH_METHOD")) && str_eq(v.value, STR("trust"))) advice = "POSTGRES_PASSWORD";
    if (is_listed(v.name, "ALLOW_EMPTY_PASSWORD MYSQL_ALLOW_EMPTY_PASSWORD MARIADB_ALLOW_EMPTY_ROOT_PASSWORD") &&
        is_listed(v.value, "yes true 1"))
        advice = "a password";
    if (advice)
        note_action(p, at, "the database asks for no password, and no private network protects it; set %s instead",
                    advice);
}

/* ---------------- environment ---------------- */

/* A name alone passes on a variable of the shell or of .env. If there is none, the service lacks it. */
static void translate_inherited(struct project *p, struct service *s, const struct item *field)
{
    struct env_variable variable = { field->name, variable_at(field, field->name) };
    if (!variable.value.p) return;

    mention_variable(s, variable);
    note_open_database(p, field, variable);
    if (has_password(field->scope, variable))
        set_secret(s, variable.name, secret_of_variable(field->scope, s->job_name, variable));
    else
        set_plain(s, variable);
}

static void translate_variable(struct project *p, struct service *s, struct item *field)
{
    field->is_read = true;
    if (!field->name.n || strchr(field->name.p, '='))
        project_error(p, field, "a variable must have a name without '='");
    if (!expect(p, field, ITEM_TEXT)) {
        translate_inherited(p, s, field);
        return;
    }

    struct env_variable variable = { field->name, field->text };
    mention_variable(s, variable);
    note_open_database(p, field, variable);

    if (field->masked.p && secrets_use_masked(p, field)) {
        set_template(s, field->name, field->masked);
    } else if (field->masked.p || (p->hides_passwords && has_password(field->scope, variable))) {
        /* Only this service has the value. */
        set_secret(s, field->name,
                   secret_add(p, s->job_name, field->name, (struct compose_secret){ .value = field->text }));
    } else {
        /* The Compose file itself shows this one, and a job with it runs without further steps. */
        set_plain(s, variable);
        if (is_password(variable))
            note_add(p, s->from,
                     "readers of the job see the passwords in \"env\"; --hide-passwords makes them secrets");
    }
}

/* ---------------- env_file ---------------- */

/* What the lines of a service's files can refer to. */
struct file_context {
    struct scope *scope;
    const struct item *environment;
    struct item *variables; /* those of the files so far, each with its last value; `masked` is set for a password */
    struct env_file own;    /* the names of the present file, whose own lines then count */
};

static struct str look_up_for_file(void *arg, struct str name)
{
    const struct file_context *context = arg;
    struct variable_source outside = scope_variables(context->scope);
    struct str value = outside.lookup(outside.arg, name);
    if (value.p) return value;

    const struct item *set = item_find(context->environment, name);
    if (set) return set->text;

    for (uint32_t i = 0; i < context->own.n; i++)
        if (str_eq(context->own.v[i].name, name)) return (struct str){ 0 };
    set = item_find(context->variables, name);
    return set ? set->text : (struct str){ 0 };
}

/* `format: raw`, in which a value is the rest of its line. */
static struct env_file parse_raw(struct str bytes)
{
    struct buf quoted = { 0 };
    for (struct str rest = bytes; rest.n;) {
        struct str line = str_cut(&rest, '\n'), value = line, name = str_cut(&value, '=');
        if (value.n && value.p[value.n - 1] == '\r') value.n--;
        buf_add_str(&quoted, name);
        if (name.n < line.n) buf_adds(&quoted, "=\"");
        for (uint32_t i = 0; i < value.n; i++) {
            if (strchr("\"\\$", value.p[i])) buf_addc(&quoted, '\\');
            buf_addc(&quoted, value.p[i]);
        }
        buf_adds(&quoted, name.n < line.n ? "\"\n" : "\n");
    }
    return env_file_parse(keep_text(&quoted), NULL, &client.arena);
}

static struct env_file parse_interpolated(struct file_context *context, struct str bytes)
{
    /* The first pass only finds the file's names. */
    struct variable_source source = { look_up_for_file, context };
    context->own = (struct env_file){ 0 };
    context->own = env_file_parse(bytes, &source, &client.arena);
    return env_file_parse(bytes, &source, &client.arena);
}

/* Empty if an optional file is missing, and after an error. */
static struct env_file read_file(struct project *p, struct file_context *context, struct item *entry)
{
    const struct item *path = entry, *required = item_take(entry, "required");
    if (entry->kind == ITEM_MAP) path = item_take(entry, "path");
    if (!path) {
        project_error(p, entry, "an entry of \"env_file\" must have \"path\"");
        return (struct env_file){ 0 };
    }

    const char *name = path_beside(path, text_of(p, path));
    bool is_raw = item_is(item_take(entry, "format"), "raw");
    if (required && !item_is_true(required) && access(name, F_OK) != 0) return (struct env_file){ 0 };

    struct str bytes = STR("");
    const char *problem = path_read(name, LIMIT_ENV_FILE_BYTES, &bytes);
    if (problem) project_error(p, path, "%s", problem);

    context->scope = entry->scope;
    struct env_file file = is_raw ? parse_raw(bytes) : parse_interpolated(context, bytes);
    passwords_trace(p, &file);
    if (file.problem) project_error(p, path, "%s:%u: %s", name, file.line, file.problem);
    if (file.unset_line)
        note_add(p, path, "%s:%u: \"$\" names a variable that is not set; for a dollar sign, use single quotes", name,
                 file.unset_line);
    return p->status ? (struct env_file){ 0 } : file;
}

/* Returns a map with the last value of each variable. */
static struct item *read_files(struct project *p, const struct service *s, struct item *entries)
{
    struct file_context context = { .environment = item_find(s->from, STR("environment")),
                                    .variables = item_new(ITEM_MAP) };
    EACH_ITEM (entry, expect(p, entries, ITEM_LIST)) {
        struct env_file file = read_file(p, &context, entry);
        for (const struct env_variable *v = file.v; v < file.v + file.n && !p->status; v++) {
            struct item *variable = item_set_text(context.variables, arena_str(&client.arena, v->name).p, v->value);
            bool is_secret = has_password(entry->scope, *v) || has_password_of_file(v->value, &file);
            variable->scope = entry->scope;
            variable->masked = is_secret ? v->value : (struct str){ 0 };
            if (item_count(context.variables) > LIMIT_COMPOSE_ENTRIES)
                project_error(p, entry, "the files must have at most %d variables", LIMIT_COMPOSE_ENTRIES);
        }
    }
    return context.variables;
}

/* The job file gets the variables themselves, so that each can be read, compared and changed there. */
static void translate_files(struct project *p, struct service *s)
{
    struct item *field = item_take(s->from, "env_file");
    if (!field) return;
    item_make_list(field);

    const struct item *all = read_files(p, s, field);
    EACH_ITEM (entry, all) {
        /* `environment` wins, even with a name that has no value. */
        if (item_find(item_find(s->from, STR("environment")), entry->name)) continue;

        struct env_variable variable = { entry->name, entry->text };
        mention_variable(s, variable);
        note_open_database(p, field, variable);
        if (entry->masked.p)
            set_secret(s, variable.name, secret_of_variable(entry->scope, s->job_name, variable));
        else
            set_plain(s, variable);
    }
    if (all->first)
        note_add(p, field,
                 "the variables of env_file are now in the job file; before you share it, look for passwords in "
                 "\"env\"");
}

void translate_variables(struct project *p, struct service *s)
{
    translate_files(p, s);
    EACH_ITEM (field, item_take(s->from, "environment")) translate_variable(p, s, field);

    EACH_ITEM (variable, item_find(s->job, STR("secrets"))) {
        if (!strpbrk(service_variable(s, variable->name.p).p, "\r\n")) continue;
        note_action(p, s->from, "Docker cannot pass the secret in %s, which has several lines; put it into \"files\"",
                    variable->name.p);
    }
}
