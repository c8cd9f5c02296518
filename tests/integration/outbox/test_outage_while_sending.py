"""The database becomes unreachable while a message is being sent."""
import pathlib

import hook
from dispatch_case import Dispatch, put


class OutageWhileSending(Dispatch):
    def allow_connections(self, allowed):
        server = hook.server_session(self.db.server)
        server.run("ALTER DATABASE %s ALLOW_CONNECTIONS %s" % (self.db.name, allowed))
        self.db.session.close()
        hook.wait_for(lambda: allowed or not server.run("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '%s'" % self.db.name))

    def test_a_stop_reports_the_delivery_that_it_cannot_record(self):
        """The dispatcher ends all the same, and the message is sent again under the same key."""
        seen = pathlib.Path(self.dir, "seen")
        self.configure(mail=self.gated_command())
        put(self.db, "in_1", "Paid")
        dispatcher = self.start()
        hook.wait_for(seen.exists)
        self.allow_connections(False)
        dispatcher.terminate()
        self.open_gate()
        self.assertRegex(dispatcher.communicate(timeout=hook.PATIENCE)[1], "a delivery could not be recorded .*: the message will be sent again")
        self.allow_connections(True)
        self.assertEqual(self.published(), 0)
        self.again()
        self.drain()
        self.assertEqual((self.published(), seen.read_text().split()), (1, ["webhook:evt_in_1:Paid"] * 2))
