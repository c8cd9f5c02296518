"""Tells a site's objects from the superusers', and finds those that only a superuser could copy by running the site's code."""
import catalog
from clusters import Failure, Session

# The superusers, and the roles that can become one. Every other role belongs to the site.
SUPERUSERS = """
SELECT r.oid FROM pg_roles AS r, pg_database WHERE datname = current_database() AND EXISTS (
    SELECT FROM pg_roles AS s WHERE s.rolsuper
       AND pg_has_role(CASE r.rolname WHEN 'pg_database_owner' THEN datdba ELSE r.oid END, s.oid, 'MEMBER'))"""

# Begins a query with the database's objects and their owners. A part, such as a constraint, has the owner of its whole.
# pg_shdepend adds the rarer kinds. It does not suffice, because it leaves out the built-in roles.
OBJECTS = """
WITH owned (classid, objid, owner) AS (
    SELECT tableoid, oid, relowner FROM pg_class WHERE relpersistence <> 't'
    UNION SELECT tableoid, oid, typowner FROM pg_type
    UNION SELECT tableoid, oid, oprowner FROM pg_operator
    UNION SELECT tableoid, oid, proowner FROM pg_proc AS p -- without the constructors that come with a range type
           WHERE NOT EXISTS (SELECT FROM pg_depend WHERE classid = p.tableoid AND objid = p.oid AND deptype = 'i')
    UNION SELECT p.tableoid, p.oid, relowner FROM pg_constraint AS p JOIN pg_class AS c ON c.oid = conrelid
    UNION SELECT p.tableoid, p.oid, typowner FROM pg_constraint AS p JOIN pg_type AS t ON t.oid = contypid
    UNION SELECT p.tableoid, p.oid, relowner FROM pg_attrdef AS p JOIN pg_class AS c ON c.oid = adrelid
    UNION SELECT p.tableoid, p.oid, relowner FROM pg_trigger AS p JOIN pg_class AS c ON c.oid = tgrelid
    UNION SELECT p.tableoid, p.oid, relowner FROM pg_rewrite AS p JOIN pg_class AS c ON c.oid = ev_class
    UNION SELECT p.tableoid, p.oid, relowner FROM pg_policy AS p JOIN pg_class AS c ON c.oid = polrelid
    UNION SELECT classid, objid, refobjid FROM pg_shdepend, pg_database AS d
           WHERE datname = current_database() AND deptype = 'o' AND (dbid = d.oid OR classid = d.tableoid AND objid = d.oid)
), objects AS MATERIALIZED (
    SELECT *, owner NOT IN (""" + SUPERUSERS + """) AS is_sites FROM owned
)"""

OBSTACLES = OBJECTS + """, uses (classid, objid, refclassid, refobjid) AS (
    SELECT classid, objid, refclassid, refobjid FROM pg_depend
     WHERE deptype IN ('n', 'a') AND classid <> 'pg_event_trigger'::regclass
       AND refclassid NOT IN ('pg_namespace'::regclass, 'pg_extension'::regclass)
    UNION
    SELECT 'pg_class'::regclass, inhparent, 'pg_class'::regclass, inhrelid FROM pg_inherits
)
SELECT format('%s belongs to the superuser %s, but uses %s of the role %s: give both the same owner',
              pg_describe_object(a.classid, a.objid, 0), a.owner::regrole, pg_describe_object(b.classid, b.objid, 0), b.owner::regrole)
  FROM uses JOIN objects AS a USING (classid, objid) JOIN objects AS b ON (b.classid, b.objid) = (refclassid, refobjid)
 WHERE NOT a.is_sites AND b.is_sites
UNION
SELECT format('only a superuser can create the function %s, which belongs to the role %s: give it to a superuser', p.oid::regprocedure, owner::regrole)
  FROM objects JOIN pg_proc AS p ON (p.tableoid, p.oid) = (classid, objid) JOIN pg_language AS l ON l.oid = prolang
 WHERE is_sites AND prokind <> 'a' AND (proleakproof OR NOT lanpltrusted)
UNION
SELECT format('the event trigger %1$I would run a function of the role %2$s: run ALTER EVENT TRIGGER %1$I ENABLE', evtname, owner::regrole)
  FROM objects JOIN pg_event_trigger ON (classid, objid) = ('pg_proc'::regclass, evtfoid)
 WHERE is_sites AND evtenabled IN ('A', 'R')
 ORDER BY 1"""

SITE_OWNERS = OBJECTS + "SELECT DISTINCT owner::regrole::text FROM objects WHERE is_sites AND pg_get_userbyid(owner) <> 'pg_database_owner'"


def roles(session: Session) -> dict[str, bool]:
    """Every role's name, and whether it counts as a superuser."""
    return dict(session.run("SELECT rolname, oid IN (%s) FROM pg_roles" % SUPERUSERS))


def check(original: Session, target: Session, site: str) -> None:
    """Refuses a site whose code the move could not keep from a superuser."""
    here, there = roles(original), roles(target)
    obstacles = original.column(OBSTACLES)
    obstacles += ["the role %s has a superuser's rights on the target only: rename it there" % role
                  for role in original.column(catalog.ROLES, site, site) if there.get(role) and not here.get(role)]
    if obstacles:
        raise Failure("\n  ".join(["%s cannot be moved without running its code as a superuser. Nothing was changed." % site, *obstacles]))
