# Adjusts the links of a page for its installed place. db/ and sdk/ are beside guides/, and db/ has the migrations
# directly in it. The contributors' pages are not installed, so a link to one becomes its path in the source.
s,\[\([^]]*\)\](\(\.\./\|src/\)*\(architecture\|contributing\)\.md[^)]*),\1 (`src/\3.md` in the source),g
s,\[\([^]]*\)\](\(\.\./\)*\(\(src\|tests\|tests/bench\)/README\.md\)[^)]*),\1 (`\3` in the source),g
s|\](\(\(\.\./\)*\)doc/|](\1guides/|g
s|](\.\./\.\./\.\./db/|](../../db/|g
s|db/migrations/\([0N]\)|db/\1|g
