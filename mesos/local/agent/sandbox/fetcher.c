#include "mesos/local/agent/sandbox/fetcher.h"

#include "mesos/local/agent/process/words.h"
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
    struct words argv = { 0 };
    WORDS_ADD(&argv, "sh", "-c", script, "fetcher");
    for (size_t i = 0; i < c->n_uris; i++)
        WORDS_ADD(&argv, c->uris[i]->value, target_of(c->uris[i]), last_step_of(c->uris[i]));
    return argv.v;
}
