#include "mesos/local/agent/container/engine.h"

#include "core/base/limits.h"
#include "mesos/agent/output/paths.h"
#include "scripts.gen.h"
#include "net/handles.h"

#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#define LABEL "mesos-local.work-dir"
#define VOLUME_FUNCTIONS                                                                                               \
    SCRIPT_KEPT_DIRECTORIES SCRIPT_FILL SCRIPT_RESCUE SCRIPT_WAITING_ROOM SCRIPT_IMAGE_VOLUMES SCRIPT_VOLUME_CALLS

/* Podman lowers its own limit of processes to the kernel's pid_max, which is seldom less than this. */
enum { OPEN_FILES_MAX = 1 << 20, PROCESSES_MAX = 32768 };

/* Arguments: the label, the prefix of our own containers, the adopted ones, and the candidates. Prints the program, its
 * kind, its mode and its address. A client without a daemon counts only if no other engine works, and then with the
 * status SEARCH_FOUND_DEAD_DOCKER. */
enum { SEARCH_FOUND_DEAD_DOCKER = 3 };
static const char search_script[] = VOLUME_FUNCTIONS SCRIPT_LEFTOVERS
    "label=$1 prefix=$2 adopted=$3 left=; shift 3\n"
    "for program; do\n"
    "  command -v \"$program\" >/dev/null || continue\n"
    "  \"$program\" ps --quiet >/dev/null || continue\n"
    "  kind=docker mode=rootful host=\n"
    "  case $(\"$program\" --version) in [Pp]odman*) kind=podman;; esac\n"
    "  if [ $kind = podman ]; then [ \"$(id -u)\" = 0 ] || mode=rootless\n"
    "  else case $(\"$program\" info --format '{{.SecurityOptions}}') in *rootless*) mode=rootless;; esac; fi\n"
    "  [ $kind = podman ] ||\n"
    "    host=${DOCKER_HOST:-$(\"$program\" context inspect --format '{{.Endpoints.docker.Host}}')}\n"
    "  remove_leftovers >/dev/null\n"
    "  printf %s \"$program $kind $mode $host\"; exit 0\n"
    "done\n"
    "[ \"$1\" = docker ] && command -v dockerd >/dev/null || exit 1\n"
    "host=${DOCKER_HOST:-$(docker context inspect --format '{{.Endpoints.docker.Host}}' 2>/dev/null)} || exit 1\n"
    "printf %s \"docker docker rootful $host\"; exit 3\n";

/* An engine that has been uninstalled runs nothing. */
static const char sweep_script[] =
    VOLUME_FUNCTIONS SCRIPT_LEFTOVERS "program=$1 label=$2 prefix=$3 adopted=$4; shift 4; left=$*\n"
                                      "command -v \"$program\" >/dev/null || exit 0\n"
                                      "[ -n \"$left\" ] || stop_leftovers\n"
                                      "remove_leftovers\n";

static const char prune_script[] = SCRIPT_GUARDED_PULL SCRIPT_PULLED_IMAGES "program=$1; shift; prune_images \"$@\"\n";

/* Arguments: the program and the prefix. A line of input means that nothing is left. A daemon may still be creating a
 * container for a client that has been killed, hence the repetition. */
static const char janitor_script[] =
    "read -r _ && exit\n"
    "for pause in 0 1 5; do\n"
    "  sleep $pause\n"
    "  \"$1\" ps --all --quiet --filter \"name=$2\" | xargs -r \"$1\" rm --force --volumes\n"
    "done\n";

static const char image_script[] = SCRIPT_GUARDED_PULL SCRIPT_PULLED_IMAGES SCRIPT_GET_IMAGE;

static struct path link_path(const struct engine *e)
{
    return path_format("%s/engine", e->work_dir);
}

void engine_init(struct engine *e, uv_loop_t *loop, struct guard *guard, struct http_client *client, const char *wanted,
                 const char *work_dir)
{
    *e = (struct engine){
        .loop = loop, .guard = guard, .client = client, .wanted = wanted, .work_dir = work_dir, .janitor_fd = -1
    };
    /* A Mesos agent on this machine would remove containers whose names begin with "mesos-". */
    (void)snprintf(e->prefix, sizeof(e->prefix), "local-%x-%llx-", (unsigned)getpid(), (unsigned long long)time(NULL));
    if (uv_exepath(e->own_program, &(size_t){ sizeof(e->own_program) })) strcpy(e->own_program, "/proc/self/exe");

    (void)!readlink(link_path(e).text, e->last_program, sizeof(e->last_program) - 1);
    if (strcmp(e->last_program, "docker") != 0 && strcmp(e->last_program, "podman") != 0) e->last_program[0] = 0;
}

void engine_release(struct engine *e)
{
    if (!e->containers && !engine_has_leftovers(e)) (void)unlink(link_path(e).text);
    words_release(&e->left);
    words_release(&e->adopted);
    docker_daemon_close(e->daemon);
    if (e->janitor_fd < 0) return;
    if (!e->containers) (void)send(e->janitor_fd, "\n", 1, MSG_NOSIGNAL);
    close(e->janitor_fd);
    e->janitor_fd = -1;
}

struct child_config engine_call(const struct engine *e, char **argv, engine_callback *cb, void *arg)
{
    return (struct child_config){ .loop = e->loop,
                                  .guard = e->guard,
                                  .argv = argv,
                                  .cwd = e->work_dir,
                                  .timeout_ms = ENGINE_TIMEOUT_MS,
                                  .on_end = cb,
                                  .arg = arg };
}

struct child *engine_run(const struct engine *e, struct words *argv, uint64_t timeout_ms, engine_callback *cb,
                         void *arg)
{
    struct child_config c = engine_call(e, argv->v, cb, arg);
    c.timeout_ms = timeout_ms;
    struct child *child = child_start(&c);
    words_release(argv);
    return child;
}

/* The arguments with which leftovers.sh tells leftovers from the containers in use. */
static void add_ownership(const struct engine *e, struct words *argv)
{
    struct buf adopted = { 0 };
    for (size_t i = 0; i < e->adopted.n; i++) buf_addf(&adopted, "%s ", e->adopted.v[i]);
    words_addf(argv, LABEL "=%s", e->work_dir);
    WORDS_ADD(argv, e->prefix, buf_cstr(&adopted));
    buf_release(&adopted);
}

struct child *engine_search(struct engine *e, engine_callback *cb, void *arg)
{
    struct words argv = { 0 };
    WORDS_ADD(&argv, "bash", "-c", search_script, "search");
    add_ownership(e, &argv);
    if (strcmp(e->wanted, "auto") == 0)
        WORDS_ADD(&argv, "docker", "podman");
    else if (strcmp(e->wanted, "none") != 0)
        WORDS_ADD(&argv, e->wanted);

    return engine_run(e, &argv, ENGINE_TIMEOUT_MS, cb, arg);
}

bool engine_is_down(const struct engine *e)
{
    return e->daemon && (docker_daemon_is_down(e->daemon) || docker_daemon_fault(e->daemon, 0) != DOCKER_WORKS);
}

const char *engine_dead_part(const struct engine *e)
{
    static const char *const parts[] = { [DOCKER_SILENT] = "docker", [DOCKER_WITHOUT_CONTAINERD] = "containerd" };
    return e->daemon ? parts[docker_daemon_fault(e->daemon, ENGINE_DEAD_MS)] : NULL;
}

bool engine_has_leftovers(const struct engine *e)
{
    return e->last_program[0] || e->left.n;
}

struct child *engine_sweep(struct engine *e, engine_callback *cb, void *arg)
{
    assert(engine_has_leftovers(e) || e->program);
    struct words argv = { 0 };
    WORDS_ADD(&argv, "bash", "-c", sweep_script, "sweep", e->last_program[0] ? e->last_program : e->program);
    add_ownership(e, &argv);
    e->n_sweeping = e->last_program[0] ? 0 : e->left.n;
    words_add_list(&argv, (const char *const *)e->left.v, e->n_sweeping);

    return engine_run(e, &argv, ENGINE_RESCUE_TIMEOUT_MS, cb, arg);
}

struct child *engine_call_on_volumes(struct engine *e, const struct words *call, uint64_t timeout_ms,
                                     engine_callback *cb, void *arg)
{
    struct words argv = { 0 };
    WORDS_ADD(&argv, "bash", "-c", VOLUME_FUNCTIONS "program=$1 label=$2; \"${@:3}\"\n", "volumes", e->program);
    words_addf(&argv, LABEL "=%s", e->work_dir);
    words_add_list(&argv, (const char *const *)call->v, call->n);

    return engine_run(e, &argv, timeout_ms, cb, arg);
}

void engine_swept(struct engine *e)
{
    e->last_program[0] = 0;

    /* Those that were left meanwhile need another sweep. */
    if (e->left.n != e->n_sweeping) return;
    assert(e->containers >= e->left.n);
    e->containers -= (uint32_t)e->left.n;
    words_release(&e->left);
}

/* It needs no sync, since no container outlasts a crash of the machine. */
static bool write_link(const struct engine *e, const char *program)
{
    struct path draft = path_format("%s/engine.new", e->work_dir);
    (void)unlink(draft.text);
    return symlink(program, draft.text) == 0 && rename(draft.text, link_path(e).text) == 0;
}

/* The janitor has a session of its own and is unknown to the guard, so it survives mesos-local. */
static bool start_janitor(struct engine *e, const char *program)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends)) return false;

    char *argv[] = { "/bin/sh", "-c", (char *)janitor_script, "mesos-janitor", (char *)program, e->prefix, NULL };
    uv_stdio_container_t input = { .flags = UV_INHERIT_FD, .data.fd = ends[0] };
    uv_process_options_t o = {
        .file = argv[0], .args = argv, .cwd = "/", .flags = UV_PROCESS_DETACHED, .stdio = &input, .stdio_count = 1
    };
    uv_process_t *process = xmalloc(sizeof(*process));
    int err = uv_spawn(e->loop, process, &o);
    loop_handle_free(process);
    close(ends[0]);

    if (err) close(ends[1]);
    e->janitor_fd = err ? -1 : ends[1];
    return !err;
}

static void advise(const struct engine *e, const char *error, struct buf *out)
{
    if (strcmp(e->wanted, "none") == 0) {
        buf_adds(out, "This task needs Docker or Podman, but mesos-local was started with --container-engine=none");
        return;
    }
    buf_adds(out, "mesos-local needs Docker or Podman for an image or a mapped port. Install one of them, for example "
                  "with `apt install podman`");
    if (*error) buf_addf(out, ", or make the installed one work: %s", error);
}

static void open_daemon(struct engine *e, const char *socket_path)
{
    if (strlen(socket_path) >= sizeof((struct sockaddr_un){ 0 }.sun_path)) return;
    e->daemon = docker_daemon_new(e->loop, e->client, socket_path);
    if (e->is_server) docker_daemon_monitor(e->daemon);
}

bool engine_keeps_containers(const struct engine *e)
{
    return e->is_server && e->daemon && !e->is_rootless;
}

bool engine_resume(struct engine *e, const char *socket_path)
{
    if (strcmp(e->wanted, "auto") != 0 && strcmp(e->wanted, "docker") != 0) return false;
    if (!e->daemon) open_daemon(e, socket_path);
    if (!e->daemon) return false;
    if (!e->program && !e->last_program[0]) (void)write_link(e, "docker");
    e->program = "docker";
    return true;
}

bool engine_found(struct engine *e, const struct child_result *result, struct buf *err_text)
{
    if (e->program) return true; /* another task was searching at the same time */

    /* A server takes a Docker that is down, so that it reports that, and does not blame the job. */
    bool awaits_docker = e->is_server && result->status == SEARCH_FOUND_DEAD_DOCKER;
    if (result->status && !awaits_docker) {
        advise(e, result->error, err_text);
        return false;
    }
    const char *program = strncmp(result->output, "docker ", strlen("docker ")) == 0 ? "docker" : "podman";
    if (!write_link(e, program)) {
        buf_addf(err_text, "Cannot write into the work directory %s", e->work_dir);
        return false;
    }
    e->is_podman = strstr(result->output, " podman ") != NULL;
    e->is_rootless = strstr(result->output, " rootless ") != NULL;
    const char *host = strstr(result->output, " unix://");
    if (host && !e->daemon) open_daemon(e, host + strlen(" unix://"));

    if (!engine_keeps_containers(e) && !start_janitor(e, program)) {
        buf_adds(err_text, "Cannot start the process that removes containers");
        return false;
    }
    e->program = program;
    return true;
}

/* Podman has no default registry, and would take a name like "dir:/x" for a local path. */
static void add_pull_name(const struct engine *e, const char *image, struct words *out)
{
    const char *slash = strchr(image, '/');
    bool has_registry = slash && (image + strcspn(image, ".:") < slash || strncmp(image, "localhost/", 10) == 0);
    words_addf(out, "%s%s", !e->is_podman ? "" : has_registry ? "docker://" : "docker://docker.io/", image);
}

struct child *engine_get_image(struct engine *e, const struct image_request *request, const char *logins,
                               engine_callback *cb, void *arg)
{
    static const char *const modes[] = {
        [IMAGE_IF_MISSING] = "missing", [IMAGE_ALWAYS] = "always", [IMAGE_NEVER] = "never"
    };
    struct words argv = { 0 };
    assert(e->program);
    WORDS_ADD(&argv, "/bin/sh", "-c", image_script, "image", e->program, request->name);
    add_pull_name(e, request->name, &argv);
    WORDS_ADD(&argv, modes[request->pull], logins ? logins : "", request->id ? request->id : "",
              request->keeper ? request->keeper : "", ENGINE_EMPTY_IMAGE);

    return engine_run(e, &argv, LIMIT_PULL_MS, cb, arg);
}

void engine_record_pulls(const struct engine *e)
{
    (void)mkdir(path_format("%s/images", e->work_dir).text, 0700);
}

void engine_touch_image(const struct engine *e, const char *id)
{
    (void)utimensat(AT_FDCWD, path_format("%s/images/%s", e->work_dir, id).text, NULL, 0);
}

struct child *engine_prune_images(struct engine *e, int64_t delay_ms, int64_t short_delay_ms, uint32_t headroom,
                                  engine_callback *cb, void *arg)
{
    assert(e->program);
    struct words argv = { 0 };
    WORDS_ADD(&argv, "/bin/sh", "-c", prune_script, "prune", e->program);
    words_addf(&argv, "%lld", (long long)(delay_ms / 1000));
    words_addf(&argv, "%lld", (long long)(short_delay_ms / 1000));
    words_addf(&argv, "%u", headroom);

    return engine_run(e, &argv, LIMIT_PULL_MS, cb, arg);
}

/* A task inherits the limits of its agent. Podman's defaults can be higher than it may set. */
static void add_ulimit(struct words *out, const char *name, int resource, rlim_t most)
{
    struct rlimit limit;
    if (getrlimit(resource, &limit)) return;
    unsigned long long value = limit.rlim_max < most ? limit.rlim_max : most;
    words_addf(out, "--ulimit=%s=%llu:%llu", name, value, value);
}

/* containerd 2.1.5 would leave a container 1,024 open files. Docker fails the start at a limit that it may not set,
 * so try the limit here first. */
static void add_open_files(struct words *out)
{
    struct rlimit own;
    if (getrlimit(RLIMIT_NOFILE, &own)) return;
    (void)setrlimit(RLIMIT_NOFILE, &(struct rlimit){ own.rlim_cur, MAX(own.rlim_max, OPEN_FILES_MAX) });
    add_ulimit(out, "nofile", RLIMIT_NOFILE, OPEN_FILES_MAX);
    (void)setrlimit(RLIMIT_NOFILE, &own);
}

void engine_create_words(const struct engine *e, const char *name, bool is_detached, struct words *out)
{
    assert(e->program);
    WORDS_ADD(out, e->program, "create", "--name", name, "--no-healthcheck", "--stop-timeout=0",
              "--security-opt=label=disable");
    words_addf(out, "--label=" LABEL "=%s", e->work_dir);
    WORDS_ADD(out, "--label=aurora.image-volumes=yes", "--label=aurora.image-volumes-kept=yes"); /* rescue.sh */

    /* The log bridges the time in which mesos-local does not copy the output. */
    if (is_detached && engine_keeps_containers(e))
        WORDS_ADD(out, "--log-driver=local", "--log-opt=max-size=16m", "--log-opt=max-file=2",
                  "--log-opt=compress=false");
    else
        WORDS_ADD(out, "--log-driver=none");
    if (engine_keeps_containers(e)) add_open_files(out);
    if (!e->is_podman) return;
    WORDS_ADD(out, "--http-proxy=false");
    add_ulimit(out, "nofile", RLIMIT_NOFILE, OPEN_FILES_MAX);
    add_ulimit(out, "nproc", RLIMIT_NPROC, PROCESSES_MAX);
}
