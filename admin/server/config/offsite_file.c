#include "admin/server/config/offsite_file.h"

#include "admin/server/config/settings.h"
#include "core/base/endian.h"
#include "core/base/err.h"
#include "core/base/textfile.h"

#include <openssl/sha.h>

struct str offsite_file_value(const struct offsite_file *f, const char *name)
{
    for (uint32_t i = 0; i < f->variables.n; i++)
        if (str_eq(f->variables.v[i].name, str_c(name))) return f->variables.v[i].value;
    return (struct str){ 0 };
}

static const char *check_variables(const struct offsite_file *f, struct arena *a)
{
    static const char *const elsewhere[] = { "RESTIC_REPOSITORY_FILE", "RESTIC_PASSWORD_FILE",
                                             "RESTIC_PASSWORD_COMMAND" };
    for (size_t i = 0; i < sizeof(elsewhere) / sizeof(*elsewhere); i++)
        if (offsite_file_value(f, elsewhere[i]).n)
            return arena_textf(a, "it must not set %s, because a restore has only this file", elsewhere[i]);

    struct str repository = offsite_file_value(f, "RESTIC_REPOSITORY");
    if (!repository.n) return "it must set RESTIC_REPOSITORY";
    if (!offsite_file_value(f, "RESTIC_PASSWORD").n) return "it must set RESTIC_PASSWORD";

    /* A forgotten "s3:" would otherwise make a directory on this machine. */
    if (repository.p[0] != '/' && !memchr(repository.p, ':', repository.n))
        return "RESTIC_REPOSITORY must start with its kind, such as s3: or rest:, or be an absolute path";

    /* Without keys, restic would ask the cloud's metadata service. */
    bool has_keys = offsite_file_value(f, "AWS_ACCESS_KEY_ID").n && offsite_file_value(f, "AWS_SECRET_ACCESS_KEY").n;
    if (str_has_prefix(repository, "s3:") && !has_keys)
        return "with s3:, it must set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";

    struct str appends = offsite_file_value(f, "AURORA_APPEND_ONLY");
    if (appends.n && !str_eq(appends, STR("true")) && !str_eq(appends, STR("false")))
        return "AURORA_APPEND_ONLY must be true or false";
    return NULL;
}

static bool means_something_to_a_shell(struct str value)
{
    for (uint32_t i = 0; i < value.n; i++)
        if ((uint8_t)value.p[i] <= ' ' || strchr("$`\\\"';&|<>()", value.p[i])) return true;
    return str_has_prefix(value, "~");
}

/* Whether the file's text has the value in quotes that protect it from a shell. */
static bool is_quoted_for_a_shell(struct str value, const char *text, struct arena *a)
{
    if (!memchr(value.p, '\'', value.n) && strstr(text, arena_textf(a, "='%.*s'", STR_ARG(value)))) return true;

    struct buf quoted = { 0 };
    buf_adds(&quoted, "=\"");
    for (uint32_t i = 0; i < value.n; i++) {
        if (strchr("$`\\\"", value.p[i])) buf_addc(&quoted, '\\');
        buf_addc(&quoted, value.p[i]);
    }
    buf_addc(&quoted, '"');
    bool is_found = strstr(text, buf_cstr(&quoted)) != NULL;
    buf_release(&quoted);
    return is_found;
}

/* Files for restic are often written for a shell, which would run "$(cat FILE)" where this program takes the text. */
static bool has_doubtful_password(const struct offsite_file *f, struct buf *text, struct arena *a)
{
    uint32_t line;
    struct str password = offsite_file_value(f, "RESTIC_PASSWORD");
    if (!password.p || !means_something_to_a_shell(password) || textfile_decode(text, &line)) return false;
    return !is_quoted_for_a_shell(password, buf_cstr(text), a);
}

/* Neither a new login nor a final slash makes another location. */
static void find_location(struct offsite_file *f, struct arena *a)
{
    struct str url = arena_str(a, offsite_file_value(f, "RESTIC_REPOSITORY"));
    const char *slashes = strstr(url.p, "//"), *at = slashes ? strrchr(slashes, '@') : NULL;
    if (at) {
        f->login = (struct str){ slashes + 2, (uint32_t)(at - slashes - 2) };
        url = arena_strf(a, "%.*s%s", (int)(f->login.p - url.p), url.p, at + 1);
    }
    while (url.n && url.p[url.n - 1] == '/') url.n--;

    uint8_t digest[SHA256_DIGEST_LENGTH];
    SHA256((const uint8_t *)url.p, url.n, digest);
    f->location = arena_strf(a, "%016llx", (unsigned long long)get_be64(digest));
}

const char *offsite_file_read(const char *path, struct offsite_file *ret, struct arena *a)
{
    struct buf text = { 0 };
    *ret = (struct offsite_file){ 0 };
    int err = settings_read_file(path, &text, NULL);
    if (!err) ret->variables = env_file_parse(buf_str(&text), NULL, a);
    ret->traits.has_doubtful_password = has_doubtful_password(ret, &text, a);
    ret->traits.is_append_only = str_eq(offsite_file_value(ret, "AURORA_APPEND_ONLY"), STR("true"));
    buf_release(&text);
    if (err == ERR_NOT_FOUND) return "it does not exist";
    if (err == ERR_TOO_BIG) return "it is too large";
    if (err) return "it cannot be read";
    if (ret->variables.problem) return arena_textf(a, "line %u: %s", ret->variables.line, ret->variables.problem);

    const char *problem = check_variables(ret, a);
    if (!problem) find_location(ret, a);
    return problem;
}

/* The mask does not show the secret's length. */
static struct str mask_value(struct str text, struct str secret, struct arena *a)
{
    struct buf out = { 0 };
    const char *rest = text.p, *end = text.p + text.n;
    for (const char *at; secret.n && (at = memmem(rest, (size_t)(end - rest), secret.p, secret.n));
         rest = at + secret.n)
        buf_addf(&out, "%.*s***", (int)(at - rest), rest);
    text = arena_strf(a, "%s%s", buf_cstr(&out), rest);
    buf_release(&out);
    return text;
}

struct str offsite_file_mask(const struct offsite_file *f, struct str text, struct arena *a)
{
    static const char *const words[] = { "PASS", "SECRET", "KEY", "TOKEN", "SAS" };
    struct str password = f->login;
    text = arena_str(a, text);
    if (password.n) (void)str_cut(&password, ':');

    /* Go's error about an invalid URL may quote any part of the password. */
    if (password.n && text.n && (strstr(text.p, "parse \"") || strcspn(password.p, "/?#") < password.n))
        return arena_str(a, STR("RESTIC_REPOSITORY is not a valid URL; percent-encode the symbols in its password"));
    text = mask_value(text, password, a);

    for (const struct env_variable *v = f->variables.v; v < f->variables.v + f->variables.n; v++)
        for (size_t i = 0; i < sizeof(words) / sizeof(*words); i++)
            if (memmem(v->name.p, v->name.n, words[i], strlen(words[i]))) text = mask_value(text, v->value, a);
    return text;
}
