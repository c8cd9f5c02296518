#!/bin/bash
# The container's command, hookonce-serve: turns the container's variables into options of hookonce serve.
set -euo pipefail
# shellcheck source=httpd-conf/container/environment.sh
. /usr/local/lib/hookonce/container/environment.sh

prepare_configuration() {
    rm -rf "$runtime" # left by the previous start
    make_runtime_directory
    read_variables
    has_own_configuration || use_generated_configuration
    export HOOKONCE_CONF=${HOOKONCE_CONF:-/etc/hookonce.conf}
    [ ! -d "$HOOKONCE_CONF" ] || fail "$HOOKONCE_CONF is a directory: check that the mounted file exists on the host"
    settings=$($hookonce config) && return 0
    [[ $HOOKONCE_CONF != "$runtime"/* ]] ||
        fail "that file is generated from the container's variables: the key url comes from HOOKONCE_URL, and so on"
    [ -n "$settings" ] || exit 3 # config prints them if events can be received despite the error
}

has_spool() {
    grep -qx "spool = $spool" <<<"$settings"
}

explain_spool() {
    [[ -z ${HOOKONCE_SPOOL:-} && ! -d $spool ]] || return 0
    if has_spool; then
        echo "hookonce: deliveries are spooled while the database is down: ${spool%/*} must be a volume that outlives the container" >&2
    elif [[ $HOOKONCE_CONF == "$runtime"/* ]]; then
        echo "hookonce: there is no spool, so deliveries get an error while the database is down." \
            "If ${spool%/*} is a volume that outlives the container, set HOOKONCE_SPOOL=on" >&2
    fi
}

spool_was_requested() {
    if [[ $HOOKONCE_CONF == "$runtime"/* ]]; then
        [[ ${HOOKONCE_SPOOL:-} == on || -d $spool ]]
    else
        print_text "$HOOKONCE_CONF" | grep -i '^[[:space:]]*spool[[:space:]]*=' >/dev/null
    fi
}

# The mode is set on each start, because Kubernetes opens a volume's files to its fsGroup.
# Receiving goes on without a spool that nobody has asked for, and the health check reports it.
prepare_spool() {
    local problem="uid $EUID cannot use $spool: mount a writable volume at ${spool%/*}, and let this uid own the spool"
    has_spool || return 0
    install -d -m 700 "$spool" && [ -O "$spool" ] && sync "${spool%/*}" && return 0
    ! spool_was_requested || fail "$problem"
    echo "hookonce: $problem" >&2
}

# The mounted file is not copied, so that an edit takes effect at once.
prepare_logins() {
    logins=/dev/null
    if [ -e /etc/hookonce.users ]; then
        logins=/etc/hookonce.users
        [[ ! -d $logins && -r $logins ]] || fail "uid $EUID cannot read the file $logins"
    fi
    if [ -n "${HOOKONCE_DASHBOARD_PASSWORD:-}" ]; then
        export HOOKONCE_SERVE_ADMIN_FILE=$runtime/admin
        echo "admin:{SHA}$(printf %s "$HOOKONCE_DASHBOARD_PASSWORD" | openssl sha1 -binary | base64)" >"$HOOKONCE_SERVE_ADMIN_FILE"
    elif [ "$logins" = /dev/null ]; then
        echo "hookonce: the dashboard has no login: set HOOKONCE_DASHBOARD_PASSWORD" >&2
    fi
}

print_addresses() {
    if grep -qs . /proc/net/if_inet6; then printf '[::]'; else printf 0.0.0.0; fi
    # The guides' commands use http://localhost.
    if [[ -z ${PORT:-} && $(cat /proc/sys/net/ipv4/ip_unprivileged_port_start 2>/dev/null) == 0 ]]; then
        printf ' 127.0.0.1:80'
    fi
}

trap 'exit 0' TERM INT HUP # the first process of a container ignores signals by default
check PORT '[1-9][0-9]{0,4}' "a port number"
prepare_configuration
explain_spool
prepare_spool
prepare_logins
export HOOKONCE_SERVE_KEEP_USER=1 # also as uid 0, whoever owns a mounted configuration
exec $hookonce serve --raw-log --port "${PORT:-8080}" --listen "$(print_addresses)" --logins "$logins" \
    --purge="${HOOKONCE_PURGE_OPTIONS:-}"
