#!/bin/sh
# Packs the server bundle: what make install has put into STAGE, with the archive's programs, which are in DIR.
#   server.sh STAGE DIR     DIR is named after the architecture, and the bundle is written beside it
set -eu
cd "$(dirname "$0")/../../.."
umask 022
stage=$1 dir=$2 out=${2%/*} arch=${2##*/}
name=hookonce-server-$(src/sdk/version.sh)
top=$dir/$name bundle=$out/$name-linux-$arch.tar.gz

rm -rf "$top" "$out"/hookonce-server-*-"$arch".tar.gz
install -D httpd-conf/packaging/tarball/install.sh "$top/install"
cp -r "$stage/usr/local" "$top/files"
install "$dir/hookonce" "$top/files/bin"
install "$dir/hookonce.fcgi" "$dir/hookonce-page.cgi" "$top/install" "$top/files/lib/hookonce"
cp -r "$dir/home/hookonce/licences" "$top/files/share/doc/hookonce"
# The installer takes the modes from this list, because unpacking may change them.
(cd "$top/files" && find . -type f -printf '%m %P\n' | LC_ALL=C sort -k 2) >"$top/manifest"
tar -C "$dir" --owner=0 --group=0 --numeric-owner -czf "$bundle" "$name"
echo "$bundle"
