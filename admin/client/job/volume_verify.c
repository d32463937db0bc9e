/* aurora volume verify */
#include "admin/client/job/transfer_watch.h"
#include "admin/client/lib/output.h"
#include "admin/client/verbs.h"
#include "net/archive_sum.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

static const char *path;

static const struct option options[] = {
    ARGUMENT("FILE", parse_text, &path, "the archive; '-' is standard input"),
    OPTIONS_END,
};

/* False after an error in errno. */
static bool read_archive(int fd, struct archive_sum *sum)
{
    static uint8_t bytes[256 << 10];
    for (;;) {
        ssize_t n = read(fd, bytes, sizeof(bytes));
        if (n <= 0) return n == 0;
        archive_sum_add(sum, bytes, (size_t)n);
    }
}

static enum status verify(void)
{
    bool is_stream = strcmp(path, "-") == 0;
    const char *name = is_stream ? "standard input" : path;
    int fd = is_stream ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    struct archive_sum sum = { 0 };
    if (fd < 0 || !read_archive(fd, &sum)) return fail(STATUS_FAILED, "Cannot read %s: %s", name, strerror(errno));
    close(fd);

    enum archive_verdict verdict = archive_sum_verdict(&sum);
    if (verdict == ARCHIVE_SUM_ABSENT && sum.is_dump)
        return fail(STATUS_PARAMETER, "%s has no checksum: it is a dump that may be edited.", name);
    if (verdict == ARCHIVE_SUM_ABSENT)
        return fail(STATUS_PARAMETER, "%s has no checksum: another program wrote it, or an agent of release 0.6.0.",
                    name);
    if (verdict != ARCHIVE_SUM_MATCHES) return fail(STATUS_FAILED, "%s: %s.", name, archive_verdict_problem(verdict));

    struct str json = strf("{\"bytes\":%lld,\"hasFiles\":%s}", (long long)sum.bytes, sum.has_files ? "true" : "false");
    return output_done(json.p, "The archive is whole (%s)%s.", transfer_bytes_text(sum.bytes),
                       sum.has_files ? "" : ", but has no files");
}

const struct verb volume_verify = {
    .name = "verify",
    .summary = "Check the checksum of an exported archive",
    .description = "It needs no cluster. The exit status is 4 for a damaged archive, and 6 for one without a checksum.",
    .options = options,
    .run = verify,
};
