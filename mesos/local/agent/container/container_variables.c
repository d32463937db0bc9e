#include "mesos/local/agent/container/container_variables.h"

#include "core/base/text.h"
#include "mesos/local/agent/container/container_options.h"
#include "mesos/local/agent/sandbox/files.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

enum { LINE_BYTES = 65000, ENV_FILE_BYTES = 1 << 20 }; /* the engines read lines of less than 64 KiB */

/* A word without a value would take that of the client, so it is left out. */
static void set_word(struct words *variables, struct str word)
{
    struct str name = str_cut(&word, '=');
    if (word.p == name.p + name.n || !name.n || name.p[0] == '#') return;
    char *name_text = xstrndup(name.p, name.n), *value_text = xstrndup(word.p, word.n);
    words_set_variable(variables, name_text, value_text);
    free(name_text);
    free(value_text);
}

/* The client is not given the path, since the task's user can replace the file with a link. */
static bool add_file(const struct run *run, const char *path, bool is_confined, struct words *variables,
                     struct buf *err_text)
{
    struct buf text = { 0 };
    uint64_t size = 0;
    int fd = path[0] == '/' && !is_confined ? open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC)
                                            : files_open_below(run->sandbox.path, path);
    bool ok = fd >= 0 && files_read(fd, 0, ENV_FILE_BYTES, &text, &size) == 0 && size <= ENV_FILE_BYTES;
    if (!ok) buf_addf(err_text, "Cannot read the env-file '%s' in the sandbox", path);
    for (struct str rest = str_c(buf_cstr(&text)); ok && rest.n;) set_word(variables, str_cut(&rest, '\n'));
    buf_release(&text);
    return ok;
}

/* As in `docker run`, a file has the lowest precedence and a parameter the highest. */
static bool collect(const struct run *run, bool is_confined, struct words *variables, struct buf *err_text)
{
    const Mesos__ContainerInfo__DockerInfo *d = task_info_is_docker(run->info) ? run->info->container->docker : NULL;
    size_t n = d ? d->n_parameters : 0;
    for (size_t i = 0; i < n; i++)
        if (strcmp(d->parameters[i]->key, "env-file") == 0 &&
            !add_file(run, d->parameters[i]->value, is_confined, variables, err_text))
            return false;
    for (char **word = run->env; *word; word++) set_word(variables, str_c(*word));
    for (size_t i = 0; i < n; i++)
        if (strcmp(d->parameters[i]->key, "env") == 0) set_word(variables, str_c(d->parameters[i]->value));
    return true;
}

static bool fits_a_line(const char *word)
{
    size_t n = strlen(word);
    if (n > LINE_BYTES || strpbrk(word, "\r\n")) return false;
    for (size_t i = 0, length; i < n; i += length)
        if (!(length = utf8_length((const uint8_t *)word + i, n - i))) return false;
    return true;
}

static bool is_secret(const Mesos__Environment *own, const char *name)
{
    for (size_t i = 0; own && i < own->n_variables; i++)
        if (own->variables[i]->secret && strcmp(own->variables[i]->name, name) == 0) return true;
    return false;
}

static bool steers_client(const char *name)
{
    static const char *const prefixes[] = { "LD_", "DOCKER_", "CONTAINER", "XDG_" };
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(*prefixes); i++)
        if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0) return true;
    return getenv(name) != NULL;
}

bool variables_allow_multiline_secrets(bool is_confined)
{
    return !is_confined || geteuid() != 0;
}

/* An engine takes a value with a line break only from its command line, where everybody can read it, or from its
 * environment, where a job could steer it. */
static bool add_unusual(const struct run *run, const char *name, const char *word, bool is_confined,
                        struct container_request *out, struct buf *err_text)
{
    if (!is_secret(run->info->command->environment, name)) {
        words_addf(&out->options, "--env=%s", word);
        return true;
    }
    if (!variables_allow_multiline_secrets(is_confined) || steers_client(name)) {
        buf_addf(err_text,
                 "The secret variable %s is not one line of text, and mesos-local cannot pass it to the container "
                 "engine safely. Put it into a file of the job instead",
                 name);
        return false;
    }
    if (!out->client_env.n)
        for (char **own = environ; *own; own++) WORDS_ADD(&out->client_env, *own);
    WORDS_ADD(&out->client_env, word);
    words_addf(&out->options, "--env=%s", name);
    return true;
}

bool container_variables(const struct run *run, bool is_confined, struct container_request *out, struct buf *err_text)
{
    struct words variables = { 0 };
    bool ok = collect(run, is_confined, &variables, err_text);
    for (size_t i = 0; ok && i < variables.n; i++) {
        const char *word = variables.v[i];
        char *name = xstrndup(word, strcspn(word, "="));
        if (fits_a_line(word))
            buf_addf(&out->variables, "%s\n", word);
        else
            ok = add_unusual(run, name, word, is_confined, out, err_text);
        free(name);
    }
    words_release(&variables);
    return ok;
}
