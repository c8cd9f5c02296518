"""Base class for tests of lists whose elements each carry a secret or a signature."""
import base64
import json
import random

import hook
from forward_case import Forward

ONE, TWO = "Aq8sLk2mZx7Vb4Nc9Rt5Yw1E", "Bz1pQw3eRt5Yu7Io9As2Df4G"


def noise(seed, size):
    """Text that cannot be compressed, like a token or encrypted content."""
    return base64.urlsafe_b64encode(random.Random(seed).randbytes(size * 3 // 4)).decode()


def notification(name, secret=ONE, **more):
    return {"id": str(name), "subscriptionId": "s", "changeType": "created", "clientState": secret, **more}


def tokens(count):
    return [noise(n, 1600) for n in range(count)]


class Graph(Forward):
    def section(self, *keys, secrets=(ONE, TWO), provider="microsoft-graph"):
        return "\n".join(("[endpoint m]", "path = /m", "provider = " + provider, "forward = %s/app" % self.app.url,
                          *("secret = " + secret for secret in secrets), *keys, ""))

    def request(self, body, **more):
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        return hook.variables(body, path="/m", **more), body

    def post(self, body, **more):
        return hook.cgi(self.env, *self.request(body, **more))

    def forwarded(self):
        return [json.loads(request.body) for request in self.dispatch()]
