"""Stand-ins for the official images of MariaDB, nginx, PostgreSQL, Python and Redis, made of Debian's packages.

Each has the VOLUME and STOPSIGNAL of its original. None of those has a USER: a server starts as root, gives its data to
a user of its own, and becomes that user. At its first start, a database runs a temporary server without a TCP port.
"""

import io
import re
import subprocess
import tarfile
from pathlib import Path

from engines import PROGRAM, Engine, root_file_system

USERS = """root:x:0:0::/root:/bin/sh
nginx:x:101:101::/:/bin/false
mysql:x:997:997::/:/bin/false
redis:x:998:998::/:/bin/false
postgres:x:999:999::/var/lib/postgresql:/bin/sh
"""
GROUPS = "root:x:0:\nnginx:x:101:\nmysql:x:997:\nredis:x:998:\npostgres:x:999:\n"
SETPRIV = "/usr/bin/setpriv"
# The owner and mode of each directory that is a VOLUME or holds one.
DATA_DIRECTORIES = {"/var": (0, 0o755), "/var/lib": (0, 0o755), "/var/lib/postgresql": (999, 0o1777),
                    "/var/lib/postgresql/data": (999, 0o1777), "/var/lib/mysql": (997, 0o755), "/data": (998, 0o755)}

POSTGRES_ENTRYPOINT = f"""set -e
case $1 in -*) set -- postgres "$@" ;; esac
[ "$1" = postgres ] || exec "$@"
if [ "$(id -u)" = 0 ]; then
    mkdir -p "$PGDATA" /var/run/postgresql
    chmod 700 "$PGDATA"
    find "$PGDATA" /var/run/postgresql ! -user postgres -exec chown postgres {{}} +
    exec {SETPRIV} --reuid=postgres --regid=postgres --clear-groups /bin/sh "$0" "$@"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
    if [ "$PGDATA" = "/var/lib/postgresql/$PG_MAJOR/docker" ] && {{
        grep ' /var/lib/postgresql/data ' /proc/mounts || find /var/lib/postgresql -maxdepth 3 -name PG_VERSION | grep .
    }}; then
        echo "Error: from version 18 on, mount /var/lib/postgresql, without the files of another version." >&2
        exit 1
    fi
    printf '%s\\n' "${{POSTGRES_PASSWORD:-$(cat "${{POSTGRES_PASSWORD_FILE:?}}")}}" >/tmp/password
    initdb --no-sync --auth-host=scram-sha-256 --pwfile=/tmp/password -U "${{POSTGRES_USER:=postgres}}" \\
        $POSTGRES_INITDB_ARGS
    pg_ctl -o "-c listen_addresses=''" start
    {{
        [ "${{POSTGRES_DB:=$POSTGRES_USER}}" = postgres ] || echo "create database \\"$POSTGRES_DB\\"; \\c $POSTGRES_DB"
        cat /docker-entrypoint-initdb.d/*.sql 2>/dev/null || :
    }} | PGPASSWORD=$(cat /tmp/password) psql -v ON_ERROR_STOP=1 -U "$POSTGRES_USER" postgres
    pg_ctl stop
    rm /tmp/password
    echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
    echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
fi
exec "$@"
"""
MARIADB_ENTRYPOINT = f"""set -e
case $1 in -*) set -- mariadbd "$@" ;; esac
if [ "$(id -u)" = 0 ]; then
    mkdir -p /run/mysqld
    find /var/lib/mysql /run/mysqld ! -user mysql -exec chown mysql {{}} +
    exec {SETPRIV} --reuid=mysql --regid=mysql --clear-groups /bin/sh "$0" "$@"
fi
if [ ! -d /var/lib/mysql/mysql ]; then
    password=${{MARIADB_ROOT_PASSWORD:-$MYSQL_ROOT_PASSWORD}} check=$(cat /proc/sys/kernel/random/uuid)
    if [ -n "$MARIADB_RANDOM_ROOT_PASSWORD" ]; then
        password=$(cat /proc/sys/kernel/random/uuid)
        echo "[Note] [Entrypoint]: GENERATED ROOT PASSWORD: $password"
    fi
    mariadb-install-db --force --skip-test-db --auth-root-authentication-method=normal
    "$@" --skip-networking &
    until mariadb-admin ping; do sleep 0.5; done
    {{
        echo "drop user if exists root@'127.0.0.1', root@'::1', root@'$(hostname)';
            grant all on *.* to root@'%' identified by '${{password:?}}' with grant option;
            grant proxy on ''@'%' to root@'%' with grant option;
            set password = password('$password');
            create user healthcheck@'127.0.0.1' identified by '$check';
            create database $MARIADB_DATABASE; use $MARIADB_DATABASE;
            grant all on $MARIADB_DATABASE.* to '$MARIADB_USER'@'%' identified by '$MARIADB_PASSWORD';"
        cat /docker-entrypoint-initdb.d/*.sql
    }} | mariadb -u root
    printf '%s\\n' [client] host=127.0.0.1 user=healthcheck "password=$check" >/var/lib/mysql/.my-healthcheck.cnf
    kill $!
    wait
fi
exec "$@"
"""
MARIADB_SETTINGS = """[mariadbd]
datadir=/var/lib/mysql
skip-name-resolve
innodb-log-file-size=8M
"""
REDIS_ENTRYPOINT = f"""set -e
case $1 in -*) set -- redis-server "$@" ;; esac
if [ "$1" = redis-server ] && [ "$(id -u)" = 0 ]; then
    find . ! -user redis -exec chown redis {{}} +
    exec {SETPRIV} --reuid=redis --regid=redis --clear-groups /bin/sh "$0" "$@"
fi
umask 077
exec "$@" --protected-mode no
"""
NGINX_ENTRYPOINT = """mkdir -p /var/log/nginx /var/lib/nginx /run
exec "$@"
"""
NGINX_SETTINGS = """user nginx;
error_log stderr;
events {}
http {
    access_log off;
    include /etc/nginx/conf.d/*.conf;
}
"""
PYTHON_PACKAGES = ["asgiref", "django", "gunicorn", "pkg_resources", "psycopg2", "pytz", "sqlparse", "whitenoise"]
# `pip install -r FILE` only checks that the image has each package, in whatever version.
PIP = """#!/bin/sh -e
for file; do :; done
names=$(grep -o '^[A-Za-z0-9_]*' "$file")
cd /usr/lib/python3/dist-packages
ls -d $(echo "$names" | tr A-Z a-z)
"""


def add_image(engine: Engine, name: str, paths: list[Path], files: dict[str, str], settings: list[str],
              package: Path | None = None) -> None:
    """Busybox, the given files of this machine with their libraries, and the entrypoint /etc/entrypoint.

    settings: lines of a Dockerfile.
    package: the directory of an unpacked Debian package, which is added too."""
    paths = [*paths, Path(SETPRIV)]
    binaries = [str(path) for path in paths if path.suffix == ".so" or "bin" in path.parent.name]
    libraries = re.findall(r"(/\S+) \(0x", subprocess.check_output(["ldd", *binaries], text=True))

    commands = subprocess.check_output([PROGRAM, "--list"], text=True).split()
    data = io.BytesIO(root_file_system(commands, {"etc/passwd": USERS, "etc/group": GROUPS, **files}))
    with tarfile.open(fileobj=data, mode="a", dereference=True) as tar:
        wanted = {*paths, *map(Path, libraries)}
        directories = {parent for path in wanted for parent in path.parents[:-1]}
        for path in sorted(wanted | directories):
            tar.add(path, recursive=False)
        for path in package.glob("usr/**/*") if package else ():
            if path.is_file():
                tar.add(path, path.relative_to(str(package)))
        for directory, (user, mode) in DATA_DIRECTORIES.items():
            if any(f"{line}/".startswith(f"VOLUME {directory}/") for line in settings):
                entry = tarfile.TarInfo(directory[1:])
                entry.type, entry.uid, entry.gid, entry.mode = tarfile.DIRTYPE, user, user, mode
                tar.addfile(entry)

    changes = ['ENTRYPOINT ["/bin/sh", "/etc/entrypoint"]', "ENV PATH=/bin:/usr/bin:/usr/sbin", *settings]
    options = [f"--change={line}" for line in changes if not line.startswith("STOPSIGNAL ")]
    engine.run("import", *options, "-", name, data=data.getvalue())

    # Docker 20.10 takes a stop signal only from a container, which is never started.
    for signal in (line.split()[1] for line in changes if line.startswith("STOPSIGNAL ")):
        engine.run("create", "--name=stand-in", f"--stop-signal={signal}", name, "sleep", "0", data=b"")
        engine.run("commit", *options, "stand-in", name, data=b"")
        engine.run("rm", "--force", "--volumes", "--", "stand-in", "stand-in.absent", data=b"")


def add_postgres(engine: Engine, name: str, extension: Path | None = None) -> None:
    """With psql and Perl, as the original has. The tag decides only where the data is, which has changed in 18."""
    home = max(Path("/usr/lib/postgresql").glob("*/bin/postgres")).parents[1]
    programs = ("postgres", "initdb", "psql", "pg_ctl", "pg_isready", "pg_dump", "pg_dumpall", "vacuumdb",
                "pg_basebackup", "pg_restore")
    paths = [home / "bin" / program for program in programs]
    paths += [home / "lib/plpgsql.so", home / "lib/dict_snowball.so", Path("/usr/bin/perl")]
    paths += [home / "lib/utf8_and_iso8859_1.so", Path("/usr/share/zoneinfo/UTC")]
    for directory in (Path("/usr/share/postgresql", home.name), *Path("/usr/lib").glob("*/perl-base")):
        paths += [path for path in directory.rglob("*") if path.is_file() and "man" not in path.parts]

    tag = re.search(r":(?:pg)?(\d+)[^/]*$", name)
    major = int(tag[1]) if tag else 17
    settings = [f"ENV PATH={home}/bin:/bin:/usr/bin", f"ENV PG_MAJOR={major}", "STOPSIGNAL SIGINT", 'CMD ["postgres"]']
    if major >= 18:
        settings += [f"ENV PGDATA=/var/lib/postgresql/{major}/docker", "VOLUME /var/lib/postgresql"]
    else:
        settings += ["ENV PGDATA=/var/lib/postgresql/data", "VOLUME /var/lib/postgresql/data"]
    add_image(engine, name, paths, {"etc/entrypoint": POSTGRES_ENTRYPOINT}, settings, extension)


def add_mariadb(engine: Engine, name: str) -> None:
    """Without the programs named after MySQL, like the original from version 11 on."""
    programs = ("mariadb", "mariadb-admin", "mariadb-dump", "my_print_defaults", "resolveip")
    paths = [Path("/usr/sbin/mariadbd"), *(Path("/usr/bin", program) for program in programs)]
    for directory in Path("/usr/share/mysql"), Path("/usr/share/mariadb"):
        paths += [*directory.glob("*.sql"), *directory.glob("english/*")]

    files = {"etc/entrypoint": MARIADB_ENTRYPOINT, "etc/my.cnf": MARIADB_SETTINGS,
             "bin/mariadb-install-db": '#!/bin/sh\nexec sh /etc/install-db --basedir=/usr "$@"',
             "etc/install-db": Path("/usr/bin/mariadb-install-db").read_text(encoding="utf-8")}
    add_image(engine, name, paths, files, ["VOLUME /var/lib/mysql", 'CMD ["mariadbd"]'])


def add_python(engine: Engine, name: str) -> None:
    """With Django and gunicorn installed, and without what they do not need."""
    python = Path("/usr/bin/python3")
    paths = [python, Path("/usr/sbin/useradd")]
    paths += [Path("/usr/share/zoneinfo", file) for file in ("UTC", "tzdata.zi", "zone1970.tab")]
    unused = re.compile(r"/(bin|config-3.*|test|lib2to3|pydoc_data|contrib/(?!staticfiles|__).*|locale/(?!en/|__).*)/")
    packages = [Path("/usr/lib/python3/dist-packages", package) for package in PYTHON_PACKAGES]
    for directory in Path("/usr/lib", python.resolve().name), *packages:
        paths += [path for path in directory.rglob("*") if path.is_file() and not unused.search(str(path))]

    files = {"etc/entrypoint": 'exec "$@"', "bin/pip": PIP, "bin/python": '#!/bin/sh\nexec python3 "$@"',
             "bin/gunicorn": '#!/bin/sh\nexec python3 -m gunicorn "$@"'}
    add_image(engine, name, paths, files, ["ENV LANG=C.UTF-8", 'CMD ["python3"]'])


def add_redis(engine: Engine, name: str) -> None:
    settings = ["VOLUME /data", "WORKDIR /data", 'CMD ["redis-server"]']
    paths = [Path("/usr/bin/redis-server"), Path("/usr/bin/redis-cli")]
    add_image(engine, name, paths, {"etc/entrypoint": REDIS_ENTRYPOINT}, settings)


def add_nginx(engine: Engine, name: str) -> None:
    files = {"etc/entrypoint": NGINX_ENTRYPOINT, "etc/nginx/nginx.conf": NGINX_SETTINGS}
    files["etc/nginx/conf.d/default.conf"] = "server { listen 80; return 404; }\n"
    settings = ["STOPSIGNAL SIGQUIT", 'CMD ["nginx", "-g", "daemon off;"]']
    add_image(engine, name, [Path("/usr/sbin/nginx")], files, settings)
