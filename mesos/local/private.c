#include "mesos/local/private.h"

#include "core/base/err.h"
#include "net/tls.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

/* The certificate is valid this long before and after the start, so that setting the clock breaks nothing. */
enum { VALID_DAYS = 3650, KEY_FILE_MODE = 0600 };

/* The certificate signs itself, so it is also the only CA that its holders trust. NULL on failure. */
static X509 *new_certificate(EVP_PKEY *key, const char *ip)
{
    struct buf address = { 0 };
    buf_addf(&address, "IP:%s", ip);
    X509_EXTENSION *names = X509V3_EXT_conf_nid(NULL, NULL, NID_subject_alt_name, buf_cstr(&address));
    buf_release(&address);

    X509 *c = X509_new();
    bool ok = c && names && X509_set_version(c, X509_VERSION_3) && ASN1_INTEGER_set(X509_get_serialNumber(c), 1);
    ok = ok && X509_NAME_add_entry_by_txt(X509_get_subject_name(c), "CN", MBSTRING_ASC,
                                          (const unsigned char *)"mesos-local", -1, -1, 0);
    ok = ok && X509_set_issuer_name(c, X509_get_subject_name(c)) && X509_add_ext(c, names, -1);
    ok = ok && X509_time_adj_ex(X509_getm_notBefore(c), -VALID_DAYS, 0, NULL) &&
         X509_time_adj_ex(X509_getm_notAfter(c), VALID_DAYS, 0, NULL);
    ok = ok && X509_set_pubkey(c, key) && X509_sign(c, key, EVP_sha256());
    X509_EXTENSION_free(names);

    if (!ok) X509_free(c);
    return ok ? c : NULL;
}

/* The file is always a new one, because another user may have an old one open. */
static bool write_key_file(const char *path, EVP_PKEY *key, X509 *certificate)
{
    if (unlink(path) != 0 && errno != ENOENT) return false;
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, KEY_FILE_MODE);
    if (fd < 0) return false;

    BIO *out = BIO_new_fd(fd, BIO_NOCLOSE);
    bool ok =
        out && PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL) && PEM_write_bio_X509(out, certificate);
    BIO_free(out);
    ok = ok && fsync(fd) == 0;
    return close(fd) == 0 && ok;
}

static bool create_key(const char *path, const char *ip, struct buf *err_text)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *certificate = key ? new_certificate(key, ip) : NULL;
    bool written = certificate && write_key_file(path, key, certificate);
    if (!certificate)
        buf_addf(err_text, "--private: cannot make a certificate for the address %s", ip);
    else if (!written)
        buf_addf(err_text, "--private: cannot write %s: %s", path, strerror(errno));
    X509_free(certificate);
    EVP_PKEY_free(key);
    return written;
}

int private_tls_new(const char *path, bool keeps_file, const char *ip, struct tls **ret, struct buf *err_text)
{
    assert(path);
    struct stat st;
    bool is_kept = keeps_file && stat(path, &st) == 0 && st.st_size > 0;
    if (is_kept && (st.st_mode & (S_IROTH | S_IWOTH))) {
        buf_addf(err_text, "--private: every user has access to %s, and could run any command with it", path);
        return ERR_INVALID;
    }
    if (!is_kept && !create_key(path, ip, err_text)) return ERR_IO;

    struct tls_config c = {
        .cert_file = path, .key_file = path, .ca_file = path, .verify_server = true, .require_client_cert = true
    };
    return tls_new(&c, ret, err_text);
}
