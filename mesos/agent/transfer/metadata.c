/* Gives an unpacked file its attributes, mode, ACLs and time. What the file system cannot keep is reported. */
#include "mesos/agent/transfer/acl.h"

#include "core/base/buf.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

enum { AMPLE_BYTES = 1 << 20 };

/* Whether errno says that the file system cannot have this attribute or ACL, and not that it fails. */
static bool is_refused(int fd)
{
    if (errno != ENOSPC)
        return errno == ENOTSUP || errno == E2BIG || errno == ERANGE || errno == EINVAL || errno == EPERM;

    /* ext4 and btrfs also report a lack of space if a file's attributes exceed one block. */
    struct statvfs fs;
    return fstatvfs(fd, &fs) == 0 && fs.f_bavail * fs.f_frsize > AMPLE_BYTES;
}

/* libarchive and GNU tar write some bytes of a name as %XX, which libarchive does not undo. Other programs escape
 * nothing, so a sequence that those two would not write stays. */
static void decode_name(const char *name, struct buf *out)
{
    for (const char *p = name; *p; p++) {
        long byte = 0;
        if (*p == '%' && strspn(p + 1, "0123456789ABCDEF") >= 2) byte = strtol((char[]){ p[1], p[2], 0 }, NULL, 16);
        if (byte && (byte <= ' ' || byte > '~' || byte == '%' || byte == '=')) {
            buf_addc(out, (char)byte);
            p += 2;
        } else {
            buf_addc(out, *p);
        }
    }
}

static bool set_attributes(int fd, struct archive_entry *e, struct copy_result *r)
{
    struct buf decoded = { 0 };
    const char *name;
    const void *value;
    size_t size;
    bool ok = true;
    archive_entry_xattr_reset(e);
    while (ok && archive_entry_xattr_next(e, &name, &value, &size) == ARCHIVE_OK) {
        if (!str_has_prefix(str_c(name), "user.")) continue;
        buf_reset(&decoded);
        decode_name(name, &decoded);
        if (fsetxattr(fd, buf_cstr(&decoded), value, size, 0) == 0) continue;

        ok = is_refused(fd) || entry_fail_errno(r, "set an attribute of", e);
        copy_note(r, LOSS_ATTRIBUTE, e);
    }
    buf_release(&decoded);
    return ok;
}

static bool set_acl(int fd, const char *attribute, struct acl *acl, struct archive_entry *e, struct copy_result *r)
{
    if (acl_write(fd, attribute, acl)) return true;
    if (!is_refused(fd)) return entry_fail_errno(r, "set the ACL of", e);
    copy_note(r, LOSS_ACL, e);
    return true;
}

bool metadata_restore(int fd, struct archive_entry *e, const struct copy_options *o, struct copy_result *r)
{
    /* Attributes come first, since they need write permission. The access ACL changes the mode, and so follows it. */
    if (!set_attributes(fd, e, r)) return false;
    if (fchmod(fd, archive_entry_perm(e)) != 0) return entry_fail_errno(r, "set the mode of", e);

    struct acl acl;
    acl_of_entry(e, ACCESS_ACL, o, r, &acl);
    if (!set_acl(fd, ACCESS_ACL, &acl, e, r)) return false;
    if (archive_entry_acl_types(e) & ARCHIVE_ENTRY_ACL_TYPE_NFS4) copy_note(r, LOSS_ACL, e);
    if (archive_entry_filetype(e) != AE_IFDIR) return true;

    acl_of_entry(e, DEFAULT_ACL, o, r, &acl);
    if (!set_acl(fd, DEFAULT_ACL, &acl, e, r)) return false;

    struct timespec times[] = { { .tv_nsec = UTIME_OMIT }, { archive_entry_mtime(e), archive_entry_mtime_nsec(e) } };
    return futimens(fd, times) == 0 || entry_fail_errno(r, "set the time of", e);
}

bool metadata_restore_top(int fd, struct archive_entry *e, const struct copy_options *o, struct copy_result *r)
{
    struct stat before, restored;
    struct acl given, acl;
    if (fstat(fd, &before) != 0) return entry_fail_errno(r, "read", e);
    acl_read(fd, ACCESS_ACL, &given);
    if (given.n && fremovexattr(fd, ACCESS_ACL) != 0) return entry_fail_errno(r, "set the ACL of", e);
    if (!metadata_restore(fd, e, o, r) || fstat(fd, &restored) != 0) return entry_fail_errno(r, "read", e);

    /* Keep the access that the new volume came with. A Docker user writes through a group in the ACL, or under
     * mesos-local through the owning group, which therefore moves into the ACL. */
    gid_t group = (gid_t)archive_entry_gid(e);
    bool group_writes = (before.st_mode & S_IWGRP) && (!given.n || acl_permissions(&given, ACL_GROUP_OBJ) & ACL_WRITE);
    bool moves_group = o->keeps_owners && o->for_docker && group_writes && group != before.st_gid;
    if (moves_group) acl_grant(&given, ACL_GROUP, before.st_gid, S_IRWXO);
    acl_read(fd, ACCESS_ACL, &acl);
    acl_merge(&acl, restored.st_mode, &given);
    if (!acl_write(fd, ACCESS_ACL, &acl)) {
        if (errno != ENOTSUP) return entry_fail_errno(r, "set the ACL of", e);
        group = before.st_gid;
        copy_note(r, LOSS_TOP_OWNER, e);
    }
    if (o->keeps_owners && fchown(fd, (uid_t)archive_entry_uid(e), group) != 0) copy_note(r, LOSS_TOP_OWNER, e);

    /* The group's bits limit that ACL. A move keeps what the job has set. */
    mode_t mode = (restored.st_mode & ALLPERMS) | S_IRWXU;
    if (o->for_docker && !o->verifies) mode |= S_IRWXG;
    return fchmod(fd, mode) == 0 || entry_fail_errno(r, "set the mode of", e);
}
