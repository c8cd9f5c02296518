#!/bin/sh
# spawn-fcgi.sh [responder | dashboard]
# Runs hookonce.fcgi behind a Unix socket, for lighttpd-spawn.conf, apache-proxy-fcgi.conf and nginx.conf;
# or the dashboard, for page-*-socket.conf and page-nginx.conf. hookonce.init starts it as root, and so can
# your own supervisor: it stays in the foreground, and on SIGTERM each process finishes its request and exits.
set -eu
case ${1:-responder} in
responder)
    program=/usr/local/lib/hookonce/hookonce.fcgi
    socket=/run/hookonce/hookonce.sock
    # Each process has one database connection per site and commits concurrent deliveries in batches.
    processes=8
    ;;
dashboard)
    program=/usr/local/lib/hookonce/hookonce-page.cgi
    socket=/run/hookonce/page.sock
    # A download occupies a process.
    processes=2
    ;;
*)
    echo "usage: $0 [responder | dashboard]" >&2
    exit 2
    ;;
esac
# A dedicated user keeps the secrets from the web server, whose group can only connect.
user=${HOOKONCE_USER:-hookonce}
webserver=${HOOKONCE_WEB_GROUP:-www-data}
export HOOKONCE_CONF=/etc/hookonce.conf

fail() {
    echo "spawn-fcgi.sh: $1" >&2
    exit 1
}
command -v spawn-fcgi >/dev/null || fail "install the package spawn-fcgi"
[ -x /usr/bin/multiwatch ] || fail "install the package multiwatch"
[ -x /usr/bin/setpriv ] || fail "install the package that has setpriv: util-linux, or setpriv"
id "$user" >/dev/null 2>&1 || fail "create the user $user: useradd --system --user-group --home-dir /var/lib/hookonce/home $user"
group=${HOOKONCE_GROUP:-$(id -gn "$user")}

# /run is emptied at boot. The directory is root's, as under systemd: spawn-fcgi sets the socket's owner by its
# name, so a user who could put a link there would get the link's target.
install -d -o root -g root -m 0755 "${socket%/*}"

# spawn-fcgi replaces a stale socket, but not one in use. Without -M the umask would set the mode. Do
# not use a TCP port: anyone who can connect can terminate hookonce.fcgi.
# setpriv terminates the processes when multiwatch dies, even by kill -9, which frees the socket.
# multiwatch inherits this script's process id, $$: a process with another parent was orphaned before
# setpriv took effect, and exits.
# multiwatch gives up on a process that keeps ending within -t milliseconds of its start.
exec spawn-fcgi -n -s "$socket" -M 0660 -U "$user" -G "$webserver" -u "$user" -g "$group" -- \
    /usr/bin/multiwatch -f "$processes" -t 500 -- /usr/bin/setpriv --pdeathsig TERM \
    /bin/sh -c '[ "$PPID" = "$0" ] && exec "$1"' "$$" "$program"
