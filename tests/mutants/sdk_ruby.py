"""Mutants of src/sdk/ruby. The copied concern is built from the same files as the gem."""
FORWARD, GUARD, JOBS, MARKS, TRANSACTION = ("src/sdk/ruby/lib/hookonce/%s.rb" % name for name in ("forward", "guard", "jobs", "marks", "transaction"))
CALLBACKS, HANDLE, NESTING, SLOTS = ("src/sdk/ruby/lib/hookonce/%s.rb" % name for name in ("callbacks", "handle", "nesting", "slots"))
CONCERN = "src/sdk/ruby/app/controllers/concerns/apply_once.rb"
FUNCTION = "sdk/test_conformance.py::ruby_Function_PostgreSQL::"
MIDDLEWARE = "sdk/test_conformance.py::ruby_Concern_MariaDB::"
RELEASED = "sdk/test_middlewares.py::RailsMariaDB::"
OWN = "sdk/test_ruby.py::"

MUTANTS = {
    1: (
        ("Rails commits after an error status", [(CONCERN, "response.successful?", "true")], [RELEASED + "test_failures_are_retried"]),
        ("Ruby accepts MyISAM", [(TRANSACTION, "inserted ? new_mark_irreversible? : @marks.table_irreversible?", "false")],
         [MIDDLEWARE + "test_myisam_marks_are_refused"]),
        ("Ruby ignores a rescued error", [(GUARD, "@error = error unless", "nil unless")], [MIDDLEWARE + "test_a_caught_error_is_not_confirmed_silently"]),
        ("Ruby confirms a mark that failed work has committed", [(MARKS, "insert_row(unfinished(key)) if key", "nil")],
         [MIDDLEWARE + "test_failed_work_that_has_committed_waits_for_the_operator"]),
        ("Ruby lets the work commit on PostgreSQL", [(MARKS, "CURSOR WITH HOLD", "CURSOR")], [OWN + "Function::test_the_driver_cannot_end_the_transaction"]),
        ("Ruby skips a second call", [(FORWARD, "second_call(env['hookonce.call']) if", "nil if")], [FUNCTION + "test_second_call"]),
        ("Ruby merges the callbacks of two saves", [(CALLBACKS, "return unless transaction\n", "return\n")], [OWN + "Function::test_each_save_has_its_own_callbacks"]),
        ("Ruby keeps a rolled-back change in memory", [(CALLBACKS, "(:full_rollback?) { true }", "(:full_rollback?) { false }")],
         [OWN + "Function::test_a_rollback_restores_the_record"]),
        ("Ruby enqueues a job before the commit", [(JOBS, "if @state.nil? ||", "if true ||")], [OWN + "Function::test_a_job_waits_for_the_commit"]),
    ),
    2: (
        ("Ruby ignores a nested rollback", [(NESTING, "**options, requires_new: true", "**options")], [FUNCTION + "test_failed_validation"]),
        ("Ruby's handle outlives the call", [(HANDLE, "def revoke = @guard = nil", "def revoke = nil")], [OWN + "Function::test_the_handle_ends_with_the_call"]),
        ("Ruby runs the work for a duplicate", [(MARKS, "{ending}\", 'Hookonce') == 1", "{ending}\", 'Hookonce') >= 0")], [FUNCTION + "test_a_duplicate_runs_no_work"]),
        ("Ruby commits a trial", [(TRANSACTION, "!@succeeded || @forward&.trial?", "!@succeeded")], [FUNCTION + "test_a_trial_is_rolled_back"]),
        ("Rails continues after a reconnection", [(GUARD, "connection.transaction_manager.equal?(@transactions)", "connection")],
         [OWN + "Function::test_misuse_rolls_back"]),
        ("Rails keeps REPEATABLE READ", [(TRANSACTION, "{ isolation: :read_committed }", "{}")], [MIDDLEWARE + "test_lock_and_sum"]),
    ),
    5: (
        ("Rails' concern accepts a key without a secret", [(FORWARD, "NO_SECRET if reported?('middleware')", "NO_SECRET if false")],
         [MIDDLEWARE + "test_without_a_secret_a_middleware_rejects_every_key"]),
        ("Ruby accepts any signature", [(FORWARD, "OpenSSL.secure_compare(mac, expected)", "mac && expected")], [FUNCTION + "test_bad_signatures"]),
    ),
    7: (
        ("Ruby lets a backlog take the whole pool", [(SLOTS, "(pool.size + 1) / 2", "pool.size")], [FUNCTION + "test_backlog"]),
    ),
    9: (
        ("Ruby forgets the write of a failed attempt", [(MARKS, "= insert_row(no_rollback(key))", "= key")],
         [MIDDLEWARE + "test_the_myisam_write_of_a_failed_attempt_is_reported"]),
        ("Ruby hides a job from an after_commit callback", [(JOBS, "@deferred = true if @state.committed?", "")],
         [OWN + "Function::test_a_job_from_an_after_commit_callback_is_reported"]),
        ("Ruby hides a job that could not be enqueued", [(TRANSACTION, "if errors.any?", "if false")],
         [OWN + "Function::test_a_queue_that_is_down_is_reported_with_the_confirmation"]),
    ),
    10: (
        ("Rails uses READ COMMITTED with a binary log of statements", [(TRANSACTION, "values.include?('STATEMENT')", "false")],
         [OWN + "CopiedConcern::test_with_a_binary_log_of_statements"]),
    ),
    11: (
        ("Ruby looks for its marks in the work's database", [(MARKS, "if name && name != database", "if false")], [MIDDLEWARE + "test_another_database"]),
    ),
}
