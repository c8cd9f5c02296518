# Adjusts the links of a guide for its installed place. The sources are not installed, so a link to
# one becomes plain text; db/ is beside guides/.
s|\[\([^]]*\)\](\.\./[a-z]*/[a-z_]*\.[a-z]*)|\1|g
s|](\.\./\.\./db/|](../db/|g
