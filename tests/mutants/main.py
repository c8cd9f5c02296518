"""Mutants of src/main/, by guarantee. tests/tools/mutants.py describes the format."""

MUTANTS = {
    5: (
        ("a forged delivery starts a drain", [("src/main/drain.c", "site->drain_requested &&", "")], ["deploy/test_default_drain.py::DefaultDrain::test_archive"]),
    ),
    7: (
        ("drainer: FastCGI waits for the route", [("src/main/fcgi.c", "drainers_request(site);", "drain_queues(site);")],
         ["worker/test_drain.py::SlowRoute::test_nothing_waits"]),
        ("drainer: keeps the listening socket", [("src/main/drainers.c", "detach_process(fd);", "")],
         ["worker/test_drain.py::SlowRoute::test_nothing_waits"]),
        ("drainer: keeps an old configuration", [("src/main/drainers.c", "d->generation == site->generation && ", "")],
         ["worker/test_drain.py::SlowRoute::test_reload_and_death"]),
        ("drainer: one for every site", [("src/main/drainers.c", " && count < limit", "")],
         ["worker/test_drain.py::SlowRoute::test_sites_take_turns"]),
        ("drainer: CGI sends although fork is refused", [("src/main/drain.c", "detached || site->healthz_requested", "detached || true")],
         ["worker/test_drain.py::SlowRoute::test_fork_is_refused"]),
    ),
    9: (
        ("the user's locale folds keys", [("src/main/cli.c", "setlocale(LC_CTYPE, \"C.UTF-8\");", "setlocale(LC_CTYPE, \"\");")],
         ["cli/test_reconcile.py::Locale::test_turkish"]),
    ),
}
