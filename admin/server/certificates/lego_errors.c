/* lego exits with status 1 after every failure, so only its output tells the cause. */
#include "admin/server/certificates/lego.h"

#include <ctype.h>

enum { DETAIL_BYTES = 220, TIMESTAMP_BYTES = sizeof("2006/01/02 15:04:05") };

/* The first one that matches counts. It changes only the message: the back-off applies after every failure. */
static const struct cause {
    const char *phrase;
    const char *words;
} causes[] = {
    { "acme: error: 429 ", "The CA's rate limit has been reached." },
    /* Under load, Let's Encrypt sends this type without that status, although no limit has been reached. */
    { "acme:error:rateLimited", "The CA is busy." },
    { "Could not create client", "The leading scheduler cannot reach the CA, or does not trust it." },
    { "Could not complete registration", "The CA has not accepted the account of -acme_email." },
    { "acme:error:dns", "The CA finds no address for the host. Add a DNS record that points to the edges." },
    { "acme:error:connection",
      "The CA cannot connect to the host. Its DNS records must point to the edges, and port 80 must be open." },
    { "acme:error:unauthorized",
      "The CA has reached another server than an edge. Check the host's A and AAAA records." },
    { "acme:error:caa", "A CAA record in the host's DNS does not allow this CA." },
    { "acme:error:rejectedIdentifier",
      "The CA does not issue certificates for this name. Use a secret, or \"certificate: none\"." },
    { "", "The order has failed." },
};

/* The line of a panic, or else all after the last timestamp. Earlier errors are those that lego has overcome. */
static struct str final_message(const char *output)
{
    const char *message = output;
    for (struct str rest = str_c(output); rest.n;) {
        struct str line = str_cut(&rest, '\n');
        if (str_has_prefix(line, "panic:")) return line;

        bool has_timestamp = line.n > TIMESTAMP_BYTES && isdigit((uint8_t)line.p[0]) && line.p[4] == '/';
        if (has_timestamp) message = line.p + TIMESTAMP_BYTES;
    }
    return str_trim(str_c(message));
}

/* The CA's own words, in printable ASCII. They may quote a foreign web server. */
static const char *detail_of(char *message)
{
    const char *type = strstr(message, "acme:error:");
    char *separator = type ? strstr(type, " :: ") : NULL;
    char *detail = separator ? separator + strlen(" :: ") : message;

    /* The cause is usually at the end, so a long text loses its middle. */
    size_t n = strlen(detail), half = DETAIL_BYTES / 2;
    if (n > DETAIL_BYTES) {
        memmove(detail + half, detail + n - half, half + 1);
        memset(detail + half, '.', strlen("..."));
    }
    for (char *c = detail; *c; c++)
        if (*c < ' ' || *c > '~') *c = ' ';
    return *detail ? detail : "lego has given no reason";
}

struct lego_result lego_explain(const char *output, struct arena *a)
{
    char *message = (char *)arena_str(a, final_message(output)).p;

    /* Only the text up to the first error's type is searched, since the rest is not lego's. */
    const char *type = strstr(message, "acme:error:");
    size_t n = type ? (size_t)(type - message) + strcspn(type, " ") : strlen(message);
    const struct cause *cause = causes;
    while (!memmem(message, n, cause->phrase, strlen(cause->phrase))) cause++;

    return (struct lego_result){ .outcome = CERTIFICATE_REJECTED,
                                 .error = arena_strf(a, "%s (%s)", cause->words, detail_of(message)) };
}
