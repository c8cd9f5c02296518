"""PostgreSQL's instructions for a delivery whose statements it must plan again; counted by callgrind, as in instructions.py.
    [B=BUILD] python3 tests/bench/planning.py [--verbose] [--baseline BUILD]

That happens in a pooler's session whose previous transaction was for a site in another schema, and in each session of plain CGI.
"""
import contextlib
import sys
import tempfile

import deployment
import hook
from bench import sh
from instructions import WARM_UP, Recorder, Replay, under_callgrind

SCHEMAS = "site_a", "site_b"  # of equal length, so that one can replace the other in a message
ENDPOINT = "[endpoint billing]\npath = *\nprovider = stripe\nsecret = %s\n" % hook.SECRET
FORWARD = "builtin_handlers = off\nforward = http://127.0.0.1:%d/\n" % hook.free_port()  # nothing sends it


@contextlib.contextmanager
def recording(server, db, conf):
    """Yields a recorder, and the environment of a site that connects through it."""
    with tempfile.TemporaryDirectory() as directory, tempfile.NamedTemporaryFile("w") as file:
        file.write("database = host=%s user=postgres dbname=%s\n%s" % (directory, db.name, conf))
        file.flush()
        yield Recorder(server.dir + "/pg/sock", directory), hook.environment(HOOKONCE_CONF=file.name, TMPDIR=directory)


def payment(name):
    body = hook.paid("evt_recorded_%s" % name, "in_recorded_%s" % name)
    return hook.signed(body), body


def record_schemas(server, build):
    """Returns the start-up message and the messages of each delivery, every second one redirected to the other schema."""
    db, deliveries = hook.Database(migrate=False, server=server.url), []
    for schema in SCHEMAS:
        sh(build + "/hookonce", "migrate", "--second", "--database", "postgresql:///%s?user=postgres&schema=%s&%s" % (db.name, schema, db.url.split()[0]))
    with recording(server, db, "schema = %s\n%s" % (SCHEMAS[0], ENDPOINT)) as (recorder, env), contextlib.ExitStack() as stack:
        responder = hook.Responder(env, program=build + "/hookonce.fcgi")
        stack.callback(responder.stop)
        for n in range(2 * WARM_UP):
            assert responder.request(*payment(n)).word == "processed"
            deliveries.append([one.replace(SCHEMAS[0].encode(), SCHEMAS[n % 2].encode()) for one in recorder.take()])
    return recorder.startup, deliveries


def record_cgi(server, build, keys):
    """The same for the only delivery of a CGI process."""
    with recording(server, server.database(build), ENDPOINT + keys) as (recorder, env):
        assert hook.cgi(env, *payment(0), program=build + "/hookonce.fcgi").status == 200
    return recorder.startup, [[one for one in recorder.take() if one[:1] != b"X"]]


def executed(deliveries):
    """Yields the text of each statement that the messages execute."""
    texts = {}
    for one in sum(deliveries, []):
        fields = one[5:].split(b"\0")
        if one[:1] == b"P":
            texts[fields[0]] = " ".join(fields[1].decode().split())
        elif one[:1] == b"B":
            yield texts[fields[1]]


def replay(server, startup, deliveries):
    """Returns each statement of the last delivery's transaction, with its instructions. The events get new ids."""
    Replay(server.dir + "/pg", startup).close()  # writes the catalogue cache file, which a restart removes
    with contextlib.closing(Replay(server.dir + "/pg", startup)) as session:
        session.mark()  # leaves out the start of the backend
        counts = [count for messages in deliveries for count in session.send([one.replace(b"_recorded_", b"_replayed_") for one in messages])]
    transactions = []
    for text, count in zip(executed(deliveries), counts, strict=True):
        if text.startswith("BEGIN"):
            transactions.append([])
        transactions[-1].append((text, count))
    return next(statements for statements in reversed(transactions) if receive_count(statements))


def receive_count(statements):
    return sum(count for text, count in statements if "INSERT INTO webhook_inbox" in text)


def figures(server, sessions, verbose):
    for case, session in sessions.items():
        statements = replay(server, *session)
        if verbose:
            print(case, *("%8.2f  %.100s" % (count / 1e6, text) for text, count in statements), sep="\n", file=sys.stderr)
        yield case, sum(count for _, count in statements) / 1e6
        yield case + ": receive statement", receive_count(statements) / 1e6


def main():
    parser = deployment.argument_parser(__doc__)
    parser.add_argument("--verbose", action="store_true", help="print the count of each statement")
    args = parser.parse_args()
    with deployment.cleanup_stack() as stack:
        server = deployment.Server(stack, "fsync = off", "autovacuum = off")
        recorded = {name: {"Payment, other schema": record_schemas(server, build), "Payment, new session": record_cgi(server, build, ""),
                           "Forward, new session": record_cgi(server, build, FORWARD)} for name, build in deployment.builds(args).items()}
        with under_callgrind(server.dir + "/pg", server.url, "--dump-after=PortalRun"):
            results = {name: dict(figures(server, sessions, args.verbose)) for name, sessions in recorded.items()}
    print("Millions of instructions per delivery, from BEGIN until COMMIT starts")
    deployment.print_comparison(results)


if __name__ == "__main__":
    main()
