# shellcheck shell=sh disable=SC2154
# Sourced by ../pack.sh.
build examples/wordpress/apply-once.php cat apply-once.php

stage hookonce apply-once.php README.md
install -m 644 "$licence" "$work/hookonce/LICENSE"
build "packages/hookonce-wordpress-$version.zip" zip_of hookonce
