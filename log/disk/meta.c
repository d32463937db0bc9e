#include "log/disk/meta.h"

#include "log/disk/record.h"

#include <assert.h>
#include <libdeflate.h>
#include <stdlib.h>

/* Format 2 accepts no other label, so the label changes only with a format that it must not open. */
#define LABEL_PREFIX "aurora-scheduler log "
static const char LABEL[] = LABEL_PREFIX "1";

enum key { KEY_LABEL, KEY_GENERATION, KEY_REPLICA, KEY_SEAL, KEYS };
static const char *const KEY_NAMES[KEYS] = { "format", "journal", "replica", "seal" };

/* Later formats may append fields. */
struct seal {
    uint32_t crc; /* of the rest of the value */
    uint32_t version;
    uint64_t transaction; /* LMDB's id of the transaction that wrote the seal */
    uint64_t contents;    /* CRC of the table's other values */
};
static_assert(sizeof(struct seal) == 24, "a disk format without holes");

static MDB_val key_value(enum key key)
{
    return (MDB_val){ .mv_size = strlen(KEY_NAMES[key]), .mv_data = (void *)KEY_NAMES[key] };
}

static int put_value(MDB_txn *txn, MDB_dbi table, enum key key, const void *data, size_t n)
{
    MDB_val k = key_value(key), v = { .mv_size = n, .mv_data = (void *)data };
    return mdb_put(txn, table, &k, &v, 0);
}

/* A missing value has size 0. */
static int get_values(MDB_txn *txn, MDB_dbi table, MDB_val values[KEYS])
{
    for (enum key key = 0; key < KEYS; key++) {
        MDB_val k = key_value(key);
        values[key] = (MDB_val){ .mv_size = 0, .mv_data = (void *)"" };
        int rc = mdb_get(txn, table, &k, &values[key]);
        if (rc && rc != MDB_NOTFOUND) return rc;
    }
    return 0;
}

static uint32_t contents_crc(const MDB_val values[KEYS])
{
    uint32_t crc = 0;
    for (enum key key = 0; key < KEY_SEAL; key++) crc = libdeflate_crc32(crc, values[key].mv_data, values[key].mv_size);
    return crc;
}

static uint32_t seal_crc(const void *seal, size_t n)
{
    return libdeflate_crc32(0, (const uint8_t *)seal + sizeof(uint32_t), n - sizeof(uint32_t));
}

/* The number in the label; 0 if the label is not ours. */
static unsigned label_version(MDB_val label)
{
    const char *text = label.mv_data;
    size_t prefix = strlen(LABEL_PREFIX);
    if (label.mv_size < sizeof(LABEL) || text[label.mv_size - 1] || memcmp(text, LABEL_PREFIX, prefix) != 0) return 0;
    return (unsigned)strtoul(text + prefix, NULL, 10);
}

/* After a rollback, format 2 changes the table and leaves the seal as it is. The transaction id tells that apart from
 * corruption: the seal is binding only if no transaction has followed it. */
static int check_seal(MDB_txn *txn, const MDB_val values[KEYS], unsigned *ret_version)
{
    struct seal seal;
    const MDB_val *stored = &values[KEY_SEAL];
    *ret_version = 0;
    if (!stored->mv_size) return 0;
    if (stored->mv_size < sizeof(seal)) return MDB_CORRUPTED;
    memcpy(&seal, stored->mv_data, sizeof(seal));
    if (seal.crc != seal_crc(stored->mv_data, stored->mv_size)) return MDB_CORRUPTED;

    if (seal.version <= STORAGE_FORMAT && seal.contents != contents_crc(values))
        return seal.transaction == mdb_txn_id(txn) ? MDB_CORRUPTED : 0;
    *ret_version = seal.version;
    return seal.version > STORAGE_FORMAT ? MDB_VERSION_MISMATCH : 0;
}

/* A corrupt key makes its value look absent, so every entry of the table must have been found. */
static int check_keys(MDB_txn *txn, MDB_dbi table, const MDB_val values[KEYS])
{
    MDB_stat stat;
    size_t found = 0;
    for (enum key key = 0; key < KEYS; key++) found += values[key].mv_size > 0;
    int rc = mdb_stat(txn, table, &stat);
    return !rc && stat.ms_entries != found ? MDB_CORRUPTED : rc;
}

int meta_load(MDB_txn *txn, MDB_dbi table, struct meta *ret)
{
    MDB_val values[KEYS];
    int rc = get_values(txn, table, values);
    if (rc) return rc;
    *ret = (struct meta){ .version = label_version(values[KEY_LABEL]) };
    if (ret->version != 1) return ret->version ? MDB_VERSION_MISMATCH : MDB_NOTFOUND;

    const MDB_val *replica = &values[KEY_REPLICA], *generation = &values[KEY_GENERATION];
    ret->has_replica = metadata_decode(replica->mv_data, replica->mv_size, &ret->replica) == 0;
    rc = check_seal(txn, values, &ret->version);
    if (rc) return rc;

    if ((replica->mv_size && !ret->has_replica) || generation->mv_size != sizeof(ret->generation)) return MDB_CORRUPTED;
    memcpy(&ret->generation, generation->mv_data, sizeof(ret->generation));
    return check_keys(txn, table, values);
}

int meta_store(MDB_txn *txn, MDB_dbi table, uint64_t generation, const struct storage_metadata *replica)
{
    int rc = put_value(txn, table, KEY_LABEL, LABEL, sizeof(LABEL));
    if (!rc) rc = put_value(txn, table, KEY_GENERATION, &generation, sizeof(generation));
    if (rc || !replica) return rc;

    uint8_t encoded[METADATA_BYTES_MAX];
    metadata_encode(replica, encoded);
    return put_value(txn, table, KEY_REPLICA, encoded, metadata_size(replica));
}

int meta_commit(MDB_txn *txn, MDB_dbi table, int rc)
{
    MDB_val values[KEYS];
    if (!rc) rc = get_values(txn, table, values);
    if (!rc) {
        struct seal seal = { .version = STORAGE_FORMAT,
                             .transaction = mdb_txn_id(txn),
                             .contents = contents_crc(values) };
        seal.crc = seal_crc(&seal, sizeof(seal));
        rc = put_value(txn, table, KEY_SEAL, &seal, sizeof(seal));
    }
    if (!rc) return mdb_txn_commit(txn);
    mdb_txn_abort(txn);
    return rc;
}
