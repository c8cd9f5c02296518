# shellcheck shell=sh disable=SC2154
# Sourced by ../pack.sh.
sed '1,/^namespace Hookonce;$/d' ../php/src/Forward.php >"$work/forward"
build examples/wordpress/apply-once.php sed "s/@VERSION@/$version/; /^\/\/ make sdk inserts /r $work/forward" apply-once.in.php

stage hookonce README.md
cp "$out/examples/wordpress/apply-once.php" "$work/hookonce"
install -m 644 "$licence" "$work/hookonce/LICENSE"
build "packages/hookonce-wordpress-$version.zip" zip_of hookonce
