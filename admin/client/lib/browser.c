#include "admin/client/lib/browser.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

int run_program(const char *const argv[])
{
    int status;
    fflush(stdout);
    pid_t pid = fork();
    if (pid == 0) {
        execvp(argv[0], (char *const *)(uintptr_t)argv);
        _exit(127);
    }
    if (pid < 0 || waitpid(pid, &status, 0) < 0) return 127;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

void open_browser(const char *url)
{
    const char *browser = getenv("BROWSER");
    const char *const argv[] = { browser && *browser ? browser : "xdg-open", url, NULL };
    if (run_program(argv) != 0) printf("%s\n", url);
}

const char *job_page(struct cluster *c, const struct api_job_key *job)
{
    const char *page = cluster_page(c, job->role.p, job->environment.p, job->name.p);
    return page ? page : "";
}

void open_job_page(struct cluster *c, const struct api_job_key *job)
{
    const char *page = job_page(c, job);
    if (*page) open_browser(page);
}
