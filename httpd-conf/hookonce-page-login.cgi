#!/bin/sh
# Runs the dashboard so that it checks the password itself. page-lighttpd-cgi.conf names the password file
# too, but in lighttpd any site can replace that list of variables, and could then open the dashboard with
# its own login.
export HOOKONCE_USERS="${HOOKONCE_USERS:-/etc/hookonce.users}"
exec /usr/local/lib/hookonce/hookonce-page.cgi
