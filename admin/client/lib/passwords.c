#include "admin/client/lib/passwords.h"

#include "admin/client/lib/input_file.h"

#include <curl/curl.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>
#include <utlist.h>

#define PASSWORDS_FILE ".aurora/passwords"
#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

static struct password *passwords;

/* ---------------- files ---------------- */

/* Removes a value in double quotes from the line, and returns it as curl reads it. NULL: the line starts with none. */
static const char *quoted_value(struct str *line)
{
    if (!str_has_prefix(*line, "\"")) return NULL;

    char *value = ARENA_ARRAY(&client.arena, char, line->n);
    uint32_t at = 1, n = 0;
    for (; at < line->n && line->p[at] != '"'; at++) {
        if (line->p[at] == '\\' && at + 1 < line->n) at++;
        value[n++] = line->p[at];
    }
    value[n] = '\0';

    /* A quote that does not end the word is a part of it. */
    if (at++ == line->n || (at < line->n && line->p[at] != ' ' && line->p[at] != '\t')) return NULL;
    *line = (struct str){ line->p + at, line->n - at };
    return value;
}

/* NULL at the end of the line. */
static const char *next_word(struct str *line)
{
    *line = str_trim(*line);
    const char *quoted = quoted_value(line);
    if (quoted) return quoted;

    struct str word = { line->p, 0 };
    while (word.n < line->n && word.p[word.n] != ' ' && word.p[word.n] != '\t') word.n++;
    if (!word.n) return NULL;
    *line = (struct str){ line->p + word.n, line->n - word.n };
    return arena_str(&client.arena, word).p;
}

/* The field that a keyword sets. NULL: there is no such keyword. */
static const char **field_of(struct password *p, const char *keyword)
{
    if (strcmp(keyword, "machine") == 0) return &p->host;
    if (strcmp(keyword, "login") == 0) return &p->user;
    if (strcmp(keyword, "password") == 0) return &p->value;
    if (strcmp(keyword, "port") == 0) return &p->port;
    return NULL;
}

/* NULL unless the line is one whole entry. A comment starts only in place of a keyword. */
static struct password *parse_line(struct str line)
{
    struct password *p = ARENA_NEW(&client.arena, struct password);
    for (const char *keyword = next_word(&line); keyword && keyword[0] != '#'; keyword = next_word(&line)) {
        const char **field = field_of(p, keyword);
        if (!field || *field) return NULL;
        *field = next_word(&line);
        if (!*field) return NULL;
    }
    if (p->port && p->port[strspn(p->port, "0123456789")]) return NULL;
    return p->host && p->user && p->value ? p : NULL;
}

enum other_lines { WARN_OF_OTHER_LINES, SKIP_OTHER_LINES };

static enum status read_file(const char *name, enum other_lines others, struct password **ret)
{
    const char *path = path_in_home(name);
    *ret = NULL;
    if (!path || access(path, R_OK) != 0) return STATUS_OK;

    struct str text = { 0 };
    enum status st = input_file_read(path, &text);
    for (unsigned number = 1; !st && text.n; number++) {
        struct str line = str_trim(str_cut(&text, '\n'));
        if (!line.n || line.p[0] == '#') continue;

        struct password *p = parse_line(line);
        if (p)
            DL_APPEND(*ret, p);
        else if (others == WARN_OF_OTHER_LINES)
            warn("%s:%u is ignored: it must be 'machine HOST login USER password PASSWORD'", path, number);
    }
    return st;
}

enum status passwords_load(void)
{
    return read_file(PASSWORDS_FILE, WARN_OF_OTHER_LINES, &passwords);
}

/* ---------------- URLs ---------------- */

/* NULL if the URL has no such part. */
static const char *part_of(CURLU *url, CURLUPart part)
{
    char *text = NULL;
    if (curl_url_get(url, part, &text, CURLU_DEFAULT_PORT) != CURLUE_OK) return NULL;
    const char *copy = arena_str(&client.arena, str_c(text)).p;
    curl_free(text);
    return copy;
}

static bool applies(const struct password *p, const char *scheme, const char *host, const char *port)
{
    if (strcasecmp(p->host, host) != 0) return false;
    if (p->port) return strcmp(p->port, port) == 0;
    return strcmp(port, strcmp(scheme, "https") == 0 ? "8443" : "8081") == 0;
}

static const struct password *find_in(const struct password *list, const char *url)
{
    if (!list) return NULL;
    CURLU *parsed = curl_url();
    if (!parsed) abort();

    const struct password *found = NULL;
    if (curl_url_set(parsed, CURLUPART_URL, url, CURLU_GUESS_SCHEME) == CURLUE_OK && !part_of(parsed, CURLUPART_USER)) {
        const char *scheme = part_of(parsed, CURLUPART_SCHEME), *host = part_of(parsed, CURLUPART_HOST);
        const char *port = part_of(parsed, CURLUPART_PORT);
        for (const struct password *p = list; p && !found && scheme && host && port; p = p->next)
            if (applies(p, scheme, host, port)) found = p;
    }
    curl_url_cleanup(parsed);
    return found;
}

const struct password *passwords_find(const char *url)
{
    return find_in(passwords, url);
}

/* ---------------- ~/.netrc ---------------- */

const char *passwords_move_command(const char *url)
{
    struct password *netrc;
    if (read_file(".netrc", SKIP_OTHER_LINES, &netrc)) return NULL;
    const struct password *own = find_in(netrc, url);
    if (!own || strcmp(own->user, "operator") != 0) return NULL;

    /* The command names hosts, so that no shell's history gets the password. */
    struct buf hosts = { 0 };
    for (const struct password *p = netrc; p; p = p->next) {
        if (strcmp(p->user, own->user) != 0 || strcmp(p->value, own->value) != 0) continue;
        if (!p->host[strspn(p->host, HOST_CHARACTERS)]) buf_addf(&hosts, "%s%s", hosts.len ? "|" : "", p->host);
    }
    const char *pattern = textf("^machine (%s) login operator ", buf_cstr(&hosts));
    buf_release(&hosts);
    return textf("(umask 077; mkdir -p ~/.aurora; grep -E '%s' ~/.netrc >>~/" PASSWORDS_FILE
                 " && sed -Ei --follow-symlinks '/%s/d' ~/.netrc)",
                 pattern, pattern);
}
