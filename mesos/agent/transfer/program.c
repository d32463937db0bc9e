#include "mesos/agent/transfer/program.h"

#include "mesos/agent/output/paths.h"
#include "mesos/agent/transfer/confine.h"
#include "mesos/agent/transfer/dump.h"
#include "mesos/agent/transfer/files.h"
#include "mesos/agent/transfer/listing.h"
#include "mesos/agent/transfer/mounts.h"
#include "net/relay_end.h"

#include "core/base/limits.h"
#include "core/base/text.h"
#include "core/base/uuid.h"
#include "core/launch/dump_script.h"
#include "core/thrift/task_data.h"

#include <curl/curl.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

/* Where a locked agent has the CAs of its cluster: mesos/agent/scripts/bundle.sh. */
#define CLUSTER_CAS "/run/aurora-mesos-agent/trusted.pem"

enum { REQUEST_SECONDS = 30, POLL_US = 20000, POLLS_PER_PING = 50 };

struct copier {
    struct copy_options options;
    struct copy_result *result;
    struct relay_end relay;
    const char *url;
    CURL *curl;
    struct curl_slist *headers;
    long status; /* of the last request */
    struct arena arena;
};

/* ---------------- the child ---------------- */

/* A sender does not get the volume from Mesos, which would kill it for an overfull one and cannot share one that is in
 * use. Returns NULL if there is none. */
static const char *find_source(struct arena *a)
{
    const char *id = getenv(TRANSFER_VOLUME), *disks = getenv(TRANSFER_DISKS), *sandbox = getenv("MESOS_SANDBOX");
    if (!id || !disks || !sandbox) return NULL;
    const char *end = sandbox;
    for (const char *at = sandbox; (at = strstr(at, "/slaves/")); at++) end = at;
    struct str work_dir = { sandbox, (uint32_t)(end - sandbox) };

    const char *path = NULL;
    for (struct str roots = arena_strf(a, "%s.", disks); roots.n && !path;) {
        struct str root = arena_str(a, str_cut(&roots, ':'));
        if (!str_has_prefix(root, "/")) root = arena_strf(a, "%.*s/%s", STR_ARG(work_dir), root.p);
        glob_t found = path_glob(root.p, arena_textf(a, "volumes/roles/*/%s", id));
        if (found.gl_pathc == 1) path = arena_str(a, str_c(found.gl_pathv[0])).p;
        globfree(&found);
    }
    return path;
}

/* See mesos/agent/scripts/waiting_room.sh. */
static void take_in_waiting_files(const char *directory, struct arena *a)
{
    const char *room = arena_textf(a, "%s/../../../.aurora-waiting/%s", directory, getenv(TRANSFER_VOLUME));
    (void)rename(arena_textf(a, "%s/" IMAGE_VOLUMES_DIRECTORY, room),
                 arena_textf(a, "%s/" IMAGE_VOLUMES_DIRECTORY, directory));
}

static bool pack_if_changed(int fd, const struct copy_options *o, struct copy_result *r)
{
    int64_t known;
    if (!text_parse_i64(str_c(getenv(TRANSFER_LISTING)), &known)) return files_pack(fd, o, r);

    struct listing listing = listing_take(o);
    if (listing.digest && listing.digest == known) {
        r->listing = known;
        return true;
    }
    r->listing = listing_settle(listing);
    return files_pack(fd, o, r);
}

static bool copy_files(struct copier *c, const char *directory, int fd)
{
    const struct copy_options *o = &c->options;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    umask(S_IWGRP | S_IWOTH);

    /* Mesos gives only the receiver of an archive its volume. */
    bool is_dump = getenv(TRANSFER_SCRIPT) != NULL;
    if (!directory) directory = o->size_mb && !is_dump ? DATA_DIRECTORY : find_source(&c->arena);
    if (!directory) return copy_fail(c->result, "the volume is not on its agent, or -executor_user may not read it");
    if (!o->size_mb && getenv(TRANSFER_VOLUME)) take_in_waiting_files(directory, &c->arena);
    if (is_dump) return o->size_mb ? dump_load(fd, directory, o, c->result) : dump_save(fd, directory, o, c->result);

    if (!confine_to_volume(directory, &c->options, c->result)) return false;
    if (!o->size_mb) return pack_if_changed(fd, o, c->result);
    if (!files_unpack(fd, o, c->result) || !mounts_show_files(o, c->result)) return false;
    return !o->verifies || files_pack(-1, o, c->result);
}

/* ---------------- the leader ---------------- */

static size_t on_body(char *bytes, size_t size, size_t n, void *response)
{
    if (((struct buf *)response)->len > LIMIT_TRANSFER_PIECE_BYTES) return 0;
    buf_add(response, bytes, size * n);
    return size * n;
}

static long post(const char *parameters, struct str body, struct buf *response, void *copier)
{
    struct copier *c = copier;
    struct buf url = { 0 };
    buf_addf(&url, "%s%s", c->url, parameters);
    curl_easy_setopt(c->curl, CURLOPT_URL, buf_cstr(&url));
    buf_release(&url);
    curl_easy_setopt(c->curl, CURLOPT_POSTFIELDS, body.p);
    curl_easy_setopt(c->curl, CURLOPT_POSTFIELDSIZE, (long)body.n);
    curl_easy_setopt(c->curl, CURLOPT_WRITEDATA, response);

    c->status = 0;
    CURLcode code = curl_easy_perform(c->curl);
    if (code == CURLE_OK)
        curl_easy_getinfo(c->curl, CURLINFO_RESPONSE_CODE, &c->status);
    else
        (void)fprintf(stderr, "aurora-volume: %s: %s\n", c->url, curl_easy_strerror(code));
    c->relay.expected_bytes = c->result->expected_bytes;
    return c->status;
}

static void prepare_requests(struct copier *c, const char *ticket)
{
    uint64_t random[2];
    char session[UUID_SIZE];
    c->curl = curl_easy_init();
    if (!c->curl || getentropy(random, sizeof(random)) != 0) abort();
    uuid_format(session, random[0], random[1]);

    const char *headers[] = { arena_textf(&c->arena, RELAY_TICKET_HEADER ": %s", ticket),
                              arena_textf(&c->arena, RELAY_SESSION_HEADER ": %s", session),
                              "Content-Type: application/octet-stream", "Expect:" };
    for (size_t i = 0; i < sizeof(headers) / sizeof(*headers); i++)
        c->headers = curl_slist_append(c->headers, headers[i]);
    curl_easy_setopt(c->curl, CURLOPT_HTTPHEADER, c->headers);
    curl_easy_setopt(c->curl, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(c->curl, CURLOPT_TIMEOUT, (long)REQUEST_SECONDS);
    curl_easy_setopt(c->curl, CURLOPT_BUFFERSIZE, 256L << 10);
    curl_easy_setopt(c->curl, CURLOPT_UPLOAD_BUFFERSIZE, 256L << 10);
    curl_easy_setopt(c->curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(c->curl, CURLOPT_NOPROXY, "*");
    if (access(CLUSTER_CAS, R_OK) == 0) curl_easy_setopt(c->curl, CURLOPT_CAINFO, CLUSTER_CAS);

    /* mesos-local names its --fetch-ca. */
    const char *own_cas = getenv("AURORA_TRANSFER_CAS");
    if (own_cas) curl_easy_setopt(c->curl, CURLOPT_CAINFO, own_cas);

    /* A load balancer may choose a standby. */
    curl_easy_setopt(c->curl, CURLOPT_FOLLOWLOCATION, 1L);
    curl_easy_setopt(c->curl, CURLOPT_MAXREDIRS, 2L);
    curl_easy_setopt(c->curl, CURLOPT_REDIR_PROTOCOLS_STR,
                     str_has_prefix(str_c(c->url), "https:") ? "https" : "http,https");
    c->relay = (struct relay_end){ .post = post, .arg = c };
}

static bool report_success(struct copier *c)
{
    const struct copy_result *r = c->result;
    struct buf text = { 0 };
    copy_write_warning(r, &text);
    buf_addf(&text, "%s%s", text.len && *r->remark ? "; " : "", r->remark);
    if (*r->lacks && !c->options.is_backup) buf_addf(&text, "%sthe copy lacks %s", text.len ? "; " : "", r->lacks);
    if (*r->directories) buf_addf(&text, DUMP_DIRECTORIES_MARK "%s", r->directories);
    if (*r->layout) buf_addf(&text, TRANSFER_LAYOUT_MARK "%s", r->layout);
    if (*r->lacks && c->options.is_backup) buf_addf(&text, TRANSFER_LACKS_MARK "%s", r->lacks);
    if (r->listing) buf_addf(&text, TRANSFER_LISTING_MARK "%lld", (long long)r->listing);
    bool ok = relay_finish(&c->relay, r->files_sum, buf_cstr(&text));
    buf_release(&text);
    return ok;
}

static bool relay_for_child(struct copier *c, pid_t child, int fd)
{
    bool is_whole = c->options.size_mb ? relay_receive(&c->relay, fd) : relay_send(&c->relay, fd);
    if (!is_whole && !c->relay.file_errno) return false;
    close(fd);

    int status = -1;
    for (unsigned i = 1; waitpid(child, &status, WNOHANG) == 0; i++) {
        usleep(POLL_US);
        if (i % POLLS_PER_PING == 0 && !relay_ping(&c->relay)) return false;
    }
    if (is_whole && status == 0) return report_success(c);

    copy_fail(c->result, "the process that copies the files was killed, perhaps for lack of memory");
    relay_fail(&c->relay, c->result->error);
    return false;
}

int transfer_program(int argc, char **argv)
{
    const char *ticket = getenv(TRANSFER_TICKET), *size = getenv(TRANSFER_FILL_MB);
    struct copier c = { .url = getenv(TRANSFER_URL),
                        .options = { .is_live = getenv(TRANSFER_LIVE) != NULL,
                                     .is_backup = getenv(TRANSFER_BACKUP) != NULL,
                                     .verifies = getenv(TRANSFER_VERIFY) != NULL,
                                     .for_docker = getenv(TRANSFER_DOCKER) != NULL,
                                     .layout = getenv(TRANSFER_LAYOUT),
                                     .excluded = getenv(TRANSFER_EXCLUDE),
                                     .keeps_owners = geteuid() == 0 } };
    if (!c.url || !ticket || (size && !text_parse_i64(str_c(size), &c.options.size_mb))) {
        (void)fputs("aurora-volume: the scheduler runs this on agents, for 'aurora volume'.\n", stderr);
        return EX_USAGE;
    }

    int ends[2];
    c.result = mmap(NULL, sizeof(*c.result), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (c.result == MAP_FAILED || pipe2(ends, O_CLOEXEC) != 0) return EX_OSERR;
    (void)fcntl(ends[0], F_SETPIPE_SZ, LIMIT_TRANSFER_PIECE_BYTES);
    (void)signal(SIGPIPE, SIG_IGN);
    int own_end = ends[size ? 1 : 0], childs_end = ends[size ? 0 : 1];

    pid_t child = fork();
    if (child < 0) return EX_OSERR;
    close(child ? childs_end : own_end);
    if (child == 0) _exit(!copy_files(&c, argc > 1 ? argv[1] : NULL, childs_end));

    prepare_requests(&c, ticket);
    bool ok = relay_for_child(&c, child, own_end);
    curl_easy_cleanup(c.curl);
    curl_slist_free_all(c.headers);
    buf_release(&c.relay.response);
    arena_release(&c.arena);
    if (ok) return EX_OK;
    return c.status == RELAY_FAILED ? EXIT_FAILURE : EX_UNAVAILABLE;
}
