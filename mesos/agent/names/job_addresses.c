#include "mesos/agent/names/job_addresses.h"

#include "core/base/text.h"

#include <arpa/inet.h>
#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <stdio.h>

enum { LINE_BYTES = 512, MAX_LINES = 1 << 16, LOOPBACK_AGENTS = 16 };

void job_addresses_release(struct job_addresses *all)
{
    while (all->names.first) map_remove(&all->names, all->names.first);
    arena_release(&all->arena);
    *all = (struct job_addresses){ .path = all->path };
}

/* 0 unless the word, which may be NULL, is a port. */
static uint16_t read_port(const char *word)
{
    int64_t port;
    return word && text_parse_i64(str_c(word), &port) && port > 0 && port <= UINT16_MAX ? (uint16_t)port : 0;
}

/* `rest` is what follows the protocol. */
static void read_forward(struct job_addresses *all, struct job_forward f, char *rest)
{
    f.port = read_port(strtok_r(NULL, " \n", &rest));
    const char *agent = strtok_r(NULL, " \n", &rest);
    f.target.sin_family = AF_INET;
    f.target.sin_port = htons(read_port(strtok_r(NULL, " \n", &rest)));
    if (!f.port || !agent || !f.target.sin_port || inet_pton(AF_INET, agent, &f.target.sin_addr) != 1) return;

    f.next = all->forwards;
    all->forwards = ARENA_NEW(&all->arena, struct job_forward);
    *all->forwards = f;
}

static void read_line(struct job_addresses *all, char *line)
{
    char *rest = NULL, *first = strtok_r(line, " \n", &rest), *name = strtok_r(NULL, " \n", &rest);
    struct in_addr address;
    if (!first || inet_pton(AF_INET, first, &address) != 1) return;
    if (!name) {
        all->base = ntohl(address.s_addr);
        return;
    }

    if (strcmp(name, "tcp") == 0 || strcmp(name, "udp") == 0) {
        read_forward(all, (struct job_forward){ .address = address, .is_udp = name[0] == 'u' }, rest);
        return;
    }

    for (char *c = name; *c; c++) *c = (char)tolower((uint8_t)*c);
    if (map_find(&all->names, str_c(name))) return;
    struct job_name *job = ARENA_NEW(&all->arena, struct job_name);
    job->address = address;
    map_add(&all->names, &job->by_name, arena_str(&all->arena, str_c(name)));
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_ino == b->st_ino && a->st_size == b->st_size && a->st_mtim.tv_sec == b->st_mtim.tv_sec &&
           a->st_mtim.tv_nsec == b->st_mtim.tv_nsec;
}

void job_addresses_refresh(struct job_addresses *all)
{
    if (!all->path) return;

    /* Another failure, such as a lack of descriptors, must not bring the addresses of agents back. */
    FILE *f = fopen(all->path, "re");
    if (!f && errno == ENOENT) job_addresses_release(all);
    if (!f) return;

    struct stat now;
    if (fstat(fileno(f), &now) == 0 && !is_same_file(&now, &all->read_at)) {
        job_addresses_release(all);
        all->read_at = now;
        char line[LINE_BYTES];
        for (int n = 0; n < MAX_LINES && fgets(line, sizeof(line), f); n++) read_line(all, line);
    }
    (void)fclose(f);
}

bool job_addresses_write(const struct job_addresses *all, struct str query, struct buf *out)
{
    char name[DNS_QUESTION_BYTES];
    const struct job_name *job = (struct job_name *)map_find(&all->names, dns_question_name(query, name));
    if (job) dns_write_address(out, query, job->address);
    return job != NULL;
}

struct in_addr job_addresses_for_containers(const struct job_addresses *all, struct in_addr address)
{
    uint32_t number = ntohl(address.s_addr), before_first = INADDR_LOOPBACK - 1;
    if (!all->base || number <= before_first || number >= before_first + LOOPBACK_AGENTS) return address;
    return (struct in_addr){ htonl(all->base + (number - before_first)) };
}

struct in_addr job_addresses_resolver(const struct job_addresses *all)
{
    assert(all->base);
    return (struct in_addr){ htonl(all->base + 1) };
}
