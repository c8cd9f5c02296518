#!/bin/sh
# Fails if a program needs more of its host than glibc 2.17.
#   check.sh PROGRAM...
set -eu
for program in "$@"; do
    elf=$(LC_ALL=C readelf --wide --dynamic --dyn-syms --version-info "$program")
    needs=$(printf '%s\n' "$elf" |
        sed -En 's/.*\(NEEDED\).*\[(.*)\]/\1/p; s/.* UND ([^ ]+@[^ ]+).*/\1/p; s/.* Name: ([^ ]+) +Flags.*/\1/p' |
        sed -E '/^(lib(c|dl|pthread)|ld-linux-.*)\.so\.[0-9]$/d; /GLIBC_2\.([0-9]|1[0-7])(\.[0-9]+)?$/d' | xargs)
    [ -z "$needs" ] || {
        echo "make dist: $program needs more than glibc 2.17: $needs" >&2
        echo "Link a library statically, or define a function in $(dirname "$0")/glibc.c." >&2
        exit 1
    }
done
