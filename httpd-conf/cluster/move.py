"""Moves a site to another cluster.

A row of hookonce_cluster.moves on the source decides the outcome. It changes in the same
transaction as the source database's name and access:

    state      source                          target                     recovery
    copying    open                            closed, named by move id   rolls back
    paused     closed                          closed, named by move id   rolls back
    aborted    open                            to be dropped              cleans up
    committed  closed and renamed, for good    to be renamed and opened   completes

Mover only gets as far as "committed". settle() does the rest from any state, is idempotent, and
may run in several processes at once.
"""
import concurrent.futures
import contextlib
import os
import secrets
import select
import signal
import time

import catalog
import deputy
import owners
import replica
import sites
from clusters import ERRORS, Cluster, Clusters, Failure, Session, named, quote, report

RECOVERY_SECONDS = 300  # how long the supervisor retries before it leaves a move to hookonce-cluster recover
MOVER_SESSIONS = "SELECT pid FROM pg_stat_activity WHERE application_name = %s"
# A backend that is starting holds a lock on its database before it appears in pg_stat_activity.
STARTING_BACKENDS = ("SELECT pid FROM pg_locks LEFT JOIN pg_stat_activity USING (pid) WHERE classid = 'pg_database'::regclass"
                     " AND objid = %s AND pid IS NOT NULL AND application_name IS DISTINCT FROM %s")
SITE_BACKENDS = ("SELECT pid FROM pg_stat_activity WHERE datid = %s AND NOT starts_with(application_name, %s)"
                 " AND backend_type <> 'autovacuum worker'")
# Why a running move must be stopped, by a condition on its row.
REASONS_TO_STOP = {
    "state = 'paused' AND paused_until < now()": "the pause exceeds --max-pause",
    # With no standby left, Patroni sets synchronous_standby_names to '*'. The copy then confirms the commits of every site.
    "EXISTS (SELECT FROM pg_stat_replication WHERE application_name = id || '_stream' AND sync_priority > 0)":
        "the source has no standby, and would count the copy as one",
}


def step(text: str) -> None:
    report("step: " + text)


def retired_name(move_id: str) -> str:
    return move_id.replace("_move_", "_moved_")


def change_state(source: Session, move_id: str, old: tuple[str, ...], new: str, *statements: str) -> bool:
    """Runs the statements and changes the state in one transaction, if the state is one of `old`."""
    body = ("BEGIN UPDATE hookonce_cluster.moves SET state = '%s' WHERE id = '%s' AND state IN %s; IF FOUND THEN %s; END IF; END"
            % (new, move_id, source.literal(old), ";".join(statements) or "NULL"))
    source.run("DO " + source.literal(body))
    return source.column("SELECT state FROM hookonce_cluster.moves WHERE id = %s", move_id) == [new]


class Mover:
    """Its sessions have the move's id as application_name: that shows that it is alive, and lets settle() stop it."""

    def __init__(self, move_id: str, site: str, source: Session, target: Session) -> None:
        self.id, self.site, self.source, self.target = move_id, site, source, target

    def check(self) -> None:
        if self.source.column("SHOW wal_level") != ["logical"]:
            raise Failure("the source needs wal_level = logical")
        if self.target.connection.server_version // 10000 < self.source.connection.server_version // 10000:
            raise Failure("the target runs an older PostgreSQL than the source")
        if not self.source.column("SELECT datallowconn FROM pg_database WHERE datname = %s", self.site)[0]:
            raise Failure("the site's database does not allow connections")
        if self.source.run("SELECT 1 FROM pg_replication_slots WHERE database = %s AND slot_name !~ %s UNION SELECT 1 FROM pg_subscription"
                           " JOIN pg_database AS d ON d.oid = subdbid WHERE datname = %s", self.site, replica.OWN_SLOTS, self.site):
            raise Failure("the site has a replication slot or subscription of its own, which cannot be moved: drop it first")
        with self.source.open(self.site) as original:
            owners.check(original, self.target, self.site)

    def advance(self, old: str, new: str, *statements: str) -> None:
        if not change_state(self.source, self.id, (old,), new, *statements):
            raise Failure("the move was aborted")

    def disconnect_clients(self) -> None:
        """Terminates the present clients, but not those that connect meanwhile: that might never end."""
        oid = self.source.column("SELECT oid FROM pg_database WHERE datname = %s", self.site)[0]
        for backends in (STARTING_BACKENDS, SITE_BACKENDS):  # in this order, so that none is missed between the two
            pids = self.source.column(backends, oid, self.id)
            self.source.terminate(backends + " AND pid = ANY (%s)", oid, self.id, pids)
        if self.source.run("SELECT 1 FROM pg_prepared_xacts WHERE database = %s", self.site):
            raise Failure("the site has a prepared transaction")

    def open_source(self, login: dict[str, str]) -> Session:
        """Unlike the superuser, the deputy is subject to the site's connection limit, which the site may have used up."""
        limit = self.source.column("SELECT connection_limit FROM hookonce_cluster.moves WHERE id = %s", self.id)[0]
        self.advance("copying", "copying", "ALTER DATABASE %s CONNECTION LIMIT -1" % quote(self.site))
        reader = deputy.log_in(self.source, self.site, login)
        self.advance("copying", "copying", "ALTER DATABASE %s CONNECTION LIMIT %d" % (quote(self.site), limit))
        return reader

    def run(self, target_name: str, max_pause: int, checksums: bool) -> None:
        self.check()
        step("register the move")
        self.source.run("INSERT INTO hookonce_cluster.moves (id, site, target, connection_limit)"
                        " SELECT %s, datname, %s, datconnlimit FROM pg_database WHERE datname = %s", self.id, target_name, self.site)
        step("create the roles and the database")
        catalog.copy_roles(self.source, self.target, self.site)
        catalog.create_database(self.source, self.target, self.site, self.id)
        with self.source.open(self.site) as original, self.target.open(self.id) as copy:
            # Not in the new sessions, which settle() may have missed: a deputy would then outlive its move.
            login = deputy.create(self.source, self.target, self.id, original.column(owners.SITE_OWNERS))
            for session in (original, copy):
                deputy.grant_access(session, self.id, deputy.READ)
            with self.open_source(login) as reader, deputy.log_in(self.target, self.id, login) as writer:
                copied = replica.Replica(original, copy, reader, writer)
                self.copy_online(copied)
                self.copy_paused(copied, max_pause)
                self.finish_copy(copied, checksums)
        step("commit")
        self.advance("paused", "committed", "ALTER DATABASE %s RENAME TO %s" % (quote(self.site), retired_name(self.id)))

    def copy_online(self, copied: replica.Replica) -> None:
        step("copy the schema")
        copied.copy_schema()
        step("start replication")
        copied.subscribe()
        step("copy the rows")
        copied.catch_up()
        copied.analyze()
        copied.catch_up()

    def copy_paused(self, copied: replica.Replica, max_pause: int) -> None:
        """The connection limit still admits superusers, because pg_dump needs a new session."""
        step("pause the site")
        self.advance("copying", "paused", "ALTER DATABASE %s CONNECTION LIMIT 0" % quote(self.site),
                     "UPDATE hookonce_cluster.moves SET paused_until = now() + interval '%d s' WHERE id = '%s'" % (max_pause, self.id))
        self.disconnect_clients()
        step("copy the tables without a key")
        copied.copy_remainder()

    def finish_copy(self, copied: replica.Replica, checksums: bool) -> None:
        step("fence the source")
        self.advance("paused", "paused", "ALTER DATABASE %s ALLOW_CONNECTIONS false" % quote(self.site))
        self.disconnect_clients()
        copied.catch_up()
        copied.copy_sequences()
        step("verify the copy")
        copied.verify(checksums)
        step("detach the copy")
        replica.unsubscribe(copied.copy, self.id)
        replica.drop_slots(self.source, self.site)
        copied.refresh_bindings()
        copied.forget_origins()
        copied.refresh_views()
        copied.drop_deputy()
        catalog.copy_roles(self.source, self.target, self.site)
        catalog.copy_properties(self.source, self.target, self.site, self.id)
        self.target.flush()


def complete(target: Session, move_id: str, site: str, connection_limit: int) -> None:
    step("open the site on the target")
    if target.has_database(move_id):
        target.terminate("SELECT pid FROM pg_stat_activity WHERE datname = %s", move_id)
        target.run("ALTER DATABASE {0} CONNECTION LIMIT {1}; ALTER DATABASE {0} RENAME TO {2}".format(move_id, connection_limit, quote(site)))
    elif not target.has_database(site):
        raise Failure("the target has lost the copy of %s; the source has it as %s" % (site, retired_name(move_id)))
    target.flush()


def discard_copy(target: Session, move_id: str) -> None:
    step("drop the copy")
    target.terminate(MOVER_SESSIONS, move_id)
    if target.column("SELECT 1 FROM pg_subscription WHERE subname = %s", move_id):
        with target.open(move_id) as copy:
            replica.unsubscribe(copy, move_id)
    target.run("DROP DATABASE IF EXISTS %s WITH (FORCE)" % move_id)
    deputy.drop(target, move_id)


def unpublish(source: Session, move_id: str, site: str) -> None:
    step("remove the replication slot")
    replica.drop_slots(source, site)
    with source.open(site) as original:
        original.run("DROP PUBLICATION IF EXISTS " + move_id)
        deputy.drop(original, move_id)


def settle(clusters: Clusters, source: Session, move_id: str) -> None:
    """Stops the mover, then completes its move if that is committed, and otherwise rolls it back."""
    source.terminate(MOVER_SESSIONS, move_id)
    for site, target_name, limit in source.run("SELECT site, target, connection_limit FROM hookonce_cluster.moves WHERE id = %s", move_id):
        change_state(source, move_id, ("copying", "paused"), "aborted",
                     "ALTER DATABASE %s ALLOW_CONNECTIONS true CONNECTION LIMIT %d" % (quote(site), limit))
        state = source.column("SELECT state FROM hookonce_cluster.moves WHERE id = %s", move_id)
        source.flush()  # act only on a state that survives a failover
        if state == ["committed"]:
            with named(clusters, target_name).connect() as target:
                complete(target, move_id, site, limit)
            report("%s is on cluster %s. To free the space on the source: DROP DATABASE %s" % (site, target_name, retired_name(move_id)))
        elif state == ["aborted"]:
            report("%s stays on its cluster, and is open." % site)
            unpublish(source, move_id, site)  # first: the slot retains WAL, and the target may be down
            with named(clusters, target_name).connect() as target:
                discard_copy(target, move_id)
            replica.drop_slots(source, site)  # the copy may have created one meanwhile
        step("close the move")
        source.run("DELETE FROM hookonce_cluster.moves WHERE id = %s", move_id)


def recover_cluster(clusters: Clusters, cluster: Cluster, site: str | None, force: bool) -> list[str]:
    """Returns the errors. One move's failure stops no other."""
    errors = []
    try:
        with cluster.connect() as source:
            for move_id in source.column(
                    "SELECT id FROM hookonce_cluster.moves WHERE site = coalesce(%s, site) AND (%s OR " + " OR ".join(REASONS_TO_STOP) +
                    " OR state IN ('committed', 'aborted') OR NOT EXISTS (SELECT FROM pg_stat_activity WHERE application_name = id))"
                    " ORDER BY state DESC", site, force):
                try:
                    settle(clusters, source, move_id)
                except ERRORS as error:
                    errors.append(str(error))
    except ERRORS as error:
        errors.append(str(error))
    return errors


def recover(clusters: Clusters, site: str | None = None, force: bool = False) -> None:
    """Settles the moves whose mover is gone or must be stopped; with `force`, running ones too.
    Each cluster has a thread, because a commit waits for as long as its cluster has no standby."""
    with concurrent.futures.ThreadPoolExecutor(len(clusters)) as threads:
        results = threads.map(lambda cluster: recover_cluster(clusters, cluster, site, force), clusters.values())
    if errors := [error for result in results for error in result]:
        raise Failure("\n".join(errors))


def reason_to_stop(source: Cluster, move_id: str) -> str | None:
    with contextlib.suppress(*ERRORS), source.connect() as session:
        for condition, reason in REASONS_TO_STOP.items():
            if session.run("SELECT 1 FROM hookonce_cluster.moves WHERE id = %s AND " + condition, move_id):
                return reason
    return None


def settle_with_retries(clusters: Clusters, source: Cluster, move_id: str) -> None:
    deadline = time.monotonic() + RECOVERY_SECONDS
    while True:
        try:
            with source.connect() as session:
                return settle(clusters, session, move_id)
        except ERRORS as error:
            if time.monotonic() > deadline:
                raise Failure("%s\nthe move is unfinished: run hookonce-cluster recover" % error) from error
            report("retrying: %s" % error)
            time.sleep(2)


def supervise(clusters: Clusters, source: Cluster, move_id: str, pipe: int) -> None:
    """Settles the move when the mover closes the pipe, dies, or must be stopped."""
    os.setpgid(0, 0)
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGTTOU):
        signal.signal(number, signal.SIG_IGN)
    while not select.select([pipe], [], [], 1)[0]:
        if reason := reason_to_stop(source, move_id):
            report(reason)
            break
    settle_with_retries(clusters, source, move_id)


def run_supervised(clusters: Clusters, site: str, source: Cluster, target: Cluster, max_pause: int, checksums: bool) -> None:
    move_id = "hookonce_move_" + secrets.token_hex(8)
    reader, writer = os.pipe()
    supervisor = os.fork()
    if supervisor == 0:
        try:
            os.close(writer)
            supervise(clusters, source, move_id, reader)
        except ERRORS as error:
            report(str(error))
        finally:
            os._exit(0)
    try:
        with source.connect(application_name=move_id) as old, target.connect(application_name=move_id) as new:
            Mover(move_id, site, old, new).run(target.name, max_pause, checksums)
    except ERRORS as error:
        report(str(error))  # a COMMIT may have succeeded nevertheless
    os.close(writer)
    os.waitpid(supervisor, 0)


def locate(clusters: Clusters, site: str) -> str:
    """Returns the site's cluster, after settling an interrupted move."""
    found = [row for row in sites.locations(clusters) if row[0] == site]
    if any(note for _, _, note in found):
        recover(clusters, site)
        found = [row for row in sites.locations(clusters) if row[0] == site]
    if any(note for _, _, note in found):
        raise Failure("%s is being moved; to stop that: hookonce-cluster abort %s" % (site, site))
    if len(found) != 1:
        raise Failure("site %r is on %s" % (site, " and ".join(row[1] for row in found) + ": drop one" if found else "no cluster"))
    return found[0][1]


def move(clusters: Clusters, site: str, target: Cluster, max_pause: int, checksums: bool) -> None:
    source = clusters[locate(clusters, site)]
    if source is target:
        report("%s is already on cluster %s." % (site, target.name))
        return
    run_supervised(clusters, site, source, target, max_pause, checksums)
    if locate(clusters, site) != target.name:
        raise Failure("%s was not moved" % site)


def abort(clusters: Clusters, site: str) -> None:
    recover(clusters, site, force=True)
    report("%s is on cluster %s." % (site, locate(clusters, site)))
