#!/bin/sh
# Prints hookonce's version. With --write (make version), copies it into the libraries instead:
# they can be installed straight from their sources, so each must contain it.
set -eu
cd "$(dirname "$0")"
version=$(sed -n 's/^#define HOOKONCE_VERSION "\(.*\)"$/\1/p' ../../include/common/version.h)
case ${1-} in
"") echo "$version" ;;
--write)
    sed -E -i "/\"version\":|(VERSION|LIBRARY) = /s/[0-9]+\.[0-9]+\.[0-9][0-9a-z.-]*/$version/" \
        node/package.json node/protocol.mjs php/src/Forward.php python/hookonce/forward.py ruby/lib/hookonce/version.rb supabase/once.mjs ;;
*) echo "usage: $0 [--write]" >&2; exit 2 ;;
esac
