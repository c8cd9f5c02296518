"""The tests' own database session must not hide a lost connection, or a test could pass on a statement that ran twice."""
import hook
import postgres


@hook.long
class LostConnection(hook.Case):
    def end_session(self):
        pid = self.db.one("SELECT pg_backend_pid()")
        other = postgres.Connection(self.db.url)
        hook.wait_for(lambda: not other.run("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid = " + pid))

    def test_an_interrupted_statement_fails_and_is_not_repeated(self):
        self.db.sql("CREATE SEQUENCE runs")
        with self.assertRaises(postgres.Refused):
            self.db.sql("SELECT nextval('runs'), pg_terminate_backend(pg_backend_pid()), pg_sleep(60)")
        self.assertEqual(self.db.one("SELECT last_value FROM runs"), "1")

    def test_a_lost_transaction_does_not_continue_on_a_new_connection(self):
        self.db.sql("BEGIN")
        self.end_session()
        with self.assertRaises(postgres.Refused):
            self.db.sql("COMMIT")

    def test_an_idle_connection_is_replaced(self):
        self.end_session()
        self.assertEqual(self.db.sql("SELECT 1, NULL; SELECT true, '100%'"), [("1", ""), ("t", "100%")])
