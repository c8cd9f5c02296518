"""The adapters of src/sdk/php for the conformance suite. Each application has only the files that a user would copy."""
import php_apps
from app_databases import MariaDB, PostgreSQL, SQLite


class PdoFunction(php_apps.Pdo):
    method, library, databases = "function", "pdo", (SQLite, MariaDB, PostgreSQL)
    files = ("php/once.php",)


class SilentPdoFunction(PdoFunction):
    """Errors are return values, so only the library's own object can notice them."""
    databases = MariaDB, PostgreSQL, SQLite
    variables = php_apps.SilentPdo.variables


class PdoMiddleware(php_apps.Pdo):
    method, library, databases = "middleware", "pdo", (PostgreSQL, MariaDB, SQLite)
    exempt = {"test_stray_rollback": "it does nothing, as in autocommit; test_php_middlewares.py compares the rows"}


class MysqliFunction(php_apps.Mysqli):
    method, library, databases = "function", "mysqli", (MariaDB,)


class ProceduralMysqliFunction(MysqliFunction):
    """It calls mysqli's functions, whose errors are return values, and has a persistent connection without autocommit."""
    variables = {"PROCEDURAL": "1"}


class DoctrineDbal(php_apps.Doctrine):
    method, library, databases = "function", "pdo", (MariaDB, PostgreSQL, SQLite)
    lacks = {**php_apps.Doctrine.lacks, "invalid": "DBAL has no models"}


class DoctrineOrm(php_apps.Doctrine):
    method, library, databases = "function", "pdo", (PostgreSQL, MariaDB, SQLite)
    variables = {"ORM": "1"}


class LaravelFunction(php_apps.Laravel):
    method, library, databases = "function", "laravel", (PostgreSQL, MariaDB, SQLite)
    variables = {"EXPLICIT": "1"}


class LaravelMiddleware(php_apps.Laravel):
    method, library, databases = "middleware", "laravel", (MariaDB, SQLite, PostgreSQL)


ADAPTERS = [PdoFunction, SilentPdoFunction, PdoMiddleware, MysqliFunction, ProceduralMysqliFunction, DoctrineDbal, DoctrineOrm,
            LaravelFunction, LaravelMiddleware]
