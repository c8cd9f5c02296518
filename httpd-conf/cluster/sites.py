"""Prepares clusters, and creates and lists sites."""
import re
import secrets
from pathlib import Path

from psycopg2.extensions import encrypt_password

from clusters import Cluster, Clusters, Failure, Session, quote

NAME = re.compile(r"(?!(postgres|pgbouncer|public|none|template[01])$|hookonce_|pg_)[a-z0-9][a-z0-9_-]{0,62}")


def password_hash(session: Session, role: str, password: str) -> str:
    """Hashed here, so that the server's log never has the password."""
    return session.literal(encrypt_password(password, role, session.connection, "scram-sha-256"))


def init(clusters: Clusters, router_password: str) -> None:
    if not router_password:
        raise Failure("the password for hookonce_router is empty")
    for cluster in clusters.values():
        with cluster.connect() as session:
            session.run(Path(__file__).with_name("init.sql").read_text())
            session.run("ALTER ROLE hookonce_router PASSWORD " + password_hash(session, "hookonce_router", router_password))


def locations(clusters: Clusters) -> list[tuple[str, str, str]]:
    """Returns (site, cluster, note) for every site, including one that a move has between two names."""
    found = []
    for cluster in clusters.values():
        with cluster.connect() as session:
            if session.column("SELECT to_regclass('hookonce_cluster.moves')") == [None]:
                raise Failure("cluster %s is not prepared: run hookonce-cluster init" % cluster.name)
            found += session.run("SELECT site, %s, coalesce('move to ' || target || ': ' || state, '')"
                                 " FROM hookonce_cluster.sites FULL JOIN hookonce_cluster.moves USING (site)", cluster.name)
    return sorted(found)


def add(clusters: Clusters, names: list[str], cluster: Cluster) -> None:
    """Creates a database and its owner for each name, and prints the setting for the site's file."""
    existing = {site: where for site, where, _ in locations(clusters)}
    for name in names:
        if not NAME.fullmatch(name):
            raise Failure("invalid site name %r: use up to 63 of a-z, 0-9, _ and -, and no name reserved for PostgreSQL or hookonce" % name)
        if name in existing:
            raise Failure("site %s already exists on cluster %s" % (name, existing[name]))
    with cluster.connect() as session:
        for name in dict.fromkeys(names):
            password = secrets.token_hex(16)
            session.run("CREATE ROLE %s LOGIN PASSWORD %s" % (quote(name), password_hash(session, name, password)))
            session.run("CREATE DATABASE {0} OWNER {0}".format(quote(name)))
            session.run("REVOKE ALL ON DATABASE %s FROM PUBLIC" % quote(name))
            print("database = host=/run/postgresql port=6432 dbname={0} user={0} password={1}".format(name, password), flush=True)
