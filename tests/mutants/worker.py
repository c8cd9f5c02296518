"""Mutants of src/worker/, by guarantee. tests/tools/mutants.py describes the format."""

MUTANTS = {
    6: (
        ("a worker does not look whether another one was faster", [("src/inbox/receive.sql", "WHEN w.processed_at IS NOT NULL THEN false", "")],
         ["claim/two_on_one_receipt"]),
        ("the lease of a dead worker never ends", [("src/worker/claim.sql", "w.attempts + 1, available_at = now() +", "w.attempts + 1, available_at = timestamptz 'infinity' +")],
         ["worker/test_worker.py::Worker::test_killed_in_the_handler"]),
    ),
    7: (
        ("a worker keeps the plans of a new inbox", [("src/worker/due_list.c", "db_check_plans(db);", "")],
         ["database/test_cached_plans.py::CachedPlans::test_a_worker_claims_and_applies"]),
        ("attempts are not counted before the work", [("src/worker/claim.sql", "attempts = w.attempts + 1", "attempts = w.attempts")],
         ["claim/attempt_is_counted_before_the_work"]),
        ("bound functions share a transaction", [("src/worker/claim.c", "count, shares_commit, &committed", "count, shares_commit || true, &committed")],
         ["worker/test_claims.py::Batches::test_own_transactions_in_order"]),
        ("a function bound after the claim shares a transaction", [("src/inbox/statement.c", "FUNCTIONS_SHARED : FUNCTIONS_NONE", "FUNCTIONS_SHARED : FUNCTIONS_ANY")],
         ["worker/test_claims.py::Batches::test_bound_after_the_claim"]),
        ("a binding that opted out shares a transaction", [("src/inbox/receive.sql", "'shared' AND shared_transaction", "'shared'")],
         ["worker/test_claims.py::Batches::test_opted_out_after_the_claim"]),
        ("locked receipts hide the others", [("src/worker/claim.c", "&& due->can_grow", "&& false")],
         ["database/test_flat_costs.py::Costs::test_worker_passes_locked_receipts"]),
        ("a late commit is never claimed", [("src/worker/due_list.c", "rescan_due(&due->rescan, false)", "due->rows == NULL")],
         ["database/test_flat_costs.py::Costs::test_late_commits"]),
        ("a claim returns large payloads", [("src/worker/claim.sql", "octet_length(body) <= 32768", "true")],
         ["worker/test_claims.py::Batches::test_large_receipts"]),
        ("there is no last attempt", [("src/worker/claim.c", "claim_attempts(claims, i) >= policy->max_attempts", "false")],
         ["claim/rests_at_the_limit"]),
    ),
    9: (
        ("a retry gives a handler an invalid token's event", [("src/provider/event/unreadable.c", "UNREADABLE_TOKEN, STEP_READ", "UNREADABLE_TOKEN, STEP_HANDLER")],
         ["worker/test_retry_steps.py::Tokens::test_invalid_nested_token"]),
        ("a retry forgets why the event was parked", [("src/worker/claim.c", "if (recalls)", "if (false && recalls)")],
         ["worker/test_retry_steps.py::Mollie::test_advised_retry_fetches", "worker/test_retry_steps.py::Unreadable::test_advised_remedy_is_skip"]),
        ("a dead letter without a binding is ignored", [("src/worker/retry.c", "db_true(rows, 0, HAD_HANDLER)", "false")],
         ["worker/test_retry_steps.py::Unbound::test_dead_letter"]),
    ),
}
