/* Makes the tables, and finds what stands in the way. */
#include "admin/schema.h"

#include "common/clock.h"

enum { SQL_MAX = 1 << 20 };

/* The number is hookonce's own, so that migrations of other programs in the database do not
 * wait. */
static const char lock_sql[] = "SELECT pg_advisory_xact_lock(7309471201)";

/* The statement for the session's schema $1; no row if the schema exists. */
static const char new_schema_sql[] =
    "SELECT format('CREATE SCHEMA %I', $1) WHERE to_regnamespace(quote_ident($1)) IS NULL";

/* Narrows the search_path to the schema that has the inbox or is to get the tables: so every name
 * in db/ means hookonce's own. */
static const char place_sql[] =
    "SELECT set_config('search_path', quote_ident(nspname), true)\n"
    "  FROM pg_namespace\n"
    " WHERE nspname = coalesce($1, (SELECT relnamespace::regnamespace::name FROM pg_class\n"
    "                                WHERE oid = to_regclass('webhook_inbox')), current_schema())";

/* Tell whether a migration was applied. Tables before version 9 say so in schema_migrations, where
 * another program may have its own table. */
static const char has_table_sql[] = "SELECT to_regclass('hookonce_versions') IS NOT NULL";
static const char has_version_sql[] = "SELECT 1 FROM hookonce_versions WHERE version = $1";
static const char had_table_sql[] =
    "SELECT to_regclass('webhook_inbox') IS NOT NULL\n"
    "   AND EXISTS (SELECT FROM pg_attribute\n"
    "                WHERE attrelid = to_regclass('schema_migrations') AND attname = 'applied_at')";
static const char had_version_sql[] =
    "SELECT 1 FROM schema_migrations\n"
    " WHERE version = $1 AND (SELECT name FROM schema_migrations WHERE version = 1) = 'inbox'";

/* Asks with the session's schema as $1 and a text as $2. *rows is NULL when the answer is no row or
 * null. */
static enum status ask_of(struct db *db, const char *sql, const char *text, struct db_rows **rows)
{
    struct db_params params = {0};
    enum status status;

    db_text(&params, db_schema(db));
    db_text(&params, text);
    status = db_query(db, sql, &params, rows);
    if (status == ST_OK && (db_rows_count(*rows) == 0 || db_value(*rows, 0, 0) == NULL)) {
        db_rows_free(*rows);
        *rows = NULL;
    }
    return status;
}

static enum status query_schema(struct db *db, const char *sql, struct db_rows **rows)
{
    return ask_of(db, sql, NULL, rows);
}

static enum status answers(struct db *db, const char *sql, const struct db_params *params,
                           bool *yes)
{
    struct db_rows *rows;
    const char *value;
    enum status status = db_query(db, sql, params, &rows);

    if (status != ST_OK)
        return status;
    value = db_rows_count(rows) > 0 ? db_value(rows, 0, 0) : NULL;
    *yes = value != NULL && value[0] != 'f';
    db_rows_free(rows);
    return ST_OK;
}

static enum status is_applied(struct db *db, int version, bool *applied)
{
    const char *sql = has_version_sql;
    struct db_params params = {0};
    enum status status = answers(db, has_table_sql, NULL, applied);

    if (status == ST_OK && !*applied) {
        sql = had_version_sql;
        status = answers(db, had_table_sql, NULL, applied);
    }
    if (status != ST_OK || !*applied)
        return status;
    db_int(&params, version);
    return answers(db, sql, &params, applied);
}

int schema_version(struct db *db)
{
    bool applied = false;

    for (size_t i = migrations_count; i > 0; i--) {
        if (is_applied(db, migrations[i - 1].version, &applied) != ST_OK)
            return 0;
        if (applied)
            return migrations[i - 1].version;
    }
    return 0;
}

/* Makes the session's schema if missing, and sets the search_path to the schema of the tables. */
static enum status take_place(struct db *db)
{
    struct db_rows *rows = NULL;
    enum status status = db_schema(db) != NULL ? query_schema(db, new_schema_sql, &rows) : ST_OK;

    if (rows != NULL)
        status = db_script(db, db_value(rows, 0, 0));
    db_rows_free(rows);
    if (status != ST_OK)
        return status;
    status = query_schema(db, place_sql, &rows);
    if (status == ST_OK)
        db_rows_free(rows);
    return status;
}

/* Deliveries lock webhook_handlers first. Migrations that asked for it while they hold the inbox
 * would never get it under load. */
static const char first_lock_sql[] =
    "DO $$ BEGIN\n"
    "  IF to_regclass('webhook_handlers') IS NOT NULL THEN LOCK webhook_handlers; END IF;\n"
    "END $$";

static enum status migrate_all(struct db *db, int *count)
{
    struct db_rows *rows;
    enum status status = db_query(db, lock_sql, NULL, &rows);

    if (status != ST_OK)
        return status;
    db_rows_free(rows);
    status = take_place(db);
    for (size_t i = 0; status == ST_OK && i < migrations_count; i++) {
        bool applied = false;

        status = is_applied(db, migrations[i].version, &applied);
        if (status == ST_OK && !applied && *count == 0 && i > 0)
            status = db_script(db, first_lock_sql);
        if (status == ST_OK && !applied) {
            status = db_script(db, migrations[i].sql);
            *count += status == ST_OK;
        }
    }
    return status;
}

static enum status try_migrate(struct db *db, int *applied)
{
    /* A migration waiting for a table would make every delivery behind wait too. */
    static const struct db_limits limits = {.lock_ms = 500};
    enum status status = db_begin(db, &limits);

    *applied = 0;
    if (status == ST_OK)
        status = migrate_all(db, applied);
    return db_end(db, status);
}

enum status schema_migrate(struct db *db, int *applied)
{
    enum status status = try_migrate(db, applied);

    while ((status == ST_DB_TIMEOUT || status == ST_DB_RETRY) && clock_left(db_deadline(db)) > 0) {
        clock_jitter(1000, 2000, db_deadline(db));
        status = try_migrate(db, applied);
    }
    return status;
}

extern const char index_next_step_sql[];

enum status schema_next_index(struct db *db, struct db_rows **rows)
{
    return query_schema(db, index_next_step_sql, rows);
}

/* Says who owns the tables; without tables, or where the role may act for their owner, who can
 * grant the right to create tables. Since PostgreSQL 15, only the database's owner has this right
 * in the schema public. */
static const char forbidden_sql[] =
    "SELECT CASE\n"
    "         WHEN to_regnamespace(quote_ident($1)) IS NULL AND $1 IS NOT NULL\n"
    "         THEN format('the role %1$I may not create the schema %2$I. The role %3$I can do it:'\n"
    "                     ' CREATE SCHEMA %2$I AUTHORIZATION %1$I', current_user, $1,\n"
    "                     pg_get_userbyid(datdba))\n"
    "         WHEN NOT pg_has_role(relowner, 'USAGE')\n"
    "         THEN format('the tables belong to the role %I: connect as the tables'' owner',\n"
    "                     pg_get_userbyid(relowner))\n"
    "         WHEN NOT has_schema_privilege(n.oid, 'CREATE')\n"
    "         THEN format('the role %1$I may not create tables in the schema %2$I. The role %3$I'\n"
    "                     ' can allow it: GRANT CREATE ON SCHEMA %2$I TO %1$I', current_user, nspname,\n"
    "                     CASE pg_get_userbyid(nspowner) WHEN 'pg_database_owner'\n"
    "                       THEN pg_get_userbyid(datdba) ELSE pg_get_userbyid(nspowner) END)\n"
    "         ELSE format('the role %I lacks the required privileges', current_user) END,\n"
    "       NOT pg_has_role(relowner, 'USAGE')\n"
    "  FROM pg_database\n"
    "       LEFT JOIN pg_namespace AS n ON nspname = coalesce($1, current_schema())\n"
    "       LEFT JOIN pg_class AS c ON c.oid = to_regclass('webhook_inbox')\n"
    " WHERE datname = current_database()";

enum status schema_explain_denial(struct db *db, struct db_rows **rows)
{
    return query_schema(db, forbidden_sql, rows);
}

/* Lists the schemas that have an inbox when the session finds none, neither in its schema nor,
 * without a schema, by the search_path. An inbox is a webhook_inbox with webhook_handlers beside
 * it. */
static const char elsewhere_sql[] =
    "SELECT string_agg(quote_ident(n.nspname), ', ' ORDER BY n.nspname),\n"
    "       current_setting('search_path')\n"
    "  FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace\n"
    " WHERE c.relname = 'webhook_inbox' AND c.relkind IN ('r', 'p') AND c.relpersistence <> 't'\n"
    "   AND EXISTS (SELECT FROM pg_class AS h\n"
    "                WHERE h.relnamespace = n.oid AND h.relname = 'webhook_handlers')\n"
    "   AND to_regclass(concat_ws('.', quote_ident($1), 'webhook_inbox')) IS NULL";

enum status schema_find_elsewhere(struct db *db, struct db_rows **rows)
{
    return query_schema(db, elsewhere_sql, rows);
}

/* The first schema of the search_path, if missing: the tables would be made in another schema, or
 * nowhere. */
static const char no_schema_sql[] =
    "SELECT CASE name WHEN '$user' THEN quote_ident(current_user) ELSE first END,\n"
    "       current_setting('search_path')\n"
    "  FROM (SELECT btrim(first) AS first, btrim(first, ' \"') AS name\n"
    "          FROM split_part(current_setting('search_path'), ',', 1) AS first) AS path\n"
    " WHERE $1 IS NULL AND to_regclass('webhook_inbox') IS NULL\n"
    "   AND (current_schema() IS NULL OR name <> '$user' AND to_regnamespace(first) IS NULL)";

enum status schema_missing(struct db *db, struct db_rows **rows)
{
    return query_schema(db, no_schema_sql, rows);
}

/* Relations in the schema for the tables, under names that the files in $2 give to tables; none if
 * an inbox exists. */
static const char taken_sql[] =
    "SELECT string_agg(quote_ident(relname), ', ' ORDER BY relname), quote_ident(nspname)\n"
    "  FROM pg_class JOIN pg_namespace AS n ON n.oid = relnamespace\n"
    " WHERE nspname = coalesce($1, current_schema())\n"
    "   AND strpos($2, format(E'\\nCREATE TABLE %s (', relname)) > 0\n"
    "   AND to_regclass(format('%I.webhook_handlers', nspname)) IS NULL\n"
    " GROUP BY nspname";

/* Roles that a host let at the tables when they were made, and so at the inbox as a whole. Roles
 * with rights on single columns are left out: those come from roles.sql. The subquery
 * filters by schema before strpos, which is slow for the relations of a thousand other sites. */
static const char open_sql[] =
    "SELECT string_agg(DISTINCT role, ', '), string_agg(DISTINCT c.oid::regclass::text, ', '),\n"
    "       json_agg(DISTINCT role)\n"
    "  FROM pg_class AS inbox, pg_class AS c,\n"
    "       aclexplode(c.relacl) AS given, \n"
    "       coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC') AS role\n"
    " WHERE inbox.oid = to_regclass('webhook_inbox')\n"
    "   AND c.relnamespace = (SELECT relnamespace FROM pg_class\n"
    "                          WHERE oid = to_regclass('webhook_inbox'))\n"
    "   AND (strpos($2, format(E'\\nCREATE TABLE %s (', c.relname)) > 0\n"
    "        OR strpos($2, format(E'\\nCREATE VIEW %s AS', c.relname)) > 0)\n"
    "   AND given.grantee NOT IN (c.relowner, current_user::regrole)\n"
    "   AND given.grantee IN (SELECT grantee FROM aclexplode(inbox.relacl))\n"
    "   AND given.grantee NOT IN (SELECT grantee FROM pg_attribute, aclexplode(attacl)\n"
    "                              WHERE attrelid = inbox.oid)";

/* Asks with the text of all migrations as $2. */
static enum status ask_of_files(struct db *db, const char *sql, struct db_rows **rows)
{
    struct buf files;
    enum status status;

    buf_init(&files, SQL_MAX);
    for (size_t i = 0; i < migrations_count; i++)
        buf_text(&files, migrations[i].sql);
    status = ask_of(db, sql, files.data, rows);
    buf_release(&files);
    return status;
}

enum status schema_name_collisions(struct db *db, struct db_rows **rows)
{
    return ask_of_files(db, taken_sql, rows);
}

enum status schema_unexpected_roles(struct db *db, struct db_rows **rows)
{
    return ask_of_files(db, open_sql, rows);
}
