/* The part of queue_actions.h that moves forwards to the front. The statistics of a queue are
 * stale, so both statements run without sequential scans. */
#include "outbox/queue_actions.h"

#include "outbox/queue/move.sql.h"

enum status queue_plan_move(struct db *db, const char *ids, struct db_rows **plan)
{
    static const struct db_limits limits = {.by_index = true};

    return db_transaction(
        db, &limits, SQL(move_plan, .ids = TEXT(ids), .most_names = INT(QUEUE_MOVE_NAMES)), plan);
}

enum status queue_move(struct db *db, const char *ids, struct db_rows **moved)
{
    TRY(db_query(db, move_lock_sql, NULL, NULL));
    TRY(db_script(db, "SET LOCAL enable_seqscan = off"));
    TRY(db_query(db, SQL(move_to_front, .ids = TEXT(ids)), moved));
    return db_script(db, "SET LOCAL enable_seqscan TO DEFAULT");
}
