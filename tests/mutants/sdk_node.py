"""Mutants of src/sdk/node. The copied apply-once.mjs is built from the same files as the package."""
PROTOCOL, ONCE, ORMS, MIDDLEWARE = ("src/sdk/node/%s.mjs" % name for name in ("protocol", "once", "orms", "apply-once"))
PG, MYSQL2, SQLITE, DRIZZLE, EXPRESS = ("sdk/test_conformance.py::node_%s::" % name for name in (
    "Pg_PostgreSQL", "Mysql2_MariaDB", "BetterSqlite3_SQLite", "Drizzle_MariaDB", "ApplyOnceExpress_MariaDB"))
RELEASED = "sdk/test_middlewares.py::NodeHttpPostgreSQL::"
MISUSE = "sdk/test_node.py::Misuse::"

MUTANTS = {
    1: (
        ("Node ignores a caught error", [(PROTOCOL, "this.error = error;", ";")], [MYSQL2 + "test_a_caught_error_is_not_confirmed_silently"]),
        ("Node gives Drizzle's work the unguarded transaction", [(ORMS, "connection ? drizzleView", "false ? drizzleView")],
         [DRIZZLE + "test_a_caught_error_is_not_confirmed_silently"]),
        ("Node does not read the mark back", [(PROTOCOL, "await (read ?", "if (false) await (read ?")],
         [SQLITE + "test_the_mark_is_read_back"]),
        ("Node accepts MyISAM", [(PROTOCOL, '"1196"', '"0"')], [MYSQL2 + "test_myisam_marks_are_refused"]),
        ("Node keeps a mark that failed work has committed", [(PROTOCOL, "yield* this.#undo(session);", "")],
         [MYSQL2 + "test_failed_work_that_has_committed_leaves_no_mark"]),
        ("Node lets other requests join a transaction", [(ONCE, "adapter.shared && !dedicated", "false")], [MISUSE + "test_sqlite"]),
        ("Node lets a client roll back the pool's query", [(MIDDLEWARE, "this.#nested.shared = true;", ";")],
         [RELEASED + "test_a_rollback_cannot_undo_a_query_of_the_pool"]),
    ),
    2: (
        ("Node runs the work for a duplicate", [(PROTOCOL, "DO NOTHING RETURNING id${more}`)).length > 0", "DO NOTHING RETURNING id${more}`)).length >= 0")],
         [PG + "test_a_duplicate_runs_no_work"]),
        ("Node commits a trial", [(PROTOCOL, "if (this.forward?.trial) throw TRIAL_ENDED;", "")], [PG + "test_a_trial_is_rolled_back"]),
        ("Node's middleware reads an old snapshot", [(MIDDLEWARE, ", useReadCommitted)", ")")], [EXPRESS + "test_read_committed"]),
        ("Node runs the request's listeners outside the transaction", [(MIDDLEWARE, "context.run(transaction, emit, ...args)", "emit(...args)")],
         [RELEASED + "test_a_body_that_arrives_late"]),
    ),
    5: (
        ("Node accepts a forged key", [(PROTOCOL, "timingSafeEqual(Buffer.from(mac), expected)", "true")], [PG + "test_bad_signatures"]),
        ("Node accepts a stale signature", [(PROTOCOL, "> TOLERANCE_SECONDS", "> Infinity")], [PG + "test_bad_signatures"]),
    ),
    10: (
        ("Node uses READ COMMITTED with a binary log of statements", [(MIDDLEWARE, '!values.includes("STATEMENT")', "true")], [MISUSE + "test_mariadb"]),
        ("Node commits a trial in a custom session", [(MIDDLEWARE, "succeeded && !isTrial", "succeeded")], [MISUSE + "test_sqlite"]),
    ),
}
