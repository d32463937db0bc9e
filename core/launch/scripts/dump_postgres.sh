# shellcheck shell=sh disable=SC2154 # dump_script.c sets aurora_in_docker
# The preset `postgres`. Needs dump.sh.

# Takes the address from the server's own lock file: the default one may lead to another PostgreSQL of the host.
aurora_find_server() {
    aurora_lock=${PGDATA-}/postmaster.pid
    [ -r "$aurora_lock" ] || aurora_lock=$(find "$MESOS_SANDBOX/data/" -maxdepth 4 -name postmaster.pid | head -n 1)
    [ -r "$aurora_lock" ] || { echo "PostgreSQL is not running on the volume" >&2 && return 1; }
    { read -r aurora_pid && read -r _ && read -r _ && read -r PGPORT && read -r PGHOST &&
        read -r aurora_address; } <"$aurora_lock" || return

    case $aurora_address in '*' | 0.0.0.0) aurora_address=127.0.0.1 ;; esac
    case $PGHOST in
    '') PGHOST=$aurora_address ;;
    [!/@]*) PGHOST=/proc/$aurora_pid/cwd/$PGHOST ;; # the volume's own path is too long for a socket
    esac
    export PGHOST PGPORT

    # A host may have several versions, and pg_dumpall must not be older than its server.
    if aurora_program=$(readlink "/proc/$aurora_pid/exe" 2>/dev/null); then PATH=${aurora_program%/*}:$PATH; fi
    pg_isready -q -d template1 || PGHOST=${aurora_address:-$PGHOST}
    pg_isready -q -d template1 || { echo "PostgreSQL accepts no connections" >&2 && return 1; }
}

aurora_psql() {
    psql -X -w -q -A -t -v ON_ERROR_STOP=1 -v VERBOSITY=terse "$@"
}

# $1: how many seconds the server may take to start.
aurora_connect() {
    PGUSER=$(aurora_setting POSTGRES_USER PGUSER) PGPASSWORD=$(aurora_setting POSTGRES_PASSWORD PGPASSWORD)
    [ -z "$aurora_in_docker" ] || PGUSER=${PGUSER:-postgres}
    export PGUSER PGPASSWORD
    unset PGDATABASE PGHOSTADDR PGSERVICE
    aurora_retry "$1" aurora_find_server || exit

    # The socket may admit only the server's own account.
    aurora_psql -d template1 -c '' </dev/null 2>/dev/null || PGHOST=${aurora_address:-$PGHOST}
}

aurora_save() {
    aurora_connect 30
    pg_dumpall -w --clean --if-exists
}

# Removes what the job's first start has created, such as POSTGRES_DB. The dump replaces template1 and postgres itself.
aurora_clear() {
    aurora_roles="from pg_roles where oid >= 16384 and rolname <> current_user"
    printf '%s\n' "select format('alter database %I is_template false', datname), format('drop database %I', datname)" \
        "from pg_database where datname not in ('template0', 'template1') \\gexec" \
        "select format('drop owned by %I cascade', rolname) $aurora_roles \\gexec" \
        "select format('drop role %I', rolname) $aurora_roles \\gexec" \
        "create database postgres;" | aurora_psql -d template1
}

# Passes the dump on, without the statements that must fail for the role $1, which loads it, and for the first role $2.
# So every other error can end the load. The password of $1 changes last, since psql logs in again for each database.
aurora_adapt() {
    aurora_last=
    while IFS= read -r aurora_line; do
        case $aurora_line in
        "DROP ROLE IF EXISTS "* | "CREATE ROLE $1;" | "CREATE ROLE $2;") ;;
        "ALTER ROLE $1 WITH "*) aurora_last=$aurora_line ;;
        *) printf '%s\n' "$aurora_line" ;;
        esac
        case $aurora_line in '\connect '*) break ;; esac
    done
    cat || echo 'the dump is cut off;'
    printf '%s\n' 'SET default_transaction_read_only = off;' "$aurora_last"
}

aurora_load() {
    aurora_connect 600
    aurora_own=$(aurora_psql -d template1 -c 'select quote_ident(current_user)' </dev/null) || exit
    aurora_first=$(aurora_psql -d template1 -c 'select 10::regrole' </dev/null) || exit
    aurora_clear || exit
    export PGOPTIONS='-c default_transaction_read_only=off'
    aurora_adapt "$aurora_own" "$aurora_first" | aurora_psql -d postgres || exit

    # A dump has no statistics, without which the first queries would be slow. Autovacuum makes up for a failure.
    vacuumdb -w --all --analyze-only </dev/null 2>/dev/null || :
}
