# shellcheck shell=sh
# Runs a dump in a PostgreSQL that may be of another version than its source, or have other roles and locales. Any error
# ends the load, except that of a setting, a membership or a collation, which is left out and named. Needs dump_postgres.sh.
#
# Only a parser could tell a statement from a row or a function's body. So sed changes statements only in the parts that
# define roles and databases, which it knows by the comments of pg_dump.

# Prints the commands of sed for all of a dump. In the parts about roles and databases, they join the lines of a statement.
aurora_print_selection() {
    cat <<'END'
/^COPY .* FROM stdin;$/,/^\\\.$/b
s/^\\(un)?restrict [A-Za-z0-9]*$//
END
    [ "$aurora_version" -ge 170000 ] ||
        echo '/^SET idle_in_transaction_session_timeout = 0;$/{n;s/^SET transaction_timeout = 0;$//;}'

    # Up to version 14, every role may create tables in the schema public, and later only the database's owner. A dump
    # states what differs from the rule of its pg_dump, so that rule is set up before each database's first entry.
    if [ "$aurora_version" -ge 150000 ]; then
        aurora_other='9|1[0-4]' aurora_rule="'grant all on schema public to public'"
    else
        aurora_other='1[5-9]|[2-9][0-9]'
        aurora_rule="'revoke create on schema public from public', 'alter schema public owner to ' || datdba::regrole"
    fi
    cat <<END
/^-- Dumped by pg_dump version ($aurora_other)[^0-9]/h
/^-- (Name: |PostgreSQL database dump complete\$)/{
/; Type: DATABASE;/!{
x
s/^-- Dumped .*/select $aurora_rule from pg_database, pg_namespace\\
where datname = current_database() and nspname = 'public' \\\\gexec/p
s/.*//
x
}
}
END
    cat <<'END'
/^-- PostgreSQL database cluster dump$/,/^\\connect /bdefinition
/^-- Name: .*; Type: DATABASE( PROPERTIES)?;/,/^\\connect /bdefinition
b
:definition
/^(ALTER ROLE|ALTER DATABASE|CREATE DATABASE|GRANT|COMMENT ON|SECURITY LABEL) /!b
/^([^'"]|'[^']*'|"[^"]*")*;$/!{
$b
N
bdefinition
}
END
}

# Prints a replacement of sed, with which psql names $1 as left out.
aurora_omit() {
    # shellcheck disable=SC2016 # the dollars are SQL's
    printf 'select $aurora$%s$aurora$ as omitted \\\\gset\\n\\\\echo aurora omits :omitted' "$1"
}

# Prints a replacement of sed, with which psql tries the matched statement, and runs $1 if that fails.
aurora_try() {
    printf '\\\\set ON_ERROR_STOP off\\n\\\\echo aurora tries\\n&\\n\\\\if :ERROR\\n%s\\n\\\\endif\\n' "$1"
    printf '\\\\echo aurora has tried\\n\\\\set ON_ERROR_STOP on'
}

# Prints the commands of sed for a whole statement about a role or a database.
aurora_print_fallbacks() {
    [ "$aurora_version" -ge 150000 ] || echo '/^CREATE DATABASE /s/ LOCALE_PROVIDER = libc / /'
    [ "$aurora_version" -ge 160000 ] || echo '/^GRANT /s/( WITH|,) INHERIT TRUE GRANTED / GRANTED /'

    # A locale that is missing gives way to the server's, or to C if that does not suit the encoding.
    aurora_locale="(( LOCALE_PROVIDER = [a-z]+| [A-Z_]+ = ('[^']*')+)+)"
    printf '/^CREATE DATABASE /{\ns/^(CREATE DATABASE (.*) WITH TEMPLATE = template0 ENCODING = %s)%s( TABLESPACE = .*)?;$/%s%s/\nb\n}\n' \
        "'[^']*'" "$aurora_locale" "$(aurora_try "$(aurora_omit 'DATABASE \2\3')"'\n\1\6;')" \
        "\\n\\\\if :ERROR\\n\\1 LC_COLLATE = 'C' LC_CTYPE = 'C'\\6;\\n\\\\endif"

    # From version 16 on, only the first role and the administrators of a role may be its grantors.
    printf '/^GRANT .* GRANTED BY /{\ns/^(.*) (GRANTED BY .*);$/%s/\nb\n}\n' \
        "$(aurora_try '\1;\n\\if :ERROR\n'"$(aurora_omit '\1')"'\n\\else\n'"$(aurora_omit '\2')"'\n\\endif')"
    printf '/^GRANT /{\ns/^(.*);$/%s/\nb\n}\n' "$(aurora_try "$(aurora_omit '\1')")"

    # The value of a setting may be a secret, and is not named.
    printf 's/^(ALTER (DATABASE|ROLE) ("[^"]*"|[^"%s])* SET [^ ]+) TO .*/%s/\n' "'" "$(aurora_try "$(aurora_omit '\1')")"

    # The server accepts the name of a missing library, and then refuses each connection.
    cat <<'END'
s/\n(ALTER [^']* SET (session|local)_preload_libraries TO ('[^;]*');)\n/\ndo $aurora$ declare library text; begin\
foreach library in array array[\3] loop execute format('load %L', library); end loop; \1 end $aurora$;\n/
END
}

# Prints the dump as this server must get it. $1: further commands of sed, with extended expressions.
aurora_adapt_to_server() {
    aurora_version=$(aurora_psql -d template1 -c 'show server_version_num' </dev/null) || return

    # An older psql cannot tell whether a statement has failed.
    aurora_fallbacks=
    [ "$aurora_version" -lt 110000 ] || aurora_fallbacks=$(aurora_print_fallbacks)
    LC_ALL=C sed -E -e "${1-}" -e "$(aurora_print_selection)" -e "$aurora_fallbacks"
}

# Runs the dump of standard input, beginning in the database $1. Prints a line for each part that it has left out.
# $2: as for aurora_adapt_to_server.
aurora_run_sql() {
    # psql would take the end of its input for the end of the dump.
    aurora_output=$({ { aurora_adapt_to_server "${2-}" || echo 'aurora fails 1' >&3; } |
        PGDATABASE=$1 aurora_psql -o /dev/null 2>&1 || echo "aurora fails $?"; } 3>&1)

    # The errors of what was only tried would hide the one that has ended the load.
    printf '%s\n' "$aurora_output" | LC_ALL=C sed '/^aurora tries$/,/^aurora has tried$/d; /^aurora fails /d; /^$/d' >&2
    case $aurora_output in *'aurora fails '*)
        aurora_output=${aurora_output#*aurora fails }
        exit "${aurora_output%%[!0-9]*}"
        ;;
    esac
    printf '%s\n' "$aurora_output" | LC_ALL=C sed -n 's/^aurora omits //p'
}

# Notes the lines $1 of aurora_run_sql.
aurora_note_omitted() {
    aurora_omitted=$(printf '%s\n' "$1" | LC_ALL=C sort -u | LC_ALL=C sed '/^$/d; $!s/$/,/' | tr '\n' ' ')
    [ -z "$aurora_omitted" ] || aurora_note "these parts of the dump are left out: ${aurora_omitted% }"
}
