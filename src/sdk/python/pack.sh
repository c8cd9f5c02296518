# shellcheck shell=sh disable=SC2154
# Sourced by ../pack.sh.
for file in webhook_marks/*.py webhook_marks/migrations/*.py; do
    build "examples/django/$file" cat "$file"
done
