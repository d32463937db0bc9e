/* aurora_admin check: the result as text, or as JSON. */
#include "admin/client/operator/check.h"

#include "admin/client/lib/output.h"
#include "core/json/write.h"

#include <stdio.h>

enum { TABLE_COLUMNS = 4, NAMED_HOSTS = 5, LABEL_WIDTH = 10 };

static const char *const verdict_names[] = {
    [LEVEL_NOTE] = "OK", [LEVEL_WARNING] = "WARNING", [LEVEL_UNKNOWN] = "UNKNOWN", [LEVEL_CRITICAL] = "CRITICAL"
};

static const char *level_name(enum finding_level level)
{
    return level == LEVEL_NOTE ? "NOTE" : verdict_names[level];
}

/* ---- text ---- */

/* Monitors show the first line. */
static void print_verdict(const struct check *c)
{
    static const enum colour colours[] = {
        [LEVEL_NOTE] = GREEN, [LEVEL_WARNING] = YELLOW, [LEVEL_UNKNOWN] = YELLOW, [LEVEL_CRITICAL] = RED
    };
    enum finding_level level = check_level(c);
    struct buf line = { 0 };
    add_coloured(&line, colours[level], verdict_names[level]);
    buf_adds(&line, ": ");

    const struct finding *worst = c->findings;
    while (worst && worst->level != level) worst = worst->next;
    if (level == LEVEL_NOTE)
        buf_addf(&line, "%s can run jobs.", plural(c->n_agents, "agent"));
    else if (worst)
        add_one_line(&line, str_c(worst->message));
    print_buf(&line);
}

static const char *or_unknown(const char *text)
{
    return *text ? one_line(str_c(text)) : "?";
}

static void print_servers(const struct check *c)
{
    if (c->n_schedulers) printf("\n");
    for (uint32_t i = 0; i < c->n_schedulers; i++)
        printf("%s %s, release %s\n", i ? "Scheduler:" : "Leader:   ", or_unknown(c->schedulers[i].address),
               or_unknown(c->schedulers[i].release));
    if (c->master_address && *c->master_address)
        printf("Master:    %s, Mesos %s\n", or_unknown(c->master_address), or_unknown(c->master_version));
}

/* Agents whose cells are shared, unless the table has a column for each. */
struct column {
    const struct check_agent *first;
    uint32_t n_agents;
};

static void print_table(const struct check *c, const struct column *columns, uint32_t n)
{
    struct table_out table = { 0 };
    const char *cells[TABLE_COLUMNS] = { 0 }; /* the first NULL ends a row */
    for (uint32_t i = 0; i < n; i++) {
        cells[i] = columns[i].first->host;
        if (columns[i].n_agents > 1) cells[i] = textf("%s +%u", cells[i], columns[i].n_agents - 1);
    }
    table_row(&table, "FEATURE", cells[0], cells[1], cells[2], cells[3], NULL);

    for (uint32_t i = 0; i < n; i++) cells[i] = or_unknown(columns[i].first->program);
    table_row(&table, "(program)", cells[0], cells[1], cells[2], cells[3], NULL);
    for (uint32_t i = 0; i < n; i++) cells[i] = or_unknown(columns[i].first->version);
    table_row(&table, "(version)", cells[0], cells[1], cells[2], cells[3], NULL);

    for (uint32_t feature = 0; feature < c->n_features; feature++) {
        for (uint32_t i = 0; i < n; i++) cells[i] = cell_state_names[columns[i].first->cells[feature].state];
        table_row(&table, c->features[feature], cells[0], cells[1], cells[2], cells[3], NULL);
    }
    for (uint32_t i = 0; i < n; i++) cells[i] = or_unknown(columns[i].first->access);
    table_row(&table, "access", cells[0], cells[1], cells[2], cells[3], NULL);
    printf("\n");
    table_print(&table);
}

static void print_features(const struct check *c)
{
    struct column *columns = ARENA_ARRAY(&client.arena, struct column, c->n_agents);
    uint32_t n = 0;
    for (const struct check_agent *a = c->agents; a < c->agents + c->n_agents; a++) {
        uint32_t i = c->n_agents <= TABLE_COLUMNS ? n : 0;
        while (i < n && columns[i].first->cells != a->cells) i++;
        if (i == n) columns[n++].first = a;
        columns[i].n_agents++;
    }
    for (uint32_t i = 0; i < n; i += TABLE_COLUMNS)
        print_table(c, columns + i, n - i < TABLE_COLUMNS ? n - i : TABLE_COLUMNS);
}

static void print_finding(const struct check *c, const struct finding *f)
{
    struct buf text = { 0 }, line = { 0 };
    add_one_line(&text, str_c(f->message));
    if (f->hosts.n > 1 && f->hosts.n == c->n_agents) {
        buf_adds(&text, " (all agents)");
    } else if (f->hosts.n) {
        for (uint32_t i = 0; i < f->hosts.n && i < NAMED_HOSTS; i++)
            buf_addf(&text, "%s%s", i ? ", " : " (", one_line(str_c(f->hosts.v[i])));
        if (f->hosts.n > NAMED_HOSTS) buf_addf(&text, " and %u more", f->hosts.n - NAMED_HOSTS);
        buf_addc(&text, ')');
    }

    buf_addf(&line, "%-*s", LABEL_WIDTH, level_name(f->level));
    if (output_width())
        add_wrapped(&line, buf_cstr(&text), LABEL_WIDTH, LABEL_WIDTH, output_width());
    else
        buf_adds(&line, buf_cstr(&text));
    print_buf(&line);
    buf_release(&text);
}

static void print_text(const struct check *c)
{
    print_verdict(c);

    /* Without a scheduler, that line has said it all. */
    if (!c->n_schedulers) return;
    print_servers(c);
    print_features(c);
    if (c->findings) printf("\n");
    for (int level = LEVEL_CRITICAL; level >= LEVEL_NOTE; level--)
        for (const struct finding *f = c->findings; f; f = f->next)
            if ((int)f->level == level) print_finding(c, f);
}

/* ---- JSON ---- */

/* Omits an empty value. */
static void add_field(struct buf *out, const char *name, const char *value)
{
    if (value && *value) json_add_string_field(out, name, str_c(value));
}

static void write_agent(struct buf *out, const struct check *c, const struct check_agent *a)
{
    json_begin_object_element(out);
    add_field(out, "id", a->id);
    add_field(out, "host", a->host);
    add_field(out, "program", a->program);
    add_field(out, "version", a->version);
    add_field(out, "access", a->access);
    json_begin_object_field(out, "features");
    for (uint32_t i = 0; i < c->n_features; i++) add_field(out, c->features[i], cell_state_names[a->cells[i].state]);
    buf_adds(out, "}}");
}

static void write_finding(struct buf *out, const struct finding *f)
{
    json_begin_object_element(out);
    add_field(out, "level", level_name(f->level));
    add_field(out, "message", f->message);
    json_begin_array_field(out, "hosts");
    for (uint32_t i = 0; i < f->hosts.n; i++) json_add_string_element(out, str_c(f->hosts.v[i]));
    buf_adds(out, "]}");
}

static void print_as_json(const struct check *c)
{
    struct buf out = { 0 };
    json_begin_object(&out);
    add_field(&out, "status", verdict_names[check_level(c)]);
    json_begin_array_field(&out, "findings");
    for (const struct finding *f = c->findings; f; f = f->next) write_finding(&out, f);
    buf_addc(&out, ']');

    json_begin_array_field(&out, "schedulers");
    for (uint32_t i = 0; i < c->n_schedulers; i++) {
        json_begin_object_element(&out);
        add_field(&out, "address", c->schedulers[i].address);
        add_field(&out, "release", c->schedulers[i].release);
        add_field(&out, "access", c->schedulers[i].access);
        buf_addc(&out, '}');
    }
    buf_addc(&out, ']');

    json_begin_object_field(&out, "master");
    add_field(&out, "address", c->master_address);
    add_field(&out, "version", c->master_version);
    add_field(&out, "access", c->master_access);
    buf_addc(&out, '}');

    json_begin_array_field(&out, "agents");
    for (uint32_t i = 0; i < c->n_agents; i++) write_agent(&out, c, &c->agents[i]);
    buf_adds(&out, "]}");
    print_buf(&out);
}

void check_print(const struct check *c)
{
    if (client.json)
        print_as_json(c);
    else
        print_text(c);
}

void check_print_answer(const struct check *c, const char *yes, const char *no)
{
    if (client.json) {
        print_as_json(&(struct check){ .findings = c->findings });
        return;
    }

    enum finding_level level = check_level(c);
    const char *answer = "The check is incomplete.";
    if (level == LEVEL_NOTE) answer = yes;
    if (level == LEVEL_WARNING) answer = no;
    printf("%s: %s\n", verdict_names[level], one_line(str_c(answer)));

    for (const struct finding *f = c->findings; f; f = f->next)
        if (f->level != LEVEL_NOTE) printf("WARNING  %s\n", one_line(str_c(f->message)));
    for (const struct finding *f = c->findings; f; f = f->next)
        if (f->level == LEVEL_NOTE) printf("NOTE     %s\n", one_line(str_c(f->message)));
}
