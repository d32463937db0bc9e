/* Programs that the client starts. */
#ifndef AURORA_ADMIN_CLIENT_LIB_BROWSER_H
#define AURORA_ADMIN_CLIENT_LIB_BROWSER_H

#include "admin/client/lib/clusters.h"

#include "api.gen.h"

/* Opens the page in $BROWSER, or in the desktop's browser. Without one, prints the address. */
void open_browser(const char *url);
/* The address of a job's page, or "" if the scheduler is not found. */
const char *job_page(struct cluster *c, const struct api_job_key *job);
void open_job_page(struct cluster *c, const struct api_job_key *job);
/* Runs a program, found in $PATH, and waits for its end. Returns its exit status, 127 if it could not be started. */
int run_program(const char *const argv[]);

#endif
