#include "mesos/local/agent/container/port_files.h"

#include "core/base/logline.h"
#include "mesos/local/agent/container/container_impl.h"
#include "mesos/agent/output/paths.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define DIRECTORY "/run/aurora-ports"
#define DRAFT DIRECTORY ".new"

static void add_lines(struct buf *out, pid_t pid, const char *address, const cJSON *port)
{
    struct str protocol = str_c(port->string); /* such as "8000/tcp" */
    struct str number = str_cut(&protocol, '/');
    for (const cJSON *host = port->child; host; host = host->next)
        buf_addf(out, "%d %.*s %s %s %s %.*s\n", (int)pid, STR_ARG(protocol), container_json_text(host, "HostIp"),
                 container_json_text(host, "HostPort"), address, STR_ARG(number));
}

/* The modes are set explicitly, since the readers have other users and our umask may be strict. */
static bool replace_file(const char *path, const struct buf *text)
{
    if (mkdir(DIRECTORY, 0755) == 0) (void)chmod(DIRECTORY, 0755);
    int fd = open(DRAFT, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    if (fd < 0) return false;

    bool is_written = fchmod(fd, 0644) == 0 && write(fd, text->data, text->len) == (ssize_t)text->len;
    close(fd);
    return is_written && rename(DRAFT, path) == 0;
}

void port_file_write(const char *name, pid_t pid, const char *address, const cJSON *ports)
{
    struct buf text = { 0 };
    for (const cJSON *port = cJSON_IsObject(ports) && *address ? ports->child : NULL; port; port = port->next)
        add_lines(&text, pid, address, port);

    if (text.len && !replace_file(path_format(DIRECTORY "/%s", name).text, &text))
        logline(LOG_WARN, "ports-not-written", "name=%s error=%s", name, log_value(str_c(strerror(errno))).text);
    buf_release(&text);
}

void port_file_remove(const char *name)
{
    (void)unlink(path_format(DIRECTORY "/%s", name).text);
}

void port_files_keep(const struct words *names)
{
    DIR *directory = opendir(DIRECTORY);
    if (!directory) return;
    for (const char *name; (name = path_next_name(directory));)
        if (!words_have(names, name)) port_file_remove(name);
    closedir(directory);
}
