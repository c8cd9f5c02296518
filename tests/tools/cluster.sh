#!/bin/sh
# A private PostgreSQL cluster: its own folder, its own Unix socket, no TCP, durable.
#   cluster.sh start DIR [SETTING...]    create it if need be, with these lines in its configuration, and
#                            start it; prints its connection string. With --no-sync among the settings, it never
#                            waits for the disk. fsync = off would do the same, but is a health finding
#   cluster.sh restart DIR   | stop DIR | kill DIR (-9 to all of it) | remove DIR
#   cluster.sh standby DIR PRIMARY   a hot standby of the cluster in the folder PRIMARY
#   cluster.sh promote DIR
#   cluster.sh upgrade DIR OLD       pg_upgrade: takes over the databases of the folder OLD; both are stopped
#   cluster.sh empty DIR     creates a cluster without starting it
#   cluster.sh folder DIR    makes the folder alone, for servers of any user; prints where it is
# EMPTY_CLUSTER names the DIR of a stopped cluster to copy instead of running initdb. CLUSTER_DATA is another place for the data.
# PGBIN names the folder of the server's programs; otherwise the newest of Debian's serves.
# PostgreSQL refuses to run as root: then it runs as the user postgres.
set -eu
uid=$(id -u)

# Makes DIR, or a link in its place to a folder in /var/tmp: where other users have no way to it,
# as in a closed home, and where its path is no name for a socket or in a configuration.
folder() {
    [ ! -e "$1" ] || return 0
    mkdir -p "$(dirname "$1")"
    if serves "$1"; then
        mkdir "$1"
    else
        rm -f "$1"
        ln -s "$(mktemp -d /var/tmp/hookonce.XXXXXX)" "$1"
    fi
    chmod 755 "$1"
}

serves() {
    case $1 in *[!A-Za-z0-9/._+-]*) return 1 ;; esac
    [ ${#1} -le 75 ] || return 1
    [ "$uid" != 0 ] || setpriv --reuid nobody --regid nogroup --clear-groups test -x "${1%/*}"
}

case $1 in start | standby | folder) folder "$2" ;; esac
dir=$(readlink -m "$2")
data=$dir/data
sock=$dir/sock
bin=${PGBIN:-$(ls -d /usr/lib/postgresql/*/bin 2>/dev/null | sort -V | tail -n 1)}
[ -n "$bin" ] || [ "$1" = folder ] || bin=$(command -v initdb) || {
    echo "PostgreSQL's initdb was not found: install the server, or set PGBIN to its directory" >&2
    exit 1
}
bin=${bin%/initdb}

as_pg() {
    if [ "$uid" = 0 ]; then
        setpriv --reuid postgres --regid postgres --clear-groups "$@"
    else
        "$@"
    fi
}

ctl() {
    preload=${LD_PRELOAD:-}
    [ ! -e "$dir/no_sync.so" ] || preload="$preload $dir/no_sync.so"
    as_pg env LD_PRELOAD="$preload" "$bin/pg_ctl" -D "$data" -s -w "$@" >>"$dir/ctl.log" 2>&1 || {
        cat "$dir/ctl.log" >&2
        return 1
    }
}

make_empty() {
    place=${CLUSTER_DATA:-$data}
    rm -rf "$place"
    mkdir -p "${place%/*}"
    [ -z "${CLUSTER_DATA:-}" ] || ln -s "$CLUSTER_DATA" "$data"
    if [ -n "${EMPTY_CLUSTER:-}" ]; then
        cp -a "$EMPTY_CLUSTER/data" "$place"
        return
    fi
    mkdir "$place"
    [ "$uid" != 0 ] || chown postgres "$place"
    as_pg "$bin/initdb" -D "$data" -U postgres -A trust -E UTF8 --locale=C.UTF-8 --no-sync \
        >"$dir/initdb.log" 2>&1 || {
        cat "$dir/initdb.log" >&2
        exit 1
    }
}

create() {
    mkdir -p "$sock"
    [ "$uid" != 0 ] || chown postgres "$dir" "$sock"
    ! grep -qs '^unix_socket_directories' "$data/postgresql.conf" || return 0 # written last
    rm -rf "$data"
    make_empty
    # fsync, synchronous_commit and full_page_writes stay on, as they are by default
    cat >>"$data/postgresql.conf" <<CONF
listen_addresses = ''
unix_socket_directories = '$sock'
unix_socket_permissions = 0777
max_connections = 60
logging_collector = off
log_min_messages = warning
log_line_prefix = '%m [%p] '
$(printf '%s\n' "$@" | sed '/^--no-sync$/d')
CONF
}

# A copy of the running cluster in $1, which then follows it.
follow() {
    mkdir -p "$sock"
    [ "$uid" != 0 ] || chown postgres "$dir" "$sock"
    as_pg "$bin/pg_basebackup" -h "$1/sock" -U postgres -D "$data" -R -X stream -c fast --no-sync
    [ ! -e "$1/no_sync.so" ] || cp "$1/no_sync.so" "$dir"
    echo "unix_socket_directories = '$sock'" >>"$data/postgresql.conf"
}

running() {
    # the pid that a crash left behind may be another program's by now
    pid=$(head -n 1 "$data/postmaster.pid" 2>/dev/null) &&
        grep -qF -e "$data" "/proc/$pid/cmdline" 2>/dev/null
}

case $1 in
folder) echo "$dir" ;;
empty)
    mkdir -p "$dir"
    [ "$uid" != 0 ] || chown postgres "$dir"
    make_empty
    ;;
start)
    shift 2
    case " $* " in *" --no-sync "*)
        [ -e "$dir/no_sync.so" ] || cc -shared -fPIC -o "$dir/no_sync.so" "$(dirname "$0")/no_sync.c" ;;
    esac
    create "$@"
    running || ctl -l "$dir/server.log" start
    echo "host=$sock user=postgres dbname=postgres"
    ;;
standby)
    follow "$3"
    ctl -l "$dir/server.log" start
    echo "host=$sock user=postgres dbname=postgres"
    ;;
promote) ctl promote ;;
upgrade)
    cd "$dir" # where it leaves its files
    as_pg "$bin/pg_upgrade" -b "$bin" -B "$bin" -d "$3/data" -D "$data" -s "$sock" -U postgres
    ;;
restart) ctl -m fast -l "$dir/server.log" restart ;;
stop) ! running || ctl -m fast stop ;;
kill)
    running || exit 0
    kill -STOP "$pid" # or it would make one more process meanwhile
    while ps -o stat= -p "$pid" | grep -q '^[^TtZ]'; do sleep 0.02; done # a fork that has begun still completes
    all=$(echo $(ps -o pid= --ppid "$pid") "$pid")
    kill -9 $all 2>/dev/null || true
    # a busy machine takes its time: until then their shared memory is in use
    while ps -o stat= -p "$all" | grep -q '^[^Z]'; do sleep 0.02; done
    rm -f "$data/postmaster.pid" "$sock"/.s.PGSQL.* # its pid may live on as a zombie
    ;;
remove)
    ! running || ctl -m immediate stop
    rm -rf "$dir" "$2"
    ;;
*)
    echo "usage: cluster.sh start|restart|stop|kill|remove|standby|promote|empty|folder DIR" >&2
    exit 2
    ;;
esac
