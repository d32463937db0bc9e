#include "admin/client/lib/logins.h"

#include "admin/client/lib/input_file.h"
#include "core/tokens/token_text.h"
#include "net/file_draft.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utlist.h>

static struct stored_login {
    const char *address, *token;
    struct stored_login *prev, *next;
} * logins;

static const char *without_final_slashes(struct str url)
{
    while (url.n && url.p[url.n - 1] == '/') url.n--;
    return arena_str(&client.arena, url).p;
}

/* NULL: it has none. */
static const char *address_of(const struct cluster *c)
{
    if (!c->zk || !c->scheduler_zk_path) return without_final_slashes(str_c(c->scheduler_uri));
    return without_final_slashes(strf("zk://%s:%d%s", c->zk, c->zk_port, c->scheduler_zk_path));
}

/* The token is the last word, because a list of ZooKeeper servers may have spaces. */
static bool add_line(struct str line)
{
    struct str address = line;
    while (address.n && !strchr(" \t", address.p[address.n - 1])) address.n--;
    const char *token = line.p + address.n;
    if (!address.n || !token_value_parse(str_c(token), &(struct token_value){ 0 })) return false;

    struct stored_login *l = ARENA_NEW(&client.arena, struct stored_login);
    *l = (struct stored_login){ .address = without_final_slashes(str_trim(address)), .token = token };
    DL_APPEND(logins, l);
    return true;
}

enum status logins_load(void)
{
    const char *path = path_in_home(".aurora/logins");
    logins = NULL;
    if (!path || access(path, F_OK) != 0) return STATUS_OK;

    struct str text = { 0 };
    enum status st = input_file_read(path, &text);
    for (unsigned number = 1; !st && text.n; number++) {
        struct str line = input_file_line(&text);
        if (line.n && !add_line(line)) warn("%s:%u is ignored: it must be an address and a token", path, number);
    }
    return st;
}

const char *logins_default_url(void)
{
    const char *url = NULL;
    for (const struct stored_login *l = logins; l; l = l->next)
        if (!str_has_prefix(str_c(l->address), "zk:")) url = l->address;
    return url;
}

const char *logins_variable(void)
{
    static struct str value;
    if (!value.p) value = arena_str(&client.arena, str_trim(str_c(getenv("AURORA_TOKEN"))));
    return value.n ? value.p : NULL;
}

const char *logins_find(const struct cluster *c)
{
    const char *address = logins ? address_of(c) : NULL, *token = NULL;
    for (const struct stored_login *l = logins; l && address; l = l->next)
        if (strcmp(l->address, address) == 0) token = l->token;
    return token;
}

static void add_login(struct file_draft *draft, const char *address, const char *token)
{
    struct str line = strf("%s %s\n", address, token);
    file_draft_add(draft, line.p, line.n);
}

/* The file is replaced atomically, and only its owner may read it. */
static enum status write_file(const char *address, const char *token)
{
    const char *path = path_in_home(".aurora/logins");
    struct file_draft draft = file_draft_create((char *)path_in_home(".aurora/logins.XXXXXX"));
    for (const struct stored_login *l = logins; l; l = l->next)
        if (strcmp(l->address, address) != 0) add_login(&draft, l->address, l->token);
    if (token) add_login(&draft, address, token);

    int error = file_draft_publish(&draft, path, DURABLE_CONTENT);
    return error ? fail(STATUS_FAILED, "%s: %s", path, strerror(error)) : STATUS_OK;
}

enum status logins_save(const struct cluster *c, const char *token)
{
    const char *directory = path_in_home(".aurora");
    if (!directory) return fail(STATUS_FAILED, "HOME is not set, so no token can be stored. Use AURORA_TOKEN.");
    (void)mkdir(directory, 0700);
    int lock = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (lock < 0) return fail(STATUS_FAILED, "%s: %s", directory, strerror(errno));

    /* Read it again under the lock: another login may have changed it while this one waited for its token. */
    (void)flock(lock, LOCK_EX);
    enum status st = logins_load();
    if (!st) st = write_file(address_of(c), token);
    close(lock);
    return st;
}
