"""A message that is over a day old goes to a further sink only if an operator asks."""
import json

from dispatch_case import Dispatch


def types(receiver):
    return "".join(json.loads(request.body)["type"] for request in receiver.requests)


class NewSinks(Dispatch):
    def write(self, event_type, age, count=1):
        self.db.sql("INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, created_at)"
                    " SELECT 'Order', '%s' || n, '%s', '{\"a\": 1}', now() - interval '%s' FROM generate_series(1, %d) AS n"
                    % (event_type, event_type, age, count))

    def age(self, interval):
        self.db.sql("UPDATE outbox SET created_at = created_at - interval '%s'" % interval)

    def states(self, sink):
        listed = self.hookonce("outbox", "--json", "--sink", sink, "--state", "ignored").stdout
        return [message["state"] for message in json.loads(listed)]

    def causes(self):
        return self.hookonce("causes", code=None).stdout

    def test_the_first_sink_of_a_site(self):
        """No dispatcher has ever run, so the messages are not routed yet."""
        mail = self.receiver()
        self.write("O", "25 hours")
        self.write("N", "23 hours")
        self.configure(mail=self.http(mail))
        for _ in range(2):
            self.drain()
        self.assertEqual((types(mail), self.states("mail")), ("N", ["ignored"]))
        self.assertIn("replay the older ones to it, or skip them", self.causes())
        self.hookonce("outbox", "replay", "--sink", "mail", "--state", "ignored", "--since", "7d", "--yes")
        self.drain()
        self.assertEqual(types(mail), "NO")
        self.assertNotIn("messages_unrouted", self.causes())

    def test_more_old_messages_than_a_batch(self):
        mail = self.receiver()
        self.write("O", "30 days", 2500)
        self.write("N", "1 hour")
        self.configure(mail=self.http(mail))
        self.drain()
        self.assertEqual((types(mail), self.db.count("outbox", "published_at = 'infinity'")), ("N", 2500))
        self.hookonce("outbox", "skip", "--state", "ignored", "--yes")
        self.assertNotIn("messages_unrouted", self.causes())

    def test_messages_that_no_sink_took(self):
        """They are too old for a new sink, and for a wider filter."""
        mail, crm = self.receiver(), self.receiver()
        self.configure(mail=self.http(mail, "event_type = X"))
        self.write("A", "1 hour")
        self.write("B", "1 hour")
        self.drain()
        self.age("2 days")
        self.write("A", "1 hour")
        self.write("B", "1 hour")
        self.drain()
        self.configure(mail=self.http(mail, "event_type = X, A"), crm=self.http(crm, "event_type = B"))
        self.drain()
        self.assertEqual((types(mail), types(crm)), ("A", "B"))
        self.assertEqual(self.db.count("outbox", "published_at = 'infinity' AND created_at < now() - interval '1 day'"), 2)

    def test_a_sink_keeps_its_messages_while_the_dispatcher_is_down(self):
        mail, crm = self.receiver(), self.receiver()
        self.configure(mail=self.http(mail))
        self.drain()
        self.write("O", "9 days")
        self.write("N", "1 hour")
        self.configure(mail=self.http(mail), crm=self.http(crm))
        self.drain()
        self.assertEqual((sorted(types(mail)), types(crm), self.states("crm")), (["N", "O"], "N", ["ignored"]))

    def test_a_worker_with_its_own_configuration_does_not_make_a_sink_new(self):
        mail = self.receiver()
        self.configure(mail=self.http(mail))
        self.write("A", "1 hour")
        self.drain()
        self.configure()
        self.write("O", "2 days")
        self.hookonce("worker", "--drain")
        self.configure(mail=self.http(mail))
        self.drain()
        self.assertEqual(types(mail), "AO")

    def test_a_message_that_waits_for_another_sink(self):
        mail, crm = self.receiver(), self.receiver()
        self.configure(mail=self.http(mail))
        self.hookonce("outbox", "pause", "mail")
        self.write("O", "1 hour")
        self.drain()
        self.age("2 days")
        self.write("N", "1 hour")
        self.configure(mail=self.http(mail), crm=self.http(crm))
        self.drain()
        self.assertEqual((types(crm), self.states("crm")), ("N", ["ignored"]))
        self.hookonce("outbox", "replay", "--sink", "crm", "--state", "ignored", "--since", "7d", "--yes")
        self.hookonce("outbox", "resume", "mail")
        self.drain()
        self.assertEqual((sorted(types(mail)), types(crm), self.published()), (["N", "O"], "NO", 2))

    def test_a_database_that_has_recorded_no_sinks(self):
        """As after an upgrade from before schema version 44."""
        mail = self.receiver()
        self.configure(mail=self.http(mail))
        self.write("A", "1 hour")
        self.drain()
        self.db.sql("DELETE FROM hookonce_sinks")
        self.write("O", "9 days")
        self.drain()
        self.assertEqual(types(mail), "AO")
