"""Signs a forward as src/sdk/protocol.md specifies, independently of hookonce and of the libraries."""
import hashlib
import hmac
import time

import hook

KEY = "0123456789abcdef" * 4
SECRET = hook.SECRET


def signature(body, key=KEY, secrets=(SECRET,), age=0, trial=""):
    """The value of Hookonce-Signature, made age seconds ago."""
    now, digest = int(time.time()) - age, hashlib.sha256(body).hexdigest()
    text = ("hookonce:%s:%d:%s:%s" % (key, now, digest, trial)).encode("latin-1")
    macs = [hmac.new(secret.encode(), text, hashlib.sha256).hexdigest() for secret in secrets]
    return ",".join(["t=%d" % now, "sha256=" + digest, *("v1=" + mac for mac in macs)])


def headers(body, key=KEY, trial=""):
    """The headers of a forwarded Stripe event, or without a key, those of Stripe's own delivery."""
    result = {"Content-Type": "application/json", "Stripe-Signature": hook.sign(body)}
    if key is not None:
        result.update({"Hookonce-Key": key, "Hookonce-Signature": signature(body, key, trial=trial)})
    return {**result, "Hookonce-Trial": trial} if trial else result
