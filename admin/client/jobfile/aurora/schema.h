/* The types of Aurora's job configuration. JSON files are checked against this table, and the evaluator of .aurora
 * files builds its classes from it. */
#ifndef AURORA_ADMIN_CLIENT_JOBFILE_AURORA_SCHEMA_H
#define AURORA_ADMIN_CLIENT_JOBFILE_AURORA_SCHEMA_H

#define SCHEMA_REQUIRED "required"

struct schema_field {
    const char *owner; /* the struct that has this field */
    const char *name;
    /* String, Integer, Float, Boolean, Map (of strings), a struct, "*T" for a list of T, "A|B" for a choice of structs,
     * or "Name=a,b" for an enumeration. */
    const char *type;
    const char *otherwise; /* the default as JSON, SCHEMA_REQUIRED, or "" for an optional field without a default */
};

/* Ends with a NULL owner. A struct comes before its first use. */
extern const struct schema_field aurora_schema[];

#endif
