#!/bin/sh
# Runs the README's two commands, make run and make test, on Debian's releases.
# Each run gets a fresh root directory that has only make and sudo, so the commands must install all that they need.
#   tests/tools/debian.sh [RELEASE:USER...]     by default: bookworm:me trixie:root
# The user "me" has sudo. With TESTS=long, the long tests and the style checks run in place of those commands.
# Nothing is left of a root, and each run ends after 45 minutes.
set -eu
cd "$(dirname "$0")/../.."

# A reader's shell may be set up for another server. Each of these would break a program that used it.
other_server="PGHOST=/proc/nowhere PGPORT=1 PGUSER=nobody PGDATABASE=none PGDATA=/proc/nowhere PGSERVICE=none
    PGOPTIONS=--no_such_setting=1 PGCONNECT_TIMEOUT=never"

# The root uses this system's mirror, so it needs the same proxy, and the same rules for the age of an index.
apt_settings() {
    [ -z "${http_proxy:-}" ] || echo "Acquire::http::Proxy \"$http_proxy\";"
    apt-config dump | grep -Ei '^Acquire( |::Check-|::http)'
}

create_root() {
    mmdebstrap --quiet --variant=apt --dpkgopt=force-unsafe-io --include="make sudo passwd" \
        --aptopt="$(apt_settings)" "$release" "$root" "$(tests/tools/mirror.sh)"
    mount --bind "$root" "$root" # the tests' own mount namespaces need / to be a mount point
    mount -t proc proc "$root/proc"
    mount --rbind /dev "$root/dev"
    mount -t tmpfs tmpfs "$root/dev/shm"
    echo "127.0.0.1 localhost $(uname -n)" >"$root/etc/hosts"
    chroot "$root" useradd --create-home me
    echo 'me ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/me"
}

# The home is closed to the users of the servers that root's tests start.
copy_source() {
    mkdir -p "$root$checkout"
    tar -c --exclude='./build*' --exclude=./var --exclude=./.git . | tar -x -C "$root$checkout"
    chroot "$root" chown -R "$user:" "$home"
    chmod 700 "$root$home"
}

# Runs a command in the source's directory, with the environment of the user's login. The root is moved to /, because a
# process in a plain chroot may not create a user namespace, and leaves the chroot when it enters a mount namespace.
within() {
    unshare --mount sh -ec 'cd "$0"; mount --move . /; exec chroot . "$@"' "$root" \
        setpriv --reuid "$user" --regid "$user" --init-groups env -i --chdir="$checkout" \
        LANG=C.UTF-8 HOME="$home" PATH="$path" CI="${CI:-}" $other_server "$@"
}

# Ends the demo as Ctrl-C does, with a signal to its process group. make then fails, so the last message is the verdict.
run_demo() {
    within env --default-signal=INT setsid sh -c 'echo $$ && exec make run' 2>&1 | {
        read -r group
        stopped=false
        while IFS= read -r line; do
            printf '%s\n' "$line"
            case $line in
            "Following the log:") kill -INT "-$group" ;;
            "Stopped, and removed var/demo.") stopped=true ;;
            esac
        done
        $stopped
    }
}

# The verdict of these style checks depends on the version of a tool from Debian.
run_long_checks() {
    within make test-long
    within make -s style-deps
    within make -s "-j$(nproc)" check-format check-man check-scripts
}

cannot() {
    echo "cannot test in a fresh root: $1" >&2
    exit 1
}

# In namespaces of its own, so that no mount and no process outlives it.
if [ "${1:-}" = --inside ]; then
    root=$2 release=$3 user=$4
    case $user in
    root) home=/root path=/usr/sbin:/usr/bin:/sbin:/bin ;;
    *) home=/home/$user path=/usr/bin:/bin ;;
    esac
    checkout="$home/Zoë's Downloads/hookonce"
    create_root
    copy_source
    if [ "${TESTS:-}" = long ]; then
        run_long_checks
    else
        run_demo
        within make test
    fi
    exit
fi

[ "$(id -u)" = 0 ] || cannot "this takes root"
unshare --mount-proc --pid --fork true || cannot "this takes the right to mount, in a container that of --privileged"
tests/packages.sh mmdebstrap
root='' failed=''
trap 'rm -rf --one-file-system "$root"' EXIT
trap 'exit 130' INT TERM HUP
[ $# -gt 0 ] || set -- bookworm:me trixie:root
for run in "$@"; do
    release=${run%:*} user=${run#*:}
    [ "$user" = me ] || [ "$user" = root ] || cannot "write $release:me or $release:root"
    began=$(date +%s) result=passed
    root=$(mktemp -d "/var/tmp/hookonce-$release.XXXXXX")
    timeout --foreground --signal=KILL 45m unshare --mount-proc --pid --fork --kill-child \
        tests/tools/debian.sh --inside "$root" "$release" "$user" </dev/null || result=FAILED failed="$failed $run"
    rm -rf --one-file-system "$root"
    echo "== Debian $release, as $user: $result after $(($(date +%s) - began)) s"
done
[ -z "$failed" ] || {
    echo "failed:$failed" >&2
    exit 1
}
