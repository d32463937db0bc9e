/* The field `ports`: a list of names, or an object that also has the details of each port. */
#include "core/jobspec/field.h"

/* Docker's "8080:80", perhaps with an address before it and a protocol after it. */
static bool is_port_mapping(struct str text, int64_t *ret_host, int64_t *ret_container)
{
    struct str host = { 0 }, container = { 0 };
    for (struct str rest = str_cut(&text, '/'); rest.n;) {
        host = container;
        container = str_cut(&rest, ':');
    }
    return text_parse_i64(host, ret_host) && text_parse_i64(container, ret_container);
}

static void read_names(struct draft *d, const struct field *f, const struct node *n)
{
    for (const struct node *item = first_item(n); item; item = next_item(n, item)) {
        struct str name = read_word(d, f, item);
        if (d->report->error.text.p) return;

        int64_t number, host, container;
        if (is_port_mapping(name, &host, &container))
            report_warning(d->report, item,
                           "%s in \"ports\" is only a name, and maps no port; write \"ports\": {\"http\": "
                           "{\"host\": %lld, \"container\": %lld}}",
                           report_quote(d->report, name), (long long)host, (long long)container);
        else if (text_parse_i64(name, &number) || strpbrk(name.p, ":="))
            report_warning(d->report, item, "%s in \"ports\" is only a name; the scheduler chooses the port number",
                           report_quote(d->report, name));
        else if (!name.n || item->kind != NODE_STRING || strpbrk(name.p, ",; "))
            report_warning(d->report, item, "%s is read as the name of one port; write a list: [\"http\", \"admin\"]",
                           report_quote(d->report, name));
        DRAFT_APPEND(d, d->task, resources)->named_port = name;
    }
}

static void read_number(struct draft *d, const struct node *n, bool *has, int32_t *value)
{
    if (!n) return;
    struct field f = { .name = entry_field_name(d, n), .min = 1, .max = UINT16_MAX };
    struct scalar parsed;
    *has = field_parse(d, &f, &field_type_integer, n, &parsed);
    if (*has) *value = (int32_t)parsed.number;
}

/* Defaults are left out, so that {"http": {}} is the same job as ["http"]. */
static void read_details(struct draft *d, const struct node *entry)
{
    static const char *const known[] = { "host", "container", "protocol", NULL };
    report_unknown_fields(d, &(struct field){ .name = entry_field_name(d, entry) }, entry, known);

    /* Marathon's spellings. */
    const struct node *host = given_field(entry, "host"), *protocol = given_field(entry, "protocol");
    if (host && host->kind == NODE_NUMBER && host->number == 0)
        report_error(d->report, host,
                     "field \"%s\" must be at least 1 (got 0); without it, the scheduler chooses the port",
                     entry_field_name(d, host));
    if (protocol && protocol->kind == NODE_STRING && strchr(protocol->string.p, ','))
        report_error(d->report, protocol, "a port has one protocol; for both, give two names the same \"host\" port");

    struct api_port_details port = { .name = entry->name };
    read_number(d, given_field(entry, "host"), &port.has_host, &port.host);
    read_number(d, given_field(entry, "container"), &port.has_container, &port.container);
    if (protocol) {
        struct field f = { .name = entry_field_name(d, protocol), .choices = "tcp,udp" };
        struct scalar parsed;
        if (field_parse(d, &f, &field_type_choice, protocol, &parsed) && !str_eq(parsed.text, STR("tcp")))
            port.protocol = parsed.text;
    }
    if (port.has_host || port.has_container || port.protocol.p) *DRAFT_APPEND(d, d->command, ports) = port;
}

static void report_ambiguous(struct draft *d, const struct node *entry)
{
    int64_t number;
    if (!text_parse_i64(entry->kind == NODE_STRING ? entry->string : entry->source, &number)) {
        report_mismatch(d, &(struct field){ .name = entry_field_name(d, entry) }, entry,
                        "an object such as {\"host\": 8080, \"container\": 80}");
        return;
    }
    const char *name = report_quote(d->report, entry->name);
    report_error(d->report, entry,
                 "port %s is ambiguous: write {%s: {\"container\": %lld}} to map the container's port to an assigned "
                 "one, or {%s: {\"host\": %lld}} to fix the port on the agent",
                 name, name, (long long)number, name, (long long)number);
}

static void read_ports(struct draft *d, const struct field *f, const struct node *n)
{
    if (n->kind != NODE_OBJECT) {
        read_names(d, f, n);
        return;
    }
    for (const struct node **entry = entries_by_name(d, n); *entry && !d->report->error.text.p; entry++) {
        DRAFT_APPEND(d, d->task, resources)->named_port = (*entry)->name;
        if ((*entry)->kind == NODE_OBJECT)
            read_details(d, *entry);
        else if ((*entry)->kind != NODE_NULL)
            report_ambiguous(d, *entry);
    }
}

static void write_ports(const struct draft *d, const struct field *f, struct buf *out)
{
    (void)f;
    bool has_details = d->command->n_ports > 0;
    buf_addc(out, has_details ? '{' : '[');
    for (uint32_t i = 0; i < d->task->n_resources; i++) {
        struct str name = d->task->resources[i].named_port;
        if (!name.p) continue;
        if (!has_details) {
            json_add_string_element(out, name);
            continue;
        }

        const struct api_port_details *details = command_task_port_details(d->command, name);
        struct api_port_details shown = details ? *details : (struct api_port_details){ 0 };
        shown.name = (struct str){ 0 };
        json_add_name(out, name);
        json_write(out, &api_port_details_desc, &shown, JSON_PLAIN);
    }
    buf_addc(out, has_details ? '}' : ']');
}

const struct field_type field_type_ports = { "a list of names, or an object such as {\"http\": {\"container\": 80}}",
                                             .from_json = read_ports, .to_json = write_ports };
