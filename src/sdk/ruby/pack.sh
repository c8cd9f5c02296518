# shellcheck shell=sh disable=SC2154
# Sourced by ../pack.sh.

# The concern as one file has the library inside itself, so that Rails can reload it, and under another name, so that it
# does not hide the gem from a controller.
parts() {
    concern=app/controllers/concerns/apply_once.rb
    sed -n "1,/^module ApplyOnce/{3s|^|# This is hookonce's concern $version as one file. Copy it to app/controllers/concerns.\n#\n|;p}" $concern
    for part in $(sed -n "s/^require_relative '\(.*\)'\$/\1/p" lib/hookonce.rb); do
        sed '1,2d; s/^./  &/' "lib/$part.rb"
        echo
    done
    sed '1,/^module ApplyOnce/d' $concern
}

single_file() {
    parts | sed 's/module Hookonce$/module HookonceCopy/; s/Hookonce::/HookonceCopy::/g'
}

specification() {
    sed '/^#/d' metadata.yml
    printf 'version: !ruby/object:Gem::Version\n  version: %s\nfiles:\n- hookonce.gemspec\n' "$version"
    (cd "$work/data" && staged $(ls)) | sed 's/^/- /'
}

checksums() {
    echo ---
    for bits in 256 512; do
        echo "SHA$bits:"
        (cd "$work" && "sha${bits}sum" metadata.gz data.tar.gz) | sed "s/\(.*\)  \(.*\)/  \2: '\1'/"
    done
}

build examples/rails/apply_once.rb single_file
build examples/rails/20260101000000_create_webhook_marks.rb cat db/migrate/*.rb

# A gem is a tar archive of three compressed files: the specification, the content, and their checksums.
stage data README.md $(find app db lib sig -type f)
install -m 644 "$licence" "$work/data/LICENSE"
specification >"$work/metadata"
cp "$work/metadata" "$work/data/hookonce.gemspec"
(work=$work/data && tar_of $(ls "$work")) | gzip -9n >"$work/data.tar.gz"
gzip -9n "$work/metadata"
checksums | gzip -9n >"$work/checksums.yaml.gz"
build "packages/hookonce-$version.gem" tar_of metadata.gz data.tar.gz checksums.yaml.gz
