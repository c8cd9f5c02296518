#!/bin/sh
# Builds the Debian package in a copy of the sources and runs lintian: build.sh DIRECTORY
# The version is include/common/version.h plus the last commit's time, so later builds are upgrades.
set -eu
out=$1
version=$(sed -n 's/^#define HOOKONCE_VERSION "\(.*\)"/\1/p' include/common/version.h)
time=$(git log -1 --format=%ct 2>/dev/null) || time=$(date +%s)
rm -rf "$out"
mkdir -p "$out/hookonce"
cp -a Makefile README.md LICENSE db httpd-conf include src "$out/hookonce"
mv "$out/hookonce/httpd-conf/packaging/debian" "$out/hookonce/debian"
cd "$out/hookonce"
sed -n '3,$ { s/^$/./; s/^/ /; p }' LICENSE >>debian/copyright
cat >debian/changelog <<END
hookonce ($version+git$(date -u -d "@$time" +%Y%m%d.%H%M%S)) unstable; urgency=medium

  * hookonce $version. For the upgrade steps, see guides/deploy/upgrading.md.

 -- The hookonce authors <hookonce@example.org>  $(date -R -u -d "@$time")
END
dpkg-buildpackage -b -us -uc -j2 >../build.log 2>&1 || {
    tail -n 40 ../build.log >&2
    exit 1
}
cd ..
# A newer lintian has new warnings, which must not stop an installation. The tests reject them.
lintian --allow-root --fail-on error --tag-display-limit 0 ./*.changes
ls "$PWD"/hookonce_*.deb
