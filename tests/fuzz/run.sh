#!/bin/sh
# Runs every fuzz target for so many seconds, on a private PostgreSQL, two at a time:
#   B=build-fuzz tests/fuzz/run.sh SECONDS [TARGET...]
# It starts from tests/fuzz/seeds.py and what earlier runs found in $B/corpus. With 0 seconds it runs
# those alone, in programs that were built to tell which lines they reach.
set -eu
cd "$(dirname "$0")/../.."
seconds=$1
shift
own=$PWD/var/fuzz-$$
mkdir -p "$own"
chmod 755 var "$own"
trap 'tests/tools/cluster.sh remove "$own/pg"; rm -rf "$own"; rmdir var 2>/dev/null || true' EXIT
trap 'exit 130' INT TERM HUP
unset $(env | sed -n '/^PGBIN=/d; s/^\(PG[A-Z0-9_]*\)=.*/\1/p') # meant for another server
DATABASE_URL=$(tests/tools/cluster.sh start "$own/pg")
export DATABASE_URL
awk -f src/admin/schema_code.awk -v make=code >"$own/999_code.sql"
for f in db/migrations/0*.sql "$own/999_code.sql"; do
    psql -X -q -1 -v ON_ERROR_STOP=1 -d "$DATABASE_URL" -f "$f"
done
[ $# -gt 0 ] || set -- $(cd tests/fuzz && ls *.c | sed 's/\.c$//' | grep -v input)
tests/fuzz/seeds.py "$B/corpus"
export ASAN_OPTIONS=detect_leaks=1 UBSAN_OPTIONS=print_stacktrace=1
limit=-max_total_time=$seconds
[ "$seconds" -gt 0 ] || limit=-runs=0
one='t=$1
    export LLVM_PROFILE_FILE="$B/$t.raw"
    "$B/fuzz_$t" '$limit' -max_len=20000 -timeout=20 -rss_limit_mb=2048 -print_final_stats=1 \
        -artifact_prefix="$B/$t-" "$B/corpus/$t" >"$B/$t.log" 2>&1 || { tail -n 60 "$B/$t.log"; exit 1; }
    awk -v t="$t" "/cov:/ { for (i = 1; i < NF; i++) if (\$i == \"cov:\") edges = \$(i + 1) }
        /number_of_executed_units/ { runs = \$2 } END { printf \"%-8s %10d inputs  %6d edges\n\", t, runs, edges }" "$B/$t.log"'
printf '%s\n' "$@" | xargs -P 2 -I '{}' sh -c "$one" sh '{}'
[ "$seconds" -gt 0 ] || {
    llvm-profdata-14 merge -o "$B/lines" "$B"/*.raw
    # shellcheck disable=SC2046 # the targets' names have no blanks
    llvm-cov-14 report "$B/fuzz_conf" $(printf -- '-object %s ' "$B"/fuzz_*) -instr-profile "$B/lines" src/ |
        awk '$1 ~ /\.c$/ && $8 - $9 > 0 || $1 == "TOTAL" { printf "%-20s %5d of %5d lines\n", $1, $8 - $9, $8 }'
}
