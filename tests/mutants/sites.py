"""Mutants of src/sites/, by guarantee. tests/tools/mutants.py describes the format."""

MUTANTS = {
    1: (
        ("a reload gives up the working database", [("src/sites/site.c", "status = try_login(", "(void)try_login(")],
         ["receive/test_spool.py::Reload::test_waits_for_a_login"]),
    ),
    7: (
        ("a hung site is tried for every delivery", [("src/sites/breaker.c", "THRESHOLD = 2", "THRESHOLD = 2000")], ["sites/test_breaker.py::Site::test_opens_and_closes"]),
        ("one slow event opens a circuit", [("src/sites/breaker.c", "return !repeated &&", "return (repeated || true) &&")],
         ["sites/test_breaker.py::Site::test_one_slow_event_opens_nothing"]),
        ("hung sites hold every process", [("src/sites/breaker.c", "|| pool_needs_process(b, waited_ms)", "|| (false && pool_needs_process(b, waited_ms))")],
         ["sites/test_breaker.py::Bulkhead::test_sites_that_hang_together"]),
    ),
}
