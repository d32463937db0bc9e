"""Trims a file at the moment and the offset that a test chooses, in the format of core/launch/output_mark.h."""
import subprocess

HEAD = 65536
LINE = 100  # bytes of each numbered line; the head ends inside one


def numbered(first, end):
    return b"".join(b"%09d%s\n" % (n, b"." * (LINE - 10)) for n in range(first, end))


def mark(resume):
    return (b"\n[aurora: output resumes at byte %019d; what came before was removed to keep this task within its "
            b"limit of disk.]\n" % resume)


def append(path, data):
    with open(path, "ab") as f:
        f.write(data)


def trim(path, resume):
    with open(path, "r+b") as f:
        f.seek(HEAD)
        start = HEAD + f.write(mark(resume))
    subprocess.run(["fallocate", "--punch-hole", f"--offset={start}", f"--length={resume - start}", path], check=True)
