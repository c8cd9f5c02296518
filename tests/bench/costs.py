"""A responder's peak memory by kind of body, and the time to search and erase; on a private PostgreSQL that flushes its commits.
    python3 tests/bench/costs.py [--body-bytes N] [--invoices N]
"""
import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import hook  # noqa: E402
from deployment import at_least  # noqa: E402

INVOICE = json.loads(hook.fixture("2025-03-31.basil/05-invoice.paid.json"))


def peak_bytes(responder):
    with open("/proc/%d/status" % responder.pid) as f:
        return int(re.search(r"VmHWM:\s+(\d+)", f.read())[1]) * 1024


def memory(env, body_bytes):
    """The growth of the peak RSS, in multiples of the body."""
    for n, (name, element, secret) in enumerate((("invalid signature", INVOICE, "whsec_wrong"), ("one long string", "x" * body_bytes, hook.SECRET),
                                                 ("typical JSON", INVOICE, hook.SECRET), ("empty objects", {}, hook.SECRET))):
        text = json.dumps(element)
        filler = ",".join([text] * max(1, body_bytes // (len(text) + 1)))
        body = hook.paid("evt_large_%d" % n, "in_large_%d" % n, lines="FILLER").replace(b'"FILLER"', b"[%s]" % filler.encode())
        responder, small = hook.Responder(env), hook.paid("evt_small")
        try:
            responder.request(hook.signed(small), small)
            before = peak_bytes(responder)
            response = responder.request(hook.signed(body, secret), body)
            assert response.status == (200 if secret == hook.SECRET else 400), response
            print("%-20s %6.1f times the body" % (name, (peak_bytes(responder) - before) / len(body)), flush=True)
        finally:
            responder.stop()


def erasure(db, env, invoices):
    """Every tenth invoice belongs to the customer who is erased."""
    db.empty("webhook_inbox")
    db.sql("INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, processed_at, outcome)"
           " SELECT 'stripe', 'billing', 'evt_' || n, 'invoice.paid', jsonb_set($x$%s$x$, '{data,object,customer}',"
           " to_jsonb(CASE n %% 10 WHEN 0 THEN 'cus_erased' ELSE 'cus_' || n END)), now(), 'processed'"
           " FROM generate_series(1, %d) AS n; ANALYZE webhook_inbox" % (json.dumps(INVOICE), invoices))
    for code, *command in ((0, "find", "cus_erased"), (1, "erase", "--dry-run", "cus_nobody"), (0, "erase", "--yes", "cus_erased")):
        began = time.monotonic()
        run = subprocess.run([hook.OPERATOR, *command], env=env, capture_output=True)
        assert run.returncode == code, run
        print("%-28s %5.1f s" % (" ".join(command), time.monotonic() - began), flush=True)
    assert db.count("webhook_inbox", "payload::text LIKE '%cus_erased%'") == 0


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--body-bytes", type=at_least(1), default=2 << 20, help="below 8 MB")
    parser.add_argument("--invoices", type=at_least(10), default=8000, help="stored before the search")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory, tempfile.NamedTemporaryFile("w") as conf:
        os.chmod(directory, 0o755)
        server = subprocess.check_output([os.path.join(hook.TESTS, "tools/cluster.sh"), "start", directory + "/pg"], text=True).strip()
        try:
            db = hook.Database(server=server)
            conf.write("database = %s\n[endpoint billing]\npath = *\nprovider = stripe\nsecret = %s\nmax_body = 8M\n" % (db.url, hook.SECRET))
            conf.flush()
            env = hook.environment(HOOKONCE_CONF=conf.name)
            memory(env, args.body_bytes)
            erasure(db, env, args.invoices)
        finally:
            hook.cluster("remove", directory + "/pg")


if __name__ == "__main__":
    main()
