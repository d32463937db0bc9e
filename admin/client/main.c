/* aurora and aurora_admin, the command line of the scheduler. They are one program under two names. */
#include "admin/client/lib/clusters.h"
#include "admin/client/command_list.h"
#include "admin/client/complete.h"
#include "admin/client/lib/forced_kills.h"
#include "admin/client/lib/keys.h"
#include "admin/client/lib/output.h"
#include "admin/client/lib/terminal.h"
#include "admin/client/operator/admin.h"
#include "admin/client/verbs.h"

#include "build_info.h"

#include <signal.h>
#include <stdio.h>
#include <unistd.h>

static bool is_help(const char *text)
{
    return strcmp(text, "--help") == 0 || strcmp(text, "-h") == 0;
}

static enum status print_version(void)
{
    fprintf(stderr, "%s\n", *BUILD_TAG ? BUILD_TAG : BUILD_REVISION);
    return STATUS_OK;
}

static enum status run(const struct verb *v, const char *command, int argc, char **argv)
{
    bool done = options_ask_for_help(v, argc, argv);
    client.command = command;
    /* Help works even if clusters.json is broken. */
    enum status st = done ? STATUS_OK : clusters_load();
    if (!st) st = options_parse(v, argc, argv, &done);
    if (st && st != STATUS_USAGE && v->is_monitor) return (enum status)MONITOR_UNKNOWN;
    if (st || done) return st;

    struct cluster *c = NULL;
    if (v->run_in) st = client.is_admin ? admin_cluster(&c) : verb_cluster(v, &c);
    if (!st) st = v->run_in ? v->run_in(c) : v->run();

    /* After any other result, the scheduler is unlikely to respond. */
    if (st == STATUS_OK || st == STATUS_FAILED) forced_kills_report();
    return st;
}

/* After an error, the list of commands goes to standard error. */
static enum status print_list(struct buf *list, enum status st)
{
    return st ? fail(st, "%s", buf_take(list, &client.arena).p) : print_buf(list);
}

/* ---- aurora ---- */

static enum status list_verbs(const struct noun *n, enum status st)
{
    struct buf out = { 0 };
    list_subcommands(&out, n);
    return print_list(&out, st);
}

/* argv: the words after the noun. */
static enum status run_noun(const struct noun *n, int argc, char **argv)
{
    const char *command = textf("%s %s", client.program, n->name);
    if (noun_verb(n)) return run(noun_verb(n), command, argc, argv);
    if (argc < 1) return list_verbs(n, STATUS_USAGE);
    if (is_help(argv[0])) return list_verbs(n, STATUS_OK);
    const struct verb *v = verb_find(n->verbs, argv[0]);
    if (!v) {
        list_verbs(n, STATUS_USAGE);
        return fail(STATUS_USAGE, "%s: error: unknown subcommand '%s'%s", command, argv[0],
                    suggest_commands(n, argv[0]));
    }
    return run(v, textf("%s %s", command, v->name), argc - 1, argv + 1);
}

static enum status aurora(int argc, char **argv)
{
    struct buf help = { 0 };
    list_aurora_commands(&help);

    /* "aurora help job run" is "aurora job run --help". */
    if (argc > 1 && strcmp(argv[1], "help") == 0) {
        memmove((void *)(argv + 1), (const void *)(argv + 2), (size_t)(argc - 2) * sizeof(*argv));
        if (argc > 4) argc = 4;
        if (argc == 4 && noun_find(nouns, argv[1]) && noun_verb(noun_find(nouns, argv[1]))) argc = 3;
        argv[argc - 1] = "--help";
    }
    if (argc < 2 || is_help(argv[1])) {
        return print_buf(&help);
    }
    if (strcmp(argv[1], "--version") == 0) return print_version();
    const struct noun *n = noun_find(nouns, argv[1]);
    if (!n) say("%s\naurora: error: unknown command '%s'%s", buf_cstr(&help), argv[1], suggest_commands(NULL, argv[1]));
    buf_release(&help);
    return n ? run_noun(n, argc - 2, argv + 2) : STATUS_USAGE;
}

/* ---- aurora_admin: other statuses, and options only after the command ---- */

static enum status list_commands(enum status st)
{
    struct buf out = { 0 };
    list_admin_commands(&out);
    return print_list(&out, st);
}

static enum status run_command(const char *name, int argc, char **argv)
{
    const struct verb *v = verb_find(admin_commands, name);
    const struct noun *n = noun_find(admin_nouns, name);
    if (!v && !n) return fail(STATUS_CRASH, "Unknown command '%s'. 'aurora_admin help' lists all commands.", name);
    enum status st = n ? run_noun(n, argc, argv) : run(v, textf("aurora_admin %s", v->name), argc, argv);
    if (v && v->is_monitor) return st;
    return st == STATUS_OK || st == STATUS_USAGE ? st : STATUS_CRASH;
}

static enum status explain(int argc, char **argv)
{
    char *ask[] = { "--help" };
    if (argc == 2 && noun_find(admin_nouns, argv[0])) return run_command(argv[0], 2, (char *[]){ argv[1], ask[0] });
    if (argc > 1) return fail(STATUS_CRASH, "usage: aurora_admin help [COMMAND]");
    return argc && strcmp(argv[0], "help") != 0 ? run_command(argv[0], 1, ask) : list_commands(STATUS_OK);
}

static enum status aurora_admin(int argc, char **argv)
{
    if (argc < 2) return list_commands(STATUS_CRASH);
    if (is_help(argv[1])) return list_commands(STATUS_OK);
    if (strcmp(argv[1], "--version") == 0) return print_version();
    if (strcmp(argv[1], "help") == 0) return explain(argc - 2, argv + 2);
    return run_command(argv[1], argc - 2, argv + 2);
}

static void on_interrupt(int signal)
{
    (void)signal;
    static const char text[] = "\nInterrupted. Operations that the scheduler has started continue.\n";
    (void)!write(STDERR_FILENO, text, sizeof(text) - 1);
    _exit(STATUS_INTERRUPTED);
}

static enum status run_program(int argc, char **argv)
{
    if (argc > 1 && strcmp(argv[1], "--complete") == 0) return complete(argc - 2, argv + 2);
    return client.is_admin ? aurora_admin(argc, argv) : aurora(argc, argv);
}

int main(int argc, char **argv)
{
    const char *slash = strrchr(argv[0], '/'), *name = slash ? slash + 1 : argv[0];
    client.is_admin = strcmp(name, "aurora_admin") == 0 || strcmp(name, "aurora-admin") == 0;
    client.program = client.is_admin ? "aurora_admin" : "aurora";
    terminal_protect();
    signal(SIGINT, on_interrupt);
    signal(SIGPIPE, SIG_DFL);
    enum status st = run_program(argc, argv);
    if (fflush(stdout) != 0 && !st) st = fail(STATUS_CRASH, "The output cannot be written.");
    arena_release(&client.arena);
    return (int)st;
}
