"""Mutants of src/dashboard/, by guarantee. tests/tools/mutants.py describes the format."""

MUTANTS = {
    9: (
        ("any login exports payloads", [("src/dashboard/export.c", "&p->query, false", "&p->query, true")],
         ["dashboard/test_downloads.py::Downloads::test_filter_and_search"]),
    ),
    12: (
        ("another site's login opens the dashboard", [("src/dashboard/login.c", "|| hides_password)", "|| !hides_password)")],
         ["dashboard/test_login.py::Passwords::test_the_server_s_word_is_not_enough"]),
        ("who does not log in is let in", [("src/dashboard/router.c", "if (refusal != NULL) {", "if (false) {"),
                                           ("src/dashboard/router.c", "p->who = v->login.name;", "p->who = \"anna\";")], ["dashboard/test_dashboard.py::Guard::test_nobody_is_told_anything"]),
        ("whoever logs in may change things", [("src/dashboard/router.c", "if (!p->changes) {", "if (false) {")], ["dashboard/test_dashboard.py::Guard::test_only_operators_change"]),
        ("a changed selection is not confirmed again", [("src/dashboard/action.c", "strcmp(p->form.of[i].value, seen) == 0", "true")],
         ["dashboard/test_dashboard_actions.py::Actions::test_asks_again"]),
        ("a named event is retried despite a warning", [("src/dashboard/action.c", "(d->warns || !d->named)", "!d->named")],
         ["dashboard/test_warnings.py::Warnings::test_retry_that_may_repeat"]),
        ("a question looks like success", [("src/dashboard/do.c", "p->code = 409;", "p->code = 200;")],
         ["dashboard/test_warnings.py::Warnings::test_retry_that_may_repeat"]),
        ("reloading an event's page repeats the action", [("src/dashboard/do.c", "!p->must_be_read &&", "false &&")],
         ["dashboard/test_event_page.py::EventPage::test_replay"]),
        ("Enter in a note retries", [("src/dashboard/page.c", "if (without_note && !p->has_button)", "if (false)")],
         ["dashboard/test_keyboard.py::Keyboard::test_enter"]),
        ("a child process uses its own variables", [("src/dashboard/child.c", "setenv(name, value, 1)", "setenv(name, value, 0)")],
         ["dashboard/test_dashboard_actions.py::Actions::test_variables_of_the_request"]),
        ("a form from another site counts", [("src/dashboard/router.c", "if (csrf_error != NULL) {", "if (false) {")], ["dashboard/test_dashboard.py::Guard::test_forms_of_others"]),
        ("test events go to a forwarded host", [("src/dashboard/action_command.c", "origin_served(", "origin_public(")],
         ["dashboard/test_topologies.py::Proxy::test_forwarded_headers_weaken_nothing"]),
        ("a standby offers actions", [("src/dashboard/router.c", "!p->standby && p->is_operator", "p->is_operator")], ["dashboard/test_topologies.py::Standby::test_every_view"]),
        ("a form without its token counts", [("src/dashboard/guard.c", "!digest_equal(given, token, GUARD_TOKEN_MAX - 1)", "false")], ["dashboard/test_dashboard.py::Guard::test_forms_of_others"]),
    ),
}
