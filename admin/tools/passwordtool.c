#include "admin/tools/passwordtool.h"

#include "admin/api/auth/matcher.h"

#include <termios.h>
#include <unistd.h>
#include <uv.h>

/* As in Shiro: a comparison takes a tenth of a second. */
#define ROUNDS 500000
#define SALT_BYTES 16

/* Reads one line, without its end. */
static bool read_line(FILE *in, char *line, size_t size)
{
    if (!fgets(line, (int)size, in)) return false;
    line[strcspn(line, "\r\n")] = 0;
    return *line;
}

static bool ask(FILE *in, FILE *err, char *line, size_t size)
{
    struct termios before, silent;
    if (tcgetattr(fileno(in), &before) != 0) return read_line(in, line, size);
    silent = before;
    silent.c_lflag &= ~(tcflag_t)ECHO;
    (void)fputs("Password: ", err);
    (void)tcsetattr(fileno(in), TCSAFLUSH, &silent);
    bool ok = read_line(in, line, size);
    (void)tcsetattr(fileno(in), TCSAFLUSH, &before);
    (void)fputs("\n", err);
    return ok;
}

int passwordtool(FILE *in, FILE *out, FILE *err)
{
    char password[1024], salt[SALT_BYTES];
    struct buf b = { 0 };
    if (!ask(in, err, password, sizeof(password)) || uv_random(NULL, NULL, salt, sizeof(salt), 0, NULL) != 0) {
        (void)fputs("aurora-scheduler: the password is empty\n", err);
        return 1;
    }
    matcher_hash(str_c(password), (struct str){ salt, sizeof(salt) }, ROUNDS, &b);
    int rv = fprintf(out, "%s\n", buf_cstr(&b)) < 0;
    buf_release(&b);
    return rv;
}
