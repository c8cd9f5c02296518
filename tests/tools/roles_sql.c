/* Prints the generated part of db/roles.sql. */
#include "admin/privileges.h"
#include "admin/schema.h"

#include "admin/schema.sql.h"

#include <stdio.h>

#define REQUIRE_SCHEMA                                                                                                  \
    "DO $$ -- The grants name the objects of this schema version.\n"                                                    \
    "BEGIN\n"                                                                                                           \
    "    IF to_regclass('hookonce_versions') IS NULL THEN\n"                                                            \
    "        RAISE 'hookonce''s tables are missing in database %%: run hookonce migrate first', current_database()\n"   \
    "        USING HINT = 'If the tables are in a schema of their own, add -v schema=NAME.';\n"                         \
    "    END IF;\n"                                                                                                     \
    "    IF (SELECT max(version) FROM hookonce_versions) < %d THEN\n"                                                   \
    "        RAISE 'hookonce''s tables are outdated in database %%: run hookonce migrate first', current_database();\n" \
    "    END IF;\n"                                                                                                     \
    "END $$;\n\n"

static void add_role(enum role role, const char *variable, struct buf *sql)
{
    char grantee[32];

    snprintf(grantee, sizeof(grantee), ":\"%s\"", variable);
    buf_format(sql, "\\if :{?%s}\n", variable);
    privileges_write(role, grantee, sql);
    buf_text(sql, "\\endif\n\n");
}

int main(void)
{
    struct buf sql;
    bool failed;

    sql = BUF(1 << 20);
    buf_format(&sql, REQUIRE_SCHEMA, migrations[migrations_count - 1].version);
    buf_format(&sql, "%s\n", schema_close_functions_sql);
    add_role(ROLE_RESPONDER, "responder", &sql);
    add_role(ROLE_OPERATOR, "role", &sql);
    add_role(ROLE_PURGE, "purge", &sql);
    add_role(ROLE_MONITOR, "monitor", &sql);
    add_role(ROLE_APP, "app", &sql);
    buf_text(&sql, schema_usage_sql);
    failed = buf_failed(&sql) || fputs(sql.data, stdout) == EOF;
    buf_release(&sql);
    return failed;
}
