# shellcheck shell=sh
# Sourced by ../pack.sh. The recipe is two files to copy, not a package.
build examples/supabase/once.mjs cat once.mjs
build examples/supabase/webhook_marks.sql cat webhook_marks.sql
