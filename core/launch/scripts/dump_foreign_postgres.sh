# shellcheck shell=sh disable=SC2154,SC2034 # it shares its variables with dump_postgres.sh
# Loads what pg_dump or pg_dumpall has written elsewhere. Needs dump_postgres.sh and dump_load.sh.
#
# No statement about an owner or a grant is removed, because only a parser could tell it from a row or a function's body.
# Instead, each role that the dump may name exists during the load.

# Prints the dump as SQL. $@: options of pg_restore.
aurora_print_dump() {
    if [ "$aurora_format" = pg_restore ]; then
        pg_restore --no-tablespaces "$@" -f - "$aurora_spool"
    else
        cat "$aurora_spool"
    fi
}

aurora_dump_begins_with() {
    [ "$aurora_format" = sql ] && head -n 5 "$aurora_spool" | grep -qx -e "$1"
}

# Blanks what a newer pg_dump writes, and an older server or psql rejects. $@: further options of sed.
aurora_drop_novelties() {
    sed "$@" -e '/^COPY .* FROM stdin;$/,/^\\\.$/b' -e 's/^\\\(un\)\{0,1\}restrict [A-Za-z0-9]*$//' \
        -e '/^SET idle_in_transaction_session_timeout = 0;$/{n;s/^SET transaction_timeout = 0;$//;}'
}

# Writes the lines that concern roles, databases and the schema public to aurora_outline.
aurora_outline_dump() {
    aurora_outline=$aurora_spool-outline
    { aurora_print_dump --schema-only || echo "$aurora_unreadable"; } | sed -n -e '/^COPY .* FROM stdin;$/,/^\\\.$/d' \
        -e '/^ALTER .* OWNER TO /p;/^GRANT /p;/^REVOKE /p;/^ALTER DEFAULT PRIVILEGES /p;/^SET SESSION AUTHORIZATION /p' \
        -e '/^CREATE POLICY /p;/^CREATE USER MAPPING /p;/^CREATE SCHEMA /p;/^\\connect /p' -e "/$aurora_unreadable/p" \
        >"$aurora_outline" || exit
    ! grep -q "$aurora_unreadable" "$aurora_outline" || aurora_fail "pg_restore cannot read the dump. If a newer" \
        "pg_dump has written it, import a plain dump instead"
}

# Creates each word that may name a role, and prints those that are new. Extensions need a superuser as their owner.
aurora_create_roles() {
    {
        printf '%s\n' 'create temporary table outline (line text);' 'copy outline from stdin;'
        tr '\t\r' '  ' <"$aurora_outline" | sed 's/\\/&&/g'
        cat <<'END'
\.
create temporary table missing as select distinct (parse_ident(coalesce(m[1], quote_ident(m[2]))))[1]::name as role
    from outline, regexp_matches(line,
        $$(?: TO| FROM| ROLE| BY| FOR| AUTHORIZATION|,) (?:("(?:[^"]|"")+"|[a-z_][a-z0-9_]*)|'([^']+)')$$, 'g') m;
delete from missing where role in (select rolname from pg_roles) or role in ('public', 'none') or role ~ '^pg_';
select format('create role %I superuser', role) from missing \gexec
select coalesce(array_agg(oid), '{}') from pg_roles where rolname in (table missing);
END
    } | aurora_psql -d template1
}

# Gives what the roles $1 own to the database's owner. Drops them, and prints those that a grant or a policy still needs.
aurora_retire_roles() {
    PGDATABASE=$aurora_database aurora_psql -v "roles=$1" <<'END'
select format('reassign owned by %I to %s', rolname, datdba::regrole), format('alter role %I nosuperuser', rolname)
    from pg_roles r, pg_database where r.oid = any (:'roles') and datname = current_database() \gexec
select format('drop role %I', rolname) from pg_roles
    where oid = any (:'roles') and oid not in (select refobjid from pg_shdepend) \gexec
select left(string_agg(rolname, ', ' order by rolname), 90) from pg_roles where oid = any (:'roles');
END
}

# Without POSTGRES_DB, the application may use a database that it, or a script of the first start, has created.
aurora_choose_database() {
    aurora_database=${aurora_database:-postgres}
    [ -z "$(aurora_setting POSTGRES_DB)" ] || return 0

    aurora_other=$(echo "select min(datname::text) from pg_database where not datistemplate
        and datname not in ('postgres', :'name')" | aurora_psql -d template1 -v "name=$aurora_database") || exit
    if [ "$aurora_format" = pg_restore ]; then
        aurora_source=$(pg_restore --list "$aurora_spool" | sed -n 's/^; *dbname: //p')
        [ "$aurora_source" = "$aurora_database" ] || aurora_other=$aurora_source
    fi
    [ -z "$aurora_other" ] || aurora_fail "the dump could belong into the database $aurora_database or $aurora_other." \
        "Set the job's POSTGRES_DB to the one that the application uses"
}

# Replaces the job's database, in which its first start may have created tables, by an empty one with the same rights.
aurora_empty_database() {
    aurora_psql -d template1 -v "name=$aurora_database" >/dev/null <<END
$(aurora_close "datname = :'name'")
select format('drop database %I', datname),
    format('create database %I owner %s template template0 encoding %L lc_collate %L lc_ctype %L', datname,
        datdba::regrole, pg_encoding_to_char(encoding), datcollate, datctype),
    (select string_agg(format('grant %s on database %I to %s', privilege_type, datname, grantee::regrole), ';')
        from aclexplode(datacl) where grantee <> 0)
    from pg_database where datname = :'name' \\gexec
END
}

# Runs the dump in the database $1. With --clean, pg_dump begins by dropping objects, which do not exist here.
aurora_run_dump() {
    aurora_cleaning=
    ! aurora_dump_begins_with '-- PostgreSQL database dump' ||
        aurora_cleaning='1,/^-- .*Name: /{s/^DROP .*//;s/^ALTER .*//;s/^SELECT pg_catalog.lo_unlink(.*//;}'

    # psql would take the end of its input for the end of a table.
    { aurora_print_dump || rm -f "$aurora_spool"; } | { aurora_drop_novelties -e "$aurora_cleaning" || rm -f "$aurora_spool"; } |
        PGDATABASE=$1 aurora_psql >/dev/null || exit
    [ -e "$aurora_spool" ] || aurora_fail "the dump is truncated or damaged"
}

# For pg_dump --create: the database that the dump creates takes the name of the job's.
aurora_run_creating_dump() {
    aurora_psql -d template1 -v "name=$aurora_database" >/dev/null <<'END' || exit
select format('drop database %I', :'name') \gexec
END
    aurora_before=$(aurora_psql -d template1 -c 'select array_agg(oid) from pg_database') || exit
    aurora_run_dump template1
    aurora_psql -d template1 -v "name=$aurora_database" -v "before=$aurora_before" <<'END' || exit
select format('alter database %I rename to %I', datname, :'name') from pg_database
    where oid <> all (:'before') and datname <> :'name' \gexec
END
}

aurora_load_database() {
    aurora_unreadable='aurora: the dump is unreadable'
    aurora_outline_dump
    aurora_choose_database
    aurora_roles=$(PGCLIENTENCODING=SQL_ASCII aurora_create_roles) || exit
    aurora_empty_database || exit
    if grep -q '^\\connect ' "$aurora_outline"; then
        aurora_run_creating_dump
    else
        ! grep -qx 'CREATE SCHEMA public;' "$aurora_outline" ||
            PGDATABASE=$aurora_database aurora_psql -c 'drop schema public' || exit
        aurora_run_dump "$aurora_database"
    fi
    rm "$aurora_outline"

    aurora_kept=$(aurora_retire_roles "$aurora_roles") || exit
    aurora_tables=$(PGDATABASE=$aurora_database aurora_psql -c 'select count(*) from pg_stat_user_tables') || exit
    [ "$aurora_tables" != 0 ] || aurora_fail "the dump has no table"

    aurora_notes=
    [ -n "$(aurora_setting POSTGRES_DB)" ] ||
        aurora_notes="the job has no POSTGRES_DB, so the dump is in the database $aurora_database"
    [ -z "$aurora_kept" ] ||
        aurora_notes="${aurora_notes:+$aurora_notes; }these roles keep their grants, but cannot log in: $aurora_kept"
}

# $1: sql or pg_restore. Sets aurora_notes.
aurora_load_foreign() {
    aurora_format=$1
    aurora_spool_dump "${aurora_lock%/*}"
    if aurora_dump_begins_with '-- PostgreSQL database cluster dump'; then
        aurora_drop_novelties <"$aurora_spool" >"$aurora_spool-sql" && mv "$aurora_spool-sql" "$aurora_spool" || exit
        aurora_line=
        aurora_load_cluster <"$aurora_spool"
    else
        aurora_load_database
    fi
    rm "$aurora_spool"
}
