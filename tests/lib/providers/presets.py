"""Signs deliveries for each preset, independently of the product's code."""
import base64
import functools
import hashlib
import hmac
import json
import subprocess
import tempfile
import time
import urllib.parse

import hook
import tokens

URL = "https://example.com/webhooks/"


def b64(data):
    return base64.b64encode(data).decode()


def signs(header, value="%s", text="{body}", encode=bytes.hex, hash="sha256", key=str.encode, stamp=None, ms=False,
          **more):
    """A provider's side: the headers of a delivery. {time} may stand in value and in text, {tag} in more. ms: the time
    is in milliseconds, or as this format has it."""
    def sign(secret, name, body, tag):
        t = time.strftime(ms, time.gmtime()) if isinstance(ms, str) else str(int(time.time()) * (1000 if ms else 1))
        whole = text.replace("{time}", t).replace("{id}", "msg_" + tag).replace("{url}", URL + name)
        before, _, behind = whole.partition("{body}")
        mac = hmac.new(key(secret), before.encode() + body + behind.encode(), hash).digest()
        headers = {header: value.replace("{time}", t) % encode(mac)}
        if stamp:
            headers[stamp] = t
        return {**headers, **{k.replace("_", "-"): v.replace("{tag}", tag) for k, v in more.items()}}
    return sign


def standard(names, key=lambda secret: base64.b64decode(secret[6:]), **more):
    return signs(names + "-signature", "v1,%s", "{id}.{time}.{body}", b64, key=key, stamp=names + "-timestamp",
                 **{names + "_id": "msg_{tag}"}, **more)


def token(header, value="%s", encode=lambda data: data.decode()):
    """The secret itself, which signs nothing."""
    return lambda secret, name, body, tag: {header: value % encode(secret.encode())}


def mailgun(secret, name, body, tag):
    t = str(int(time.time()))
    once = "t" + hashlib.sha256(body).hexdigest()[:16]
    mark = {"timestamp": t, "token": once, "signature": hmac.new(secret.encode(), (t + once).encode(), "sha256").hexdigest()}
    return {"=body": json.dumps({"signature": mark, **json.loads(body)}).encode()}


def adyen(secret, name, body, tag):
    event = json.loads(body)
    item = event["notificationItems"][0]["NotificationRequestItem"]
    text = ("%(pspReference)s:%(originalReference)s:%(merchantAccountCode)s:%(merchantReference)s:1130:EUR:%(eventCode)s:%(success)s"
            % {"originalReference": "", **item})
    item["additionalData"] = {"hmacSignature": b64(hmac.new(bytes.fromhex(secret), text.encode(), "sha256").digest())}
    return {"=body": json.dumps(event).encode()}


def mercadopago(secret, name, body, tag):
    t = str(int(time.time()))
    mark = hmac.new(secret.encode(), ("id:7;request-id:r%s;ts:%s;" % (tag, t)).encode(), "sha256").hexdigest()
    return {"x-signature": "ts=%s,v1=%s" % (t, mark), "x-request-id": "r" + tag, "?data.id": "7"}


def kofi(secret, name, body, tag):
    event = {"verification_token": secret, **json.loads(body)}
    return {"=body": urllib.parse.urlencode({"data": json.dumps(event)}).encode(), "=type": "application/x-www-form-urlencoded"}


def meraki(secret, name, body, tag):
    return {"=body": json.dumps({"sharedSecret": secret, **json.loads(body)}).encode()}


def microsoft_graph(secret, name, body, tag):
    return {"=body": json.dumps({"value": [{**json.loads(body), "clientState": secret}]}).encode()}


def twilio_events(secret, name, body, tag):
    digest = hashlib.sha256(body).hexdigest()
    signature = hmac.new(secret.encode(), (URL + name + "?bodySHA256=" + digest).encode(), "sha1").digest()
    return {"X-Twilio-Signature": b64(signature), "?bodySHA256": digest}


WHSEC = "whsec_" + b64(b"a key of thirty-two bytes, or so")
DIGEST = "{digest}"


@functools.lru_cache(None)
def pair(kind, which):
    """A key pair: the private key's PEM, and the public key as such providers show it."""
    if kind == "rsa":
        key = hook.rsa_key(which)
    else:
        how = {"ecdsa": ("EC", "-pkeyopt", "ec_paramgen_curve:P-256"), "ed25519": ("ED25519",)}[kind]
        key = subprocess.run(["openssl", "genpkey", "-algorithm", *how], capture_output=True, check=True).stdout
    return key, b64(subprocess.run(["openssl", "pkey", "-pubout", "-outform", "DER"], input=key, capture_output=True, check=True).stdout)


def signs_by(kind, header, text="{body}", stamp=None, encode=b64, **more):
    """The same as signs, by a private key. secret: the public key that the endpoint has."""
    def sign(secret, name, body, tag):
        key = pair(kind, "its own" if secret == pair(kind, "its own")[1] else "another")[0]
        t = str(int(time.time()))
        with tempfile.NamedTemporaryFile() as k, tempfile.NamedTemporaryFile() as f:
            k.write(key)
            f.write(text.replace("{time}", t).encode().replace(b"{body}", body))
            k.flush(), f.flush()
            how = ["pkeyutl", "-sign", "-inkey", k.name, "-rawin", "-in", f.name] + ["-digest", "sha256"] * (kind != "ed25519")
            mac = subprocess.run(["openssl", *how], capture_output=True, check=True).stdout
        return {header: encode(mac), **({stamp: t} if stamp else {}),
                **{k.replace("_", "-"): v.replace("{tag}", tag) for k, v in more.items()}}
    return sign


SERVICE_ACCOUNT = "push@books.iam.gserviceaccount.com"


@functools.lru_cache(None)
def key_host():
    """The URL of a server with the keys of Google and Plaid, which runs until the tests end."""
    return tokens.KeyServer(tokens.key("RS256"), tokens.key("ES256", "plaid")).url


def google_claims(secret, name):
    now = int(time.time())
    return {"aud": URL + name, "azp": "113", "email": secret, "email_verified": True, "exp": now + 3000, "iat": now - 600,
            "iss": "https://accounts.google.com", "sub": "113"}


def google(secret, name, body, tag):
    return {"Authorization": "Bearer " + tokens.make(tokens.key("RS256"), google_claims(secret, name))}


def netlify(secret, name, body, tag):
    return {"X-Webhook-Signature": tokens.make(secret, {"iss": "netlify", "sha256": tokens.sha256(body)}), "X-Netlify-Event": "deploy_created"}


def plaid(secret, name, body, tag):
    return {"Plaid-Verification": tokens.make(tokens.key("ES256", "plaid"), {"iat": int(time.time()), "request_body_sha256": tokens.sha256(body)})}


def vonage(secret, name, body, tag):
    claims = {"iat": int(time.time()), "jti": "j" + tag, "iss": "Vonage", "payload_hash": tokens.sha256(body), "api_key": "a1b2c3d"}
    return {"Authorization": "Bearer " + tokens.make(secret, claims)}


# how it signs, what its body has, the event's id, its type
ROWS = {
    "adyen": (adyen, {"notificationItems": [{"NotificationRequestItem": {
        "pspReference": "{tag}", "merchantAccountCode": "TestMerchant", "merchantReference": "order-1", "eventCode": "CAPTURE",
        "amount": {"value": 1130, "currency": "EUR"}, "success": "true"}}]}, "{tag}:CAPTURE:true", "CAPTURE"),
    "airtable": (signs("X-Airtable-Content-MAC", "hmac-sha256=%s", key=base64.b64decode), {}, DIGEST, "change"),
    "airwallex": (signs("x-signature", text="{time}{body}", stamp="x-timestamp", ms=True),
                  {"id": "{tag}", "name": "refund.settled"}, "{tag}", "refund.settled"),
    "alchemy": (signs("X-Alchemy-Signature"), {"id": "{tag}", "type": "GRAPHQL"}, "{tag}", "GRAPHQL"),
    "alertmanager": (token("Authorization", "Bearer %s"), {"status": "firing"},
                     hashlib.sha256(b'{"status":"firing","tag":"one"}').hexdigest(), "firing"),
    "ashby": (signs("Ashby-Signature", "sha256=%s"), {"webhookActionId": "{tag}", "action": "candidateHire"}, "{tag}:candidateHire", "candidateHire"),
    "authorizenet": (signs("X-ANET-Signature", "sha512=%s", hash="sha512", encode=lambda mac: mac.hex().upper()),
                     {"notificationId": "{tag}", "eventType": "net.authorize.customer.created"}, "{tag}",
                     "net.authorize.customer.created"),
    "bigcommerce": (standard("webhook", key=str.encode), {"scope": "store/order/updated"}, "msg_{tag}", "store/order/updated"),
    "bitbucket": (signs("X-Hub-Signature", "sha256=%s", X_Request_UUID="{tag}", X_Event_Key="repo:push"), {}, "{tag}",
                  "repo:push"),
    "brevo": (token("Authorization", "Bearer %s"), {"message-id": "{tag}", "event": "opened", "ts_event": 17}, "{tag}:opened:17:" + DIGEST,
              "opened"),
    "calcom": (signs("X-Cal-Signature-256"), {"triggerEvent": "BOOKING_CREATED"}, DIGEST, "BOOKING_CREATED"),
    "calendly": (signs("Calendly-Webhook-Signature", "t={time},v1=%s", "{time}.{body}"), {"event": "invitee.created"},
                 DIGEST, "invitee.created"),
    "cashfree": (signs("x-webhook-signature", text="{time}{body}", encode=b64, stamp="x-webhook-timestamp", ms=True),
                 {"type": "PAYMENT_SUCCESS_WEBHOOK"}, DIGEST, "PAYMENT_SUCCESS_WEBHOOK"),
    "chargebee": (token("Authorization", "Basic %s", b64), {"id": "{tag}", "event_type": "payment_succeeded"}, "{tag}",
                  "payment_succeeded"),
    "checkoutcom": (signs("Cko-Signature"), {"id": "{tag}", "type": "payment_approved"}, "{tag}", "payment_approved"),
    "clerk": (standard("svix"), {"type": "user.created"}, "msg_{tag}", "user.created"),
    "cloudevents": (token("Authorization", "Bearer %s"), [{"source": "/shop", "id": "{tag}", "type": "order.created"}], "/shop:{tag}",
                    "order.created"),
    "coinbase": (signs("X-CC-Webhook-Signature"), {"event": {"id": "{tag}", "type": "charge:confirmed"}}, "{tag}",
                 "charge:confirmed"),
    "commercelayer": (signs("X-CommerceLayer-Signature", encode=b64, X_CommerceLayer_Topic="orders.place"), {}, "orders.place:{digest}",
                      "orders.place"),
    "courier": (signs("courier-signature", "t={time},signature=%s", "{time}.{body}", ms=True),
                {"type": "message:updated"}, DIGEST, "message:updated"),
    "customerio": (signs("X-CIO-Signature", text="v0:{time}:{body}", stamp="X-CIO-Timestamp"),
                   {"event_id": "{tag}", "metric": "opened"}, "{tag}", "opened"),
    "discord": (signs_by("ed25519", "X-Signature-Ed25519", "{time}{body}", "X-Signature-Timestamp", bytes.hex),
                {"type": 1, "event": {"type": "ENTITLEMENT_CREATE"}}, DIGEST, "ENTITLEMENT_CREATE"),
    "docker-registry": (token("Authorization", "Bearer %s"), {"events": [{"id": "{tag}", "action": "push"}]}, "{tag}", "push"),
    "docusign": (signs("X-DocuSign-Signature-1", encode=b64), {"event": "envelope-sent", "data": {"envelopeId": "{tag}"}},
                 "envelope-sent:{tag}", "envelope-sent"),
    "elevenlabs": (signs("ElevenLabs-Signature", "t={time},v0=%s", "{time}.{body}"),
                   {"type": "post_call_transcription"}, DIGEST, "post_call_transcription"),
    "fastspring": (signs("X-FS-Signature", encode=b64), {"events": [{"id": "{tag}", "type": "order.completed"}]}, "{tag}",
                   "order.completed"),
    "fireflies": (signs("X-Hub-Signature", "sha256=%s"), {"event": "meeting.summarized"},
                  hashlib.sha256(b'{"event":"meeting.summarized","tag":"one"}').hexdigest(), "meeting.summarized"),
    "front": (signs("X-Front-Signature", text="{time}:{body}", encode=b64, ms=True, stamp="X-Front-Request-Timestamp"),
              {"type": "inbound_received"}, DIGEST, "inbound_received"),
    "ghost": (signs("X-Ghost-Signature", "sha256=%s, t={time}", "{body}{time}", ms=True), {"event": "post.published"}, DIGEST,
              "post.published"),
    "gitea": (signs("X-Gitea-Signature", X_Gitea_Delivery="{tag}", X_Gitea_Event="push"), {}, "{tag}", "push"),
    "gocardless": (signs("Webhook-Signature"), {"events": [{"id": "{tag}", "resource_type": "payments", "action": "failed"}]}, "{tag}",
                   "payments:failed"),
    "google-pubsub": (google, {"message": {"messageId": "{tag}", "data": b64(b'{"order": 1}')}, "subscription": "projects/p/subscriptions/s"},
                      "{tag}:projects/p/subscriptions/s", "message"),
    "hubspot": (signs("X-HubSpot-Signature-v3", text="POST{url}{body}{time}", encode=b64, ms=True, stamp="X-HubSpot-Request-Timestamp"),
                [{"eventId": 1, "subscriptionType": "deal.creation", "objectId": 2, "occurredAt": 3}], "1:deal.creation:2:3", "deal.creation"),
    "huggingface": (token("X-Webhook-Secret"), {"event": {"scope": "repo", "action": "update"}}, DIGEST, "repo:update"),
    "intercom": (signs("X-Hub-Signature", "sha1=%s", hash="sha1"), {"id": "{tag}", "topic": "ticket.created"}, "{tag}",
                 "ticket.created"),
    "jira": (signs("X-Hub-Signature", "sha256=%s", X_Atlassian_Webhook_Identifier="{tag}"),
             {"webhookEvent": "comment_created"}, "{tag}", "comment_created"),
    "klarna": (signs("Klarna-Signature"), {"metadata": {"event_id": "{tag}", "event_type": "payment.request"}}, "{tag}",
               "payment.request"),
    "knock": (signs("x-knock-signature", "t={time},s=%s", "{time}.{body}", b64, ms=True),
              {"id": "{tag}", "type": "message.sent"}, "{tag}", "message.sent"),
    "kofi": (kofi, {"message_id": "{tag}", "type": "Donation"}, "{tag}", "Donation"),
    "komoju": (signs("X-Komoju-Signature", X_Komoju_ID="delivery"), {"id": "{tag}", "type": "ping"}, "{tag}", "ping"),
    "line": (signs("x-line-signature", encode=b64), {"events": [{"webhookEventId": "{tag}", "type": "follow"}]}, "{tag}", "follow"),
    "linear": (signs("Linear-Signature", Linear_Delivery="{tag}"), {"type": "Issue", "webhookTimestamp": 1767225600000},
               hashlib.sha256(b'{"type":"Issue","tag":"one"}').hexdigest(), "Issue"),
    "lithic": (standard("webhook"), {"event_type": "card.created"}, "msg_{tag}", "card.created"),
    "mailchimp": (token("?secret"), {"type": "subscribe"}, DIGEST, "subscribe"),
    "mailgun": (mailgun, {"event-data": {"id": "{tag}", "event": "opened"}}, "{tag}", "opened"),
    "meraki": (meraki, {"alertId": "{tag}", "occurredAt": "now", "alertTypeId": "motion_alert"}, "{tag}:now", "motion_alert"),
    "mercadopago": (mercadopago, {"id": 17, "action": "payment.updated"}, "17", "payment.updated"),
    "meta": (signs("X-Hub-Signature-256", "sha256=%s"), {"object": "page"}, DIGEST, "page"),
    "microsoft-graph": (microsoft_graph, {"id": "{tag}", "changeType": "created"},
                        "{tag}:" + hashlib.sha256(b'{"id":"one","changeType":"created","tag":"one"}').hexdigest(), "created"),
    "minio": (token("Authorization", "Bearer %s"), {"EventName": "s3:ObjectCreated:Put"}, DIGEST, "s3:ObjectCreated:Put"),
    "mollie": (signs("X-Mollie-Signature", "sha256=%s"), {"id": "{tag}", "type": "payment-link.paid"}, "{tag}",
               "payment-link.paid"),
    "mux": (signs("Mux-Signature", "t={time},v1=%s", "{time}.{body}"), {"id": "{tag}", "type": "video.asset.ready"},
            "{tag}", "video.asset.ready"),
    "netlify": (netlify, {"id": "{tag}", "state": "ready"}, DIGEST, "deploy_created"),
    "nylas": (signs("x-nylas-signature"), {"id": "{tag}", "type": "grant.expired"}, "{tag}", "grant.expired"),
    "okta": (token("Authorization"), {"data": {"events": [{"uuid": "{tag}", "eventType": "user.session.start"}]}}, "{tag}",
             "user.session.start"),
    "openai": (standard("webhook"), {"type": "batch.completed"}, "msg_{tag}", "batch.completed"),
    "orb": (signs("X-Orb-Signature", "v1=%s", "v1:{time}:{body}", stamp="X-Orb-Timestamp", ms="%Y-%m-%dT%H:%M:%S.551"),
            {"id": "{tag}", "type": "invoice.issued"}, "{tag}", "invoice.issued"),
    "pagerduty": (signs("X-PagerDuty-Signature", "v1=%s"),
                  {"event": {"id": "{tag}", "event_type": "incident.triggered"}}, "{tag}", "incident.triggered"),
    "patreon": (signs("X-Patreon-Signature", hash="md5", X_Patreon_Event="members:create"), {}, "members:create:{digest}",
                "members:create"),
    "payjp": (token("X-Payjp-Webhook-Token"), {"id": "{tag}", "type": "charge.succeeded"}, "{tag}", "charge.succeeded"),
    "paystack": (signs("x-paystack-signature", hash="sha512"), {"event": "charge.success", "data": {"id": 17}},
                 "charge.success:17", "charge.success"),
    "polar": (standard("webhook"), {"type": "order.created"}, "msg_{tag}", "order.created"),
    "postmark": (token("Authorization", "Basic %s", b64), {"MessageID": "{tag}", "RecordType": "Open", "ReceivedAt": "now"}, "{tag}:Open:now", "Open"),
    "quickbooks": (signs("intuit-signature", encode=b64), [{"id": "{tag}", "type": "qbo.invoice.updated.v1"}], "{tag}",
                   "qbo.invoice.updated.v1"),
    "replicate": (standard("webhook"), {"id": "of the prediction", "status": "succeeded"}, "msg_{tag}", "prediction"),
    "resend": (standard("svix"), {"type": "email.bounced"}, "msg_{tag}", "email.bounced"),
    "retell": (signs("X-Retell-Signature", "v={time},d=%s", "{body}{time}", ms=True), {"event": "call_ended"}, DIGEST,
               "call_ended"),
    "revenuecat": (token("Authorization"), {"event": {"id": "{tag}", "type": "RENEWAL"}}, "{tag}", "RENEWAL"),
    "revolut": (signs("Revolut-Signature", "v1=%s", "v1.{time}.{body}", ms=True, stamp="Revolut-Request-Timestamp"),
                {"event": "ORDER_COMPLETED"}, DIGEST, "ORDER_COMPLETED"),
    "sendgrid": (signs_by("ecdsa", "X-Twilio-Email-Event-Webhook-Signature", "{time}{body}",
                          "X-Twilio-Email-Event-Webhook-Timestamp"), [{"sg_event_id": "{tag}", "event": "bounce"}], "{tag}", "bounce"),
    "sentry": (signs("Sentry-Hook-Signature", Request_ID="{tag}", Sentry_Hook_Resource="issue"), {}, DIGEST, "issue"),
    "shipbob": (standard("webhook", x_webhook_topic="order.shipped"), {}, "msg_{tag}", "order.shipped"),
    "shiphero": (signs("x-shiphero-hmac-sha256", encode=b64, X_Shiphero_Message_ID="{tag}"),
                 {"webhook_type": "Shipment Update"}, "{tag}", "Shipment Update"),
    "shopline": (signs("X-Shopline-Hmac-Sha256", X_Shopline_Webhook_Id="{tag}", X_Shopline_Topic="orders/create"), {},
                 "{tag}", "orders/create"),
    "supabase": (standard("webhook"), {"metadata": {"uuid": "{tag}"}}, "{tag}", "hook"),
    "tally": (signs("Tally-Signature", encode=b64), {"eventId": "{tag}", "eventType": "FORM_RESPONSE"}, "{tag}",
              "FORM_RESPONSE"),
    "telegram": (token("X-Telegram-Bot-Api-Secret-Token"), {"update_id": 17}, "17", "update"),
    "telnyx": (signs_by("ed25519", "telnyx-signature-ed25519", "{time}|{body}", "telnyx-timestamp"),
               {"data": {"id": "{tag}", "event_type": "message.sent"}}, "{tag}", "message.sent"),
    "tiktok": (signs("TikTok-Signature", "t={time},s=%s", "{time}.{body}"), {"event": "video.publish.completed"},
               DIGEST, "video.publish.completed"),
    "trello": (signs("x-trello-webhook", text="{body}{url}", encode=b64, hash="sha1"),
               {"action": {"id": "{tag}", "type": "createCard"}}, "{tag}", "createCard"),
    "twilio-events": (twilio_events, [{"id": "{tag}", "type": "com.twilio.messaging.message.sent"}], "{tag}",
                      "com.twilio.messaging.message.sent"),
    "twitch": (signs("Twitch-Eventsub-Message-Signature", "sha256=%s", "{id}{time}{body}", stamp="Twitch-Eventsub-Message-Timestamp",
                     ms="%Y-%m-%dT%H:%M:%S.123456789Z", Twitch_Eventsub_Message_Id="msg_{tag}"),
               {"subscription": {"type": "stream.online"}, "event": {}}, "msg_{tag}", "stream.online"),
    "typeform": (signs("Typeform-Signature", "sha256=%s", encode=b64),
                 {"event_id": "{tag}", "event_type": "form_response"}, "{tag}", "form_response"),
    "ubereats": (signs("X-Uber-Signature"), {"event_id": "{tag}", "event_type": "orders.cancel"}, "{tag}",
                 "orders.cancel"),
    "vercel": (signs("x-vercel-signature", hash="sha1"), {"id": "{tag}", "type": "deployment.created"}, "{tag}",
               "deployment.created"),
    "vonage": (vonage, {"message_uuid": "{tag}", "status": "delivered"}, "{tag}:delivered", "delivered"),
    "webflow": (signs("x-webflow-signature", text="{time}:{body}", stamp="x-webflow-timestamp", ms=True),
                {"triggerType": "form_submission"}, DIGEST, "form_submission"),
    "whatsapp": (signs("X-Hub-Signature-256", "sha256=%s"), {"object": "whatsapp_business_account"}, DIGEST,
                 "whatsapp_business_account"),
    "wise": (signs_by("rsa", "X-Signature-SHA256", X_Delivery_Id="{tag}"), {"event_type": "transfers#active-cases"}, "{tag}",
             "transfers#active-cases"),
    "workos": (signs("WorkOS-Signature", "t={time}, v1=%s", "{time}.{body}", ms=True),
               {"id": "{tag}", "event": "user.created"}, "{tag}", "user.created"),
    "xero": (signs("x-xero-signature", encode=b64), {"events": [{"eventCategory": "INVOICE", "eventType": "UPDATE"}]},
             hashlib.sha256(b'{"eventCategory": "INVOICE", "eventType": "UPDATE"}').hexdigest(), "INVOICE:UPDATE"),
    "zendesk": (signs("X-Zendesk-Webhook-Signature", text="{time}{body}", encode=b64, ms="%Y-%m-%dT%H:%M:%SZ",
                      stamp="X-Zendesk-Webhook-Signature-Timestamp"), {"id": "{tag}", "type": "zen:event-type:ticket.created"}, "{tag}",
                "zen:event-type:ticket.created"),
    "zoom": (signs("x-zm-signature", "v0=%s", "v0:{time}:{body}", stamp="x-zm-request-timestamp"), {"event": "meeting.ended", "payload": {}},
             DIGEST, "meeting.ended"),
}
SECRETS = {name: WHSEC for name in ("clerk", "lithic", "openai", "polar", "replicate", "resend", "shipbob", "supabase")}
SECRETS.update(chargebee="user:a secret", postmark="user:a secret")
PUBLIC = {"discord": "ed25519", "sendgrid": "ecdsa", "telnyx": "ed25519", "wise": "rsa"}
FETCHES_KEYS = {"google-play", "google-pubsub", "plaid"}
SECRETS.update({"google-play": SERVICE_ACCOUNT, "google-pubsub": SERVICE_ACCOUNT, "plaid": tokens.KeyServer.PLAID_SECRET})
SECRETS["airtable"] = WHSEC[6:]
SECRETS["adyen"] = "DFB1EB5485895CFA84146406857104ABB4CBCABDC8AAF103A624C8F6A3EAAB00"


def secret_of(name):
    return pair(PUBLIC[name], "its own")[1] if name in PUBLIC else SECRETS.get(name, "a secret")


def section(name, provider=None, more=""):
    url = "url = %s%s\n" % (URL, name) if name in ("google-play", "google-pubsub", "hubspot", "trello", "twilio-events") else ""
    url += "package_name = com.example.app\n" * (name == "google-play")
    url += "api = %s\n" % key_host() if name in FETCHES_KEYS else ""
    return "[endpoint %s]\npath = /webhooks/%s\nprovider = %s\nsecret = %s\n%s%s" % (
        name, name, provider or name, secret_of(name), url, more)


def request(name, body, parts, **more):
    """The CGI variables and the body of a request with a signer's parts. These are headers, except that ?NAME is a query
    parameter, and that =body and =type replace the body and its type."""
    body = parts.get("=body", body)
    more.setdefault("CONTENT_TYPE", parts.get("=type", "application/json"))
    query = urllib.parse.urlencode({k[1:]: v for k, v in parts.items() if k[0] == "?"})
    headers = {k: v for k, v in parts.items() if k[0] not in "?="}
    return hook.variables(body, path="/webhooks/" + name, headers=headers, QUERY_STRING=query, **more), body


def run(*args, env=None):
    got = subprocess.run([hook.OPERATOR, *args], env=env or hook.environment(), capture_output=True, text=True)
    return got.returncode, got.stdout, got.stderr
