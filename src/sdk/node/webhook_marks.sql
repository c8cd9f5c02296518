-- The table of marks, for MySQL, MariaDB, SQLite and PostgreSQL.
CREATE TABLE webhook_marks (
    id         CHAR(64) NOT NULL PRIMARY KEY,
    created_at TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP
);
