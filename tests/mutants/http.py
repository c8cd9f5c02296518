"""Mutants of src/http/, by guarantee. tests/tools/mutants.py describes the format."""

MUTANTS = {
    1: (
        ("a broken chunked upload passes for a whole one", [("src/http/http_cgi.c", "is_abandoned() ? -1", "is_abandoned() ? 0")],
         ["receive/test_cut_bodies.py::Rule::test_an_upload_that_the_server_has_abandoned"]),
        ("all wait for a sender that is slow", [("src/http/http_fcgi.c", "*whole = is_whole(fd)", "*whole = true")],
         ["receive/test_group_commit.py::Together::test_a_body_that_comes_late"]),
    ),
    7: (
        ("loopback goes through the proxy", [("src/http/web.c", "if (state->loopback)", "if (false)")],
         ["forward/test_sink_settings.py::Proxy::test_loopback_is_reached_directly"]),
        ("ca_file is ignored", [("src/http/web.c", "if (pem != NULL)", "if (false)")],
         ["forward/test_sink_settings.py::PrivateCa::test_trusted_only_with_ca_file"]),
        ("hung requests evict idle connections", [("src/http/web_multi.c", "GROUP_TRANSFERS_MAX = 64", "GROUP_TRANSFERS_MAX = 6400")],
         ["sink_pool/hung_requests_evict_no_connection"]),
        ("a crashing request uses up idle connections", [("src/http/web_multi.c", "CURLOPT_FRESH_CONNECT, 1L", "CURLOPT_FRESH_CONNECT, 0L")],
         ["sink_pool/crashing_request_spares_idle_connections"]),
        ("the web server ends the drain", [("src/http/http_cgi.c", "child = fork();", "child = -1;")], ["worker/test_drain.py::Cgi::test_lighttpd"]),
        ("each CGI request leaves a process", [("src/common/slots.c", "flock(fd, LOCK_EX | LOCK_NB) == 0", "true")], ["worker/test_drain.py::Cgi::test_flood"]),
        ("gathering starves the drain", [("src/http/http_fcgi.c", "CHAIN_MS = 100", "CHAIN_MS = 1000000")], ["worker/test_drain.py::FastCgi::test_drain_is_not_starved"]),
    ),
}
