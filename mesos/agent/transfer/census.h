/* What the directories of a volume had when a job's own commands dumped it. A rehearsal looks for the same files
 * (core/launch/scripts/dump_commands.sh), since nothing else shows whether `save` has printed them all.
 *
 *     ./db/                        a directory of the cover
 *     1 wiki.db                    a weight, and a pattern of the shell for files below it
 *     3 attachments/upload[0-9]*
 *
 * A database numbers its files anew in a load, so a pattern stands for all names that differ only from their first
 * digit up to their extension. The weight is their number, up to 3, which a large file has by itself. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_CENSUS_H
#define AURORA_MESOS_AGENT_TRANSFER_CENSUS_H

#include "mesos/agent/transfer/files.h"

/* Appends at most DUMP_DIRECTORIES_BYTES, without what `exclude` names. `o` has no cover yet.
 * Where there are too many names, each directory gets a share. */
void census_take(const struct cover *c, const char *volume, const struct copy_options *o, struct buf *out);

#endif
