# Generates all that depends on the functions and views of db/schema.sql. src/contributing.md describes how they change.
#
#   awk -f schema_code.awk -v make=code      prints 999_code.sql, the script that creates or replaces them
#   awk -f schema_code.awk -v make=objects   prints schema_objects.sql.in with their released and current versions
#   awk -f schema_code.awk -v make=changes   prints the lines that schema_released.txt lacks to describe them
#
# An object's key is its kind and its name, with a tab between them. The arrays are indexed by that key:
#   definition  its statement in db/schema.sql, and place, the number of that statement in the script
#   details     as in schema_objects.sql.in
#   released    by key and schema version: its details or "dropped", if that release changed it
#   latest      the rest of its last line in schema_released.txt
#   migrated    by key and schema version: its details, or "dropped". statements has the statements of that row.

function fail(problem) {
    print "db/schema.sql: error: " problem | "cat >&2"
    exit 1
}

function read(file, lines,    n, line, status) {
    while ((status = getline line <file) > 0)
        lines[++n] = line
    if (status < 0)
        fail("cannot read " file)
    return n
}

function md5(text,    command, digest) {
    gsub(/'/, "'\"'\"'", text)
    command = "printf %s '" text "' | md5sum"
    command | getline digest
    close(command)
    if (length(digest) < 32)
        fail("cannot run md5sum")
    return substr(digest, 1, 32)
}

function kind_of(key) {
    return substr(key, 1, index(key, "\t") - 1)
}

function name_of(key) {
    return substr(key, index(key, "\t") + 1)
}

# Returns a function's name and the types of its input parameters, as PostgreSQL prints them. Every parameter has a name.
function signature(head,    name, parameters, n, i, type, types) {
    gsub(/'[^']*'/, "", head)
    name = substr(head, 1, index(head, "(") - 1)
    head = substr(head, length(name) + 2)
    n = split(substr(head, 1, index(head, ")") - 1), parameters, / *, */)
    for (i = 1; i <= n; i++) {
        type = parameters[i]
        if (type ~ /^ *OUT /)
            continue
        sub(/ DEFAULT.*/, "", type)
        if (!sub(/^ *(INOUT |VARIADIC )?[a-z_0-9]+ +/, "", type))
            fail("a parameter of " name " has no name")
        sub(/^timestamptz/, "timestamp with time zone", type)
        types = types (types == "" ? "" : ", ") type
    }
    return name "(" types ")"
}

# Returns the part of a function's details that its statement decides.
function attributes(head, body,    list, settings, n, i, setting) {
    sub(/ AS $/, "", head)
    list = (head ~ / SECURITY DEFINER/ ? "definer," : "") (head ~ / STRICT/ ? "strict," : "")
    list = list (head ~ / (STABLE|IMMUTABLE)/ ? "stable," : "") "md5=" md5(body)
    n = split(head, settings, / SET /)
    for (i = 2; i <= n; i++) {
        setting = settings[i]
        if (setting !~ /^[a-z_.]+ = [a-z_0-9]+(, [a-z_0-9]+)*$/)
            fail("write SET name = value, without quotes and directly before AS: " head)
        sub(/ = /, "=", setting)
        list = list "," (setting ~ /,/ ? "\"" setting "\"" : setting)
    }
    return list
}

function define(text,    pieces, words, head, key) {
    if (text ~ /^CREATE VIEW /) {
        split(text, words, " ")
        key = "view\t" words[3]
        details[key] = ""
    } else {
        if (split(text, pieces, /\$\$/) != 3 || pieces[3] != "")
            fail("a function must end with its body, quoted with $$: " substr(text, 1, 60))
        head = substr(pieces[1], length("CREATE FUNCTION ") + 1)
        gsub(/[ \n]+/, " ", head)
        key = "function\t" signature(head)
        details[key] = attributes(head, pieces[2])
    }
    if (key in definition)
        fail(name_of(key) " is defined twice")
    definition[key] = text
    written[++count] = key
}

function note_access(text, what,    words, n, i) {
    n = split(text, words, /[ ,\n]+/)
    for (i = 5; i <= n - 2; i++) # between "REVOKE ALL ON FUNCTION" and "FROM PUBLIC"
        access[words[i]] = what
}

function access_of(key) {
    return kind_of(key) == "function" ? access[substr(name_of(key), 1, index(name_of(key), "(") - 1)] : ""
}

# A statement begins at the start of a line, and ends with a semicolon at the end of one, outside of a body and a comment.
function read_schema(    lines, n, i, text, bare, in_body, pieces) {
    n = read("db/schema.sql", lines)
    version = lines[1]
    sub(/.* /, "", version)
    version += 0
    for (i = 1; i <= n; i++) {
        if (text == "" && !in_body && lines[i] ~ /^CREATE (OR REPLACE|PROCEDURE|MATERIALIZED|RECURSIVE)/)
            fail("line " i " must begin with CREATE FUNCTION or CREATE VIEW")
        if (text == "" && lines[i] !~ /^(CREATE (FUNCTION|VIEW)|(REVOKE ALL|GRANT EXECUTE) ON FUNCTION) /)
            continue
        text = text (text == "" ? "" : "\n") lines[i]
        if (split(lines[i] " ", pieces, /\$\$/) == 2)
            in_body = !in_body
        bare = lines[i]
        sub(/ *--.*/, "", bare)
        if (in_body || bare !~ /;$/)
            continue
        text = substr(text, 1, length(text) - length(lines[i]) + length(bare) - 1)
        if (text ~ /^CREATE/)
            define(text)
        else
            note_access(text, text ~ /^REVOKE/ ? "private" : "public")
        text = ""
    }
    if (text != "")
        fail("this statement does not end: " substr(text, 1, 60))
}

# A view may call any function, so the script has the functions first.
function arrange(kind,    i, key) {
    for (i = 1; i <= count; i++) {
        key = written[i]
        if (kind_of(key) != kind)
            continue
        script[place[key] = ++placed] = key
        if (access_of(key) != "")
            details[key] = access_of(key) "," details[key]
        details[key] = "{" details[key] "}"
        note(key, details[key])
    }
}

# Records that an object exists in some version, and the names of its settings there.
function note(key, list,    name) {
    if (!(key in settings_of))
        known[++known_count] = key
    settings_of[key] = settings_of[key] ""
    for (sub(/md5=/, "", list); match(list, /[a-z_.]+=/); list = substr(list, RSTART + RLENGTH)) {
        name = substr(list, RSTART, RLENGTH - 1)
        if (!index(settings_of[key] ",", "," name ","))
            settings_of[key] = settings_of[key] "," name
    }
}

function read_released(    lines, n, i, fields, at, key) {
    n = read("src/admin/schema_released.txt", lines)
    for (i = 1; i <= n; i++) {
        split(lines[i], fields, "\t")
        if (fields[1] == "release") {
            is_released[at = fields[3] + 0]
        } else if (fields[1] ~ /^(function|view)$/) {
            key = fields[1] "\t" fields[2]
            released[key, at] = fields[3]
            latest[key] = substr(lines[i], length(key) + 2)
            note(key, fields[3])
        }
    }
}

# Returns the key of a row of schema_objects.sql.in, and splits the row at its quotes.
function parse_row(line, fields) {
    split(line, fields, "'")
    return fields[2] "\t" fields[4]
}

function read_migrated(    i, fields, key, versions) {
    row_count = read("src/admin/schema_objects.sql.in", rows)
    for (i = 1; i <= row_count; i++) {
        if (rows[i] !~ /^\('(function|view)'/)
            continue
        key = parse_row(rows[i], fields)
        split(fields[5], versions, /, */)
        migrated[key, versions[2]] = fields[8]
        statements[key, versions[2]] = substr(fields[6], 2, length(fields[6]) - 2)
        if (versions[3] != "NULL") # the row of a replacement follows, and overwrites this
            migrated[key, versions[3]] = "dropped"
        note(key, fields[8])
    }
}

# repair_script.sql finds the definitions in the script by their quotes.
function print_code(    lines, n, i, k, key) {
    n = read("src/admin/schema_code.sql.in", lines)
    for (i = 1; i <= n; i++) {
        gsub(/@VERSION@/, version, lines[i])
        if (lines[i] != "@DEFINITIONS@") {
            print lines[i]
            continue
        }
        for (k = 1; k <= count; k++) {
            key = script[k]
            printf "\n('%s', '%s', '%s', '{%s}',\n", kind_of(key), name_of(key), access_of(key), substr(settings_of[key], 2)
            print "$definition$" definition[key] "$definition$)" (k < count ? "," : "\n")
        }
    }
}

function print_row(row) {
    printf "%s%s", (printed_rows++ ? ",\n" : ""), row
}

function print_lifetime(key, since, until, list, ids) {
    if (key in place)
        ids = ids (ids == "" ? "" : ",") "code." place[key]
    print_row("('" kind_of(key) "', '" name_of(key) "', " since ", " until ", '{" ids "}', '" list "')")
}

# Follows an object through the versions. In each, the migration acts first, and then the script of that version.
function print_object(key,    i, at, was, now, as_released, since, ids) {
    if (printed[key]++)
        return
    for (i = 1; i <= count && kind_of(key) == "view" && key in place; i++) {
        if (kind_of(script[i]) == "view" && definition[key] ~ "[^a-z_]" name_of(script[i]) "([^a-z_]|$)")
            print_object(script[i])
    }
    was = as_released = "dropped"
    for (at = 1; at <= version; at++) {
        now = (key, at) in migrated ? migrated[key, at] : was
        if ((key, at) in released)
            as_released = released[key, at]
        if (at in is_released)
            now = as_released
        if (at == version)
            now = key in place ? details[key] : "dropped"
        if (now == was && !((key, at) in statements))
            continue
        if (was != "dropped")
            print_lifetime(key, since, at, was, ids)
        was = now
        since = at
        ids = (key, at) in statements ? statements[key, at] : ""
    }
    if (was != "dropped")
        print_lifetime(key, since, "NULL", was, ids)
}

function print_remaining(kind,    i) {
    for (i = 1; i <= known_count; i++) {
        if (kind_of(known[i]) == kind)
            print_object(known[i])
    }
}

# The functions that no migration has come before the views, and such views before the triggers.
function print_objects(    i, row, fields, key) {
    for (i = 1; i <= row_count; i++) {
        row = rows[i]
        sub(/,$/, "", row)
        key = parse_row(row, fields)
        if (row ~ /^\('view'/)
            print_remaining("function")
        if (row ~ /^\('trigger'/)
            print_remaining("view")
        if (key in settings_of)
            print_object(key)
        else if (row ~ /^\(/)
            print_row(row)
        else if (row !~ /^--/)
            print (printed_rows ? "\n" : "") row
    }
}

function print_changes(    i, key, now) {
    for (i = 1; i <= known_count; i++) {
        key = known[i]
        now = key in place ? details[key] "\t" md5(definition[key]) : "dropped"
        if (now != (key in latest ? latest[key] : "dropped"))
            print key "\t" now
    }
}

BEGIN {
    read_schema()
    arrange("function")
    arrange("view")
    read_released()
    read_migrated()
    if (make == "code")
        print_code()
    else if (make == "objects")
        print_objects()
    else
        print_changes()
}
