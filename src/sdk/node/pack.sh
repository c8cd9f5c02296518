# shellcheck shell=sh disable=SC2154
# Sourced by ../pack.sh.
build examples/node/apply-once.mjs cat apply-once.mjs
build examples/node/webhook_marks.sql cat webhook_marks.sql
