"""Every command works in a database whose tables are all published for logical replication. PostgreSQL then
rejects each UPDATE and DELETE on a table that has no replica identity, even one that changes no row."""
import hook
import releases

COMMANDS = releases.COMMANDS + """find cus_1|export|rejected|causes|doctor|variants|log|preview evt_s1|pause billing|resume billing
skip --state resting --note x --yes|retry evt_s1 --processed --yes|erase cus_1 --yes|purge --payload 1d --keys 40d --dead 40d --outbox 1d --reviews 1d
migrate""".replace("\n", "|").split("|")


@hook.slow
class Published(releases.Old):
    left = "v12"

    def setUp(self):
        super().setUp()
        self.db.sql("SET client_min_messages = error; CREATE PUBLICATION everything FOR ALL TABLES")

    def test_migrate_and_every_command(self):
        self.run_new("migrate")
        for line in COMMANDS:
            with self.subTest(line):
                run = self.call(*line.split())
                self.assertNotIn("55000 ", run.stderr)
                if line.split()[0] in ("erase", "purge", "find", "migrate"):
                    self.assertEqual(run.returncode, 0, run.stderr)
