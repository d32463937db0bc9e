#include "admin/server/cluster/binding.h"

#include "admin/server/cluster/datanode.h"
#include "core/base/logline.h"
#include "log/integrity.h"
#include "net/handles.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

enum { WRITE_RETRY_MS = 100 };

struct binding {
    struct binding_config c;
    struct datanode *node;
    struct buf path;
    struct buf log_name; /* of this scheduler's log */
    struct buf stored;   /* the znode's data */
    bool in_group;
    bool known;    /* the znode has been read */
    bool disabled; /* ZooKeeper denies access */
    bool elected;
    uint64_t promised_before; /* the replica's promise at the start */
    uv_timer_t *timer;        /* runs from the election until the znode is up to date */
};

static const char *stored_log_name(struct binding *b)
{
    const char *data = buf_cstr(&b->stored), *field = strstr(data, " log=");
    return field ? field + strlen(" log=") : data;
}

static bool names_own_log(struct binding *b)
{
    return strcmp(stored_log_name(b), buf_cstr(&b->log_name)) == 0;
}

/* A copy of a directory has the same replica id, but not the promise with which the original has led since. */
static bool may_lead(struct binding *b)
{
    if (!b->stored.len || names_own_log(b)) return true;
    struct str data = str_c(buf_cstr(&b->stored));
    if (!quorum_has_seen(log_quorum_record(b->c.log), datanode_number(data, "replica=", 16))) return false;
    return log_durable_mark(b->c.log).promised >= datanode_number(data, "promised=", 10);
}

/* ACLs that were set up for an earlier release may cover only the election's path. The scheduler must still start. */
static void on_denied(const char *why, void *arg)
{
    struct binding *b = arg;
    logline(LOG_WARN, "election-binding-disabled", "reason=%s", log_value(str_c(why)).text);
    b->disabled = true;
    b->c.on_changed(b->c.arg);
}

static void on_written(int err, void *arg)
{
    if (err == ERR_REFUSED) on_denied("no permission to write the name of the log", arg);
}

/* Writes until the znode names this replica and, for a directory, the promise of this process's own election. */
static void on_write_due(uv_timer_t *t)
{
    struct binding *b = t->data;
    uint64_t promised = b->in_group ? 0 : log_durable_mark(b->c.log).promised;
    struct buf data = { 0 };
    buf_addf(&data, "replica=%016" PRIx64 " promised=%" PRIu64 " log=%s", log_quorum_record(b->c.log)->replica,
             promised, buf_cstr(&b->log_name));

    bool current = strcmp(buf_cstr(&data), buf_cstr(&b->stored)) == 0;
    bool is_final = b->in_group || promised > b->promised_before;
    if (b->disabled || !may_lead(b) || (current && is_final))
        uv_timer_stop(t);
    else if (!current)
        (void)datanode_write(b->node, str_c(buf_cstr(&data)), on_written, b);
    buf_release(&data);
}

enum quorum_verdict binding_judge(struct binding *b, bool elected, struct buf *why)
{
    if (!may_lead(b)) {
        buf_addf(why,
                 "the last leader of this election used another log (%s); give all schedulers the same "
                 "-native_log_zk_group_path and -native_log_quorum_size, or, to abandon that log, delete the znode %s",
                 log_value(str_c(stored_log_name(b))).text, buf_cstr(&b->path));
        return b->in_group ? QUORUM_WAITS : QUORUM_REFUSED; /* that leader's replica may still join this group */
    }
    if (b->disabled) return QUORUM_SAFE;
    if (!b->known) return QUORUM_WAITS;
    if (!elected) return QUORUM_SAFE;

    bool must_write = !b->elected || !names_own_log(b);
    if (must_write && !uv_is_active((uv_handle_t *)b->timer)) uv_timer_start(b->timer, on_write_due, 0, WRITE_RETRY_MS);
    b->elected = true;
    return names_own_log(b) ? QUORUM_SAFE : QUORUM_WAITS;
}

static void on_data(struct str data, void *arg)
{
    struct binding *b = arg;
    buf_reset(&b->stored);
    if (data.n) buf_add_str(&b->stored, data);
    b->known = true;
    b->c.on_changed(b->c.arg);
}

static void name_log(struct binding *b)
{
    const char *group = flag_text(b->c.flags, FLAG_native_log_zk_group_path);
    b->in_group = group != NULL;
    if (group) {
        buf_addf(&b->log_name, "group %s", group);
        return;
    }
    char machine[UV_MAXHOSTNAMESIZE] = "";
    (void)uv_os_gethostname(machine, &(size_t){ sizeof(machine) });
    const char *given = flag_text(b->c.flags, FLAG_native_log_file_path);
    char *absolute = realpath(given, NULL);
    buf_addf(&b->log_name, "directory %s,%s:%s", machine, b->c.hostname, absolute ? absolute : given);
    free(absolute);
}

struct binding *binding_new(const struct binding_config *c)
{
    struct binding *b = xcalloc(1, sizeof(*b));
    b->c = *c;
    b->promised_before = log_durable_mark(c->log).promised;
    name_log(b);
    b->timer = loop_timer_new(zk_loop(c->zk), b);

    /* A sibling, since other programs interpret the children of the election's path. */
    const char *chroot = flag_text(c->flags, FLAG_zk_chroot_path);
    buf_addf(&b->path, "%s%s-log", chroot && strcmp(chroot, "/") != 0 ? chroot : "",
             flag_text(c->flags, FLAG_serverset_path));
    struct datanode_config node = {
        .session = c->zk, .path = buf_cstr(&b->path), .on_data = on_data, .on_failed = on_denied, .arg = b
    };
    int err = datanode_new(&node, &b->node);
    assert(!err);
    return b;
}

void binding_free(struct binding *b)
{
    if (!b) return;
    datanode_free(b->node);
    buf_release(&b->path);
    buf_release(&b->log_name);
    buf_release(&b->stored);
    loop_handle_free(b->timer);
    free(b);
}
