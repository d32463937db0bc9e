/* `volumes`, `secrets` and `configs`: what becomes `data`, `files`, or a directory of the agent. */
#include "admin/client/compose/mounts.h"
#include "core/base/limits.h"
#include "core/base/textfile.h"
#include "core/launch/host_paths.h"
#include "core/launch/sandbox.h"

#include <ctype.h>
#include <dirent.h>
#include <stdlib.h>
#include <sys/stat.h>

/* A directory with more is data or source code, and no configuration. */
enum { MAX_DIRECTORY_FILES = 20, MAX_DIRECTORY_DEPTH = 4, MAX_NAME_BYTES = 48 };

static const char file_endings[] = ".conf .cnf .cfg .ini .json .toml .xml .yaml .yml .env .sh .sql .php .py .js .pem "
                                   ".crt .key .txt .db .sqlite Caddyfile";
/* What a service mounts from these directories is about the machine, and not the service's own data. */
static const char system_paths[] =
    "/dev /proc /sys /run /var/run /etc /lib /boot /usr/bin /usr/lib /usr/share /usr/src "
    "/var/lib/docker /var/log/journal /tmp/.X11-unix";

/* What the mounts of one service have become so far. */
struct mounter {
    struct project *p;
    struct service *s;
    struct item *data; /* each directory of the volume, with its path in the image */
    size_t file_bytes;
    struct mount *whole; /* while a file is added that is all of this mount */
};

/* Says why something is left out. For a whole mount, losses.c does. */
static void leave_out(struct mounter *m, const struct item *at, struct str why)
{
    if (!m->whole) {
        note_untranslated(m->p, at, "%s", why.p);
        return;
    }
    m->whole->fate = FATE_DROPPED;
    m->whole->why = why.p;
}

/* ---------------- names and paths ---------------- */

/* Without repeated and last slashes. */
static struct str clean_target(struct str path)
{
    struct buf clean = { 0 };
    if (!str_has_prefix(path, "/")) return arena_str(&client.arena, path);
    while (path.n) {
        struct str name = str_cut(&path, '/');
        if (name.n && !str_eq(name, STR("."))) buf_addf(&clean, "/%.*s", STR_ARG(name));
    }
    return keep_text(&clean);
}

const char *unused_name(const struct item *map, struct str wanted, const char *reserved)
{
    struct buf text = { 0 };
    for (uint32_t i = 0; i < wanted.n && text.len < MAX_NAME_BYTES; i++) {
        char c = wanted.p[i];
        if (isalnum((unsigned char)c) || (text.len && strchr("._-", c))) buf_addc(&text, c);
    }

    if (!text.len || is_listed(str_c(buf_cstr(&text)), reserved)) buf_adds(&text, text.len ? "-files" : "files");
    struct str first = keep_text(&text), name = first;
    for (unsigned n = 2; item_find(map, name); n++) name = strf("%s-%u", first.p, n);
    return name.p;
}

const char *unused_data_name(const struct item *map, struct str wanted)
{
    return unused_name(map, wanted, "stdout stderr data containers");
}

static const struct item *overlapping_data(const struct mounter *m, struct str target)
{
    EACH_ITEM (directory, m->data)
        if (paths_overlap(directory->text, target)) return directory;
    return NULL;
}

/* ---------------- files ---------------- */

/* The new entry of `files`; or NULL, with a note. */
static struct item *add_file(struct mounter *m, const struct item *at, struct str target, size_t bytes)
{
    struct item *files = item_field(m->s->job, STR("files"), ITEM_MAP);
    const char *problem = mount_point_problem(target, MOUNT_OF_SANDBOX);
    if (!problem && overlapping_data(m, target)) problem = "must be outside the job's volume";
    EACH_ITEM (other, files)
        if (!problem && paths_overlap(item_find(other, STR("mount"))->text, target))
            problem = "is taken by another file";
    if (problem) {
        leave_out(m, at,
                  strf("the file at %s: its path %s; mount it elsewhere, or put it into the image", target.p, problem));
        return NULL;
    }

    if (item_count(files) == LIMIT_TASK_FILES || m->file_bytes + bytes > LIMIT_TASK_FILE_BYTES) {
        leave_out(m, at,
                  strf("the file at %s: a job has at most %d files, of %u KiB; put it into the image", target.p,
                       LIMIT_TASK_FILES, LIMIT_TASK_FILE_BYTES >> 10));
        return NULL;
    }

    m->file_bytes += bytes;
    struct item *file = item_field(files, str_c(unused_data_name(files, path_last_name(target))), ITEM_MAP);
    item_set_text(file, "mount", target);
    return file;
}

static void keep_executable(struct item *file, const char *path)
{
    struct stat st;
    if (stat(path, &st) == 0 && st.st_mode & S_IXUSR) item_set_text(file, "mode", STR("755"));
}

static void add_secret_file(struct mounter *m, const struct item *at, struct str target, struct compose_secret *secret)
{
    struct item *file = add_file(m, at, target, 0);
    if (!file) return;

    /* A secret loses its last line ending, without which a key in PEM is invalid. */
    struct str content = STR("");
    if (secret->path) path_read(secret->path, LIMIT_TASK_SECRET_BYTES, &content);
    bool has_line_ending = content.n && content.p[content.n - 1] == '\n';
    item_set_text(file, "text", strf("%%secret:%s%%%s", secret_use(secret).p, has_line_ending ? "\n" : ""));
    item_set_boolean(file, "template", true);
    if (secret->path && str_has_prefix(content, "#!")) keep_executable(file, secret->path);
}

/* The content, or unset if `files` cannot hold it. */
static struct str read_small_text(const char *path)
{
    struct str text;
    if (path_read(path, LIMIT_TASK_FILE_BYTES, &text) || text.n > LIMIT_TASK_FILE_BYTES) return (struct str){ 0 };
    if (strlen(text.p) != text.n || textfile_invalid_line(text)) return (struct str){ 0 };
    return text;
}

/* Whether the text is NAME=value, "NAME": value, define('NAME', value) or `requirepass value`, with a password. */
static bool sets_password(struct str text)
{
    const char *separators = memmem(text.p, text.n, "define(", 7) ? "," : "=:";
    if (str_has_prefix(text, "requirepass ") || str_has_prefix(text, "masterauth ")) separators = " ";

    struct str name = { text.p, 0 };
    while (name.n < text.n && !strchr(separators, text.p[name.n])) name.n++;
    if (name.n == text.n) return false;

    struct str value = str_trim((struct str){ text.p + name.n + 1, text.n - name.n - 1 });
    while (name.n && strchr(" \t\"'", name.p[name.n - 1])) name.n--;

    /* A script may only pass a variable on. */
    struct str bare = str_has_prefix(value, "\"") ? (struct str){ value.p + 1, value.n - 1 } : value;
    bool is_variable = bare.n > 1 && bare.p[0] == '$' && (isupper((unsigned char)bare.p[1]) || bare.p[1] == '{');
    if (is_variable && !memmem(bare.p, bare.n, ":-", 2)) return false;

    /* By itself, this is the name of many other things. */
    return !str_eq(name, STR("key")) && is_password((struct env_variable){ name, value });
}

/* As in SQL and XML. */
static bool quotes_password(struct str line)
{
    static const char *const beginnings[] = { "password '", "identified by '", "identified by \"", "<password>" };
    const char *text = arena_str(&client.arena, line).p;
    for (size_t i = 0; i < sizeof(beginnings) / sizeof(*beginnings); i++) {
        const char *found = strcasestr(text, beginnings[i]);
        if (found && !strchr("$'<", found[strlen(beginnings[i])])) return true;
    }
    return false;
}

/* The number of the first line that sets a password, or 0. */
static unsigned password_line(struct str text)
{
    for (unsigned number = 1; text.n; number++) {
        struct str line = str_trim(str_cut(&text, '\n'));
        if (str_has_prefix(line, "#")) continue;
        if (sets_password(line) || quotes_password(line)) return number;

        /* JSON may have all its members in one line. */
        for (struct str members = str_has_prefix(line, "{") ? line : STR(""); members.n;) {
            struct str member = str_cut(&members, ',');
            const char *inner = memrchr(member.p, '{', member.n);
            if (inner) member = (struct str){ inner, (uint32_t)(member.p + member.n - inner) };
            if (sets_password(member)) return number;
        }
    }
    return 0;
}

static bool is_secret_file(struct str name, struct str target, struct str text)
{
    /* Images look for their secrets there. Most have /var/run as a link to /run. */
    if (str_has_prefix(target, "/run/secrets/") || str_has_prefix(target, "/var/run/secrets/")) return true;

    if (str_eq(name, STR(".env"))) return true;
    return strstr(text.p, "PRIVATE KEY-----") != NULL;
}

static void add_local_file(struct mounter *m, const struct item *at, const char *path, struct str target)
{
    struct str text = read_small_text(path), name = path_last_name(str_c(path));
    if (!text.p) {
        leave_out(m, at,
                  strf("%s is no readable text of at most %u KiB; use the image, \"fetch\" or \"data\"", path,
                       LIMIT_TASK_FILE_BYTES >> 10));
        return;
    }
    service_mention(m->s, text, target.p);

    /* Everyone who may read a job can read its files. */
    if (is_secret_file(name, target, text) || (m->p->hides_passwords && password_line(text))) {
        add_secret_file(m, at, target,
                        secret_add(m->p, m->s->job_name, target, (struct compose_secret){ .path = path }));
        return;
    }

    struct item *file = add_file(m, at, target, text.n);
    if (!file) return;
    item_set_text(file, "from", path_in_job_file(path));
    unsigned line = password_line(text);
    if (line)
        note_add(m->p, at, "readers of the job see the password in %s:%u; list the file in Compose's \"secrets\"", path,
                 line);
    keep_executable(file, path);
}

/* Appends the paths below `directory`, each after `prefix`. False unless they are a few small text files. */
static bool list_directory(const char *directory, const char *prefix, unsigned depth, struct item *paths, size_t *bytes)
{
    struct dirent **entries;
    int n = depth < MAX_DIRECTORY_DEPTH ? scandir(directory, &entries, NULL, alphasort) : -1;
    if (n < 0) return false;

    bool is_small = n <= MAX_DIRECTORY_FILES + 2;
    for (int i = 0; i < n; i++) {
        struct str name = strf("%s/%s", prefix, entries[i]->d_name);
        const char *path = textf("%s/%s", directory, entries[i]->d_name);
        bool is_ignored = is_listed(str_c(entries[i]->d_name), ". .. .gitkeep .keep .gitignore .DS_Store");
        free(entries[i]);
        if (is_ignored || !is_small) continue;

        struct stat st;
        if (lstat(path, &st) == 0 && S_ISDIR(st.st_mode)) {
            is_small = list_directory(path, name.p, depth + 1, paths, bytes);
            continue;
        }
        struct str text = read_small_text(path);
        *bytes += text.n;
        item_add_element(paths, ITEM_TEXT, name);
        is_small = text.p && *bytes <= LIMIT_TASK_FILE_BYTES && item_count(paths) <= MAX_DIRECTORY_FILES;
    }
    free((void *)entries);
    return is_small;
}

/* ---------------- data ---------------- */

struct str tmpfs_path(const struct item *parameter)
{
    struct str rest = parameter->text;
    return str_eq(str_cut(&rest, '='), STR("tmpfs")) ? clean_target(str_cut(&rest, ':')) : STR("");
}

/* Whether another mount hides the directory of the volume at the path of this one. */
static bool is_covered(const struct mounter *m, const struct mount *mount, struct str directory)
{
    for (const struct mount *o = m->s->mounts; o < mount; o++)
        if ((o->fate == FATE_AGENT_PATH || o->fate == FATE_STORAGE) && o->target.n > directory.n &&
            paths_overlap(o->target, mount->target))
            return true;

    EACH_ITEM (parameter, item_find(item_find(m->s->job, STR("docker")), STR("parameters"))) {
        struct str path = tmpfs_path(parameter);
        if (path.n > directory.n && path_lies_within(mount->target, path)) return true;
    }
    return false;
}

static void add_data(struct mounter *m, struct mount *mount, struct str name)
{
    const char *problem = mount_point_problem(mount->target, MOUNT_OF_SANDBOX);
    const struct item *outer = overlapping_data(m, mount->target);
    if (outer && is_covered(m, mount, outer->text)) problem = "must not be within both a volume and another mount";
    if (!outer && item_count(m->data) == LIMIT_TASK_DATA_MOUNTS)
        problem = textf("is beyond the %d of a job; mount a common parent directory", LIMIT_TASK_DATA_MOUNTS);
    if (problem) {
        mount->why = textf("the volume at %s: its path %s", mount->target.p, problem);
        return;
    }

    mount->fate = FATE_DATA;
    if (outer) return;

    /* An earlier import may have given the usual name to this path, and the files stay with the name. */
    const char *chosen = unused_data_name(m->data, name), *usual = unused_data_name(NULL, name);
    if (strcmp(chosen, usual) != 0)
        note_add(m->p, mount->at,
                 "%s is stored as \"%s\", since \"%s\" is taken; if the job has data already, keep its present "
                 "names in \"data.mounts\"",
                 mount->target.p, chosen, usual);
    item_set_text(m->data, chosen, mount->target);
}

static void identify_named_volume(struct project *p, struct mount *mount)
{
    const struct item *definition = item_take(item_find(p->root, STR("volumes")), mount->source.p);
    const struct item *name = item_take(definition, "name"), *driver = item_find(definition, STR("driver"));
    const struct item *external = item_find(definition, STR("external"));
    const struct item *options = item_find(definition, STR("driver_opts")), *device = item_find(options, STR("device"));
    mount->is_external =
        item_is_true(external) || item_first(external) || item_first(options) || (driver && !item_is(driver, "local"));

    /* Two definitions may stand for one volume of Docker, or for a directory. */
    mount->storage = name ? text_of(p, name) : mount->source;
    if (device && device->text.n && strchr("./", device->text.p[0]))
        mount->storage = mount->device = path_resolved(path_beside(device, device->text));

    const struct item *subpath = item_find(item_find(mount->at, STR("volume")), STR("subpath"));
    if (subpath && subpath->text.n) mount->storage = strf("%s/%s", mount->storage.p, subpath->text.p);
}

static void write_data_paths(const struct mounter *m, struct item *data)
{
    /* Every user of a container may write the directories of `mounts`. A server such as Apache needs that, whereas the
     * image of a database sets the owner itself. */
    bool needs_mounts = !service_is_backend(m->s) || service_is_sql_client(m->s);

    /* An import without `storage` has kept these files in a subdirectory, beside those that are shared now. */
    if (!needs_mounts && item_count(m->data) == 1 && !item_first(item_find(m->s->job, STR("storage")))) {
        item_set_text(data, "mount", m->data->first->text);
        return;
    }

    struct item *mounts = item_field(data, STR("mounts"), ITEM_MAP);
    mounts->comment = "`volume import` expects a directory for each name";
    EACH_ITEM (directory, m->data) item_append(mounts, item_copy(directory));
}

static void write_data(const struct mounter *m, const struct item *scratch)
{
    if (!m->data->first) return;
    struct item *data = item_field(m->s->job, STR("data"), ITEM_MAP);
    struct item *size = item_set_text(data, "size", str_c(m->p->data_size ? m->p->data_size : "1 GB"));
    if (!m->p->data_size) size->comment = "a guess; raise it as the data grows";
    write_data_paths(m, data);
    if (!scratch->first) return;

    struct item *list = item_field(data, STR("scratch"), ITEM_LIST);
    list->comment = "starts from the image at each launch";
    EACH_ITEM (path, scratch) item_append(list, item_copy(path));
}

/* ---------------- bind mounts ---------------- */

static void add_host_path(struct mounter *m, struct mount *mount)
{
    struct str entry = strf("%s:%s%s", mount->source.p, mount->target.p, mount->is_read_only ? ":ro" : "");
    item_add_element(item_field(m->s->job, STR("volumes"), ITEM_LIST), ITEM_TEXT, entry);
    mount->fate = FATE_AGENT_PATH;
}

/* What a path on the user's machine becomes. */
enum local_use { USE_FILE, USE_FILES, USE_DATA, USE_IMAGE, USE_MISSING_FILE };

static enum local_use choose_use(const struct mounter *m, const struct mount *mount, const char *path,
                                 struct item *files)
{
    struct stat st;
    bool exists = stat(path, &st) == 0;
    if (exists && !S_ISDIR(st.st_mode)) return USE_FILE;

    /* A volume in place of a missing file would be a directory. */
    if (!exists && name_ends_in(mount->target, file_endings)) return USE_MISSING_FILE;

    /* A directory outside the project is data, however little this machine has in it. */
    if (path[0] == '/' && !mount->is_read_only && !path_is_in_project(m->p, path)) return USE_DATA;

    /* So is one at /data, which may have only its settings before the first start. */
    if (is_mounted_as_data(mount)) return USE_DATA;

    size_t bytes = m->file_bytes;
    bool is_small = !exists || list_directory(path, "", 0, files, &bytes);
    bool is_empty = is_small && !files->first;

    if (!is_empty && is_source_code(m->s, mount, is_small)) return USE_IMAGE;
    if (is_small && !is_empty) return USE_FILES;
    return mount->is_read_only ? USE_IMAGE : USE_DATA;
}

static const char *local_path(const struct mount *mount)
{
    const char *home = getenv("HOME");
    if (!home || !str_has_prefix(mount->source, "~")) return path_beside(mount->at, mount->source);
    return textf("%s%s", home, mount->source.p + 1);
}

static bool is_path_of_agent(const struct project *p, const struct mount *mount)
{
    if (!str_has_prefix(mount->source, "/") || path_is_in_project(p, local_path(mount))) return false;
    if (mount->source.n == 1) return true;

    struct str source = clean_target(mount->source);
    for (struct str rest = str_c(system_paths); rest.n;)
        if (paths_overlap(str_cut(&rest, ' '), source)) return true;

    /* An application keeps what it writes in a volume, which needs no permission and gets a backup. */
    return mount->is_read_only && !name_ends_in(mount->target, file_endings);
}

/* Finds out which files the mount stands for. */
static void identify_mount(const struct mounter *m, struct mount *mount)
{
    if (mount->kind == MOUNT_NAMED) identify_named_volume(m->p, mount);
    mount->writes_data = !mount->is_read_only;
    if (mount->kind != MOUNT_PATH) return;

    /* The packaged settings allow the machine's time zone only read-only. */
    if (host_path_is_harmless(mount->source, true)) mount->is_read_only = true;

    const char *path = local_path(mount);
    struct item files = { .kind = ITEM_LIST };
    mount->storage = path_resolved(path);
    mount->writes_data = !is_path_of_agent(m->p, mount) && choose_use(m, mount, path, &files) == USE_DATA;
}

enum pass { PASS_DATA, PASS_FILES }; /* a file must know the volume's paths, to stay outside them */

static void add_path(struct mounter *m, struct mount *mount, enum pass pass)
{
    const char *path = local_path(mount);
    if (name_ends_in(mount->source, "/docker.sock")) {
        mount->why = "Docker's socket would give root on the agent; turn off what needs it";
        return;
    }
    if (is_path_of_agent(m->p, mount)) {
        if (pass == PASS_DATA) add_host_path(m, mount);
        return;
    }

    struct item files = { .kind = ITEM_LIST };
    enum local_use use = choose_use(m, mount, path, &files);
    if (pass == PASS_DATA && use != USE_DATA) return;

    switch (use) {
    case USE_FILE:
        mount->fate = FATE_FILES;
        m->whole = mount;
        add_local_file(m, mount->at, path, mount->target);
        m->whole = NULL;
        break;
    case USE_FILES:
        EACH_ITEM (file, &files)
            add_local_file(m, mount->at, textf("%s%s", path, file->text.p),
                           strf("%s%s", mount->target.p, file->text.p));
        mount->fate = FATE_FILES;
        break;
    case USE_DATA:
        /* In the second pass, it is a directory for which other files have left no space. */
        if (pass == PASS_DATA)
            add_data(m, mount, path_last_name(mount->target));
        else
            mount->why = textf("the directory %s: a job's files have at most %u KiB; put it into the image",
                               mount->source.p, LIMIT_TASK_FILE_BYTES >> 10);
        break;
    case USE_MISSING_FILE:
        mount->why = textf("create the file %s, and import again", mount->source.p);
        break;
    case USE_IMAGE:
        mount->why = textf("agents cannot mount the directory %s; put it into the image, or use \"data\" for what "
                           "the service writes",
                           mount->source.p);
        break;
    }
}

/* ---------------- volumes ---------------- */

/* [SOURCE:]TARGET[:OPTIONS] */
static struct mount read_short_mount(struct project *p, struct item *entry)
{
    struct str rest = text_of(p, entry), first = str_cut(&rest, ':'), second = str_cut(&rest, ':');
    struct mount mount = { .at = entry, .kind = MOUNT_NAMED, .source = first, .target = second };
    if (!second.n || (!rest.n && is_listed(second, "ro rw"))) {
        mount.kind = MOUNT_ANONYMOUS;
        mount.target = first;
    } else if (!first.n) {
        project_error(p, entry, "the source of a volume must not be empty");
    }

    while (rest.n) {
        struct str option = str_cut(&rest, ',');
        mount.is_read_only |= str_eq(option, STR("ro"));
        if (str_eq(option, STR("nocopy")))
            note_untranslated(p, entry, "the option nocopy: " ALWAYS_FILLED);
        else if (!is_listed(option, "ro rw z Z cached delegated consistent"))
            note_untranslated(p, entry, "the option %.*s: a mount has no options", STR_ARG(option));
    }
    return mount;
}

static struct mount read_long_mount(struct project *p, struct item *entry)
{
    const struct item *type = item_take(entry, "type"), *source = item_take(entry, "source");
    const struct item *target = item_take(entry, "target");
    struct mount mount = { .at = entry, .kind = MOUNT_UNKNOWN, .source = STR(""), .target = STR("") };
    mount.is_read_only = item_is_true(item_take(entry, "read_only"));
    if (source) mount.source = text_of(p, source);
    if (target) mount.target = text_of(p, target);

    if (item_is(type, "tmpfs"))
        mount.kind = MOUNT_TMPFS;
    else if (item_is(type, "bind") && source)
        mount.kind = MOUNT_PATH;
    else if (!type || item_is(type, "volume"))
        mount.kind = mount.source.n ? MOUNT_NAMED : MOUNT_ANONYMOUS;
    return mount;
}

static struct mount read_mount(struct project *p, struct item *entry)
{
    struct mount mount = entry->kind == ITEM_MAP ? read_long_mount(p, entry) : read_short_mount(p, entry);
    mount.source = arena_str(&client.arena, mount.source);
    mount.target = clean_target(mount.target);

    /* No volume has such a name. `docker compose config` writes "type: volume" for a path that is in a variable. */
    bool is_path = mount.source.n && (strchr(".~", mount.source.p[0]) || strpbrk(mount.source.p, "/\\"));
    if (mount.kind == MOUNT_NAMED && is_path) mount.kind = MOUNT_PATH;

    if (!str_has_prefix(mount.target, "/"))
        project_error(p, entry, "the target of a volume must be an absolute path other than /");
    return mount;
}

static void add_mount(struct mounter *m, struct mount *mount, enum pass pass)
{
    /* The first pass has settled it. */
    if (mount->fate != FATE_DROPPED || mount->why) return;
    if (pass == PASS_DATA && share_mount(m->p, m->s, mount)) return;

    switch (mount->kind) {
    case MOUNT_PATH:
        add_path(m, mount, pass);
        break;
    case MOUNT_NAMED:
        add_data(m, mount, mount->source);
        break;
    case MOUNT_TMPFS:
        job_add_parameter(m->p, m->s, mount->at, "tmpfs", mount->target);
        mount->fate = FATE_TMPFS;
        break;
    case MOUNT_ANONYMOUS:
        if (overlapping_data(m, mount->target))
            add_data(m, mount, STR(""));
        else
            mount->why = "a job has no anonymous volumes; a mount of \"data\" keeps such files";
        break;
    case MOUNT_UNKNOWN:
        mount->why = "jobs lack this type of mount; put the files into the image, or use \"files\"";
        break;
    }
}

/* An outer path comes before those in it. */
static int compare_mounts(const void *a, const void *b)
{
    return str_cmp(((const struct mount *)a)->target, ((const struct mount *)b)->target);
}

void count_mounts(struct project *p, const struct service *s, uint32_t n)
{
    p->used.mounts += n;
    if (p->used.mounts > LIMIT_COMPOSE_MOUNTS)
        project_error(p, s->from, "the services must have at most %d volumes in total", LIMIT_COMPOSE_MOUNTS);
}

/* Docker keeps a database in an anonymous volume unless one is mounted at its VOLUME. A task would lose that. */
static void keep_database_files(struct service *s)
{
    struct database_volume volume = database_volume_of(s);
    struct str path = volume.path;
    if (!path.p || item_find(s->from, STR("volumes_from"))) return;
    struct item *in_memory = item_find(s->from, STR("tmpfs"));
    if (in_memory) item_make_list(in_memory);
    EACH_ITEM (entry, in_memory)
        if (str_has_prefix(entry->text, "/var/lib/") || paths_overlap(entry->text, path)) return;

    /* An inner mount counts before one around it. */
    struct mount *found = NULL;
    for (struct mount *mount = s->mounts; mount < s->mounts + s->n_mounts; mount++) {
        if (mount->is_read_only || !mount_has_database(mount->target, path)) continue;
        if (!found || mount->target.n > found->target.n) found = mount;
    }
    if (!found) {
        found = &s->mounts[s->n_mounts++];
        *found = (struct mount){ .at = s->from, .kind = MOUNT_ANONYMOUS, .target = path };
    }

    if (volume.is_exact && found->target.n < path.n) found->target = path;
    if (found->kind != MOUNT_ANONYMOUS) return;
    found->kind = MOUNT_NAMED;
    found->source = strf("%s-files", s->from->name.p);
}

static void read_volumes(const struct mounter *m)
{
    const struct item *volumes = expect(m->p, item_take(m->s->from, "volumes"), ITEM_LIST);
    struct mount *mounts = ARENA_ARRAY(&client.arena, struct mount, item_count(volumes) + 1);
    uint32_t n = 0;
    EACH_ITEM (entry, volumes) {
        /* After a merge, a later entry replaces the one with its target. */
        struct mount mount = read_mount(m->p, entry);
        uint32_t i = 0;
        while (i < n && !str_eq(mounts[i].target, mount.target)) i++;
        if (i < n) item_skip(mounts[i].at);
        mounts[i] = mount;
        if (i == n) n++;
    }
    m->s->mounts = mounts;
    m->s->n_mounts = n;
    keep_database_files(m->s);
    count_mounts(m->p, m->s, n);
    for (uint32_t i = 0; i < m->s->n_mounts && !m->p->status; i++) identify_mount(m, &mounts[i]);
}

void read_mounts(struct project *p)
{
    for (p->current = p->services; p->current && !p->status; p->current = p->current->next)
        read_volumes(&(struct mounter){ .p = p, .s = p->current });
    for (p->current = p->services; p->current && !p->status; p->current = p->current->next)
        inherit_mounts(p, p->current);
}

static void translate_volumes(struct mounter *m)
{
    struct mount *mounts = m->s->mounts;
    uint32_t n = m->s->n_mounts;
    qsort(mounts, n, sizeof(*mounts), compare_mounts);
    for (enum pass pass = PASS_DATA; pass <= PASS_FILES; pass++)
        for (uint32_t i = 0; i < n; i++) add_mount(m, &mounts[i], pass);
}

/* ---------------- secrets and configs ---------------- */

/* An entry of a service's `secrets` or `configs`. */
struct grant {
    const struct item *at;
    struct item *definition; /* in the project's field of the same name */
    struct str target;
};

struct str grant_target(const struct item *entry, const char *field)
{
    const struct item *name = item_take(entry, "target");
    if (!name) name = entry->kind == ITEM_MAP ? item_take(entry, "source") : entry;
    if (!name) return STR("");

    struct str path = text_of(entry->scope->project, name);
    if (str_has_prefix(path, "/")) return clean_target(path);
    return clean_target(strf("%s/%s", strcmp(field, "secrets") == 0 ? "/run/secrets" : "", path.p));
}

static void translate_grants(struct mounter *m, const char *field, void (*translate)(struct mounter *, struct grant))
{
    struct project *p = m->p;
    EACH_ITEM (entry, expect(p, item_take(m->s->from, field), ITEM_LIST)) {
        const struct item *source = entry->kind == ITEM_MAP ? item_take(entry, "source") : entry;
        struct item *definition = source ? item_find(item_take(p->root, field), text_of(p, source)) : NULL;
        if (!definition || !expect(p, definition, ITEM_MAP)) {
            project_error(p, entry, "this entry must name one of the \"%s\" at the top of the file", field);
            continue;
        }
        definition->is_read = true;
        translate(m, (struct grant){ entry, definition, grant_target(entry, field) });
    }
}

/* The secret that `environment` of a definition names, or NULL after an error. */
static struct compose_secret *secret_from_variable(struct project *p, struct grant grant, const struct item *variable)
{
    struct str name = text_of(p, variable), value = variable_at(variable, name);
    if (value.n)
        return secret_of_variable(variable->scope, grant.definition->name, (struct env_variable){ name, value });
    project_error(p, variable, "variable %s must be set, in the shell or in .env", name.p);
    return NULL;
}

static void translate_secret(struct mounter *m, struct grant grant)
{
    struct project *p = m->p;
    const struct item *file = item_take(grant.definition, "file"), *name = item_take(grant.definition, "name");
    const struct item *variable = item_take(grant.definition, "environment");
    item_skip(item_find(grant.definition, STR("external")));

    struct compose_secret *secret;
    if (variable) {
        secret = secret_from_variable(p, grant, variable);
    } else if (file) {
        secret = secret_add(p, grant.definition->name, STR("file"),
                            (struct compose_secret){ .path = path_beside(file, text_of(p, file)) });
    } else {
        /* It exists outside the project, under its own name. */
        struct str own = name ? text_of(p, name) : grant.definition->name;
        if (!secret_name_valid(own))
            project_error(p, grant.definition, "a name must consist of letters, digits and \"_-.\"");
        secret = secret_add(p, (struct str){ 0 }, own, (struct compose_secret){ .name = own });
    }
    if (secret) add_secret_file(m, grant.at, grant.target, secret);
}

static void translate_config(struct mounter *m, struct grant grant)
{
    struct project *p = m->p;
    const struct item *file = item_take(grant.definition, "file"), *content = item_take(grant.definition, "content");
    const struct item *variable = item_take(grant.definition, "environment");
    if (file) {
        add_local_file(m, grant.at, path_beside(file, text_of(p, file)), grant.target);
        return;
    }
    if (variable) {
        struct compose_secret *secret = secret_from_variable(p, grant, variable);
        if (secret) add_secret_file(m, grant.at, grant.target, secret);
        return;
    }
    if (!content) {
        item_skip(grant.definition);
        note_untranslated(p, grant.at, "the external config %s: add its file to \"files\"", grant.definition->name.p);
        return;
    }

    struct item *entry = add_file(m, grant.at, grant.target, content->text.n);
    if (!entry) return;
    bool is_template = content->masked.p && secrets_use_masked(p, content);
    struct str text = is_template ? content->masked : text_of(p, content);
    item_set_text(entry, "text", text);
    if (is_template) item_set_boolean(entry, "template", true);
    service_mention(m->s, text, grant.target.p);
}

void translate_mounts(struct project *p, struct service *s)
{
    struct item data = { .kind = ITEM_MAP }, scratch = { .kind = ITEM_LIST };
    struct mounter m = { .p = p, .s = s, .data = &data };
    translate_volumes(&m);
    translate_grants(&m, "secrets", translate_secret);
    translate_grants(&m, "configs", translate_config);

    name_image_volumes(s, &data, &scratch);
    write_data(&m, &scratch);
}
