"""hookonce backup restore, and the events since the dump.
Guarantees 1 and 2: each event that has a copy comes back with its key and its fate, and in its order."""
import base64
import collections
import concurrent.futures
import contextlib
import json
import random
import re
import shlex
import threading
import time
from collections.abc import Iterator

import first_hour
import guides
import hook
import senders
from restore_site import DUMPS, KEPT, SECTIONS, STATES, Site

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
CRM = "[sink crm]\ntype = http\nurl = http://127.0.0.1:3001/crm\nsecret = whsec_" + 32 * "A" + "\n"
# As after a failover, the events that match a pattern are gone, with their messages.
LOSS = """DELETE FROM outbox WHERE source_event_id IN (SELECT event_id FROM webhook_inbox WHERE payload ->> 'id' ~ '{0}');
          DELETE FROM webhook_inbox WHERE payload ->> 'id' ~ '{0}'"""


class Decisions(Site):
    sections = SECTIONS + LISTS

    def debits(self, *names: str) -> None:
        events = [{"id": name, "resource_type": "payments", "action": "failed", "links": {"customer": "CU_" + name + "_1"}} for name in names]
        body = json.dumps({"events": events}).encode()
        self.assertTrue(self.post("list", "/hookonce/debits", body, {"Webhook-Signature": senders.mac(hook.SECRET.encode(), body, "sha256").hex()}))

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
        self.assertIn("3 events since the dump came back", self.restore())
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
        self.host.run("for id in cus_evt_dumped cus_evt_after CU_EV2_1; do hookonce erase --yes $id; done; hookonce erase --yes --unprocessed CU_EV4_1")
        self.host.run("grep -r -e cus_evt_ -e CU_EV2 -e CU_EV4 /var/lib/hookonce", code=1)
        self.drop()
        report = self.restore()
        self.assertIn("3 events since the dump came back", report)
        self.assertRegex(report, r"Repeat every erase since \d{4}-\S+Z")
        self.assertTrue(self.deliver("evt_after"))
        self.host.run("hookonce forward resume debits")
        self.resume()
        self.assertEqual((self.forwarded(), sorted(self.forwarded("debits"))), (["evt_dumped", "evt_after"], ["EV1", "EV2", "EV3", "EV5"]))
        self.dump()
        content = self.host.run("pg_restore -f - %s/latest.dump" % DUMPS)
        self.assertIn("CU_EV3_1", content)
        self.assertNotRegex(content, "|".join(word + "|" + word.encode().hex() for word in ("cus_evt_", "CU_EV2", "CU_EV4")))

    def test_a_handlers_messages(self) -> None:
        """The other handler runs only after backup resume, and the skipped event's never. Only the message without a key is sent twice."""
        self.conf.write_text(self.conf.read_text() + CRM)
        self.sql(HANDLER)
        self.dump()
        self.deliver_and_forward("evt_handled")
        hook.wait_for(lambda: self.drain() or len(self.forwarded("crm")) == 2, 60, "the messages")
        self.host.run("hookonce pause billing")
        self.assertTrue(self.deliver("evt_skipped"))
        self.host.run("hookonce skip evt_skipped --note refunded --yes")
        self.drop()
        self.assertRegex(self.restore(), r"backup resume\n +Handlers have sent 2 messages.* new id")
        self.resume()
        self.host.run("hookonce resume billing")
        self.await_messages()
        self.assertEqual(sorted(name.rstrip("0123456789") for name in self.forwarded("crm")), ["evt_handled", "outbox:", "outbox:"])
        self.assertEqual(self.forwarded(), ["evt_dumped", "evt_after", "evt_handled"])

    def test_a_replayed_message_and_a_retried_one(self) -> None:
        """Each has two sinks. A second restore follows a dump that is newer than their notes."""
        self.conf.write_text(self.conf.read_text() + CRM + "max_attempts = 1\n" + CRM.replace("crm", "mail"))
        self.write_message("replayed")
        self.dump()
        self.host.run("touch /var/api/broken")
        self.write_message("bad")
        self.dump()
        self.host.run("rm /var/api/broken; hookonce outbox replay --yes replayed; hookonce outbox retry --yes bad")
        self.await_messages()
        for _ in range(2):
            self.assertEqual([sorted(self.forwarded(sink)) for sink in ("crm", "mail")], 2 * [["bad", "replayed", "replayed"]])
            self.drop()
            self.restore()
            self.resume()
            self.await_messages()
            self.dump()
        self.assertEqual([sorted(self.forwarded(sink)) for sink in ("crm", "mail")], 2 * [["bad", "replayed", "replayed"]])

    def test_root_with_a_password(self) -> None:
        """sudo hookonce can log in as root, which could keep no notes."""
        self.sql("ALTER ROLE hookonce PASSWORD 'secret'")
        self.conf.write_text(re.sub("(?m)^database = .*", "database = postgresql://hookonce:secret@127.0.0.1/billing", self.conf.read_text()))
        self.host.run("hookonce forward pause billing")
        self.assertTrue(self.deliver("evt_skipped"))
        self.host.run("hookonce forward skip --yes --forward billing --note refunded; hookonce erase --yes cus_evt_after")
        self.host.run("hookonce forward resume billing; hookonce purge")
        self.host.run("grep -rq cus_evt_after " + KEPT, code=1)
        self.drop()
        self.restore()
        self.resume()
        self.assertEqual(self.forwarded(), ["evt_dumped", "evt_after"])

    def test_a_dump_and_disable_delete_the_copies(self) -> None:
        self.assertEqual(len(list(self.host.path(KEPT).glob("[0-9]*"))), 1)
        self.host.run("sleep 1")
        self.dump()
        self.assertEqual(list(self.host.path(KEPT).glob("[0-9]*")), [])
        self.host.run("hookonce backup disable")
        self.deliver_and_forward("evt_later")
        self.assertFalse(self.host.path(KEPT).exists())

    def test_an_erased_event_stays_a_duplicate_for_another_subscription(self) -> None:
        def copy(subscription: str) -> None:
            body = json.dumps({"id": "order_1", "customer": {"id": "cus_anna_1"}}).encode()
            signature = base64.b64encode(senders.mac(hook.SECRET.encode(), body, "sha256")).decode()
            headers = {"X-Shopify-Webhook-Id": subscription, "X-Shopify-Event-Id": "1", "X-Shopify-Topic": "orders/paid", "X-Shopify-Hmac-Sha256": signature}
            hook.wait_for(lambda: self.post("order_1", "/hookonce/shop", body, headers), 60, "the delivery")
            self.await_forwards()
        copy("first")
        self.host.run("hookonce erase --yes cus_anna_1")
        self.drop()
        self.restore()
        self.resume()
        copy("second")
        self.assertEqual(self.forwarded("shop"), ["order_1"])


class Results(Site):
    sections = SECTIONS.replace("3001/shop", "3001/marked") + "max_attempts = 1\n"

    def fates(self) -> list[str]:
        return self.sql("""SELECT o.source_event_id, o.delivered_to, o.confirmed_at IS NOT NULL, q.state, q.attempts, q.last_status, q.unconfirmed_at IS NOT NULL
                             FROM outbox AS o LEFT JOIN hookonce_queue AS q ON q.message_id = o.id ORDER BY 1;
                           SELECT reason, event_id FROM webhook_reviews WHERE resolved_at IS NULL AND reason !~ 'restore|pause' ORDER BY 1, 2;
                           SELECT confirmed, library FROM hookonce_sinks WHERE name = 'shop'""").splitlines()

    def send(self, *names: str) -> None:
        for name in names:
            self.assertTrue(self.order(name))
            hook.wait_for(lambda: self.drain() or self.sql("SELECT count(*) FROM hookonce_queue WHERE state <> 'dead'") == "0", 60, name)

    def test_dead_letters_reviews_and_the_route(self) -> None:
        """The route first confirms after the dump. One dead letter is in the dump, and was delivered since."""
        self.host.run("touch /var/api/broken")
        self.send("bad_dumped")
        self.dump()
        self.send("bad_retried", "bad_skipped", "bad_dead")
        self.host.run("rm /var/api/broken; hookonce retry --yes bad_dumped bad_retried; hookonce skip --yes bad_skipped --note refunded")
        self.send("good", "plain", "flag_failed-after-commit", "flag_no-rollback")
        hook.wait_for(lambda: self.drain() or self.open_reviews("no_rollback"), 60, "the review")
        fates, effects = self.fates(), self.forwarded("marked")
        self.assertRegex(" ".join(fates), r"bad_dead\|\|f\|dead\|1\|500.*plain\|\|f\|dead.*applied_with_error.*message_may_be_there.*no_rollback")
        self.drop()
        self.restore()
        self.host.run("hookonce backup resume")
        self.drain()
        self.assertEqual((self.fates(), self.forwarded("marked")), (fates, effects))
        self.assertEqual(self.sql("SELECT count(*) FROM hookonce_notes"), "0")
        self.send("plain_later")
        self.assertEqual(len(self.open_reviews("message_may_be_there")), 2)

    def test_a_retry_that_is_still_unsent(self) -> None:
        self.host.run("touch /var/api/broken")
        self.send("bad_dumped")
        self.dump()
        self.send("bad_later")
        self.host.run("rm /var/api/broken; hookonce forward pause shop; hookonce retry --yes bad_dumped bad_later")
        self.drop()
        self.restore()
        self.host.run("hookonce forward resume shop")
        self.resume()
        self.assertEqual((self.forwarded("marked"), self.open_reviews("message_undelivered")), (["bad_dumped", "bad_later"], []))

    def test_a_review_that_a_failed_attempt_has_opened(self) -> None:
        """Its event is retried after the restore."""
        self.host.run("touch /var/api/broken")
        self.assertTrue(self.deliver("evt_bad_flag_no-rollback"))
        hook.wait_for(lambda: self.drain() or self.open_reviews("no_rollback"), 60, "the review")
        self.drop()
        self.restore()
        self.assertEqual(len(self.open_reviews("no_rollback")), 1)
        self.host.run("rm /var/api/broken")
        self.resume()
        self.assertIn("evt_bad_flag_no-rollback", self.forwarded())

    def test_a_last_attempt_without_a_result(self) -> None:
        """Its dispatcher was killed, so the route may have the event."""
        self.host.run("hookonce forward pause shop")
        self.assertTrue(self.order("order_1"))
        self.sql("UPDATE hookonce_queue SET state = 'sending', attempts = 1, lease_token = 1, first_sent_at = now(), available_at = now()")
        self.host.run("hookonce forward resume shop")
        hook.wait_for(lambda: self.drain() or self.open_reviews("message_undelivered"), 120, "the dead letter")
        self.drop()
        self.restore()
        self.host.run("hookonce backup resume")
        self.drain()
        self.assertEqual((self.forwarded("marked"), len(self.open_reviews("message_undelivered"))), ([], 1))


class Keys(Site):
    sections = SECTIONS + STATES

    def keys(self) -> str:
        return self.sql("SELECT idempotency_key FROM outbox WHERE sink = 'stock' ORDER BY 1")

    def test_duplicates_stay_duplicates(self) -> None:
        """The copy of each original is written last, as if its responder had been slower than that of its duplicate."""
        for quantity in 5, 5, 0, 0, 5, 5:
            self.assertTrue(self.state("a", quantity))
        self.await_forwards()
        originals = sorted(self.host.path(KEPT).glob("[0-9]*.*.*"))
        self.assertEqual(len(originals), 4)
        for copy in originals:
            copy.rename(copy.with_name("%d.%s" % (time.time_ns() // 1000, copy.name.split(".", 1)[1])))
        keys = self.keys()
        self.drop()
        self.assertIn("4 events since the dump came back", self.restore())
        self.resume()
        self.assertEqual((self.keys(), self.forwarded("stock")), (keys, ["a:5", "a:0", "a:5"]))

    def test_a_key_that_another_event_has_taken(self) -> None:
        """The loss shows only in the times. A whole restore afterwards has both events' copies."""
        self.assertTrue(self.state("a", 5) and self.state("a", 5) and self.state("a", 0))
        self.await_forwards()
        self.sql(LOSS.format("^a:5"))
        self.assertTrue(self.state("a", 5) and self.state("a", 5))
        self.await_forwards()
        self.assertIn("has lost 1 of the events since", self.host.run("sleep 1; hookonce backup run", code=1))
        for options in "--only-copies", "--only-copies", "":
            self.restore(options)
            self.resume()
            self.assertEqual((len(self.keys().split()), self.forwarded("stock")), (3, ["a:5", "a:0", "a:5"]))
        self.dump()


class OnlyCopies(Site):
    def payment(self, name: str, customer: str) -> None:
        body = hook.event(name, "customer.subscription.updated", {"id": "sub_" + name, "customer": customer})
        self.assertTrue(self.post(name, first_hour.PATH, body, {"Stripe-Signature": hook.sign(body)}))

    def test_after_a_failover(self) -> None:
        """The operator follows the alert. One later event has been delivered, and another is pending."""
        self.host.run("hookonce forward pause billing")
        for name in "anna", "bert", "carl":
            self.payment("evt_%s_lost" % name, "cus_" + name)
        self.sql(LOSS.format("_lost|evt_after"))
        self.payment("evt_anna_next", "cus_anna")
        self.host.run("hookonce forward resume billing")
        self.await_forwards()
        self.host.run("hookonce forward pause billing")
        self.payment("evt_bert_next", "cus_bert")
        self.assertIn("has lost 4 of the events since the last confirmed dump", self.host.run("sleep 1; hookonce backup run", code=1))
        advice, = re.findall(r"Run (sudo hookonce backup restore.*?), or accept", " ".join(self.host.run("hookonce causes", code=None).split()))
        self.assertIn("nothing was changed", self.host.run(advice + " </dev/null", code=1))
        report = self.host.run(advice + " --yes")
        self.assertIn("4 events since the dump came back", report)
        self.assertEqual(re.findall(r"(?m)^ +(webhook:.*)", report), ["webhook:evt_anna_lost:stripe:billing:to:billing"])
        self.assertEqual(self.sql("SELECT name FROM hookonce_sinks WHERE paused_by_restore"), "shop")
        self.host.run("hookonce forward resume billing")
        self.resume()
        self.assertEqual([name for name in self.forwarded() if "bert" in name], ["evt_bert_lost", "evt_bert_next"])
        self.assertEqual(sorted(self.forwarded()), sorted(self.acknowledged))
        self.dump()
        self.assertNotIn("backup_failing", self.host.run("hookonce causes"))

    def test_an_accepted_loss(self) -> None:
        """The copy outlasts every dump until then."""
        self.sql(LOSS.format("evt_after"))
        for _ in range(2):
            self.assertIn("has lost 1 of", self.host.run("sleep 1; hookonce backup run", code=1))
        self.assertIn("the copies of events that the database lacks", self.host.run("hookonce backup disable", code=1))
        self.host.run("grep -rq cus_evt_after %s; sleep 1" % KEPT)
        self.host.run(guides.blocks("backup", "If the database has lost events")[0])
        self.host.run("grep -rq cus_evt_after " + KEPT, code=1)
        self.assertNotIn("backup_failing", self.host.run("hookonce causes"))

    def test_a_new_message_with_the_id_of_a_lost_one(self) -> None:
        """As after a snapshot, the counter has gone back. One message is written before the command, and one after it."""
        self.conf.write_text(self.conf.read_text() + CRM)
        last = int(self.sql("SELECT max(id) FROM outbox"))
        self.write_message(None)
        self.write_message(None)
        self.sql("DELETE FROM outbox WHERE id > {0}; SELECT setval(pg_get_serial_sequence('outbox', 'id'), {0})".format(last))
        self.host.run("hookonce outbox pause crm")
        self.write_message(None, is_sent=False)
        self.restore("--only-copies")
        self.host.run("hookonce outbox resume crm")
        self.write_message(None)
        ids = [int(name.removeprefix("outbox:")) - last for name in self.forwarded("crm")]
        self.assertEqual((ids[:3], ids[3] > 10 ** 15), ([1, 2, 1], True))

    def restore_by_hand(self) -> str:
        self.drop()
        self.host.run("cd /; sudo -u postgres createdb billing; sudo -u postgres pg_restore -1 -d billing <%s/latest.dump\n"
                      "sudo -u postgres hookonce migrate --restored --pause --database postgresql:///billing" % DUMPS)
        report = self.host.run(re.search(r"right after the switch, with `(.*?)`", guides.read("restore"))[1] + " --yes")
        self.host.run("hookonce forward resume billing")
        self.resume()
        return report

    def test_after_a_restore_by_hand(self) -> None:
        self.host.run("hookonce forward pause billing")
        self.assertTrue(self.deliver("evt_pending"))
        self.assertIn("2 events since the dump came back", self.restore_by_hand())
        self.assertEqual(self.forwarded(), ["evt_dumped", "evt_after", "evt_pending"])

    def test_the_application_has_gone_back_too(self) -> None:
        """Only the forward is sent again. The skip, the erasure and the delivery to the sink still count."""
        self.conf.write_text(self.conf.read_text() + CRM)
        self.sql("CREATE TABLE orders ();" + HANDLER.replace(", (NULL)", ""))
        self.dump()
        self.deliver_and_forward("evt_again")
        hook.wait_for(lambda: self.drain() or self.forwarded("crm"), 60, "the message")
        self.host.run("hookonce erase --yes cus_evt_dumped; hookonce forward pause shop")
        self.assertTrue(self.order("order_skipped"))
        self.host.run("hookonce forward skip --yes --forward shop --note refunded; hookonce forward resume shop")
        self.assertIn("an application's tables, such as public.orders", self.restore_by_hand())
        self.await_messages()
        self.assertEqual((self.forwarded()[2:], self.forwarded("crm"), self.forwarded("shop")), (["evt_again", "evt_again"], ["evt_again"], []))
        self.assertEqual(self.sql("SELECT event_id FROM webhook_inbox WHERE erased_at IS NOT NULL"), "evt_dumped")


class Gaps(Site):
    """Whatever has a copy comes back, and the reviews stay open in any case."""

    def deliver_elsewhere(self, name: str, changes: str = "", has_backup: bool = True) -> None:
        """Through plain CGI with another configuration, and perhaps as on another host."""
        body = self.stripe_event(name)
        variables = {**hook.variables(body, path=first_hour.PATH, headers={"Stripe-Signature": hook.sign(body)}),
                     "HOOKONCE_CONF": "/etc/other.conf", "TMPDIR": "/var/lib/hookonce/other"}
        other_host = "" if has_backup else "mount -t tmpfs tmpfs /var/lib/hookonce-backup; "
        run = "printf %%s %s | sudo -u hookonce env %s $(find /usr/local -name hookonce.fcgi -type f)" % (
            shlex.quote(body.decode()), shlex.join("%s=%s" % pair for pair in variables.items()))
        self.host.run("sed 's|^spool = .*|spool = off|; /^drain/d; %s' /etc/hookonce.conf | install -m 640 -g hookonce /dev/stdin /etc/other.conf\n"
                      "install -d -m 700 -o hookonce /var/lib/hookonce/other" % changes)
        self.assertIn("Status: 200", self.host.run("unshare --mount sh -ec " + shlex.quote(other_host + run)))

    def test_other_configurations_on_this_host(self) -> None:
        """Another database's event has no copy, and so is no loss."""
        self.sql("CREATE DATABASE other TEMPLATE template0", "postgres")
        self.host.run("cd /; sudo -u postgres pg_restore -d other <%s/latest.dump" % DUMPS)
        self.deliver_elsewhere("evt_other_site", "/^database/s|/billing|/other|")
        self.sql("DROP DATABASE other", "postgres")
        self.deliver_elsewhere("evt_same_site")
        self.acknowledged.append("evt_same_site")
        self.await_forwards()
        self.drop()
        self.follow(self.restore())
        self.assertNotIn("evt_other_site", self.stored())

    def test_another_host(self) -> None:
        """The provider's list has that event, whose forward is not sent again."""
        self.deliver_elsewhere("evt_elsewhere", has_backup=False)
        self.await_forwards()
        sent = self.forwarded()
        self.drop()
        report = self.restore()
        self.assertRegex(report, r"1 event since the dump came back, of which the last arrived at \d{4}-\S+Z\.\n")
        self.host.path("/var/api/v1/events").write_text(json.dumps({"has_more": False, "data": [self.events["evt_elsewhere"]]}))
        self.host.run("hookonce backup resume; " + re.search(r"endpoint billing: .*: run (hookonce reconcile [^,]*)", report)[1])
        self.assertRegex(report, "endpoint shop: .*: check which the application lacks")
        self.await_forwards()
        self.assertEqual((self.forwarded(), "evt_elsewhere" in self.stored(), len(self.open_reviews("restore_gap"))), (sent, True, 1))

    def test_only_the_former_database_has_an_event(self) -> None:
        self.host.run("hookonce forward pause billing")
        self.deliver_elsewhere("evt_elsewhere", has_backup=False)
        self.assertIn("Send the 1 event that only the former database has", self.restore())
        self.host.run("sed '/^database/s|/billing|/billing_old|' /etc/hookonce.conf | install -m 640 -g hookonce /dev/stdin /etc/old.conf; cd /etc\n"
                      + guides.blocks("restore", "Recover events from the former database")[0].replace("https://example.org", "http://127.0.0.1"))
        self.assertLessEqual({"evt_dumped", "evt_after", "evt_elsewhere"}, self.stored())

    def test_a_full_disk(self) -> None:
        """The hourly run reports that for as long as it lasts."""
        self.host.run("cp -a {0} kept; mount -t tmpfs -o size=1m tmpfs {0}; cp -a kept/. {0}".format(KEPT))
        self.deliver_and_forward("evt_uncopied")
        self.assertRegex(self.host.run("hookonce backup run --if-due; hookonce causes", code=None), "(?s)would lack the events.*backup_failing.*make room")
        self.host.run("umount " + KEPT)
        self.assertNotIn("backup_failing", self.host.run("hookonce backup run --if-due; hookonce causes"))
        self.drop()
        self.restore()
        self.assertEqual((self.stored() & set(self.acknowledged), len(self.open_reviews("restore_gap"))), ({"evt_dumped", "evt_after"}, 2))

    def test_the_room_for_the_next_dump(self) -> None:
        """The dumps and the copies share a disk with PostgreSQL, which may need 16 times a dump's size."""
        self.host.run("mount -t tmpfs -o size=2g,mode=755 tmpfs /var/backups; install -d -m 700 -o hookonce /var/backups/kept\n"
                      "mount --bind /var/backups/kept " + KEPT)
        self.dump()
        size, room = (int(word) for word in self.host.run("stat -Lc %%s %s/latest.dump; cat %s/dump-room" % (DUMPS, KEPT)).split())
        self.assertAlmostEqual(room, 1.25 * size + 0.05 * 2 ** 31, delta=100)

    def test_no_disk_for_a_spool(self) -> None:
        """The backup creates none in memory, which the health check would then report."""
        self.host.run("mount -t tmpfs -o uid=hookonce tmpfs /var/lib/hookonce")
        self.assertIn("a restore may lack the events after this dump", self.dump())
        self.assertFalse(self.host.path(KEPT).parent.exists())
        self.drop()
        self.assertIn("0 events since the dump came back.", self.restore())

    def test_an_earlier_dump(self) -> None:
        """That loses evt_after, whose note outlives the next dump. The next restore opens no second review."""
        earlier = self.host.run("readlink %s/latest.dump; sleep 1" % DUMPS).strip()
        self.dump()
        self.deliver_and_forward("evt_copied")
        self.drop()
        self.restore(earlier)
        self.assertIn("evt_copied", self.stored())
        self.host.run("hookonce backup resume")
        self.dump()
        self.drop()
        self.restore()
        self.assertEqual(len(self.open_reviews("restore_gap")), 2)

    def test_a_damaged_copy(self) -> None:
        self.host.run("truncate -s 100 %s/[0-9]*; sleep 1" % KEPT)
        self.drop()
        self.assertIn("The copies of 1 request are damaged", self.restore())

    def test_a_copy_that_cannot_be_read(self) -> None:
        self.host.run("chown root %s/[0-9]*; sleep 1" % KEPT)
        self.assertIn("the copies of the events stay", self.host.run("hookonce backup run", code=1))
        self.host.run("grep -rq cus_evt_after " + KEPT)

    def test_a_mistyped_endpoint(self) -> None:
        """The next dump does not cost its event."""
        self.assertTrue(self.order("order_1"))
        text = self.conf.read_text()
        self.drop()
        self.conf.write_text(text.replace("[endpoint shop]", "[endpoint shpo]"))
        step = re.search(r"1 event could not be stored \(endpoint shop: it is not configured as it was\)\. Correct that, and run (.*)\.", self.restore())
        self.assertIn("has lost 1 of", self.host.run("hookonce backup run", code=1))
        self.conf.write_text(text)
        self.host.run(step[1] + " --yes")
        self.assertIn("order_1", self.stored())
        self.dump()


class Kills(Site):
    sections = SECTIONS.replace("3001/shop", "3001/marked") + STATES

    @contextlib.contextmanager
    def states(self) -> Iterator[list[str]]:
        """One item's quantity goes round three values. The sender repeats each state until it is acknowledged."""
        def send() -> None:
            for number in range(4000):
                if stop.wait(0.05):
                    break
                hook.wait_for(lambda: self.state("a", number % 3), 120, "a state")
                sent.append("a:%d" % (number % 3))
        stop, sent = threading.Event(), []
        with concurrent.futures.ThreadPoolExecutor() as pool:
            sender = pool.submit(send)
            try:
                hook.wait_for(lambda: len(sent) > 6, 60, "the states")
                yield sent
                count = len(sent)
                hook.wait_for(lambda: len(sent) > count + 3, 120, "more states")
            finally:
                stop.set()
            sender.result()

    def kill_until_done(self, options: str = "") -> None:
        """Each run gets longer, so that the kills reach the last steps on a slow machine too."""
        chance, limit = random.Random(), 0.0
        for _ in range(40):
            limit = 1.2 * limit + chance.uniform(0.02, 0.3)
            if "Remaining steps" in self.host.run("timeout -s KILL %.2f hookonce backup restore --yes %s" % (limit, options), code=None):
                break
        self.restore(options)

    def settle(self) -> None:
        hook.wait_for(lambda: self.drain() or not list(self.host.path(KEPT).parent.glob("new/*")), 120, "the spool")
        self.await_forwards()

    def assert_in_order(self, sent: list[str]) -> None:
        """Only the forward that was in flight may be repeated."""
        states = self.forwarded("stock")
        self.assertEqual([state for n, state in enumerate(states) if states[n - 1:n] != [state]], sent)
        self.assertLessEqual(len(states), len(sent) + 1)

    def test_at_random_points_under_traffic(self) -> None:
        """Stripe's route has no marks, and Shopify's has. Only what was in flight at the loss may be repeated."""
        self.host.run("setsid hookonce dispatch >/dev/null 2>&1 &")
        with self.traffic(), self.states() as sent:
            hook.wait_for(lambda: len(self.forwarded()) > 20, 60, "the forwards")
            self.drop()
            self.kill_until_done()
            self.host.run("hookonce backup resume")
        self.settle()
        self.assert_in_order(sent)
        effects = collections.Counter(self.forwarded() + self.forwarded("marked"))
        self.assertLessEqual(set(self.acknowledged) - set(sent), set(effects))
        repeated = [name for name, count in effects.items() if count > 1]
        self.assertEqual([name for name in repeated if not name.startswith("evt_") or effects[name] > 2], [])
        self.assertLessEqual(len(repeated), 2, repeated)  # one sender cannot have more in flight

    def test_while_the_former_database_receives(self) -> None:
        with self.states() as sent:
            self.kill_until_done()
            self.host.run("hookonce backup resume")
        self.settle()
        self.assert_in_order(sent)
        self.assertEqual(self.databases(), ["billing", "billing_old"])

    def test_where_only_one_name_is_admitted(self) -> None:
        self.admit_only_to_billing()
        self.test_while_the_former_database_receives()

    def test_only_copies(self) -> None:
        """The new states take the lost ones' keys. The forward is resumed after each kill, and repeats nothing."""
        with self.states() as delivered:
            hook.wait_for(lambda: len(delivered) > 40, 120, "the states")
        self.await_forwards()
        self.host.run("hookonce forward pause stock")
        self.assertTrue(self.state("a", 7) and self.state("a", 8) and self.state("a", 7))
        self.sql(LOSS.format("^a:"))
        self.host.run("hookonce forward resume stock")
        chance, limit = random.Random(), 0.0
        with self.states() as later:
            while "Remaining steps" not in self.host.run("timeout -s KILL %.2f hookonce backup restore --yes --only-copies"
                                                         % (limit := 1.1 * limit + chance.uniform(0.01, 0.1)), code=None):
                self.host.run("hookonce backup resume")
            self.host.run("hookonce backup resume")
        self.settle()
        self.assertEqual(collections.Counter(self.forwarded("stock")), collections.Counter(delivered + ["a:7", "a:8", "a:7"] + later))
        self.dump()
