#include "admin/client/jobfile/aurora/registry.h"

#include "core/json/tree.h"

#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>

#define DOCKER_HUB "https://registry-1.docker.io"
#define TEMPLATE_START "{{docker.image["

enum { TIMEOUT_SECS = 30, LIMIT_TOKEN_BYTES = 1 << 20 };

static size_t collect_body(char *data, size_t size, size_t n, void *arg)
{
    struct buf *body = arg;
    buf_add(body, data, size * n);
    return body->len > LIMIT_TOKEN_BYTES ? 0 : size * n;
}

/* GET, or HEAD if body is NULL. Returns NULL or the cause of the failure. */
static const char *request(CURL *h, const char *url, struct buf *body)
{
    curl_easy_setopt(h, CURLOPT_URL, url);
    curl_easy_setopt(h, body ? CURLOPT_HTTPGET : CURLOPT_NOBODY, 1L);
    curl_easy_setopt(h, CURLOPT_WRITEDATA, body);
    CURLcode code = curl_easy_perform(h);
    if (code != CURLE_OK) return curl_easy_strerror(code);

    long status = 0;
    curl_easy_getinfo(h, CURLINFO_RESPONSE_CODE, &status);
    return status == 200 ? NULL : textf("HTTP status %ld", status);
}

static const char *response_header(CURL *h, const char *name)
{
    struct curl_header *header;
    if (curl_easy_header(h, name, 0, CURLH_HEADER, -1, &header) != CURLHE_OK) return "";
    return arena_str(&client.arena, str_c(header->value)).p;
}

/* Responds to `Bearer realm="URL",service="..",scope=".."`: fetches a token for the following requests. */
static const char *authorize(CURL *h, const char *challenge)
{
    static const char *const parameters[] = { "realm", "service", "scope" };
    const char *url = "";
    for (size_t i = 0; i < sizeof(parameters) / sizeof(*parameters); i++) {
        struct str start = strf("%s=\"", parameters[i]);
        const char *value = strstr(challenge, start.p);
        if (!value) continue;
        if (i) url = textf("%s%c%s=", url, strchr(url, '?') ? '&' : '?', parameters[i]);
        for (value += start.n; *value && *value != '"'; value++)
            url = textf(*value == ' ' ? "%s%%%02X" : "%s%c", url, *value);
    }

    struct buf body = { 0 };
    const char *error = request(h, url, &body);
    const struct node *token = node_member(node_read(buf_take(&body, &client.arena), &client.arena), "token");
    curl_easy_setopt(h, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    curl_easy_setopt(h, CURLOPT_XOAUTH2_BEARER, token ? token->string.p : NULL);
    return error;
}

/* The URL without its scheme and its credentials. */
static const char *from_host(const char *url)
{
    const char *at_sign = strrchr(url, '@');
    if (at_sign) return at_sign + 1;
    const char *scheme = strstr(url, "://");
    return scheme ? scheme + 3 : url;
}

/* "host/name@sha256:..", or NULL after an error message. */
static const char *resolve_image(const char *registry, const char *name, const char *tag)
{
    CURL *h = curl_easy_init();
    if (!h) abort();
    struct curl_slist *accept =
        curl_slist_append(NULL, "Accept: application/vnd.docker.distribution.manifest.v2+json, "
                                "application/vnd.oci.image.manifest.v1+json, application/vnd.oci.image.index.v1+json");
    curl_easy_setopt(h, CURLOPT_HTTPHEADER, accept);
    curl_easy_setopt(h, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(h, CURLOPT_TIMEOUT, (long)TIMEOUT_SECS);
    curl_easy_setopt(h, CURLOPT_WRITEFUNCTION, collect_body);

    const char *url = textf("%s/v2/%s/manifests/%s", registry, name, tag);
    const char *error = request(h, url, NULL), *challenge = response_header(h, "WWW-Authenticate");
    if (error && strncasecmp(challenge, "Bearer ", 7) == 0 && strlen(challenge) < 2048) {
        error = authorize(h, challenge);
        if (!error) error = request(h, url, NULL);
    }
    const char *digest = response_header(h, "Docker-Content-Digest");
    curl_easy_cleanup(h);
    curl_slist_free_all(accept);

    const char *host = from_host(registry);
    if (!error && (!*digest || digest[strspn(digest, "sh:0123456789abcdef")])) error = "the response has no digest";
    if (error) {
        fail(STATUS_CONFIG, "Cannot resolve the image %s:%s at %s: %s", name, tag, host, error);
        return NULL;
    }
    if (strcmp(registry, DOCKER_HUB) == 0) return textf("%s@%s", name, digest);
    return textf("%.*s/%s@%s", (int)strcspn(host, "/"), host, name, digest);
}

enum status registry_resolve_images(const struct cluster *c, struct api_task_config *task)
{
    struct buf json = { 0 };
    json_write(&json, &api_task_config_desc, task, JSON_PLAIN);
    const char *original = buf_take(&json, &client.arena).p, *text = original;

    /* A template can be in any string of the task. Neither it nor its value needs escapes in JSON. */
    for (const char *at; (at = strstr(text, TEMPLATE_START));) {
        char name[256], tag[129];
        int length = 0;
        if (sscanf(at, TEMPLATE_START "%255[^]{]][%128[^]{]]}}%n", name, tag, &length) != 2 || !length)
            return fail(STATUS_CONFIG, "An image must look like {{docker.image[NAME][TAG]}} (got %.60s)", at);
        const char *image = resolve_image(c->docker_registry ? c->docker_registry : DOCKER_HUB, name, tag);
        if (!image) return STATUS_CONFIG;

        for (const char *template = textf("%.*s", length, at); at; at = strstr(text, template))
            text = textf("%.*s%s%s", (int)(at - text), text, image, at + length);
    }
    if (text == original) return STATUS_OK;

    *task = (struct api_task_config){ 0 };
    if (json_read(text, strlen(text), &api_task_config_desc, task, &client.arena, 0, NULL) >= 0) return STATUS_OK;
    return fail(STATUS_CONFIG, "\"docker_registry\" of the cluster %s is not a URL", c->name);
}
