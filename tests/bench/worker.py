"""How fast a backlog of stored payments is booked: by hookonce's worker, by pg-boss and by graphile-worker.
Prints medians of alternating runs on a private PostgreSQL that flushes its commits.
    [B=BUILD] python3 tests/bench/worker.py [--rounds N] [--events N] [--warm-up N] [--jobs N...] [--only WORKER...] [--baseline BUILD]

A run is timed by the ledger's rows, from the last of the warm-up to the last of all. That leaves out the program's start, and warms up Node's compiler.
"""
import collections
import contextlib
import pathlib
import statistics
import subprocess
import sys
import time

import deployment
import hook
import npm
from bench import HERE

PACKAGES = "pg@8.23.1", "pg-boss@12.45.0", "graphile-worker@0.18.1"
EVENTS = """CREATE TABLE backlog AS
            SELECT jsonb_set($event$%s$event$::jsonb || jsonb_build_object('id', 'evt_' || n), '{data,object,id}', to_jsonb('in_' || n)) AS event
              FROM generate_series(1, %d) AS n"""
BIND = "INSERT INTO webhook_handlers (provider, event_type, handler, shared_transaction) VALUES ('stripe', 'invoice.paid', 'book_event(jsonb)', %s);"
STORE = """INSERT INTO webhook_inbox (provider, endpoint, event_id, event_type, payload, livemode)
           SELECT 'stripe', 'billing', event ->> 'id', 'invoice.paid', event, true FROM backlog"""

Queue = collections.namedtuple("Queue", "table unfinished enqueue")
INBOX = "webhook_inbox", "processed_at IS NULL"
PG_BOSS = Queue("pgboss.job", "name = 'events' AND state <> 'completed'", "INSERT INTO pgboss.job (name, data) SELECT 'events', event FROM backlog")
WORKERS = {
    "built-in": Queue(*INBOX, STORE),
    "handler": Queue(*INBOX, BIND % "false" + STORE),
    "handler-shared": Queue(*INBOX, BIND % "true" + STORE),
    "pg-boss": PG_BOSS,
    "pg-boss-single": PG_BOSS,
    "graphile-worker": Queue("graphile_worker._private_jobs", "true", "SELECT count(graphile_worker.add_job('book', event::json)) FROM backlog"),
}


def prepare(name, build, url, jobs):
    """Creates the queue's tables, and returns the command of its worker."""
    if WORKERS[name].table == "webhook_inbox":
        return [build + "/hookonce", "worker", "--database", url, "--jobs", str(jobs)]
    command = [*npm.command(HERE + "/worker.mjs", *PACKAGES), name, url, str(jobs)]
    subprocess.run([*command, "--install"], check=True)
    return command


def wait_until_booked(db, queue, worker, total):
    """The sequence is polled first, and rarely, because counting rows would add to the load."""
    def booked():
        time.sleep(0.1)
        assert worker.poll() is None, "%s exited with status %d" % (" ".join(worker.args), worker.returncode)
        return int(db.one("SELECT last_value FROM ledger_entries_id_seq")) >= total
    hook.wait_for(booked, 600, "the payments")
    hook.wait_for(lambda: db.count(queue.table, queue.unfinished) == 0, what="the jobs' results")
    rows = [db.count(table) for table in ("invoices", "ledger_entries", "outbox")]
    assert rows == [total] * 3, "%d events have written %s rows" % (total, rows)


def measure(server, name, build, jobs, events, warm_up):
    """Returns the payments a second, on a new database."""
    queue, total = WORKERS[name], warm_up + events
    with contextlib.ExitStack() as stack:
        db = stack.enter_context(contextlib.closing(server.database(build)))
        command = prepare(name, build, "postgresql://postgres@127.0.0.1:%d/%s" % (server.port, db.name), jobs)
        for statement in (pathlib.Path(HERE, "worker.sql").read_text(), EVENTS % (deployment.sample_event().decode(), total),
                          queue.enqueue, "ANALYZE " + queue.table, "CHECKPOINT"):
            db.sql(statement)
        worker = deployment.start(stack, command, env=hook.environment(NODE_ENV="production"), stderr=subprocess.DEVNULL)
        wait_until_booked(db, queue, worker, total)
        return events / float(db.one("SELECT extract(epoch FROM max(booked_at) - min(booked_at))"
                                     " FROM (SELECT booked_at FROM ledger_entries ORDER BY 1 OFFSET %d) AS timed" % (warm_up - 1)))


def main():
    parser = deployment.argument_parser(__doc__)
    parser.add_argument("--rounds", type=deployment.at_least(1), default=3)
    parser.add_argument("--events", type=deployment.at_least(1), default=3000, help="timed in each run")
    parser.add_argument("--warm-up", type=deployment.at_least(1), default=1000, help="events before those")
    parser.add_argument("--jobs", type=deployment.at_least(1), nargs="+", default=[4], help="concurrent workers")
    parser.add_argument("--only", choices=WORKERS, nargs="+", default=WORKERS)
    args = parser.parse_args()
    cases = {name: (name, hook.BUILD) for name in args.only}
    if args.baseline:
        cases.update({name + ", baseline": (name, args.baseline) for name in args.only if WORKERS[name].table == "webhook_inbox"})
    rates = {(name, jobs): [] for jobs in args.jobs for name in cases}
    with deployment.cleanup_stack() as stack:
        server = deployment.Server(stack, "default_toast_compression = lz4", tcp=True)  # as the inbox has it
        for _ in range(args.rounds):
            for (name, jobs), runs in rates.items():
                runs.append(measure(server, *cases[name], jobs, args.events, args.warm_up))
                print("%-24s %4d %10.0f" % (name, jobs, runs[-1]), file=sys.stderr, flush=True)
    print("\nPayments a second. Each was booked once.\nworker                   jobs     median    slowest    fastest")
    for (name, jobs), runs in rates.items():
        print("%-24s %4d %10.0f %10.0f %10.0f" % (name, jobs, statistics.median(runs), min(runs), max(runs)))


if __name__ == "__main__":
    main()
