#!/bin/sh
# run-part.sh responder | dashboard | worker | dispatcher
# Runs one part of hookonce for a supervisor, which starts this script as root. The part takes over the script's
# process, stays in the foreground, and finishes its current work on SIGTERM.
set -eu
export PATH=/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin
export HOOKONCE_CONF=/etc/hookonce.conf
export HOME=/var/lib/hookonce/home

# hookonce setup gives this directory to the user that it has chosen for the services.
owner=$(stat -L -c %U /var/lib/hookonce 2>/dev/null) && [ "$owner" != root ] || owner=hookonce
export HOOKONCE_USER="${HOOKONCE_USER:-$owner}"

case ${1:-} in
responder | dashboard | worker | dispatcher) ;;
*)
    echo "usage: $0 responder | dashboard | worker | dispatcher" >&2
    exit 2
    ;;
esac
if [ ! -e $HOOKONCE_CONF ]; then
    echo "run-part.sh: $HOOKONCE_CONF does not exist: run sudo hookonce setup" >&2
    exit 1
fi
group=$(id -g "$HOOKONCE_USER")
become="setpriv --reuid $(id -u "$HOOKONCE_USER") --regid $group --init-groups"

cd /
# For the spool and the state of alerts, and for log = /var/log/hookonce/hookonce.log.
mkdir -p /var/lib/hookonce /var/log/hookonce
chown "$HOOKONCE_USER" /var/lib/hookonce /var/log/hookonce
umask 077
# The home for commands. Root does not create it, because the user could have put a link there.
$become mkdir -p $HOME

case $1 in
worker) exec $become hookonce worker --jobs 2 ;;
dispatcher) exec $become hookonce dispatch --jobs 2 ;;
*) exec /usr/local/lib/hookonce/spawn-fcgi.sh "$1" ;;
esac
