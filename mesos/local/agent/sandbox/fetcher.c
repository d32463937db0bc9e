#include "mesos/local/agent/sandbox/fetcher.h"

#include "core/base/alloc.h"

#include "scripts.gen.h"

#include <string.h>

static const char *target_of(const Mesos__CommandInfo__URI *uri)
{
    if (uri->output_file) return uri->output_file;
    const char *slash = strrchr(uri->value, '/');
    return slash ? slash + 1 : uri->value;
}

/* The command of the script that follows the download. */
static const char *last_step_of(const Mesos__CommandInfo__URI *uri)
{
    if (uri->executable) return "make_executable";
    if (uri->extract) return "aurora_extract";
    return "true";
}

char **fetcher_arguments(const Mesos__CommandInfo *c)
{
    static const char script[] = SCRIPT_READ_ZIP SCRIPT_EXTRACT SCRIPT_FETCH;
    static const char *const shell[] = { "sh", "-c", script, "fetcher" };
    size_t n = sizeof(shell) / sizeof(*shell);
    char **words = xcalloc(n + 3 * c->n_uris + 1, sizeof(*words));
    for (size_t i = 0; i < n; i++) words[i] = xstrdup(shell[i]);

    for (size_t i = 0; i < c->n_uris; i++) {
        const Mesos__CommandInfo__URI *uri = c->uris[i];
        words[n++] = xstrdup(uri->value);
        words[n++] = xstrdup(target_of(uri));
        words[n++] = xstrdup(last_step_of(uri));
    }
    return words;
}
