#!/bin/sh
# make sdk: builds the applications' libraries. It needs no language's own tools, because make install runs it.
#   pack.sh DIRECTORY     writes DIRECTORY/packages, the archives that package managers install,
#                         and DIRECTORY/examples, the files that users copy into an application
# Each library's pack.sh is sourced in its own directory, and uses the variables and functions below.
set -eu
umask 022
mkdir -p "$1"
out=$(cd "$1" && pwd)
cd "$(dirname "$0")"
# shellcheck disable=SC2034
version=$(./version.sh) licence=$(cd ../.. && pwd)/LICENSE
sdk_root=$PWD work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# packaged_page FILE: prints a Markdown page for a package. A link out of the package would lead nowhere,
# so it becomes the name of its target, and a last section says where that is.
# shellcheck disable=SC2016
packaged_page() {
    sed -E -e 's|\[([^]]*)\]\(\.\./\.\./doc/([^)]*)\)|\1 (`guides/\2`)|g' \
        -e 's|\[([^]]*)\]\(\.\./([^)]*)\)|\1 (`src/sdk/\2` in the source of hookonce)|g' "$1"
    cat <<'END'

## Where the guides are

hookonce installs the directory `guides` in `/usr/local/share/doc/hookonce`, and its Debian package in
`/usr/share/doc/hookonce`. On shared hosting it is `hookonce/guides`, and in the source it is `src/doc`.
END
}

# stage DIRECTORY FILE...: copies files, with their relative paths, into a directory of the next archive.
stage() {
    to=$work/$1
    shift
    for file in "$@"; do
        install -D -m 644 "$file" "$to/$file"
        case $file in *.md) packaged_page "$file" >"$to/$file" ;; esac
    done
}

# Lists the staged files below these paths, in a fixed order and with a fixed time, so that archives are reproducible.
staged() {
    find "$@" -type f -exec touch -d @1767225600 {} + -print | LC_ALL=C sort
}

# tar_of PATH...: writes a tar archive of staged paths to standard output.
tar_of() (
    cd "$work" && staged "$@" | tar -c --format=ustar --owner=0 --group=0 --numeric-owner -T -
)

# zip_of PATH...: the same for a zip archive.
zip_of() (
    cd "$work" && staged "$@" | "$sdk_root/zip.sh"
)

# build FILE COMMAND...: writes the command's output to packages/NAME or examples/PATH, replacing the file in one step.
build() {
    target=$out/$1
    shift
    mkdir -p "${target%/*}"
    "$@" >"$target.$$"
    mv -f "$target.$$" "$target"
}

for library in */pack.sh; do
    rm -rf "${work:?}"/*
    # shellcheck source=/dev/null
    (cd "${library%/*}"; . ./pack.sh)
done
# An earlier release's packages would be installed and archived too.
find "$out/packages" -type f -name '*[0-9].[0-9]*' ! -name "*-${version}[.-]*" -delete
