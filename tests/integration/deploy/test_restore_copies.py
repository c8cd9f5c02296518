"""hookonce backup restore, and the events since the dump.
Guarantees 1 and 2: each acknowledged event comes back and is sent once, or else the reviews stay open."""
import collections
import json
import random
import re
import shlex

import first_hour
import guides
import hook
import senders
from restore_site import DUMPS, KEPT, SECTIONS, Site

STATE = "/var/lib/hookonce-backup"
LISTS = """[endpoint debits]
path = /hookonce/debits
provider = gocardless
secret = file:/etc/hookonce.billing.secret
forward = http://127.0.0.1:3001/debits
"""
# It writes one message with a key, and one without.
HANDLER = """
CREATE FUNCTION announce(event jsonb, receipt jsonb) RETURNS void LANGUAGE sql AS $$
  INSERT INTO outbox (aggregate_type, aggregate_id, event_type, payload, idempotency_key)
  SELECT 'customer', event ->> 'id', 'created', '{"new": true}', key FROM (VALUES (event ->> 'id'), (NULL)) AS m (key) $$;
INSERT INTO webhook_handlers (provider, event_type, handler) VALUES ('stripe', 'customer.created', 'announce(jsonb,jsonb)')"""


class Decisions(Site):
    sections = SECTIONS + LISTS

    def debits(self, *names: str) -> None:
        events = [{"id": name, "resource_type": "payments", "action": "failed", "links": {"customer": "CU_" + name + "_1"}} for name in names]
        body = json.dumps({"events": events}).encode()
        self.assertTrue(self.post("list", "/hookonce/debits", body, {"Webhook-Signature": senders.mac(hook.SECRET.encode(), body, "sha256").hex()}))

    def resume(self) -> None:
        self.host.run("hookonce backup resume")
        self.await_forwards()

    def skip(self, pattern: str) -> None:
        ids = self.sql("SELECT idempotency_key FROM outbox WHERE source_event_id ~ '%s'" % pattern).split()
        self.host.run("hookonce forward skip --yes " + shlex.join(ids))

    def test_skips_resends_and_pauses(self) -> None:
        """The database is dropped, so only the notes know of them."""
        self.host.run("hookonce forward pause billing")
        self.assertTrue(self.deliver("evt_early_skip") and self.deliver("evt_early_return"))
        self.skip("early_return")
        self.dump()
        self.assertTrue(self.deliver("evt_late_skip") and self.deliver("evt_late_return") and self.deliver("evt_waiting"))
        self.skip("_skip|late_return")
        self.host.run("hookonce retry --ignored --yes evt_early_return evt_late_return")
        self.host.run("hookonce retry --processed --yes evt_dumped")
        self.drop()
        self.assertIn("3 events since the dump came back, and none is missing", self.restore())
        self.assertIn("billing stays paused", self.host.run("hookonce backup resume"))
        self.host.run("hookonce forward resume billing")
        self.await_forwards()
        self.assertEqual(sorted(self.forwarded()), ["evt_after", "evt_dumped", "evt_dumped", "evt_early_return", "evt_late_return", "evt_waiting"])

    def test_a_later_pause_outlasts_a_dropped_database(self) -> None:
        self.host.run("hookonce forward pause shop; hookonce pause billing")
        self.drop()
        self.restore()
        self.assertIn("shop stays paused", self.host.run("hookonce backup resume"))
        self.assertEqual(self.sql("SELECT endpoint FROM hookonce_pauses"), "billing")

    def test_a_later_resume_too(self) -> None:
        self.host.run("hookonce forward pause shop; hookonce pause billing")
        self.assertTrue(self.deliver("evt_held") and self.order("order_held"))
        self.dump()
        self.host.run("hookonce forward resume shop; hookonce resume billing")
        self.await_forwards()
        self.drop()
        self.follow(self.restore())

    def test_an_event_gets_the_forwards_that_it_had(self) -> None:
        """Since it was delivered, its forward has got another name."""
        self.assertTrue(self.order("order_1"))
        self.await_forwards()
        self.conf.write_text(self.conf.read_text().replace("forward = http://127.0.0.1:3001/shop", "forward = renamed")
                             + "[forward renamed]\nurl = http://127.0.0.1:3001/shop\n")
        self.drop()
        self.follow(self.restore())

    def test_an_older_state_stays_superseded(self) -> None:
        """The newer one is erased, and so cannot supersede it again."""
        self.conf.write_text(self.conf.read_text().replace("forward = http://127.0.0.1:3001/debits", "forward = debits")
                             + "[forward debits]\nurl = http://127.0.0.1:3001/debits\norder = body:action\nlatest = on\n")
        self.host.run("service hookonce restart; hookonce forward pause debits")
        hook.wait_for(lambda: self.deliver("evt_ready"), 60, "the responder")
        self.debits("EV1")
        self.debits("EV2")
        self.host.run("hookonce forward resume debits")
        self.await_forwards()
        self.host.run("hookonce erase --yes CU_EV2_1")
        self.drop()
        self.restore()
        self.resume()
        self.assertEqual(self.forwarded("debits"), ["EV2"])

    def test_erasures(self) -> None:
        """One event is in the dump, one has a copy of its own, and one shares its copy with others."""
        self.debits("EV1", "EV2", "EV3")
        self.await_forwards()
        self.host.run("hookonce forward pause debits")
        self.debits("EV4", "EV5")
        erase = "hookonce erase --yes cus_evt_dumped"
        self.host.run(erase + "; hookonce erase --yes cus_evt_after; hookonce erase --yes CU_EV2_1; hookonce erase --yes --unprocessed CU_EV4_1")
        self.host.run("grep -r -e cus_evt_ -e CU_EV2 -e CU_EV4 /var/lib/hookonce", code=1)
        self.drop()
        report = self.restore()
        self.assertIn("3 events since the dump came back, and none is missing", report)
        self.assertRegex(report, r"Repeat every erase since \d{4}-\S+Z")
        self.assertTrue(self.deliver("evt_after"))
        self.host.run("hookonce forward resume debits")
        self.resume()
        self.assertEqual((self.forwarded(), sorted(self.forwarded("debits"))), (["evt_dumped", "evt_after"], ["EV1", "EV2", "EV3", "EV5"]))
        self.host.run(erase)
        self.dump()
        content = self.host.run("pg_restore -f - %s/latest.dump" % DUMPS)
        self.assertIn("CU_EV3_1", content)
        self.assertNotRegex(content, "|".join(word + "|" + word.encode().hex() for word in ("cus_evt_", "CU_EV2", "CU_EV4")))

    def test_a_handlers_messages(self) -> None:
        """The skipped event's handler does not run. Only the message without a key is sent twice, after a warning."""
        self.conf.write_text(self.conf.read_text() + "[sink crm]\ntype = http\nurl = http://127.0.0.1:3001/crm\nsecret = whsec_" + 32 * "A" + "\n")
        self.sql(HANDLER)
        self.dump()
        self.deliver_and_forward("evt_handled")
        hook.wait_for(lambda: self.drain() or len(self.forwarded("crm")) == 2, 60, "the messages")
        self.host.run("hookonce pause billing")
        self.assertTrue(self.deliver("evt_skipped"))
        self.host.run("hookonce skip evt_skipped --note refunded --yes; hookonce resume billing")
        self.drop()
        self.assertRegex(self.restore(), r"backup resume\n +Handlers have sent [12] message.* new id")
        self.drain()
        self.resume()
        hook.wait_for(lambda: self.drain() or self.sql("SELECT count(*) FROM outbox WHERE published_at IS NULL") == "0", 60, "the messages")
        self.assertEqual(sorted(name.rstrip("0123456789") for name in self.forwarded("crm")), ["evt_handled", "outbox:", "outbox:"])
        self.assertEqual(self.forwarded(), ["evt_dumped", "evt_after", "evt_handled"])

    def test_a_dump_and_disable_delete_the_copies(self) -> None:
        self.assertEqual(len(list(self.host.path(KEPT).glob("[0-9]*"))), 1)
        self.host.run("sleep 1")
        self.dump()
        self.assertEqual(list(self.host.path(KEPT).glob("[0-9]*")), [])
        self.host.run("hookonce backup disable")
        self.deliver_and_forward("evt_later")
        self.assertFalse(self.host.path(KEPT).exists())

    def test_the_copies_in_a_restore_by_hand(self) -> None:
        self.drop()
        self.host.run("cd /; sudo -u postgres createdb billing; sudo -u postgres pg_restore -1 -d billing <%s/latest.dump" % DUMPS)
        self.host.run(re.search(r"`(sudo sh -c .*kept/.*?)`", guides.read("restore"))[1])
        hook.wait_for(lambda: self.stored() >= {"evt_dumped", "evt_after"}, 60, "the copy")


class Gaps(Site):
    """Whatever has a copy comes back all the same."""

    def assert_gap(self, reason: str, arguments: str = "") -> str:
        report = self.restore(arguments)
        self.assertRegex(report, "came back. Others may be missing, because " + reason)
        self.assertIn("A route without marks may apply some events twice", report)
        self.assertEqual(self.sql("SELECT count(*) FROM webhook_reviews WHERE reason = 'restore_gap' AND resolved_at IS NULL"), "2")
        return report

    def deliver_elsewhere(self, name: str, host: str = "") -> None:
        """Through plain CGI with another spool, and perhaps on another host."""
        body = self.stripe_event(name)
        variables = {**hook.variables(body, path=first_hour.PATH, headers={"Stripe-Signature": hook.sign(body)}),
                     "HOOKONCE_CONF": "/etc/other.conf", "TMPDIR": "/var/lib/hookonce/other"}
        other_host = "hostname %s; mkdir -p %s; mount -t tmpfs tmpfs %s; " % (host, STATE, STATE) if host else ""
        run = "printf %%s %s | sudo -u hookonce env %s $(find /usr/local -name hookonce.fcgi -type f)" % (
            shlex.quote(body.decode()), shlex.join("%s=%s" % pair for pair in variables.items()))
        self.host.run("sed 's|^spool = .*|spool = off|; /^drain/d' /etc/hookonce.conf | install -m 640 -g hookonce /dev/stdin /etc/other.conf\n"
                      "install -d -m 700 -o hookonce /var/lib/hookonce/other")
        self.assertIn("Status: 200", self.host.run("unshare --uts --mount sh -ec " + shlex.quote(other_host + run)))

    def test_another_host_before_the_dump(self) -> None:
        self.host.run("hookonce backup disable")
        self.deliver_elsewhere("evt_elsewhere", "second")
        hook.wait_for(lambda: "second" in self.sql("SELECT process FROM webhook_answers"), 60, "its counts")
        self.host.run("sleep 1; hookonce backup enable")
        self.drop()
        self.assert_gap("the host second has received events too")

    def test_another_host_could_connect(self) -> None:
        self.sql("ALTER SYSTEM SET listen_addresses = '*'")
        self.host.run("service postgresql restart")
        self.drop()
        self.assert_gap("PostgreSQL's listen_addresses")
        self.assertIn("evt_after", self.stored())

    def test_another_configuration_on_this_host(self) -> None:
        self.deliver_elsewhere("evt_elsewhere")
        self.drop()
        self.assert_gap("a program that keeps no copies here was noticed")

    def test_the_hourly_run_finds_an_event_without_a_copy(self) -> None:
        self.host.run("hookonce forward pause billing; sleep 2")
        self.deliver_elsewhere("evt_elsewhere", "second")
        self.host.run("hookonce backup run --if-due")
        self.drop()
        self.assert_gap("a program that keeps no copies here was noticed")

    def test_the_hourly_run_cannot_finish(self) -> None:
        """The database goes on taking events meanwhile, so one of them may have no copy."""
        self.sql("""ALTER TABLE webhook_variants RENAME TO variants;
                    CREATE FUNCTION too_slow() RETURNS SETOF variants LANGUAGE plpgsql AS 'BEGIN RAISE query_canceled; END';
                    CREATE VIEW webhook_variants AS SELECT * FROM too_slow(); GRANT SELECT ON webhook_variants TO PUBLIC""")
        self.host.run("hookonce backup run --if-due")
        self.drop()
        self.assert_gap("the copies are complete only since")

    def test_another_host_after_the_dump(self) -> None:
        """The provider's list has that event, whose forward is not sent again."""
        self.deliver_elsewhere("evt_elsewhere", "second")
        self.await_forwards()
        sent = self.forwarded()
        self.drop()
        report = self.assert_gap("the event evt_elsewhere was forwarded, but has no copy")
        self.host.path("/var/api/v1/events").write_text(json.dumps({"has_more": False, "data": [self.events["evt_elsewhere"]]}))
        self.host.run(re.search(r"endpoint billing: .*: run (hookonce reconcile [^,]*)", report)[1] + "; hookonce backup resume")
        self.assertRegex(report, "endpoint shop: .*: check which the application lacks")
        self.await_forwards()
        self.assertEqual((self.forwarded(), "evt_elsewhere" in self.stored()), (sent, True))

    def test_only_the_former_database_has_an_event(self) -> None:
        self.host.run("hookonce forward pause billing")
        self.deliver_elsewhere("evt_elsewhere", "second")
        self.assertIn("Send the 1 event that only the former database has", self.assert_gap("the former database has events"))
        self.host.run("sed '/^database/s|/billing|/billing_old|' /etc/hookonce.conf | install -m 640 -g hookonce /dev/stdin /etc/old.conf; cd /etc\n"
                      + guides.blocks("restore", "Recover events from the former database")[0].replace("https://example.org", "http://127.0.0.1"))
        self.assertLessEqual({"evt_dumped", "evt_after", "evt_elsewhere"}, self.stored())

    def test_a_full_disk(self) -> None:
        self.host.run("cp -a {0} kept; mount -t tmpfs -o size=1m tmpfs {0}; cp -a kept/. {0}".format(KEPT))
        self.deliver_and_forward("evt_uncopied")
        self.drop()
        self.assert_gap("the copies are complete only since")
        self.assertEqual(self.stored() & set(self.acknowledged), {"evt_dumped", "evt_after"})

    def test_no_disk_for_a_spool(self) -> None:
        """The backup creates none in memory, which the health check would then report."""
        self.host.run("mount -t tmpfs -o uid=hookonce tmpfs /var/lib/hookonce")
        self.assertIn("a restore may lack the events after this dump", self.dump())
        self.assertFalse(self.host.path(KEPT).parent.exists())
        self.drop()
        self.assert_gap("this host has not kept copies")

    def test_an_earlier_dump(self) -> None:
        """That loses evt_after, whose note outlives the next dump. Its review stays, and the next restore opens no second one."""
        earlier = self.host.run("readlink %s/latest.dump; sleep 1" % DUMPS).strip()
        self.dump()
        self.deliver_and_forward("evt_copied")
        self.drop()
        self.assert_gap("the copies are complete only since", earlier)
        self.assertIn("evt_copied", self.stored())
        self.host.run("hookonce backup resume")
        self.dump()
        self.drop()
        self.assertIn("none is missing", self.restore())
        self.assertIn("restore_gap", self.host.run("hookonce causes"))

    def test_a_damaged_copy(self) -> None:
        self.host.run("truncate -s 100 %s/[0-9]*" % KEPT)
        self.drop()
        self.assert_gap(r"the copy \S+ is damaged")

    def test_a_mistyped_endpoint(self) -> None:
        """The next dump does not cost its event."""
        self.assertTrue(self.order("order_1"))
        text = self.conf.read_text()
        self.drop()
        self.conf.write_text(text.replace("[endpoint shop]", "[endpoint shpo]"))
        self.assertRegex(self.restore(), "(?s)the endpoint shop is not configured as it was.*Get 1 request out of the spool")
        self.dump()
        self.conf.write_text(text)
        hook.wait_for(lambda: self.host.run("cd /var/lib/hookonce/spool; mv bad/* new", code=None) and "order_1" in self.stored(), 60, "the spool")

    def test_a_restart(self) -> None:
        self.drop()
        self.host.run("sleep 1")
        report = self.host.run("unshare --time --fork --boottime=-$(cut -d . -f 1 /proc/uptime) hookonce backup restore --yes")
        self.assertIn("1 event since the dump came back. Others may be missing, because this host has restarted", report)

    def test_a_responder_from_before_an_upgrade(self) -> None:
        self.host.run("program=$(find /usr/local -name hookonce.fcgi -type f); cp -p $program new; mv new $program")
        self.assertIn("a responder from before an upgrade is running", self.dump())
        self.drop()
        self.assert_gap("a program that keeps no copies here was noticed")


class Kills(Site):
    sections = SECTIONS.replace("3001/shop", "3001/marked")

    def test_at_random_points_under_traffic(self) -> None:
        """Stripe's route has no marks, and Shopify's has. Only what was in flight at the loss may be repeated."""
        chance = random.Random(1)
        self.host.run("setsid hookonce dispatch >/dev/null 2>&1 &")
        with self.traffic():
            hook.wait_for(lambda: len(self.forwarded()) > 20, 60, "the forwards")
            self.drop()
            for _ in range(12):
                if "Remaining steps" in self.host.run("timeout -s KILL %.2f hookonce backup restore --yes" % chance.uniform(0.1, 3), code=None):
                    break
            self.restore()
            self.host.run("hookonce backup resume")
        hook.wait_for(lambda: set(self.acknowledged) <= self.stored(), 120, "the spool")
        self.await_forwards()
        effects = collections.Counter(self.forwarded() + self.forwarded("marked"))
        self.assertLessEqual(set(self.acknowledged), set(effects))
        repeated = [name for name, count in effects.items() if count > 1]
        self.assertEqual([name for name in repeated if not name.startswith("evt_") or effects[name] > 2], [])
        self.assertLessEqual(len(repeated), 2, repeated)  # one sender cannot have more in flight
        self.assertNotIn("restore_gap", self.host.run("hookonce causes"))
