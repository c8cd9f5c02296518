#!/bin/sh
# make version: records the functions and views of db/schema.sql as those of the release in include/common/version.h.
# With --check, only fails if they differ from a release's although the schema version is the same.
set -eu
cd "$(dirname "$0")/../.."
record=src/admin/schema_released.txt
release=$(src/sdk/version.sh)
version=$(sed -n '1s/.* //p' db/schema.sql)
changes=$(awk -f src/admin/schema_code.awk -v make=changes)
released_version=$(awk '$1 == "release" { version = $3 } END { print version }' $record)

if [ -n "$changes" ] && [ "$version" = "$released_version" ]; then
    echo "db/schema.sql: version $version is released, so add a migration that raises it. These have changed:" >&2
    printf '%s\n' "$changes" | cut -f 2 >&2
    exit 1
elif cut -f 1,2 $record | grep -qxF "$(printf 'release\t%s' "$release")"; then
    exit 0
elif [ "${1-}" = --check ]; then
    echo "$record lacks release $release: run make version" >&2
    exit 1
fi
printf '\nrelease\t%s\t%s\n' "$release" "$version" >>$record
[ -z "$changes" ] || printf '%s\n' "$changes" >>$record
