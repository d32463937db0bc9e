#include "mesos/agent/output/trim.h"

#include "mesos/agent/output/file_system.h"
#include "mesos/agent/output/paths.h"

#include "core/launch/output_mark.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>
#include <unistd.h>

/* More than a second of output at 20 MB/s. */
#define RESERVE_BYTES (24 * MEGABYTE)

enum {
    MIN_TAIL_BYTES = 65536,
    LINE_SEARCH_BYTES = 16384,
    /* What can remain of a stream, with its partly used blocks. */
    TRIMMED_BYTES = OUTPUT_HEAD_BYTES + MIN_TAIL_BYTES + 3 * LINE_SEARCH_BYTES,
};

struct output_allowance output_allowance(int64_t disk_bytes, int64_t file_bytes)
{
    /* No trimming saves a task whose files alone are too large. Where the agent lets it run, as under Docker, its
     * output has the limit to itself. */
    int64_t room = disk_bytes;
    if (file_bytes < disk_bytes) room -= file_bytes;

    /* The reserve takes what is written until the trimmer has reacted. It leaves most of a small `disk` usable, and
     * some output to a task with many files. */
    int64_t reserve = MAX(RESERVE_BYTES, disk_bytes / 10);
    reserve = MIN(reserve, disk_bytes / 4);
    reserve = MIN(reserve, room / 4 * 3);

    int64_t limit = room - reserve;
    return (struct output_allowance){ .limit_bytes = limit, .keep_bytes = limit - limit / 8, .room_bytes = room };
}

/* ---------------- one stream ---------------- */

static int punch(int fd, int64_t from, int64_t to)
{
    if (fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, from, to - from) != 0) return errno;
    return 0;
}

static int64_t read_mark(int fd)
{
    char mark[OUTPUT_MARK_BYTES];
    if (pread(fd, mark, sizeof(mark), OUTPUT_HEAD_BYTES) != sizeof(mark)) return 0;
    return output_mark_parse((struct str){ mark, sizeof(mark) });
}

static int write_mark(int fd, int64_t resume)
{
    char mark[OUTPUT_MARK_BYTES];
    output_mark_write(mark, resume);
    if (pwrite(fd, mark, sizeof(mark), OUTPUT_HEAD_BYTES) < 0) return errno;
    return 0;
}

/* Nothing is cached between calls, since the task can truncate the file at any time. */
static int trim_file(int fd, int64_t tail_bytes)
{
    int64_t size = lseek(fd, 0, SEEK_END);
    if (size - tail_bytes <= OUTPUT_MARK_END + LINE_SEARCH_BYTES) return 0;

    /* Resume with a whole line, if one begins nearby. */
    int64_t resume = stream_line_start(fd, size - tail_bytes - LINE_SEARCH_BYTES, size - tail_bytes);
    if (resume < 0) resume = size - tail_bytes;

    /* What is gone stays gone. */
    int64_t earlier = read_mark(fd);
    if (earlier > resume && earlier <= size) resume = earlier;

    int err = write_mark(fd, resume);
    if (err) return err;

    /* The file was truncated just before the mark was written, which must not hide the output that follows. */
    if (lseek(fd, 0, SEEK_END) < size) return read_mark(fd) ? write_mark(fd, OUTPUT_MARK_END) : 0;
    err = punch(fd, OUTPUT_MARK_END, resume);
    if (err) return err;

    /* Move what stays for good off the removed output's extents: the head once, and the shortest tail. */
    bool is_shortest = tail_bytes == MIN_TAIL_BYTES;
    if (earlier && !is_shortest) return 0;
    if (!file_system_relocate(fd, 0, OUTPUT_MARK_END)) return 0;
    if (is_shortest) (void)file_system_relocate(fd, resume, size);

    /* The kernel may have written larger pages, and so filled the edges of the hole. */
    return read_mark(fd) == resume ? punch(fd, OUTPUT_MARK_END, resume) : 0;
}

static int trim_stream(const struct stream *s, int64_t keep_bytes)
{
    int fd = stream_open(s, O_RDWR);
    if (fd < 0) return errno;

    int err = trim_file(fd, MAX(keep_bytes - OUTPUT_HEAD_BYTES, MIN_TAIL_BYTES));
    close(fd);
    return err;
}

/* ---------------- a sandbox ---------------- */

/* The large streams share equally what the small ones leave, so a loud stdout never displaces a quiet stderr. */
static int64_t fair_share(const struct streams *s, int64_t keep_bytes)
{
    int64_t share = 0;
    for (;;) {
        int64_t left = keep_bytes, n_large = 0;
        for (uint32_t i = 0; i < s->n; i++) {
            if (s->v[i].bytes > share)
                n_large++;
            else
                left -= s->v[i].bytes;
        }
        if (!n_large || left / n_large <= share) return share;
        share = left / n_large;
    }
}

bool trim_can_gain(const struct streams *s)
{
    for (uint32_t i = 0; i < s->n; i++)
        if (s->v[i].bytes > TRIMMED_BYTES) return true;
    return false;
}

int trim_streams(struct streams *s, int64_t keep_bytes)
{
    (void)streams_measure(s);
    int64_t share = fair_share(s, keep_bytes);
    int failure = 0;
    for (uint32_t i = 0; i < s->n; i++) {
        if (s->v[i].bytes <= MAX(share, TRIMMED_BYTES)) continue;
        int err = trim_stream(&s->v[i], share);
        if (err) failure = err;
    }
    return failure;
}

int trim_probe(const char *directory, int fd)
{
    int outer = open(directory, O_PATH | O_CLOEXEC);
    if (outer < 0) return errno;
    int inner = path_open_beneath(outer, ".", O_PATH), err = errno;
    close(outer);
    if (inner < 0) return err;
    close(inner);

    if (access(path_of_descriptor(fd).text, W_OK) != 0) return errno;
    return punch(fd, OUTPUT_HEAD_BYTES, OUTPUT_MARK_END);
}
