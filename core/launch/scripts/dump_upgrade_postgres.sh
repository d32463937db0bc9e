# shellcheck shell=sh disable=SC2154 # it shares its variables with dump_postgres.sh
# Lets the pg_dumpall of an upgrade's new image dump the old server, since only that program knows what its version has
# changed. enter_for_dump.sh runs it in a container that shares nothing but the network with the server's.

# In the server's container: prints the variables with which another container logs in, as shell code.
aurora_print_login() {
    aurora_connect 30
    export PGHOST="$aurora_address"
    for aurora_name in PGHOST PGPORT PGUSER PGPASSWORD; do
        eval "aurora_value=\$$aurora_name"
        printf "export %s='%s'\n" "$aurora_name" "$(printf '%s\n' "$aurora_value" | sed "s/'/'\\\\''/g")"
    done
}

# In the other container: takes those variables in place of aurora_connect.
aurora_take_login() {
    eval "$AURORA_DUMP_LOGIN"
    unset PGDATABASE PGHOSTADDR PGSERVICE
    # shellcheck disable=SC2317 # aurora_save calls it
    aurora_connect() { :; }
}

# Prints which of the two has the newer major version: `image` or `server`.
aurora_print_newer() {
    aurora_version=$(aurora_psql -d template1 -c 'show server_version_num') && aurora_major=$(pg_dumpall --version) || exit
    aurora_major=${aurora_major#*) }
    if [ "${aurora_major%%[!0-9]*}" -gt $((aurora_version / 10000)) ]; then echo image; else echo server; fi
}
