"""Shows what each planner idiom of the dispatcher's claim and record is for: runs the statement with and without it, beside a
backlog, and prints the pages that it reads. The statistics are missing, those of a new or of an emptied queue, or current;
the worst counts.

    B=build pytest-3 -qs tests/bench/planner.py
"""
import json
import re

import hook
from queue_statements import claim_values, prepared, text_of

BACKLOG, BATCH = 20000, 32
LIMITS = "SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off; SET LOCAL jit = off; SET LOCAL plan_cache_mode = force_generic_plan;"
CLAIM, DELIVERED, OTHERS = "sink_queue_claim", "sink_queue_record_delivered", "sink_queue_record_others"

# The statement, the idiom, and pairs of a pattern and its plain form.
IDIOMS = (
    (CLAIM, "~order_key, blocked::integer, message_id + 0", r"\(~([\w.]+)\)", r"\1", "blocked::integer = 0", "NOT blocked", r" \+ 0", ""),
    (CLAIM, "message_id * 1", r" \* 1\b(?!0)", ""),
    (CLAIM, "SELECT true ... LIMIT 1", r"(?s)\(SELECT true( FROM hookonce_queue\s+WHERE \(~[^;]*?'infinity') LIMIT 1\) IS NULL", r"NOT EXISTS (SELECT\1)"),
    (CLAIM, "OFFSET 0 for the head", r"OFFSET 0\) AS place", ") AS place"),
    (CLAIM, "OFFSET 0 for the message", r"OFFSET 0\) AS message", ") AS message"),
    (CLAIM, "a change by ctid", r"q.ctid AS row_version", "q.message_id AS due_id, q.sink AS due_sink",
     "ctid = row_version", "message_id = due_id AND sink = due_sink"),
    (DELIVERED, "= ANY (ARRAY(...))", r"= ANY \(ARRAY(\(.*?\))\)", r"IN \1"),
    (OTHERS, "= ANY (ARRAY(...))", r"= ANY \(ARRAY(\(.*?\))\)(?= AND|\n)", r"IN \1"),
    (OTHERS, "a change by ctid", r"ctid = ANY \(ARRAY\(", "(message_id, lease_token) IN ((", r"old\.ctid", "old.*",
     "SELECT ctid", "SELECT message_id, lease_token"),
)

# Half of the messages are alone in their aggregate. The others share 100, and every other aggregate has unblocked followers.
FILL = """
INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, routing)
SELECT 'A', CASE WHEN n % 2 = 0 THEN n ELSE n % 200 END, 'T', '{{}}', 1 FROM generate_series(1, {0}) AS n;
INSERT INTO hookonce_queue (message_id, sink, order_key, available_at, attempts, blocked, follows)
SELECT id, 'app', hashtextextended(aggregate_id, 0), now() - CASE WHEN id > {0} - 16 THEN interval '2 min' ELSE interval '1 min' END, 0,
       id % 2 = 1 AND id > 200 AND id <= {0} - 8, id > {0} - 12 FROM outbox;
INSERT INTO hookonce_attempts SELECT id, -id, now(), 1, 1, 500, 'app', NULL, 'failed' FROM outbox""".format(BACKLOG)


def pages(db, text, values):
    plan = json.loads(db.one("BEGIN; %s %s; ROLLBACK" % (LIMITS, prepared(text, values, "EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON)"))))[0]["Plan"]
    writers = [node for node in plan.get("Plans", ()) if node["Node Type"] == "ModifyTable"]  # these may run after the query has ended
    return max(node["Shared Hit Blocks"] + node["Shared Read Blocks"] for node in (plan, *writers))


def without(text, replacements):
    for pattern, plain in zip(replacements[::2], replacements[1::2]):
        text, count = re.subn(pattern, plain, text)
        assert count > 0, pattern
    return text


def measure(*steps):
    """Returns the pages with and without each idiom."""
    db = hook.Database()
    for step in steps:
        db.sql(step)
    values = {CLAIM: claim_values("app", BATCH)}
    leases = db.sql("UPDATE hookonce_queue SET attempts = 1, lease_token = message_id, available_at = now() + '1 h'"
                    " WHERE message_id BETWEEN 10000 AND 10000 + 2 * %d AND NOT blocked RETURNING message_id" % BATCH)
    for name, result in (DELIVERED, {"outcome": "delivered"}), (OTHERS, {"outcome": "failed", "wait": 1, "error": "x", "duration_ms": 1, "started_ms_ago": 1}):
        values[name] = {"results": [{"id": row, "token": row, **result} for row, in leases]}
    figures = [[pages(db, text, values[name]) for text in (text_of(name), without(text_of(name), replacements))] for name, _, *replacements in IDIOMS]
    db.close()
    return figures


def test_idioms():
    emptied = (FILL, "SET session_replication_role = replica; DELETE FROM outbox; DELETE FROM hookonce_queue; DELETE FROM hookonce_attempts",
               "RESET session_replication_role; ALTER TABLE outbox ALTER id RESTART", "VACUUM (ANALYZE, TRUNCATE false)")
    runs = measure(FILL), measure("ANALYZE", FILL), measure(*emptied, FILL), measure(FILL, "ANALYZE")
    print("\n%-28s %-46s %8s %8s" % ("statement", "idiom", "with", "without"))
    for (name, idiom, *_), *figures in zip(IDIOMS, *runs):
        print("%-28s %-46s %8d %8d" % (name, idiom, *map(max, zip(*figures))))
