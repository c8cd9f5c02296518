#include "admin/bindings.h"

#include "inbox/handler.h"

#include <json-c/json_object.h>
#include <stdio.h>
#include <string.h>

/* All bindings, each with its stored name and today's function, null once dropped. From version 7
 * on, the tables store names and find a renamed function; older tables store its number. */
static const char has_names_sql[] = "SELECT to_regprocedure('webhook_renamed(text)') IS NOT NULL";
static const char by_name_sql[] =
    "SELECT provider, event_type, handler AS name, to_regprocedure(handler) AS function,\n"
    "       webhook_renamed(known_as) AS renamed,\n"
    "       to_jsonb(h) -> 'shared_transaction' = 'true' AS shares FROM webhook_handlers AS h";
static const char by_number_sql[] =
    "SELECT provider, event_type, 'oid ' || handler::oid AS name, p.oid::regprocedure AS function,\n"
    "       NULL::regprocedure AS renamed, false AS shares\n"
    "  FROM webhook_handlers LEFT JOIN pg_proc AS p ON p.oid = handler";

/* $1: {"endpoints": [{"name", "provider"}], "in_c": [{"provider", "event_type"}]}, $2: an endpoint,
 * null for all. %s: the statement for the bindings. A binding replaces the handler in C for the
 * same events. */
static const char handlers_sql[] =
    "WITH endpoints AS (\n"
    "  SELECT * FROM jsonb_to_recordset($1 -> 'endpoints') AS e(name text, provider text)\n"
    "), in_c AS (\n"
    "  SELECT * FROM jsonb_to_recordset($1 -> 'in_c') AS c(provider text, event_type text)\n"
    "), bound AS (%s\n"
    "), handlers AS (\n"
    "  SELECT provider, event_type, 'SQL' AS kind,\n"
    "         coalesce(function::text, renamed::text, name) AS name,\n"
    "         CASE WHEN function IS NOT NULL THEN 'in force'\n"
    "              WHEN renamed IS NOT NULL THEN 'renamed' ELSE 'dropped' END AS state,\n"
    "         CASE WHEN shares THEN 'shared' ELSE 'own' END AS transaction\n"
    "    FROM bound\n"
    "  UNION ALL\n"
    "  SELECT provider, event_type, 'C', NULL,\n"
    "         CASE WHEN b.name IS NULL THEN 'in force' ELSE 'replaced' END, 'shared'\n"
    "    FROM in_c LEFT JOIN bound AS b USING (provider, event_type)\n"
    ")\n"
    "SELECT e.name, coalesce(e.provider, h.provider), h.event_type, h.kind, h.name,\n"
    "       CASE WHEN e.name IS NULL AND EXISTS (SELECT FROM endpoints) THEN 'unused'\n"
    "            WHEN h.kind IS NULL THEN 'none bound' ELSE h.state END, h.transaction\n"
    "  FROM endpoints AS e FULL JOIN handlers AS h ON h.provider = e.provider\n"
    " WHERE ($2::text IS NULL OR e.name = split_part($2, '/', 1))\n"
    " ORDER BY e.name, 2, h.event_type, h.kind";

static void add_binding(struct json_object *list, const char *key, const char *name,
                        const char *provider)
{
    struct json_object *row = json_object_new_object();

    json_object_object_add(row, key, json_object_new_string(name));
    json_object_object_add(row, "provider", json_object_new_string(provider));
    json_object_array_add(list, row);
}

static struct json_object *list_known(const struct conf *conf)
{
    struct json_object *all = json_object_new_object(), *list = json_object_new_array();
    const struct handler *handler;
    const char *provider;

    for (int i = 0; conf != NULL && i < conf->count; i++) {
        if (conf->endpoints[i].wrong == NULL)
            add_binding(list, "name", conf->endpoints[i].name,
                        conf->endpoints[i].policy.scheme->provider);
    }
    json_object_object_add(all, "endpoints", list);
    list = json_object_new_array();
    for (size_t n = 0; (handler = handler_nth(n, &provider)) != NULL; n++)
        add_binding(list, "event_type", handler->type, provider);
    json_object_object_add(all, "in_c", list);
    return all;
}

/* Tells in *names whether the tables store functions by name, not by number. */
static enum status has_names(struct db *db, bool *names)
{
    struct db_rows *rows;
    enum status status = db_query(db, has_names_sql, NULL, &rows);

    if (status != ST_OK)
        return status;
    *names = db_value(rows, 0, 0)[0] == 't';
    db_rows_free(rows);
    return ST_OK;
}

enum status bindings_list(struct db *db, const struct conf *conf, const char *endpoint,
                          struct db_rows **rows)
{
    struct json_object *json;
    struct db_params params = {0};
    char sql[sizeof(handlers_sql) + sizeof(by_name_sql) + sizeof(by_number_sql)];
    const char *text;
    size_t len;
    bool names;
    enum status status = has_names(db, &names);

    if (status != ST_OK)
        return status;
    snprintf(sql, sizeof(sql), handlers_sql, names ? by_name_sql : by_number_sql);
    json = list_known(conf);
    text = json_object_to_json_string_length(json, JSON_C_TO_STRING_PLAIN, &len);
    db_json(&params, text, len);
    db_text(&params, endpoint);
    status = db_query(db, sql, &params, rows);
    json_object_put(json);
    return status;
}

const char *bindings_trouble(const struct db_rows *rows, int row)
{
    const char *state = db_value(rows, row, BINDING_STATE);

    if (strcmp(state, "dropped") == 0)
        return "the handler function is missing; events fail until another is bound";
    if (strcmp(state, "renamed") == 0)
        return "the handler function was renamed: bind the new name before upgrading PostgreSQL";
    return NULL;
}
