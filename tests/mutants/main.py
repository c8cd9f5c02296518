"""Mutants of src/main/, by guarantee. tests/tools/mutants.py describes the format."""

MUTANTS = {
    5: (
        ("a forged delivery starts a drain", [("src/main/drain.c", "site->drain_requested &&", "")], ["deploy/test_default_drain.py::DefaultDrain::test_archive"]),
    ),
    9: (
        ("the user's locale folds keys", [("src/main/cli.c", "setlocale(LC_CTYPE, \"C.UTF-8\");", "setlocale(LC_CTYPE, \"\");")],
         ["cli/test_reconcile.py::Locale::test_turkish"]),
    ),
}
