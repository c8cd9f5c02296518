"""{secret} in a configuration is substituted, or hookonce config refuses it."""
from scheme_case import Shape, mac

SECRET = "s3cret-Token_1"
ENDPOINT = "[endpoint t]\npath = /t\nprovider = hmac\nsecret = %s\nheader = X-Sign\nid = body:id\ntype = is:update\n" % SECRET


class SecretPlaceholder(Shape):
    def test_it_is_refused_where_it_is_not_substituted(self):
        for lines in ("prefix = {secret}:", "signed = {url}{body}\nurl = https://shop.test/t/{secret}", "reply = OK {secret}", "type = is:{secret}",
                      'challenge = body:c\nchallenge_answer = {"token":"{secret}"}', "verify_token = {secret}", "forward = http://127.0.0.1:1/{secret}",
                      "forward = http://127.0.0.1:1/\nheader = Authorization: Bearer {secret}", "[sink s]\ntype = exec\ncommand = deploy --token={secret}",
                      "[alerts]\nwebhook = https://chat.test/{secret}"):
            with self.subTest(lines):
                self.assertRegex(self.refused(ENDPOINT + lines + "\n"), "has {secret}, which is not substituted in this key: write .* file:PATH")
        self.assertIn("is a placeholder", self.refused(ENDPOINT + "[sink s]\ntype = http\nurl = http://127.0.0.1:1/\nsecret = {secret}\n"))

    def test_an_upgrade_does_not_stop_deliveries(self):
        """Earlier releases took it literally."""
        responder, body = self.start(ENDPOINT + "forward = http://127.0.0.1:1/{secret}\n"), b'{"id": "1"}'
        self.assertAnswer(responder.post("/t", body, {"HTTP_X_SIGN": mac(SECRET, body).hex()}), 200, "accepted")

    def test_a_command_keeps_its_own_syntax(self):
        self.write_conf(ENDPOINT + "[sink s]\ntype = exec\ncommand = sh -c \"jq '{secret}'; echo ${secret}\"\n")
        self.hookonce("config")

    def test_in_signed_it_is_part_of_an_hmac(self):
        """config warns that this is no plain hash."""
        responder, body = self.start(ENDPOINT + "signed = {secret}{body}\n"), b'{"id": "1"}'
        self.assertRegex(self.hookonce("config", code=None).stdout, "# line 9: signed has {secret}.* plain hash .* add algorithm = hash")
        self.assertAnswer(responder.post("/t", body, {"HTTP_X_SIGN": mac(SECRET, SECRET.encode() + body).hex()}), 200, "ignored")
