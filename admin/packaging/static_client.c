/* What `make client` adds to the client, so that it needs no library and no file of the system that runs it. */
#include <nss.h>
#include <openssl/pem.h>
#include <string.h>
#include <unistd.h>

/* The CAs of the build machine, as PEM. downloads.mk generates the definition. */
extern const char built_in_cas[];

/* Use only the sources that are part of the C library. Others in nsswitch.conf are shared libraries for the system's
 * own C library, and can crash this one. */
__attribute__((constructor)) static void choose_name_services(void)
{
    (void)__nss_configure_lookup("hosts", "files dns");
    (void)__nss_configure_lookup("passwd", "files");
    (void)__nss_configure_lookup("services", "files");
}

static int load_built_in_cas(X509_STORE *store)
{
    BIO *text = BIO_new_mem_buf(built_in_cas, -1);
    STACK_OF(X509_INFO) *all = text ? PEM_X509_INFO_read_bio(text, NULL, NULL, NULL) : NULL;
    int n_loaded = 0;
    for (int i = 0; i < sk_X509_INFO_num(all); i++)
        n_loaded += X509_STORE_add_cert(store, sk_X509_INFO_value(all, i)->x509);
    sk_X509_INFO_pop_free(all, X509_INFO_free);
    BIO_free(text);
    return n_loaded > 0;
}

/* The linker sends libcurl's calls of X509_STORE_load_file() to load_cas(). */
int load_ca_file(X509_STORE *store, const char *path) __asm__("__real_X509_STORE_load_file");
int load_cas(X509_STORE *store, const char *path) __asm__("__wrap_X509_STORE_load_file");

/* Replaces libcurl's default path with that of this system. The built-in CAs count only if the system has none. */
int load_cas(X509_STORE *store, const char *path)
{
    static const char *const bundles[] = {
        "/etc/ssl/certs/ca-certificates.crt",                /* the default: Debian, Ubuntu, Alpine, Arch */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, RHEL */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        "/etc/ssl/cert.pem",
    };
    if (strcmp(path, bundles[0]) != 0) return load_ca_file(store, path);

    for (size_t i = 0; i < sizeof(bundles) / sizeof(*bundles); i++)
        if (access(bundles[i], F_OK) == 0) return load_ca_file(store, bundles[i]);
    return load_built_in_cas(store);
}
