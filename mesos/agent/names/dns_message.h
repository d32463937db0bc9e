/* As much of DNS messages as it takes to ask for addresses, to pass queries on, and to repeat responses. */
#ifndef AURORA_MESOS_AGENT_NAMES_DNS_MESSAGE_H
#define AURORA_MESOS_AGENT_NAMES_DNS_MESSAGE_H

#include "core/base/buf.h"

#include <netinet/in.h>

enum { DNS_QUESTION_BYTES = 259, DNS_FRAME_BYTES = 2 };
enum dns_transport { DNS_UDP, DNS_TCP };
enum dns_empty { DNS_NO_RECORDS, DNS_USE_TCP, DNS_FAILURE };

/* Appends a query for the IPv4 addresses of a name. False if DNS cannot spell the name. */
bool dns_write_query(struct buf *out, uint16_t id, struct str name);
/* Whether the message asks about the domain, or about a name below it. */
bool dns_asks_below(struct str message, struct str domain);
bool dns_has_id(struct str message, uint16_t id);
/* Whether a response says what the name has, as opposed to reporting a failure. */
bool dns_is_conclusive(struct str response);
/* Calls visit() for each A record, and stores what it leaves in *address. Stops where the message is malformed. */
void dns_visit_addresses(uint8_t *response, size_t n, void (*visit)(struct in_addr *address, void *arg), void *arg);

/* Turns a response in which that has found an address into SERVFAIL. */
void dns_make_failure(uint8_t *response);

/* The name, type and class. Unset unless the message has exactly one question. */
struct str dns_question(struct str message);
/* The functions below take only messages that have passed one of these two. */
bool dns_is_query(struct str message);
bool dns_responds_to(struct str response, struct str query);

/* The name of the question, in lower case and without a final dot. Unset if it has a pointer, or a label with a dot. */
struct str dns_question_name(struct str message, char space[DNS_QUESTION_BYTES]);
/* Sets the header's unused bit Z, at which a scheduler answers with a job's own address. Earlier ones ignore it. */
void dns_ask_for_job_address(uint8_t *query);
/* Appends the response for a name that has this address, and no other record. */
void dns_write_address(struct buf *out, struct str query, struct in_addr address);

bool dns_is_truncated(struct str response);
bool dns_has_answers(struct str response);
/* Appends a response without records. */
void dns_write_empty(struct buf *out, struct str query, enum dns_empty kind);
/* Appends an earlier response to the same question, in the form that this query needs. */
void dns_write_again(struct buf *out, struct str query, struct str response, enum dns_transport transport);

/* Over TCP, each message follows its size. The first message is unset until all of it has arrived. */
void dns_write_framed(struct buf *out, struct str message);
struct str dns_first_framed(const struct buf *input);

#endif
