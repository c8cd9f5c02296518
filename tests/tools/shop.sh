#!/bin/sh
# make shop: runs the tutorial's shop in var/shop, until Ctrl-C. Its files and orders are kept.
#   SHOP_PORT  its port on 127.0.0.1; by default, 3000
#   B          the build directory
set -eu
library=${B:-build}/sdk/examples/php
address=127.0.0.1:${SHOP_PORT:-3000}

mkdir -p var/shop
cp "$library/once.php" "$library/webhook_marks.sql" var/shop
[ -e var/shop/shop.php ] || cp src/doc/examples/php/shop.php var/shop
cd var/shop
[ -s secret ] || (umask 077 && echo "whsec_$(od -An -N16 -tx1 /dev/urandom | tr -d ' ')" >secret)
[ -s shop.sqlite ] ||
    sqlite3 -bail shop.sqlite BEGIN '.read webhook_marks.sql' 'CREATE TABLE orders (session_id TEXT, amount INTEGER)' COMMIT

secret=$(cat secret)
echo "The shop's webhook route is http://$address/stripe. Ctrl-C stops it."
STRIPE_WEBHOOK_SECRET=$secret HOOKONCE_SECRET=$secret exec php -q -S "$address" shop.php
