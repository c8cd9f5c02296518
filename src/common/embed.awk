# Turns a .sql, .css or .conf file into C strings: awk -f embed.awk FILE
#
# In a .sql file, the line "-- name: NAME" begins the string NAME_sql, which runs to the next such
# line. A file without these lines is one string that is named after the file: style.css becomes
# style_css. Empty lines and whole-line comments ("-- text") of SQL are left out, because they would
# be sent to the server with every statement that is not prepared. The line "-- include: NAME"
# stands for an earlier string of the same file, or for one that "-- part: NAME" begins for that use alone.

function finish() {
    if (text != "" && !is_part)
        printf "const char %s[] =\n%s;\n", name, text
    strings[name] = text
    text = ""
}

FNR == 1 {
    name = FILENAME
    sub(/.*\//, "", name)
    is_sql = name ~ /\.sql$/
    sub(/\./, "_", name)
}

is_sql && /^-- (name|part): / {
    finish()
    is_part = $2 == "part:"
    name = $3 "_sql"
}

is_sql && /^ *-- include: / { text = text strings[$3 "_sql"] }

is_sql && /^ *(--( .*)?)?$/ { next }

{
    gsub(/[\\"?]/, "\\\\&")
    text = text "    \"" $0 "\\n\"\n"
}

END { finish() }
