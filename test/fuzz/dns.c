/* Any message to -dns_port gets no response, or one within the size limit that ldns can read. */
#include "admin/api/dns/responder.h"
#include "core/base/limits.h"

#include <assert.h>
#include <ldns/ldns.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void add_job(struct sched *s, const char *name, int32_t instances)
{
    struct arena a = { 0 };
    struct api_job_key key = { STR("r"), STR("e"), str_c(name) };
    struct api_task_config config = { .job = &key };
    struct api_task_event event = { .has_timestamp = true, .has_status = true, .status = API_SCHEDULE_STATUS_RUNNING };
    for (int32_t i = 0; i < instances; i++) {
        struct api_assigned_task assigned = { .task_id = arena_strf(&a, "%s-%d", name, i),
                                              .slave_id = arena_strf(&a, "agent-%d", i),
                                              .slave_host =
                                                  arena_strf(&a, i % 3 ? "10.0.0.%d" : "2001:db8::%d", i % 200),
                                              .task = &config,
                                              .has_assigned_ports = true,
                                              .n_assigned_ports = 1,
                                              .assigned_ports_keys = &STR("p"),
                                              .assigned_ports = &(int32_t){ 31000 + i },
                                              .has_instance_id = true,
                                              .instance_id = i };
        struct api_scheduled_task task = { .assigned_task = &assigned,
                                           .has_status = true,
                                           .status = API_SCHEDULE_STATUS_RUNNING,
                                           .has_task_events = true,
                                           .n_task_events = 1,
                                           .task_events = &event };
        struct api_save_tasks save = { .has_tasks = true, .n_tasks = 1, .tasks = &task };
        int err = sched_apply(s, &(struct api_op){ .save_tasks = &save });
        assert(err == 0);
    }
    arena_release(&a);
}

static bool always(void *arg)
{
    (void)arg;
    return true;
}

/* All hosts are IP literals, so no lookup starts and the loop need not run. */
static struct responder *open_responder(void)
{
    static struct sched_config config;
    sched_config_defaults(&config);
    struct stats *stats = stats_new();
    struct sched *s = sched_new(&config, stats);
    add_job(s, "a", 3);
    add_job(s, "b", 600);
    add_job(s, "C.d", 1);
    add_job(s, "c.D", 1);

    struct responder_config c = { .domain = "z",
                                  .zone = dns_zone_new(s, dns_hosts_new(uv_default_loop(), stats), STR("10.0.0.1")),
                                  .stats = stats,
                                  .is_current = always };
    struct responder *r = NULL;
    int err = responder_new(&c, &r);
    assert(err == 0);
    return r;
}

static void check_response(struct str response, const uint8_t *query, size_t max_bytes)
{
    if (!response.n) return;
    assert(response.n <= max_bytes);
    assert(memcmp(response.p, query, 2) == 0);

    ldns_pkt *packet = NULL;
    ldns_status status = ldns_wire2pkt(&packet, (const uint8_t *)response.p, response.n);
    assert(status == LDNS_STATUS_OK);
    assert(ldns_pkt_qr(packet) && !ldns_pkt_ra(packet));
    assert(ldns_pkt_get_rcode(packet) == LDNS_RCODE_NOERROR || ldns_pkt_ancount(packet) == 0);
    ldns_pkt_free(packet);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    static struct responder *r;
    if (!r) r = open_responder();
    check_response(responder_respond(r, data, n, DNS_UDP), data, LIMIT_DNS_UDP_BYTES);
    check_response(responder_respond(r, data, n, DNS_TCP), data, LIMIT_DNS_TCP_BYTES);
    return 0;
}
