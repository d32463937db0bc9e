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

# Notes each collation of the dump's databases that this server lacks. Sets aurora_fallbacks to the
# commands of sed that leave those out. $1: the dump's statements about databases.
aurora_check_collations() {
    aurora_fallbacks=
    for aurora_name in $(printf '%s\n' "$1" | sed -n 's/^CREATE DATABASE .*`.* COLLATE \([a-z0-9_]*\) .*/\1/p' | sort -u); do
        ! aurora_ask "set collation_server = '$aurora_name'" 2>/dev/null || continue
        aurora_fallbacks="$aurora_fallbacks/^CREATE DATABASE /s/ COLLATE $aurora_name / /;"
        aurora_fallbacks="$aurora_fallbacks/^ALTER DATABASE /s/ COLLATE $aurora_name / /;"
        aurora_note "this server lacks the collation $aurora_name, so a database has the default of its character set"
    done
}

# A table that is created later gets the collation of its database, and can have no foreign key to one with another.
aurora_note_missing_collation() {
    aurora_other=$(aurora_ask "select concat(default_collation_name, ', unlike tables with '," \
        "group_concat(distinct table_collation separator ', ')) from information_schema.schemata, information_schema.tables" \
        "where schema_name = $(aurora_quote "$aurora_database") and table_schema = $(aurora_quote "$aurora_database")" \
        "and table_collation <> default_collation_name group by default_collation_name") || exit
    [ -z "$aurora_other" ] || aurora_note "the dump lacks the collation of the database itself, which --databases writes." \
        "It has $aurora_other"
}

# Loads the dump's only database as the job's, whatever it was called. $1: as for aurora_check_collations.
aurora_load_as_own() {
    aurora_renaming='s|^CREATE DATABASE .*`.*\(/\*!40100 DEFAULT [A-Za-z0-9_ ]*\*/\).*;$|ALTER DATABASE \1;|'
    aurora_renaming=$aurora_renaming';s/^CREATE DATABASE .*;$//;s/^USE `.*`;$//;s/^ALTER DATABASE `[^`]*`/ALTER DATABASE/'
    aurora_drop_system_databases | aurora_adapt_foreign "$(aurora_choose_definer)" "$aurora_fallbacks$aurora_renaming" |
        aurora_execute --database="$aurora_database" || exit

    case $1 in *'CREATE DATABASE '*) ;; *) aurora_note_missing_collation ;; esac
    ! grep -q '^USE `mysql`;$' "$aurora_spool" || aurora_note "the dump's accounts are left out"
}

aurora_load_foreign() {
    aurora_spool_dump "$aurora_directory"
    aurora_outline=$(aurora_drop_system_databases | sed -n '/^USE `/p;/^CREATE DATABASE /p' | sort -u)
    aurora_n_databases=$(printf '%s\n' "$aurora_outline" | grep -c '^USE ')
    aurora_check_collations "$aurora_outline"
    [ -z "$aurora_database" ] || aurora_empty_database || exit

    if [ "$aurora_n_databases" -le 1 ] && [ -n "$aurora_database" ]; then
        aurora_load_as_own "$aurora_outline"
    elif [ "$aurora_n_databases" -ge 1 ]; then
        # The job's database exists already, so it must be told its collation.
        aurora_altering='s|^CREATE DATABASE [^`]*\(`.*`\) \(/\*!40100 DEFAULT [A-Za-z0-9_ ]*\*/\).*;$|& ALTER DATABASE \1 \2;|'
        aurora_drop_system_databases | aurora_adapt_foreign CURRENT_USER "$aurora_fallbacks$aurora_altering" |
            aurora_execute || exit
        aurora_note "the databases have kept their names, and the dump's accounts are left out"
    else
        aurora_fail "the dump names no database. Set the job's MYSQL_DATABASE to the one that the application uses"
    fi

    # The client takes the end of its input for that of the dump, so a filter that fails removes the file.
    rm "$aurora_spool" 2>/dev/null || aurora_fail "the dump could not be read to its end"

    aurora_tables=$(aurora_count_tables) || exit
    [ "$aurora_tables" != 0 ] || aurora_fail "the dump has no table${aurora_database:+ for the database $aurora_database}"
}
