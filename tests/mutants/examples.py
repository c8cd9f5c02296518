"""Mutants of the wrappers in src/doc/examples, by guarantee. tests/tools/mutants.py describes the format."""

DJANGO = "src/doc/examples/django/webhook_marks/decorators.py"
RAILS = "src/doc/examples/rails/apply_once.rb"
NODE = "src/doc/examples/node/apply-once.mjs"
PDO = "src/doc/examples/php/OncePDO.php"
LARAVEL = "src/doc/examples/laravel/ApplyOnce.php"
WORDPRESS = "src/doc/examples/wordpress/apply-once.php"
TESTS = "forward/test_stack_wrappers.py::"
PHP_TESTS = "forward/test_php_wrappers.py::"

MUTANTS = {
    1: (
        ("PDO commits after die()", [(PDO, "($exitIsSuccess || http_response_code() !== self::NO_STATUS)", "true")],
         [PHP_TESTS + "PdoPostgreSQL::test_die_is_retried"]),
        ("PDO ignores a swallowed error", [(PDO, "($result === false && !$isDuplicate)", "false")],
         [PHP_TESTS + "SilentPdoMariaDB::test_failures_are_retried"]),
        ("PDO ignores the Status header", [(PDO, "$header === false || headers_sent()", "true")],
         [PHP_TESTS + "PdoPostgreSQL::test_a_status_header_alone"]),
        ("Node lets a client roll back the pool's query", [(NODE, "this.#nested.shared = true;", ";")],
         [TESTS + "NodeHttpPostgreSQL::test_a_rollback_cannot_undo_a_query_of_the_pool"]),
        ("Laravel commits after an error status", [(LARAVEL, "$response->isSuccessful() && !isset($response->exception)", "!isset($response->exception)")],
         [PHP_TESTS + "LaravelSQLite::test_failures_are_retried"]),
        ("Laravel does not read the mark back", [(LARAVEL, "$marked = $this->isMarked();", "$marked = $committed;")],
         [PHP_TESTS + "LaravelSQLite::test_the_mark_is_read_back"]),
        ("WordPress accepts MyISAM", [(WORDPRESS, "engine <> 'InnoDB'", "false")],
         [PHP_TESTS + "WordPressMariaDB::test_myisam_is_refused"]),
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
        ("PDO runs the route for a key that it has seen", [(PDO, "return $inserted === 1;", "return true;")],
         ["forward/test_stack_crashes.py::Crashes::test_pdo_on_sqlite"]),
        ("Laravel lets the route commit implicitly", [(LARAVEL, "($isMysql && preg_match(self::COMMITS, $sql, $words))", "false")],
         [PHP_TESTS + "LaravelMariaDB::test_implicit_commits_are_refused"]),
        ("Laravel continues after SQLite's rollback", [(LARAVEL, "$this->sawDuplicate && $this->sqliteHasRolledBack()", "false")],
         [PHP_TESTS + "LaravelSQLite::test_a_duplicate_key_that_ends_the_transaction"]),
        ("Django continues after SQLite's rollback", [(DJANGO, "not self.session.in_transaction", "False")],
         [TESTS + "DjangoSQLite::test_a_duplicate_key_that_ends_the_transaction"]),
        ("WordPress reconnects silently", [(WORDPRESS, "[$wpdb->reconnect_retries, 0]", "[$wpdb->reconnect_retries, 5]")],
         [PHP_TESTS + "WordPressMariaDB::test_no_silent_reconnection"]),
        ("Rails continues after a reconnection", [(RAILS, "unless connection.transaction_manager.equal?(@transactions)", "unless connection")],
         [TESTS + "RailsMariaDB::test_failures_are_retried"]),
        ("Node runs the request's listeners outside the transaction", [(NODE, "context.run(transaction, emit, ...args)", "emit(...args)")],
         [TESTS + "NodeHttpPostgreSQL::test_a_body_that_arrives_late"]),
    ),
}
