# Compiles samples/*.txt into the table that sample_file_at reads. sample.h describes the format.

function fail(why) {
    print FILENAME ":" FNR ": " why | "cat >&2"
    failed = 1
}

function escaped(text) {
    gsub(/[\\"?]/, "\\\\&", text)
    return text
}

# Returns text with the given members in place of the first ones with their names.
function changed(text, members,    member, count, i, name) {
    count = split(members, member, ", ")
    for (i = 1; i <= count; i++) {
        name = substr(member[i], 1, index(member[i], ":"))
        if (match(text, name "[^,\n]*"))
            text = substr(text, 1, RSTART - 1) member[i] substr(text, RSTART + RLENGTH)
        else
            fail("the sample above has no member " name)
    }
    return text
}

function end_sample(    line, count, i) {
    if (types == "")
        return
    if (body == "")
        fail("the sample for " types " has no body")
    samples = samples "      {\"" escaped(types) "\",\n"
    count = split(body, line, "\n")
    for (i = 1; i < count; i++)
        samples = samples "       \"" escaped(line[i]) "\"\n"
    samples = samples "},\n"
    above = body
    types = body = ""
}

function end_file() {
    end_sample()
    print "    {.provider = \"" provider "\", .headers = \"" headers "\","
    print "     .timestamp = \"" (timestamp == "" ? "{time}" : timestamp) "\","
    print "     .samples = (const struct sample[]){\n" samples "      {NULL, NULL}}},"
    headers = timestamp = samples = above = ""
}

BEGIN { print "#include \"command/send/sample.h\"\nstatic const struct sample_file table[] = {" }
FNR == 1 && NR > 1 { end_file() }
FNR == 1 { provider = FILENAME; gsub(/^.*\/|\.txt$/, "", provider) }
/^(#|$)/ { next }
sub(/^types = /, "") { end_sample(); types = $0; next }
types != "" && sub(/^with = /, "") { body = changed(body == "" ? above : body, $0); next }
types != "" { body = body $0 "\n"; next }
sub(/^header = /, "") { headers = headers escaped($0) "\\n"; next }
sub(/^timestamp = /, "") { timestamp = escaped($0); next }
{ fail("expected types, header or timestamp") }

END {
    end_file()
    print "};\nconst struct sample_file *sample_file_at(size_t n)"
    print "{\n    return n < ARRAY_LEN(table) ? &table[n] : NULL;\n}"
    exit failed
}
