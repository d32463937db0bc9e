#include "admin/api/agents/agent_calls.h"

#include "admin/api/agents/json.h"
#include "core/base/text.h"
#include "core/json/tree.h"
#include "core/json/write.h"
#include "net/recordio.h"

#define TOKEN_VARIABLE "MESOS_EXECUTOR_AUTHENTICATION_TOKEN"

/* The value at a path of field names, or NULL. */
static const struct node *descend(const struct node *n, const char *const *path)
{
    for (; *path; path++) n = node_member(n, *path);
    return n;
}
#define FIELD_AT(n, ...) descend((n), (const char *const[]){ __VA_ARGS__, NULL })

static struct str string_of(const struct node *n)
{
    return n && n->kind == NODE_STRING ? n->string : (struct str){ 0 };
}

/* The agent's API has an id as an object, the master's /tasks as a string. */
static struct str id_of(const struct node *task, const char *name_at_agent, const char *name_at_master)
{
    struct str id = string_of(FIELD_AT(task, name_at_agent, "value"));
    return id.p ? id : string_of(node_member(task, name_at_master));
}

/* ---- lists of tasks ---- */

enum { FOUND = 1 };

struct task_search {
    struct str framework_id, task_id;
    struct buf *out;
};

/* The response can have megabytes, so only a task that contains the wanted id becomes a tree. */
static int on_task(struct jsonin *in, void *search)
{
    const struct task_search *s = search;
    const uint8_t *start = in->p;
    int err = jsonin_skip(in);
    struct str text = { (const char *)start, (uint32_t)(in->p - start) };
    if (err || !memmem(text.p, text.n, s->task_id.p, s->task_id.n)) return err;

    const struct node *task = node_read(arena_str(in->a, text), in->a);
    if (!str_eq(id_of(task, "task_id", "id"), s->task_id) ||
        !str_eq(id_of(task, "framework_id", "framework_id"), s->framework_id))
        return 0;

    /* The agent's own updates of a grouped task name the executor's container, which is the parent of the task's. */
    const struct node *statuses = node_member(task, "statuses"), *found = NULL;
    for (const struct node *status = statuses ? statuses->first : NULL; status; status = status->next) {
        const struct node *id = FIELD_AT(status, "container_status", "container_id");
        if (node_member(id, "value") && !node_member(found, "parent")) found = id;
    }
    if (found) buf_add_str(s->out, found->source);
    return found ? FOUND : 0;
}

static int on_field(struct jsonin *in, struct str name, void *search)
{
    if (str_eq(name, STR("get_tasks"))) return json_each_member(in, on_field, search);
    if (str_eq(name, STR("launched_tasks")) || str_eq(name, STR("tasks")))
        return json_each_element(in, on_task, search);
    return jsonin_skip(in);
}

int agent_find_container(struct str response, struct str framework_id, struct str task_id, struct buf *out)
{
    struct arena a = { 0 };
    struct jsonin in = { .p = (const uint8_t *)response.p, .end = (const uint8_t *)response.p + response.n, .a = &a };
    int err = json_each_member(&in, on_field, &(struct task_search){ framework_id, task_id, out });
    arena_release(&a);
    if (err == FOUND) return 0;
    return err ? err : ERR_NOT_FOUND;
}

/* ---- requests ---- */

/* Leaves two objects open: the call, and the field with its arguments. */
static void begin_call(struct buf *out, const char *type, const char *field)
{
    json_begin_object(out);
    json_add_string_field(out, "type", str_c(type));
    json_begin_object_field(out, field);
}

static void end_call(struct buf *out)
{
    json_end_objects(out, 2);
}

static void add_tty_info(struct buf *out, struct window_size size)
{
    json_begin_object_field(out, "tty_info");
    json_begin_object_field(out, "window_size");
    json_add_int_field(out, "rows", size.rows);
    json_add_int_field(out, "columns", size.columns);
    json_end_objects(out, 2);
}

struct str agent_nested_id(const char *name, const char *parent, struct arena *a)
{
    struct buf id = { 0 };
    json_begin_object(&id);
    json_add_string_field(&id, "value", str_c(name));
    json_add_raw_field(&id, "parent", "%s", parent);
    json_end_object(&id);

    return buf_take(&id, a);
}

void agent_write_get_tasks(struct buf *out)
{
    json_begin_object(out);
    json_add_string_field(out, "type", STR("GET_TASKS"));
    json_end_object(out);
}

void agent_write_launch(struct buf *out, const char *container, struct str script, struct str user,
                        struct window_size terminal)
{
    begin_call(out, "LAUNCH_NESTED_CONTAINER_SESSION", "launch_nested_container_session");
    json_add_raw_field(out, "container_id", "%s", container);

    json_begin_object_field(out, "command");
    json_add_bool_field(out, "shell", true);
    json_add_string_field(out, "value", script);
    if (user.p) json_add_string_field(out, "user", user);

    /* A session would inherit the token of a command's executor, and the task could read it there. */
    json_add_raw_field(out, "environment", "%s", "{\"variables\":[{\"name\":\"" TOKEN_VARIABLE "\",\"value\":\"\"}]}");
    json_end_object(out);

    if (terminal.rows) {
        json_begin_object_field(out, "container");
        json_add_string_field(out, "type", STR("MESOS"));
        add_tty_info(out, terminal);
        json_end_object(out);
    }
    end_call(out);
}

void agent_write_call(struct buf *out, const char *type, const char *field, const char *container)
{
    begin_call(out, type, field);
    json_add_raw_field(out, "container_id", "%s", container);
    end_call(out);
}

static void begin_input(struct buf *record, const char *type)
{
    begin_call(record, "ATTACH_CONTAINER_INPUT", "attach_container_input");
    json_add_string_field(record, "type", str_c(type));
}

/* Leaves the object `field` open. */
static void begin_process_io(struct buf *record, const char *type, const char *field)
{
    begin_input(record, "PROCESS_IO");
    json_begin_object_field(record, "process_io");
    json_add_string_field(record, "type", str_c(type));
    json_begin_object_field(record, field);
}

static void end_process_io(struct buf *record)
{
    json_end_objects(record, 2);
    end_call(record);
}

static void add_stdin(struct buf *out, struct buf *record, struct str data)
{
    begin_process_io(record, "DATA", "data");
    json_add_string_field(record, "type", STR("STDIN"));
    json_add_base64_field(record, "data", data);
    end_process_io(record);
    recordio_add(out, record);
}

void agent_write_input(struct buf *out, const char *container, struct window_size resize, struct str data, bool eof)
{
    struct buf record = { 0 };
    begin_input(&record, "CONTAINER_ID");
    json_add_raw_field(&record, "container_id", "%s", container);
    end_call(&record);
    recordio_add(out, &record);

    if (resize.rows) {
        begin_process_io(&record, "CONTROL", "control");
        json_add_string_field(&record, "type", STR("TTY_INFO"));
        add_tty_info(&record, resize);
        end_process_io(&record);
        recordio_add(out, &record);
    }
    if (data.n) add_stdin(out, &record, data);
    if (eof) add_stdin(out, &record, STR(""));
    buf_release(&record);
}

/* ---- responses ---- */

#define NOTICE_START "Overwriting environment variable '"
#define NOTICE NOTICE_START TOKEN_VARIABLE "'"

/* Takes and returns base64. Mesos writes the notice in pieces, of which NOTICE_START is the first. */
static struct str remove_notice(struct notice_filter *f, struct str data, struct arena *a)
{
    struct str notice = str_c(f->has_terminal ? NOTICE "\r\n" : NOTICE "\n");
    char *bytes = arena_alloc(a, (size_t)f->n_matched + data.n);
    uint32_t n;
    memcpy(bytes, notice.p, f->n_matched);
    if (!text_parse_base64(data, bytes + f->n_matched, &n)) return data;
    struct str text = { bytes, f->n_matched + n };

    /* Hold it back while the rest of the notice may follow. */
    if (text.n >= strlen(NOTICE_START) && text.n < notice.n && memcmp(text.p, notice.p, text.n) == 0) {
        f->n_matched = text.n;
        return STR("");
    }

    f->is_over = true;
    if (str_has_prefix(text, notice.p)) text = (struct str){ text.p + notice.n, text.n - notice.n };
    struct buf encoded = { 0 };
    text_base64(&encoded, text, true);
    return buf_take(&encoded, a);
}

int agent_convert_output(struct str record, struct notice_filter *filter, struct buf *out)
{
    struct arena a = { 0 };
    const struct node *io = node_read(arena_str(&a, record), &a);
    struct str data = string_of(FIELD_AT(io, "data", "data"));
    bool is_stderr = str_eq(string_of(FIELD_AT(io, "data", "type")), STR("STDERR"));
    if (data.n && !filter->is_over && (is_stderr || filter->has_terminal)) data = remove_notice(filter, data, &a);
    if (data.n) {
        json_begin_object(out);
        json_add_string_field(out, is_stderr ? "stderr" : "stdout", data);
        json_end_object(out);
        buf_addc(out, '\n');
    }
    int err = io ? 0 : ERR_MALFORMED;
    arena_release(&a);
    return err;
}

bool agent_is_stdout(struct str record)
{
    struct arena a = { 0 };
    const struct node *io = node_read(arena_str(&a, record), &a);
    bool is_stdout = str_eq(string_of(FIELD_AT(io, "data", "type")), STR("STDOUT"));
    arena_release(&a);
    return is_stdout;
}

int agent_read_wait_status(struct str response)
{
    struct arena a = { 0 };
    const struct node *n = FIELD_AT(node_read(arena_str(&a, response), &a), "wait_container", "exit_status");
    int status = n && n->kind == NODE_NUMBER && n->number >= 0 && n->number <= UINT16_MAX ? (int)n->number : -1;
    arena_release(&a);
    return status;
}
