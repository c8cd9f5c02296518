#!/bin/sh
# Installs or upgrades hookonce below /usr/local, as make install does. It starts and stops nothing.
#   sudo sh install                                  in the unpacked bundle
#   sudo /usr/local/lib/hookonce/install --remove    keeps the configuration and the data
set -eu
umask 022
bundle=$(dirname "$0") prefix=/usr/local
program=$prefix/bin/hookonce
# The mode and path of each installed file.
manifest=$prefix/lib/hookonce/manifest
# For a sudo that does not search /usr/local/bin, as on Red Hat.
link=/usr/bin/hookonce

fail() {
    echo "hookonce: $1" >&2
    exit 1
}

# Changes nothing, so that a wrong or incomplete bundle leaves an installation as it is.
check() {
    [ -f "$bundle/manifest" ] || fail "run this in the unpacked bundle, or with --remove"
    [ ! -e /usr/lib/hookonce/hookonce.fcgi ] || fail "a package has installed hookonce: upgrade or remove that package"
    if [ -d /run/systemd/system ] && [ "$(systemctl --version | awk 'NR == 1 { print $2 + 0 }')" -lt 239 ]; then
        fail "the services need systemd 239 or later: use the archive for shared hosting"
    fi
    while read -r _ file; do
        [ -f "$bundle/files/$file" ] || fail "the bundle lacks $file: unpack it again"
    done <"$bundle/manifest"
}

# Copies each file beside its place. A full disk then stops the installation before it has replaced anything.
stage() {
    while read -r mode file; do
        install -D -m "$mode" "$bundle/files/$file" "$prefix/$file.new"
    done <"$bundle/manifest"
    install -m 644 "$bundle/manifest" $manifest.new
    $program.new --version >/dev/null 2>&1 || fail "these programs need glibc 2.17 or later, and a bundle for $(uname -m)"
}

unstage() {
    while read -r _ file; do
        rm -f "$prefix/$file.new"
    done <"$bundle/manifest"
    rm -f $manifest.new
    remove_empty_directories
}

remove_empty_directories() {
    find $prefix/lib/hookonce $prefix/share/hookonce $prefix/share/doc/hookonce -type d -empty -delete 2>/dev/null || true
}

# Earlier releases' packages stay, because an application's build may name them.
remove_obsolete_files() {
    rm -f $prefix/share/doc/hookonce/guides/*.md $prefix/share/doc/hookonce/guides/*/*.md # make install leaves no manifest
    [ -f $manifest ] || return 0
    awk 'NR == FNR { kept[$2]; next } !($2 in kept) && $2 !~ /^share\/hookonce\/sdk\// { print $2 }' $manifest.new $manifest |
        while read -r file; do
            rm -f "$prefix/$file"
        done
}

# Each file is replaced in one step, because web servers start the programs meanwhile.
replace() {
    while read -r _ file; do
        mv -f "$prefix/$file.new" "$prefix/$file"
    done <$manifest.new
    mv -f $manifest.new $manifest
}

link_for_sudo() {
    if command -v sudo >/dev/null && [ ! -e $link ] && ! sudo -n hookonce --version >/dev/null 2>&1; then
        ln -sf $program $link
    fi
}

install_all() {
    check
    trap unstage EXIT
    trap 'exit 130' INT TERM HUP
    stage
    remove_obsolete_files
    replace
    link_for_sudo
    echo "installed below $prefix; next: sudo hookonce setup, or after an upgrade, $prefix/share/doc/hookonce/guides/deploy/upgrading.md"
}

remove_all() {
    [ -f $manifest ] || fail "no bundle is installed. After make install, run make uninstall"
    [ "$(readlink $link)" != $program ] || rm $link
    while read -r _ file; do
        rm -f "$prefix/$file"
    done <$manifest
    rm -f $manifest $prefix/share/hookonce/sdk/hookonce-*[0-9].[0-9]*
    remove_empty_directories
    echo "removed from $prefix; the configuration and the data are kept"
}

[ "$(id -u)" = 0 ] || fail "run this with sudo"
case $* in
'') install_all ;;
--remove) remove_all ;;
*) fail "usage: install [--remove]" ;;
esac
