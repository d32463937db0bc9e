#include "mesos/local/agent/container/registry_login.h"

#include "mesos/local/agent/sandbox/files.h"

#include "core/launch/registry.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

enum { CONFIG_BYTES = 1 << 20 };

static bool write_config(const struct sandbox *s, struct str logins, struct arena *a)
{
    char *directory = sandbox_private_directory(s);
    if (!directory) return false;
    int fd = open(arena_strf(a, "%s/config.json", directory).p, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    free(directory);
    if (fd < 0) return false;

    bool is_written = write(fd, logins.p, logins.n) == (ssize_t)logins.n;
    return close(fd) == 0 && is_written;
}

bool registry_login_copy(const struct sandbox *s)
{
    int fd = files_open_below(s->path, REGISTRY_LOGIN_FILE);
    if (fd < 0) return false;

    struct arena a = { 0 };
    struct buf config = { 0 };
    struct str logins = { 0 };
    uint64_t size;
    if (files_read(fd, 0, CONFIG_BYTES, &config, &size) == 0) logins = registry_logins(str_c(buf_cstr(&config)), &a);
    bool is_copied = logins.p && write_config(s, logins, &a);
    buf_release(&config);
    arena_release(&a);
    return is_copied;
}
