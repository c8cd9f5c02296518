/* The texts are spliced into SQL. preset_table.awk has checked that they contain no quotes. */
#include "preset_parts.h"

#include "conf/preset_fields.h"

#include <string.h>

static const char *const part_names[] = {
    [PRESET_CUSTOMER] = "preset_customer",   [PRESET_CUSTOMER_EMAIL] = "preset_customer_email",
    [PRESET_OBJECT_ID] = "preset_object_id", [PRESET_AMOUNT] = "preset_amount",
    [PRESET_CURRENCY] = "preset_currency",
};

/* Returns the word after the one of that length. */
static const char *next_word(const char *word, int len)
{
    return word + len + strspn(word + len, " ");
}

static void add_type_condition(struct buf *sql, const char *types)
{
    buf_text(sql, types == NULL ? "true" : "false");
    for (int len; types != NULL && *types != '\0'; types = next_word(types, len)) {
        len = (int)strcspn(types, " ");
        if (types[len - 1] == '*')
            buf_format(sql, " OR starts_with(f.event_type, '%.*s')", len - 1, types);
        else
            buf_format(sql, " OR f.event_type = '%.*s'", len, types);
    }
}

static void add_first_value(struct buf *sql, const char *paths)
{
    buf_text(sql, "coalesce(f.payload #>> '{");
    for (; *paths != '\0'; paths++) {
        if (*paths == ' ')
            buf_text(sql, "}', f.payload #>> '{");
        else
            buf_add(sql, *paths == '.' ? "," : paths, 1);
    }
    buf_text(sql, "}')");
}

/* Appends CASE f.provider WHEN 'stripe' THEN CASE WHEN TYPES THEN PLACES ... END ... END. */
static void add_field(struct buf *sql, enum preset_field field)
{
    const char *provider = NULL;

    buf_text(sql, "CASE f.provider");
    for (const struct preset_field_rule *rule = preset_field_rules; rule->provider != NULL;
         rule++) {
        if (rule->field != field)
            continue;
        if (provider == NULL || strcmp(provider, rule->provider) != 0)
            buf_format(sql, "%s\n WHEN '%s' THEN CASE", provider == NULL ? "" : " END",
                       rule->provider);
        provider = rule->provider;
        buf_text(sql, " WHEN ");
        add_type_condition(sql, rule->types);
        buf_text(sql, " THEN ");
        if (rule->paths != NULL)
            add_first_value(sql, rule->paths);
        else
            buf_text(sql, "NULL");
    }
    buf_text(sql, " END END");
}

static void add_amount_unit(struct buf *sql)
{
    buf_text(sql, "CASE f.provider");
    for (const struct preset_amount_unit *row = preset_amount_units; row->provider != NULL; row++)
        buf_format(sql, " WHEN '%s' THEN '%s'", row->provider, row->unit);
    buf_text(sql, " END");
}

static void add_has_fields(struct buf *sql)
{
    const struct preset_field_rule *first = preset_field_rules;

    buf_format(sql, "f.provider = ANY ('{%s", first->provider);
    for (const struct preset_field_rule *rule = first + 1; rule->provider != NULL; rule++) {
        if (strcmp(rule->provider, rule[-1].provider) != 0)
            buf_format(sql, ",%s", rule->provider);
    }
    buf_text(sql, "}')");
}

static bool is_named(const char *part, const char *name, size_t len)
{
    return strncmp(part, name, len) == 0 && part[len] == '\0';
}

bool preset_parts_add(struct buf *sql, const char *name, size_t len)
{
    for (size_t field = 0; field < ARRAY_LEN(part_names); field++) {
        if (is_named(part_names[field], name, len)) {
            add_field(sql, (enum preset_field)field);
            return true;
        }
    }
    if (is_named("preset_amount_unit", name, len))
        add_amount_unit(sql);
    else if (is_named("preset_has_fields", name, len))
        add_has_fields(sql);
    else
        return false;
    return true;
}
