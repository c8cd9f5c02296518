"""Guarantee 5 for Apple, Google Play and Wix: hookonce accepts and decodes what the provider's own library does, and
nothing else. The libraries also judge the forwards."""
import json
import pathlib
import subprocess
import time

import app_stores
import chains
import hook
import npm
import presets
import sdks
import tokens
from app_stores import APP, APP_APPLE_ID, apple_body, notification, play_notification, renewal, subject, transaction, wix_claims
from chains import CHAIN, DAY, NOW, intermediate, leaf, root

SCRIPT = str(pathlib.Path(__file__).with_name("app_store_oracle.js"))
APPLE = {"library": "apple", "root": chains.pem(CHAIN[2]), "environment": "Production", "app": APP, "appAppleId": APP_APPLE_ID}
OTHER_ROOT = (leaf(), intermediate(signer="another"), root(name="root", issuer="root", signer="another"))


def judge(requests):
    command = npm.command(SCRIPT, *sdks.APP_STORES.values())
    return json.loads(subprocess.run(command, input=json.dumps(requests), stdout=subprocess.PIPE, text=True, check=True).stdout)


def google(name="google-play"):
    return {"library": "google", "keys": {"its own": tokens.key("RS256").public}, "audience": presets.URL + name,
            "email": presets.SERVICE_ACCOUNT, "app": APP}


def wix():
    return {"library": "wix", "publicKey": tokens.key("RS256").public}


def with_payload(token, other):
    """A token with another one's payload."""
    return ".".join([token.split(".")[0], other.split(".")[1], token.split(".")[2]])


def signed_at(seconds):
    return {"signedDate": seconds * 1000}


def with_data(**changes):
    return {"data": subject(**changes)}


def external(purchase, **changes):
    return {"data": None, "externalPurchaseToken": subject(environment=None, externalPurchaseId=purchase, **changes)}


def app_transaction(**changes):
    claims = {"bundleId": APP, "appAppleId": APP_APPLE_ID, "receiptType": "Production", "receiptCreationDate": NOW * 1000, **changes}
    return {"data": None, "appData": subject(signedAppTransactionInfo=chains.token(claims))}


def nested(claims, **signing):
    return with_data(signedTransactionInfo=chains.token(claims, **signing))


EXPIRED = (leaf(end=NOW - 10 * DAY), *CHAIN[1:])
# By name: the changes to a notification, and how it is signed.
APPLE_VALID = {
    "renewal": ({}, {}),
    "test": (with_data(), {}),
    "summary": ({"data": None, "summary": subject(succeededCount=5)}, {}),
    "external purchase": (external("b2158121"), {}),
    "app transaction": (app_transaction(), {}),
    "no signedDate": ({"signedDate": None}, {}),
    "signed a year ago": (signed_at(NOW - 365 * DAY), {}),
    "leaf expired since": (signed_at(NOW - 20 * DAY), {"chain": EXPIRED}),
    "leaf expired a minute before": (signed_at(NOW - 10 * DAY + 60), {"chain": EXPIRED}),
    "leaf valid a minute later": (signed_at(NOW - 400 * DAY - 60), {}),
    "third certificate is ignored": ({}, {"chain": (*CHAIN[:2], OTHER_ROOT[2])}),
}
APPLE_NESTED_INVALID = {
    "nested key": (nested(transaction(), key="another"), {}),
    "nested chain": (nested(transaction(), chain=OTHER_ROOT), {}),
    "nested algorithm": (nested(transaction(), alg="none"), {}),
    "nested app": (nested(transaction(bundleId="com.other")), {}),
    "nested without app": (nested(transaction(bundleId=None)), {}),
    "nested environment": (nested(transaction(environment="Sandbox")), {}),
    "nested time": (nested(transaction(), chain=EXPIRED), {}),
    "nested junk": (with_data(signedTransactionInfo="junk"), {}),
    "renewal environment": (with_data(signedRenewalInfo=chains.token(renewal(environment="Sandbox"))), {}),
    "app transaction's Apple ID": (app_transaction(appAppleId=1), {}),
    "app transaction's environment": (app_transaction(receiptType="Sandbox"), {}),
}
APPLE_INVALID = {
    **{"algorithm " + name: ({}, {"alg": name}) for name in ("none", "HS256", "RS256", "ES384")},
    "key": ({}, {"key": "another"}),
    "signed by the intermediate": ({}, {"key": "intermediate"}),
    "no chain": ({}, {"x5c": None}),
    "junk for a chain": ({}, {"x5c": ["AAAA"] * 3}),
    "two certificates": ({}, {"chain": CHAIN[:2]}),
    "four certificates": ({}, {"chain": (*CHAIN, CHAIN[2])}),
    "root before intermediate": ({}, {"chain": (CHAIN[0], CHAIN[2], CHAIN[1])}),
    "another root": ({}, {"chain": OTHER_ROOT}),
    "another root, ending in ours": ({}, {"chain": (*OTHER_ROOT[:2], CHAIN[2])}),
    "leaf of another issuer": ({}, {"chain": (leaf(signer="another"), *CHAIN[1:])}),
    "leaf issued by the root": ({}, {"chain": (leaf(issuer="root"), *CHAIN[1:])}),
    "leaf without marker": ({}, {"chain": (leaf(marker=None), *CHAIN[1:])}),
    "leaf with the intermediate's marker": ({}, {"chain": (leaf(marker=chains.APPLE_INTERMEDIATE), *CHAIN[1:])}),
    "intermediate without marker": ({}, {"chain": (CHAIN[0], intermediate(marker=None), CHAIN[2])}),
    "intermediate is no CA": ({}, {"chain": (CHAIN[0], intermediate(ca=False), CHAIN[2])}),
    "intermediate expired": ({}, {"chain": (CHAIN[0], intermediate(end=NOW - DAY), CHAIN[2])}),
    "leaf expired": (signed_at(NOW - 10 * DAY + 61), {"chain": EXPIRED}),
    "leaf expired, no signedDate": ({"signedDate": None}, {"chain": EXPIRED}),
    "leaf not yet valid": (signed_at(NOW - 400 * DAY - 61), {}),
    "root expired": (signed_at(NOW + 500 * DAY), {"chain": (leaf(end=NOW + 600 * DAY), intermediate(end=NOW + 600 * DAY), CHAIN[2])}),
    "signedDate is text": ({"signedDate": "today"}, {}),
    "app": (with_data(bundleId="com.other"), {}),
    "app only outside data": ({**with_data(bundleId=None), "bundleId": APP}, {}),
    "Apple ID": (with_data(appAppleId=1), {}),
    "no Apple ID": (with_data(appAppleId=None), {}),
    **{"environment " + name: (with_data(environment=name), {}) for name in ("Sandbox", "Xcode", "LocalTesting")},
    "no subject": ({"data": None, **subject()}, {}),
    "summary's app": ({"data": None, "summary": subject(bundleId="com.other")}, {}),
    "data before summary": ({**with_data(bundleId="com.other"), "summary": subject()}, {}),
    "external purchase in the sandbox": (external("SANDBOX_b2158121"), {}),
    "external purchase's app": (external("b2158121", bundleId="com.other"), {}),
}


@hook.slow
class Oracles(app_stores.Case):
    maxDiff = None

    def compare(self, section, name, settings, valid, invalid, parked={}):
        """Each case is a body, or a body and a token. The library and hookonce must both give the expected verdict."""
        responder = self.start(section)
        cases = {case: sent if isinstance(sent, tuple) else (sent, None) for case, sent in {**valid, **parked, **invalid}.items()}
        events = judge([{**settings, "body": body.decode(), "token": token} for body, token in cases.values()])
        for (case, (body, token)), event in zip(cases.items(), events):
            self.db.empty("webhook_reviews", "webhook_inbox")
            answer = self.post(responder, name, body, token)
            stored = [json.loads(row[0]) for row in self.db.sql("SELECT payload FROM webhook_inbox")]
            self.assertEqual((case, event is None, answer.status), (case, case in invalid, 400 if case in invalid else 200), answer)
            self.assertEqual([one["data"] if name == "wix" else one for one in stored], [event] * (case not in invalid), case)
            self.assertEqual(answer.word == "parked", case in parked, case)

    def test_apple_in_production(self):
        def bodies(cases):
            return {case: apple_body(notification(**changes), **signing) for case, (changes, signing) in cases.items()}

        changed = with_payload(chains.token(notification()), chains.token(notification(kind="REFUND")))
        self.compare(self.apple(), "apple", APPLE, bodies(APPLE_VALID),
                     {**bodies(APPLE_INVALID), "body": json.dumps({"signedPayload": changed}).encode(),
                      "not signed": json.dumps(notification()).encode()}, bodies(APPLE_NESTED_INVALID))

    def test_apple_in_the_sandbox(self):
        valid = {"no Apple ID": with_data(environment="Sandbox", appAppleId=None), "any Apple ID": with_data(environment="Sandbox", appAppleId=1),
                 "external purchase": external("SANDBOX_b2158121")}
        invalid = {"a customer's transaction": {**dict.fromkeys(notification()), **transaction(environment="Sandbox")}, "production": {},
                   "app": with_data(environment="Sandbox", bundleId="com.other"), "external, production": external("b2158121")}
        self.compare(self.apple("claim = environment Sandbox\n"), "apple", {**APPLE, "environment": "Sandbox"},
                     *({case: apple_body(notification(**changes)) for case, changes in cases.items()} for cases in (valid, invalid)))

    def test_google_play(self):
        def sent(data=play_notification(), **changes):
            return app_stores.pubsub_body("1", data), app_stores.google_token("google-play", **changes)

        now, (body, token) = int(time.time()), sent()
        claims = tokens.claims_of(token)
        self.compare(presets.section("google-play"), "google-play", google(), {"valid": sent(), "short issuer": sent(iss="accounts.google.com")}, {
            "algorithm": (body, tokens.make(tokens.key("RS256").public, claims, kid="its own")),
            "key": (body, tokens.make(tokens.key("RS256", "another"), claims, kid="its own")),
            "claims": (body, with_payload(token, sent(sub="114")[1])),
            "app": sent(play_notification(packageName="com.example.app2")),
            "audience": sent(aud=presets.URL + "other"), "account": sent(email="push@other.iam.gserviceaccount.com"),
            "unverified account": sent(email_verified=False), "issuer": sent(iss="https://example.com"),
            "expired": sent(iat=now - 7200, exp=now - 3600), "early": sent(iat=now + 3600, exp=now + 7200)})

    def test_wix(self):
        def signed(signer=tokens.key("RS256"), data={"id": "1", "name": "Zoë \"\\"}, **changes):
            return tokens.make(signer, wix_claims(data, **changes))

        valid = {"order": signed(), "legacy": signed(data={"appId": "app"}, kind="AppInstalled"), "old": signed(iat=NOW - 50 * DAY)}
        invalid = {"algorithm": signed(tokens.key("RS256").public), "another algorithm": signed(tokens.key("ES256")),
                   "none": tokens.make("", wix_claims({}), alg="none").rpartition(".")[0] + ".",
                   "another app's key": signed(tokens.key("RS256", "another")), "expired": signed(iat=NOW - DAY, exp=NOW - 3600),
                   "early": signed(nbf=NOW + DAY), "body": with_payload(signed(), signed(data={"id": "2"})), "not signed": json.dumps(wix_claims({}))}
        self.compare(self.wix(), "wix", wix(), *({case: text.encode() for case, text in cases.items()} for cases in (valid, invalid)))

    def test_libraries_accept_the_forwards(self):
        def forward(name):
            return "forward = %s/%s\n" % (self.app.url, name)

        responder = self.start(self.apple(app_stores.APPLE_CLAIMS + forward("apple")) + self.wix(forward("wix")) +
                               presets.section("google-play", more=forward("google-play")))
        sent = {"apple": apple_body(notification()), "wix": app_stores.wix_body({"id": "1"}),
                "google-play": app_stores.pubsub_body("2", play_notification())}
        for name, body in sent.items():
            self.assertAnswer(self.post(responder, name, body), 200, "accepted")
        calls = {call.path[1:]: call for call in self.dispatch()}
        self.assertEqual({name: call.body for name, call in calls.items()}, sent)
        self.assertEqual(calls["wix"].headers["Content-Type"], "text/plain")
        settings = {"apple": APPLE, "wix": wix(), "google-play": {**google(), "token": calls["google-play"].headers["Authorization"].split()[1]}}
        self.assertNotIn(None, judge([{**settings[name], "body": call.body.decode()} for name, call in calls.items()]))
        notes = [line for line in self.cli("config").splitlines() if "cannot be re-signed" in line]
        self.assertEqual([line.split("events from ")[1].split()[0] for line in notes], ["wix", "google-play"])
        for line in notes:
            self.assertRegex(line, r"token that expires\. Set forward_secret")
