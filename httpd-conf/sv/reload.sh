#!/bin/sh
# A service's control/h, which runit runs for "sv reload". multiwatch replaces each process that ends, and keeps
# the socket, so requests queue meanwhile. The pause keeps it from taking repeated reloads for a program that
# cannot start. If this script fails, runit restarts the whole service.
sleep 1
exec pkill -P "$(cat supervise/pid)"
