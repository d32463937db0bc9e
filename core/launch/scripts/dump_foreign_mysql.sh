# shellcheck shell=sh disable=SC2154,SC2034,SC2016 # it shares its variables with dump_mysql.sh; backquotes are SQL's
# Loads what mysqldump or mariadb-dump has written elsewhere. Needs dump_mysql.sh and dump_load.sh.
#
# Those programs write a row's line breaks as \n, so no pattern for the start of a line matches data.

# Prints the dump without the server's own databases. The job keeps its accounts.
aurora_drop_system_databases() {
    sed -e '/^CREATE DATABASE /h;/^USE `/h' -e 'x;/^[^`]*`mysql`/{x;d;};/^[^`]*`sys`/{x;d;};x' \
        -e 's|^/\*!40000 DROP DATABASE .*||' "$aurora_spool" || rm -f "$aurora_spool"
}

# Blanks what concerns replication, and what only the server that wrote it accepts. $1: the new definer of views,
# triggers, routines and events. $2: further commands of sed.
aurora_adapt_foreign() {
    sed -e '1s|^/\*M\{0,1\}!999999\\-.*||' -e '/^SET @@GLOBAL.GTID_PURGED=/{:more' -e '/;$/!{N;bmore' -e '};d;}' \
        -e 's/^SET @@SESSION.SQL_LOG_BIN *=.*//;s/^SET GLOBAL gtid_slave_pos=.*//' \
        -e 's/^CHANGE MASTER TO .*//;s/^CHANGE REPLICATION SOURCE TO .*//' \
        -e '\|^/\*!50003 SET sql_mode |{s/,NO_AUTO_CREATE_USER//;s/NO_AUTO_CREATE_USER,\{0,1\}//;}' \
        -e '\|^/\*!50|bdefiner' -e '/^CREATE [A-Z= ]*DEFINER=/bdefiner' -e bend \
        -e :definer -e 's/DEFINER=`[^`]*`\(@`[^`]*`\)\{0,1\}/DEFINER='"$1/" -e :end -e "$2" ||
        rm -f "$aurora_spool"
}

# Prints the account that must be able to replace the dump's views and routines: the job's user, or else the loader.
aurora_choose_definer() {
    aurora_definer=$(aurora_ask "select concat('\`', user, '\`@\`%\`') from mysql.user where host = '%' and user =" \
        "$(aurora_quote "$aurora_user") and user regexp '^[A-Za-z0-9_.-]+\$'" 2>/dev/null)
    printf %s "${aurora_definer:-CURRENT_USER}"
}

# Replaces the job's database, in which its first start may have created tables, by an empty one. Its grants stay.
aurora_empty_database() {
    aurora_name="concat('\`', replace(schema_name, '\`', '\`\`'), '\`')"
    aurora_statements=$(aurora_ask "select concat('drop database ', $aurora_name, '; create database ', $aurora_name," \
        "' collate ', default_collation_name) $aurora_databases and schema_name = $(aurora_quote "$aurora_database")") &&
        aurora_ask "$aurora_statements"
}

aurora_count_tables() {
    aurora_ask "select count(*) from information_schema.tables where table_schema in" \
        "(select schema_name $aurora_databases ${aurora_database:+and schema_name = $(aurora_quote "$aurora_database")})"
}

# Sets aurora_notes.
aurora_load_foreign() {
    aurora_spool_dump "$aurora_directory"
    aurora_n_databases=$(aurora_drop_system_databases | sed -n '/^USE `/p' | sort -u | wc -l)
    [ -z "$aurora_database" ] || aurora_empty_database || exit

    # A single database becomes the job's, whatever it was called. Several keep their names.
    if [ "$aurora_n_databases" -le 1 ] && [ -n "$aurora_database" ]; then
        aurora_drop_system_databases | aurora_adapt_foreign "$(aurora_choose_definer)" \
            's/^CREATE DATABASE .*;$//;s/^USE `.*`;$//;s/^ALTER DATABASE `[^`]*`/ALTER DATABASE/' |
            aurora_execute --database="$aurora_database" || exit
    elif [ "$aurora_n_databases" -ge 1 ]; then
        aurora_drop_system_databases | aurora_adapt_foreign CURRENT_USER '' | aurora_execute || exit
        aurora_notes="the databases have kept their names, and the dump's accounts are left out"
    else
        aurora_fail "the dump names no database. Set the job's MYSQL_DATABASE to the one that the application uses"
    fi

    # The client takes the end of its input for that of the dump, so a filter that fails removes the file.
    rm "$aurora_spool" 2>/dev/null || aurora_fail "the dump could not be read to its end"

    aurora_tables=$(aurora_count_tables) || exit
    [ "$aurora_tables" != 0 ] || aurora_fail "the dump has no table${aurora_database:+ for the database $aurora_database}"
}
