#include "erase_spool.h"

#include "spool/spool.h"
#include "spool/spool_peek.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

enum { LOCK_MS = 5000 };
enum { ABSENT, PART_OF_VALUE, CERTAIN };

struct spool_search {
    struct db *db;
    struct erase_plan *plan;
    struct spool spool;
    enum status status;
};

/* The database evaluates the patterns, so that files match as rows do. */
static const char match_sql[] =
    "SELECT CASE WHEN file !~* $3 OR file !~* $2 THEN 0\n"
    "            WHEN $4 OR file ~* ('\"' || $3 || '\"') THEN 2 ELSE 1 END\n"
    "  FROM encode($1, 'escape') AS file";

static enum erase_verdict judge(const struct erase_filter *filter, const struct erase_match *match,
                                int64_t found, int events)
{
    bool named = filter->fields != NULL && strstr(filter->fields, match->field) != NULL;

    if (found != CERTAIN && !named)
        return ERASE_UNCERTAIN;
    if ((filter->fields != NULL && !named) ||
        (filter->endpoint != NULL && strcmp(filter->endpoint, match->endpoint) != 0))
        return ERASE_EXCLUDED;
    if (!filter->unprocessed)
        return ERASE_UNPROCESSED;
    return events == 1 || named ? ERASE_SELECTED : ERASE_SHARED;
}

static enum status match_file(struct spool_search *search, const struct spool_entry *entry,
                              const struct buf *content)
{
    struct erase_plan *plan = search->plan;
    struct erase_match match = {.store = "spool", .records = 1};
    struct db_params params = {0};
    int64_t found = ABSENT;
    int events;
    enum status status;

    db_bytes(&params, content->data, content->len);
    db_text(&params, plan->pattern.delimited.data);
    db_text(&params, plan->pattern.anywhere.data);
    db_bool(&params, word_is_address(plan->filter.word));
    status = db_count(search->db, match_sql, &params, &found);
    if (status != ST_OK || found == ABSENT)
        return status;
    snprintf(match.field, sizeof(match.field), "%s", entry->name);
    events = spool_peek(content, match.endpoint, sizeof(match.endpoint));
    match.verdict = judge(&plan->filter, &match, found, events);
    plan->records[match.verdict]++;
    plan->discarded += match.verdict == ERASE_SELECTED;
    buf_add(&plan->matches, &match, sizeof(match));
    if (match.verdict == ERASE_SELECTED)
        buf_add(&plan->files, entry, sizeof(*entry));
    return ST_OK;
}

static void add_unreadable(struct erase_plan *plan, const char *name)
{
    struct erase_match match = {.store = "spool", .verdict = ERASE_UNREADABLE};

    snprintf(match.field, sizeof(match.field), "%s", name);
    buf_add(&plan->matches, &match, sizeof(match));
}

static void visit_file(void *self, const struct spool_entry *entry)
{
    struct spool_search *search = self;
    struct buf content;

    if (search->status != ST_OK || entry->bytes == 0)
        return;
    buf_init(&content, SPOOL_FILE_MAX);
    if (spool_read(&search->spool, entry, &content) == ST_OK)
        search->status = match_file(search, entry, &content);
    else if (search->spool.error_number != ENOENT)
        add_unreadable(search->plan, entry->name);
    buf_release(&content);
}

enum status erase_spool_scan(struct db *db, struct erase_plan *plan)
{
    struct spool_search search = {.db = db, .plan = plan};
    bool readable;

    if (plan->conf == NULL || plan->conf->spool.path == NULL)
        return ST_OK;
    readable = spool_open(&search.spool, &plan->conf->spool, SPOOL_INSPECT);
    for (enum spool_dir dir = 0; dir < SPOOL_DIRS && readable; dir++)
        readable = spool_scan(&search.spool, dir, visit_file, &search);
    if (!readable)
        add_unreadable(plan, "");
    spool_close(&search.spool);
    return search.status;
}

int64_t erase_spool_remove(const struct erase_plan *plan)
{
    const struct spool_entry *files = (const void *)plan->files.data;
    struct spool spool;
    int64_t removed = 0;

    if (plan->files.len == 0)
        return 0;
    if (spool_open(&spool, &plan->conf->spool, SPOOL_REPLAY) && spool_lock(spool.fd, LOCK_MS)) {
        for (size_t i = 0; i < plan->files.len / sizeof(*files); i++)
            removed += spool_remove(&spool, &files[i]);
        spool_forget_usage(&spool);
    }
    spool_close(&spool);
    return removed;
}
