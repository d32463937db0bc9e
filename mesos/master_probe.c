#include "mesos/master_probe.h"

#include "mesos/proto.h"

#include "mesos/messages.pb-c.h"

#define PROCESS_ID "aurora-master-probe"
enum { INTERVAL_MS = 500, PROBES_PER_CONNECTION = 4 };

static void on_message(struct lp_process *process, const struct upid *from, struct str name, const void *body, size_t n,
                       void *arg)
{
    struct master_probe *p = arg;
    (void)process, (void)name, (void)body, (void)n;
    if (!upid_eq(from, &p->master)) return;
    bool after_silence = p->unanswered > 1;
    p->unanswered = 0;
    p->on_response(after_silence, p->arg);
}

int master_probe_open(struct master_probe *p, struct libprocess *lp)
{
    return lp_spawn(lp, PROCESS_ID, &(struct lp_handlers){ .on_message = on_message, .arg = p }, &p->process);
}

void master_probe_close(struct master_probe *p)
{
    if (p->process) lp_terminate(p->process);
}

void master_probe_send(struct master_probe *p, const char *master, uint64_t now_ms)
{
    if (now_ms < p->sent_ms + INTERVAL_MS || upid_parse(str_c(master), &p->master) != 0) return;
    p->sent_ms = now_ms;
    /* After a partition, TCP may wait for minutes before it retransmits on the old connection. */
    if (++p->unanswered % PROBES_PER_CONNECTION == 0) lp_relink(p->process, &p->master);

    char name[] = PROCESS_ID;
    Mesos__FrameworkInfo framework = MESOS__FRAMEWORK_INFO__INIT;
    framework.user = framework.name = name;
    Mesos__Internal__ReregisterFrameworkMessage m = MESOS__INTERNAL__REREGISTER_FRAMEWORK_MESSAGE__INIT;
    m.framework = &framework;

    struct buf body = { 0 };
    proto_pack(&m, &body);
    (void)lp_send(p->process, &p->master, proto_name(&m), body.data, body.len);
    buf_release(&body);
}
