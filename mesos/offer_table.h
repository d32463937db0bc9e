/* The offers that the driver holds, as packed messages by id. Also the ids of offers that were rescinded before they
 * arrived: a rescind may come over another connection and overtake its offer. */
#ifndef AURORA_MESOS_OFFER_TABLE_H
#define AURORA_MESOS_OFFER_TABLE_H

#include "core/base/map.h"

/* A zeroed table is empty. */
struct offer_table {
    struct map offers;
    struct map bans; /* oldest first */
};

void offer_table_release(struct offer_table *t);

/* Copies the message. ERR_REFUSED if the offer has been rescinded; the table then forgets the id. ERR_EXISTS. ERR_FULL
 * if the table has LIMIT_DRIVER_OFFERS offers. */
int offer_table_add(struct offer_table *t, struct str id, const void *packed, size_t n);
/* The packed message, valid until the table changes. NULL for an unknown id. */
const void *offer_table_find(const struct offer_table *t, struct str id, size_t *ret_n);
/* Returns false for an unknown id. */
bool offer_table_remove(struct offer_table *t, struct str id);
/* Removes the offer. If it is unknown, offer_table_add() will refuse it. The table remembers the last
 * LIMIT_DRIVER_RESCINDS such ids. */
void offer_table_rescind(struct offer_table *t, struct str id);

#endif
