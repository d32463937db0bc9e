/* `aurora-scheduler restic FILE ARGUMENT...` runs restic as a leader with -offsite_file=FILE does. So the file has one
 * parser, and restic's errors show none of its passwords. With the argument --describe, it prints facts about
 * the file for aurora-setup instead. */
#ifndef AURORA_ADMIN_TOOLS_RESTICTOOL_H
#define AURORA_ADMIN_TOOLS_RESTICTOOL_H

/* `args` begins with FILE, and ends with NULL. Returns restic's exit status; 2 if it was not started. */
int restictool(char **args);

#endif
