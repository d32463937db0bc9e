/* /api/v1/check and /release: what `aurora_admin check` reads. Neither waits for an agent. */
#include "admin/api/http/endpoints.h"

#include "admin/api/agents/check_report.h"
#include "admin/api/http/elsewhere.h"
#include "admin/server/cluster/group_status.h"
#include "admin/server/cluster/servers.h"
#include "admin/server/config/settings.h"
#include "core/json/write.h"
#include "core/launch/agent_features.h"
#include "log/stream.h"
#include "mesos/driver.h"

#include "build_info.h"

#include <stdlib.h>

/* What the client is charged for each agent on the page. */
enum { AGENT_BYTES = 256 };

struct check_page {
    struct exchange x;             /* first */
    struct survey_results results; /* a copy, with a reference to its list */
    uint32_t disabled;
};

/* The features that this scheduler's flags turn off: see agent_feature.enabled_by. */
static uint32_t disabled_features(const struct page *p)
{
    const struct sched_config *c = &p->view->settings->sched;
    uint32_t disabled = 0;
    if (!c->has_mesos_role) disabled |= feature_bit(FEATURE_DATA);
    if (!c->allow_container_volumes) disabled |= feature_bit(FEATURE_VOLUMES);
    if (!c->allow_docker) disabled |= feature_bit(FEATURE_DOCKER);
    if (!flag_bool(p->site->c.flags, FLAG_enable_task_exec)) disabled |= feature_bit(FEATURE_EXEC);
    if (!c->dns_domain.p) disabled |= feature_bit(FEATURE_SHORT_NAMES);
    return disabled;
}

static struct str https_state(const struct page *p)
{
    if (flag_bool(p->site->c.flags, FLAG_require_https)) return str_c("required");
    return str_c(p->view->https_port ? "offered" : "off");
}

static struct str config_references_state(const struct page *p)
{
    if (p->view->settings->sched.dlog_config_references) return STR("on");
    if (p->view->stream && stream_has_references(p->view->stream)) return STR("until-snapshot");
    return STR("off");
}

void page_release(struct page *p)
{
    uint32_t disabled = disabled_features(p);
    buf_addc(p->out, '{');
    json_add_string_field(p->out, "host", p->view->settings->hostname);
    json_add_string_field(p->out, "release", STR(BUILD_VERSION));
    enum access access = auth_reads_are_private(p->site->c.auth) ? ACCESS_CLOSED : ACCESS_OPEN;
    json_add_string_field(p->out, "access", str_c(access_name(access)));
    json_add_string_field(p->out, "https", https_state(p));
    json_add_string_field(p->out, "configReferences", config_references_state(p));
    json_begin_object_field(p->out, "off");
    for (enum agent_feature_id id = 0; id < N_FEATURES; id++)
        if (disabled & feature_bit(id))
            json_add_string_field(p->out, agent_features[id].name, str_c(agent_features[id].enabled_by));
    buf_adds(p->out, "}}");
}

/* Responds 202 and returns true while the survey that the client names has not completed. */
static bool defer_to_survey(struct page *p)
{
    struct agent_survey *survey = p->site->c.survey;
    int64_t wanted = page_number(p, "survey", -1, INT64_MAX);
    if (wanted < 0) return false;

    /* A number beyond the next one is that of an earlier leader. */
    uint64_t number = (uint64_t)wanted;
    if (number == 0 || number > survey_last_started(survey)) number = survey_request(survey);
    if (number <= survey_last_completed(survey)) return false;

    p->status = 202;
    buf_addf(p->out, "{\"survey\":%llu}", (unsigned long long)number);
    return true;
}

/* The same for a round of the census. */
static bool defer_to_census(struct page *p)
{
    int64_t wanted = page_number(p, "census", -1, INT64_MAX);
    if (wanted < 0) return false;

    uint64_t round = census_request(p->view->census, (uint64_t)wanted);
    if (round <= census_results(p->view->census)->round) return false;

    p->status = 202;
    buf_addf(p->out, "{\"census\":%llu}", (unsigned long long)round);
    return true;
}

static void write_schedulers(struct page *p)
{
    const struct view *v = p->view;
    buf_addc(p->out, '{');
    json_add_name(p->out, STR("leader"));
    page_release(p);
    json_add_name(p->out, STR("others"));
    elsewhere_write_json(v->lead, flag_bool(p->site->c.flags, FLAG_require_https), p->out);
    group_status_write_voters(v->log, v->leadership, p->out);
    servers_write(&(struct servers){ census_results(v->census), v->peers, v->leadership, v->settings->hostname },
                  p->out);
    json_add_string_field(p->out, "backups", str_c(flag_text(p->site->c.flags, FLAG_backup_dir) ? "on" : "off"));
    json_add_bool_field(p->out, "registered", v->driver && driver_connected(v->driver));
}

static void write_in_pool(struct exchange *x)
{
    struct check_page *page = (struct check_page *)x;
    check_report_write(&x->answer.body, &page->results, page->disabled);
    buf_addc(&x->answer.body, '}');
    exchange_compress(x);
}

static void free_page(struct exchange *x)
{
    struct check_page *page = (struct check_page *)x;
    agents_return(page->results.list);
    free(page->results.agents);
    free(page);
}

void page_check(struct page *p)
{
    if (defer_to_survey(p) || defer_to_census(p)) return;
    write_schedulers(p);

    const struct survey_results *results = survey_results(p->site->c.survey);
    size_t n = results->list ? results->list->n : 0;
    struct check_page *page = xcalloc(1, sizeof(*page));
    page->disabled = disabled_features(p);
    page->results = *results;
    page->results.agents = xcalloc(n + 1, sizeof(*results->agents));
    if (n) memcpy(page->results.agents, results->agents, n * sizeof(*results->agents));
    if (results->list) results->list->refs++;

    page->x.free = free_page;
    page->x.answer = (struct rpc_answer){ .status = 200, .content_type = p->content_type, .body = *p->out };
    *p->out = (struct buf){ 0 };
    p->taken = true;
    exchange_begin(&page->x, p->request, p->site->c.loop);
    if (page_charge(&page->x, n * AGENT_BYTES)) exchange_offload(&page->x, write_in_pool, exchange_send);
}
