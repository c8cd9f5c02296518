"""Mutants of src/sdk/ruby. The copied concern is built from the same files as the gem."""
FORWARD, GUARD, JOBS, MARKS, TRANSACTION = ("src/sdk/ruby/lib/hookonce/%s.rb" % name for name in ("forward", "guard", "jobs", "marks", "transaction"))
CONCERN = "src/sdk/ruby/app/controllers/concerns/apply_once.rb"
FUNCTION = "sdk/test_conformance.py::ruby_Function_PostgreSQL::"
MIDDLEWARE = "sdk/test_conformance.py::ruby_Concern_MariaDB::"
RELEASED = "sdk/test_middlewares.py::RailsMariaDB::"
OWN = "sdk/test_ruby.py::"

MUTANTS = {
    1: (
        ("Rails commits after an error status", [(CONCERN, "response.successful?", "true")], [RELEASED + "test_failures_are_retried"]),
        ("Ruby accepts MyISAM", [(TRANSACTION, "inserted ? @marks.irreversible? : @marks.table_irreversible?", "false")],
         [MIDDLEWARE + "test_myisam_marks_are_refused"]),
        ("Ruby ignores a rescued error", [(GUARD, "@error = error if", "nil if")], [MIDDLEWARE + "test_a_caught_error_is_not_confirmed_silently"]),
        ("Ruby keeps a mark that failed work has committed", [(TRANSACTION, "repair if @committed_early", "nil")],
         [MIDDLEWARE + "test_failed_work_that_has_committed_leaves_no_mark"]),
        ("Ruby enqueues a job before the commit", [(JOBS, "if @state.nil? ||", "if true ||")], [OWN + "Function::test_a_job_waits_for_the_commit"]),
    ),
    2: (
        ("Ruby runs the work for a duplicate", [(MARKS, "'Hookonce') == 1", "'Hookonce') >= 0")], [FUNCTION + "test_a_duplicate_runs_no_work"]),
        ("Ruby commits a trial", [(TRANSACTION, "!@succeeded || @forward&.trial?", "!@succeeded")], [FUNCTION + "test_a_trial_is_rolled_back"]),
        ("Rails continues after a reconnection", [(GUARD, "!connection.transaction_manager.equal?(@transactions)", "!connection")],
         [RELEASED + "test_failures_are_retried"]),
        ("Rails keeps REPEATABLE READ", [(CONCERN, "read_committed: true", "read_committed: false")], [MIDDLEWARE + "test_read_committed"]),
    ),
    5: (
        ("Ruby accepts any signature", [(FORWARD, "OpenSSL.secure_compare(mac, expected)", "mac && expected")], [FUNCTION + "test_bad_signatures"]),
    ),
    9: (
        ("Ruby hides a job from an after_commit callback", [(JOBS, "@deferred = true if @state.committed?", "")],
         [OWN + "Function::test_a_job_from_an_after_commit_callback_is_reported"]),
        ("Ruby hides a job that could not be enqueued", [(TRANSACTION, "if errors.any?", "if false")],
         [OWN + "Function::test_a_queue_that_is_down_is_reported_with_the_confirmation"]),
    ),
    10: (
        ("Rails uses READ COMMITTED with a binary log of statements", [(TRANSACTION, " && @marks.read_committed_allowed?", "")],
         [OWN + "CopiedConcern::test_with_a_binary_log_of_statements"]),
    ),
}
