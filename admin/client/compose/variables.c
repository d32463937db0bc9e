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

/* A later value replaces an earlier one, in whichever field that is. */
static void remove_variable(struct service *s, struct str name)
{
    for (struct str fields = STR("env secrets"); fields.n;) {
        struct item *earlier = item_find(item_find(s->job, str_cut(&fields, ' ')), name);
        if (earlier) *earlier = (struct item){ .name = earlier->name, .next = earlier->next };
    }
}

static void set_plain(struct service *s, struct env_variable variable)
{
    remove_variable(s, variable.name);
    item_set_text(item_field(s->job, STR("env"), ITEM_MAP), variable.name.p, variable.value);
}

static void set_template(struct service *s, struct str name, struct str template)
{
    remove_variable(s, name);
    struct str rest = template;
    struct placeholder found;
    if (placeholder_next(&rest, &found) && found.whole.n == template.n && variable_name_valid(name))
        item_set_text(item_field(s->job, STR("secrets"), ITEM_MAP), name.p, arena_str(&client.arena, found.name));
    else
        item_set_text(item_field(item_field(s->job, STR("env"), ITEM_MAP), name, ITEM_MAP), "template", template);
}

static void set_secret(struct service *s, struct str name, struct compose_secret *secret)
{
    set_template(s, name, arena_strf(&client.arena, "%%secret:%s%%", secret_use(secret).p));
}

/* For a value that only this service has. */
static void set_own_secret(struct project *p, struct service *s, struct env_variable variable)
{
    struct str name = arena_strf(&client.arena, "%s-%s", s->job_name.p, variable.name.p);
    set_secret(s, variable.name, secret_add(p, name, (struct compose_secret){ .value = variable.value }));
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

/* A name alone passes on a variable of the shell or of .env. */
static void translate_inherited(struct project *p, struct service *s, const struct item *field)
{
    struct env_variable variable = { field->name, variable_at(field, field->name) };
    if (!variable.value.p) return;

    mention_variable(s, variable);
    note_open_database(p, field, variable);
    if (has_password(field->scope, variable))
        set_secret(s, variable.name, secret_of_variable(p, variable.name, variable.value));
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
        set_own_secret(p, s, variable);
    } else {
        /* The Compose file itself shows this one, and a job with it runs without further steps. */
        set_plain(s, variable);
        if (is_password(variable))
            note_add(p, s->from,
                     "readers of the job see the passwords in \"env\"; --hide-passwords makes them secrets");
    }
}

/* ---------------- env_file ---------------- */

struct variables_file {
    const struct scope *scope;
    const char *path; /* NULL if an optional file is missing */
    struct env_file parsed;
    bool has_password;
    bool is_usable; /* `env_file` of a job would give the same variables */
};

static bool has_same_variables(struct env_file a, struct env_file b)
{
    if (a.problem || b.problem || a.n != b.n) return false;
    for (uint32_t i = 0; i < a.n; i++)
        if (!str_eq(a.v[i].name, b.v[i].name) || !str_eq(a.v[i].value, b.v[i].value)) return false;
    return true;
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

static struct variables_file read_file(struct project *p, struct item *entry)
{
    struct variables_file file = { .scope = entry->scope, .is_usable = true };
    const struct item *path = entry, *required = item_take(entry, "required");
    if (entry->kind == ITEM_MAP) path = item_take(entry, "path");
    if (!path) {
        project_error(p, entry, "an entry of \"env_file\" must have \"path\"");
        return file;
    }

    const char *name = path_beside(path, text_of(p, path));
    bool is_raw = item_is(item_take(entry, "format"), "raw");
    if (required && !item_is_true(required) && access(name, F_OK) != 0) return file;

    struct str bytes = STR("");
    const char *problem = path_read(name, LIMIT_ENV_FILE_BYTES, &bytes);
    if (problem) project_error(p, path, "%s", problem);

    struct variable_source outside = scope_variables(entry->scope);
    file.path = name;
    file.parsed = is_raw ? parse_raw(bytes) : env_file_parse(bytes, &outside, &client.arena);
    passwords_trace(p, &file.parsed);
    if (file.parsed.problem) project_error(p, path, "%s:%u: %s", name, file.parsed.line, file.parsed.problem);
    if (file.parsed.unset_line)
        note_add(p, path, "%s:%u: \"$\" names a variable that is not set; for a dollar sign, use single quotes", name,
                 file.parsed.unset_line);

    bool has_line_break = false;
    for (uint32_t i = 0; i < file.parsed.n; i++) {
        file.has_password |= has_password(entry->scope, file.parsed.v[i]);
        has_line_break |= strpbrk(file.parsed.v[i].value.p, "\r\n") != NULL;
    }

    /* Docker gets a secret file, and those before it, as lines. */
    bool fits_secret = bytes.n <= LIMIT_TASK_SECRET_BYTES && file.parsed.n <= LIMIT_SECRET_VARIABLES;
    file.is_usable = has_same_variables(file.parsed, env_file_parse(bytes, NULL, &client.arena)) && !has_line_break &&
                     (fits_secret || !file.has_password);
    return file;
}

static void name_file(struct project *p, struct service *s, const struct variables_file *file)
{
    struct item *list = item_field(s->job, STR("env_file"), ITEM_LIST);
    if (!file->has_password) {
        item_add_element(list, ITEM_TEXT, path_in_job_file(file->path));
        return;
    }

    struct compose_secret source = { .path = file->path };
    struct compose_secret *secret = secret_add(p, path_last_name(str_c(file->path)), source);
    item_set_text(item_add_element(list, ITEM_MAP, (struct str){ 0 }), "secret", secret_use(secret));
}

static void copy_file(struct project *p, struct service *s, const struct variables_file *file)
{
    for (const struct env_variable *v = file->parsed.v; v < file->parsed.v + file->parsed.n; v++) {
        if (has_password(file->scope, *v) || has_password_of_file(v->value, &file->parsed))
            set_own_secret(p, s, *v);
        else
            set_plain(s, *v);
    }
}

static void translate_files(struct project *p, struct service *s)
{
    struct item *field = item_take(s->from, "env_file");
    if (!field) return;
    item_make_list(field);
    struct variables_file *files = ARENA_ARRAY(&client.arena, struct variables_file, item_count(field));
    uint32_t n = 0;
    EACH_ITEM (entry, expect(p, field, ITEM_LIST)) files[n++] = read_file(p, entry);

    /* `env` wins over all files, so the order stays only if all are copied or none. */
    bool are_usable = n <= LIMIT_TASK_ENV_FILES;
    for (uint32_t i = 0; i < n; i++) are_usable &= files[i].is_usable;
    if (!are_usable)
        note_add(p, field,
                 "the variables of env_file are copied, because a job's own \"env_file\" would read them differently; "
                 "import again after a change");

    for (const struct variables_file *file = files; file < files + n; file++) {
        if (!file->path) continue;
        for (uint32_t i = 0; i < file->parsed.n; i++) {
            mention_variable(s, file->parsed.v[i]);
            note_open_database(p, field, file->parsed.v[i]);
        }
        if (are_usable)
            name_file(p, s, file);
        else
            copy_file(p, s, file);
    }
}

void translate_variables(struct project *p, struct service *s)
{
    translate_files(p, s);
    EACH_ITEM (field, item_take(s->from, "environment")) translate_variable(p, s, field);
}
