#!/bin/sh
# Runs PostgreSQL's programs for hookonce backup, in which this script is embedded. The arguments are a function's name
# and its arguments. step.c has chosen the user and the environment, and reports what goes to standard error.
set -eu
umask 077
TAB=$(printf '\t')

fail() {
    echo "$*" >&2
    exit 1
}

# Lists the installations that have a program, as "MAJOR DIRECTORY", oldest first.
installations() { # PROGRAM
    for path in /usr/lib/postgresql/*/bin /usr/pgsql-*/bin /usr/local/pgsql/bin /usr/local/bin /usr/bin; do
        path=$(readlink -f "$path/$1") || continue
        path=${path%/*}
        [ -x "$path/$1" ] || continue # also skips Debian's links to pg_wrapper
        echo "$("$path/$1" --version | sed 's/^[^0-9]*\([0-9]*\).*/\1/') $path"
    done | sort -n
}

# Sets major and bin to the oldest installation that is new enough. A later pg_dump than the server's works too, but
# that server may be unable to restore its dumps, as verify then says.
choose() { # PROGRAM MAJOR
    found=$(installations "$1" | awk -v needed="$2" '$1 >= needed { print; exit }')
    [ -n "$found" ] || fail "$1 of PostgreSQL $2 or later is not installed on this host"
    major=${found%% *} bin=${found#* }
}

# The database's owner may have set a search_path, so the superuser qualifies every name.
is_same_server() { # MAJOR STARTED
    choose psql "$1"
    [ "$("$bin/psql" -XAtw -c "SELECT pg_catalog.encode(pg_catalog.timestamptz_send(pg_catalog.pg_postmaster_start_time()), 'hex')")" = "$2" ]
}

# Writes the dump to standard output. Without the columns' compression methods, it also restores on a server without LZ4.
dump() { # MAJOR
    choose pg_dump "$1"
    set -- --format=custom --no-password --lock-wait-timeout=10min
    [ "$major" -lt 14 ] || set -- "$@" --no-toast-compression
    exec "$bin/pg_dump" "$@"
}

# Sets pg_restore to the newest one, which can read the dumps of all others.
choose_pg_restore() {
    newest=$(installations pg_restore | tail -n 1)
    [ -n "$newest" ] || fail "pg_restore is not installed on this host"
    pg_restore=${newest#* }/pg_restore
}

# Lists the events and the audit log of the dump on standard input, in lines that begin with a key and a time. A key has
# the seconds and microseconds at which its row was written. They tell the row from a later one with the same id, and
# are the same in every time zone. The lines of the audit log go on with the number of events that a purge has deleted,
# which purge_describe has noted, and with 1 for a restore. An application may have a webhook_inbox of its own.
#
# mawk reads a long line in quadratic time. So each field gets a line of its own, of which awk sees only the start.
list_history() { # FILE
    choose_pg_restore
    { "$pg_restore" --data-only --table=webhook_inbox --table=hookonce_actions --file=- && touch "$1.whole"; } |
        tr '\t' '\n' | cut -b -65536 | awk '
        function begin_line(kind, id, time,    seconds) {
            seconds = substr(time, 18); sub(/[-+].*/, "", seconds)
            return kind " " id " " seconds "\t" time
        }
        function noted(what) {
            return match(row["note"], "[0-9]+ " what) ? substr(row["note"], RSTART, RLENGTH) + 0 : 0
        }
        table == "" {
            if (!sub(/^COPY .*\.(webhook_inbox|hookonce_actions) \(/, "")) next
            split("", row)
            columns = split($0, names, /, |\) FROM stdin;$/) - 1
            for (n = columns; n > 0; n--) row[names[n]] = ""
            table = ("last_delivery_at" in row) ? "inbox" : ("changed" in row) ? "log" : "other"
            next
        }
        $0 == "\\." { table = ""; next }
        { row[names[++n]] = $0; if (n < columns) next; n = 0 }
        table == "inbox" { print begin_line("event", row["event_id"], row["received_at"]) }
        table == "log" {
            purged = row["command"] ~ /^purge/ ? noted("receipts deleted") + noted("dead-lettered receipts discarded") : 0
            printf "%s\t%d\t%d\n", begin_line("action", row["id"], row["at"]), purged, row["command"] ~ /^migrate.* --restored/
        }' >"$1"
    [ -e "$1.whole" ] || fail "the dump cannot be read"
    sort -S 32M -T . -t "$TAB" -k 1,1 -o "$1" "$1"
}

# Compares the lists old and new. struct difference in history.c describes the output.
compare_histories() { # RECENT-SINCE PURGED-UNTIL
    join -t "$TAB" -v 1 old new >gone
    join -t "$TAB" -v 2 old new >added
    awk -F '\t' -v recent_since="$1" -v purged_until="$2" '
        FILENAME == "old" && /^event/ { if (had++ == 0 || $2 < first) first = $2 }
        FILENAME == "gone" && /^event/ { missing++; recent += ($2 >= recent_since) }
        FILENAME == "added" && /^event/ { earlier += ($2 < first) }
        FILENAME == "added" && /^action/ { restores += $4; if ($2 < purged_until) purged += $3 }
        END { printf "%d %d %d %d %d %d\n", had, missing, recent, earlier, purged, restores }' old gone added
}

sql() { # ROLE [OPTION...]
    "$bin/psql" -XAtq -v ON_ERROR_STOP=1 -U "$@"
}

dumped() { # WORDS
    sed -n "s/^; *Dumped $1 version: \([0-9]*\).*/\1/p" contents | head -n 1
}

# Sets bin to a server that is as new as the program that wrote the dump.
choose_server() {
    choose_pg_restore
    "$pg_restore" --list dump >contents
    writer=$(dumped 'by pg_dump') source=$(dumped 'from database')
    choose initdb "$writer"
    "$bin/pg_restore" --schema-only --create --file=definitions dump
}

# The server stays in this script's process group, and is reachable only by a socket in the private directory.
start_server() {
    "$bin/initdb" --no-sync --auth=trust --username=postgres --encoding=UTF8 --locale=C data >/dev/null
    "$bin/postgres" -D data -k "$PWD" -F -c listen_addresses= -c autovacuum=off -c logging_collector=off -c shared_buffers=16MB \
        -c wal_level=minimal -c max_wal_senders=0 -c max_wal_size=64MB >log 2>&1 &
    server=$!
    export PGHOST="$PWD" PGDATABASE=scratch
    until "$bin/pg_isready" -q; do
        kill -0 $server 2>/dev/null || fail "the temporary server has not started: $(cat log)"
        sleep 0.1
    done
}

# A constraint or an index may depend on the locale, so the database gets its own, if this host has that.
create_database() {
    sql postgres -d postgres -c 'CREATE ROLE verifier LOGIN'
    own=$(sed -n -E "s/^CREATE DATABASE .* (LOCALE|LC_CTYPE) = '([A-Za-z0-9_.@-]+)'.*/\2/p" definitions | head -n 1)
    for locale in $own C.UTF-8 C; do
        ! sql postgres -d postgres -c "CREATE DATABASE scratch OWNER verifier TEMPLATE template0 LOCALE '$locale'" 2>refusal || return 0
    done
    fail "$(cat refusal)"
}

# Most extensions need a superuser, who takes only their names and schemas from the dump, and then can no longer log in.
create_extensions() {
    sed -n -E 's/^CREATE EXTENSION IF NOT EXISTS "?([a-z0-9_-]+)"? WITH SCHEMA "?([^"]+)"?;$/\1 \2/p' definitions >extensions
    while read -r extension schema; do
        [ "$schema" = pg_catalog ] || printf 'CREATE SCHEMA IF NOT EXISTS "%s" AUTHORIZATION verifier;\n' "$schema"
        printf 'CREATE EXTENSION IF NOT EXISTS "%s" SCHEMA "%s";\n' "$extension" "$schema"
        grep -v -F " SCHEMA - $schema " contents >others
        mv others contents
    done <extensions >statements
    sql postgres -c 'SET client_min_messages = error' -f statements -c 'ALTER ROLE postgres NOLOGIN'
}

# The role logs in itself, so RESET ROLE gains the dump's code nothing. What is left out holds no data, and needs a
# superuser or the server's other roles.
restore() {
    sed -i -E '/^[0-9; ]* (EVENT TRIGGER|POLICY|ROW SECURITY) /d' contents
    "$bin/pg_restore" --username=verifier --dbname=scratch --use-list=contents --exit-on-error --no-owner --no-acl --no-comments \
        --no-tablespaces --no-publications --no-subscriptions --no-security-labels dump ||
        fail "the newest dump does not restore as an ordinary role. If one of its objects needs a superuser, test it by hand," \
            "with the first step of \"Restore by hand\" in the guide restore.md"
}

# An application may have a webhook_inbox of its own, in another schema.
report() {
    sql verifier >result <<'SQL'
SELECT format($$SELECT 'the newest dump restores, and '
                       || coalesce('its last event arrived at ' || to_char(max(received_at), 'YYYY-MM-DD HH24:MI:SS'), 'has no events')
                  FROM %s$$, oid::regclass)
  FROM pg_class
 WHERE relname = 'webhook_inbox' AND relnamespace IN (SELECT relnamespace FROM pg_class WHERE relname = 'hookonce_versions') \gexec
SQL
    [ -s result ] || fail "the newest dump has no inbox"
    cat result
}

# Names what the test has done without, but a real restore needs. Every server has postgres, and setup creates the role.
report_needs() { # SERVICES-ROLE
    [ "$writer" = "$source" ] ||
        echo "warning: this dump needs PostgreSQL $writer or later, but your server has version $source." \
            "Install pg_dump $source on this host, and run sudo hookonce backup run"
    roles=$(sed -n -E -e '/^CREATE POLICY /s/ (USING|WITH CHECK) .*/;/' -e 's/ WITH GRANT OPTION;$/;/' \
        -e 's/^(ALTER .* OWNER|GRANT .*|CREATE POLICY .*) TO (.*);$/\2/p' definitions |
        awk -F ', ' -v own="$1" '{ for (n = 1; n <= NF; n++) if ($n !~ /^(PUBLIC|postgres|pg_.*)$/ && $n != own && $n != "\"" own "\"") print $n }' |
        sort -u | paste -s -d ' ' -)
    [ -z "$roles" ] || echo "on another server, it needs these roles: $roles"
    tablespaces=$(sed -n "s/^SET default_tablespace = \([^'].*\);$/\1/p" definitions | sort -u | paste -s -d ' ' -)
    [ -z "$tablespaces" ] || echo "on another server, it needs these tablespaces: $tablespaces"
}

# QUIT makes the server shut down at once.
clean_up() {
    trap '' TERM
    [ -z "$server" ] || kill -QUIT "$server" 2>/dev/null || true
    wait
    rm -rf "$directory"
}

# Restores the dump on standard input in a temporary cluster. The real server gets no load, role or database from that.
verify() { # DIRECTORY SERVICES-ROLE
    directory=$(mktemp -d "$1/XXXXXX") server=
    trap clean_up EXIT
    trap 'exit 1' TERM
    cd "$directory"
    cat >dump
    choose_server
    start_server
    create_database
    create_extensions
    restore & # in the background, so that a signal is handled at once
    wait $!
    report
    report_needs "$2"
}

# The remaining functions serve backup restore, and read the dump on standard input.

digest() {
    sha256sum
}

list_contents() {
    choose_pg_restore
    "$pg_restore" --list --create
}

# Prints the statements that match a pattern, among those about the dumped database itself and those of the listed entries.
# The database gets another name. A setting's value may have several lines, and any role can write one, so only a line
# outside quotes begins a statement.
database_statements() { # PATTERN NAME [ENTRIES]
    choose_pg_restore
    script=$("$pg_restore" --create --use-list=/dev/fd/3 --file=- 3<<LIST
${3:-}
LIST
    )
    printf '%s\n' "$script" | awk -v pattern="$1" -v name="$2" -v apostrophe="'" '
        quote == "" && /^(--|\\)/ { next }
        quote == "" { wanted = $0 ~ pattern; sub(/DATABASE ("([^"]|"")*"|[^ ;]+)/, "DATABASE " name) }
        wanted { print }
        {
            for (n = 1; n <= length($0); n++) {
                character = substr($0, n, 1)
                if (character == quote) quote = ""
                else if (quote == "" && (character == apostrophe || character == "\"")) quote = character
            }
        }'
}

creation() { # NAME
    database_statements '^CREATE DATABASE ' "$1"
}

properties() { # NAME ENTRIES-OF-THE-PRIVILEGES
    database_statements '^(ALTER DATABASE|ALTER ROLE|GRANT|REVOKE) ' "$1" "$2"
}

grants() { # NAME ENTRIES-OF-THE-PRIVILEGES
    database_statements '^(GRANT|REVOKE|ALTER DEFAULT PRIVILEGES) ' "$1" "$2"
}

origin() {
    choose_pg_restore
    "$pg_restore" --data-only --table=hookonce_origin --file=-
}

load() { # MAJOR DATABASE
    choose pg_restore "$1"
    exec "$bin/pg_restore" --single-transaction --no-privileges --no-password --username=postgres --dbname="$2"
}

"$@"
