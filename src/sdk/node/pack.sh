# shellcheck shell=sh disable=SC2154
# Sourced by ../pack.sh.

# apply-once.mjs with the modules that it imports, so that it works when it is copied alone.
standalone() {
    sed '/^import /,$d' apply-once.mjs
    set -- guard.mjs slots.mjs protocol.mjs calls.mjs drivers.mjs
    sed -n '/^import .* from "node:/p' apply-once.mjs "$@" | LC_ALL=C sort -u
    for module in "$@"; do
        echo
        sed -e '/^import /d' -e '/^\/\*\* @import /d' -e 's/^export //' "$module"
    done
    sed -e '1,/^import /d' -e '/^import /d' -e '/^\/\*\* @import /d' apply-once.mjs
}

npm_package() {
    stage package package.json ./*.md ./*.mjs hookonce.d.mts webhook_marks.sql
    install -m 644 "$licence" "$work/package/LICENSE"
    tar_of package | gzip -n
}

build examples/node/apply-once.mjs standalone
build examples/node/webhook_marks.sql cat webhook_marks.sql
build "packages/hookonce-$version.tgz" npm_package
