#!/bin/sh
# make run-cluster: see run_cluster.py, or pass --help. B names the build directory.
set -eu
cd "$(dirname "$0")/../.."
tests/packages.sh python3-psycopg
PYTHONPATH=tests/lib:tests/lib/cluster exec /usr/bin/python3 -B tests/tools/run_cluster.py "$@"
