#!/bin/sh
# Prints the Debian mirror from which this system is installed: mirror.sh [Debian | Debian-Security]
# "mirror.sh Debian RELEASE" prints Debian's archive instead, if that old release has left the mirror.
# MIRROR replaces the system's mirror, except for security updates.
label=${1:-Debian}
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' "Label: $label" |
    head -n 1 | sed 's,/$,,')
[ "$label" != Debian ] || mirror=${MIRROR:-$mirror}

has() {
    /usr/lib/apt/apt-helper -o APT::Sandbox::User="$(id -un)" download-file "$mirror/dists/$1" "$work/list" >/dev/null 2>&1
}

if [ -n "${2:-}" ]; then
    work=$(mktemp -d)
    has "$2/InRelease" || has "$2/Release" || {
        echo "$2 is not available at $mirror, so it is taken from Debian's archive" >&2
        mirror=http://archive.debian.org/debian
    }
    rm -rf "$work"
fi
echo "$mirror"
