#include "mesos/local/options.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/base/quantity.h"
#include "mesos/local/agent/network/port_list.h"

#include <stdlib.h>
#include <unistd.h>

enum kind { TEXT, PORT, COUNT, SEED, DURATION, SWITCH, SCRIPT };

struct option {
    const char *name;
    enum kind kind;
    size_t offset;
    const char *fallback, *help;
};

#define AT(field) offsetof(struct options, field)
static const struct option options[] = {
    { "ip", TEXT, AT(ip), "127.0.0.1", "address to listen on" },
    { "port", PORT, AT(port), "0", "port to listen on; 0: any" },
    { "hostname", TEXT, AT(hostname), NULL, "host name of the master; by default its address" },
    { "agents", COUNT, AT(agents), "1", "number of agents" },
    { "agent-resources", TEXT, AT(agent_resources), "cpus:4;mem:4096;disk:10000;ports:[31000-32000]",
      "resources of each agent, in Mesos's form; name(role) is reserved, name{REV} revocable" },
    { "shared-ports", TEXT, AT(shared_ports), NULL,
      "ports that every agent offers in addition, like \"[1024-9999]\"; for tasks that bind their agent's address" },
    { "attributes", TEXT, AT(attributes), "",
      "attributes of each agent, like \"rack:r%d;zone:a\"; %d stands for its number, from 1" },
    { "agent-hostname", TEXT, AT(agent_hostname), "localhost", "host name of each agent, also with %d" },
    { "work-dir", TEXT, AT(work_dir), NULL, "directory for sandboxes; by default a new one in /tmp, which is kept" },
    { "switch-user", SWITCH, AT(switch_user), "true",
      "run commands as the user that their tasks name; without effect unless started as root" },
    { "enforce-memory", SWITCH, AT(enforce_memory), NULL, "kill commands that exceed their memory limit" },
    { "enforce-disk", SWITCH, AT(enforce_disk), NULL, "kill tasks that exceed their disk or volume; otherwise warn" },
    { "trim-output", SWITCH, AT(trim_output), "true", "keep the output of Aurora's tasks within their disk" },
    { "gc-delay", DURATION, AT(gc_delay_ms), "0", "time after which a terminated task's sandbox is removed; 0: never" },
    { "image-gc-delay", DURATION, AT(image_gc_delay_ms), "0",
      "time after which an unused image is removed, if mesos-local has pulled it; 0: never" },
    { "gc-headroom", COUNT, AT(gc_headroom), "0",
      "percentage of the disk; if less is free, both delays are at most 10 minutes" },
    { "container-engine", TEXT, AT(container_engine), "auto",
      "what runs images: docker, podman, none, or auto for the first that works" },
    { "cni-network", TEXT, AT(cni_network), "aurora", "name of the CNI network, in which ports can be mapped" },
    { "dns-port", PORT, AT(dns_port), "0",
      "the scheduler's -dns_port at --ip; lets tasks call jobs by name where the attribute aurora_dns is the agent's "
      "address" },
    { "job-addresses", TEXT, AT(job_addresses), NULL,
      "the file `names` of aurora-addresses; while it exists, names give the addresses of jobs" },
    { "http-command-executor", SWITCH, AT(http_command_executor), NULL,
      "keep the result of a command that exits while its agent restarts" },
    { "stop-gracefully", SWITCH, AT(stop_gracefully), NULL,
      "at the first signal, give tasks their grace period; a second one kills them" },
    { "simulate", SWITCH, AT(simulate), NULL, "run no commands: each task follows the script" },
    { "script", SCRIPT, AT(script), NULL,
      "what simulated tasks do: \"starting=0 running=0 lifetime=1000-5000 outcome=finished:9,failed:1 kill=0\"" },
    { "allocation-interval", DURATION, AT(allocation_interval_ms), "1secs", "time between two rounds of offers" },
    { "agent-reregister-timeout", DURATION, AT(agent_reregister_ms), "10mins",
      "time after which a disconnected agent becomes unreachable" },
    { "authentication-timeout", DURATION, AT(authentication_timeout_ms), "15secs", "time limit for one attempt" },
    { "credentials", TEXT, AT(credentials), NULL,
      "file with principals and secrets: lines \"principal secret\" or Mesos's JSON" },
    { "authenticate", SWITCH, AT(authenticate), NULL, "frameworks must authenticate" },
    { "private", TEXT, AT(private_file), NULL,
      "file to which a new TLS key and certificate are written; only their holders may connect" },
    { "keep-key", SWITCH, AT(keep_key), NULL, "use the file of --private as it is, if it exists" },
    { "control", SWITCH, AT(control), "true", "serve /control/, with which tests inject faults" },
    { "server", SWITCH, AT(server), NULL,
      "isolate tasks, leave containers to the next start at SIGHUP, and offer the machine's mem and disk and any cpus "
      "where --agent-resources omits them; needs root and --private" },
    { "max-processes", COUNT, AT(max_processes), "0",
      "processes and threads of a container, and with --server of a command; 0: any number" },
    { "cgroup-parent", TEXT, AT(cgroup_parent), NULL,
      "cgroup or slice for the containers of tasks; for commands too, if --server runs in it" },
    { "reserved-accounts", TEXT, AT(reserved_accounts), "",
      "users and groups as which no task runs, like \"aurora,docker\"; needs --private" },
    { "public-ports", TEXT, AT(public_ports), "",
      "ports that containers publish on all addresses, like \"5432,8000-8010\"" },
    { "fetch-ca", TEXT, AT(fetch_ca), NULL, "file with CAs that the fetcher trusts besides those in /etc/ssl/certs" },
    { "calls", TEXT, AT(calls), NULL, "file to which each message of a scheduler is appended: its name, and base64" },
    { "seed", SEED, AT(seed), NULL, "seed of all random numbers; by default from the clock" },
    { "verbose", SWITCH, AT(verbose), NULL, "log each task and offer" },
    { "help", SWITCH, AT(help), NULL, "show this help" },
};
enum { N_OPTIONS = sizeof(options) / sizeof(*options) };

int duration_parse(struct str text, int64_t *ret_ms)
{
    double seconds;
    if (!quantity_duration(text, QUANTITY_SECONDS, QUANTITY_UNIT_OPTIONAL, &seconds) || seconds > 1e11)
        return ERR_MALFORMED;
    *ret_ms = (int64_t)(seconds * 1000 + 0.5);
    return 0;
}

static bool parse_number(const char *text, uint64_t max, uint64_t *ret)
{
    char *end;
    if (*text < '0' || *text > '9') return false;
    unsigned long long v = strtoull(text, &end, 10);
    if (*end || v > max) return false;
    *ret = v;
    return true;
}

static bool store(const struct option *o, const char *value, struct options *to, struct buf *err_text)
{
    void *at = (char *)to + o->offset;
    uint64_t v = 0;
    bool ok = true;
    switch (o->kind) {
    case TEXT:
        *(const char **)at = value;
        break;
    case PORT:
        ok = parse_number(value, UINT16_MAX, &v);
        if (ok) *(uint16_t *)at = (uint16_t)v;
        break;
    case COUNT:
        ok = parse_number(value, LIMIT_LOCAL_AGENTS, &v);
        if (ok) *(uint32_t *)at = (uint32_t)v;
        break;
    case SEED:
        ok = parse_number(value, UINT64_MAX, &v);
        if (ok) *(uint64_t *)at = v;
        break;
    case DURATION:
        ok = duration_parse(str_c(value), at) == 0;
        break;
    case SCRIPT:
        return sim_parse(str_c(value), at, err_text) == 0;
    case SWITCH:
        ok = strcmp(value, "true") == 0 || strcmp(value, "false") == 0;
        if (ok) *(bool *)at = value[0] == 't';
        break;
    }
    if (!ok) buf_addf(err_text, "--%s: invalid value '%s'", o->name, value);
    if (!ok && (o->kind == PORT || o->kind == COUNT))
        buf_addf(err_text, "; must be from 0 to %d", o->kind == PORT ? UINT16_MAX : LIMIT_LOCAL_AGENTS);
    return ok;
}

static const struct option *find(const char *name, size_t n)
{
    for (size_t i = 0; i < N_OPTIONS; i++)
        if (strlen(options[i].name) == n && strncmp(options[i].name, name, n) == 0) return &options[i];
    return NULL;
}

/* Parses one word of the command line, and the next word as its value if it needs one. */
static bool parse_word(int argc, char **argv, int *i, struct options *to, struct buf *err_text)
{
    const char *word = argv[*i] + 2, *eq;
    if (strncmp(argv[*i], "--", 2) != 0 || !*word) {
        buf_addf(err_text, "'%s' is not an option", argv[*i]);
        return false;
    }
    eq = strchr(word, '=');
    size_t n = eq ? (size_t)(eq - word) : strlen(word);
    const struct option *o = find(word, n);
    if (!o && !eq && strncmp(word, "no-", 3) == 0) {
        o = find(word + 3, n - 3);
        if (o && o->kind == SWITCH) return store(o, "false", to, err_text);
        o = NULL;
    }
    if (!o) {
        buf_addf(err_text, "unknown option --%.*s", (int)n, word);
        return false;
    }
    if (eq) return store(o, eq + 1, to, err_text);
    if (o->kind == SWITCH) return store(o, "true", to, err_text);
    if (*i + 1 == argc) {
        buf_addf(err_text, "--%s needs a value", o->name);
        return false;
    }
    return store(o, argv[++*i], to, err_text);
}

static bool check(const struct options *o, struct buf *err_text)
{
    if (o->allocation_interval_ms <= 0) {
        buf_adds(err_text, "--allocation-interval must be more than 0");
        return false;
    }
    const char *engine = o->container_engine;
    if (strcmp(engine, "auto") != 0 && strcmp(engine, "docker") != 0 && strcmp(engine, "podman") != 0 &&
        strcmp(engine, "none") != 0) {
        buf_adds(err_text, "--container-engine must be auto, docker, podman or none");
        return false;
    }
    if ((o->server || o->keep_key || *o->reserved_accounts) && !o->private_file) {
        buf_adds(err_text, "--server, --keep-key and --reserved-accounts need --private");
        return false;
    }
    if (o->server && (geteuid() != 0 || !o->switch_user || !o->work_dir)) {
        buf_adds(err_text, "--server needs root, --switch-user and --work-dir");
        return false;
    }
    if (port_list_find(o->public_ports, 0) == PORT_LIST_MALFORMED) {
        buf_addf(err_text, "--public-ports must be like 5432,8000-8010 (got '%s')", o->public_ports);
        return false;
    }
    if (o->gc_headroom > 100) {
        buf_addf(err_text, "--gc-headroom must be from 0 to 100 (got %u)", o->gc_headroom);
        return false;
    }
    if (o->authenticate && !o->credentials) {
        buf_adds(err_text, "--authenticate needs --credentials");
        return false;
    }
    return true;
}

int options_parse(int argc, char **argv, struct options *ret, struct buf *err_text)
{
    struct options o = { 0 };
    sim_defaults(&o.script);
    for (size_t i = 0; i < N_OPTIONS; i++)
        if (options[i].fallback && !store(&options[i], options[i].fallback, &o, err_text)) return ERR_MALFORMED;
    for (int i = 1; i < argc; i++)
        if (!parse_word(argc, argv, &i, &o, err_text)) return ERR_MALFORMED;
    if (!o.help && !check(&o, err_text)) return ERR_MALFORMED;
    *ret = o;
    return 0;
}

void options_usage(struct buf *out)
{
    buf_adds(out, "mesos-local: a Mesos master with agents in one process.\n\n");
    for (size_t i = 0; i < N_OPTIONS; i++) {
        const struct option *o = &options[i];
        int n = (int)strlen(o->name);
        buf_addf(out, "  --%s%*s %s", o->name, n < 24 ? 24 - n : 0, "", o->help);
        if (o->fallback && o->fallback[0]) buf_addf(out, " (%s)", o->fallback);
        buf_addc(out, '\n');
    }
}
