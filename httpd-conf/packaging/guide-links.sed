# Adjusts the links of a guide for its installed place. The sources are not installed, so a link to
# one becomes plain text; db/ is beside guides/, and has the migrations directly in it.
s|\[\([^]]*\)\](\.\./\.\./[a-z/]*[A-Za-z_]*\.[a-z]*)|\1|g
s|\[\([^]]*\)\](src/README\.md)|\1|g
s|](\.\./\.\./\.\./db/|](../../db/|g
s|db/migrations/\([0N]\)|db/\1|g
