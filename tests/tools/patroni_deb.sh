#!/bin/sh
# Prints the path of Debian 13's patroni package, for systems whose own is too old. It is pure Python, and runs
# with Debian 12's libraries.
# The first call downloads it from the system's Debian mirror into ~/.cache/hookonce. apt verifies it with Debian's
# archive keys, and works in a temporary directory, so this needs no root and leaves the system's apt state alone.
set -eu
package=${XDG_CACHE_HOME:-$HOME/.cache}/hookonce/patroni-trixie.deb

fail() {
    echo "Cannot download Patroni from Debian 13: $1" >&2
    echo "Alternatively, put Patroni 3.1 or later on the PATH; see src/doc/scale/scaling.md." >&2
    exit 1
}

# The system's proxy settings still apply, but not its sources, pins and hooks.
configure_apt() {
    mkdir -p "$work/lists/partial" "$work/none"
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg target=Packages] $mirror trixie main" >"$work/sources.list"
    cat >"$work/apt.conf" <<CONF
Dir::Etc { SourceList "$work/sources.list"; SourceParts "$work/none"; Preferences "/dev/null"; PreferencesParts "$work/none"; };
Dir::State { Lists "$work/lists"; status "/dev/null"; };
Dir::Cache "$work";
Acquire::AllowInsecureRepositories "false";
APT::Get::AllowUnauthenticated "false";
#clear APT::Update;
#clear APT::Default-Release;
CONF
}

download() {
    mirror=$("$(dirname "$0")/mirror.sh" 2>/dev/null)
    [ -n "$mirror" ] || fail "apt knows no Debian mirror. On Debian, run apt-get update."
    echo "Downloading Patroni from Debian 13 to $package" >&2
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    trap 'exit 130' INT TERM HUP
    chmod 755 "$work" # root's apt downloads as the user _apt
    configure_apt
    output=$(cd "$work" && { apt-get -qq -c apt.conf update --error-on=any && apt-get -qq -c apt.conf download patroni; } 2>&1) || fail "$output"
    mkdir -p "${package%/*}"
    cp "$work"/patroni_*.deb "$package.$$"
    mv "$package.$$" "$package"
}

[ -e "$package" ] || download
echo "$package"
