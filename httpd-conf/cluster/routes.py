"""Writes PgBouncer's databases and users from what the clusters hold, and reloads it.

A stale route is harmless: a move leaves no database of the site's name on its source.
"""
import json
import math
import os
import threading
import time
from pathlib import Path

from clusters import ERRORS, Cluster, Clusters, Session, quote, report

INTERVAL = 0.5  # seconds between queries to a cluster
# How many seconds an entry outlives its listing, because no cluster lists a site in the middle of a switch.
# Routes stay for good: PgBouncer 1.24 can crash when a reload removes a database that clients are using.
GRACE = {"sites": math.inf, "logins": 10}
Listing = dict[str, dict[str, str]]  # "sites": name to PgBouncer's connection string; "logins": role to password hash


class Watcher(threading.Thread):
    """Polls one cluster, so that a hung cluster delays no other. Keeps the last listing during an outage."""

    def __init__(self, cluster: Cluster, listing: Listing, changed: threading.Event) -> None:
        super().__init__(daemon=True)
        self.cluster, self.listing, self.changed = cluster, listing, changed
        self.current = False

    def run(self) -> None:
        reported = False
        while True:
            try:
                self.poll()
            except ERRORS as error:
                if self.current or not reported:
                    report("keeping the routes to cluster %s: %s" % (self.cluster.name, error))
                self.current, reported = False, True
                self.changed.set()
            time.sleep(INTERVAL)

    def poll(self) -> None:
        with self.cluster.connect() as session:
            address = "host=%(host)s port=%(port)s" % session.settings
            while True:
                listing = {"sites": dict.fromkeys(session.column("SELECT site FROM hookonce_cluster.sites"), address),
                           "logins": dict(session.run("SELECT role, secret FROM hookonce_cluster.logins"))}
                if listing != self.listing or not self.current:
                    self.listing, self.current = listing, True
                    self.changed.set()
                time.sleep(INTERVAL)


def merge(watchers: list[Watcher], kind: str, previous: dict[str, str]) -> dict[str, str]:
    """A reachable cluster overrides an unreachable one. If reachable ones disagree, the previous entry stays."""
    merged: dict[str, str] = {}
    claims: dict[str, set[str]] = {}
    for watcher in watchers:
        for name, value in watcher.listing.get(kind, {}).items():
            if watcher.current:
                claims.setdefault(name, set()).add(value)
            elif previous.get(name) == value:
                merged[name] = value
    for name, values in claims.items():
        if len(values) == 1:
            merged[name] = values.pop()
            continue
        report("%s: %r differs between clusters; keeping its previous entry, if any" % (kind, name))
        if name in previous:
            merged[name] = previous[name]
    return merged


def replace(path: Path, text: str) -> None:
    temporary = path.with_suffix(".new")
    with temporary.open("w", encoding="utf-8") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    temporary.replace(path)


def write(directory: Path, routes: Listing) -> None:
    replace(directory / "users.txt", "".join(
        "%s %s\n" % (quote(role), quote(secret)) for role, secret in sorted(routes["logins"].items()) if role.isprintable()))
    replace(directory / "databases.ini", "".join("%s = %s\n" % route for route in sorted(routes["sites"].items())))
    replace(directory / "routes.json", json.dumps(routes))


def reload_pooler(socket: Path) -> bool:
    try:
        with Session({"host": str(socket.parent), "port": socket.suffix[1:], "user": "pgbouncer", "dbname": "pgbouncer",
                      "connect_timeout": "5"}) as console:
            console.run("RELOAD")
    except ERRORS as error:
        report("cannot reload PgBouncer: %s" % error)
        return False
    return True


def saved(directory: Path) -> Listing:
    """The routes of the previous run, which serve until the clusters respond."""
    try:
        return dict(json.loads((directory / "routes.json").read_text()))
    except (FileNotFoundError, ValueError):
        return {"sites": {}, "logins": {}}


def follow(clusters: Clusters, directory: Path, socket: Path) -> None:
    os.umask(0o077)
    routes, changed, loaded = saved(directory), threading.Event(), False
    listed = routes
    seen = {(kind, name): time.monotonic() for kind in routes for name in routes[kind]}
    watchers = [Watcher(cluster, routes, changed) for cluster in clusters.values()]
    for watcher in watchers:
        watcher.start()
    while True:
        if changed.wait(2):
            changed.clear()
            listed = {kind: merge(watchers, kind, routes[kind]) for kind in routes}
        now = time.monotonic()
        seen.update({(kind, name): now for kind in listed for name in listed[kind]})
        merged = {kind: {name: value for name, value in (routes[kind] | listed[kind]).items() if now - seen[kind, name] < GRACE[kind]}
                  for kind in routes}
        if merged != routes or not loaded:
            routes = merged
            write(directory, routes)
            loaded = reload_pooler(socket)
