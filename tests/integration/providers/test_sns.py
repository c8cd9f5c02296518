"""Amazon SNS, and SES through it."""
import json
import pathlib
import subprocess

import hook
import npm
import receiver
import sns
from scheme_case import Shape

OTHER_TOPIC = sns.TOPIC.replace("123456789012", "210987654321")


class Sns(Shape):
    def setUp(self):
        super().setUp()
        self.env["TMPDIR"], self.confirmation, self.pem = self.dir, 200, sns.certificate()
        self.serve()

    def serve(self, tls=None):
        self.aws = receiver.Receiver(lambda call: (200, {}, self.pem) if call.path == sns.CERT_PATH else self.confirmation, tls)
        self.addCleanup(self.aws.close)
        self.server = self.start(sns.section(self.aws.url))

    def message(self, **members):
        return sns.message(self.aws.url, **members)

    def post(self, message):
        variables, body = sns.request(message)
        return self.server.post("/webhooks/sns", body, variables)

    def calls(self):
        return [call.path for call in self.aws.requests]

    def subscription(self, **members):
        return self.message(**{"Type": "SubscriptionConfirmation", "Token": "t", "SubscribeURL": self.aws.url + "/?Token=t", **members})

    def test_headers_are_stored(self):
        variables, body = sns.request(self.message())
        headers = {"HTTP_X_AMZ_SNS_MESSAGE_TYPE": "Notification", "HTTP_X_AMZ_SNS_TOPIC_ARN": sns.TOPIC}
        self.assertAnswer(self.server.post("/webhooks/sns", body, {**variables, **headers}), 200)
        self.assertCountEqual(self.db.sql("SELECT key FROM webhook_inbox, jsonb_each(request -> 'headers')"),
                              [("x-amz-sns-message-type",), ("x-amz-sns-topic-arn",)])

    def test_signature(self):
        """Guarantees 2 and 5."""
        for version, outcome in ("1", "ignored"), ("2", "duplicate"):
            message = self.message(SignatureVersion=version, Subject="Zoë", Message='a\n"\\u0000 \0 \U0001f600')
            for name in sns.SIGNED:
                self.assertAnswer(self.post({**message, name: "changed"}), 400, "signature_mismatch")
            self.assertAnswer(self.post(message), 200, outcome)
        self.assertAnswer(self.post(self.message(MessageId="m2", Subject=None)), 200, "ignored")
        self.assertEqual(self.receipts(), [("m1", "Notification", "2"), ("m2", "Notification", "1")])
        self.assertEqual((self.calls(), self.db.count("webhook_reviews")), ([sns.CERT_PATH], 0))

    def test_rejected_without_a_call(self):
        good, url = self.message(), self.aws.url
        self.assertAnswer(self.post({"raw": "delivery"}), 400, "signature_missing")
        for change in {"SignatureVersion": "3"}, {"Signature": "AAAA"}, {"Subject": 7}, {"MessageId": None}, {"SigningCertURL": ""}:
            self.assertAnswer(self.post({**good, **change}), 400, "signature_malformed")
        for wrong in url.replace("//", "//user@") + sns.CERT_PATH, url + "/a/b.pem", url + "/?a=.pem", url + "/a.pem?b", url + "/a":
            self.assertAnswer(self.post({**good, "SigningCertURL": wrong}), 400, "signature_mismatch")
        self.assertEqual(self.calls(), [])

    def test_other_topic(self):
        """Guarantee 5: AWS signs for every account."""
        for topic in OTHER_TOPIC, sns.TOPIC + "2", sns.TOPIC[:-1]:
            self.assertAnswer(self.post(self.subscription(TopicArn=topic)), 400, "signature_mismatch")
        self.assertEqual(self.calls(), [])
        self.server = self.start(sns.section(self.aws.url) + "secret = %s\n" % OTHER_TOPIC)
        self.assertAnswer(self.post(self.message(TopicArn=OTHER_TOPIC)), 200, "ignored")

    def test_members_cannot_be_split_differently(self):
        ours = self.message()
        theirs = self.message(TopicArn=OTHER_TOPIC, Message=sns.signed_text(ours)[len("Message\n"):-1])
        split = {**ours, "Signature": theirs["Signature"], "Type": sns.signed_text(theirs).partition("\nType\n")[2][:-1]}
        self.assertEqual(sns.signed_text(split), sns.signed_text(theirs))
        self.assertAnswer(self.post(split), 400, "signature_malformed")

    def test_host_comes_from_the_topic(self):
        """Without api, the host that a message names is not called."""
        self.server = self.start(sns.section("").replace("api = \n", ""))
        self.assertAnswer(self.post(self.message()), 400, "signature_mismatch")
        self.assertEqual(self.calls(), [])
        self.assertIn("is not a topic ARN", self.refused(sns.section(self.aws.url) + "secret = whsec_x\n"))

    def test_expired_certificate(self):
        config = pathlib.Path(self.dir, "ca.conf")
        config.write_text("[own]\ndatabase = {0}/index\nserial = {0}/serial\nnew_certs_dir = {0}\npolicy = any\n[any]\ncommonName = supplied\n".format(self.dir))
        pathlib.Path(self.dir, "index").touch()
        self.pem = sns.with_key("ca", "-batch", "-config", config, "-name", "own", "-selfsign", "-rand_serial", "-md", "sha256",
                                "-startdate", "200101000000Z", "-enddate", "210101000000Z", "-in", "/dev/stdin", "-keyfile",
                                text=sns.with_key("req", "-new", "-subj", "/CN=sns.amazonaws.com", "-key"))
        self.assertAnswer(answer := self.post(self.message()), 503, "certificate_unavailable")
        self.assertIn("expired", answer.log)

    def test_ses_types(self):
        types = {'{"eventType": "Rendering Failure"}': "Rendering Failure", '{"notificationType": "Bounce"}\n': "Bounce",
                 '{"eventType": 7}': "Notification", '{"eventType": "Open"': "Notification", "": "Notification"}
        for n, text in enumerate(types):
            self.assertAnswer(self.post(self.message(MessageId=str(n), Message=text)), 200, "ignored")
        self.assertEqual([row[1] for row in self.receipts()], list(types.values()))

    def test_subscription(self):
        self.assertAnswer(self.post(self.subscription()), 200, "ignored")
        self.assertAnswer(self.post(self.subscription(MessageId="m2", Type="UnsubscribeConfirmation")), 200, "ignored")
        self.assertAnswer(self.post(self.subscription(MessageId="m3", SubscribeURL=self.aws.url.replace("//", "//user@") + "/")), 200, "parked")
        self.assertEqual(self.calls(), [sns.CERT_PATH, "/?Token=t"])
        self.confirmation = 500
        self.assertAnswer(self.post(self.subscription(MessageId="m4")), 200, "parked")
        self.assertIn("?Token=t", self.hookonce("show", "m4", code=None).stdout)

    @hook.slow
    def test_aws_validator_agrees(self):
        context, pem = sns.tls(self.dir)
        self.env["SSL_CERT_FILE"] = self.dir + "/tls.pem"
        self.serve(context)
        good = [make(SignatureVersion=version, **members) for version in "12" for make, members in (
            (self.message, {}), (self.message, {"Subject": "Zoë", "Message": "a\n\\ \0 \U0001f600"}), (self.subscription, {}))]
        messages = good + [{**message, "Message": "changed"} for message in good]
        run = subprocess.run(npm.command(str(pathlib.Path(__file__).with_name("sns_validator.js")), "sns-validator@0.3.6"), text=True,
                             input=json.dumps({"ca": pem.decode(), "messages": messages}), capture_output=True, check=True)
        self.assertEqual(json.loads(run.stdout), [None] * 6 + ["The message signature is invalid."] * 6)
        self.assertEqual([self.post(message).status for message in messages], [200] * 6 + [400] * 6)
