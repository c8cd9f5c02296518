#!/bin/sh
# Runs PostgreSQL's programs for hookonce backup, in which this script is embedded. The arguments are a function's name
# and its arguments. step.c has chosen the user and the environment, and reports what goes to standard error.
set -eu
umask 077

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
# that server may be unable to restore its dumps.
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

sql() { # ROLE [OPTION...]
    "$bin/psql" -XAtq -v ON_ERROR_STOP=1 -U "$@"
}

# Sets bin to a server that is as new as the program that wrote the dump.
choose_server() {
    newest=$(installations pg_restore | tail -n 1)
    [ -n "$newest" ] || fail "pg_restore is not installed on this host"
    "${newest#* }/pg_restore" --list dump >contents
    choose initdb "$(sed -n 's/^; *Dumped by pg_dump version: \([0-9]*\).*/\1/p' contents | head -n 1)"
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

# Most extensions need a superuser, who takes only their names and schemas from the dump, and then can no longer log in.
create_database() {
    sql postgres -d postgres -c 'CREATE ROLE verifier LOGIN' -c 'CREATE DATABASE scratch OWNER verifier'
    "$bin/pg_restore" --section=pre-data --file=definitions dump
    sed -n 's/^CREATE EXTENSION IF NOT EXISTS "\{0,1\}\([a-z0-9_-]*\)"\{0,1\} WITH SCHEMA \([a-z0-9_]*\);$/\1 \2/p' definitions >extensions
    while read -r extension schema; do
        [ "$schema" = pg_catalog ] || echo "CREATE SCHEMA IF NOT EXISTS \"$schema\" AUTHORIZATION verifier;"
        echo "CREATE EXTENSION IF NOT EXISTS \"$extension\" SCHEMA \"$schema\";"
        sed -i "/^[0-9; ]* SCHEMA - $schema /d" contents
    done <extensions >statements
    sql postgres -c 'SET client_min_messages = error' -f statements -c 'ALTER ROLE postgres NOLOGIN'
}

# The role logs in itself, so RESET ROLE gains the dump's code nothing. What is left out holds no data, and needs a
# superuser or the server's other roles.
restore() {
    sed -i -E '/^[0-9; ]* (EVENT TRIGGER|POLICY) /d' contents
    "$bin/pg_restore" --username=verifier --dbname=scratch --use-list=contents --exit-on-error --no-owner --no-acl --no-comments \
        --no-tablespaces --no-publications --no-subscriptions --no-security-labels dump ||
        fail "the newest dump does not restore as an ordinary role. If one of its objects needs a superuser, test it by hand," \
            "with the commands that create billing_new in the guide backup.md"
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

# QUIT makes the server shut down at once.
clean_up() {
    trap '' TERM
    [ -z "$server" ] || kill -QUIT "$server" 2>/dev/null || true
    wait
    rm -rf "$directory"
}

# Restores the dump on standard input in a temporary cluster. The real server gets no load, role or database from that.
verify() { # DIRECTORY
    directory=$(mktemp -d "$1/XXXXXX") server=
    trap clean_up EXIT
    trap 'exit 1' TERM
    cd "$directory"
    cat >dump
    choose_server
    start_server
    create_database
    restore & # in the background, so that a signal is handled at once
    wait $!
    report
}

"$@"
