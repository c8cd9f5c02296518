#!/bin/sh
# Installed as hookonce-cluster. Needs the packages python3-psycopg2 and postgresql-client.
exec /usr/bin/python3 -B /usr/local/lib/hookonce/cluster/hookonce_cluster.py "$@"
