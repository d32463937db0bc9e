#include "mesos/agent/transfer/acl.h"

#include <endian.h>
#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>

#define NO_ID ((uint32_t)ACL_UNDEFINED_ID)

/* ---------------- entries ---------------- */

static bool is_named(unsigned tag)
{
    return tag == ACL_USER || tag == ACL_GROUP;
}

int acl_permissions(const struct acl *acl, unsigned tag)
{
    for (size_t i = 0; i < acl->n; i++)
        if (le16toh(acl->value.v[i].e_tag) == tag) return le16toh(acl->value.v[i].e_perm);
    return -1;
}

/* Linux requires the order of the tags, and libacl also sorts by id. */
static int compare_entries(const void *a, const void *b)
{
    const struct posix_acl_xattr_entry *x = a, *y = b;
    if (x->e_tag != y->e_tag) return le16toh(x->e_tag) - le16toh(y->e_tag);
    return (le32toh(x->e_id) > le32toh(y->e_id)) - (le32toh(x->e_id) < le32toh(y->e_id));
}

void acl_grant(struct acl *acl, unsigned tag, uint32_t id, unsigned permissions)
{
    struct posix_acl_xattr_entry entry = { htole16(tag), htole16(permissions & S_IRWXO), htole32(id) };
    for (size_t i = 0; i < acl->n; i++) {
        if (compare_entries(&acl->value.v[i], &entry) != 0) continue;
        acl->value.v[i].e_perm |= entry.e_perm;
        return;
    }
    if (acl->n < MAX_ACL_ENTRIES) acl->value.v[acl->n++] = entry;
}

void acl_merge(struct acl *acl, mode_t mode, const struct acl *other)
{
    for (const struct posix_acl_xattr_entry *e = other->value.v; e < other->value.v + other->n; e++) {
        /* In a user namespace, an id from outside reads as none. */
        if (!is_named(le16toh(e->e_tag)) || le32toh(e->e_id) == NO_ID) continue;

        if (!acl->n) {
            acl_grant(acl, ACL_USER_OBJ, NO_ID, mode >> 6);
            acl_grant(acl, ACL_GROUP_OBJ, NO_ID, mode >> 3);
            acl_grant(acl, ACL_OTHER, NO_ID, mode);
        }
        if (acl_permissions(acl, ACL_MASK) < 0) acl_grant(acl, ACL_MASK, NO_ID, mode >> 3);
        acl_grant(acl, le16toh(e->e_tag), le32toh(e->e_id), le16toh(e->e_perm));
    }
}

/* ---------------- on the disk ---------------- */

size_t acl_bytes(const struct acl *acl)
{
    return sizeof(acl->value.header) + acl->n * sizeof(*acl->value.v);
}

void acl_read(int fd, const char *attribute, struct acl *ret)
{
    /* Ask for the size first: the kernel clears a buffer as large as ours, even if there is no ACL. */
    ssize_t bytes = fgetxattr(fd, attribute, NULL, 0);
    if (bytes > 0) bytes = fgetxattr(fd, attribute, &ret->value, sizeof(ret->value));
    ret->n = bytes > 0 ? (size_t)bytes / sizeof(*ret->value.v) : 0;
}

bool acl_write(int fd, const char *attribute, struct acl *acl)
{
    if (!acl->n) return true;
    acl->value.header.a_version = htole32(POSIX_ACL_XATTR_VERSION);
    qsort(acl->value.v, acl->n, sizeof(*acl->value.v), compare_entries);
    return fsetxattr(fd, attribute, &acl->value, acl_bytes(acl), 0) == 0;
}

/* ---------------- in an archive ---------------- */

static uint32_t find_account(const struct copy_options *o, unsigned tag, const char *name)
{
    FILE *list = tag == ACL_USER ? o->users : o->groups;
    if (!name || !list || fseek(list, 0, SEEK_SET) != 0) return NO_ID;

    if (tag == ACL_USER) {
        for (const struct passwd *user = fgetpwent(list); user; user = fgetpwent(list))
            if (strcmp(user->pw_name, name) == 0) return user->pw_uid;
    } else {
        for (const struct group *group = fgetgrent(list); group; group = fgetgrent(list))
            if (strcmp(group->gr_name, name) == 0) return group->gr_gid;
    }
    return NO_ID;
}

static unsigned linux_tag(int tag)
{
    switch (tag) {
    case ARCHIVE_ENTRY_ACL_USER_OBJ:
        return ACL_USER_OBJ;
    case ARCHIVE_ENTRY_ACL_USER:
        return ACL_USER;
    case ARCHIVE_ENTRY_ACL_GROUP_OBJ:
        return ACL_GROUP_OBJ;
    case ARCHIVE_ENTRY_ACL_GROUP:
        return ACL_GROUP;
    case ARCHIVE_ENTRY_ACL_MASK:
        return ACL_MASK;
    default:
        return ACL_OTHER;
    }
}

static bool take_attribute(struct archive_entry *e, const char *attribute, struct acl *ret)
{
    const char *name;
    const void *value;
    size_t size;
    archive_entry_xattr_reset(e);
    while (archive_entry_xattr_next(e, &name, &value, &size) == ARCHIVE_OK) {
        if (strcmp(name, attribute) != 0) continue;
        if (size > sizeof(ret->value) || size % sizeof(*ret->value.v) != sizeof(ret->value.header)) continue;
        memcpy(&ret->value, value, size);
        ret->n = size / sizeof(*ret->value.v);
        return true;
    }
    return false;
}

void acl_of_entry(struct archive_entry *e, const char *attribute, const struct copy_options *o, struct copy_result *r,
                  struct acl *ret)
{
    /* Prefer the attribute, which has ids. GNU tar writes names into the text, even with --numeric-owner. */
    ret->n = 0;
    if (take_attribute(e, attribute, ret)) return;

    int wanted = strcmp(attribute, ACCESS_ACL) == 0 ? ARCHIVE_ENTRY_ACL_TYPE_ACCESS : ARCHIVE_ENTRY_ACL_TYPE_DEFAULT;
    int count = archive_entry_acl_reset(e, wanted), type, permissions, archive_tag, archive_id;
    if (count > MAX_ACL_ENTRIES) copy_note(r, LOSS_ACL, e);
    if (!count || count > MAX_ACL_ENTRIES) return;

    const char *name;
    while (archive_entry_acl_next(e, wanted, &type, &permissions, &archive_tag, &archive_id, &name) == ARCHIVE_OK) {
        unsigned tag = linux_tag(archive_tag);
        uint32_t id = is_named(tag) ? (uint32_t)archive_id : NO_ID;
        if (is_named(tag) && id == NO_ID) {
            id = find_account(o, tag, name);
            copy_note(r, id == NO_ID ? LOSS_ACL_ENTRY : LOSS_ACL_ID, e);
            if (id == NO_ID) continue;
        }
        acl_grant(ret, tag, id, (unsigned)permissions);
    }
}
