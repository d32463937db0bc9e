/* The client's readers of Aurora's JSON, clusters.json and lists of hosts, on the same bytes. No Python is run. */
#include "admin/client/jobfile/aurora/config.h"
#include "admin/client/lib/clusters_file.h"
#include "admin/client/operator/admin.h"

#include <assert.h>
#include <stdio.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void read_job(struct str text)
{
    const char *at, *why;
    const struct node *root = node_parse(text, &client.arena, &at, &why);
    if (!root) return;

    struct source s = { .path = "file", .text = text, .is_strict = text.n % 2 };
    struct job job = { .settings = ARENA_NEW(&client.arena, struct api_job_update_settings) };
    aurora_job_read(&s, root, &job);
    if (s.status) return;

    const struct api_executor_config *executor = job.description->task_config->executor_config;
    if (!str_eq(executor->name, STR(THERMOS_EXECUTOR))) return;
    root = node_parse(executor->data.str, &client.arena, &at, &why);
    assert(root);
    thermos_data_equivalent(text, executor->data.str);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    /* The readers print their messages. Sanitizers write to the file descriptor, which stays as it is. */
    static FILE *discard;
    if (!discard) stderr = discard = fopen("/dev/null", "we");

    struct str text = arena_str(&client.arena, (struct str){ (const char *)data, (uint32_t)n });
    struct buf message = { 0 };
    struct clusters clusters;
    struct hosts hosts;
    int err = clusters_file_read(&(struct json_file){ "file", text, &client.arena, &message, NULL }, &clusters);
    assert((err != 0) == (message.len != 0));
    hosts_read(text.p, NULL, &hosts);
    read_job(text);

    buf_release(&message);
    arena_release(&client.arena);
    return 0;
}
