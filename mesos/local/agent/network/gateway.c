#include "mesos/local/agent/network/gateway.h"

#include "mesos/local/agent/container/container.h"
#include "mesos/local/agent/container/container_options.h"
#include "mesos/agent/output/paths.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

/* Paths in the container. The program finds the libraries of a zip in ../lib. */
#define DIRECTORY "/gateway"
#define PROGRAM "/program/bin/mesos-local"
#define LIBRARIES "/program/lib"
#define SOCKET_NAME "socket"
/* A link in the directory, whose target is the name of the container. */
#define CONTAINER_LINK "container"

/* The process sends this many pairs of sockets in advance, and another for each byte that it receives. */
enum { SPARE_PAIRS = 16, CONNECT_TIMEOUT_MS = 30000, RECONNECT_US = 50000 };

struct gateway {
    enum gateway_state state;
    struct engine *engine;
    struct sandbox directory;
    struct container *container;
    int listener, connection; /* -1: none */
    uint64_t deadline_ms;     /* for the connection; 0 until the container runs */
    struct in_addr address, netmask;
    struct buf failure;
};

struct socket_pair {
    int tcp, udp;
};

union pair_message {
    struct cmsghdr header;
    char bytes[CMSG_SPACE(sizeof(struct socket_pair))];
};

/* ---------------- the process in the container ---------------- */

static bool send_new_pair(int connection)
{
    struct socket_pair pair = { socket(AF_INET, SOCK_STREAM, 0), socket(AF_INET, SOCK_DGRAM, 0) };
    union pair_message control = { 0 };
    control.header.cmsg_len = CMSG_LEN(sizeof(pair));
    control.header.cmsg_level = SOL_SOCKET;
    control.header.cmsg_type = SCM_RIGHTS;
    memcpy(CMSG_DATA(&control.header), &pair, sizeof(pair));

    struct msghdr m = {
        .msg_iov = &(struct iovec){ "", 1 }, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof(control)
    };
    bool is_sent = sendmsg(connection, &m, MSG_NOSIGNAL) == 1;
    close(pair.tcp);
    close(pair.udp);
    return is_sent;
}

/* Until mesos-local exits. False if it cannot be reached. */
static bool send_pairs(void)
{
    struct sockaddr_un address = { AF_UNIX, DIRECTORY "/" SOCKET_NAME };
    int connection = socket(AF_UNIX, SOCK_SEQPACKET, 0);
    bool ok = connection >= 0 && connect(connection, (struct sockaddr *)&address, sizeof(address)) == 0;
    for (int i = 0; ok && i < SPARE_PAIRS; i++) ok = send_new_pair(connection);
    while (ok && read(connection, &(char){ 0 }, 1) == 1 && send_new_pair(connection)) continue;
    int error = errno;
    if (connection >= 0) close(connection);
    errno = error;
    return ok;
}

int gateway_main(void)
{
    if (!send_pairs()) {
        perror("Cannot send sockets to mesos-local");
        return 1;
    }

    /* Wait for the next mesos-local, since adopted containers have this address as their resolver. */
    for (;;) {
        usleep(RECONNECT_US);
        (void)send_pairs();
    }
}

/* ---------------- sockets ---------------- */

static bool take_pair(const struct gateway *g, struct socket_pair *ret)
{
    union pair_message control = { 0 };
    struct msghdr m = { .msg_iov = &(struct iovec){ &(char){ 0 }, 1 },
                        .msg_iovlen = 1,
                        .msg_control = &control,
                        .msg_controllen = sizeof(control) };
    if (recvmsg(g->connection, &m, MSG_DONTWAIT | MSG_CMSG_CLOEXEC) != 1) return false;
    (void)send(g->connection, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);

    /* At the limit of descriptors, only one of them may have arrived. */
    *ret = (struct socket_pair){ -1, -1 };
    if (m.msg_controllen) memcpy(ret, CMSG_DATA(&control.header), control.header.cmsg_len - CMSG_LEN(0));
    if (ret->tcp >= 0 && ret->udp < 0) close(ret->tcp);
    return ret->udp >= 0;
}

struct relay *gateway_open_relay(struct gateway *g, uint16_t port, struct relay_config c)
{
    assert(g->state == GATEWAY_READY);
    struct socket_pair pair;
    if (!take_pair(g, &pair)) return NULL;

    c.loop = g->engine->loop;
    c.tcp_fd = pair.tcp;
    c.udp_fd = pair.udp;
    c.address = (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = g->address };
    c.netmask = g->netmask;
    return relay_open(&c);
}

/* A socket answers for the interfaces of its own network. */
static bool ask_interface(int fd, unsigned long question, struct in_addr *ret)
{
    struct ifreq request = { .ifr_name = "eth0" };
    struct sockaddr_in answer;
    if (ioctl(fd, question, &request)) return false;
    memcpy(&answer, &request.ifr_addr, sizeof(answer));
    *ret = answer.sin_addr;
    return true;
}

/* Through a descriptor, because the path may be too long for a socket's address. -1 on failure. */
static int listen_in(const char *directory)
{
    int directory_fd = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (directory_fd < 0) return -1;
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    (void)snprintf(address.sun_path, sizeof(address.sun_path), "/proc/self/fd/%d/" SOCKET_NAME, directory_fd);
    (void)unlink(address.sun_path);

    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0 && (bind(fd, (struct sockaddr *)&address, sizeof(address)) || listen(fd, 1))) {
        close(fd);
        fd = -1;
    }
    close(directory_fd);
    return fd;
}

/* ---------------- the container ---------------- */

void gateway_add_program(const char *program, struct words *options)
{
    struct path libraries = path_format("%.*s/../lib", (int)(strrchr(program, '/') - program), program);
    if (access(libraries.text, F_OK) == 0) words_addf(options, "--volume=%s:" LIBRARIES ":ro", libraries.text);

    options_host_files(options, false);
    if (access("/etc/ld.so.cache", F_OK) == 0) WORDS_ADD(options, "--volume=/etc/ld.so.cache:/etc/ld.so.cache:ro");
    words_addf(options, "--volume=%s:" PROGRAM ":ro", program);
    WORDS_ADD(options, "--entrypoint=" PROGRAM);
}

static bool describe(const cJSON *image, struct container_request *out, struct buf *err_text, void *arg)
{
    const struct gateway *g = arg;
    (void)image, (void)err_text;
    gateway_add_program(g->engine->own_program, &out->options);
    words_addf(&out->options, "--volume=%s:" DIRECTORY ":ro", g->directory.path);
    if (!g->engine->is_rootless) words_addf(&out->options, "--user=%u:%u", (unsigned)geteuid(), (unsigned)getegid());
    WORDS_ADD(&out->options, "--network=bridge", "--sysctl=net.ipv4.ip_unprivileged_port_start=0", "--cap-drop=ALL",
              "--security-opt=no-new-privileges");
    WORDS_ADD(&out->arguments, GATEWAY_MODE);
    return true;
}

static void on_running(void *arg)
{
    struct gateway *g = arg;
    g->deadline_ms = uv_now(g->engine->loop) + CONNECT_TIMEOUT_MS;
}

static void on_end(const struct container_end *end, void *arg)
{
    struct gateway *g = arg;
    g->container = NULL;
    g->state = GATEWAY_ENDED;
    if (g->failure.len) return;
    if (end->failure)
        buf_adds(&g->failure, end->failure);
    else
        buf_addf(&g->failure, "it has exited with status %d; see %s/stderr", end->status, g->directory.path);
}

/* Reads the name of the container that the last mesos-local has left in the directory, if this one may adopt it. */
static bool find_container(const struct gateway *g, char name[static NAME_MAX])
{
    struct path link = path_format("%s/" CONTAINER_LINK, g->directory.path);
    return g->engine->is_adopting && readlink(link.text, name, NAME_MAX - 1) > 0 && container_name_is_valid(name);
}

/* Replaces the directory with a new one. An old container may still be running with the old one mounted, and would
 * otherwise connect first, and give the gateway an address that the engine soon gives to another container. */
static bool renew_directory(const char *path)
{
    DIR *directory = opendir(path);
    if (!directory) return false;
    for (const struct dirent *e; (e = readdir(directory));) (void)unlinkat(dirfd(directory), e->d_name, 0);
    closedir(directory);
    return rmdir(path) == 0 && mkdir(path, 0700) == 0;
}

/* `adopted` is the name of a running container, or NULL. */
static void start_container(struct gateway *g, const char *id, const char *adopted)
{
    struct container_config config = { .engine = g->engine,
                                       .image = ENGINE_EMPTY_IMAGE,
                                       .sandbox = &g->directory,
                                       .describe = describe,
                                       .on_running = on_running,
                                       .on_end = on_end,
                                       .arg = g };
    if (adopted) {
        g->container = container_adopt(&config, adopted, &(struct container_progress){ 0 });
        return;
    }

    /* Each container gets a new name, since the engine may still have the last one. */
    struct path name = path_format("%s-%llx", id, (unsigned long long)uv_hrtime());
    config.id = name.text;
    g->container = container_start(&config);
    (void)!symlink(container_name(g->container), path_format("%s/" CONTAINER_LINK, g->directory.path).text);
}

struct gateway *gateway_start(struct engine *engine, const char *id)
{
    struct gateway *g = xmalloc(sizeof(*g));
    *g = (struct gateway){ .engine = engine, .listener = -1, .connection = -1 };

    /* The directory is private, since mesos-local trusts whoever connects. */
    struct path path = path_format("%s/%s", engine->work_dir, id);
    g->directory.path = sandbox_private_directory(&(struct sandbox){ .path = path.text });
    char name[NAME_MAX] = "";
    bool adopts = g->directory.path && find_container(g, name);
    if (adopts || (g->directory.path && renew_directory(g->directory.path))) g->listener = listen_in(g->directory.path);
    if (g->listener < 0) {
        buf_addf(&g->failure, "cannot create a socket in %s", engine->work_dir);
        g->state = GATEWAY_ENDED;
        return g;
    }

    start_container(g, id, adopts ? name : NULL);
    return g;
}

static void give_up(struct gateway *g, const char *why)
{
    buf_adds(&g->failure, why);
    gateway_stop(g);
}

enum gateway_state gateway_poll(struct gateway *g)
{
    if (g->state != GATEWAY_STARTING || g->failure.len) return g->state;

    struct socket_pair pair;
    if (g->connection < 0) g->connection = accept4(g->listener, NULL, NULL, SOCK_CLOEXEC);
    if (g->connection < 0 || !take_pair(g, &pair)) {
        if (g->deadline_ms && uv_now(g->engine->loop) > g->deadline_ms) give_up(g, "it has not connected");
        return g->state;
    }

    if (ask_interface(pair.udp, SIOCGIFADDR, &g->address) && ask_interface(pair.udp, SIOCGIFNETMASK, &g->netmask))
        g->state = GATEWAY_READY;
    else
        give_up(g, "it has no IPv4 address");
    close(pair.tcp);
    close(pair.udp);
    return g->state;
}

void gateway_stop(struct gateway *g)
{
    if (g->container) container_kill(g->container);
}

void gateway_free(struct gateway *g)
{
    assert(g->state == GATEWAY_ENDED);
    if (g->listener >= 0) close(g->listener);
    if (g->connection >= 0) close(g->connection);
    sandbox_release(&g->directory);
    buf_release(&g->failure);
    free(g);
}

struct in_addr gateway_address(const struct gateway *g)
{
    return g->address;
}

const char *gateway_failure(struct gateway *g)
{
    return buf_cstr(&g->failure);
}
