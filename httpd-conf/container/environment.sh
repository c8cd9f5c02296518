# shellcheck shell=bash
# Turns the container's variables into a configuration. Sourced by serve.sh and hookonce.sh.
# Secrets and URLs with credentials are referenced as env:NAME, so they are never parsed or written to a file.

runtime=/tmp/hookonce-container-$EUID
spool=/var/lib/hookonce/spool
hookonce=/usr/local/libexec/hookonce
export XDG_STATE_HOME=$runtime # for hookonce serve, and the commands that look for it

# Exits with hookonce's status for an invalid configuration.
fail() {
    echo "hookonce: $*" >&2
    exit 3
}

# Prints a text file as UTF-8. Windows PowerShell writes UTF-16.
print_text() {
    if cmp -s -n 2 -- "$1" <(printf '\xff\xfe') || cmp -s -n 2 -- "$1" <(printf '\xfe\xff'); then
        iconv -f UTF-16 -t UTF-8 <"$1"
    else
        cat <"$1"
    fi
}

# Replaces each NAME_FILE with NAME. The files are not passed on as file:PATH, because container
# engines mount secrets world-readable, which hookonce rejects.
read_variable_files() {
    local variable name value
    for variable in "${!HOOKONCE_@}" DATABASE_URL_FILE PGPASSWORD_FILE; do
        [[ $variable == *_FILE && -n ${!variable:-} ]] || continue
        name=${variable%_FILE}
        [ -z "${!name:-}" ] || fail "$name and $variable are both set: remove one"
        [[ -f ${!variable} && -r ${!variable} ]] || fail "$variable must name a file that uid $EUID can read"
        value=$(print_text "${!variable}") || fail "the file in $variable is not valid text: save it as UTF-8"
        value=${value#$'\xef\xbb\xbf'}
        value=${value%$'\r'}
        [ -n "$value" ] || fail "the file in $variable is empty"
        export "$name=$value"
        unset "$variable"
    done
}

read_variables() {
    read_variable_files
}

has_own_configuration() {
    [[ -n ${HOOKONCE_CONF:-} || -e /etc/hookonce.conf ]]
}

require() {
    [ -n "${!1:-}" ] || fail "$1 is not set: set it to $2, or mount a configuration at /etc/hookonce.conf"
}

# check NAME PATTERN DESCRIPTION: for values that are written into a file, where they must not add syntax.
check() {
    local value=${!1:-} shown hint=
    [[ -n $value && ! $value =~ ^$2$ ]] || return 0
    shown=", not [${value//[^[:print:]]/?}]"
    [[ $value != *[/@]* ]] || shown= # a URL may have credentials
    [[ $value != [\"\'[:space:]]* && $value != *[[:space:]] ]] ||
        hint=": remove the quotes and spaces around every value, because docker run keeps them"
    fail "$1 must be $3$shown$hint"
}

check_variables() {
    require HOOKONCE_PROVIDER "the provider's name, such as stripe"
    require HOOKONCE_SECRET "the provider's signing secret"
    require DATABASE_URL "a connection string, such as postgresql://hookonce@database/hookonce"
    check HOOKONCE_PROVIDER '[A-Za-z0-9_-]+' "one of the names that hookonce providers lists"
    check HOOKONCE_ENDPOINT '[A-Za-z0-9_-]{1,40}' "1 to 40 letters, digits, hyphens and underscores"
    check HOOKONCE_CONCURRENCY '(auto|unrelated|[1-9][0-9]?|1[0-9][0-9]|2[0-4][0-9]|25[0-6])' "a number from 1 to 256, auto or unrelated"
    check HOOKONCE_SPOOL '(on|off)' "on or off"
    check HOOKONCE_URL 'https?://[^[:space:]]+' "a URL that begins with https:// or http:// and has no spaces"
    check HOOKONCE_FORWARD '(off|https?://[^[:space:]]+)' "off, or a URL that begins with https:// or http:// and has no spaces"
}

# print_configuration [on|off]: whether the endpoint spools; without it, the key is left out.
# A spool that an earlier container has left is replayed in any case.
print_configuration() {
    local provider=${HOOKONCE_PROVIDER,,} spools=${1:-}
    if [[ $spools == on || -d $spool ]]; then
        echo "spool = $spool"
    fi
    [ -z "${HOOKONCE_APPLICATION_SECRET:-}" ] || echo "application_secret = env:HOOKONCE_APPLICATION_SECRET"
    printf '%s\n' "database = env:DATABASE_URL" "healthz = on" \
        "dashboard_operators = admin" "" "[endpoint ${HOOKONCE_ENDPOINT:-$provider}]" "path = /webhooks/$provider" \
        "provider = $provider" "secret = env:HOOKONCE_SECRET"
    [ -z "${HOOKONCE_OLD_SECRET:-}" ] || echo "old_secret = env:HOOKONCE_OLD_SECRET"
    # Supabase treats the response as a decision, which a spooled delivery cannot give.
    [[ -z $spools || $provider == supabase ]] || echo "spool = $spools"
    [ -z "${HOOKONCE_URL:-}" ] || echo "url = $HOOKONCE_URL"
    case ${HOOKONCE_FORWARD:-} in
    off) echo "forward = off" ;;
    ?*) echo "forward = env:HOOKONCE_FORWARD" ;;
    esac
    [ -z "${HOOKONCE_CONCURRENCY:-}" ] || [ "${HOOKONCE_FORWARD:-}" = off ] || echo "concurrency = $HOOKONCE_CONCURRENCY"
    [ -z "${HOOKONCE_ALERT_WEBHOOK:-}" ] ||
        printf '%s\n' "" "[alerts]" "webhook = env:HOOKONCE_ALERT_WEBHOOK" "state = /var/lib/hookonce/alerts"
}

make_runtime_directory() {
    install -d -m 700 "$runtime" || fail "/tmp is not writable: with a read-only root file system, add --tmpfs /tmp"
}

# default_spooling FILE: acknowledging from a disk that ends with the container loses events. So the endpoint spools only
# if a spool has outlived an earlier container, or if hookonce chooses one by itself, because the provider never retries.
default_spooling() {
    if [[ -d $spool || $($hookonce config --config "$1" 2>/dev/null) == *$'\nspool = /'* ]]; then
        echo on
    else
        echo off
    fi
}

# An existing file is kept, because the running programs would reload a new one.
use_generated_configuration() {
    local spools
    export HOOKONCE_CONF=$runtime/hookonce.conf
    [ ! -e "$HOOKONCE_CONF" ] || return 0
    check_variables
    make_runtime_directory
    print_configuration | install -m 600 /dev/stdin "$HOOKONCE_CONF.$$"
    spools=${HOOKONCE_SPOOL:-$(default_spooling "$HOOKONCE_CONF.$$")}
    print_configuration "$spools" >"$HOOKONCE_CONF.$$"
    mv "$HOOKONCE_CONF.$$" "$HOOKONCE_CONF"
}
