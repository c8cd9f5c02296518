"""Mutants of the WordPress plugin, by guarantee. tests/tools/mutants.py describes the format."""

PLUGIN = "src/sdk/wordpress/apply-once.in.php"
FORWARD = "src/sdk/php/src/Forward.php"
TESTS = "sdk/test_wordpress.py::"
WHOLE = TESTS + "WholeRequest::"
CONFORMANCE = "sdk/test_conformance.py::wordpress_WordPress_MariaDB::"

MUTANTS = {
    1: (
        ("WordPress accepts MyISAM marks", [(FORWARD, "$this->marksArePermanent())", "false)")],
         [CONFORMANCE + "test_a_myisam_mark_confirms_no_duplicate"]),
        ("WordPress ignores a failed statement", [(PLUGIN, "return $error === '' && count($errors) <= $this->earlierErrors ? null", "return true ? null")],
         [CONFORMANCE + "test_a_caught_error_is_not_confirmed_silently"]),
        ("WordPress commits after a fatal error", [(PLUGIN, "} elseif ($this->hasCrashed) {", "} elseif (false) {")],
         [WHOLE + "test_a_fatal_error_is_not_hidden"]),
        ("WordPress trusts the cache after a kill", [(PLUGIN, "if (wp_cache_get($key, 'hookonce')) {", "if (false) {")],
         [TESTS + "ObjectCache::test_the_retry_after_a_kill_does_not_trust_the_cache"]),
    ),
    2: (
        ("WordPress reconnects silently", [(PLUGIN, "[$this->wpdb->reconnect_retries, 0]", "[$this->wpdb->reconnect_retries, 5]")],
         [WHOLE + "test_no_silent_reconnection"]),
        ("WordPress commits before the shutdown", [(PLUGIN, "[$this, 'noteCrash'], PHP_INT_MIN", "fn () => $this->finish(), PHP_INT_MIN")],
         [WHOLE + "test_failures_during_the_shutdown"]),
        ("WordPress releases a lock before the commit", [(PLUGIN, "preg_match(self::UNLOCK, $sql, $parts)", "false")],
         [WHOLE + "test_a_lock_is_held_until_the_commit"]),
        ("WordPress runs beside the function", [(PLUGIN, "$this->forward->claim();\n            $this->transaction", "$this->transaction")],
         [WHOLE + "test_the_function_beside_the_plugin_is_told_why_it_fails"]),
        ("WordPress ignores the mark of a duplicate after an implicit commit", [(PLUGIN, "$this->forward->insertMark() || throw", "$this->forward->insertMark() ||")],
         [WHOLE + "test_a_duplicate_that_commits_during_an_implicit_commit"]),
        ("WordPress commits a trial", [(FORWARD, "if ($this->isTrial && $this->hasWork) {", "if (false) {")],
         [CONFORMANCE + "test_a_trial_is_rolled_back"]),
    ),
    5: (
        ("WordPress accepts an unsigned key", [(FORWARD, "if ($fault !== null) {\n                throw new \\Unexpected", "if (false) {\n                throw new \\Unexpected")],
         [WHOLE + "test_a_visitor_cannot_store_a_mark"]),
        ("WordPress accepts a key without a secret", [(FORWARD, "} elseif ($method === 'middleware') {", "} elseif (false) {")],
         [WHOLE + "test_without_a_secret_no_hook_runs_for_a_key"]),
    ),
    9: (
        ("WordPress hides a failed background request", [(PLUGIN, "$this->isCommitted && $this->forward->flag('failed-after-commit');", "")],
         [WHOLE + "test_a_background_request_that_fails_is_reported"]),
    ),
    10: (
        ("WordPress lets a CREATE TABLE on init commit the mark", [(PLUGIN, "$this->withdrawMark();", "")], [WHOLE + "test_an_implicit_commit_before_the_route"]),
    ),
}
