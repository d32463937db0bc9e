/* /structdump: a task or a cron job as it is stored. */
#include "admin/api/http/pool_page.h"

#include "admin/api/http/access.h"
#include "core/json/write.h"
#include "core/sched/sched.h"
#include "core/store/store.h"
#include "core/thrift/job_key.h"

static const char usage[] = "<html>Print the internal thrift structure of task or cronjob. <p>Usage: "
                            "/structdump/task/{task_id} or /structdump/cron/{role}/{env}/{job}</p></html>";

/* The data of the page is the descriptor's address, followed by the value in TBinary, which is quick to copy. */
static int write_dump(struct pool_page *p, struct buf *out)
{
    const struct tdesc *d;
    const size_t head = sizeof(const struct tdesc *);
    memcpy(&d, p->data.data, head);
    void *obj = arena_alloc(&p->arena, d->size);
    struct buf json = { 0 }, pretty = { 0 };
    if (tbinary_read(p->data.data + head, p->data.len - head, d, obj, &p->arena, NULL) == 0 &&
        json_write(&json, d, obj, JSON_GSON | JSON_UNION_KEY) == 0) {
        json_layout(&pretty, buf_str(&json), LAYOUT_PRETTY, 0);
        buf_adds(out, "<pre>");
        html_escape(buf_take(&pretty, &p->arena), out);
        buf_adds(out, "</pre>\n");
    }
    html_end(out);
    buf_release(&json);
    return 0;
}

/* obj: NULL if there is no such thing. */
static void write_page(struct page *p, const char *kind, struct str id, const struct tdesc *d, const void *obj)
{
    struct buf heading = { 0 }, data = { 0 };
    buf_addf(&heading, "%s %.*s", kind, STR_ARG(id));
    html_begin(p->out, "Aurora Struct Dump", buf_cstr(&heading));
    buf_release(&heading);
    if (!obj) {
        buf_adds(p->out, "<p>Exception: Entity not found</p>\n");
        html_end(p->out);
        return;
    }
    buf_add(&data, &d, sizeof(const struct tdesc *));
    (void)tbinary_write(&data, d, obj); /* it was written to the log in the same way */
    page_from_pool(p, (struct pool_page){ .data = data, .write = write_dump });
}

void page_dump_task(struct page *p)
{
    const struct task *t = store_task(sched_store(p->view->sched), p->rest);
    if (t && !access_allows_job(p, t->config->api->job)) return;
    struct arena arena = { 0 };
    struct api_scheduled_task api = { 0 };
    if (t) task_to_api(t, &api, &arena);
    write_page(p, "Task", p->rest, &api_scheduled_task_desc, t ? &api : NULL);
    arena_release(&arena);
}

void page_dump_cron(struct page *p)
{
    struct api_job_key key = job_key_split(p->rest);
    if (!job_key_valid(&key)) {
        page_refuse(p, 500, "Invalid job key\n"); /* the status is Aurora's */
        return;
    }
    if (!access_allows_job(p, &key)) return;
    write_page(p, "Cron job", p->rest, &api_job_configuration_desc, store_cron_job(sched_store(p->view->sched), &key));
}

void page_dump_usage(struct page *p)
{
    p->status = 400;
    html_escape(str_c(usage), p->out);
}
