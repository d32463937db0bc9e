#include "admin/api/agents/agent_calls.h"

#include "admin/api/agents/json.h"
#include "core/base/text.h"
#include "core/json/tree.h"
#include "net/recordio.h"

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

    const char *at, *why;
    const struct node *task = node_parse(arena_str(in->a, text), in->a, &at, &why);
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

static void add_tty_info(struct buf *out, struct window_size size)
{
    buf_addf(out, "\"tty_info\":{\"window_size\":{\"rows\":%u,\"columns\":%u}}", size.rows, size.columns);
}

void agent_write_launch(struct buf *out, const char *container, struct str script, struct str user,
                        struct window_size terminal)
{
    buf_addf(out,
             "{\"type\":\"LAUNCH_NESTED_CONTAINER_SESSION\",\"launch_nested_container_session\":{\"container_id\":%s,"
             "\"command\":{\"shell\":true,\"value\":",
             container);
    text_json_string(out, script, false);
    if (user.p) {
        buf_adds(out, ",\"user\":");
        text_json_string(out, user, false);
    }
    buf_addc(out, '}');
    if (terminal.rows) {
        buf_adds(out, ",\"container\":{\"type\":\"MESOS\",");
        add_tty_info(out, terminal);
        buf_addc(out, '}');
    }
    buf_adds(out, "}}");
}

void agent_write_call(struct buf *out, const char *type, const char *field, const char *container)
{
    buf_addf(out, "{\"type\":\"%s\",\"%s\":{\"container_id\":%s}}", type, field, container);
}

#define INPUT_CALL "{\"type\":\"ATTACH_CONTAINER_INPUT\",\"attach_container_input\":{"
#define PROCESS_IO INPUT_CALL "\"type\":\"PROCESS_IO\",\"process_io\":{"

static void add_stdin(struct buf *out, struct buf *record, struct str data)
{
    buf_adds(record, PROCESS_IO "\"type\":\"DATA\",\"data\":{\"type\":\"STDIN\",\"data\":\"");
    text_base64(record, data, true);
    buf_adds(record, "\"}}}}");
    recordio_add(out, record);
}

void agent_write_input(struct buf *out, const char *container, struct window_size resize, struct str data, bool eof)
{
    struct buf record = { 0 };
    buf_addf(&record, INPUT_CALL "\"type\":\"CONTAINER_ID\",\"container_id\":%s}}", container);
    recordio_add(out, &record);
    if (resize.rows) {
        buf_adds(&record, PROCESS_IO "\"type\":\"CONTROL\",\"control\":{\"type\":\"TTY_INFO\",");
        add_tty_info(&record, resize);
        buf_adds(&record, "}}}}");
        recordio_add(out, &record);
    }
    if (data.n) add_stdin(out, &record, data);
    if (eof) add_stdin(out, &record, STR(""));
    buf_release(&record);
}

/* ---- responses ---- */

int agent_convert_output(struct str record, struct buf *out)
{
    struct arena a = { 0 };
    const char *at, *why;
    const struct node *io = node_parse(arena_str(&a, record), &a, &at, &why);
    struct str data = string_of(FIELD_AT(io, "data", "data"));
    if (data.n) {
        bool is_stderr = str_eq(string_of(FIELD_AT(io, "data", "type")), STR("STDERR"));
        buf_adds(out, is_stderr ? "{\"stderr\":" : "{\"stdout\":");
        text_json_string(out, data, false);
        buf_adds(out, "}\n");
    }
    int err = io ? 0 : ERR_MALFORMED;
    arena_release(&a);
    return err;
}

int agent_read_wait_status(struct str response)
{
    struct arena a = { 0 };
    const char *at, *why;
    const struct node *n =
        FIELD_AT(node_parse(arena_str(&a, response), &a, &at, &why), "wait_container", "exit_status");
    int status = n && n->kind == NODE_NUMBER && n->number >= 0 && n->number <= UINT16_MAX ? (int)n->number : -1;
    arena_release(&a);
    return status;
}
