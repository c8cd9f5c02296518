"""Mutants of src/common/, by guarantee. tests/tools/mutants.py describes the format."""

MUTANTS = {
    1: (
        ("a failed effect is answered 200", [("src/common/status.c", "\"an SQL statement failed\", 500", "\"an SQL statement failed\", 200")],
         ["receive/test_cgi.py::Answers::test_database_errors"]),
        ("who is not let in asks again and again", [("src/common/status.c", "cannot be opened\", 503, EXIT_DB, false", "cannot be opened\", 503, EXIT_DB, true")],
         ["database/test_connections.py::Availability::test_not_let_in"]),
    ),
    5: (
        ("the first of repeated members is verified", [("src/common/jsonpath.c", "found = value;", "return value;")],
         ["receive/test_bodies.py::Secrets::test_last_member_is_verified"]),
        ("a key that is commented out still verifies", [("src/common/pem.c", "(*text == '#' || *text == ';'", "(*text == ';'"),
                                                        ("src/common/pem.c", '    end = p->at + strspn(p->at, BASE64 BLANKS "=', '    end = p->at + strspn(p->at, BASE64 BLANKS "#='),
                                                        ("src/common/pem.c", 'strchr(BLANKS "=", *p->at)', 'strchr(BLANKS "=#", *p->at)')],
         ["providers/test_key_formats.py::Formats::test_a_file_with_two_keys"]),
        ("the issuer in a chain may sign", [("src/common/keyfile.c", "if (want != KEYFILE_CERTIFICATES)", "if (false)")],
         ["providers/test_key_formats.py::Formats::test_the_issuer_in_a_chain_is_no_signer"]),
        ("the issuer of a damaged certificate may sign", [("src/common/keyfile.c", "if (may_be_issuer(r, &block))", "if (may_be_issuer(r, &block) && false)")],
         ["providers/test_key_formats.py::Formats::test_damage_does_not_widen_the_trust"]),
        ("a key whose BEGIN line is commented out verifies", [("src/common/pem.c", "if (begins(p->run_end, end_line))", "if (begins(p->at, end_line))")],
         ["providers/test_key_formats.py::Formats::test_other_blocks_are_ignored"]),
        ("a certificate with any name will do", [("src/common/chain.c", "!has_name(certificate, names)", "!has_name(certificate, names) && false")],
         ["providers/test_certificates.py::PayPalTrust::test_another_name"]),
    ),
    6: (
        ("a lost connection is not tried again", [("src/common/status.c", "was lost\", 503, EXIT_DB, true", "was lost\", 503, EXIT_DB, false")],
         ["receive/test_crash.py::Crashes::test_cut_off_in_mid_delivery",
          "receive/test_crash.py::Crashes::test_cut_off_at_every_message"]),
    ),
    7: (
        ("a cron job's log grows for ever", [("src/common/log.c", "\"hookonce*.log\", slash", "\"none\", slash")],
         ["outbox/test_expiry.py::CronLog::test_rotation"]),
        ("others may replace a site's file", [("src/common/trusted_path.c", "return good;", "return true;")],
         ["sites/test_directory_privileges.py::Privileges::test_paths_that_others_control"]),
        ("numbers make a text that no worker can read", [("src/common/jsontext.c", "return s->expanded <= EXPANDED_ALL_MAX;", "return true;")], ["jsontext/many_exponents"]),
        ("host: a full disk ends the responder", [("src/common/shared_map.c", "sigaction(SIGBUS, &action, NULL);", "(void)action;")],
         ["receive/test_host_faults.py::RuntimeDirectory::test_mapped_file_cannot_be_written"]),
    ),
    8: (
        ("the first of repeated members is read", [("src/common/jsondoc.c", "found = m;", "return m;")], ["on_demand/agrees_with_a_full_parse"]),
        ("an incomplete index is used", [("src/common/jsonscan.c", "s.index_incomplete ? 0 : ", "")], ["on_demand/more_members_than_the_index_holds"]),
    ),
}
