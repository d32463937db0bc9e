#include "mesos/local/agent/disk/volume_list.h"

#include "mesos/proto.h"

#include <assert.h>
#include <endian.h>
#include <isa-l/crc.h>

enum {
    VERSION = 1,
    CHECKSUM_TAG = 0x3ec5, /* the tags of the two fields, as little-endian numbers */
    VERSION_TAG = 0x3ecd,
    RESOURCE_TAG = 0x0a, /* the first byte of a file without them */
};

struct __attribute__((packed)) header {
    uint16_t checksum_tag;
    uint32_t checksum;
    uint16_t version_tag;
    uint32_t version;
};

static uint32_t checksum_of(const struct buf *file)
{
    size_t from = offsetof(struct header, version_tag);
    return htole32(crc32_gzip_refl(0, file->data + from, file->len - from));
}

void volume_list_encode(const volume_list *list, struct buf *out)
{
    assert(!out->len);
    struct header header = { htole16(CHECKSUM_TAG), 0, htole16(VERSION_TAG), htole32(VERSION) };
    buf_add(out, &header, sizeof(header));
    proto_pack(list, out);

    header.checksum = checksum_of(out);
    memcpy(out->data, &header, sizeof(header));
}

static const char *check_header(const struct buf *file)
{
    struct header header;
    if (file->len < sizeof(header)) return "is damaged: it is too short";
    memcpy(&header, file->data, sizeof(header));
    if (le16toh(header.checksum_tag) != CHECKSUM_TAG || header.checksum != checksum_of(file))
        return "is damaged: its checksum is wrong";
    if (le32toh(header.version) != VERSION) return "needs a newer mesos-local";
    return NULL;
}

const char *volume_list_decode(const struct buf *file, struct arena *a, const volume_list **ret)
{
    const uint8_t *message = file->len ? file->data : (const uint8_t *)"";
    size_t n = file->len;
    if (n && message[0] != RESOURCE_TAG) {
        const char *problem = check_header(file);
        if (problem) return problem;
        message += sizeof(struct header);
        n -= sizeof(struct header);
    }

    const volume_list *list = proto_unpack(&mesos__offer__operation__reserve__descriptor, message, n, a);
    if (!list || list->base.n_unknown_fields) return "is damaged: it is no list of resources";
    *ret = list;
    return NULL;
}
