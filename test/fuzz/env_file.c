/* Files of variables, with and without an environment. What is read can be written in quotes and read again. */
#include "core/base/env_file.h"
#include "core/base/limits.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static struct str own_name(void *arg, struct str name)
{
    (void)arg;
    if (name.n % 2) return name;
    return (struct str){ 0 };
}

static void add_quoted_character(struct buf *out, const char *c)
{
    /* The reader of a text file drops a byte order mark that starts a line, so this newline must not start one. */
    if (strncmp(c, "\n\xef\xbb\xbf", 4) == 0) {
        buf_adds(out, "\\n");
        return;
    }

    if (strchr("\"\\$\r", *c)) buf_addc(out, '\\');
    buf_addc(out, *c == '\r' ? 'r' : *c);
}

static void add_line(struct buf *out, struct env_variable variable)
{
    assert(env_file_name_valid(variable.name));
    assert(strlen(variable.value.p) == variable.value.n);
    buf_addf(out, "%s=\"", variable.name.p);
    for (const char *c = variable.value.p; *c; c++) add_quoted_character(out, c);
    buf_adds(out, "\"\n");
}

static void check(struct env_file file, struct arena *a)
{
    assert(!file.problem || (file.n == 0 && file.line > 0));
    struct buf text = { 0 };
    for (uint32_t i = 0; i < file.n; i++) add_line(&text, file.v[i]);

    struct env_file again = env_file_parse(str_c(buf_cstr(&text)), NULL, a);
    assert(text.len > LIMIT_ENV_FILE_BYTES || again.n == file.n);
    for (uint32_t i = 0; i < again.n; i++) assert(str_eq(again.v[i].value, file.v[i].value));
    buf_release(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct arena a = { 0 };
    struct str text = { (const char *)data, (uint32_t)n };
    check(env_file_parse(text, NULL, &a), &a);
    check(env_file_parse(text, &(struct variable_source){ own_name, NULL }, &a), &a);
    arena_release(&a);
    return 0;
}
