#!/bin/sh
# Writes a zip archive of the files named on standard input, because many servers have no zip.
# gzip does the work: its output is a header of 10 bytes, the deflated data, the CRC-32 and the size.
# Every file gets mode 644 and the date 2026-01-01. The records are those of APPNOTE.TXT, section 4.3.
set -eu
export LC_ALL=C
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Write little-endian integers.
u16() {
    for number in "$@"; do
        for byte in $((number & 255)) $((number >> 8 & 255)); do
            printf %b "\\0$((byte >> 6))$((byte >> 3 & 7))$((byte & 7))"
        done
    done
}

u32() {
    u16 "$1" $(($1 >> 16))
}

# The fields that a file's two headers share.
shared_fields() {
    u16 20 0 8 0 $(((2026 - 1980) << 9 | 1 << 5 | 1)) # needs version 2.0, no flags, deflate, time, date
    tail -c 8 "$work/gz" | head -c 4
    u32 "$deflated"
    tail -c 4 "$work/gz"
    u16 ${#file} 0 # no extra field
}

local_entry() {
    printf 'PK\003\004'
    shared_fields
    printf %s "$file"
    head -c $((10 + deflated)) "$work/gz" | tail -c "$deflated"
}

directory_entry() {
    printf 'PK\001\002'
    u16 $((3 << 8 | 20)) # made on Unix
    shared_fields
    u16 0 0 0 0 $((0100644)) # no comment, first disk, no internal or DOS attributes, mode
    u32 "$offset"
    printf %s "$file"
}

count=0 offset=0
while IFS= read -r file; do
    gzip -9n <"$file" >"$work/gz"
    deflated=$(($(wc -c <"$work/gz") - 18))
    local_entry
    directory_entry >>"$work/directory"
    count=$((count + 1)) offset=$((offset + 30 + ${#file} + deflated))
done
cat "$work/directory"
printf 'PK\005\006'
u16 0 0 $count $count # one disk
u32 "$(wc -c <"$work/directory")"
u32 $offset
u16 0 # no comment
