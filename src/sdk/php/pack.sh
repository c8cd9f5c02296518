# shellcheck shell=sh disable=SC2154
# Sourced by ../pack.sh.

# bundle PREFIX FILE CLASS...: writes src/FILE.php, followed by the classes that it needs. The shared
# classes get the prefix, so that an application can load both bundles and the Composer package.
# The classes after "--" extend those of PDO, so a PHP without that extension stops reading there.
bundle() {
    prefix=$1 main=$2
    shift 2
    {
        cat "src/$main.php"
        for class in "$@"; do
            case $class in
            --) printf '\n%s\n' "if (!extension_loaded('pdo')) {" && printf '    return;\n}\n' ;;
            *) sed '1,/^namespace Hookonce;$/d' "src/$class.php" ;;
            esac
        done
    } | sed -E "s/(^|[^[:alnum:]_\\\\])(Forward|Guard|Statement)\\b/\\1$prefix\\2/g"
}

laravel() {
    bundle ApplyOnce Laravel/ApplyOnce.in Forward Guard Statement Transaction | sed 's/^final class Transaction /final class ApplyOncePdo /'
}

build examples/php/once.php bundle Copied once Call Adapter PdoAdapter MysqliAdapter MysqliGuard ErrorMask DbalAdapter OrmAdapter \
    ConnectionLost RejectedKey Forward Guard -- Transaction Statement
build examples/php/OncePDO.php bundle Once OncePDO Forward Guard Statement
build examples/php/webhook_marks.sql cat webhook_marks.sql
build examples/laravel/ApplyOnce.php laravel
build examples/laravel/2026_01_01_000000_create_webhook_marks_table.php cat migrations/*.php

stage hookonce README.md composer.json webhook_marks.sql migrations/*.php src/*.php
install -m 644 "$licence" "$work/hookonce/LICENSE"
sed -i "s/@VERSION@/$version/" "$work/hookonce/composer.json"
mkdir "$work/hookonce/src/Laravel"
laravel | sed 's/^namespace App\\Http\\Middleware;$/namespace Hookonce\\Laravel;/' >"$work/hookonce/src/Laravel/ApplyOnce.php"
build "packages/hookonce-composer-$version.zip" zip_of hookonce
