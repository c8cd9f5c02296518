# shellcheck shell=sh disable=SC2154
# Sourced by ../pack.sh.

# The Django app also works when it is copied alone, so that copy includes the modules that it imports.
for file in webhook_marks/*.py webhook_marks/migrations/*.py hookonce/forward.py hookonce/guard.py hookonce/slots.py hookonce/transaction.py; do
    build "examples/django/webhook_marks/${file#*/}" sed 's/^from hookonce\./from ./' "$file"
done

wheel_metadata() {
    printf 'Metadata-Version: 2.1\nName: hookonce\nVersion: %s\n' "$version"
    sed -n 's/^description = "\(.*\)"$/Summary: \1/p; s/^requires-python = "\(.*\)"$/Requires-Python: \1/p
        s/^    "\(.* :: .*\)",$/Classifier: \1/p' pyproject.toml
    printf 'Description-Content-Type: text/markdown\n\n'
    packaged_page README.md
}

# Lists each staged file with its digest, in unpadded base64url, and its size.
wheel_record() (
    cd "$work" || exit
    for file in $(staged hookonce webhook_marks "$info"); do
        digest=$(sha256sum "$file" | cut -c1-64 | tr a-f A-F | basenc -d --base16 | basenc --base64url | tr -d =)
        echo "$file,sha256=$digest,$(wc -c <"$file")"
    done
    echo "$info/RECORD,,"
)

info=hookonce-$version.dist-info
stage . hookonce/*.py webhook_marks/*.py webhook_marks/migrations/*.py ./*/py.typed
install -D -m 644 "$licence" "$work/$info/LICENSE"
wheel_metadata >"$work/$info/METADATA"
printf 'Wheel-Version: 1.0\nGenerator: hookonce\nRoot-Is-Purelib: true\nTag: py3-none-any\n' >"$work/$info/WHEEL"
wheel_record >"$work/RECORD"
mv "$work/RECORD" "$work/$info"
build "packages/hookonce-$version-py3-none-any.whl" zip_of hookonce webhook_marks "$info"
