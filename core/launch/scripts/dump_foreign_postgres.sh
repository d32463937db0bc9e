# shellcheck shell=sh disable=SC2154,SC2034 # it shares its variables with dump_postgres.sh
# Loads what pg_dump or pg_dumpall has written elsewhere. Needs dump_postgres.sh, and what that needs for a load.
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

# Writes the lines that concern roles, databases and the schema public to aurora_outline.
aurora_outline_dump() {
    aurora_outline=$aurora_spool-outline
    { aurora_print_dump --schema-only --create || echo "$aurora_unreadable"; } | sed -n -e '/^COPY .* FROM stdin;$/,/^\\\.$/d' \
        -e '/^ALTER .* OWNER TO /p;/^GRANT /p;/^REVOKE /p;/^ALTER DEFAULT PRIVILEGES /p;/^SET SESSION AUTHORIZATION /p' \
        -e '/^CREATE POLICY /p;/^CREATE USER MAPPING /p;/^CREATE SCHEMA /p;/^\\connect /p' \
        -e '/^-- Name: .*; Type: DATABASE;/p' -e "/$aurora_unreadable/p" >"$aurora_outline" || exit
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

# Notes what the roles $1 lose, since they will not log in.
aurora_note_retirement() {
    aurora_lost=$(PGDATABASE=$aurora_database aurora_psql -v "roles=$1" <<'END'
select format('ALTER ROLE %s SET %s', setrole::regrole, split_part(unnest(setconfig), '=', 1))
    from pg_db_role_setting where setrole = any (:'roles');
END
    ) || exit
    aurora_note_omitted "$aurora_omitted
$aurora_lost"

    aurora_lost=$(PGDATABASE=$aurora_database aurora_psql -v "roles=$1" <<'END'
select format('%s now owns the objects of %s', datdba::regrole, string_agg(distinct refobjid::regrole::text, ', '))
    from pg_shdepend, pg_database where refobjid = any (:'roles') and deptype = 'o' and datname = current_database()
    group by datdba;
END
    ) || exit
    [ -z "$aurora_lost" ] || aurora_note "$aurora_lost"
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

# Prints the statements of the archive $1 that create its database, with its collation, settings and rights.
aurora_print_definition() {
    pg_restore --create --list "$1" | sed -En '/^[0-9; ]+((ACL|COMMENT) - )?DATABASE /p' |
        pg_restore --create --no-tablespaces --use-list=/dev/stdin -f - "$1"
}

# Drops the job's database, in which its first start may have created tables. Sets aurora_definition and aurora_owner.
aurora_drop_database() {
    PGDATABASE=$aurora_database pg_dump -w --format=custom --schema-only -f "$aurora_spool-own" || exit
    aurora_definition=$(aurora_print_definition "$aurora_spool-own") && rm "$aurora_spool-own" || exit
    aurora_owner=$(aurora_psql -d template1 -v "name=$aurora_database" <<END
select datdba from pg_database where datname = :'name';
\\o /dev/null
$(aurora_close "datname = :'name'")
select format('drop database %I', :'name') \\gexec
END
    ) || exit
}

# Runs what the command $2... prints, beginning in the database $1. Adds to aurora_omitted.
aurora_run_dump() {
    aurora_start=$1
    shift

    # With --clean, pg_dump begins by dropping objects, which do not exist here.
    aurora_cleaning=
    ! aurora_dump_begins_with '-- PostgreSQL database dump' ||
        aurora_cleaning='1,/^-- .*Name: /s/^(DROP |ALTER |SELECT pg_catalog.lo_unlink\().*//'

    # psql would take the end of its input for the end of a table.
    aurora_omitted="$aurora_omitted
$({ "$@" || rm -f "$aurora_spool"; } | aurora_run_sql "$aurora_start" "$aurora_cleaning")" || exit
    [ -e "$aurora_spool" ] || aurora_fail "the dump is truncated or damaged"
}

# Runs what the command $@ prints, and gives the job's name to the database that this creates. One that has the name of
# the dump's, such as postgres, is renamed meanwhile.
aurora_run_creating_dump() {
    aurora_source=$(sed -n 's/^-- Name: \(.*\); Type: DATABASE;.*/\1/p' "$aurora_outline" | head -n 1)
    aurora_before=$(aurora_psql -d template1 -v "source=$aurora_source" <<END
select array_agg(oid) from pg_database;
\\o /dev/null
$(aurora_close "datname = :'source'")
select format('alter database %I rename to aurora_set_aside', datname) from pg_database where datname = :'source' \\gexec
END
    ) || exit
    aurora_run_dump template1 "$@"

    # A superuser gains nothing as the owner, and each role that only the dump has is one during the load.
    aurora_psql -d template1 -v "name=$aurora_database" -v "before=$aurora_before" -v "source=$aurora_source" \
        -v "owner=$aurora_owner" <<'END' || exit
select format('alter database %I rename to %I', datname, :'name') from pg_database
    where oid <> all (:'before') and datname <> :'name' \gexec
select 'alter database aurora_set_aside allow_connections true',
    format('alter database aurora_set_aside rename to %I', :'source') from pg_database where datname = 'aurora_set_aside' \gexec
select format('alter database %I owner to %s', datname, :owner::regrole) from pg_database
    where datname = :'name' and datdba in (select oid from pg_roles where rolsuper) \gexec
END

    # The accounts of the job's first start keep their rights.
    printf '%s\n' "$aurora_definition" | sed -n '/ TO PUBLIC;$/d; /^GRANT .* ON DATABASE /p' | aurora_psql -d template1 || exit
}

# Creates the job's database as the dump defines it, or else as the job's first start did, and fills it.
aurora_fill_database() {
    if ! grep -q '^\\connect ' "$aurora_outline"; then
        aurora_run_dump template1 printf '%s\n' "$aurora_definition"
        ! aurora_dump_begins_with '-- PostgreSQL database dump' ||
            aurora_note "the dump lacks the settings, rights and collation of the database itself," \
                "which pg_dump writes with -Fc or --create"
    elif [ "$aurora_format" = pg_restore ]; then
        aurora_run_creating_dump aurora_print_definition "$aurora_spool"
    else
        aurora_run_creating_dump aurora_print_dump
        return
    fi

    ! grep -qx 'CREATE SCHEMA public;' "$aurora_outline" ||
        PGDATABASE=$aurora_database aurora_psql -c 'drop schema public' || exit
    aurora_run_dump "$aurora_database" aurora_print_dump
}

aurora_count_tables() {
    PGDATABASE=$1 aurora_psql -c 'select count(*) from pg_stat_user_tables'
}

aurora_load_database() {
    aurora_unreadable='aurora: the dump is unreadable' aurora_omitted=''
    aurora_outline_dump
    aurora_choose_database
    aurora_roles=$(PGCLIENTENCODING=SQL_ASCII aurora_create_roles) || exit
    aurora_drop_database
    aurora_fill_database
    rm "$aurora_outline"

    aurora_note_retirement "$aurora_roles"
    aurora_kept=$(aurora_retire_roles "$aurora_roles") || exit
    aurora_tables=$(aurora_count_tables "$aurora_database") || exit
    [ "$aurora_tables" != 0 ] || aurora_fail "the dump has no table"

    [ -n "$(aurora_setting POSTGRES_DB)" ] ||
        aurora_note "the job has no POSTGRES_DB, so the dump is in the database $aurora_database"
    [ -z "$aurora_kept" ] || aurora_note "these roles keep their grants, but cannot log in: $aurora_kept"
}

aurora_load_foreign_cluster() {
    aurora_line=
    aurora_load_cluster <"$aurora_spool"

    # Without --clean, pg_dumpall does not define the databases that every server has.
    ! sed '/^\\connect /q' "$aurora_spool" | grep -q '^DROP DATABASE .*template1;$' || return 0
    [ "$(aurora_count_tables postgres)" = 0 ] ||
        aurora_note "the dump lacks the settings, rights and collation of the database postgres," \
            "which pg_dumpall writes with --clean"
}

# $1: sql or pg_restore.
aurora_load_foreign() {
    aurora_format=$1
    aurora_spool_dump "${aurora_lock%/*}"
    if aurora_dump_begins_with '-- PostgreSQL database cluster dump'; then
        aurora_load_foreign_cluster
    else
        aurora_load_database
    fi
    rm "$aurora_spool"
}
