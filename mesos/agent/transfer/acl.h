/* POSIX ACLs, in the form of the attributes in which Linux keeps them. libarchive can set ACLs too, but it reports no
 * failure for a directory, or on a file system without them. */
#ifndef AURORA_MESOS_AGENT_TRANSFER_ACL_H
#define AURORA_MESOS_AGENT_TRANSFER_ACL_H

#include "mesos/agent/transfer/files.h"

#include <linux/limits.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>

#define ACCESS_ACL "system.posix_acl_access"
#define DEFAULT_ACL "system.posix_acl_default"

enum { MAX_ACL_ENTRIES = XATTR_SIZE_MAX / sizeof(struct posix_acl_xattr_entry) - 1 };

struct acl {
    size_t n; /* 0: there is none */
    struct {
        struct posix_acl_xattr_header header;
        struct posix_acl_xattr_entry v[MAX_ACL_ENTRIES];
    } value;
};

/* In these, `attribute` is ACCESS_ACL or DEFAULT_ACL. */
void acl_read(int fd, const char *attribute, struct acl *ret);
/* Reports the users and groups that have a name in place of an id. */
void acl_of_entry(struct archive_entry *e, const char *attribute, const struct copy_options *o, struct copy_result *r,
                  struct acl *ret);
/* Does nothing if there is no ACL. False after an error in errno. */
bool acl_write(int fd, const char *attribute, struct acl *acl);

/* Of acl->value. */
size_t acl_bytes(const struct acl *acl);
/* The permissions of the first entry with this tag, or -1. */
int acl_permissions(const struct acl *acl, unsigned tag);
/* Adds an entry, or adds permissions to it. */
void acl_grant(struct acl *acl, unsigned tag, uint32_t id, unsigned permissions);
/* Adds the named users and groups of `other` to the access ACL of a file with this mode. */
void acl_merge(struct acl *acl, mode_t mode, const struct acl *other);

#endif
