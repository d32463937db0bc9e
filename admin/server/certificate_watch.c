#include "admin/server/certificate_watch.h"

#include "admin/server/app.h"
#include "net/tls.h"

static void update_own(struct app *a, enum certificate_use use, const struct tls *tls)
{
    if (tls) certificates_update(&a->certificates, use, tls_cert_file(tls), tls_own_validity(tls), app_now_ms(NULL));
}

void certificate_watch_update(struct app *a)
{
    update_own(a, CERTIFICATE_HTTPS, a->tls);
    update_own(a, CERTIFICATE_LIBPROCESS, a->mesos_tls);
}
