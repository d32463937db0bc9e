/* The rules for one entry of an archive, in both directions. */
#include "mesos/agent/transfer/acl.h"

#include "core/base/logline.h"
#include "core/base/text.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

bool copy_leaves_out(const struct copy_options *o, const char *path)
{
    const char *name = path + strlen("./");
    for (struct str lines = str_c(o->excluded); lines.n;) {
        struct str excluded = str_cut(&lines, '\n');
        if (strncmp(name, excluded.p, excluded.n) == 0 && (!name[excluded.n] || name[excluded.n] == '/')) return true;
    }
    return cover_includes(o->cover, path);
}

/* A host gives these to every file, so their loss is not reported. */
static bool is_label_of_host(struct str name)
{
    return str_eq(name, STR("security.selinux")) || str_eq(name, STR("security.ima")) ||
           str_eq(name, STR("security.evm")) || str_has_prefix(name, "security.SMACK");
}

/* Keeps ACLs too. The other namespaces have capabilities, and labels of the host. */
static void keep_user_attributes(struct archive_entry *e, struct copy_result *r)
{
    if (!archive_entry_xattr_count(e)) return;
    struct archive_entry *all = archive_entry_clone(e);
    if (!all) abort();
    archive_entry_xattr_clear(e);

    const char *name;
    const void *value;
    size_t size;
    archive_entry_xattr_reset(all);
    while (archive_entry_xattr_next(all, &name, &value, &size) == ARCHIVE_OK) {
        /* XFS shows root each ACL a second time. */
        if (str_has_prefix(str_c(name), "trusted.SGI_ACL_")) continue;
        if (strcmp(name, LAYOUT_ATTRIBUTE) == 0 || strcmp(name, LACKS_ATTRIBUTE) == 0) continue;

        if (str_has_prefix(str_c(name), "user.") || strcmp(name, ACCESS_ACL) == 0 || strcmp(name, DEFAULT_ACL) == 0)
            archive_entry_xattr_add_entry(e, name, value, size);
        else if (!is_label_of_host(str_c(name)))
            copy_note(r, LOSS_PRIVILEGED_ATTRIBUTE, e);
    }
    archive_entry_free(all);
}

bool entry_make_harmless(struct archive_entry *e, struct copy_result *r)
{
    /* A socket means nothing without its process. */
    mode_t type = archive_entry_filetype(e), mode = archive_entry_perm(e);
    if (type == AE_IFSOCK) return false;

    if (type == AE_IFCHR || type == AE_IFBLK) {
        copy_note(r, LOSS_DEVICE, e);
        return false;
    }

    /* A hard link may claim any type, and its mode would be that of a file. */
    if ((type != AE_IFDIR || archive_entry_hardlink(e)) && (mode & (S_ISUID | S_ISGID))) {
        archive_entry_set_perm(e, mode & ~(mode_t)(S_ISUID | S_ISGID));
        copy_note(r, LOSS_SET_ID, e);
    }
    keep_user_attributes(e, r);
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

void copy_note(struct copy_result *r, enum loss loss, struct archive_entry *e)
{
    r->losses[loss]++;
    if (*r->first_loss || !e) return;
    struct str name = utf8_cut(str_c(archive_entry_pathname(e)), sizeof(r->first_loss) - 1);
    (void)snprintf(r->first_loss, sizeof(r->first_loss), "%.*s", STR_ARG(name));
}

void copy_note_omission(struct copy_result *r, const char *path, const char *why)
{
    static const char more[] = "; and more";
    if (str_has_suffix(str_c(r->lacks), str_c(more))) return;

    struct buf text = { 0 };
    buf_addf(&text, "%s%s%s (%s)", r->lacks, *r->lacks ? "; " : "", log_value(str_c(path)).text, why);
    if (text.len + sizeof(more) > sizeof(r->lacks)) {
        buf_reset(&text);
        buf_addf(&text, "%s%s", r->lacks, more);
    }
    (void)snprintf(r->lacks, sizeof(r->lacks), "%s", buf_cstr(&text));
    buf_release(&text);
}

void copy_write_warning(const struct copy_result *r, struct buf *out)
{
    static const char *const texts[N_LOSSES] = {
        [LOSS_DEVICE] = "devices left out",
        [LOSS_SET_ID] = "set-id bits cleared",
        [LOSS_OWNER] = "files given to the agent's user, who is not root",
        [LOSS_TOP_OWNER] = "owner or group of the top directory not kept",
        [LOSS_PRIVILEGED_ATTRIBUTE] = "capabilities and other attributes outside \"user.\" dropped",
        [LOSS_ATTRIBUTE] = "attributes dropped, which the target's file system refuses",
        [LOSS_ACL] = "ACLs dropped, which the target's file system refuses",
        [LOSS_ACL_ENTRY] = "entries of ACLs dropped, whose account the agent lacks (GNU tar keeps ids with --xattrs)",
        [LOSS_ACL_ID] = "names in ACLs given the ids of the agent's accounts",
        [LOSS_HOLES] = "files whose holes the target's file system has filled",
        [LOSS_ZERO_END] =
            "files that may be damaged, since they end in zeros at the end of an archive without a checksum",
    };
    const char *separator = "";
    for (enum loss loss = 0; loss < N_LOSSES; loss++) {
        if (!r->losses[loss]) continue;
        buf_addf(out, "%s%s: %llu", separator, texts[loss], (unsigned long long)r->losses[loss]);
        separator = "; ";
    }
    if (*r->first_loss) buf_addf(out, "; first at %s", log_value(str_c(r->first_loss)).text);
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

bool entry_fail_errno(struct copy_result *r, const char *action, struct archive_entry *e)
{
    const char *cause = strerror(errno), *name = e ? archive_entry_pathname(e) : ".";
    return copy_fail(r, "cannot %s %s: %s", action, log_value(str_c(name)).text, cause);
}
