"""The application of the walk: its images and its job file.

| job     | is                                                                           |
| db      | PostgreSQL, with dumps that take a while                                     |
| migrate | a batch job                                                                  |
| web     | a site without data, which is private if its route has a password            |
| worker  | one instance, which completes its present item when it is told to stop       |
| static  | a site whose image has no shell                                              |
| wiki    | a site with two mounts and an image of its own, which is not rolled back     |

Each build has a number, its *code*, in /edition, and may be broken for one of the jobs.
"""
import io
import tarfile
from dataclasses import dataclass
from pathlib import Path

from engines import PROGRAM
from official_images import add_image
from one_server import OUTSIDE
from outside import QUEUE_PORT, REGISTRY_PORT

REGISTRY = f"localhost:{REGISTRY_PORT}"
DATABASE_IMAGE, IMAGE_WITH_USER = "localhost/postgres:17", "localhost/postgres:17-user"
# With these, jobs reserve about 85% of the server's memory, and production's database does not fit twice.
SERVER_MB, DATABASE_MB = 4000, {"prod": 2500, "staging": 256}
# The image and the mount of each database. The guide gives the second mount for version 18.
DATABASES = [(DATABASE_IMAGE, "/var/lib/postgresql/data"), (IMAGE_WITH_USER, "/var/lib/postgresql")]
# The wiki has files in /pages and /uploads, and none in /cache.
MOUNTS = {"usual": {"pages": "/pages", "uploads": "/uploads"},
          "renamed": {"content": "/pages", "files": "/uploads"},
          "exchanged": {"pages": "/uploads", "uploads": "/pages"},
          "additional": {"pages": "/pages", "uploads": "/uploads", "cache": "/cache"},
          "too few": {"pages": "/pages"}}
# With each of these, the routes of `web` cover all that its visitors ask for.
PATHS = [("/",), ("/cgi-bin",), ("/", "/cgi-bin/page")]

SLOW_DUMP = """#!/bin/sh
set -o pipefail
"$0.real" "$@" | perl -e '$| = 1; while (read STDIN, $part, 65536) { print $part; sleep 1 }'
"""
DATABASE_DOCKERFILE = """FROM localhost/postgres:plain
COPY dump /
RUN cd ${PATH%%:*} && mv pg_dumpall pg_dumpall.real && cp /dump pg_dumpall && chmod +x pg_dumpall
"""
USER_DOCKERFILE = f"""FROM {DATABASE_IMAGE}
RUN mkdir -p /var/run/postgresql && chown postgres /var/run/postgresql
USER postgres
"""
# The function cannot find its table while a dump is loaded, since the search path is empty then.
ADD_TRAP = """create table if not exists kinds as select 1 as n;
    create or replace function is_kind(int) returns bool language sql as 'select exists (select from kinds)';
    create table if not exists trap (n int check (is_kind(n))); insert into trap values (1)"""
REMOVE_TRAP = "drop table if exists trap"

PAGE = "#!/bin/sh\nprintf 'Content-Type: text/plain\\n\\n'\n"
START = '#!/bin/sh -e\n. /edition\nsleep 2\n[ "$BROKEN" != "${0##*/}" ]\n'
PROGRAMS = {
    "www/cgi-bin/page": PAGE + '. /edition; echo "$AUDIENCE $CODE $WORD"',
    "www/cgi-bin/sql": PAGE + 'psql -v ON_ERROR_STOP=1 -qAtc "$(httpd -d "$QUERY_STRING")" 2>&1 && echo done',
    "www/cgi-bin/call": PAGE + 'nc -w 5 "$QUERY_STRING" 5432 -e true && echo connected',
    "bin/migrate": START + """wget -qO- $QUEUE/migrate
psql -v ON_ERROR_STOP=1 -1 -c "create table if not exists orders (n int)" \\
    -c "create table if not exists ballast as select md5(n::text) from generate_series(1, 20000) n" \\
    -c "create table if not exists migrations (code int)" -c "insert into migrations values ($CODE)" \\
    -c "lock table orders" -c "select pg_sleep(1)"
""",
    "bin/web": START + "exec httpd -f -p 8000 -h /www",
    "bin/worker": START + """set +e
work() {
    trap '' TERM
    attempt=$(wget -qO- $QUEUE/next) || exec sleep 1
    for step in 1 2 3 4 5 6; do wget -qO- $QUEUE/step || return; done
    wget -qO- $QUEUE/done/$attempt
}
trap 'is_stopping=yes' TERM
until [ "$is_stopping" ]; do (work); done
""",
    "bin/wiki": START + """mkdir -p /uploads
for file in /pages/id /uploads/id; do [ -s $file ] || cat /proc/sys/kernel/random/uuid >$file; done
cat /pages/id /uploads/id | xargs >/www/index.html
exec httpd -f -p 8000 -h /www
""",
}
APP_SETTINGS = {"Env": ["PATH=/bin"], "User": "101"}
WIKI_SETTINGS = {"Env": ["PATH=/bin"], "Volumes": {"/pages": {}}}
STATIC_SETTINGS = {"Cmd": ["/httpd", "-f", "-p", "8000", "-h", "/www"], "User": "65532"}


def layer(files: dict[str, bytes]) -> bytes:
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as tar:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            tar.addfile(entry, io.BytesIO(content))
    return data.getvalue()


class Archive:
    """An Engine of official_images.py that keeps the files of the image."""

    def run(self, *_: str, data: bytes) -> None:
        self.data = data


def system_layer() -> bytes:
    """Busybox and psql."""
    psql = max(Path("/usr/lib/postgresql").glob("*/bin/psql"))
    archive = Archive()
    add_image(archive, "", [psql], {"bin/psql": f'#!/bin/sh\nexec {psql} "$@"'}, [])
    return archive.data


def build_layer(code: int, broken_job: str) -> bytes:
    files = PROGRAMS | {"edition": f"CODE={code} BROKEN={broken_job}\n"}
    return layer({name: text.encode() for name, text in files.items()})


def layer_without_shell() -> bytes:
    """busybox is the program after which it is named."""
    return layer({"httpd": Path(PROGRAM).read_bytes(), "www/index.html": b"static",
                  "edition": b"CODE=0 "})


@dataclass
class Shop:
    environment: str
    database_image: str
    data_mount: str
    mark: str  # tells this walk's processes from those of another one on the same machine

    def key(self, name: str) -> str:
        return f"shop/{self.environment}/{name}"

    def host(self, job: str) -> str:
        return f"{job}.{self.environment}.example.com"

    def repository(self, image: str) -> str:
        """image: app, wiki or static."""
        return f"{self.environment}-{image}"

    @property
    def database(self) -> str:
        return f"shop_{self.environment}"

    def job(self, name: str, image: str, **variables: str) -> dict[str, object]:
        return {"job": self.key(name), "docker": {"image": image}, "cpus": 0.1, "ram": "32 MB", "disk": "32 MB",
                "env": {"WALK": f"{self.mark}/{self.environment}/{name}", **variables}, "update": {"watch": "5s"}}

    def site(self, job: str, paths: tuple[str, ...] = ("/",), **route: object) -> dict[str, object]:
        return {"ports": {"http": {"container": 8000}},
                "routes": [{"host": self.host(job), "path": path, "certificate": "none", **route} for path in paths],
                "health": {"path": "/", "every": "2s", "timeout": "30s", "grace": "2m"}}

    def db(self) -> dict[str, object]:
        return self.job("db", self.database_image, POSTGRES_DB=self.database) | {
            "ram": f"{DATABASE_MB[self.environment]} MB", "ports": {"sql": {"container": 5432}},
            "secrets": {"POSTGRES_PASSWORD": "db"}, "stop_signal": "SIGINT", "stop": "60s",
            "data": {"size": "200 MB", "mount": self.data_mount, "backup": {"cron": "0 3 29 2 *", "dump": "postgres"}},
            "health": {"command": "pg_isready -q -t 0 -U postgres -h 127.0.0.1", "every": "5s", "timeout": "1m",
                       "grace": "5m", "failures": "unlimited"}}

    def file(self, tag: int, is_private: bool, paths: tuple[str, ...], mounts: str, note: str) -> dict[str, object]:
        """note: a variable of `web`, with which a file changes that job alone."""
        app, wiki = (f"{REGISTRY}/{self.repository(image)}:{tag}" for image in ("app", "wiki"))
        queue = f"http://{OUTSIDE}:{QUEUE_PORT}/{self.environment}"
        client = {"PGHOST": "db", "PGUSER": "postgres", "PGDATABASE": self.database, "PGCONNECT_TIMEOUT": "60"}
        password = {"secret": "site"} | ({} if is_private else {"except": [self.environment]})
        if not is_private:
            # Only a route of its own opens a path that an earlier file has guarded.
            paths = tuple(sorted({*paths, *(path for choice in PATHS for path in choice if path != "/")}))
        return {"application": self.key("store"), "jobs": [
            self.db(),
            self.job("migrate", app, QUEUE=queue, **client) | {
                "command": "migrate", "service": False, "time_limit": "10m", "secrets": {"PGPASSWORD": "db"}},
            self.job("web", app, AUDIENCE="private" if is_private else "public", NOTE=note, **client)
            | self.site("web", paths, password=password)
            | {"command": "exec web", "ram": "64 MB", "secrets": {"PGPASSWORD": "db", "WORD": "word"}},
            self.job("worker", app, QUEUE=queue) | {"command": "exec worker", "stop": "60s"},
            self.job("static", f"{REGISTRY}/{self.repository('static')}:1") | self.site("static"),
            self.job("wiki", wiki) | self.site("wiki") | {
                "command": "exec wiki", "data": {"size": "16 MB", "mounts": MOUNTS[mounts]},
                "update": {"watch": "5s", "rollback": False}}]}
