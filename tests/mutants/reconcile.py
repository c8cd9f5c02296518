"""Mutants of src/reconcile/, by guarantee. tests/tools/mutants.py describes the format."""

MUTANTS = {
    2: (
        ("reconcile asks for what another endpoint has", [("src/reconcile/reconcile_inbox.sql", "w.endpoint = ANY (ARRAY(SELECT name FROM endpoints))", "w.endpoint = $endpoint")],
         ["cli/test_reconcile.py::NeverTwice::test_renamed_endpoint"]),
        ("all that Stripe lists was sent to this endpoint", [("src/reconcile/reconcile_inbox.c", "if (r->subscriptions == NULL)", "if (true)")],
         ["cli/test_reconcile.py::NeverTwice::test_other_endpoints"]),
        ("what another program had handled is missing", [("src/reconcile/reconcile_period.c", "if (!r->since_given)", "if (false)")],
         ["cli/test_reconcile.py::NeverTwice::test_first_run"]),
        ("reconcile applies events whose keys were purged", [("src/reconcile/reconcile_period.c", "r->since >= start ||", "true ||")],
         ["cli/test_reconcile_lists.py::Paddle::test_purged_keys"]),
        ("reconcile trusts another account's webhook", [("src/reconcile/list_account.c", "best == MATCH_NONE", "false")],
         ["cli/test_reconcile_lists.py::Square::test_webhook_of_another_account"]),
        ("reconcile trusts another account's events", [("src/reconcile/list_account.c", "!s->expected || s->listed", "true")],
         ["cli/test_reconcile_lists.py::GoCardless::test_list_of_another_account"]),
        ("an undated subscription has always existed", [("src/reconcile/list_account.c", "d.changed == 0", "false")],
         ["cli/test_reconcile_lists.py::PayPal::test_type_that_may_have_moved_here"]),
        ("a disabled event list covers its period", [("src/reconcile/reconcile_shortfall.c", "r->unlisted = true;", "")],
         ["cli/test_reconcile_lists.py::Square::test_events_api_not_enabled"]),
    ),
    9: (
        ("an incomplete run opens no review", [("src/reconcile/reconcile_shortfall.c", "r->dry_run ? ST_OK : open_review", "true ? ST_OK : open_review")],
         ["cli/test_reconcile.py::Incomplete::test_rare_type"]),
        ("a connected account's list is not read", [("src/reconcile/reconcile_connect.c", "== 0 ? account : NULL", "== 0 ? NULL : NULL")],
         ["cli/test_reconcile.py::Incomplete::test_named_account"]),
        ("reconcile covers three days of a longer gap", [("src/reconcile/reconcile_period.c", "safe < r->since", "false")],
         ["cli/test_reconcile.py::Period::test_whole_gap"]),
    ),
}
