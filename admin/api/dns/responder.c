#include "admin/api/dns/responder.h"

#include "core/base/err.h"
#include "core/base/hash.h"
#include "core/base/limits.h"

#include <assert.h>
#include <ctype.h>
#include <ldns/ldns.h>
#include <stdio.h>

enum {
    RCODE_BADVERS = 16,
    MIN_UDP_BYTES = 512,
    OPT_BYTES = 11,
    EDNS_VERSION = 0xff0000, /* in the TTL of the OPT record, like the next */
    DNSSEC_OK = 0x8000,
    RECORD_BYTES = 12, /* without its data, if the owner is a pointer */
    SRV_BYTES = 6,     /* without the target */
    POINTER = 0xc000,
    MAX_POINTER = 0x3fff,
    MAX_LABELS = LDNS_MAX_DOMAINLEN / 2,
};

static const char *const rcode_names[RCODE_BADVERS + 1] = {
    [LDNS_RCODE_NOERROR] = "NOERROR",   [LDNS_RCODE_FORMERR] = "FORMERR", [LDNS_RCODE_SERVFAIL] = "SERVFAIL",
    [LDNS_RCODE_NXDOMAIN] = "NXDOMAIN", [LDNS_RCODE_NOTIMPL] = "NOTIMP",  [LDNS_RCODE_REFUSED] = "REFUSED",
    [RCODE_BADVERS] = "BADVERS",
};

struct responder {
    struct responder_config c;
    ldns_rdf *domain; /* in lower case */
    ldns_buffer *out;
    uint16_t targets[LIMIT_DNS_RECORDS]; /* where the target of each SRV record is in the response */
    struct stat *responses[RCODE_BADVERS + 1], *truncated, *ignored;
};

/* A response in the making. The question's name begins at LDNS_HEADER_SIZE. */
struct reply {
    struct responder *r;
    enum dns_transport transport;
    size_t max_bytes;                     /* without the OPT record */
    uint8_t name[LDNS_MAX_DOMAINLEN + 1]; /* of the question, in lower case */
    size_t name_bytes, job_at, domain_at; /* the last two are offsets of labels in `name` */
    uint16_t n_answers, n_authority, n_additional;
    bool wants_job_address;
};

/* ---- records ---- */

static uint8_t *header(const struct reply *p)
{
    return ldns_buffer_begin(p->r->out);
}

/* Writes a record up to its data. Its owner is a name that the response has already. False: it does not fit. */
static bool begin_record(struct reply *p, size_t owner_at, ldns_rr_type type, size_t data_bytes)
{
    ldns_buffer *out = p->r->out;
    if (owner_at > MAX_POINTER || ldns_buffer_position(out) + RECORD_BYTES + data_bytes > p->max_bytes) return false;
    ldns_buffer_write_u16(out, (uint16_t)(POINTER | owner_at));
    ldns_buffer_write_u16(out, type);
    ldns_buffer_write_u16(out, LDNS_RR_CLASS_IN);
    ldns_buffer_write_u32(out, DNS_TTL_SECS);
    ldns_buffer_write_u16(out, (uint16_t)data_bytes);
    return true;
}

static bool add_address(struct reply *p, size_t owner_at, const struct host_addresses *host, enum dns_family family)
{
    size_t n = family == DNS_V4 ? LDNS_IP4ADDRLEN : LDNS_IP6ADDRLEN;
    if (!begin_record(p, owner_at, family == DNS_V4 ? LDNS_RR_TYPE_A : LDNS_RR_TYPE_AAAA, n)) return false;
    ldns_buffer_write(p->r->out, host->ip[family].bytes + sizeof(struct ip) - n, n);
    return true;
}

/* The target must not be compressed (RFC 2782). */
static bool add_service(struct reply *p, const struct zone_record *record, uint16_t *ret_target_at)
{
    ldns_buffer *out = p->r->out;
    char label[12];
    size_t n = (size_t)snprintf(label, sizeof(label), "%d", record->instance), job_bytes = p->name_bytes - p->job_at;
    if (1 + n + job_bytes > LDNS_MAX_DOMAINLEN) return false;
    if (!begin_record(p, LDNS_HEADER_SIZE, LDNS_RR_TYPE_SRV, SRV_BYTES + 1 + n + job_bytes)) return false;
    ldns_buffer_write_u16(out, 0); /* priority */
    ldns_buffer_write_u16(out, 1); /* weight; HAProxy sends no requests to a server with 0 */
    ldns_buffer_write_u16(out, (uint16_t)record->port);
    *ret_target_at = (uint16_t)ldns_buffer_position(out);
    ldns_buffer_write_u8(out, (uint8_t)n);
    ldns_buffer_write(out, label, n);
    ldns_buffer_write(out, p->name + p->job_at, job_bytes);
    return true;
}

/* The zone is never transferred, so only the last number matters: for how long negative answers are cached. */
static void add_soa(struct reply *p)
{
    static const char mailbox[] = "\012hostmaster";
    static const uint32_t numbers[] = { 1, 3600, 600, 86400, DNS_TTL_SECS };
    ldns_buffer *out = p->r->out;
    size_t domain_at = LDNS_HEADER_SIZE + p->domain_at;
    bool fits = begin_record(p, domain_at, LDNS_RR_TYPE_SOA, 2 + strlen(mailbox) + 2 + sizeof(numbers));
    assert(fits); /* even after the longest question */
    ldns_buffer_write_u16(out, (uint16_t)(POINTER | domain_at));
    ldns_buffer_write_string(out, mailbox);
    ldns_buffer_write_u16(out, (uint16_t)(POINTER | domain_at));
    for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++) ldns_buffer_write_u32(out, numbers[i]);
}

static void add_name_server(struct reply *p)
{
    ldns_buffer *out = p->r->out;
    size_t domain_at = LDNS_HEADER_SIZE + p->domain_at;
    bool fits = begin_record(p, domain_at, LDNS_RR_TYPE_NS, 1 + strlen(ZONE_NAME_SERVER) + 2);
    assert(fits);
    ldns_buffer_write_u8(out, (uint8_t)strlen(ZONE_NAME_SERVER));
    ldns_buffer_write_string(out, ZONE_NAME_SERVER);
    ldns_buffer_write_u16(out, (uint16_t)(POINTER | domain_at));
    p->n_answers++;
}

static void add_opt(struct reply *p, int rcode, bool dnssec_ok)
{
    ldns_buffer *out = p->r->out;
    ldns_buffer_write_u8(out, 0);
    ldns_buffer_write_u16(out, LDNS_RR_TYPE_OPT);
    ldns_buffer_write_u16(out, LIMIT_DNS_UDP_BYTES);
    ldns_buffer_write_u32(out, (uint32_t)(rcode >> 4) << 24 | (dnssec_ok ? DNSSEC_OK : 0));
    ldns_buffer_write_u16(out, 0);
    p->n_additional++;
}

/* Many clients use only the first record, so the order varies with the query's id. Records that fit are sent even in a
 * truncated response, for resolvers that cannot use TCP. */
static void add_records(struct reply *p, struct zone_answer a, enum zone_type type)
{
    uint32_t first = hash_key(header(p), sizeof(uint16_t)) % a.n_records;
    for (; p->n_answers < a.n_records; p->n_answers++) {
        const struct zone_record *record = &a.records[(first + p->n_answers) % a.n_records];
        if (type == ZONE_SRV ? !add_service(p, record, &p->r->targets[p->n_answers])
                             : !add_address(p, LDNS_HEADER_SIZE, record->host, (enum dns_family)type))
            break;
    }
    if (p->n_answers < a.n_records && p->transport == DNS_UDP) {
        LDNS_TC_SET(header(p));
        stat_add(p->r->truncated, 1);
        return;
    }

    for (uint32_t i = 0; type == ZONE_SRV && i < p->n_answers; i++) {
        const struct host_addresses *host = a.records[(first + i) % a.n_records].host;
        for (enum dns_family family = DNS_V4; family < DNS_FAMILIES; family++)
            p->n_additional += host->has[family] && add_address(p, p->r->targets[i], host, family);
    }
}

/* ---- the question ---- */

/* Finds the domain at the end of the name, and the labels before it. q->n_labels may exceed ZONE_MAX_LABELS. */
static bool split_name(struct reply *p, const ldns_rdf *name, struct zone_query *q)
{
    p->name_bytes = ldns_rdf_size(name);
    assert(p->name_bytes <= LDNS_MAX_DOMAINLEN);
    for (size_t i = 0; i < p->name_bytes; i++) p->name[i] = (uint8_t)tolower(ldns_rdf_data(name)[i]);

    size_t domain_bytes = ldns_rdf_size(p->r->domain), at = 0, starts[MAX_LABELS];
    uint32_t n = 0;
    for (; p->name[at] && p->name_bytes - at > domain_bytes; at += 1 + (size_t)p->name[at]) starts[n++] = at;
    if (p->name_bytes - at != domain_bytes || memcmp(p->name + at, ldns_rdf_data(p->r->domain), domain_bytes) != 0)
        return false;

    p->domain_at = at;
    q->n_labels = n;
    for (uint32_t i = 0; i < n && i < ZONE_MAX_LABELS; i++) {
        at = starts[n - 1 - i];
        q->labels[i] = (struct str){ (const char *)p->name + at + 1, p->name[at] };
        if (i < ZONE_JOB_LABELS) p->job_at = at;
    }
    return true;
}

/* ANY gets one type (RFC 8482). */
static enum zone_type zone_type_of(ldns_rr_type type, const struct zone_query *q)
{
    bool is_service = q->n_labels == ZONE_MAX_LABELS && q->labels[ZONE_MAX_LABELS - 1].p[0] == '_';
    if (type == LDNS_RR_TYPE_ANY) return is_service ? ZONE_SRV : ZONE_A;
    if (type == LDNS_RR_TYPE_A) return ZONE_A;
    if (type == LDNS_RR_TYPE_AAAA) return ZONE_AAAA;
    return type == LDNS_RR_TYPE_SRV ? ZONE_SRV : ZONE_OTHER;
}

static int answer_question(struct reply *p, const ldns_rr *question)
{
    struct responder *r = p->r;
    struct zone_query q = { 0 };
    ldns_rr_type type = ldns_rr_get_type(question);
    if (ldns_rr_get_class(question) != LDNS_RR_CLASS_IN || type == LDNS_RR_TYPE_AXFR || type == LDNS_RR_TYPE_IXFR ||
        !split_name(p, ldns_rr_owner(question), &q))
        return LDNS_RCODE_REFUSED;
    if (!r->c.is_current(r->c.arg)) return LDNS_RCODE_SERVFAIL;

    /* More than can fit, so that a truncation is noticed. */
    q.max_records = (uint32_t)(p->max_bytes / (RECORD_BYTES + LDNS_IP4ADDRLEN)) + 1;
    q.type = zone_type_of(type, &q);
    q.wants_job_address = p->wants_job_address;
    struct zone_answer a = { .verdict = ZONE_NO_NAME };
    if (q.n_labels <= ZONE_MAX_LABELS) a = dns_zone_find(r->c.zone, &q);
    if (a.verdict == ZONE_UNKNOWN) return LDNS_RCODE_SERVFAIL;

    LDNS_AA_SET(header(p));
    if (a.n_records) {
        add_records(p, a, q.type);
        return LDNS_RCODE_NOERROR;
    }
    if (q.n_labels == 0 && type == LDNS_RR_TYPE_NS) {
        add_name_server(p);
        return LDNS_RCODE_NOERROR;
    }
    add_soa(p);
    if (q.n_labels == 0 && (type == LDNS_RR_TYPE_SOA || type == LDNS_RR_TYPE_ANY))
        p->n_answers++;
    else
        p->n_authority++;
    return a.verdict == ZONE_NO_NAME ? LDNS_RCODE_NXDOMAIN : LDNS_RCODE_NOERROR;
}

/* ---- the message ---- */

/* Both records belong to the caller, also after a failure. */
struct query {
    ldns_rr *question;
    ldns_rr *opt; /* NULL: no EDNS */
};

/* Only a question and an OPT record are accepted, so that no client reaches the parsers of other record types. */
static bool parse_query(const uint8_t *wire, size_t n, struct query *ret)
{
    static const uint8_t opt_start[] = { 0, 0, LDNS_RR_TYPE_OPT };
    size_t at = LDNS_HEADER_SIZE;
    if (n > LIMIT_DNS_UDP_BYTES || LDNS_QDCOUNT(wire) != 1 || LDNS_ANCOUNT(wire) || LDNS_NSCOUNT(wire)) return false;
    if (ldns_wire2rr(&ret->question, wire, n, &at, LDNS_SECTION_QUESTION) != LDNS_STATUS_OK) return false;
    if (LDNS_ARCOUNT(wire) == 0) return true;
    return LDNS_ARCOUNT(wire) == 1 && n - at >= OPT_BYTES && memcmp(wire + at, opt_start, sizeof(opt_start)) == 0 &&
           ldns_wire2rr(&ret->opt, wire, n, &at, LDNS_SECTION_ADDITIONAL) == LDNS_STATUS_OK;
}

/* The class of an OPT record is the size that the client accepts. */
static size_t max_response_bytes(const ldns_rr *opt, enum dns_transport transport)
{
    size_t offered = opt ? ldns_rr_get_class(opt) : 0;
    if (transport == DNS_TCP) return LIMIT_DNS_TCP_BYTES;
    if (offered < MIN_UDP_BYTES) return MIN_UDP_BYTES;
    return offered < LIMIT_DNS_UDP_BYTES ? offered : LIMIT_DNS_UDP_BYTES;
}

static int answer_query(struct reply *p, struct query query)
{
    /* The question is repeated in its own case, which resolvers vary to detect forged responses. */
    (void)ldns_rr2buffer_wire(p->r->out, query.question, LDNS_SECTION_QUESTION);
    ldns_write_uint16(header(p) + LDNS_QDCOUNT_OFF, 1);

    uint32_t edns = query.opt ? ldns_rr_ttl(query.opt) : 0;
    p->max_bytes = max_response_bytes(query.opt, p->transport) - (query.opt ? OPT_BYTES : 0);
    int rcode;
    if (LDNS_OPCODE_WIRE(header(p)) != LDNS_PACKET_QUERY)
        rcode = LDNS_RCODE_NOTIMPL;
    else
        rcode = edns & EDNS_VERSION ? RCODE_BADVERS : answer_question(p, query.question);
    if (query.opt) add_opt(p, rcode, edns & DNSSEC_OK);
    return rcode;
}

struct str responder_respond(struct responder *r, const uint8_t *query, size_t n, enum dns_transport transport)
{
    /* Two servers would respond to each other's responses for ever. */
    if (n < LDNS_HEADER_SIZE || LDNS_QR_WIRE(query)) {
        stat_add(r->ignored, 1);
        return (struct str){ 0 };
    }

    /* aurora-names sets the header's bit Z where the machine follows the addresses
     * (mesos/agent/names/dns_message.h). */
    struct reply p = { .r = r, .transport = transport, .wants_job_address = LDNS_Z_WIRE(query) != 0 };
    const uint8_t start[LDNS_HEADER_SIZE] = { query[0], query[1],
                                              LDNS_QR_MASK | (query[2] & (LDNS_OPCODE_MASK | LDNS_RD_MASK)),
                                              query[3] & LDNS_CD_MASK };
    ldns_buffer_clear(r->out);
    ldns_buffer_write(r->out, start, sizeof(start));

    int rcode = LDNS_OPCODE_WIRE(query) == LDNS_PACKET_QUERY ? LDNS_RCODE_FORMERR : LDNS_RCODE_NOTIMPL;
    struct query parsed = { 0 };
    if (parse_query(query, n, &parsed)) rcode = answer_query(&p, parsed);
    ldns_rr_free(parsed.question);
    ldns_rr_free(parsed.opt);

    LDNS_RCODE_SET(header(&p), rcode & LDNS_RCODE_MASK);
    ldns_write_uint16(header(&p) + LDNS_ANCOUNT_OFF, p.n_answers);
    ldns_write_uint16(header(&p) + LDNS_NSCOUNT_OFF, p.n_authority);
    ldns_write_uint16(header(&p) + LDNS_ARCOUNT_OFF, p.n_additional);
    stat_add(r->responses[rcode], 1);
    return (struct str){ (const char *)header(&p), (uint32_t)ldns_buffer_position(r->out) };
}

int responder_new(const struct responder_config *c, struct responder **ret)
{
    size_t n = strspn(c->domain, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.");
    ldns_rdf *domain = n && !c->domain[n] && c->domain[0] != '.' ? ldns_dname_new_frm_str(c->domain) : NULL;
    if (!domain) return ERR_INVALID;
    ldns_dname2canonical(domain);

    struct responder *r = *ret = xcalloc(1, sizeof(*r));
    r->c = *c;
    r->domain = domain;
    r->out = ldns_buffer_new(LIMIT_DNS_TCP_BYTES);
    assert(r->out);
    for (int rcode = 0; rcode <= RCODE_BADVERS; rcode++)
        if (rcode_names[rcode]) r->responses[rcode] = stats_intf(c->stats, "dns_responses_%s", rcode_names[rcode]);
    r->truncated = stats_int(c->stats, "dns_truncated_responses");
    r->ignored = stats_int(c->stats, "dns_ignored_messages");
    return 0;
}

void responder_free(struct responder *r)
{
    if (!r) return;
    ldns_rdf_deep_free(r->domain);
    ldns_buffer_free(r->out);
    free(r);
}
