#include "admin/events_filter.h"

#include "admin/customers.h"
#include "admin/events_filter.sql.h"
#include "admin/sql.h"
#include "admin/word_pattern.h"
#include "conf/condition.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

const char *events_filter_add_when(struct events_filter *filter, const char *text)
{
    const size_t len = strlen(filter->when), room = sizeof(filter->when) - len;
    char place[SCHEME_PLACE_MAX];
    const char *pattern, *wrong = condition_read(text + strspn(text, " \t"), place, &pattern);
    size_t pattern_len = strlen(pattern);

    if (wrong != NULL)
        return wrong;
    while (strchr(" \t", pattern[pattern_len - 1]) != NULL) /* as in a configuration file */
        pattern_len--;
    if ((size_t)snprintf(filter->when + len, room, "%s%s %.*s", len > 0 ? "\n" : "", place,
                         (int)pattern_len, pattern) >= room) {
        filter->when[len] = '\0';
        return "has more than 4000 bytes of conditions";
    }
    return NULL;
}

bool events_filter_when(const struct events_filter *filter, int n, char out[EVENTS_WHEN_MAX])
{
    const char *line = filter->when;

    for (; n > 0; n--) {
        line += strcspn(line, "\n");
        line += strspn(line, "\n");
    }
    snprintf(out, EVENTS_WHEN_MAX, "%.*s", (int)strcspn(line, "\n"), line);
    return out[0] != '\0';
}

bool events_filter_is_empty(const struct events_filter *filter)
{
    return filter->endpoint == NULL && filter->forward == NULL && filter->type == NULL &&
           filter->state == NULL && filter->cause == NULL && !filter->failed &&
           filter->ids == NULL && filter->since == 0 && filter->until == 0 &&
           !events_filter_reads_payloads(filter);
}

bool events_filter_reads_payloads(const struct events_filter *filter)
{
    return filter->word != NULL || filter->when[0] != '\0';
}

enum status events_search(struct db *db, struct events_filter *filter, struct db_rows **keys)
{
    enum { FOUND, CUSTOMERS };
    const char *known = filter->customers;
    SCOPED(word_pattern) pattern = {0};
    SCOPED(customers) customers = {0};
    struct db_rows *rows;

    if (filter->word == NULL)
        return ST_OK;
    if (word_is_address(filter->word))
        TRY(word_pattern_init(&pattern, filter->word));
    if (known == NULL)
        TRY(customers_search(db, filter->word, NULL, NULL, &customers));
    TRY(sql_query(db,
                  SQL(events_search, .filters = EVENTS_FILTERS(filter), .word = TEXT(filter->word),
                      .anywhere = TEXT(pattern.anywhere.data),
                      .delimited = TEXT(pattern.delimited.data),
                      .subjects_only = BOOL(filter->subjects_only),
                      .customers = TEXT(known != NULL ? known : customers.keys)),
                  &rows));
    db_rows_free(*keys);
    *keys = rows;
    filter->found = db_value(rows, 0, FOUND);
    filter->customers = db_value(rows, 0, CUSTOMERS);
    return ST_OK;
}

const char *events_format_time(int64_t time, char out[EVENTS_TIME_MAX])
{
    const time_t seconds = (time_t)(time / EVENTS_SECOND);
    char whole[32];
    struct tm tm;

    out[0] = '\0';
    if (time != 0 && gmtime_r(&seconds, &tm) != NULL &&
        strftime(whole, sizeof(whole), "%Y-%m-%d %H:%M:%S", &tm) > 0)
        snprintf(out, EVENTS_TIME_MAX, "%s.%06d+00", whole,
                 time < 0 ? 0 : (int)(time % EVENTS_SECOND));
    return out;
}

static const char *found_keys(const struct events_filter *filter)
{
    return filter->word != NULL && filter->found == NULL ? "{}" : filter->found;
}

struct filters_values events_bind(const struct events_filter *filter, char *period)
{
    bool cursor = filter->until != 0 && filter->until_id != NULL;
    bool empty = filter->until != 0 && filter->since > filter->until;
    int64_t end = filter->until + (cursor ? 1 : 0);
    char since[EVENTS_TIME_MAX], until[EVENTS_TIME_MAX];

    snprintf(period, EVENTS_PERIOD_MAX, "[%s,%s)",
             events_format_time(empty ? end : filter->since, since),
             events_format_time(end, until));
    return VALUES(filters, .endpoint = TEXT(filter->endpoint), .type = TEXT(filter->type),
                  .states = TEXT(filter->state), .ids = TEXT(filter->ids),
                  .period = TEXT(filter->since != 0 || filter->until != 0 ? period : NULL),
                  .cause = TEXT(filter->cause), .until_id = TEXT(cursor ? filter->until_id : NULL),
                  .forward = TEXT(filter->forward), .found = TEXT(found_keys(filter)),
                  .conditions = TEXT(filter->when[0] != '\0' ? filter->when : NULL));
}
