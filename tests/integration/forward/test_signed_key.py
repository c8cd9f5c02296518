"""Guarantee 5 for an application's marks: Hookonce-Signature, verified as src/sdk/protocol.md specifies."""
import os

import hook
from forward_case import STRIPE, Forward, event
from marking_route import key_is_signed
from receiver import KEY

SINK_SECRET, NEW_SINK_SECRET = "whsec_" + KEY, "whsec_" + KEY[::-1].lstrip("=").ljust(28, "A")


class SignedKey(Forward):
    def signers(self, request):
        return [secret for secret in (hook.SECRET, "whsec_next", SINK_SECRET, NEW_SINK_SECRET) if key_is_signed(request, secret)]

    def trial(self, *args, **variables):
        run = self.hookonce(*args, code=None, **variables)
        self.assertEqual(run.returncode, 0, run)
        return self.signers(self.app.requests[-1])

    def test_every_secret_of_the_endpoint_signs(self):
        self.forward("header = Hookonce_Signature: mine", endpoint="secret = whsec_next")
        self.deliver(event("evt_1", text="é"))
        request, = self.dispatch()
        self.assertEqual(self.signers(request), [hook.SECRET, "whsec_next"])
        self.assertEqual((request.headers["Hookonce_Signature"], request.headers["Hookonce-Trial"]), (None, None))

    def test_the_sinks_secrets_replace_the_endpoints(self):
        self.forward("secret = " + SINK_SECRET, "secret = " + NEW_SINK_SECRET)
        self.deliver(event("evt_1"))
        self.assertEqual(self.signers(*self.dispatch()), [SINK_SECRET, NEW_SINK_SECRET])

    def test_a_sender_cannot_ask_for_a_rollback(self):
        self.forward()
        self.deliver(event("evt_1"), HTTP_HOOKONCE_TRIAL="rollback", HTTP_HOOKONCE_SIGNATURE="t=1")
        request, = self.dispatch()
        self.assertEqual((self.signers(request), request.headers["Hookonce-Trial"]), ([hook.SECRET], None))

    @hook.long
    def test_test_commands_sign_as_the_dispatcher_would(self):
        self.write_conf("%sforward = plain\nforward = own\n%s%s" % (STRIPE, self.sink("plain"), self.sink("own", "secret = " + SINK_SECRET)))
        self.deliver(event("evt_1"))
        path = os.path.join(hook._scratch, self.db.name + ".json")
        with open(path, "wb") as file:
            file.write(event("evt_1"))
        for command in ("trigger", "stripe", "invoice.paid"), ("send", path), ("send", "--event", "evt_1"):
            for route, secret in ("/plain", hook.SECRET), ("/own", SINK_SECRET):
                self.assertEqual(self.trial(*command, "--url", self.app.url + route), [secret], command)
        given = "trigger", "stripe", "invoice.paid", "--url", self.app.url + "/own", "--secret", hook.SECRET
        self.assertEqual(self.trial(*given), [hook.SECRET])
        self.assertEqual(self.trial(*given, HOOKONCE_SECRET=" %s \n" % SINK_SECRET), [hook.SECRET, SINK_SECRET])
