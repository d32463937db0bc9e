# shellcheck shell=sh disable=SC2154 # dump_script.c sets aurora_in_docker
# The preset `postgres`. Needs dump.sh, and for a load also dump_load.sh and dump_adapt_postgres.sh.

aurora_find_lock() {
    find "$@" -maxdepth 4 -name postmaster.pid | head -n 1
}

# Takes the address from the server's own lock file: the default one may lead to another PostgreSQL of the host.
aurora_find_server() {
    aurora_lock=${PGDATA-}/postmaster.pid
    [ -r "$aurora_lock" ] || aurora_lock=$(aurora_with_data aurora_find_lock)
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
    aurora_require_volume "${aurora_lock%/*}"

    # The socket may admit only the server's own account.
    aurora_psql -d template1 -c '' </dev/null 2>/dev/null || PGHOST=${aurora_address:-$PGHOST}
}

# Prints the settings of ALTER SYSTEM as comments, which older loaders skip. Some lists must not be quoted as a whole.
aurora_save_settings() {
    aurora_psql -d template1 -c "select format('-- ALTER SYSTEM SET %s = %s;', name, case when setting <> ''
        and name ~ '_preload_libraries$|^(search_path|temp_tablespaces)$' then setting else quote_literal(setting) end)
        from pg_file_settings where sourcefile like '%/postgresql.auto.conf' order by seqno"
}

aurora_cover() {
    aurora_retry 30 aurora_find_server || exit
    aurora_require_volume "${aurora_lock%/*}"
    aurora_cover_exactly "${aurora_lock%/*}" "${aurora_lock%/*}/pg_wal" "${aurora_lock%/*}"/pg_tblspc/*
}

aurora_save() {
    aurora_connect 30

    # Convert nothing: the names of databases and roles are shared by databases of all encodings.
    export PGCLIENTENCODING=SQL_ASCII
    aurora_save_settings || exit
    pg_dumpall -w --clean --if-exists
}

# Prints statements that close the databases with this condition. Extensions such as pg_cron reconnect by themselves.
aurora_close() {
    printf '%s\n' "select format('alter database %I allow_connections false', datname) from pg_database where $1 \\gexec"
    echo "select pg_terminate_backend(pid) from pg_stat_activity where $1;"
}

# Removes what the job's first start has created, such as POSTGRES_DB. The dump replaces template1 and postgres itself.
aurora_clear() {
    aurora_roles="from pg_roles where oid >= 16384 and rolname <> current_user"
    printf '%s\n' "$(aurora_close "datname not in ('template0', 'template1')")" \
        "select format('alter database %I is_template false', datname), format('drop database %I', datname)" \
        "from pg_database where datname not in ('template0', 'template1') \\gexec" \
        "select format('drop owned by %I cascade', rolname) $aurora_roles \\gexec" \
        "select format('drop role %I', rolname) $aurora_roles \\gexec" \
        "create database postgres;" | aurora_psql -d template1
}

# Passes the dump on, without the statements that must fail for the role $1, which loads it, and for the first role $2.
# So every other error can end the load. $1 keeps its present password. $3: the oid of the database postgres.
aurora_adapt() {
    aurora_last='' aurora_is_clean=''
    while :; do
        case $aurora_line in
        "DROP DATABASE template1;" | "DROP DATABASE IF EXISTS template1;")
            aurora_is_clean=yes && printf '%s\n' "$aurora_line" ;;
        "DROP DATABASE "* | "DROP ROLE "* | "CREATE ROLE $1;" | "CREATE ROLE $2;") ;;
        "ALTER ROLE $1 WITH "*) aurora_last=$aurora_line ;;
        *) printf '%s\n' "$aurora_line" ;;
        esac
        case $aurora_line in '\connect '*) break ;; esac
        IFS= read -r aurora_line || break
    done

    # psql has left the database postgres, which a dump of --clean drops later, if it has one.
    case $aurora_is_clean$aurora_line in 'yes\connect template1') aurora_close "datname = 'postgres'" ;; esac
    cat || echo 'the dump is cut off;'

    [ -z "$PGPASSWORD" ] || case $aurora_last in *" PASSWORD '"*)
        aurora_last="${aurora_last%% PASSWORD \'*}${aurora_last#* PASSWORD \'*\'}" ;;
    esac
    printf '%s\n' '\connect template1' "$aurora_last" \
        "select 'alter database postgres allow_connections true' from pg_database where oid = $3 \\gexec"
}

# Reads the comments of aurora_save_settings, and leaves the next line in aurora_line.
aurora_read_settings() {
    aurora_settings=
    while IFS= read -r aurora_line; do
        case $aurora_line in '-- ALTER SYSTEM SET '*) ;; *) return ;; esac
        aurora_settings="$aurora_settings${aurora_line#-- ALTER SYSTEM SET }
"
    done
}

# Prints the names of the settings that it leaves out: those that this version rejects, and those that name files or
# other servers. The new volume lacks such files, and staging must not write to production's archive.
# shellcheck disable=SC2030 # its aurora_line is its own
aurora_load_settings() {
    printf %s "$aurora_settings" | while IFS= read -r aurora_line; do
        case ${aurora_line%% *} in
        ssl* | *_file | *_directory | *_command | archive_* | recovery_* | primary_* | synchronous_standby_names | \
            listen_addresses | port | unix_socket_*) false ;;
        *.*) printf 'SET %s\nALTER SYSTEM SET %s\n' "$aurora_line" "$aurora_line" | aurora_psql -d template1 ||
            printf 'ALTER SYSTEM SET %s\n' "$aurora_line" | aurora_psql -d template1 ;;
        *) printf 'ALTER SYSTEM SET %s\n' "$aurora_line" | aurora_psql -d template1 ;;
        esac 2>/dev/null || printf ' %s' "${aurora_line%% *}"
    done
}

# Prints each database, and each of its tables.
aurora_list() (
    PGCLIENTENCODING=SQL_ASCII
    export PGCLIENTENCODING
    aurora_names=$(aurora_psql -d template1 -c 'select datname from pg_database where datallowconn order by 1') || exit
    printf '%s\n' "$aurora_names" | while IFS= read -r aurora_name; do
        printf '%s\n' "$aurora_name"

        # A restored setting must not change how the tables are named.
        PGDATABASE=$aurora_name aurora_psql -c 'set search_path = public' \
            -c "select current_database() || '.' || oid::regclass from pg_class
            where relkind in ('r', 'p') and relpersistence <> 't' and oid >= 16384 order by 1" </dev/null || exit
    done
)

aurora_has_database() {
    [ -n "$(echo "select 1 from pg_database where datname = :'name'" | aurora_psql -d template1 -v "name=$1")" ]
}

# The application would find the database that the job's first start has created to be gone.
aurora_require_database() {
    ! aurora_has_database "$1" || return 0
    aurora_names=$(aurora_psql -d template1 -c "select left(string_agg(datname, ', ' order by datname), 70)
        from pg_database where not datistemplate" </dev/null)
    aurora_fail "the job's database is $1, but the dump has only $aurora_names. Set POSTGRES_DB to one of those, or" \
        "rename one: 'aurora volume export --offsite' the dump, put the lines '\\connect template1' and" \
        "'ALTER DATABASE ... RENAME TO $1;' before its last line, and import it"
}

aurora_check() {
    aurora_connect 600
    aurora_check_tables "${aurora_lock%/*}"
}

# Replaces all databases and roles by those of pg_dumpall. Its first line is in aurora_line.
aurora_load_cluster() {
    aurora_own=$(aurora_psql -d template1 -c 'select quote_ident(current_user)' </dev/null) || exit
    aurora_first=$(aurora_psql -d template1 -c 'select 10::regrole' </dev/null) || exit
    aurora_clear || exit
    aurora_oid=$(aurora_psql -d template1 -c "select oid from pg_database where datname = 'postgres'" </dev/null) || exit
    aurora_omitted=$(aurora_adapt "$aurora_own" "$aurora_first" "$aurora_oid" | aurora_run_sql postgres) || exit
    aurora_note_omitted "$aurora_omitted"
    [ -z "$aurora_database" ] || aurora_require_database "$aurora_database"

    aurora_others=$(aurora_psql -d template1 -c "select left(string_agg(rolname, ', ' order by rolname), 90)
        from pg_authid where rolcanlogin and rolpassword is not null and rolname <> current_user" </dev/null 2>/dev/null)
    [ -z "$aurora_others" ] || aurora_note "these accounts have the passwords of the copy: $aurora_others"
}

# shellcheck disable=SC2031 # aurora_read_settings sets aurora_line
aurora_load() {
    aurora_connect 600
    aurora_database=$(aurora_setting POSTGRES_DB POSTGRES_USER)
    aurora_has_database "$aurora_database" || aurora_database=

    # The settings that the dump brings must not hinder its load.
    export PGOPTIONS='-c default_transaction_read_only=off -c statement_timeout=0 -c role=none'
    aurora_read_settings
    case $aurora_line in
    'aurora foreign dump: '*) aurora_load_foreign "${aurora_line##* }" ;;
    *) aurora_load_cluster ;;
    esac
    aurora_note_tables "${aurora_lock%/*}" </dev/null || exit

    # A dump has no statistics, without which the first queries would be slow. Autovacuum makes up for a failure.
    vacuumdb -w --all --analyze-only </dev/null 2>/dev/null || :

    aurora_omitted=$(aurora_load_settings)
    [ -z "$aurora_omitted" ] || aurora_note "these settings are left out:$aurora_omitted"
    aurora_print_notes
}
