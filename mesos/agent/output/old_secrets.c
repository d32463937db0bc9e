#include "mesos/agent/output/old_secrets.h"

#include "mesos/agent/output/paths.h"

#include "core/launch/sandbox.h"

#include <fcntl.h>
#include <unistd.h>

enum { MAX_DEPTH = 32 };
/* Each task of a group has a sandbox in here. */
#define NESTED_SANDBOXES "containers"

/* Whether it is a marked file that has not been replaced yet. */
static bool holds_secret(int directory, const char *name, const struct stat *st)
{
    if (!S_ISREG(st->st_mode) || st->st_mtime != SECRET_MTIME) return false;
    int fd = path_open_beneath(directory, name, O_RDONLY | O_NONBLOCK);
    if (fd < 0) return false;

    bool has_data = lseek(fd, 0, SEEK_DATA) >= 0;
    close(fd);
    return has_data;
}

static void replace_with_hole(int directory, const char *name, const struct stat *st)
{
    if (unlinkat(directory, name, 0) != 0) return;
    int fd = openat(directory, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, st->st_mode & ACCESSPERMS);
    if (fd < 0) return;
    (void)!ftruncate(fd, st->st_size);
    (void)!fchown(fd, st->st_uid, st->st_gid);
    (void)futimens(fd, (struct timespec[]){ st->st_atim, st->st_mtim });
    close(fd);
}

/* The archive goes last, so that a sweep that is interrupted is repeated. */
static void clean_tree(int parent, const char *path, int depth)
{
    DIR *list = depth < MAX_DEPTH ? path_list_beneath(parent, path) : NULL;
    if (!list) return;

    for (const char *name; (name = path_next_name(list));) {
        struct stat st;
        if (fstatat(dirfd(list), name, &st, AT_SYMLINK_NOFOLLOW) != 0) continue;
        if (S_ISDIR(st.st_mode)) clean_tree(dirfd(list), name, depth + 1);
        if (holds_secret(dirfd(list), name, &st)) replace_with_hole(dirfd(list), name, &st);
    }
    (void)unlinkat(dirfd(list), SECRETS_ARCHIVE, 0);
    closedir(list);
}

/* Beside a sandbox, mesos-local keeps links to the files that it mounts, and a copy of a registry's login. */
static void clean_private_directory(const char *sandbox)
{
    struct arena a = { 0 };
    const char *path = arena_textf(&a, "%s.private", sandbox);
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    arena_release(&a);
    if (directory < 0) return;

    (void)unlinkat(directory, "config.json", 0);
    clean_tree(directory, ".", 0);
    close(directory);
}

/* Whether the scheduler's own files show that the task has got secrets. Other tasks may have that time by chance. */
static bool has_secrets(int parent, const char *sandbox)
{
    DIR *list = path_list_beneath(parent, sandbox);
    bool found = false;
    for (const char *name; list && !found && (name = path_next_name(list));) {
        struct stat st;
        if (!str_has_prefix(str_c(name), HIDDEN_FILE_PREFIX)) continue;
        if (fstatat(dirfd(list), name, &st, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(st.st_mode)) continue;
        found = strcmp(name, SECRETS_ARCHIVE) == 0 || holds_secret(dirfd(list), name, &st);
    }
    if (list) closedir(list);
    return found;
}

bool old_secrets_remove(const struct checkpoint *c)
{
    int top = open(c->sandbox, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (top < 0) return false;

    bool found = has_secrets(top, ".");
    DIR *nested = path_list_beneath(top, NESTED_SANDBOXES);
    for (const char *name; nested && !found && (name = path_next_name(nested));)
        found = has_secrets(dirfd(nested), name);
    if (nested) closedir(nested);

    if (found) {
        checkpoint_blank_containers(c);
        clean_private_directory(c->sandbox);
        clean_tree(top, ".", 0);
    }
    close(top);
    return found;
}
