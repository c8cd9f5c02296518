#include "outbox/restore.h"

static const char is_copy_sql[] =
    "SELECT count(*) FROM hookonce_origin\n"
    " WHERE known_as <> hookonce_identity('outbox') AND NOT pg_is_in_recovery()";

/* The update's trigger advances the sequences. */
static const char adopt_sql[] = "WITH adopted AS (\n"
                                "  UPDATE hookonce_origin SET known_as = DEFAULT\n"
                                "   WHERE known_as <> hookonce_identity('outbox') RETURNING 1\n"
                                ") SELECT count(*) FROM adopted";

enum status restore_detect(struct db *db, bool *advanced)
{
    int64_t is_copy = 0, adopted = 0;
    bool usable;
    enum status status = db_can_use(db, "hookonce_origin", "SELECT, UPDATE", &usable);

    if (usable)
        status = db_count(db, is_copy_sql, NULL, &is_copy);
    if (is_copy > 0)
        status = db_count(db, adopt_sql, NULL, &adopted);
    *advanced = adopted > 0;
    return status;
}
