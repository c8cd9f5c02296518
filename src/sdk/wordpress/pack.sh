# shellcheck shell=sh disable=SC2154
# Sourced by ../pack.sh.
build examples/wordpress/apply-once.php cat apply-once.php
