"""Mutants of src/sdk/php. The files that users copy are built from the shared classes."""
FORWARD = "src/sdk/php/src/Forward.php"
GUARD = "src/sdk/php/src/Guard.php"
DBAL = "src/sdk/php/src/DbalAdapter.php"
ORM = "src/sdk/php/src/OrmAdapter.php"
PDO = "src/sdk/php/src/OncePDO.php"
MYSQLI = "src/sdk/php/src/MysqliAdapter.php"
MYSQLI_GUARD = "src/sdk/php/src/MysqliGuard.php"
LARAVEL = "src/sdk/php/src/Laravel/ApplyOnce.in.php"
CONFORMANCE = "sdk/test_conformance.py::php_"
MIDDLEWARES = "sdk/test_php_middlewares.py::"
FUNCTION = "sdk/test_php.py::Function::"
DOCTRINE = "sdk/test_php_doctrine.py::Doctrine::"
IN_MYSQLI = "sdk/test_php_mysqli.py::OnMariaDB::"
IN_LARAVEL = "sdk/test_php_laravel.py::"

MUTANTS = {
    1: (
        ("PDO commits after die()", [(PDO, "$exitIsSuccess || http_response_code() !== self::NO_STATUS", "true")],
         [MIDDLEWARES + "PdoPostgreSQL::test_die_is_retried"]),
        ("PDO ignores the Status header", [(FORWARD, "$header === false || headers_sent()", "true")],
         [MIDDLEWARES + "PdoPostgreSQL::test_a_status_header_alone"]),
        ("PDO ignores a swallowed error", [(GUARD, "$result === false && $this->noteError(", "false && $this->noteError(")],
         [CONFORMANCE + "SilentPdoFunction_MariaDB::test_a_caught_error_is_not_confirmed_silently"]),
        ("PDO ignores an error in a subclass's method", [(GUARD, "$caller ? null : $error", "null")], [FUNCTION + "test_the_methods_of_a_subclass"]),
        ("PHP does not read the mark back", [(FORWARD, "if (!$mark['exists']) {", "if (false) {")],
         [CONFORMANCE + "PdoFunction_SQLite::test_the_mark_is_read_back"]),
        ("PHP confirms work that has committed only a part", [(FORWARD, "if ($mark['isUnfinished']) {", "if (false) {")],
         [FUNCTION + "test_a_script_that_commits"]),
        ("PHP lets the work commit on PostgreSQL", [(FORWARD, "CURSOR WITH HOLD", "CURSOR")], [MIDDLEWARES + "PdoPostgreSQL::test_a_hidden_commit_fails"]),
        ("PHP skips a second call", [(FORWARD, "$request !== null && $first->request === $request", "false")],
         [CONFORMANCE + "PdoFunction_SQLite::test_second_call"]),
        ("PDO hides a second call that the route has caught", [(FORWARD, 'header("$header; second-call");', "")],
         [CONFORMANCE + "PdoFunction_SQLite::test_second_call_that_is_caught"]),
        ("Laravel 8 drops the callbacks of a committed block", [(LARAVEL, "$record->level = min($record->level, $this->db->transactionLevel());", "")],
         [IN_LARAVEL + "Jobs::test_a_rollback_keeps_the_callbacks_of_an_earlier_block"]),
        ("PDO ignores the error of a statement that earlier work has prepared", [(GUARD, "$guard === null || $guard->isActive", "true")],
         [FUNCTION + "test_a_kept_statement_belongs_to_the_next_work"]),
        ("mysqli ignores a swallowed error", [(MYSQLI_GUARD, " || $this->fail($error);", ";")], [IN_MYSQLI + "test_an_ignored_error_fails_the_attempt"]),
        ("mysqli confirms work that has hidden its errors", [(MYSQLI_GUARD, "!$hasMode || !$hasHandler", "false")],
         [IN_MYSQLI + "test_work_that_hides_errors_is_not_confirmed"]),
        ("mysqli ignores a refused begin_transaction()", [(MYSQLI, "$this->query(self::COUNT_BEGINS) !== $begins", "false")],
         [IN_MYSQLI + "test_the_work_cannot_end_the_transaction"]),
        ("mysqli misses an error during foreach", [(MYSQLI_GUARD, "'~^.*?", "'~^mysqli.*?")], [CONFORMANCE + "MysqliFunction_MariaDB::test_an_error_between_rows"]),
        ("PDO misses an error between rows", [(GUARD, "($this->results[$statement] ?? false) &&", "false &&")],
         [CONFORMANCE + "SilentPdoFunction_MariaDB::test_an_error_between_rows"]),
        ("Doctrine commits without a flush", [(ORM, "$this->manager->flush();", "true;")], [DOCTRINE + "test_work_that_commits"]),
        ("Doctrine writes a change that the work has dropped", [(ORM, "$this->isLastFlush = true;", "")], [DOCTRINE + "test_work_that_fails"]),
        ("Doctrine confirms entities that were cleared", [(ORM, "$this->pendingLevel > 0", "false")], [DOCTRINE + "test_work_that_fails"]),
        ("Laravel commits after an error status", [(LARAVEL, "return $response->isSuccessful() ? self::commit(", "return true ? self::commit(")],
         [MIDDLEWARES + "LaravelSQLite::test_failures_are_retried"]),
        ("Laravel keeps the lock of a unique listener", [(LARAVEL, "if (is_object($job)) {", r"if ($job instanceof \Illuminate\Contracts\Queue\ShouldBeUnique) {")],
         [IN_LARAVEL + "Jobs::test_laravel_decides_which_jobs_have_a_lock"]),
        ("Laravel hides a failed enqueue", [(LARAVEL, "$this->error ??= $error;", "")],
         [IN_LARAVEL + "Jobs::test_a_failed_enqueue_is_reported_as_committed"]),
        ("Laravel queues a job before the commit", [(LARAVEL, "self::setAfterCommit($queue, $isOutside)", "self::setAfterCommit($queue, false)")],
         [IN_LARAVEL + "Jobs::test_a_job_on_another_connection_waits_for_the_commit"]),
    ),
    2: (
        ("PHP runs the work for a key that it has seen", [(FORWARD, "if (!$isNew) {", "if (false) {")],
         [CONFORMANCE + "PdoFunction_SQLite::test_a_duplicate_runs_no_work"]),
        ("PDO keeps what a helper has rolled back", [(GUARD, "$isCommit || $this->send('ROLLBACK TO SAVEPOINT hookonce_work');", "")],
         [CONFORMANCE + "PdoFunction_SQLite::test_helper_rolls_back"]),
        ("PDO runs a statement after the work", [(GUARD, "!$this->isActive && $this->isRevoked", "false")],
         [FUNCTION + "test_the_transaction_ends_with_the_work"]),
        ("PHP reads an old snapshot", [(FORWARD, "($this->query)('SET TRANSACTION ISOLATION LEVEL READ COMMITTED');", "")],
         [CONFORMANCE + "PdoFunction_MariaDB::test_lock_and_sum"]),
        ("mysqli lets the work commit", [(MYSQLI, '"XA START $this->xid"', "'BEGIN'")], [IN_MYSQLI + "test_the_work_cannot_end_the_transaction"]),
        ("mysqli lets a wrapper reconnect", [(MYSQLI_GUARD, "throw $isLost ?", "throw false ?")], [CONFORMANCE + "MysqliFunction_MariaDB::test_lost_connection"]),
        ("PDO lets a wrapper reconnect", [(GUARD, "$this->onError?->__invoke($errorInfo);", "")], [CONFORMANCE + "SilentPdoFunction_MariaDB::test_lost_connection"]),
        ("Doctrine continues on a new connection", [(DBAL, "$this->guard->isActive && $this->guard->refuse(", "false && $this->guard->refuse(")],
         [DOCTRINE + "test_work_that_fails"]),
        ("Doctrine keeps the entities of failed work", [(ORM, "$this->hasWorked && $this->manager->clear();", "")],
         [DOCTRINE + "test_a_later_flush_writes_nothing_of_failed_work"]),
        ("PHP commits a trial", [(FORWARD, "if ($this->isTrial && $this->hasWork) {", "if (false) {")],
         [CONFORMANCE + "PdoFunction_SQLite::test_a_trial_is_rolled_back"]),
        ("Laravel continues after SQLite's rollback", [(GUARD, "$this->mayHaveEnded && $this->sqliteHasEnded()", "false")],
         [MIDDLEWARES + "LaravelSQLite::test_a_duplicate_key_that_ends_the_transaction"]),
    ),
    5: (
        ("PHP's middlewares accept a key without a secret", [(FORWARD, "} elseif ($method === 'middleware') {", "} elseif (false) {")],
         [CONFORMANCE + "PdoMiddleware_PostgreSQL::test_without_a_secret_a_middleware_rejects_every_key"]),
        ("PHP accepts any MAC", [(FORWARD, "hash_equals($mac, $given)", "true")],
         [CONFORMANCE + "PdoFunction_SQLite::test_bad_signatures"]),
        ("Laravel forgets its secret after config:cache", [(LARAVEL, "!app()->configurationIsCached()", "true")],
         [IN_LARAVEL + "Use::test_the_secret_survives_a_cached_configuration"]),
    ),
    9: (
        ("PHP forgets the write of a failed attempt", [(FORWARD, "$this->insert($this->idEndingIn('-no-rollback'));", "")],
         [CONFORMANCE + "MysqliFunction_MariaDB::test_the_myisam_write_of_a_failed_attempt_is_reported"]),
        ("PHP does not name an exit", [(FORWARD, "self::hasCrashed() || $this->flag('exited');", "")], [CONFORMANCE + "MysqliFunction_MariaDB::test_exit_is_named"]),
        ("Laravel hides after-commit callbacks", [(LARAVEL, "$this->jobs->watchCallbacks();", "")],
         [IN_LARAVEL + "Jobs::test_after_commit_callbacks_are_reported"]),
    ),
    10: (
        ("Laravel leaves a queue's after_commit changed", [(LARAVEL, "self::setAfterCommit($queue, $afterCommit);", ";")],
         [IN_LARAVEL + "Jobs::test_nothing_leaks_to_later_requests"]),
        ("Laravel uses READ COMMITTED with a binary log of statements", [(FORWARD, "in_array('STATEMENT', $values, true)", "false")],
         [IN_LARAVEL + "OnMariaDB::test_a_binary_log_of_statements_keeps_the_isolation_level"]),
    ),
    11: (
        ("mysqli leaves a closed connection's rows locked", [(MYSQLI, "$this->kill && self::inMode(", "false && self::inMode(")],
         [IN_MYSQLI + "test_a_persistent_connection_keeps_no_lock"]),
        ("mysqli calls the error handler for every level", [(MYSQLI_GUARD, "ErrorMask::ofCurrentHandler()", "E_ALL")],
         [IN_MYSQLI + "test_the_handler_gets_the_levels_that_it_is_registered_for"]),
        ("PHP looks for its marks in the work's database", [(FORWARD, "$this->database ??= $this->selectedDatabase();", "")],
         [IN_MYSQLI + "test_the_code_after_the_work_keeps_its_database"]),
    ),
}
