# shellcheck shell=sh disable=SC2154
# Sourced by ../pack.sh.
build examples/php/OncePDO.php cat src/OncePDO.php
build examples/php/webhook_marks.sql cat webhook_marks.sql
build examples/laravel/ApplyOnce.php cat src/Laravel/ApplyOnce.php
build examples/laravel/2026_01_01_000000_create_webhook_marks_table.php cat migrations/*.php
