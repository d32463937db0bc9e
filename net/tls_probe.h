/* Reads the dates of a server's certificate: one handshake on a new connection, and no request. */
#ifndef AURORA_NET_TLS_PROBE_H
#define AURORA_NET_TLS_PROBE_H

#include "net/tls.h"

struct tls_probe;

/* `host` is a name or a literal, and is copied. The certificate need not be valid. */
struct tls_probe *tls_probe_start(uv_loop_t *loop, struct tls *tls, const char *host, uint16_t port);
/* NULL while the probe runs; a silent server gets five seconds. Without is_known, it has shown no certificate. */
const struct tls_validity *tls_probe_result(const struct tls_probe *p);
/* May be called at any time. NULL is allowed. */
void tls_probe_free(struct tls_probe *p);

#endif
