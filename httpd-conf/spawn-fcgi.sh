#!/bin/sh
# Runs hookonce.fcgi behind a Unix socket, for lighttpd-spawn.conf, apache-proxy-fcgi.conf
# and nginx.conf. Start it as root from your supervisor; it stays in the foreground, and
# on SIGTERM each process finishes its request and exits.
# Once: adduser --system --group --no-create-home hookonce
set -eu
program=/usr/local/lib/hookonce/hookonce.fcgi
socket=/run/hookonce/hookonce.sock
# Each process has one database connection per site and commits concurrent deliveries in batches.
processes=8
# A dedicated user keeps the secrets from the web server, whose group can only connect.
user=${HOOKONCE_USER:-hookonce}
group=${HOOKONCE_GROUP:-$(id -gn "$user")}
webserver=www-data
export HOOKONCE_CONF=/etc/hookonce.conf

# /run is emptied at boot. Restrict access to the web server's group.
install -d -o "$user" -g "$webserver" -m 0750 "${socket%/*}"

# spawn-fcgi replaces a stale socket, but not one in use. Without -M the umask would set the mode. Do
# not use a TCP port: anyone who can connect can terminate hookonce.fcgi.
# setpriv terminates the processes when multiwatch dies, even by kill -9, which frees the socket.
# multiwatch inherits this script's process id, $$: a process with another parent was orphaned before
# setpriv took effect, and exits.
exec spawn-fcgi -n -s "$socket" -M 0660 -U "$user" -G "$webserver" -u "$user" -g "$group" -- \
    /usr/bin/multiwatch -f "$processes" -- /usr/bin/setpriv --pdeathsig TERM \
    /bin/sh -c '[ "$PPID" = "$0" ] && exec "$1"' "$$" "$program"
