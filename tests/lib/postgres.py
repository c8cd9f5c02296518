"""The tests' connections to PostgreSQL. They return values as text, as psql prints them, and never repeat a statement.

psycopg is imported on first use, because the lint and fuzz scripts import hook without needing a database.
"""
import contextlib
import select
import threading


class Refused(AssertionError):
    """A connection or a statement failed. The text is the whole message of the server or of libpq."""


@contextlib.contextmanager
def errors_as_refused():
    import psycopg
    try:
        yield
    except psycopg.Error as error:
        raise Refused(error.pgresult.error_message.decode() if error.pgresult else str(error)) from None


def rows_of(result):
    columns = range(result.nfields)
    return [tuple((result.get_value(row, column) or b"").decode() for column in columns) for row in range(result.ntuples)]


class Connection:
    """One database session, which ends with the last reference to it."""
    conn = None

    def __init__(self, url):
        import psycopg
        with errors_as_refused():
            self.conn = psycopg.connect(url, autocommit=True, prepare_threshold=None)

    def __del__(self):
        if self.conn:
            self.conn.close()

    def in_transaction(self):
        return self.conn.info.transaction_status.name in ("INTRANS", "INERROR")

    def is_lost(self):
        """Whether the server has ended the session. Nothing is sent to find out."""
        if self.conn.closed:
            return True
        socket = select.poll()
        socket.register(self.conn, select.POLLIN)
        return bool(socket.poll(0))  # without LISTEN, an idle session receives only the message that ends it

    def run(self, text):
        """The rows of all statements, each a tuple of texts; NULL is ''. What has several statements is one transaction."""
        with errors_as_refused(), self.conn.execute(text.encode()) as cursor:
            rows = rows_of(cursor.pgresult)
            while cursor.nextset():
                rows += rows_of(cursor.pgresult)
        return rows


class Session(threading.local):
    """Keeps a connection for each thread, and replaces one that the server has ended between two transactions.
    A setting can therefore get lost, so use SET LOCAL."""

    def __init__(self, url):
        self.url, self.connection = url, None

    def run(self, text):
        if not self.connection or (self.connection.is_lost() and not self.connection.in_transaction()):
            self.connection = Connection(self.url)
        return self.connection.run(text)

    def close(self):
        self.connection = None
