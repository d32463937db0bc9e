# shellcheck shell=sh disable=SC2154 # dump_script.c sets aurora_in_docker and aurora_warning
# The preset `mysql`, also for MariaDB. Needs dump.sh, and for a load also dump_load.sh.
#
# Accounts are saved as statements, because the tables of the database `mysql` differ between major versions. Those of
# the server and of the image's health check belong to each volume, and are left out.

aurora_accounts="from mysql.user where user not in
    ('mysql.sys', 'mysql.session', 'mysql.infoschema', 'mariadb.sys', 'healthcheck')"
aurora_databases="from information_schema.schemata where schema_name not in
    ('mysql', 'sys', 'information_schema', 'performance_schema') and schema_name not like '#mysql50#%'"
aurora_account_name="quote(user), '@', quote(host)"
aurora_is_other="concat(user, '@', host) <> current_user()"
aurora_whole='-- all databases and accounts'
aurora_persist='-- SET PERSIST '

# Runs the program $1 of MariaDB, or else $2 of MySQL.
aurora_client() {
    aurora_program=$(command -v "$1") || aurora_program=$2
    shift 2
    [ -z "$aurora_socket" ] || set -- --protocol=socket --socket="$aurora_socket" "$@"
    [ -z "$aurora_port" ] || set -- --protocol=tcp --host=127.0.0.1 --port="$aurora_port" "$@"
    "$aurora_program" --user="$aurora_login" --default-character-set=utf8mb4 "$@"
}

# The server's own sql_mode, such as ANSI_QUOTES, would change how statements are written and read.
aurora_sql() {
    aurora_client mariadb mysql --batch --raw --skip-column-names --binary-mode --comments --max-allowed-packet=1G \
        --init-command="set sql_mode = '', sql_quote_show_create = 1${aurora_session-}" "$@"
}

aurora_ask() {
    aurora_sql --execute="$*" </dev/null
}

# Outside a container, the default socket may lead to another server of the host.
aurora_find_server() {
    aurora_socket=${MYSQL_UNIX_PORT-} aurora_port=
    if [ -z "$aurora_in_docker$aurora_socket" ]; then
        aurora_socket=$(find . data/ -maxdepth 3 -type s ! -name 'mysqlx*' | head -n 1)
        [ -n "$aurora_socket" ] || aurora_port=${MYSQL_TCP_PORT:-${PORT0-}}
        [ -n "$aurora_socket$aurora_port" ] || { echo "the job has neither a socket nor a port" >&2 && return 1; }
    fi
    aurora_client mariadb-admin mysqladmin ping
}

# $1: how many seconds the server may take to start. $2: root's generated password, if that is known.
aurora_connect() {
    aurora_login=root
    MYSQL_PWD=$(aurora_setting MARIADB_ROOT_PASSWORD MYSQL_ROOT_PASSWORD MYSQL_PWD)
    MYSQL_PWD=${2:-$MYSQL_PWD}
    export MYSQL_PWD
    unset MYSQL_HOST
    aurora_retry "$1" aurora_find_server || exit

    # Settle for the job's user only if the job cannot know root's password. A wrong one must fail.
    if ! aurora_ask 'do 0' 2>/dev/null &&
        [ -n "$(aurora_setting MARIADB_RANDOM_ROOT_PASSWORD MYSQL_RANDOM_ROOT_PASSWORD MARIADB_ROOT_PASSWORD_HASH)" ]; then
        aurora_login=$(aurora_setting MARIADB_USER MYSQL_USER) MYSQL_PWD=$(aurora_setting MARIADB_PASSWORD MYSQL_PASSWORD)
        [ -n "$aurora_login" ] || aurora_fail "root's password is unknown, and the job has no MYSQL_USER"
    fi
    aurora_directory=$(aurora_ask 'select @@datadir') || exit
    aurora_require_volume "$aurora_directory"
}

# MariaDB lists roles among the users, but has other statements for them.
aurora_find_dialect() {
    case $(aurora_ask 'select version()') in
    *MariaDB*) aurora_is_role="is_role = 'Y'" aurora_order=user aurora_options= ;;
    *) aurora_is_role=false aurora_order='account_locked desc' aurora_options=--set-gtid-purged=OFF ;;
    esac
}

# Runs the statements that this query returns, and prints their results as statements.
aurora_show() {
    aurora_queries=$(aurora_ask "$@") || exit
    aurora_rows=$(printf '%s\n' '/*!80017 set print_identified_with_as_hex = on */;' "$aurora_queries" | aurora_sql) || exit
    [ -z "$aurora_rows" ] || printf '%s\n' "$aurora_rows" | sed 's/$/;/'
}

aurora_save_accounts() {
    aurora_ask "select concat('CREATE ROLE ', quote(user), ';') $aurora_accounts and $aurora_is_role" \
        "and user <> 'PUBLIC'" || exit
    aurora_users=$(aurora_show "select concat('show create user ', $aurora_account_name, ';') $aurora_accounts" \
        "and not ($aurora_is_role) order by $aurora_order") || exit
    printf '%s\n' "$aurora_users" | sed 's/^CREATE USER/& IF NOT EXISTS/'
}

# The server keeps the grants on a table, a column or a routine that was dropped, but rejects them in a load. So this
# removes the grants on such objects from aurora_grants, and adds those again that are still valid.
aurora_drop_stale_grants() {
    aurora_object="concat('\`', replace(p.db, '\`', '\`\`'), '\`.\`', replace(p.table_name, '\`', '\`\`'), '\`')"
    aurora_table="table_schema = p.db and table_name = p.table_name"
    aurora_has_table="exists (select 1 from information_schema.tables where $aurora_table)"
    aurora_has_column="exists (select 1 from information_schema.columns where $aurora_table
        and convert(column_name using utf8mb4) collate utf8mb4_general_ci = convert(p.column_name using utf8mb4))"
    aurora_stale=$(aurora_ask "select concat(' ON ', $aurora_object, ' TO ') from mysql.tables_priv p" \
        "where not $aurora_has_table union select concat(' ON ', $aurora_object, ' TO ') from mysql.columns_priv p" \
        "where not $aurora_has_column union select concat(' ON ', routine_type, ' ', $aurora_object, ' TO ')" \
        "from (select db, routine_name table_name, routine_type from mysql.procs_priv) p where not exists (select 1" \
        "from information_schema.routines r where routine_schema = p.db and r.routine_name = p.table_name)") || exit
    [ -n "$aurora_stale" ] || return 0

    aurora_to="' ON ', $aurora_object, ' TO ', if(host = '', quote(user), concat($aurora_account_name)), ';'"
    aurora_column="concat(' (\`', replace(column_name, '\`', '\`\`'), '\`)')"
    aurora_valid=$(aurora_ask "select concat('GRANT ', replace(replace(table_priv, 'Grant', 'Grant option')," \
        "'Delete versioning rows', 'Delete history'), $aurora_to) from mysql.tables_priv p" \
        "where table_priv <> '' and $aurora_has_table; select concat('GRANT '," \
        "replace(column_priv, ',', concat($aurora_column, ',')), $aurora_column, $aurora_to)" \
        "from mysql.columns_priv p where column_priv <> '' and $aurora_has_column") || exit
    aurora_grants=$(printf '%s\n' "$aurora_grants" | grep -viF -e "$aurora_stale"
        printf '%s\n' "$aurora_valid" | grep -iF -e "$aurora_stale")
    aurora_stale=$(printf '%s\n' "$aurora_stale" | sed 's/^ ON//; s/ TO $//' | tr -d '\n')
    printf '%sit omits grants on dropped objects, or on dropped columns of:%.180s\n' "$aurora_warning" "$aurora_stale" >&2
}

# The account that loads the dump exists, with the privileges of its own version. It only gets its old password.
aurora_save_grants() {
    aurora_grants=$(aurora_show "select concat('show grants for ', if($aurora_is_role, quote(user)," \
        "concat($aurora_account_name)), ';') $aurora_accounts and $aurora_is_other") || exit
    aurora_own=$(aurora_show "select 'show create user current_user();'") || exit
    aurora_drop_stale_grants

    # Every installation lets some accounts act for others. An account without that right could not load those grants.
    case $(aurora_ask 'show grants') in
    *'GRANT PROXY ON'*) ;;
    *) aurora_grants=$(printf '%s\n' "$aurora_grants" | sed '/^GRANT PROXY ON /d') ;;
    esac

    # MySQL 8.2 has replaced SET_USER_ID, which every account with all privileges has.
    printf '%s\n' "$aurora_grants" | sed 's/,SET_USER_ID,/,/'
    printf '%s\n' "$aurora_own" | sed 's/^CREATE/ALTER/'
}

aurora_save_databases() {
    aurora_names=$(aurora_ask "select schema_name $aurora_databases order by 1") || exit
    [ -n "$aurora_names" ] || return 0

    # By default, a dump omits the earlier rows of tables with system versioning.
    case $(mariadb-dump --help 2>/dev/null) in *--dump-history*) aurora_options=--dump-history ;; esac

    set -f
    IFS=$(printf '\n\t')
    # shellcheck disable=SC2086 # one argument for each line
    aurora_client mariadb-dump mysqldump --single-transaction --routines --events --hex-blob --no-tablespaces \
        --max-allowed-packet=1G --add-drop-database $aurora_options --databases -- $aurora_names
}

# Prints the settings of SET PERSIST as comments, which older loaders skip. MariaDB has none.
aurora_save_settings() {
    aurora_table="table_schema = 'performance_schema' and table_name = 'persisted_variables'"
    aurora_found=$(aurora_ask "select 1 from information_schema.tables where $aurora_table") || exit
    [ -z "$aurora_found" ] || aurora_ask "select concat('$aurora_persist', variable_name, ' = '," \
        "if(variable_value regexp '^-?[0-9]+([.][0-9]+)?\$', variable_value," \
        "replace(quote(variable_value), '\\n', '\\\\n')), ';') from performance_schema.persisted_variables order by 1" || exit
}

aurora_cover() {
    aurora_connect 30
    aurora_logs=$(aurora_ask "select @@innodb_log_group_home_dir; select @@innodb_data_home_dir;" \
        "select @@innodb_undo_directory; select left(@@log_bin_basename," \
        "char_length(@@log_bin_basename) - locate('/', reverse(@@log_bin_basename)))") || exit
    set -- "$aurora_directory"
    for aurora_line in $aurora_logs; do
        case $aurora_line in /*) set -- "$@" "$aurora_line" ;; esac
    done
    aurora_cover_exactly "$@"
}

aurora_save() {
    aurora_connect 30
    aurora_find_dialect
    if [ "$aurora_login" != root ]; then
        echo '-- the databases of one user'
        (aurora_save_databases) || exit
        echo "${aurora_warning}root's password is unknown, so it has only the databases of $aurora_login, and no accounts" >&2
        return
    fi

    echo "$aurora_whole"
    aurora_save_settings
    aurora_save_accounts
    (aurora_save_databases) || exit
    aurora_save_grants
}

# Removes what the job's first start has created, such as MYSQL_DATABASE and MYSQL_USER.
aurora_clear() {
    aurora_show "select concat('drop database \`', replace(schema_name, '\`', '\`\`'), '\`;') $aurora_databases"
    aurora_show "select if($aurora_is_role, concat('drop role ', quote(user), ';')," \
        "concat('drop user ', $aurora_account_name, ';')) $aurora_accounts and $aurora_is_other and user <> 'PUBLIC'"
}

aurora_quote() {
    printf "'%s'" "$(printf '%s\n' "$1" | sed "s/[\\\\']/&&/g")"
}

# Prints the statements that give all accounts of the user $1 the password $2, except those that only a socket admits.
aurora_set_password() {
    [ -n "$1" ] && [ -n "$2" ] || return 0
    printf '%s\n' "select coalesce(concat('alter user ', group_concat($aurora_account_name, ' identified by '," \
        "quote($(aurora_quote "$2")))), 'do 0') into @change from mysql.user where user = $(aurora_quote "$1")" \
        "and plugin not like '%socket' and authentication_string <> 'invalid';" \
        'prepare change_passwords from @change; execute change_passwords;'
}

# Prints the statements that follow a whole dump: root gets its present password, and the other accounts are listed. The
# job's user is created as the images do, since another environment may have had another one.
aurora_adapt_accounts() {
    printf '\n%s\n' "set names utf8mb4, sql_mode = '', group_concat_max_len = 1000000;"
    # shellcheck disable=SC2016 # the backquotes are SQL's
    aurora_pattern=$(aurora_setting MARIADB_DATABASE MYSQL_DATABASE | sed 's/`/``/g; s/_/\\_/g')
    if [ -n "$aurora_user" ] && [ -n "$aurora_own" ] && [ -n "$aurora_pattern" ]; then
        aurora_create="create user $(aurora_quote "$aurora_user") identified by $(aurora_quote "$aurora_own")"
        aurora_grant="grant all on \`$aurora_pattern\`.* to $(aurora_quote "$aurora_user")"
        printf '%s\n' "select count(*) = 0 into @is_new from mysql.user where user = $(aurora_quote "$aurora_user");" \
            "set @create = if(@is_new, $(aurora_quote "$aurora_create"), 'do 0');" \
            "set @grant = if(@is_new, $(aurora_quote "$aurora_grant"), 'do 0');" \
            'prepare new_user from @create; execute new_user; prepare new_user from @grant; execute new_user;'
    fi
    aurora_set_password root "$MYSQL_PWD"
    printf '%s\n' "select concat('$aurora_warning', 'these accounts have the passwords of the copy: '," \
        "left(group_concat(distinct user separator ', '), 90)) $aurora_accounts and not ($aurora_is_role)" \
        "and user not in ('root', $(aurora_quote "$aurora_user")) and authentication_string not in ('', 'invalid');"
}

# shellcheck disable=SC2030 # only this login is the user's
aurora_admits_user() {
    (aurora_login=$aurora_user MYSQL_PWD=$aurora_own aurora_session='' && aurora_ask 'do 0' 2>/dev/null)
}

# Gives the job's user its present password. Prints a note if that changes it.
aurora_adapt_user() {
    [ -n "$aurora_user" ] && [ -n "$aurora_own" ] || return 0
    aurora_admits_user && aurora_admitted=yes || aurora_admitted=
    aurora_set_password "$aurora_user" "$aurora_own" | aurora_sql >/dev/null || exit
    [ -n "$aurora_admitted" ] || ! aurora_admits_user ||
        echo "$aurora_user now has the password of the job, and had another one in the copy"
}

# Prints each database, and each of its tables.
aurora_list() {
    aurora_ask "select '-'; select schema_name $aurora_databases order by 1; select concat(table_schema, '.', table_name)" \
        "from information_schema.tables where table_schema in (select schema_name $aurora_databases) order by 1"
}

aurora_has_database() {
    [ -n "$(aurora_ask "select 1 from information_schema.schemata where schema_name = $(aurora_quote "$1")")" ]
}

# The application would find the database that the job's first start has created to be gone.
aurora_require_database() {
    ! aurora_has_database "$1" || return 0
    aurora_names=$(aurora_ask "select left(group_concat(schema_name separator ', '), 70) $aurora_databases")
    aurora_fail "the job's database is $1, but the dump has only $aurora_names. Name one of those in the job's" \
        "variable, or rename one: 'aurora volume export --offsite' the dump, replace the name wherever it stands in" \
        "backquotes, and import it"
}

aurora_check() {
    aurora_connect 600
    aurora_check_tables "$aurora_directory"
}

# Reads the comments of aurora_save_settings, and leaves the next line in aurora_next.
aurora_read_settings() {
    aurora_settings=
    while IFS= read -r aurora_next; do
        case $aurora_next in "$aurora_persist"*) ;; *) return ;; esac
        aurora_settings="$aurora_settings${aurora_next#"$aurora_persist"}
"
    done
}

# Prints the names of the settings that it leaves out: those that this server rejects, those that name files,
# addresses or other servers, and those that a new volume has fixed.
aurora_load_settings() {
    printf %s "$aurora_settings" | while IFS= read -r aurora_pair; do
        case ${aurora_pair%% *} in
        *ssl_* | *_file | *_files | *dir | *_directory | *_path | *socket | *port | *_address | keyring_* | \
            group_replication_* | rpl_semi_sync_* | report_* | server_id | innodb_page_size | lower_case_table_names) false ;;
        *) printf '%s\n' "set persist_only $aurora_pair" | aurora_sql ;;
        esac >/dev/null 2>&1 || printf ' %s' "${aurora_pair%% *}"
    done
}

# Runs the statements of standard input, with these options of the client.
# shellcheck disable=SC2120 # dump_foreign_mysql.sh passes some
aurora_execute() {
    # The client would also print the statement that has failed, with its data.
    aurora_output=$(aurora_sql "$@" 2>&1) || aurora_fail "$(printf '%s\n' "$aurora_output" | tail -n 1)"
    printf '%s\n' "$aurora_output" | sed -n "s/^$aurora_warning//p"
}

# Loads what aurora_save has written. Its first line is in aurora_line.
aurora_load_saved() {
    aurora_read_settings
    aurora_end=
    [ "$aurora_line" != "$aurora_whole" ] || aurora_end=$(aurora_adapt_accounts)
    aurora_others=$({ printf '%s\n' "$aurora_next" && cat && printf '%s\n' "$aurora_end"; } | aurora_execute) || exit

    [ -z "$aurora_database" ] || aurora_require_database "$aurora_database"
    aurora_change=
    [ "$aurora_line" != "$aurora_whole" ] || aurora_change=$(aurora_adapt_user) || exit
    [ -z "$aurora_change" ] || aurora_note "$aurora_change"
    [ -z "$aurora_others" ] || aurora_note "$aurora_others"
}

# shellcheck disable=SC2031 # it keeps its own login
aurora_load() {
    aurora_given=${MYSQL_PWD-}
    aurora_connect 600 "$(sed -n 's/.*GENERATED ROOT PASSWORD: //p' "$MESOS_SANDBOX/stdout" 2>/dev/null)"
    aurora_find_dialect
    aurora_user=$(aurora_setting MARIADB_USER MYSQL_USER) aurora_own=$(aurora_setting MARIADB_PASSWORD MYSQL_PASSWORD)
    aurora_database=$(aurora_setting MARIADB_DATABASE MYSQL_DATABASE)
    aurora_has_database "$aurora_database" || aurora_database=
    read -r aurora_line
    [ "$aurora_line" != "$aurora_whole" ] || aurora_clear

    # The server stops after the load. Until then it takes rows of any size, and runs no event on half of the data.
    if [ "$aurora_login" = root ]; then
        aurora_ask 'set global max_allowed_packet = 1073741824, global log_bin_trust_function_creators = 1' || exit
        aurora_ask 'set global event_scheduler = off' 2>/dev/null
        aurora_session=', sql_log_bin = 0'
    fi

    aurora_settings=
    case $aurora_line in
    'aurora foreign dump: '*) aurora_load_foreign ;;
    *) aurora_load_saved ;;
    esac
    aurora_omitted=$(aurora_load_settings)

    # After the restart, a generated password is unknown. So the list is that of the account which will check it.
    (MYSQL_PWD=$aurora_given aurora_session='' && aurora_connect 30 && aurora_note_tables "$aurora_directory") || exit
    [ -z "$aurora_omitted" ] || aurora_note "these settings are left out:$aurora_omitted"
    aurora_print_notes
}
