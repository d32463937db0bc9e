#include "admin/client/lib/token_ca.h"

#include "admin/client/lib/client.h"
#include "net/fingerprint.h"

#include <openssl/pem.h>
#include <sys/mman.h>
#include <unistd.h>

#define TIMEOUT_SECS 10L

/* Only some builds of libcurl take a CA from memory, but all take a file. */
static const char *file_with(const X509 *certificate)
{
    int fd = memfd_create("ca", MFD_CLOEXEC);
    if (fd < 0) return NULL;
    BIO *out = BIO_new_fd(fd, BIO_NOCLOSE);
    bool is_written = out && PEM_write_bio_X509(out, certificate) == 1;
    BIO_free(out);
    if (is_written) return textf("/proc/self/fd/%d", fd);
    close(fd);
    return NULL;
}

/* The file gets the parsed certificate, so nothing else in the server's text becomes trusted. */
static const char *file_if_named(const char *pem, struct str fingerprint)
{
    BIO *in = BIO_new_mem_buf(pem, -1);
    X509 *certificate = PEM_read_bio_X509(in, NULL, NULL, "");
    BIO_free(in);
    if (!certificate) return NULL;

    struct fingerprint found = fingerprint_of_certificate(certificate);
    const char *path = str_eq(str_c(found.hex), fingerprint) ? file_with(certificate) : NULL;
    X509_free(certificate);
    return path;
}

const char *token_ca_fetch(CURL *h, const char *url, struct str fingerprint)
{
    curl_easy_setopt(h, CURLOPT_URL, url);
    curl_easy_setopt(h, CURLOPT_PROTOCOLS_STR, "https");
    curl_easy_setopt(h, CURLOPT_CONNECT_ONLY, 1L);
    curl_easy_setopt(h, CURLOPT_SSL_VERIFYPEER, 0L);
    curl_easy_setopt(h, CURLOPT_SSL_VERIFYHOST, 0L);
    curl_easy_setopt(h, CURLOPT_CERTINFO, 1L);
    curl_easy_setopt(h, CURLOPT_TIMEOUT, TIMEOUT_SECS);

    struct curl_certinfo *chain = NULL;
    if (curl_easy_perform(h) == CURLE_OK) curl_easy_getinfo(h, CURLINFO_CERTINFO, &chain);

    const char *path = NULL;
    for (int i = 0; chain && i < chain->num_of_certs; i++)
        for (const struct curl_slist *field = chain->certinfo[i]; field && !path; field = field->next)
            if (str_has_prefix(str_c(field->data), "Cert:"))
                path = file_if_named(field->data + strlen("Cert:"), fingerprint);
    return path;
}
