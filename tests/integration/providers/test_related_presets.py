"""Each preset's paths in related keep the events of one customer or object together, and those of two customers apart."""
import functools
import hmac
import itertools
import json
import pathlib
import unittest
import urllib.parse

import guides
import hook
import presets
from related_events import GROUPS, WITHOUT_IDS

FIXTURES = pathlib.Path(hook.TESTS, "data", "fixtures")
FORMS = "twilio", "mailchimp"


@functools.cache
def paths():
    return {row["provider"]: row["related"].split() for row in guides.providers() if row["related"]}


def value_at(node, place):
    for step in place.removeprefix("body:").split("."):
        if isinstance(node, list):
            node = {str(index): node[index] for index in range(-len(node), len(node))}
        node = node.get(step) if isinstance(node, dict) else None
    return None if node in (None, "") or isinstance(node, (dict, list)) else str(node)


def ids(provider, event, without=None):
    return {value_at(event, place) for place in paths()[provider] if place != without} - {None}


def are_related(provider, group, without=None):
    return all(ids(provider, group[0], without) & ids(provider, other, without) for other in group[1:])


def sample(name, kind):
    text = presets.run("trigger", "--print", name, kind)[1]
    return dict(urllib.parse.parse_qsl(text.strip())) if name in FORMS else json.loads(text)


def section(name):
    if name == "stripe":
        return hook.ENDPOINT + "\n"
    return presets.section(name, more="url = %stwilio\n" % presets.URL if name == "twilio" else "verify_token = a-word\n" * (name in ("meta", "whatsapp")))


def request(name, event, tag):
    """Returns the CGI variables and the body of a signed delivery. The tag makes the event a new one."""
    secret, event = presets.secret_of(name), {**event, "webhookEventId": tag}
    if name in FORMS:
        body, parts = urllib.parse.urlencode(event).encode(), {"=type": "application/x-www-form-urlencoded"}
    else:
        body, parts = json.dumps({"events": [event]} if name == "line" else event).encode(), {}
    if name == "twilio":
        signed = presets.URL + name + "".join(field + event[field] for field in sorted(event))
        parts["X-Twilio-Signature"] = presets.b64(hmac.digest(secret.encode(), signed.encode(), "sha1"))
    else:
        parts |= presets.ROWS[name][0](secret, name, body, tag)
    return presets.request(name, body, parts)


class Paths(unittest.TestCase):
    def test_one_customers_events_share_an_id(self):
        self.assertEqual(set(GROUPS), set(paths()))
        self.assertEqual([(name, group) for name in GROUPS for group in GROUPS[name] if not are_related(name, group)], [])

    def test_every_path_is_needed(self):
        """Each path costs time for every event."""
        self.assertEqual([(name, place) for name in GROUPS for place in paths()[name]
                          if all(are_related(name, group, place) for group in GROUPS[name])], [])

    def test_two_customers_share_none(self):
        for name, groups in GROUPS.items():
            found = {value for group in groups for event in group for value in ids(name, event)}
            self.assertEqual([value for value in found if not value.startswith("@")], [], name)

    def test_events_without_ids(self):
        self.assertEqual([(name, event) for name in WITHOUT_IDS for event in WITHOUT_IDS[name] if ids(name, event)], [])

    def test_stripes_scenario_in_each_api_version(self):
        for version in "2020-08-27", "2023-10-16", "2025-03-31.basil":
            found = [ids("stripe", json.loads(path.read_text())) for path in sorted((FIXTURES / version).iterdir())]
            self.assertEqual(len(found), 16)
            self.assertTrue(set.intersection(*found[:9]), "one invoice, its subscription and its refunds")

    @hook.slow
    def test_shipped_samples(self):
        """check-route tells two customers apart by their samples' ids."""
        without_ids = {(name, kind) for name in paths() for kind in presets.run("trigger", name)[1].splitlines() if not ids(name, sample(name, kind))}
        self.assertEqual(without_ids, {("courier", "notification:submitted")})


class StoredKeys(hook.Case):
    """The events go through their provider's preset, in that provider's format."""

    def keys(self, name, event):
        """Delivers an event, and returns the keys of its forward."""
        tag = str(next(self.tags))
        if name == "stripe":
            self.deliver(json.dumps({"id": "evt_" + tag, "type": "thing.updated", **event}).encode(), "accepted")
        else:
            self.assertEqual(self.via.request(*request(name, event, tag)).status, 200)
        self.assertEqual(self.db.one("SELECT count(*) FROM hookonce_queue"), tag, (name, event))
        return {key for key, in self.db.sql("SELECT unnest(related) FROM hookonce_queue WHERE message_id = (SELECT max(id) FROM outbox)")}

    def check(self, *names):
        self.tags = itertools.count(1)
        self.write_conf(*(section(name) + "forward = http://127.0.0.1:9/%s\n" % name for name in names))
        self.via = self.responder()
        for name in names:
            customers = []
            for customer in "first", "second":
                groups = [[self.keys(name, event) for event in group] for group in json.loads(json.dumps(GROUPS[name]).replace("@", customer))]
                self.assertTrue(all(group[0] & other for group in groups for other in group[1:]), name)
                customers.append(set().union(*itertools.chain(*groups)))
            self.assertEqual(customers[0] & customers[1], set(), name)

    def test_batches_forms_and_lists(self):
        self.check("meta", "whatsapp", "twilio", "mailchimp", "line")

    @hook.long
    def test_stripe(self):
        self.check("stripe")


class Command(unittest.TestCase):
    def test_providers_says_which_events_are_related(self):
        self.assertRegex(presets.run("providers", "github")[1], r"\nRelated: +Events about one repository\.\n.*\n +body:repository\.id\n")

    def test_a_provider_that_waits_for_each_response_has_no_paths(self):
        ordered = "Events about the same object"
        for name, said in ("adyen", ordered), ("polar", "All events"), ("telegram", ordered), ("woocommerce", "All events"):
            self.assertRegex(presets.run("providers", name)[1], r"\nRelated: +" + said)
