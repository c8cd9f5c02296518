#!/bin/bash
# The container's health check, hookonce-health: succeeds while deliveries can be stored or, once
# the database has been reached, spooled.
# It ignores findings such as dead-lettered events, because restarting the container would not fix them.
set -eu
exec 3<>"/dev/tcp/127.0.0.1/${PORT:-8080}"
printf 'GET /healthz HTTP/1.0\r\n\r\n' >&3
response=$(timeout 8 cat <&3)
echo "${response##*$'\r\n'}"
[[ $response != 'HTTP/1.'?' 200 '* ]] || exit 0
# With a configuration that lacks healthz = on, the responder's 405 shows only that it runs.
[[ $response == 'HTTP/1.'?' 405 '* ]] || exit 1
reached=/tmp/hookonce-container-$EUID/reached
[ -e "$reached" ] || { timeout 8 hookonce list --limit 1 >/dev/null && touch "$reached"; } || exit 1
