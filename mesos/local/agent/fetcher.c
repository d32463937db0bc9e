#include "mesos/local/agent/fetcher.h"

#include "core/base/alloc.h"

#include "scripts.gen.h"

#include <string.h>

char **fetcher_arguments(const Mesos__CommandInfo *c)
{
    static const char *const shell[] = { "sh", "-c", SCRIPT_FETCH, "fetcher" };
    size_t n = sizeof(shell) / sizeof(*shell);
    char **words = xcalloc(n + 3 * c->n_uris + 1, sizeof(*words));
    for (size_t i = 0; i < n; i++) words[i] = xstrdup(shell[i]);

    for (size_t i = 0; i < c->n_uris; i++) {
        const Mesos__CommandInfo__URI *uri = c->uris[i];
        const char *slash = strrchr(uri->value, '/');
        words[n++] = xstrdup(uri->value);
        words[n++] = xstrdup(uri->output_file ? uri->output_file : slash ? slash + 1 : uri->value);
        words[n++] = xstrdup(uri->executable ? "make_executable" : uri->extract ? "unpack" : "true");
    }
    return words;
}
