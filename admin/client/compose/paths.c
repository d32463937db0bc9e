/* The files that a Compose file names, and how the job file names them. */
#include "admin/client/compose/project.h"
#include "admin/client/jobfile/neighbours.h"

#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct str directory_of(const char *path)
{
    const char *slash = strrchr(path, '/');
    return (struct str){ path, slash ? (uint32_t)(slash + 1 - path) : 0 };
}

struct str path_last_name(struct str path)
{
    while (path.n && path.p[path.n - 1] == '/') path.n--;
    struct str name = path;
    while (path.n) name = str_cut(&path, '/');
    return arena_str(&client.arena, name);
}

const char *path_beside(const struct item *at, struct str path)
{
    while (str_has_prefix(path, "./") && path.n > 2 && path.p[2] != '/') path = (struct str){ path.p + 2, path.n - 2 };
    while (path.n > 1 && path.p[path.n - 1] == '/') path.n--;
    if (str_has_prefix(path, "/")) return arena_str(&client.arena, path).p;
    return textf("%.*s%.*s", STR_ARG(at->scope->directory), STR_ARG(path));
}

/* The absolute path of the directory that has this file, with a last slash. Unset if it does not exist. */
static struct str real_directory_of(const char *path)
{
    char real[PATH_MAX];
    if (!realpath(textf("%.*s.", STR_ARG(directory_of(path))), real)) return (struct str){ 0 };
    return strf("%s%s", real, strcmp(real, "/") == 0 ? "" : "/");
}

bool path_is_in_project(const struct project *p, const char *path)
{
    struct str project = real_directory_of(p->path), directory = real_directory_of(path);
    return project.n > 1 && directory.p && str_has_prefix(directory, project.p);
}

const char *service_build_directory(const struct service *s)
{
    const struct item *build = item_find(s->from, STR("build")), *context = item_find(build, STR("context"));
    if (!build || build->kind == ITEM_NULL) return NULL;
    if (build->kind == ITEM_TEXT) context = build;
    if (!context || !context->text.n) return path_beside(build, STR("."));
    return path_beside(context, context->text);
}

struct str dockerfile_argument(const struct service *s, const char *instruction)
{
    enum { MAX_DOCKERFILE_BYTES = 1 << 20 };
    const char *directory = service_build_directory(s);
    const struct item *own = item_find(item_find(s->from, STR("build")), STR("dockerfile"));
    if (!directory) return STR("");

    struct str text, argument = STR(""), name = own && own->text.p ? own->text : STR("Dockerfile");
    if (path_read(textf("%s/%s", directory, name.p), MAX_DOCKERFILE_BYTES, &text)) return argument;
    while (text.n) {
        struct str line = str_trim(str_cut(&text, '\n')), word = str_cut(&line, ' ');
        if (str_eq_nocase(word, str_c(instruction))) argument = next_word(&line, " \t");
    }
    return argument;
}

struct str path_resolved(const char *path)
{
    char real[PATH_MAX];
    struct buf out = { 0 };
    if (path[0] != '/' && getcwd(real, sizeof(real))) buf_adds(&out, real);
    for (struct str rest = str_c(path); rest.n;) {
        struct str name = str_cut(&rest, '/');
        if (str_eq(name, STR(".."))) {
            if (out.len) out.len = directory_of(buf_cstr(&out)).n - 1;
        } else if (name.n && !str_eq(name, STR("."))) {
            buf_addf(&out, "/%.*s", STR_ARG(name));
            if (out.len >= PATH_MAX || !realpath(buf_cstr(&out), real)) continue;
            buf_reset(&out);
            buf_adds(&out, real);
        }
    }
    return keep_text(&out);
}

/* Unset unless standard output is a file. */
static struct str directory_of_output(void)
{
    struct stat st;
    char path[PATH_MAX];
    if (fstat(STDOUT_FILENO, &st) < 0 || !S_ISREG(st.st_mode) || !realpath("/proc/self/fd/1", path))
        return (struct str){ 0 };
    return real_directory_of(path);
}

struct str path_in_job_file(const char *path)
{
    /* Without a better guess, the job file will be in the working directory. */
    struct str output = directory_of_output(), directory = real_directory_of(path);
    if (!output.p || !directory.p) return str_c(path);

    const char *start = directory.p;
    if (str_has_prefix(directory, output.p)) start += output.n;
    return strf("%s%s", start, path_last_name(str_c(path)).p);
}

const char *path_read(const char *path, uint32_t max_bytes, struct str *ret)
{
    struct jobspec_files files = files_beside("");
    return files.load(&files, str_c(path), max_bytes + 1, ret);
}
