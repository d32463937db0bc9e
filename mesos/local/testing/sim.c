#include "mesos/local/testing/sim.h"

#include "core/base/err.h"
#include "core/base/limits.h"
#include "core/launch/task_members.h"
#include "mesos/local/master/state.h"

#include <stdlib.h>

const Mesos__TaskState sim_outcomes[SIM_OUTCOMES] = {
    MESOS__TASK_STATE__TASK_FINISHED, MESOS__TASK_STATE__TASK_FAILED, MESOS__TASK_STATE__TASK_KILLED,
    MESOS__TASK_STATE__TASK_LOST,     MESOS__TASK_STATE__TASK_ERROR,
};

static const char *const outcome_names[SIM_OUTCOMES] = { "finished", "failed", "killed", "lost", "error" };

/* ---------------- scripts ---------------- */

void sim_defaults(struct sim_script *s)
{
    *s = (struct sim_script){ .lifetime = { -1, -1 }, .weight = { 1 } };
}

static bool parse_number(const char **at, int64_t *ret)
{
    char *end;
    if (**at < '0' || **at > '9') return false;
    long long v = strtoll(*at, &end, 10);
    if (v > (long long)366 * 86400 * 1000) return false;
    *at = end;
    *ret = v;
    return true;
}

static bool parse_span(const char *text, struct sim_span *ret)
{
    struct sim_span s = { -1, -1 };
    if (strcmp(text, "-") == 0) {
        *ret = s;
        return true;
    }
    if (!parse_number(&text, &s.min_ms)) return false;
    s.max_ms = s.min_ms;
    if (*text == '-') {
        text++;
        if (!parse_number(&text, &s.max_ms)) return false;
    }
    if (*text || s.max_ms < s.min_ms) return false;
    *ret = s;
    return true;
}

/* Parses "failed" or "failed:10,finished:90". */
static bool parse_outcome(const char *text, struct sim_script *s)
{
    uint32_t weight[SIM_OUTCOMES] = { 0 };
    uint64_t sum = 0;
    while (*text) {
        size_t n = strcspn(text, ":,"), i = 0;
        while (i < SIM_OUTCOMES && (strlen(outcome_names[i]) != n || strncmp(outcome_names[i], text, n) != 0)) i++;
        if (i == SIM_OUTCOMES) return false;
        int64_t w = 1;
        text += n;
        if (*text == ':') {
            text++;
            if (!parse_number(&text, &w) || w > 1000000) return false;
        }
        weight[i] = (uint32_t)w;
        sum += (uint64_t)w;
        if (*text == ',') {
            text++;
        } else if (*text) {
            return false;
        }
    }
    if (!sum) return false;
    memcpy(s->weight, weight, sizeof(weight));
    return true;
}

/* Parses a time, or a time with a message: 5:"text". Changes the text. */
static bool parse_step(char *text, struct sim_span *ret, char message[SIM_MESSAGE_BYTES])
{
    size_t n = strlen(text);
    char *colon = strchr(text, ':');
    if (colon) {
        if (colon[1] != '"' || text[n - 1] != '"' || text + n - 1 == colon + 1) return false;
        text[n - 1] = *colon = 0;
        snprintf(message, SIM_MESSAGE_BYTES, "%s", colon + 2);
    }
    return parse_span(text, ret);
}

static bool parse_setting(struct sim_script *s, const char *name, char *value)
{
    if (strcmp(name, "starting") == 0) return parse_step(value, &s->starting, s->starting_message);
    if (strcmp(name, "running") == 0) return parse_step(value, &s->running, s->running_message);
    if (strcmp(name, "kill") == 0) return parse_step(value, &s->kill, s->kill_message);
    if (strcmp(name, "lifetime") == 0) return parse_span(value, &s->lifetime);
    if (strcmp(name, "outcome") == 0) return parse_outcome(value, s);
    return false;
}

/* The length of the setting at the beginning of the text. Blanks between quotes belong to it. */
static size_t setting_length(const char *text)
{
    bool quoted = false;
    size_t n = 0;
    for (; text[n] && (quoted || text[n] != ' '); n++)
        if (text[n] == '"') quoted = !quoted;
    return n;
}

int sim_parse(struct str text, struct sim_script *ret, struct buf *err_text)
{
    struct sim_script s = *ret;
    char *copy = xstrndup(text.p ? text.p : "", text.n), *at = copy;
    bool ok = true;
    while (ok && *(at += strspn(at, " "))) {
        if (strncmp(at, "message=", 8) == 0) {
            snprintf(s.message, sizeof(s.message), "%s", at + 8);
            break;
        }
        char *word = at;
        at += setting_length(at);
        if (*at) *at++ = 0;
        char *eq = strchr(word, '=');
        if (eq) *eq = 0;
        ok = eq && parse_setting(&s, word, eq + 1);
        if (!ok) buf_addf(err_text, "cannot parse '%s%s%s' of a simulation", word, eq ? "=" : "", eq ? eq + 1 : "");
    }
    free(copy);
    if (!ok) return ERR_MALFORMED;
    *ret = s;
    return 0;
}

int64_t sim_draw(const struct sim_span *span, struct rng *r)
{
    if (span->min_ms < 0) return -1;
    return span->min_ms + (int64_t)rng_below(r, (uint64_t)(span->max_ms - span->min_ms) + 1);
}

Mesos__TaskState sim_draw_outcome(const struct sim_script *s, struct rng *r)
{
    uint64_t sum = 0;
    for (int i = 0; i < SIM_OUTCOMES; i++) sum += s->weight[i];
    uint64_t at = rng_below(r, sum);
    for (int i = 0; i < SIM_OUTCOMES; i++) {
        if (at < s->weight[i]) return sim_outcomes[i];
        at -= s->weight[i];
    }
    return sim_outcomes[0];
}

/* ---------------- scripts for labels ---------------- */

/* What simulated tasks with this label do. */
struct label_script {
    char *label, *value;
    struct sim_script script;
    struct label_script *next;
};

int simulation_add_script(struct simulation *sim, const char *label, const char *value, struct str script,
                          struct buf *err_text)
{
    struct sim_script parsed = sim->script;
    struct label_script *s;
    int err = sim_parse(script, &parsed, err_text);
    if (err) return err;
    LL_COUNT(sim->label_scripts, s, err);
    if (err >= LIMIT_LOCAL_SCRIPTS) return ERR_TOO_BIG;
    s = xcalloc(1, sizeof(*s));
    *s = (struct label_script){ xstrdup(label), xstrdup(value), parsed, sim->label_scripts };
    sim->label_scripts = s;
    return 0;
}

void simulation_release(struct simulation *sim)
{
    while (sim->label_scripts) {
        struct label_script *s = sim->label_scripts;
        sim->label_scripts = s->next;
        free(s->label);
        free(s->value);
        free(s);
    }
}

/* The latest script for one of the task's labels, or NULL. */
static const struct sim_script *label_script(const struct simulation *sim, const Mesos__TaskInfo *info)
{
    for (const struct label_script *s = sim->label_scripts; s; s = s->next)
        for (size_t i = 0; info->labels && i < info->labels->n_labels; i++) {
            const Mesos__Label *l = info->labels->labels[i];
            if (l->value && strcmp(l->key, s->label) == 0 && strcmp(l->value, s->value) == 0) return &s->script;
        }
    return NULL;
}

/* ---------------- a simulated task ---------------- */

static const struct simulation *simulation_of(const struct master *m)
{
    return (const struct simulation *)m->config.simulator;
}

static const struct sim_script *script_of(const struct master *m, const struct task *t)
{
    return t->script ? t->script : &simulation_of(m)->script;
}

static const char *text_or_null(const char *text)
{
    return text[0] ? text : NULL;
}

static void step_after(struct master *m, struct task *t, const struct sim_span *span, void (*fn)(void *arg))
{
    int64_t ms = sim_draw(span, &m->rng);
    if (ms >= 0) alarm_start(&m->timers, &t->sim, m->now_ms + ms, fn, t);
}

static const char *outcome_text(const struct sim_script *s, Mesos__TaskState state)
{
    if (s->message[0]) return s->message;
    if (state == MESOS__TASK_STATE__TASK_FINISHED) return "Command exited with status 0";
    if (state == MESOS__TASK_STATE__TASK_FAILED) return "Command exited with status 1";
    if (state == MESOS__TASK_STATE__TASK_KILLED) return "Command terminated with signal Terminated";
    return NULL;
}

static void ends(void *arg)
{
    struct task *t = arg;
    struct master *m = t->agent->m;
    Mesos__TaskState state = t->killing ? MESOS__TASK_STATE__TASK_KILLED : sim_draw_outcome(script_of(m, t), &m->rng);
    const struct sim_script *s = script_of(m, t);
    const char *text = t->killing && s->kill_message[0] ? s->kill_message
                       : t->killing                     ? "Command terminated with signal Terminated"
                                                        : outcome_text(s, state);
    master_task_event(m, t, state, -1, text, m->now_ms);
}

static void runs(void *arg)
{
    struct task *t = arg;
    struct master *m = t->agent->m;
    master_task_event(m, t, MESOS__TASK_STATE__TASK_RUNNING, -1, text_or_null(script_of(m, t)->running_message),
                      m->now_ms);
    if (t->has_health_check) master_task_health(m, t, true, false, m->now_ms);
    step_after(m, t, &script_of(m, t)->lifetime, ends);
}

static void starts(void *arg)
{
    struct task *t = arg;
    struct master *m = t->agent->m;
    master_task_event(m, t, MESOS__TASK_STATE__TASK_STARTING, -1, text_or_null(script_of(m, t)->starting_message),
                      m->now_ms);
    step_after(m, t, &script_of(m, t)->running, runs);
}

/* The script that a task brings: the text after "sim:" in its command. */
static struct str own_script(const Mesos__TaskInfo *info)
{
    const char *command = info->command ? info->command->value : NULL;
    if (command && strncmp(command, "sim:", 4) == 0) return str_c(command + 4);

    /* The scheduler quotes the command at the end of its script. */
    const char *quoted = command ? strstr(command, " 'sim:") : NULL;
    if (quoted) return (struct str){ quoted + 6, (uint32_t)strcspn(quoted + 6, "'") };

    /* The scheduler's own task on a new volume takes no time. */
    if (str_has_prefix(str_c(info->task_id->value), VOLUME_OPENER_PREFIX))
        return STR("starting=0 running=0 lifetime=0 outcome=finished");
    return (struct str){ 0 };
}

static void start_task(struct simulator *simulator, struct task *t, const Mesos__TaskInfo *info)
{
    struct master *m = t->agent->m;
    t->has_health_check = info->health_check != NULL;
    struct str own = own_script(info);
    const struct sim_script *base = label_script((const struct simulation *)simulator, info);
    if (own.p || base) {
        struct buf err_text = { 0 };
        t->script = xmalloc(sizeof(*t->script));
        *t->script = base ? *base : simulation_of(m)->script;
        if (sim_parse(own, t->script, &err_text)) {
            snprintf(t->script->message, sizeof(t->script->message), "%s", buf_cstr(&err_text));
            t->script->starting = t->script->running = t->script->lifetime = (struct sim_span){ 0, 0 };
            parse_outcome("failed", t->script);
        }
        buf_release(&err_text);
    }
    step_after(m, t, &script_of(m, t)->starting, starts);
}

static void kill_task(struct task *t)
{
    struct master *m = t->agent->m;
    step_after(m, t, &script_of(m, t)->kill, ends);
}

void simulation_init(struct simulation *sim)
{
    *sim = (struct simulation){ .simulator = { .start = start_task, .kill = kill_task } };
    sim_defaults(&sim->script);
}
