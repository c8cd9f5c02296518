"""Mutants of httpd-conf/, by guarantee. tests/tools/mutants.py describes the format."""

MUTANTS = {
    1: (
        ("the responder's unit forbids what it calls", [("httpd-conf/systemd/hookonce-fcgi@.service", "@system-service seccomp", "@system-service")],
         ["deploy/test_systemd_units.py::Units::test_responder"]),
    ),
}
