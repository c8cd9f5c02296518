"""Copies what pg_dump leaves out: roles, and a database's own properties."""
import re

from clusters import Failure, Session, quote

# The roles that own or may use something in a database, their groups and their members, without the deputies of moves.
ROLES = """
WITH RECURSIVE used (oid) AS (
    SELECT refobjid FROM pg_shdepend, pg_database AS d
     WHERE datname = %s AND refclassid = 'pg_authid'::regclass
       AND (dbid = d.oid OR classid = 'pg_database'::regclass AND objid = d.oid)
    UNION
    SELECT setrole FROM pg_db_role_setting JOIN pg_database AS d ON d.oid = setdatabase WHERE datname = %s
    UNION
    SELECT CASE used.oid WHEN roleid THEN member ELSE roleid END
      FROM used JOIN pg_auth_members ON used.oid IN (roleid, member) WHERE used.oid >= 16384 AND pg_get_userbyid(member) !~ '^hookonce_move_'
)
SELECT rolname, rolpassword, format('CREATE ROLE %%I %%s PASSWORD %%L CONNECTION LIMIT %%s %%s', rolname,
           concat_ws(' ', CASE WHEN rolcanlogin THEN 'LOGIN' END, CASE WHEN NOT rolinherit THEN 'NOINHERIT' END,
                     CASE WHEN rolsuper THEN 'SUPERUSER' END, CASE WHEN rolcreatedb THEN 'CREATEDB' END,
                     CASE WHEN rolcreaterole THEN 'CREATEROLE' END, CASE WHEN rolreplication THEN 'REPLICATION' END,
                     CASE WHEN rolbypassrls THEN 'BYPASSRLS' END),
           rolpassword, rolconnlimit, 'VALID UNTIL ' || quote_literal(rolvaliduntil))
  FROM used JOIN pg_authid USING (oid) WHERE oid >= 16384 AND rolname !~ '^hookonce_move_'"""

# inherit_option and set_option exist from PostgreSQL 16.
MEMBERSHIPS = """
SELECT format('GRANT %%s TO %%s', roleid::regrole, member::regrole) || CASE
           WHEN j ? 'set_option' THEN format(' WITH ADMIN %%s, INHERIT %%s, SET %%s', j -> 'admin_option', j -> 'inherit_option', j -> 'set_option')
           WHEN admin_option THEN ' WITH ADMIN OPTION' ELSE '' END
  FROM pg_auth_members AS m, to_jsonb(m) AS j WHERE pg_get_userbyid(member) = ANY (%s)"""

SETTINGS = """
SELECT rolname, unnest(setconfig)
  FROM pg_db_role_setting LEFT JOIN pg_roles AS r ON r.oid = setrole LEFT JOIN pg_database AS d ON d.oid = setdatabase
 WHERE datname IS NOT DISTINCT FROM %s"""

PRIVILEGES = """
SELECT format('GRANT %%s ON DATABASE %%I TO %%s %%s', privilege_type, %s, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END,
              CASE WHEN is_grantable THEN 'WITH GRANT OPTION' END)
  FROM pg_database, aclexplode(coalesce(datacl, acldefault('d', datdba))) WHERE datname = %s"""

LIST_SETTINGS = ("search_path", "temp_tablespaces", "session_preload_libraries", "local_preload_libraries")


def assignment(session: Session, setting: str) -> str:
    """Turns a stored name=value into a SET clause."""
    name, value = setting.split("=", 1)
    values = [value]
    if name in LIST_SETTINGS:
        values = [plain or quoted.replace('""', '"') for quoted, plain in re.findall(r'"((?:[^"]|"")*)"|([^,\s]+)', value)] or [""]
    return "SET %s TO %s" % (quote(name), ", ".join(map(session.literal, values)))


def copy_roles(source: Session, target: Session, site: str) -> None:
    """Creates the missing roles. An existing one must have the same password hash, because PgBouncer keeps one per role."""
    existing = dict(target.run("SELECT rolname, rolpassword FROM pg_authid"))
    roles = source.run(ROLES, site, site)
    for role, secret, _ in roles:
        if existing.get(role, secret) != secret:
            raise Failure("role %s has a different password hash on the target: drop it there, or copy rolpassword from pg_authid" % role)
    missing = {role: create for role, _, create in roles if role not in existing}
    settings = ["ALTER ROLE %s %s" % (quote(role), assignment(target, setting))
                for role, setting in source.run(SETTINGS, None) if role in missing]
    target.run(";".join(["SET LOCAL client_min_messages = error", *missing.values(), *settings,
                         *source.column(MEMBERSHIPS, [role for role, _, _ in roles])]))
    target.flush()


def create_database(source: Session, target: Session, site: str, name: str) -> None:
    """Creates an empty database with the site's encoding and locale, which no role has the privilege to enter."""
    row, encoding = source.run("SELECT to_jsonb(d), pg_encoding_to_char(encoding) FROM pg_database AS d WHERE datname = %s", site)[0]
    options = {"ENCODING": encoding, "LC_COLLATE": row["datcollate"], "LC_CTYPE": row["datctype"]}
    locale = row.get("datlocale") or row.get("daticulocale")
    if row.get("datlocprovider") == "i":
        options.update(LOCALE_PROVIDER="icu", ICU_LOCALE=locale, ICU_RULES=row.get("daticurules"))
    elif row.get("datlocprovider") == "b":
        options.update(LOCALE_PROVIDER="builtin", BUILTIN_LOCALE=locale)
    clauses = " ".join("%s %s" % (key, target.literal(value)) for key, value in options.items() if value)
    target.run("CREATE DATABASE %s TEMPLATE template0 CONNECTION LIMIT 0 %s" % (name, clauses))
    target.run("REVOKE CONNECT ON DATABASE {0} FROM PUBLIC; ALTER DATABASE {0} CONNECTION LIMIT -1".format(name))


def copy_owner(original: Session, copy: Session) -> None:
    """Gives the copy the site's owner, but does not admit that role yet."""
    owner = original.column("SELECT datdba::regrole::text FROM pg_database WHERE datname = current_database()")[0]
    copy.run("ALTER DATABASE {0} OWNER TO {1}; REVOKE CONNECT ON DATABASE {0} FROM {1}".format(copy.settings["dbname"], owner))


def copy_properties(source: Session, target: Session, site: str, name: str) -> None:
    """Gives the database `name` the site's owner, comment, privileges and settings. Only superusers can then enter it."""
    owner, comment = source.run("SELECT datdba::regrole::text, shobj_description(oid, 'pg_database') FROM pg_database WHERE datname = %s", site)[0]
    statements = ["ALTER DATABASE %s CONNECTION LIMIT 0" % name, "ALTER DATABASE %s OWNER TO %s" % (name, owner),
                  "COMMENT ON DATABASE %s IS %s" % (name, target.literal(comment)),
                  "REVOKE ALL ON DATABASE %s FROM PUBLIC, %s" % (name, owner), *source.column(PRIVILEGES, name, site)]
    for role, setting in source.run(SETTINGS, site):
        statements.append("ALTER %s DATABASE %s %s" % ("ROLE %s IN" % quote(role) if role else "", name, assignment(target, setting)))
    target.run(";".join(statements))
