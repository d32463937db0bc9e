/* The passwords in ~/.aurora/passwords. A line has the form of one in ~/.netrc, so that curl can be given the file:
 *
 *     machine HOST login USER password PASSWORD [port PORT]
 *
 * Many programs send what ~/.netrc has to every port of a host, where a job may listen. No other program reads this
 * file unasked, and a line applies only to the scheduler's ports: HTTP on 8081 and HTTPS on 8443, or else to PORT. */
#ifndef AURORA_ADMIN_CLIENT_LIB_PASSWORDS_H
#define AURORA_ADMIN_CLIENT_LIB_PASSWORDS_H

#include "admin/client/lib/client.h"

struct password {
    const char *host, *user, *value;
    const char *port; /* NULL: the usual ones */
    struct password *prev, *next;
};

/* Reads the file. A line that is not understood causes a warning. */
enum status passwords_load(void);
/* The first line for this URL. NULL if there is none, or if the URL has a login of its own. */
const struct password *passwords_find(const char *url);
/* A shell command that moves the operator's password for this URL out of ~/.netrc, with its lines for other hosts. NULL
 * if it is not there, or would not apply after the move. */
const char *passwords_move_command(const char *url);

#endif
