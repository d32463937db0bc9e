/* Commands in the containers of tasks: /api/v1/exec and /api/v1/exec/input. These handlers authorize and audit by
 * themselves, because the permission depends on the job, and input may contain passwords. */
#include "admin/api/http/endpoints.h"

#include "admin/api/agents/task_place.h"
#include "admin/api/rpc/origin.h"
#include "admin/server/config/settings.h"
#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/json/tree.h"
#include "core/launch/script.h"
#include "core/store/store.h"
#include "core/thrift/job_key.h"
#include "net/url.h"

enum { DEFAULT_ROWS = 24, DEFAULT_COLUMNS = 80 };

/* The body of POST /api/v1/exec. */
struct exec_request {
    struct str task, sidecar, terminal_type;
    struct str *words;
    uint32_t n_words;
    struct window_size terminal;
};

static bool read_text(const struct node *n, struct str *ret)
{
    *ret = n->string;
    return n->kind == NODE_STRING && !memchr(n->string.p, 0, n->string.n);
}

static bool read_extent(const struct node *n, uint16_t *ret)
{
    if (n->kind != NODE_NUMBER || n->number < 1 || n->number > UINT16_MAX) return false;
    *ret = (uint16_t)n->number;
    return true;
}

static bool read_terminal_field(const struct node *n, struct exec_request *r)
{
    if (str_eq(n->name, STR("rows"))) return read_extent(n, &r->terminal.rows);
    if (str_eq(n->name, STR("columns"))) return read_extent(n, &r->terminal.columns);
    if (str_eq(n->name, STR("type"))) return read_text(n, &r->terminal_type);
    return false;
}

static bool read_terminal(const struct node *object, struct exec_request *r)
{
    r->terminal = (struct window_size){ DEFAULT_ROWS, DEFAULT_COLUMNS };
    if (object->kind != NODE_OBJECT) return false;
    for (const struct node *n = object->first; n; n = n->next)
        if (!read_terminal_field(n, r)) return false;
    return true;
}

static int refuse(int status, const char *reason, struct buf *why)
{
    buf_adds(why, reason);
    return status;
}

static bool read_words(const struct node *array, struct arena *a, struct exec_request *r)
{
    bool ok = array->kind == NODE_ARRAY;
    r->words = ARENA_ARRAY(a, struct str, node_count(array));
    r->n_words = 0;
    for (const struct node *n = array->first; ok && n; n = n->next) ok = read_text(n, &r->words[r->n_words++]);
    return ok;
}

/* Returns NULL, or the error. */
static const char *read_request(struct str body, struct arena *a, struct exec_request *r)
{
    if (body.n > LIMIT_EXEC_REQUEST_BYTES) return "The request must be at most 32 KiB. Send a long script as input";
    const struct node *root = node_read(arena_str(a, body), a);
    if (!root || root->kind != NODE_OBJECT) return "The body must be a JSON object";

    for (const struct node *n = root->first; n; n = n->next) {
        if (str_eq(n->name, STR("task"))) {
            if (!read_text(n, &r->task)) return "The field task must be a string";
        } else if (str_eq(n->name, STR("sidecar"))) {
            if (!read_text(n, &r->sidecar)) return "The field sidecar must be a string";
        } else if (str_eq(n->name, STR("command"))) {
            if (!read_words(n, a, r)) return "The field command must be a list of strings without NUL";
        } else if (str_eq(n->name, STR("terminal"))) {
            if (!read_terminal(n, r)) return "The field terminal may have rows and columns (1 to 65535), and type";
        } else {
            return "The fields must be task, sidecar, command and terminal";
        }
    }
    return r->task.p ? NULL : "The field task is required";
}

/* Not even the origin of -enable_cors_for may run commands. Returns NULL, or why the status is 403. */
static const char *why_forbidden(const struct page *p)
{
    if (!origin_may_write(p->request, (struct str){ 0 })) return "Web pages of other origins may not run commands";
    return flag_bool(p->site->c.flags, FLAG_enable_task_exec)
               ? NULL
               : "Commands in tasks are disabled. The scheduler needs -enable_task_exec";
}

static void describe_request(const struct exec_request *r, struct arena *a, struct audit_entry *audit)
{
    struct buf text = { 0 };
    buf_adds(&text, " task=");
    url_encode(r->task, &text);
    if (r->sidecar.n) buf_adds(&text, " sidecar=");
    url_encode(utf8_cut(r->sidecar, LIMIT_IDENTIFIER_BYTES), &text);
    if (r->terminal.rows) buf_adds(&text, " terminal=true");
    audit->target = arena_str(a, str_c(buf_cstr(&text)));

    buf_reset(&text);
    for (uint32_t i = 0; i < r->n_words; i++) buf_addf(&text, "%s%.*s", i ? " " : "", STR_ARG(r->words[i]));
    audit->detail = r->n_words ? arena_str(a, str_c(buf_cstr(&text))) : STR("(a shell)");
    buf_release(&text);
}

/* The words as one would type them in a shell, so that their boundaries show. Unset without words. */
static struct str typed_command(const struct exec_request *r, struct arena *a)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=.,:/@%";
    if (!r->n_words) return (struct str){ 0 };

    struct buf text = { 0 };
    for (uint32_t i = 0; i < r->n_words; i++) {
        struct str word = r->words[i];
        const char *separator = i ? " " : "";
        if (word.n && strspn(word.p, plain) == word.n)
            buf_addf(&text, "%s%s", separator, word.p);
        else
            add_shell_word(&text, separator, word);
    }
    return buf_take(&text, a);
}

/* Fills in the query. Returns 0, or a status with its reason in `why`. */
static int prepare_query(struct page *p, struct arena *a, struct exec_query *q, struct buf *why)
{
    const char *error = why_forbidden(p);
    if (error) return refuse(403, error, why);

    struct exec_request r = { 0 };
    error = read_request(p->request->body, a, &r);
    if (error) return refuse(400, error, why);

    const struct task *t = store_task(sched_store(p->view->sched), r.task);
    if (!t) return refuse(404, "There is no such task", why);

    q->audit.job = job_key_text(t->config->api->job, a);
    describe_request(&r, a, &q->audit);
    struct denial denial = { 0 };
    enum auth_verdict verdict = auth_exec(p->site->c.auth, p->user, t->config->api->job, &denial);
    denial_attach(&denial, p->request);
    buf_adds(why, buf_cstr(&denial.message));
    denial_release(&denial);
    if (verdict != AUTH_ALLOWED) return verdict == AUTH_LOGIN ? 401 : 403;

    struct task_place place;
    error = task_place_find(t, r.sidecar, p->view->settings->executors, a, &place);
    if (error) return refuse(404, error, why);

    q->script = task_place_script(&place, r.words, r.n_words, r.terminal_type, a);
    if (!t->slave_id.n) return refuse(409, "The task has no agent yet", why);
    error = exec_why_end(t);
    if (error) return refuse(409, error, why);
    if (!q->script.p) return refuse(409, "A command cannot enter the image of a Thermos task", why);

    q->command = typed_command(&r, a);
    q->job = *t->config->api->job;
    q->task_id = t->id;
    q->agent_id = t->slave_id;
    q->framework_id = sched_framework_id(p->view->sched);
    q->mesos_task_id = place.mesos_task_id;
    q->unix_user = task_place_user(&place, flag_str(p->site->c.flags, FLAG_executor_user));
    q->terminal = r.terminal;
    q->in_docker = place.plan->in_docker;
    return 0;
}

void page_exec(struct page *p)
{
    struct site *s = p->site;
    struct arena a = { 0 };
    struct buf why = { 0 };
    struct exec_query q = {
        .audit = { .user = p->user, .client = auth_client(s->c.auth, p->request), .method = STR("/api/v1/exec") }
    };
    int status = prepare_query(p, &a, &q, &why);
    p->taken = true;

    if (status) {
        q.audit.outcome = arena_strf(&a, "%d", status);
        if (!q.audit.detail.p) q.audit.detail = str_c(buf_cstr(&why));
        audit_write(auth_audit(s->c.auth), &q.audit);
    }
    if (status == 401)
        gate_ask_login(s->gate, p->request, buf_cstr(&why));
    else if (status)
        exchange_reply_error(p->request, status, buf_cstr(&why));
    else
        execs_start(s->c.execs, p->request, &q);
    buf_release(&why);
    arena_release(&a);
}

/* Input needs the session's id, and the login of the user who started it. The session checks the permission. */
void page_exec_input(struct page *p)
{
    const char *forbidden = why_forbidden(p);
    p->taken = true;
    if (forbidden) {
        exchange_reply_error(p->request, 403, forbidden);
        return;
    }
    if (auth_is_on(p->site->c.auth) && !p->user.p) {
        gate_ask_login(p->site->gate, p->request, "Authentication required.\n");
        return;
    }

    struct arena a = { 0 };
    struct exec_input input = { .session = query_value(p->request->query, "session", &a),
                                .user = p->user,
                                .resize = { (uint16_t)page_number(p, "rows", 0, UINT16_MAX),
                                            (uint16_t)page_number(p, "columns", DEFAULT_COLUMNS, UINT16_MAX) },
                                .eof = page_number(p, "eof", 0, 1) };
    execs_input(p->site->c.execs, p->request, &input);
    arena_release(&a);
}
