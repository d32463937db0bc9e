/* The command line of mesos-local: --name=value, --name value, --name and --no-name for switches. */
#ifndef AURORA_MESOS_LOCAL_OPTIONS_H
#define AURORA_MESOS_LOCAL_OPTIONS_H

#include "core/base/buf.h"
#include "mesos/local/testing/sim.h"

struct options {
    const char *ip, *hostname, *work_dir, *credentials, *agent_resources, *attributes;
    const char *agent_hostname, *calls, *private_file, *container_engine, *cni_network, *shared_ports;
    const char *reserved_accounts, *public_ports, *fetch_ca, *cgroup_parent, *job_addresses;
    const char *cgroup_root; /* no option: main() finds it for --server */
    uint16_t port, dns_port;
    uint32_t agents, max_processes, gc_headroom;
    bool switch_user, simulate, authenticate, help, verbose, server, keep_key, control;
    bool enforce_memory, enforce_disk, trim_output, http_command_executor, stop_gracefully;
    uint64_t seed;
    int64_t allocation_interval_ms, agent_reregister_ms, authentication_timeout_ms, gc_delay_ms;
    int64_t image_gc_delay_ms;
    struct sim_script script;
};

/* The strings of the result point into argv. ERR_MALFORMED, with a message for the user in err_text. */
int options_parse(int argc, char **argv, struct options *ret, struct buf *err_text);
/* Appends the text that --help prints. */
void options_usage(struct buf *out);
/* Parses "500ms", "1.5secs", "10mins", "2hrs", "3s" or "7" (seconds). ERR_MALFORMED, also for a negative value. */
int duration_parse(struct str text, int64_t *ret_ms);

#endif
