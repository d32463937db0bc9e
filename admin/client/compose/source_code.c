/* Tells source code from data in the directory of a build. During development, the code is often mounted over its copy
 * in the image, where an empty volume would hide it. Either guess gets a note. */
#include "admin/client/compose/mounts.h"
#include "core/launch/sandbox.h"

#include <dirent.h>

enum { MAX_ENTRIES = 2000, MAX_DEPTH = 10 };

static const char data_names[] = "data storage state uploads media logs backups";
static const char code_extensions[] =
    ".c .cc .cpp .cs .css .erb .ex .go .html .jar .java .js .jsx .kt .mjs .php .pl .py "
    ".rb .rs .scala .scss .sh .svelte .ts .tsx .vue .war";
static const char database_extensions[] = ".db .sqlite .sqlite3";

/* Looks at no more than *budget entries. */
static bool has_file(const char *directory, const char *extensions, unsigned depth, int *budget)
{
    DIR *entries = depth < MAX_DEPTH ? opendir(directory) : NULL;
    if (!entries) return false;

    bool found = false;
    for (const struct dirent *e; !found && (*budget)-- > 0 && (e = readdir(entries));) {
        const char *dot = strrchr(e->d_name, '.');
        if (e->d_name[0] == '.') continue;
        found = dot && is_listed(str_c(dot), extensions);
        if (!found && e->d_type != DT_REG)
            found = has_file(textf("%s/%s", directory, e->d_name), extensions, depth + 1, budget);
    }
    closedir(entries);
    return found;
}

bool is_mounted_as_data(const struct mount *mount)
{
    if (mount->is_read_only || !is_listed(path_last_name(mount->target), data_names)) return false;
    return !has_file(mount->storage.p, code_extensions, 0, &(int){ MAX_ENTRIES });
}

bool is_source_code(const struct service *s, const struct mount *mount, bool has_only_small_text)
{
    /* Only what is in the context of the build can be in the image. */
    const char *build = service_build_directory(s);
    if (!build) return false;
    struct str context = path_resolved(build), directory = mount->storage;
    if (directory.n < context.n || !paths_overlap(context, directory)) return false;
    if (directory.n == context.n || mount->is_read_only) return true;

    struct str name = path_last_name(directory);
    if (is_listed(name, data_names)) return false;

    /* Such a directory may have migrations, a database, or both. */
    if (is_listed(name, "db database") && has_file(directory.p, database_extensions, 0, &(int){ MAX_ENTRIES }))
        return false;

    /* A few small text files are usually configuration. */
    return has_only_small_text || has_file(directory.p, code_extensions, 0, &(int){ MAX_ENTRIES });
}
