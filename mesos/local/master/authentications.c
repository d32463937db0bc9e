/* Which processes are authenticated, and as whom. authn.c does the exchange itself. */
#include "mesos/local/master/state.h"

#include <stdlib.h>

static struct authentication *find(struct master *m, const struct upid *pid)
{
    struct authentication *a = m->authentications;
    while (a && !upid_eq(&a->pid, pid)) a = a->next;
    return a;
}

void authentication_forget(struct master *m, const struct upid *pid)
{
    struct authentication *a = find(m, pid);
    if (!a) return;
    LL_DELETE(m->authentications, a);
    free(a->principal);
    free(a);
}

const char *authenticated_principal(struct master *m, const struct upid *pid)
{
    const struct authentication *a = find(m, pid);
    return a ? a->principal : NULL;
}

void master_authenticated(struct master *m, const struct upid *peer, const char *principal)
{
    authentication_forget(m, peer);
    if (!principal) return;

    struct authentication *a = xmalloc(sizeof(*a));
    *a = (struct authentication){ .pid = *peer, .principal = xstrdup(principal) };
    LL_PREPEND(m->authentications, a);
}

bool authentication_check(struct master *m, const struct upid *from, const Mesos__FrameworkInfo *info,
                          struct buf *err_text)
{
    const char *principal = authenticated_principal(m, from);
    char text[UPID_TEXT_MAX];
    if (m->config.authenticate && !principal) {
        buf_addf(err_text, "Framework at %s is not authenticated", upid_text(from, text));
        return false;
    }
    if (info->principal && principal && strcmp(info->principal, principal) != 0) {
        buf_addf(err_text, "Framework principal '%s' does not match authenticated principal '%s'", info->principal,
                 principal);
        return false;
    }
    return true;
}
