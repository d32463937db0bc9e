/* The rules for one entry of an archive, in both directions. */
#include "mesos/transfer/files.h"

#include "core/base/logline.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

/* The other namespaces have capabilities, and labels of the host. */
static void keep_user_attributes(struct archive_entry *e)
{
    if (!archive_entry_xattr_count(e)) return;
    struct archive_entry *all = archive_entry_clone(e);
    if (!all) abort();
    archive_entry_xattr_clear(e);

    const char *name;
    const void *value;
    size_t size;
    archive_entry_xattr_reset(all);
    while (archive_entry_xattr_next(all, &name, &value, &size) == ARCHIVE_OK)
        if (str_has_prefix(str_c(name), "user.")) archive_entry_xattr_add_entry(e, name, value, size);
    archive_entry_free(all);
}

bool entry_make_harmless(struct archive_entry *e, struct copy_result *r)
{
    /* A socket means nothing without its process. */
    mode_t type = archive_entry_filetype(e), mode = archive_entry_perm(e);
    if (type == AE_IFSOCK) return false;

    if (type == AE_IFCHR || type == AE_IFBLK) {
        r->n_devices++;
        return false;
    }

    /* A hard link may claim any type, and its mode would be that of a file. */
    if ((type != AE_IFDIR || archive_entry_hardlink(e)) && (mode & (S_ISUID | S_ISGID))) {
        archive_entry_set_perm(e, mode & ~(mode_t)(S_ISUID | S_ISGID));
        r->n_privileged++;
    }
    keep_user_attributes(e);
    return true;
}

bool entry_is_top(struct archive_entry *e)
{
    const char *name = archive_entry_pathname(e);
    return name && archive_entry_filetype(e) == AE_IFDIR && (strcmp(name, ".") == 0 || strcmp(name, "./") == 0);
}

/* libarchive tells these warnings from others only by their text. */
bool entry_header_ok(struct archive *a, int status)
{
    if (status != ARCHIVE_WARN) return status == ARCHIVE_OK;
    const char *text = archive_error_string(a);
    return text && (strstr(text, "can't be converted") || strstr(text, "Can't translate"));
}

bool copy_fail(struct copy_result *r, const char *fmt, ...)
{
    if (*r->error) return false;
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(r->error, sizeof(r->error), fmt, ap);
    va_end(ap);
    return false;
}

bool entry_fail(struct copy_result *r, const char *action, struct archive_entry *e, struct archive *a)
{
    const char *name = e ? archive_entry_pathname(e) : NULL, *text = archive_error_string(a);
    bool has_cause = archive_errno(a) > 0 && archive_errno(a) != EILSEQ;
    return copy_fail(r, "cannot %s %s: %s%s%s", action, log_value(str_c(name ? name : ".")).text,
                     log_value(str_c(text ? text : "error")).text, has_cause ? ": " : "",
                     has_cause ? strerror(archive_errno(a)) : "");
}
