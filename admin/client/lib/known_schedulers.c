#include "admin/client/lib/known_schedulers.h"

#include "admin/client/lib/http.h"
#include "core/base/hash.h"
#include "core/base/limits.h"
#include "net/file_draft.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { URL_BYTES = 512, PROBE_MS = 2000 };

/* NULL: the user has no home directory. */
static const char *cache_file(const char *endpoints, const char *path, bool make_directories)
{
    const char *root = getenv("XDG_CACHE_HOME"), *home = getenv("HOME");
    if (!root || !*root) root = home ? textf("%s/.cache", home) : NULL;
    if (!root) return NULL;

    const char *directory = textf("%s/aurora", root);
    if (make_directories) {
        (void)mkdir(root, 0700);
        (void)mkdir(directory, 0700);
    }
    uint32_t ensemble = hash_key(endpoints, strlen(endpoints)), election = hash_key(path, strlen(path));
    return textf("%s/schedulers-%08x%08x", directory, ensemble, election);
}

/* The file is replaced atomically, because clients run concurrently. */
void known_schedulers_save(const char *endpoints, const char *path, const char *urls)
{
    const char *file = cache_file(endpoints, path, true);
    if (!file) return;

    struct file_draft draft = file_draft_open(textf("%s.%d", file, (int)getpid()), O_EXCL, 0666);
    file_draft_add(&draft, urls, strlen(urls));
    (void)file_draft_publish(&draft, file, DURABLE_NOTHING);
}

bool known_schedulers_find_leader(const char *endpoints, const char *path, const char *ca_file, struct buf *ret_url)
{
    const char *file = cache_file(endpoints, path, false);
    FILE *f = file ? fopen(file, "r") : NULL;
    if (!f) return false;

    char url[URL_BYTES];
    bool found = false;
    for (int i = 0; !found && i < LIMIT_SCHEDULERS && fgets(url, sizeof(url), f); i++) {
        url[strcspn(url, "\n")] = 0;
        if (strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0) continue;
        struct cluster scheduler = { .url = url, .ca_file = ca_file };
        struct http_exchange x = { .cluster = &scheduler, .path = "/leaderhealth", .timeout_ms = PROBE_MS };
        http_run(&x);
        found = x.status == 200;
        http_release(&x);
    }
    (void)fclose(f);

    if (found) buf_adds(ret_url, url);
    return found;
}
