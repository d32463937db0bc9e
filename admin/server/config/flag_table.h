/* Inside the flags: the table, and how the text of a value is read. Only for admin/server/config/flag*.c. */
#ifndef AURORA_ADMIN_SERVER_CONFIG_FLAG_TABLE_H
#define AURORA_ADMIN_SERVER_CONFIG_FLAG_TABLE_H

#include "admin/server/config/flags.h"

/* One row of flags.def. */
struct flag {
    const char *name;
    enum flag_kind kind;
    const char *def;
    enum flag_rule rule;
    enum flag_effect effect;
    const char *choices;
    const char *help;
};

extern const struct flag flag_table[FLAG_COUNT];

static inline bool flag_is_list(const struct flag *fl)
{
    return fl->kind >= KIND_ENUMS;
}

/* Reads the text into *v, or adds its items if the flag is a list. Strings are in the arena of f. ERR_INVALID if the
 * text is not of the flag's kind. */
int flag_read(struct flags *f, const struct flag *fl, struct flag_value *v, struct str text);
/* What a text of the flag's kind looks like, for error messages: "a port, 0 to 65535". */
const char *flag_expects(const struct flag *fl);
/* Why the flag's rule forbids the value, or NULL. */
const char *flag_broken_rule(const struct flag *fl, const struct flag_value *v);
/* "true" or "false" in any case. */
int flag_read_bool(const char *z, bool *ret);
/* Whether a size has one of the units that mean bits in Aurora's flags: BITS, Kb, Mb, Gb. */
bool flag_counts_bits(struct str text);

#endif
