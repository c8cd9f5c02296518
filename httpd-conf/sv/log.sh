#!/bin/sh
# A service's log/run, which passes its output to syslog.
exec logger -t hookonce
