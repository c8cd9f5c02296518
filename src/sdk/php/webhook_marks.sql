-- The marks of once() and OncePDO. This statement works in MySQL, MariaDB, SQLite and PostgreSQL;
-- only MySQL and MariaDB read the comment at its end.
CREATE TABLE webhook_marks (
    id CHAR(64) NOT NULL PRIMARY KEY,
    created_at TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP
) /*! ENGINE = InnoDB */;
