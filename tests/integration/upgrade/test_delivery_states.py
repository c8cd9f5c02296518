"""db/migrations/045_delivery_states.sql gives each delivery the state that version 44 had encoded in other columns."""
import pathlib

import hook
import releases

SOON = "now() + '1 hour'"

# The aggregate, available_at, attempts, lease_token and blocked of version 44; then the state.
DELIVERIES = (
    (1, "now()", 0, "NULL", False, "new"),
    (2, SOON, 1, 7, False, "sending"),
    (2, "now()", 0, "NULL", True, "blocked"),
    (3, SOON, 2, "NULL", False, "retrying"),
    (4, "'infinity'", 3, "NULL", False, "dead"),
    (5, "'9999-01-01'", 1, "NULL", False, "withheld"),
    (6, "'1900-01-01'", 1, "NULL", False, "retrying"),  # parked
    (7, SOON, 1, "NULL", False, "new"),  # the later one is being sent, and remains the only head
    (7, SOON, 1, 8, False, "sending"),
    (8, "now()", 0, "NULL", True, "blocked"),  # its head is gone
)


@hook.long
class Migration(hook.Case):
    def test_states_of_version_44(self):
        db = hook.Database(migrate=False)
        self.addCleanup(db.close)
        db.sql(releases.migrations(44))
        for aggregate, *columns, _ in DELIVERIES:
            db.sql("WITH message AS (INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, routing)"
                   "                 VALUES ('A', '{0}', 'T', '[]', 1) RETURNING id)"
                   "INSERT INTO hookonce_queue (message_id, sink, order_key, available_at, attempts, lease_token, blocked)"
                   " SELECT id, 'crm', {0}, {1}, {2}, {3}, {4} FROM message".format(aggregate, *columns))
        db.sql(pathlib.Path(hook.ROOT, "db/migrations/045_delivery_states.sql").read_text())
        self.assertEqual([state for state, in db.sql("SELECT state FROM hookonce_queue ORDER BY message_id")], [row[-1] for row in DELIVERIES])
        self.assertEqual(db.sql("SELECT lease_token FROM hookonce_queue WHERE lease_token IS NOT NULL ORDER BY 1"), [("7",), ("8",)])
        self.assertEqual(db.sql("TABLE hookonce_unsettled ORDER BY 1"), [("7",), ("8",)])
