"""Mutants of httpd-conf/, by guarantee. tests/tools/mutants.py describes the format."""

CRON = "httpd-conf/packaging/tarball/cron.sh"

MUTANTS = {
    1: (
        ("the responder's unit forbids what it calls", [("httpd-conf/systemd/hookonce-fcgi@.service", "@system-service seccomp", "@system-service")],
         ["deploy/test_systemd_units.py::Units::test_responder"]),
        ("a woken leader trusts Patroni's cache", [("httpd-conf/cluster/patroni.yml", "patronictl: true", "patronictl: false")],
         ["cluster/test_stack.py::RunCluster::test_frozen_leader_wakes_while_the_others_are_down"]),
        ("serve stops its responders before its web server",
         [("src/command/serve/serve.c", ".stage = STOP_FASTCGI", ".stage = STOP_FIRST")],
         ["cli/test_serve.py::Serve::test_stop_finishes_a_request_that_is_still_arriving",
          "deploy/test_container.py::Container::test_stop_finishes_a_request_that_is_still_arriving"]),
    ),
    9: (
        ("Patroni 3.0 passes the cluster check", [("httpd-conf/cluster/safety.py", "OLDEST_PATRONI = (3, 1)", "OLDEST_PATRONI = (3, 0)")],
         ["cluster/test_patroni_version.py::PatroniVersion::test_every_member_is_asked"]),
        ("a subscriber passes the cluster check as the standby", [("httpd-conf/cluster/safety.py", " AND datid IS NULL", "")],
         ["cluster/test_synchronous_standby.py::SynchronousStandby::test_subscription"]),
        ("cron overlooks a deleted responder", [(CRON, '! $checks || verify_responder_exists', ':')],
         ["deploy/test_cron.py::WebFiles::test_a_deleted_cgi_bin_is_reported"]),
    ),
    11: (
        ("front: any 2xx is an acceptance", [("httpd-conf/packaging/front.in.php", " && preg_grep($mark, $response['headers'])", "")],
         ["forward/test_no_harm.py::BrokenHookonce::test_only_a_marked_success_is_an_acceptance"]),
        ("front: silence runs the shop", [("httpd-conf/packaging/front.in.php", "give_up('hookonce has not responded in time');", "")],
         ["forward/test_no_harm.py::BrokenHookonce::test_silence_does_not_run_the_shop"]),
        ("an update turns off the site's rewrite rules", [(CRON, '[ ! -d $state ] && ', '')],
         ["deploy/test_cron.py::WebFiles::test_an_installation_that_has_run_before_is_not_exempt"]),
        ("cron restores a deleted exemption", [(CRON, ' && ! grep -Fqx "$1" $exempted', '')],
         ["deploy/test_cron.py::WebFiles::test_what_the_user_deletes_stays_deleted"]),
        ("cron keeps a forbidden exemption", [(CRON, '[ "$answer" != ok ]', 'false')],
         ["deploy/test_cron.py::WebFiles::test_forbidden_lines_do_not_stay"]),
        ("cron takes a proxy's response for a test of the exemption", [(CRON, '[ "$answer" != ok ]', '[ "$answer" = 500 ]')],
         ["deploy/test_cron.py::WebFiles::test_an_exemption_is_tested_until_the_response_is_conclusive"]),
        ("cron keeps a forbidden section", [(CRON, 'remove_unchecked_section || return', 'rm $unchecked_section')],
         ["deploy/test_cron.py::WebFiles::test_forbidden_lines_do_not_stay"]),
        ("cron keeps the section of a killed run", [(CRON, 'prepare_web() {\n    remove_unchecked_section', 'prepare_web() {')],
         ["deploy/test_cron.py::WebFiles::test_a_killed_run_s_unchecked_lines_do_not_stay"]),
        ("the responder's unit runs commands", [("httpd-conf/systemd/hookonce-fcgi@.service", "Environment=HOOKONCE_COMMANDS=off", "")],
         ["deploy/test_systemd_units.py::Units::test_drain_leaves_commands_to_the_dispatcher"]),
        ("cron overwrites an edited section", [(CRON, '*) mark_exempted "$file"; return ;;', '')],
         ["deploy/test_cron.py::WebFiles::test_the_section_follows_the_site_until_the_user_edits_it"]),
        ("the file of 1.6.0 goes on hiding Authorization", [(CRON, 'if needs_repair "$file"', 'if false')],
         ["deploy/test_cron.py::WebFiles::test_only_the_unchanged_file_of_1_6_0_is_repaired"]),
    ),
}
