/* aurora-names: keeps the names of jobs resolvable on an agent while no scheduler answers. */
#include "core/base/text.h"
#include "mesos/agent/names/keeper.h"
#include "net/addr.h"

#include <stdio.h>

#define USAGE "Usage: aurora-names [--job-addresses=FILE] PORT SCHEDULER_PORT SCHEDULER_ADDRESS...\n"
#define FILE_OPTION "--job-addresses="

enum { FIRST_ADDRESS = 3, EXIT_USAGE = 2 };

static bool read_port(const char *text, uint16_t *ret)
{
    int64_t port;
    if (!text_parse_i64(str_c(text), &port) || port < 1 || port > UINT16_MAX) {
        (void)fprintf(stderr, "aurora-names: a port must be from 1 to 65535 (got \"%s\")\n", text);
        return false;
    }
    *ret = (uint16_t)port;
    return true;
}

int main(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "--help") == 0) return fputs(USAGE, stdout) < 0;

    struct keeper_config config = { .serves_containers = true };
    if (argc > 1 && strncmp(argv[1], FILE_OPTION, strlen(FILE_OPTION)) == 0) {
        config.addresses_file = argv[1] + strlen(FILE_OPTION);
        argv++;
        argc--;
    }

    int n = argc - FIRST_ADDRESS;
    if (n < 1 || n > LOOKUP_SERVERS) {
        (void)fprintf(stderr, USAGE "It takes 1 to %d addresses.\n", LOOKUP_SERVERS);
        return EXIT_USAGE;
    }

    uint16_t scheduler_port;
    struct sockaddr_storage servers[LOOKUP_SERVERS] = { 0 };
    if (!read_port(argv[1], &config.port) || !read_port(argv[2], &scheduler_port)) return EXIT_USAGE;
    for (int i = 0; i < n; i++) {
        if (addr_parse(argv[FIRST_ADDRESS + i], scheduler_port, &servers[i]) == 0) continue;
        (void)fprintf(stderr, "aurora-names: \"%s\" is not an IP address\n", argv[FIRST_ADDRESS + i]);
        return EXIT_USAGE;
    }

    (void)signal(SIGPIPE, SIG_IGN);
    config.servers = servers;
    config.n_servers = (uint32_t)n;
    if (!keeper_open(uv_default_loop(), &config)) {
        (void)fprintf(stderr, "aurora-names: cannot listen on 127.0.0.1:%u\n", config.port);
        return 1;
    }
    return uv_run(uv_default_loop(), UV_RUN_DEFAULT);
}
