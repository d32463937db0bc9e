#include "admin/api/http/assets.h"

#include "admin/api/rpc/exchange.h"

#include <assert.h>
#include <zlib.h>

/* Scripts, styles and data come from this scheduler only, and nothing in a page runs unless it is in a file. */
#define POLICY                                                                                                         \
    "default-src 'none'; script-src 'self'; worker-src 'self'; style-src 'self'; img-src 'self' data:; "               \
    "font-src 'self'; manifest-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "              \
    "connect-src 'self'"

static const struct asset *find(struct str name)
{
    for (const struct asset *a = assets; a < assets + n_assets; a++)
        if (str_eq(str_c(a->name), name)) return a;
    return NULL;
}

static void decompress(const struct asset *a, struct buf *out)
{
    z_stream z = { .next_in = (Bytef *)(uintptr_t)a->gzip, .avail_in = a->gzip_bytes };
    int rv = inflateInit2(&z, 15 + 16);
    assert(rv == Z_OK);
    z.next_out = buf_reserve(out, a->bytes + 1);
    z.avail_out = a->bytes + 1;
    rv = inflate(&z, Z_FINISH);
    assert(rv == Z_STREAM_END);
    buf_commit(out, z.total_out);
    inflateEnd(&z);
}

/* The file that names all others is asked for each time; the others never change under their names. */
static const char *caching(const struct asset *a)
{
    return strcmp(a->name, "index.html") == 0 ? "no-cache" : "public, max-age=31536000, immutable";
}

bool assets_respond(struct http_request *r, struct str name, const char *others)
{
    const struct asset *a = find(name);
    if (!a) return false;
    bool known = str_eq(http_request_header(r, "If-None-Match"), str_c(a->etag));
    bool gzip = accepts_gzip(http_request_header(r, "Accept-Encoding"));
    struct buf policy = { 0 }, body = { 0 };
    buf_adds(&policy, POLICY);
    buf_adds(&policy, others);
    const struct http_header headers[] = {
        { STR("ETag"), str_c(a->etag) },
        { STR("Cache-Control"), str_c(caching(a)) },
        { STR("Vary"), STR("Accept-Encoding") },
        { STR("Content-Security-Policy"), str_c(buf_cstr(&policy)) },
        { STR("X-Content-Type-Options"), STR("nosniff") },
        { STR("Referrer-Policy"), STR("same-origin") },
        { STR("Content-Encoding"), STR("gzip") },
    };
    uint32_t n_headers = sizeof(headers) / sizeof(headers[0]) - (gzip && !known ? 0 : 1);
    if (!known && gzip) buf_add(&body, a->gzip, a->gzip_bytes);
    if (!known && !gzip) decompress(a, &body);
    http_respond_buf(r, known ? 304 : 200, known ? NULL : a->type, headers, n_headers, &body);
    buf_release(&policy);
    return true;
}
