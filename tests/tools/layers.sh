#!/bin/sh
# A file uses only its own part of src/ or one below it, and no two files need each other:
# layers.sh ARCHIVE PART..., the parts lowest first, ARCHIVE with all of their objects.
set -eu
archive=$1
shift
grep -rHo --include='*.[ch]' '^#include "[a-z]*/[^"]*"' src include | awk -F '"' -v parts="$*" '
    BEGIN {
        for (n = split(parts, part, " "); n > 0; n--)
            layer[part[n]] = n
    }
    {
        split($1, file, "/")
        split($2, header, "/")
        if (layer[header[1]] > layer[file[2]])
            why = "belongs to a higher part"
        else if (header[1] != file[2] && $2 !~ /\.sql\.h$/ && (getline line <("include/" $2)) < 0)
            why = "is private to its part"
        else
            next
        print $0 " " why
        bad = 1
    }
    END { exit bad }'

# The linker would silently take the first of two statements with one name, and ignore an unused one.
nm "$archive" | awk '
    $NF ~ /_sql$/ && $(NF - 1) == "U" { used[$NF] }
    $NF ~ /_sql$/ && $(NF - 1) == "R" { defined[$NF]++ }
    END {
        for (name in defined) {
            if (defined[name] > 1 || !(name in used)) {
                print name, (defined[name] > 1 ? "is defined twice" : "is not used")
                bad = 1
            }
        }
        exit bad
    }'

# Which object uses a symbol of which other one. What tsort cannot put into an order is a circle.
uses=$(nm -A "$archive" | awk '
    { object = $1; sub(/^[^:]*:/, "", object); sub(/:.*/, "", object); type = $(NF - 1) }
    type == "U" { wanted[object " " $NF] }
    type ~ /[BCDRTVW]/ { home[$NF] = object }
    END {
        for (want in wanted) {
            split(want, part, " ")
            if (part[2] in home && home[part[2]] != part[1])
                print part[1], home[part[2]]
        }
    }' | sort -u)
circle=$(printf '%s\n' "$uses" | tsort 2>&1 >/dev/null | sed -n 's/^tsort: \(.*\)\.o$/\1.c/p')
[ -z "$circle" ] || {
    echo "these need each other in a circle:" $circle
    exit 1
}
