/* --private: a mesos-local that other users of the machine and web pages cannot use. Loopback is open to both, and a
 * libprocess message may name any sender, so only TLS can tell the owner's scheduler from them. */
#ifndef AURORA_MESOS_LOCAL_PRIVATE_H
#define AURORA_MESOS_LOCAL_PRIVATE_H

#include "core/base/buf.h"

struct tls;

/* Replaces the file with a new key and a certificate for `ip`, readable only by this user. With `keeps_file`, one that
 * exists stays. *ret accepts only peers whose certificate is in the file, or is signed by one there. ERR_IO or
 * ERR_INVALID, with a message in err_text. */
int private_tls_new(const char *path, bool keeps_file, const char *ip, struct tls **ret, struct buf *err_text);

#endif
