# Turns a .css, .conf or .sh file into a C string that is named after the file: style.css becomes style_css.
# awk -f embed.awk FILE

FNR == 1 {
    name = FILENAME
    sub(/.*\//, "", name)
    sub(/\./, "_", name)
    printf "const char %s[] =\n", name
}

{
    gsub(/[\\"?]/, "\\\\&")
    print "    \"" $0 "\\n\""
}

END { print ";" }
