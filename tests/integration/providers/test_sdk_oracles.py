"""The providers' own npm packages check the presets, the forwards and the events of hookonce trigger.

sdk/NAME.js, or sdk/NAME.VARIANT.js, belongs to the sender NAME of every_sender.py, and sdks.py pins its packages. It exports:

    verify(request)  a true value if the SDK accepts the request; otherwise a false one, or it throws
    sign(request)    optional: the members of the request that the SDK's signature changes; headers are merged
    lists            optional: true if the SDK accepts a header with several signatures
    types            optional: real event types to trigger, if the SDK's parser depends on the type

A request is {secret, url, query, headers, body, began, server, keys}. Header names are in lower case, as in Node."""
import copy
import hashlib
import json
import pathlib
import re
import time
import unittest
import urllib.parse
from unittest import mock

import every_sender
import guides
import hook
import presets
import sdks
import sns
import tokens
from forward_case import Forward
from scheme_case import FORM, b64, mac

HERE = pathlib.Path(__file__).parent
SCRIPTS = sorted(HERE.glob("sdk/*.js"))
GROUP = 16  # endpoints in one configuration
HOUR = 3600
BODY_NOT_SIGNED = {"chargebee", "google-pubsub", "mercadopago", "vonage"}  # or the SDK does not check it
TRIGGER_CANNOT_SIGN = {"adyen", "discord", "google-pubsub", "mercadopago", "sendgrid", "sns", "telnyx"}

# What providers send beside the headers of their senders.
MORE_HEADERS = {
    "github": lambda secret, body: {"x-hub-signature": "sha1=" + mac(secret, body, "sha1").hex()},
    "hubspot": lambda secret, body: {"x-hubspot-signature": hashlib.sha256(secret.encode() + body).hexdigest(),
                                     "x-hubspot-signature-version": "v1"},
    "linear": lambda secret, body: {"linear-timestamp": str(json.loads(body)["webhookTimestamp"])},
    "shopify": lambda secret, body: {"x-shopify-api-version": "2025-07", "x-shopify-shop-domain": "books.myshopify.com"},
}


def setting(sender, key):
    return "".join(re.findall(r"^%s = (.*)" % key, sender.section, re.M)[:1])


def other_secret(sender):
    """A different secret in the same format."""
    if sender.name in presets.PUBLIC:
        return presets.pair(presets.PUBLIC[sender.name], "another")[1]
    secret = setting(sender, "secret")
    at = len(secret) * 3 // 4
    return secret[:at] + "01"[secret[at] == "0"] + secret[at + 1:]


def sample_types(provider):
    return presets.run("trigger", provider)[1].splitlines()


def event_of(sender):
    """A typical body, with {tag} for its id, and {seconds} or {date} for each time. A list has two events."""
    if sender.name in ("gocardless", "hubspot", "line", "sendgrid", "twilio-events"):
        body = copy.deepcopy(sender.sample)
        events = body if isinstance(body, list) else body["events"]
        events[0].update({"objectId": "{tag}"} if sender.name == "hubspot" else {})
        events.append(json.loads(json.dumps(events[0]).replace("{tag}", "{tag}-2")))
    elif sender.name in ("adyen", "discord", "sns"):
        body = {**sender.sample, "text": "Zoë {tag}"}
    else:
        text = presets.run("trigger", "--print", "--id", "{tag}", sender.provider, sample_types(sender.provider)[0])[1]
        body = {**json.loads(text), "text": "Zoë {tag}"} if text[0] == "{" else text
        if sender.provider == "stripe":
            body["livemode"] = True  # a test event is signed only with the secret that verified it
    text = body if isinstance(body, str) else json.dumps(body, separators=(",", ":"), ensure_ascii=False)  # some SDKs serialize it again
    return re.sub(r"\d{4}-\d\d-\d\dT[\d:]{8}", "{date}", re.sub(r"(?<=:)\d{10}(?=(000)?[,}])", "{seconds}", text))


def twilio_form(sender, body, hash="sha1"):
    text = setting(sender, "url") + "".join(name + value for name, value in sorted(urllib.parse.parse_qsl(body.decode())))
    return {"HTTP_X_TWILIO_SIGNATURE": b64(mac(setting(sender, "secret"), text.encode(), hash)), "CONTENT_TYPE": FORM}, body


class Classification(unittest.TestCase):
    def test_every_preset_has_a_verifier_or_a_reason(self):
        rows = {row["provider"]: row for row in guides.providers()}
        self.assertCountEqual([*sdks.PACKAGES, *sdks.APP_STORES, *" ".join(sdks.UNVERIFIED.values()).split()], rows,
                              "name each preset once in tests/lib/providers/sdks.py, in PACKAGES or UNVERIFIED")
        self.assertEqual({name for name in [*sdks.PACKAGES, *sdks.APP_STORES] if rows[name]["evidence"] != "sdk"}, set())
        self.assertEqual({name for name in rows if rows[name]["evidence"] == "program"}, set(sdks.REAL_PROGRAMS.split()))


@hook.slow
class SdkOracles(every_sender.Case, Forward):
    HANDLER = "CREATE FUNCTION effect(event jsonb, receipt jsonb) RETURNS void LANGUAGE sql AS ''"
    maxDiff = None
    events = {}

    @classmethod
    def setUpClass(cls):
        cls.oracle = sdks.Oracle(HERE / "oracle.js")
        cls.addClassCleanup(cls.oracle.close)
        cls.exports = {script: cls.oracle.call(script, "load") for script in SCRIPTS}

    def sns(self):
        """AWS's validator fetches certificates only by HTTPS."""
        context, pem = sns.tls(self.dir)
        sender = super().sns(context)
        self.env["SSL_CERT_FILE"] = self.dir + "/tls.pem"
        self.server = {"port": self.aws.server_port, "certificate": pem.decode()}
        return sender

    def setUp(self):
        super().setUp()
        self.scripts = {}
        for script in SCRIPTS:
            self.scripts.setdefault(script.name.split(".")[0], []).append(script)
        self.senders = [sender for sender in self.senders if sender.name in self.scripts]
        self.assertEqual(len(self.senders), len(self.scripts))
        self.assertEqual({sender.provider for sender in self.senders}, set(sdks.PACKAGES))

    def request(self, sender, began, query, headers, body):
        return {"secret": setting(sender, "secret"), "url": setting(sender, "url"), "query": query, "headers": headers,
                "body": body.decode(), "began": began, "server": self.server, "keys": {"its own": tokens.key("RS256").public}}

    def original(self, sender, tag, age=0):
        """What the provider sent age seconds ago."""
        began = int(time.time())
        at = began - age
        if sender.name not in self.events:
            self.events[sender.name] = event_of(sender)
        body = self.events[sender.name].replace("{tag}", tag).replace("{seconds}", str(at)).replace(
            "{date}", time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(at))).encode()
        clock = mock.Mock(wraps=time, time=lambda: at, gmtime=lambda: time.gmtime(at))
        with mock.patch.object(presets, "time", clock), mock.patch.object(every_sender, "time", clock):
            variables, body = twilio_form(sender, body) if sender.name == "twilio" else sender.sign(body, tag)
        headers = {k[5:].lower().replace("_", "-"): v for k, v in variables.items() if k.startswith("HTTP_")}
        headers["content-type"] = variables.get("CONTENT_TYPE", "application/json")
        if sender.name in MORE_HEADERS:
            headers.update(MORE_HEADERS[sender.name](setting(sender, "secret"), body))
        return self.request(sender, began, variables.get("QUERY_STRING", ""), headers, body)

    def arrived(self, sender, began, call):
        """What self.app received. Repeated headers are joined, as Node does."""
        headers = {name.lower(): ", ".join(call.headers.get_all(name)) for name in call.headers}
        return self.request(sender, began, call.path.partition("?")[2], headers, call.body)

    def rejections(self, sender, request):
        """The SDK's objections, by script."""
        verdicts = {script.stem: self.oracle.call(script, "verify", request) for script in self.scripts[sender.name]}
        return {name: verdict for name, verdict in verdicts.items() if verdict is not True}

    def assertTamperingIsRejected(self, sender, request, tag):
        changes = [] if sender.name == "sns" else [{"secret": other_secret(sender)}]  # its validator takes no secret
        if sender.name not in BODY_NOT_SIGNED:
            changes.append({"body": request["body"].replace(tag, tag.upper())})
        for change in changes:
            self.assertEqual(len(self.rejections(sender, {**request, **change})), len(self.scripts[sender.name]), (sender.name, change))

    def post(self, responder, sender, request):
        body, headers = request["body"].encode(), dict(request["headers"])
        return responder.request(hook.variables(body, path="/webhooks/" + sender.name, CONTENT_TYPE=headers.pop("content-type"),
                                                headers=headers, QUERY_STRING=request["query"]), body)

    def assertAccepted(self, answer, sender):
        self.assertIn(answer.status, (200, 202, 204), (sender.name, answer))

    def test_sdks_accept_the_senders_deliveries(self):
        for sender in self.senders:
            request = self.original(sender, "verified")
            self.assertEqual(self.rejections(sender, request), {})
            self.assertTamperingIsRejected(sender, request, "verified")

    def test_hookonce_accepts_what_sdks_sign_with_its_secret_only(self):
        signers = [(sender, script) for sender in self.senders for script in self.scripts[sender.name] if self.exports[script]["sign"]]
        responder = self.start("".join(sender.section for sender, _ in signers))
        for sender, script in signers:
            def signed(request):
                changes = self.oracle.call(script, "sign", request)
                return {**request, **changes, "headers": {**request["headers"], **changes.get("headers", {})}}
            request = self.original(sender, "signed")
            self.assertEqual(self.post(responder, sender, signed({**request, "secret": other_secret(sender)})).word, "signature_mismatch")
            self.assertAccepted(self.post(responder, sender, signed(request)), sender)
        self.assertEqual(self.db.count("webhook_inbox"), len(signers))

    def forwarding_section(self, sender):
        """Where the provider signs a time, the tolerance admits a delivery that is an hour old."""
        section = re.sub(r"^tolerance = .*\n", "", sender.section, flags=re.M) + "forward = %s/%s\n" % (self.app.url, sender.name)
        self.write_conf(section + "tolerance = 2h\n")
        return section + "tolerance = 2h\n" * ("does not sign a timestamp" not in self.hookonce("config", code=None).stderr)

    def forward_all(self, sections, tag, age=0):
        """Delivers an event to each endpoint. Yields each sender with each of its forwards."""
        for at in range(0, len(self.senders), GROUP):
            group = {sender.name: sender for sender in self.senders[at:at + GROUP]}
            responder = self.start("".join(sections[name] for name in group))
            for sender in group.values():
                self.assertAccepted(self.post(responder, sender, self.original(sender, tag, age)), sender)
            responder.stop()
            self.db.sql("UPDATE webhook_inbox SET received_at = now() - interval '{0} s';"
                        "UPDATE outbox SET created_at = now() - interval '{0} s'".format(age))
            self.named.update(re.findall(r"events from (\S+) cannot be re-signed", self.cli("config")))
            began = int(time.time())
            calls = [(call.path[1:].partition("?")[0], call) for call in self.dispatch()]
            self.assertEqual({name for name, _ in calls}, set(group))
            for name, call in calls:
                yield group[name], self.arrived(group[name], began, call)

    def test_sdks_accept_forwards_unless_config_names_the_endpoint(self):
        self.named, rejected = set(), {}
        plain = {sender.name: self.forwarding_section(sender) for sender in self.senders}

        def rotated(order):
            return {sender.name: re.sub(r"^secret = .*\n", lambda old: order.format(old=old[0], new="secret = %s\n" % other_secret(sender)),
                                        plain[sender.name], flags=re.M) for sender in self.senders}

        bare = {name: section + "context = off\n" for name, section in plain.items()}
        for tag, sections, age in (("fresh", plain, 0), ("late", plain, HOUR), ("bare", bare, 0),
                                   ("oldfirst", rotated("{old}{new}"), 0), ("newfirst", rotated("{new}{old}"), 0)):
            for sender, request in self.forward_all(sections, tag, age):
                objections = self.rejections(sender, request)
                if sections is plain and not objections:
                    self.assertTamperingIsRejected(sender, request, tag)
                if tag.endswith("first") and self.exports[self.scripts[sender.name][0]].get("lists"):
                    objections.update({name + " with the new secret": why for name, why in
                                       self.rejections(sender, {**request, "secret": other_secret(sender)}).items()})
                if objections:
                    rejected.setdefault(sender.provider, {})[tag] = objections
        self.assertEqual({provider: why for provider, why in rejected.items() if provider not in self.named}, {})
        self.assertEqual(set(rejected), self.named)

    def test_sdks_accept_an_export_with_the_local_secret(self):
        """A provider's own signature is passed on, so its key stays the same."""
        self.named, rejected = set(), {}
        forwards = list(self.forward_all({sender.name: self.forwarding_section(sender) for sender in self.senders}, "exported", HOUR))
        for sender in {sender.name: sender for sender, _ in forwards if sender.provider not in self.named | {"sns"}}.values():
            path, url, began = pathlib.Path(self.dir, "events.jsonl"), "%s/%s" % (self.app.url, sender.name), int(time.time())
            path.write_text(self.cli("export", "--payloads", "--endpoint", sender.name))
            secret = setting(sender, "secret") if sender.name in presets.PUBLIC else other_secret(sender)
            del self.app.requests[:]
            code, _, err = presets.run("send", "--secret=" + secret, "--url", url, str(path))
            self.assertEqual((code, len(self.app.requests)), (0, sum(each is sender for each, _ in forwards)), (sender.name, err))
            for call in self.app.requests:
                rejected.update(self.rejections(sender, {**self.arrived(sender, began, call), "url": url, "secret": secret}))
        self.assertEqual(rejected, {})

    def test_sendgrid_accepts_a_whole_list_an_hour_late(self):
        self.named, self.senders = set(), [sender for sender in self.senders if sender.name == "sendgrid"]
        (sender, request), = self.forward_all({"sendgrid": self.forwarding_section(self.senders[0]) + "each = off\n"}, "whole", HOUR)
        self.assertEqual((len(json.loads(request["body"])), self.rejections(sender, request), self.named), (2, {}, set()))
        self.assertTamperingIsRejected(sender, request, "whole")

    def test_twilio_accepts_a_forward_with_sha256(self):
        sender, = [sender for sender in self.senders if sender.name == "twilio"]
        middleware = HERE / "sdk/twilio.middleware.js"
        request = self.original(sender, "shared")
        variables, _ = twilio_form(sender, request["body"].encode(), "sha256")
        request["headers"].update({"x-twilio-signature": variables["HTTP_X_TWILIO_SIGNATURE"],
                                   "x-twilio-webhooks-signature-settings": "key=webhooks_sharedkey_1,algorithm=HMAC_SHA256"})
        self.assertIs(self.oracle.call(middleware, "verify", request), True)
        self.assertAccepted(self.post(self.start(self.forwarding_section(sender)), sender, request), sender)
        forward = self.arrived(sender, request["began"], *self.dispatch())
        self.assertIs(self.oracle.call(middleware, "verify", forward), True)
        self.assertIsNot(self.oracle.call(middleware, "verify", {**forward, "body": forward["body"] + "&a=1"}), True)

    def test_sdks_accept_every_sample_of_trigger(self):
        rejected, unsigned = {}, set()
        for sender in self.senders:
            url = "%s/%s" % (self.app.url, sender.name)
            others = self.exports[self.scripts[sender.name][0]].get("types", ["without.sample"])
            for kind in dict.fromkeys(sample_types(sender.provider) + others):
                began = int(time.time())
                code, _, err = presets.run("trigger", sender.provider, kind, "--secret", setting(sender, "secret"), "--url", url)
                if "only the provider can sign" in err:
                    unsigned.add(sender.provider)
                    break
                self.assertEqual(code, 0, (sender.name, kind, err))
                request = {**self.arrived(sender, began, self.app.requests.pop()), "url": url}
                rejected.update({(name, kind): why for name, why in self.rejections(sender, request).items()})
        self.assertEqual(rejected, {})
        self.assertEqual(unsigned, TRIGGER_CANNOT_SIGN)
