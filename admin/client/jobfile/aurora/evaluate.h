/* .aurora files are Python programs. The evaluator in python/ runs one, as the user, and returns its jobs as JSON. */
#ifndef AURORA_ADMIN_CLIENT_JOBFILE_AURORA_EVALUATE_H
#define AURORA_ADMIN_CLIENT_JOBFILE_AURORA_EVALUATE_H

#include "admin/client/jobfile/jobfile_impl.h"

/* Reads the jobs of the program in s->text. `binds` are "name=value". A job other than s->wanted has only its key. */
enum status aurora_file_read(struct source *s, const struct texts *binds, struct jobs *ret);

#endif
