#include "admin/tools/restictool.h"

#include "admin/server/offsite/restic.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { NOT_STARTED = 2, SIGNALED = 128 };

static int complain(const char *subject, const char *why)
{
    (void)fprintf(stderr, "aurora-scheduler: %s: %s\n", subject, why);
    return NOT_STARTED;
}

/* Closes fd. */
static void print_masked(const struct offsite_file *file, int fd)
{
    FILE *errors = fdopen(fd, "r");
    if (!errors) abort();
    char *line = NULL;
    for (size_t size = 0; getline(&line, &size, errors) > 0;) {
        struct arena a = { 0 };
        (void)fputs(offsite_file_mask(file, str_c(line), &a).p, stderr);
        arena_release(&a);
    }
    free(line);
    (void)fclose(errors);
}

/* Prints what aurora-setup judges a new file by: the repository if it is a directory, or else only its kind, which has
 * no login; and on a second line what is wrong with the password, if anything. */
static int describe(const struct offsite_file *file)
{
    struct str rest = offsite_file_value(file, "RESTIC_REPOSITORY");
    struct str kind = str_has_prefix(rest, "/") ? STR("local") : str_cut(&rest, ':');
    printf("%.*s:%.*s\n", STR_ARG(kind), str_eq(kind, STR("local")) ? (int)rest.n : 0, rest.p ? rest.p : "");
    if (file->traits.has_doubtful_password) puts(OFFSITE_DOUBTFUL_PASSWORD);
    return 0;
}

static int run(char **args, struct arena *a)
{
    struct offsite_file file;
    const char *problem = offsite_file_read(args[0], &file, a);
    if (problem) return complain("the file for restic", problem);
    if (strcmp(args[1], "--describe") == 0) return describe(&file);

    int errors[2];
    if (pipe2(errors, O_CLOEXEC) != 0) return complain("cannot run restic", strerror(errno));
    pid_t pid = fork();
    if (pid < 0) return complain("cannot run restic", strerror(errno));
    if (pid == 0) {
        args[0] = (char *)"restic";
        if (dup2(errors[1], STDERR_FILENO) >= 0) execvpe(args[0], args, restic_environment(&file, a));
        _exit(complain("cannot run restic", strerror(errno)));
    }

    /* Leave Ctrl-C to restic, which then removes its lock. */
    (void)signal(SIGINT, SIG_IGN);
    close(errors[1]);
    print_masked(&file, errors[0]);
    int status;
    if (waitpid(pid, &status, 0) < 0) return complain("cannot wait for restic", strerror(errno));
    return WIFEXITED(status) ? WEXITSTATUS(status) : SIGNALED + WTERMSIG(status);
}

int restictool(char **args)
{
    if (!args[0] || !args[1]) return complain("usage", "aurora-scheduler restic FILE ARGUMENT...");
    struct arena a = { 0 };
    int status = run(args, &a);
    arena_release(&a);
    return status;
}
