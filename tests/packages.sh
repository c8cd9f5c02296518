#!/bin/sh
# Installs the named Debian packages that are missing, and prints nothing if none is. Services that
# come with them are neither started nor enabled. Without apt, names the software that is missing.
#   packages.sh PACKAGE...     "httpd" stands for lighttpd, unless a supported web server is installed
set -eu
PATH=$PATH:/usr/sbin:/sbin

has() {
    for program in "$@"; do
        ! command -v "$program" >/dev/null || return 0
    done
    return 1
}

has_header() {
    echo "#include <$1>" | ${CC:-gcc} ${CPPFLAGS:-} -E - >/dev/null 2>&1
}

# Any version will do, wherever it came from: tools/cluster.sh looks in the same places.
has_postgresql() {
    has initdb "${PGBIN:-/nonexistent}/initdb" /usr/lib/postgresql/*/bin/initdb
}

# Looks for a package's content, on a system with another package manager.
is_usable() {
    case $1 in
    gcc) has ${CC:-gcc} ;;
    libc6-dev) has_header stdio.h ;;
    libfcgi-dev) has_header fcgiapp.h ;;
    libpq-dev) pkg-config --exists libpq ;;
    libssl-dev) pkg-config --exists libcrypto ;;
    libjson-c-dev) pkg-config --exists json-c ;;
    libcurl4-openssl-dev) has_header curl/curl.h ;;
    libcriterion-dev) pkg-config --exists criterion ;;
    libapache2-mod-fcgid) test -e /usr/lib/apache2/modules/mod_fcgid.so ;;
    python3-pytest-xdist) python3 -c 'import xdist' ;;
    python3-mysqldb) python3 -c 'import MySQLdb' ;;
    python3-*) python3 -c "import ${1#python3-}" ;;
    php-pgsql) php -m | grep -q pgsql ;;
    php-mysql) php -m | grep -q pdo_mysql ;;
    php-zip) php -m | grep -q zip ;;
    php-sqlite3) php -m | grep -q pdo_sqlite ;;
    mariadb-server-core) has mariadbd ;;
    mariadb-client-core) has mariadb ;;
    ruby-*) ruby -e "gem '${1#ruby-}'" ;;
    php-codesniffer) has phpcs ;;
    ca-certificates) test -d /etc/ssl/certs ;;
    procps) has pgrep ;;
    iproute2) has ip ;;
    prometheus) has promtool ;;
    systemd) has systemd-analyze ;;
    systemd-container) has systemd-nspawn ;;
    nodejs) has node ;;
    docker-registry) has docker-registry registry ;;
    prometheus-alertmanager) has prometheus-alertmanager alertmanager ;;
    etcd-client) has etcdctl ;;
    *) has "$1" "${1%-*}" ;; # nginx-light, php-cli
    esac 2>/dev/null
}

is_installed() {
    case $1 in
    postgresql) has_postgresql ;;
    postgresql-client) has psql ;;
    httpd) has lighttpd apache2 nginx ;;
    *) if has apt-get; then
        [ "$(dpkg-query -W -f='${Status}' "$1" 2>/dev/null)" = "install ok installed" ]
    else
        is_usable "$1"
    fi ;;
    esac
}

# Nothing can be built without these. A missing tool only fails the tests that use it.
report_without_apt() {
    echo "apt-get not found. Install your system's equivalent of these Debian packages:$missing" >&2
    case "$missing " in
    *" gcc "* | *" pkg-config "* | *" libc6-dev "* | *" libfcgi-dev "* | *" libpq-dev "* | *" libssl-dev "* | \
        *" libjson-c-dev "* | *" libcurl4-openssl-dev "*) exit 1 ;;
    esac
    exit 0
}

installed_packages() {
    dpkg-query -W -f='${db:Status-Status} ${Package}\n' | sed -n 's/^installed //p' | sort -u
}

# The units and init scripts of the packages that are new, except those of the init system itself.
new_services() {
    for package in $(installed_packages | comm -13 "$work/before" -); do
        case $package in
        systemd* | udev | dbus* | procps) ;;
        postgresql-[0-9]*) printf '%s\n' /lib/postgresql.service /etc/init.d/postgresql ;; # they start its cluster
        *) dpkg-query -L "$package" | grep -E '/systemd/system/[^/]+\.(service|socket|timer)$|^/etc/init\.d/.' || true ;;
        esac
    done | sort -ru # units first: update-rc.d would remove their links unreported
}

# Removes the links itself, because systemctl may not be installed.
disable_services() {
    disabled=
    for file in $(new_services); do
        name=${file##*/}
        case $file in
        /etc/init.d/*) $as_root update-rc.d "$name" disable >/dev/null 2>&1 || true ;;
        *) disabled="$disabled $($as_root find /etc/systemd/system -type l -lname "*/$name" -delete -printf '%f\n' 2>/dev/null || true)" ;;
        esac
    done
    disabled=$(echo $disabled)
    if [ -d /run/systemd/system ]; then
        $as_root systemctl daemon-reload
        start="sudo systemctl enable --now NAME"
    else
        disabled=$(new_services | sed -n 's,^/etc/init.d/,,p' | xargs)
        start="sudo update-rc.d NAME enable && sudo service NAME start"
    fi
    [ -z "$disabled" ] || echo "Installed but disabled (to start one: $start): $disabled"
}

# Also after a failure or Ctrl-C, which may leave some of the packages installed.
finish() {
    [ -z "$policy" ] || $as_root rm -f "$policy"
    disable_services
    rm -rf "$work"
}

forbid_starts() {
    [ ! -e /usr/sbin/policy-rc.d ] || return 0
    policy=/usr/sbin/policy-rc.d
    printf '#!/bin/sh\nexit 101\n' | $as_root tee $policy >/dev/null
    $as_root chmod 755 $policy
}

apt() {
    $as_root env DEBIAN_FRONTEND=noninteractive apt-get -qq -o Dpkg::Use-Pty=0 -o DPkg::Lock::Timeout=300 "$@" 9<&-
}

missing=
for p in "$@"; do
    is_installed "$p" || missing="$missing $(echo "$p" | sed 's/^httpd$/lighttpd/')"
done
[ -n "$missing" ] || exit 0
has apt-get || report_without_apt
echo "Installing these Debian packages and their dependencies, with their services disabled:$missing"
as_root=
if [ "$(id -u)" != 0 ]; then
    as_root=sudo
    { has sudo && sudo true; } || {
        echo "That needs root. Ask an administrator to run: apt-get install --no-install-recommends$missing" >&2
        exit 1
    }
fi
exec 9</var/lib/dpkg # parallel tests take turns: apt-get update does not wait for its lock
flock 9
work=$(mktemp -d) policy=
installed_packages >"$work/before"
trap finish EXIT
trap 'exit 130' INT TERM HUP
forbid_starts
if ! { apt update && apt install -y --no-install-recommends $missing; } >"$work/log" 2>&1; then
    cat "$work/log" >&2
    exit 1
fi
