"""Mutants of the wrappers in src/doc/examples, by guarantee. tests/tools/mutants.py describes the format."""

DJANGO = "src/doc/examples/django/webhook_marks/decorators.py"
RAILS = "src/doc/examples/rails/apply_once.rb"
NODE = "src/doc/examples/node/apply-once.mjs"
TESTS = "forward/test_stack_wrappers.py::"

MUTANTS = {
    1: (
        ("Django commits after an error status", [(DJANGO, "transaction.set_rollback(True, database)", "pass")],
         [TESTS + "DjangoSQLite::test_failures_are_retried"]),
        ("Django ignores a swallowed error", [(DJANGO, "self.error = self.error or error", "pass")],
         [TESTS + "DjangoAtomicRequestsMariaDB::test_failures_are_retried"]),
        ("Django does not read the mark back", [(DJANGO, 'raise NotApplied("the mark was not committed")', "pass")],
         [TESTS + "DjangoSQLite::test_the_mark_is_read_back"]),
        ("Rails commits after an error status", [(RAILS, "raise ActiveRecord::Rollback unless", "nil unless")],
         [TESTS + "RailsMariaDB::test_failures_are_retried"]),
        ("Rails accepts MyISAM", [(RAILS, "unless engine == 'InnoDB'", "unless engine")],
         [TESTS + "RailsMariaDB::test_myisam_is_refused"]),
        ("Node ignores a swallowed error", [(NODE, "this.#error ??= error;", ";")],
         [TESTS + "ExpressMariaDB::test_failures_are_retried"]),
    ),
    2: (
        ("Rails continues after a reconnection", [(RAILS, "unless connection.transaction_manager.equal?(@transactions)", "unless connection")],
         [TESTS + "RailsMariaDB::test_failures_are_retried"]),
        ("Node runs the request's listeners outside the transaction", [(NODE, "context.run(transaction, emit, ...args)", "emit(...args)")],
         [TESTS + "NodeHttpPostgreSQL::test_failures_are_retried"]),
    ),
}
