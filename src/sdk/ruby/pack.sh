# shellcheck shell=sh disable=SC2154
# Sourced by ../pack.sh.
build examples/rails/apply_once.rb cat lib/apply_once.rb
build examples/rails/20260101000000_create_webhook_marks.rb cat migrations/*.rb
