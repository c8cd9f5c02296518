"""Signs deliveries as each built-in provider does, independently of the product's code."""
import base64
import hashlib
import hmac
import json

import hook

URL = "https://example.com/hooks/"


def mac(secret, text, hash="sha256"):
    return hmac.new(secret, text, hash).digest()


def b64(data):
    return base64.b64encode(data).decode()


def whsec(seed):
    return "whsec_" + b64(hashlib.sha256(seed.encode()).digest())


def whsec_key(secret):
    return base64.b64decode(secret[6:])


def body_of(tag, **more):
    return json.dumps({"id": "evt_" + tag, "type": "thing.done", "event_id": "evt_" + tag,
                       "event_type": "thing.done", "event": "thing.done", "tag": tag,
                       **more}).encode()


# Each signs: (secret, body, t, tag) to the CGI variables that differ from a plain POST.
def stripe(secret, body, t, tag):
    return {"HTTP_STRIPE_SIGNATURE": hook.sign(body, secret, t)}


def standard(names):
    def signs(secret, body, t, tag):
        msg = "msg_" + tag
        sig = b64(mac(whsec_key(secret), ("%s.%s." % (msg, t)).encode() + body))
        return {"HTTP_%s_ID" % names: msg, "HTTP_%s_TIMESTAMP" % names: str(t),
                "HTTP_%s_SIGNATURE" % names: "v1," + sig}
    return signs


def github(secret, body, t, tag):
    return {"HTTP_X_HUB_SIGNATURE_256": "sha256=" + mac(secret.encode(), body).hex(),
            "HTTP_X_GITHUB_DELIVERY": "gh-" + tag, "HTTP_X_GITHUB_EVENT": "push"}


def gitlab(secret, body, t, tag):
    return {"HTTP_X_GITLAB_TOKEN": secret, "HTTP_IDEMPOTENCY_KEY": "gl-" + tag,
            "HTTP_X_GITLAB_EVENT_UUID": "uuid-of-all", "HTTP_X_GITLAB_EVENT": "Push Hook"}


def gitlab_signed(secret, body, t, tag):
    return {**standard("WEBHOOK")(secret, body, t, tag), "HTTP_X_GITLAB_EVENT": "Push Hook"}


def shopify(secret, body, t, tag):
    return {"HTTP_X_SHOPIFY_HMAC_SHA256": b64(mac(secret.encode(), body)),
            "HTTP_X_SHOPIFY_EVENT_ID": "sh-" + tag, "HTTP_X_SHOPIFY_WEBHOOK_ID": "wh-" + tag,
            "HTTP_X_SHOPIFY_TOPIC": "orders/paid"}


def shopify_events(secret, body, t, tag):
    return {"HTTP_SHOPIFY_HMAC_SHA256": b64(mac(secret.encode(), body)),
            "HTTP_SHOPIFY_WEBHOOK_ID": "se-" + tag, "HTTP_SHOPIFY_TOPIC": "Product"}


def slack(secret, body, t, tag):
    sig = mac(secret.encode(), b"v0:%d:" % t + body).hex()
    return {"HTTP_X_SLACK_SIGNATURE": "v0=" + sig, "HTTP_X_SLACK_REQUEST_TIMESTAMP": str(t)}


def square(secret, body, t, tag):
    return {"HTTP_X_SQUARE_HMACSHA256_SIGNATURE":
            b64(mac(secret.encode(), (URL + "square").encode() + body))}


def paddle(secret, body, t, tag):
    return {"HTTP_PADDLE_SIGNATURE":
            "ts=%d;h1=%s" % (t, mac(secret.encode(), b"%d:" % t + body).hex())}


def lemonsqueezy(secret, body, t, tag):
    return {"HTTP_X_SIGNATURE": mac(secret.encode(), body).hex(),
            "HTTP_X_EVENT_NAME": "order_created"}


def razorpay(secret, body, t, tag):
    return {"HTTP_X_RAZORPAY_SIGNATURE": mac(secret.encode(), body).hex(),
            "HTTP_X_RAZORPAY_EVENT_ID": "rp-" + tag}


def woocommerce(secret, body, t, tag):
    return {"HTTP_X_WC_WEBHOOK_SIGNATURE": b64(mac(secret.encode(), body)),
            "HTTP_X_WC_WEBHOOK_DELIVERY_ID": "wc", "HTTP_X_WC_WEBHOOK_TOPIC": "order.updated"}


def twilio(secret, body, t, tag):
    query = "bodySHA256=" + hashlib.sha256(body).hexdigest()
    sig = mac(secret.encode(), (URL + "twilio?" + query).encode(), "sha1")
    return {"HTTP_X_TWILIO_SIGNATURE": b64(sig), "QUERY_STRING": query,
            "HTTP_I_TWILIO_IDEMPOTENCY_TOKEN": "tw-" + tag}


def acme(secret, body, t, tag):
    text = b"acme:%s|%d|" % (tag.encode(), t) + body
    return {"HTTP_X_ACME_SIGN": "sha512:" + b64(mac(secret.encode(), text, "sha512")),
            "HTTP_X_ACME_TIME": str(t), "HTTP_X_ACME_ID": tag}


def stripelike(secret, body, t, tag):
    sig = mac(secret.encode(), b"%d." % t + body, "sha1").hex()
    return {"HTTP_X_LIKE": "at=%d;s=%s" % (t, sig)}


PLAIN = "a secret's text"
# endpoint, provider, signs, its header, secret, expected id, expected type
ROWS = [
    ("stripe", "stripe", stripe, "HTTP_STRIPE_SIGNATURE", "whsec_x", "evt_%s", "thing.done"),
    ("standard", "standard-webhooks", standard("WEBHOOK"), "HTTP_WEBHOOK_SIGNATURE", whsec("a"),
     "msg_%s", "thing.done"),
    ("svix", "standard-webhooks", standard("SVIX"), "HTTP_SVIX_SIGNATURE", whsec("b"), "msg_%s",
     "thing.done"),
    ("github", "github", github, "HTTP_X_HUB_SIGNATURE_256", PLAIN, "gh-%s", "push"),
    ("gitlab", "gitlab", gitlab, "HTTP_X_GITLAB_TOKEN", PLAIN, "gl-%s", "Push Hook"),
    ("gitlab2", "gitlab", gitlab_signed, "HTTP_WEBHOOK_SIGNATURE", whsec("c"), "msg_%s",
     "Push Hook"),
    ("shopify", "shopify", shopify, "HTTP_X_SHOPIFY_HMAC_SHA256", PLAIN, "wh-%s", "orders/paid"),
    ("shopify2", "shopify", shopify_events, "HTTP_SHOPIFY_HMAC_SHA256", PLAIN, "se-%s", "Product"),
    ("slack", "slack", slack, "HTTP_X_SLACK_SIGNATURE", PLAIN, "evt_%s", "thing.done"),
    ("square", "square", square, "HTTP_X_SQUARE_HMACSHA256_SIGNATURE", PLAIN, "evt_%s",
     "thing.done"),
    ("paddle", "paddle", paddle, "HTTP_PADDLE_SIGNATURE", PLAIN, "evt_%s", "thing.done"),
    ("lemon", "lemonsqueezy", lemonsqueezy, "HTTP_X_SIGNATURE", PLAIN, None, "order_created"),
    ("razorpay", "razorpay", razorpay, "HTTP_X_RAZORPAY_SIGNATURE", PLAIN, "rp-%s", "thing.done"),
    ("woo", "woocommerce", woocommerce, "HTTP_X_WC_WEBHOOK_SIGNATURE", PLAIN, None,
     "order.updated"),
    ("twilio", "twilio", twilio, "HTTP_X_TWILIO_SIGNATURE", PLAIN, "tw-%s", "callback"),
    ("acme", "hmac", acme, "HTTP_X_ACME_SIGN", PLAIN, "%s", "thing.done"),
    ("like", "hmac", stripelike, "HTTP_X_LIKE", PLAIN, "evt_%s", "fixed"),
]
MORE = {
    "square": "url = %ssquare\n" % URL,
    "twilio": "url = %stwilio\n" % URL,
    "acme": "sender = acme\nheader = X-Acme-Sign\nprefix = sha512:\nhash = sha512\n"
            "encoding = base64\nsigned = acme:{id}|{time}|{body}\ntimestamp = X-Acme-Time\n"
            "id = header:X-Acme-Id\ntype = body:type\n",
    "like": "header = X-Like\nprefix = s=\ntimestamp = at=\nseparator = semicolon\nhash = sha1\n"
            "signed = {time}.{body}\nid = body:event_id\nid = digest\ntype = is:fixed\n",
}
