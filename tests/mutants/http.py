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
        ("a dead HTTP/2 connection stays in use", [("src/http/web_multi.c", "CURLOPT_FORBID_REUSE, 1L", "CURLOPT_FORBID_REUSE, 0L")],
         ["outbox/test_http2.py::Http2::test_timeout_closes_its_connection_while_another_request_runs"]),
        ("another request keeps a dead HTTP/2 connection in use", [("src/http/web_multi.c", "CURLPIPE_NOTHING", "CURLPIPE_MULTIPLEX")],
         ["outbox/test_http2.py::Http2::test_timeout_closes_its_connection_while_another_request_runs"]),
        ("the web server ends the drain", [("src/http/http_cgi.c", "child = fork();", "child = -1;")], ["worker/test_drain.py::Cgi::test_lighttpd"]),
        ("each CGI request leaves a process", [("src/common/slots.c", "flock(fd, LOCK_EX | LOCK_NB) == 0", "true")], ["worker/test_drain.py::Cgi::test_flood"]),
        ("gathering starves the drain", [("src/http/http_fcgi.c", "CHAIN_MS = 100", "CHAIN_MS = 1000000")], ["worker/test_drain.py::FastCgi::test_drain_is_not_starved"]),
        ("host: gathering has no time limit", [("src/http/http_fcgi.c", "GATHER_MS = 500", "GATHER_MS = 500000")],
         ["receive/test_host_faults.py::SlowApi::test_gathering_has_a_time_limit"]),
    ),
    9: (
        ("a request that libcurl repeats hides lost jobs", [("src/http/web_multi.c", "t->reused = true;", "")],
         ["forward/test_lost_jobs.py::LostJobs::test_a_request_that_libcurl_repeats_is_a_retry"]),
    ),
    11: (
        ("libcurl repeats an only attempt", [("src/http/web.c", "call->new_connection ? 1L", "call->new_connection ? 0L")],
         ["sink_pool/only_attempt_has_its_own_connection"]),
        ("a probe leaves its connection open", [("src/http/web.c", "call->closes_connection ? 1L", "call->closes_connection ? 0L")],
         ["sink_pool/probe_closes_its_connection"]),
    ),
}
