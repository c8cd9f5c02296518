#include "postgres/db_place.h"

#include "common/digest.h"
#include "db_files.h"
#include "db_string.h"

#include <stdio.h>
#include <string.h>

/* Where a place keeps libpq's keywords. */
static const struct {
    const char *keyword;
    size_t at;
} parts[] = {
    {"host", offsetof(struct db_place, host)},
    {"port", offsetof(struct db_place, port)},
    {"dbname", offsetof(struct db_place, dbname)},
    {"user", offsetof(struct db_place, user)},
};

/* Copies a place's options. Returns false if a value is too long. */
static bool take_option(const PQconninfoOption *option, struct db_place *place)
{
    bool fits = true;

    for (; option->keyword != NULL; option++) {
        for (size_t i = 0; option->val != NULL && i < ARRAY_LEN(parts); i++) {
            if (strcmp(option->keyword, parts[i].keyword) == 0)
                fits = fits && snprintf((char *)place + parts[i].at, DB_PLACE_MAX, "%s",
                                        option->val) < DB_PLACE_MAX;
        }
    }
    return fits;
}

bool db_place_read(const char *conninfo, struct db_place *place)
{
    const char *why;
    const struct pq *pq = pq_load(&why);
    PQconninfoOption *options = NULL;
    SCOPED(db_string) string = {0};
    bool read;

    memset(place, 0, sizeof(*place));
    if (pq == NULL)
        return false;
    if (db_string_read(pq, conninfo, &string)) {
        if (strpbrk(string.conninfo.data, "=:") == NULL) /* a database's name alone */
            snprintf(place->dbname, DB_PLACE_MAX, "%s", string.conninfo.data);
        else
            options = pq->PQconninfoParse(string.conninfo.data, NULL);
    }
    read = place->dbname[0] != '\0' || (options != NULL && take_option(options, place));
    if (options != NULL)
        pq->PQconninfoFree(options);
    return read;
}

void db_place_write(const struct db_place *place, struct buf *out)
{
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        const char *value = (const char *)place + parts[i].at;

        if (value[0] == '\0')
            continue;
        buf_format(out, "%s%s='", out->len > 0 ? " " : "", parts[i].keyword);
        for (; *value != '\0'; value++)
            buf_format(out, "%s%c", strchr("'\\", *value) != NULL ? "\\" : "", *value);
        buf_text(out, "'");
    }
}

static void describe_inbox(const struct pq *pq, const struct db_string *string, struct buf *out)
{
    static const char *const keywords[] = {"host", "hostaddr", "port",   "dbname",
                                           "user", "service",  "options"};
    PQconninfoOption *options = pq->PQconninfoParse(string->conninfo.data, NULL);

    buf_format(out, "%s\n%s\n", string->schema, string->path);
    if (options == NULL) { /* a database's name alone */
        buf_text(out, string->conninfo.data);
        return;
    }
    for (size_t i = 0; i < ARRAY_LEN(keywords); i++) {
        const char *value = pq_option(options, keywords[i]);

        buf_format(out, "%s\n", value != NULL ? value : "");
    }
    pq->PQconninfoFree(options);
}

bool db_place_digest(const char *conninfo, uint64_t *digest)
{
    const char *why;
    const struct pq *pq = pq_load(&why);
    SCOPED(db_string) string = {0};
    SCOPED(buf) text = SECRET_BUF(SIZE_MAX - 1);

    if (pq == NULL || !db_string_read(pq, conninfo, &string))
        return false;
    describe_inbox(pq, &string, &text);
    if (buf_failed(&text))
        return false;
    *digest = digest_quick(text.data);
    return true;
}

static bool find_file(const PQconninfoOption *options, bool (*matches)(const char *path),
                      struct db_place_file *out)
{
    for (enum db_file file = 0; file < DB_FILES; file++) {
        const char *value = pq_option(options, db_file_keyword(file));

        if (value != NULL && db_file_is_path(file, value) && matches(value)) {
            out->keyword = db_file_keyword(file);
            snprintf(out->path, sizeof(out->path), "%s", value);
            return true;
        }
    }
    return false;
}

bool db_place_find_file(const char *conninfo, bool (*matches)(const char *path),
                        struct db_place_file *file)
{
    const char *why;
    const struct pq *pq = pq_load(&why);
    PQconninfoOption *options = NULL;
    SCOPED(db_string) string = {0};
    bool found;

    if (pq == NULL)
        return false;
    if (db_string_read(pq, conninfo, &string))
        options = pq->PQconninfoParse(string.conninfo.data, NULL);
    found = options != NULL && find_file(options, matches, file);
    if (options != NULL)
        pq->PQconninfoFree(options);
    return found;
}
