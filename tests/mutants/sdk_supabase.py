"""Mutants of src/sdk/supabase."""
SQL = "src/sdk/supabase/webhook_marks.sql"
ONCE = "src/sdk/supabase/once.mjs"
CONFORMANCE = "sdk/test_conformance.py::supabase_Rpc_PostgreSQL::"
OWN = "sdk/test_supabase.py::AsPrinted::"

MUTANTS = {
    1: (
        ("Supabase does not read the mark back", [(ONCE, "!== true) throw", "=== null) throw")],
         [OWN + "test_a_server_that_reports_success_without_a_commit"]),
        ("Supabase skips a second call", [(ONCE, "calls.entered = true;", "")], [CONFORMANCE + "test_second_call"]),
    ),
    2: (
        ("Supabase runs the work for a duplicate", [(SQL, "IF NOT FOUND THEN", "IF false THEN")], [OWN + "test_a_failure_and_then_concurrent_duplicates"]),
        ("Supabase commits a trial", [(SQL, "RAISE SQLSTATE 'HKTRY';", "RETURN 'rolled-back';")], [CONFORMANCE + "test_a_trial_is_rolled_back"]),
    ),
    5: (
        ("Supabase accepts any signature", [(ONCE, "!matches.includes(true)", "!matches")], [CONFORMANCE + "test_bad_signatures"]),
        ("Supabase leaves its functions open to visitors", [(SQL, "webhook_applied FROM PUBLIC, anon, authenticated", "webhook_applied FROM PUBLIC")],
         [OWN + "test_visitors_have_no_access"]),
    ),
}
