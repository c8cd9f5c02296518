"""The adapters of src/sdk/php for the conformance suite. Each application has only the one file that a user would copy."""
import php_apps
from app_databases import MariaDB, PostgreSQL, SQLite


class PdoFunction(php_apps.Pdo):
    method, library, databases = "function", "pdo", (SQLite, MariaDB, PostgreSQL)
    file = "php/once.php"


class SilentPdoFunction(PdoFunction):
    """Errors are return values, so only the library's own object can notice them."""
    databases = MariaDB, PostgreSQL, SQLite
    variables = php_apps.SilentPdo.variables


class PdoMiddleware(php_apps.Pdo):
    method, library, databases = "middleware", "pdo", (PostgreSQL, MariaDB, SQLite)


class LaravelFunction(php_apps.Laravel):
    method, library, databases = "function", "laravel", (PostgreSQL, MariaDB, SQLite)
    variables = {"EXPLICIT": "1"}


class LaravelMiddleware(php_apps.Laravel):
    method, library, databases = "middleware", "laravel", (MariaDB, SQLite, PostgreSQL)


ADAPTERS = [PdoFunction, SilentPdoFunction, PdoMiddleware, LaravelFunction, LaravelMiddleware]
