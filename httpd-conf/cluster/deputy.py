"""A move's deputy: a temporary role on both clusters, with the rights of the site's owners and access to the site's rows.

Whatever reads or writes a table, or creates one of the site's objects, can run the site's code, and so logs in as the deputy.
SET ROLE would not do, because a function can undo it with RESET ROLE.
"""
import secrets

import psycopg2
from psycopg2.errors import DependentObjectsStillExist

import owners
import sites
from clusters import Failure, Session, report

# What the deputy lacks to reach every table and sequence. It gets no function that has more rights than its caller.
ACCESS = """
SELECT format('GRANT CONNECT ON DATABASE %%I', current_database()) WHERE NOT has_database_privilege(%(role)s, current_database(), 'CONNECT')
UNION
SELECT format('GRANT USAGE ON SCHEMA %%I', nspname) FROM pg_namespace
 WHERE nspname !~ '^pg_' AND NOT has_schema_privilege(%(role)s, oid, 'USAGE')
UNION
SELECT format('GRANT %%s ON %%s', privilege, c.oid::regclass) FROM pg_class AS c, unnest(%(privileges)s) AS privilege
 WHERE c.oid >= 16384 AND relpersistence <> 't' AND (relkind IN ('r', 'p') OR relkind = 'S' AND privilege = 'UPDATE')
   AND NOT has_table_privilege(%(role)s, c.oid, privilege)
UNION
SELECT format('GRANT EXECUTE ON ROUTINE %%s', p.oid::regprocedure) FROM pg_proc AS p JOIN pg_language AS l ON l.oid = prolang
 WHERE p.oid >= 16384 AND lanpltrusted AND NOT prosecdef AND NOT has_function_privilege(%(role)s, p.oid, 'EXECUTE')
   AND pronamespace::regnamespace::text !~ '^pg_'"""
READ = ["SELECT"]
WRITE = ["SELECT", "INSERT", "UPDATE", "DELETE", "TRUNCATE", "REFERENCES"]

# What it takes to create the site's objects where they are. Their owners may have lost these privileges, or never had them.
CREATION = owners.OBJECTS + """
SELECT format('GRANT CREATE ON SCHEMA %I', nspname)
  FROM objects JOIN pg_depend USING (classid, objid) JOIN pg_namespace AS n ON (n.tableoid, n.oid) = (refclassid, refobjid)
 WHERE is_sites AND nspname !~ '^pg_'
UNION
SELECT format('GRANT CREATE ON TABLESPACE %I', spcname)
  FROM objects JOIN pg_class AS c ON (c.tableoid, c.oid) = (classid, objid) JOIN pg_tablespace AS t ON t.oid = reltablespace
 WHERE is_sites
UNION
SELECT format('GRANT EXECUTE ON FUNCTION %s', tgfoid::regprocedure)
  FROM objects AS a JOIN pg_trigger AS t ON (t.tableoid, t.oid) = (a.classid, a.objid)
       JOIN objects AS b ON (b.classid, b.objid) = ('pg_proc'::regclass, tgfoid)
 WHERE a.is_sites AND NOT b.is_sites AND NOT tgisinternal"""

# Anybody can grant the deputy something in another database, which would keep it from being dropped.
OTHER_DATABASES = """
SELECT DISTINCT datname FROM pg_shdepend JOIN pg_database AS d ON d.oid = dbid
 WHERE refclassid = 'pg_authid'::regclass AND refobjid = to_regrole(%s) AND datname <> current_database() AND datallowconn"""


def create(source: Session, target: Session, name: str, groups: list[str]) -> dict[str, str]:
    """Creates the deputy on both clusters, as a member of the groups, and returns its login."""
    password = secrets.token_hex(16)
    for session in (source, target):
        session.run(";".join([
            "CREATE ROLE %s LOGIN BYPASSRLS PASSWORD %s" % (name, sites.password_hash(session, name, password)),
            "ALTER ROLE {0} SET session_replication_role = replica; ALTER ROLE {0} SET role = none".format(name),
            *("GRANT %s TO %s" % (group, name) for group in groups)]))
    return {"user": name, "password": password}


def log_in(server: Session, database: str, login: dict[str, str]) -> Session:
    try:
        return Session({**server.settings, "dbname": database, **login})
    except psycopg2.OperationalError as error:
        raise Failure("the move's temporary role cannot log in; pg_hba.conf must admit it with a password: %s" % error) from error


def grant(session: Session, name: str, grants: list[str]) -> None:
    if grants:
        session.run(";".join("%s TO %s" % (privilege, name) for privilege in grants))


def grant_access(session: Session, name: str, privileges: list[str]) -> None:
    grant(session, name, session.column(ACCESS % {"role": session.literal(name), "privileges": session.literal(privileges)}))


def drop(session: Session, name: str) -> None:
    """Ends the deputy's sessions on this cluster, and drops it if it exists."""
    if not session.run("SELECT 1 FROM pg_roles WHERE rolname = %s", name):
        return
    session.run("ALTER ROLE %s NOLOGIN NOREPLICATION NOBYPASSRLS PASSWORD NULL" % name)
    session.terminate("SELECT pid FROM pg_stat_activity WHERE usename = %s", name)
    for database in session.column(OTHER_DATABASES, name):
        with session.open(database) as other:
            other.run("DROP OWNED BY %s CASCADE" % name)
    session.run("DROP OWNED BY %s CASCADE" % name)
    try:
        session.run("DROP ROLE " + name)
    except DependentObjectsStillExist as error:  # another site must not be able to block the move
        report("warning: the temporary role can no longer log in, but remains: %s" % error)
