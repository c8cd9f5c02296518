"""The recipes of forwarding.md, run as printed."""
import json
import os
import pathlib
import subprocess

import example_apps
import guides
import hook
from forward_case import STRIPE, Forward
from scheme_case import mac

GITHUB = "[endpoint code]\npath = /github\nprovider = github\nsecret = k\n"


@hook.slow
class Recipes(Forward):
    def shell(self, script):
        env = {**self.env, "PATH": hook.BUILD + ":" + os.environ["PATH"], "STRIPE_WEBHOOK_SECRET": hook.SECRET}
        subprocess.run(["sh", "-ec", script], env=env, cwd=self.dir, check=True, timeout=hook.PATIENCE)

    def notify(self, name, branch, outcome):
        self.post_event("push", name, {"ref": "refs/heads/" + branch, "after": name}, outcome)

    def post_event(self, event_type, name, members, outcome):
        body = json.dumps(members).encode()
        headers = {"X-GitHub-Event": event_type, "X-GitHub-Delivery": name, "X-Hub-Signature-256": "sha256=" + mac("k", body).hex()}
        self.assertAnswer(hook.cgi(self.env, hook.variables(body, path="/github", headers=headers), body), 200, outcome)

    def push(self, name, build=""):
        pathlib.Path(self.dir, "origin/build").write_text("#!/bin/sh\necho %s >>../builds\n%s\n" % (name, build))
        self.shell("cd origin; chmod +x build; git add build; git -c user.name=a -c user.email=a@example.org commit -qm " + name)
        self.notify(name, "main", "accepted")

    def test_deploy(self):
        """A broken push does not block its fix, two dispatchers never overlap, and waiting pushes make one build."""
        self.write_conf(GITHUB + guides.blocks("forwarding", "Deploy on push")[0].replace("/srv", self.dir))
        self.shell("git init -qb main origin; git clone -q origin site")
        builds = pathlib.Path(self.dir, "builds")
        self.push("broken", "exit 1")
        self.dispatch()
        self.assertEqual(set(builds.read_text().split()), {"broken"})
        builds.write_text("")
        self.push("slow", "until [ -e ../finish ]; do sleep 0.05; done")
        with subprocess.Popen([hook.OPERATOR, "dispatch", "--drain"], env=self.env, umask=0o077):
            try:
                hook.wait_for(builds.read_text, what="the slow build")
                self.push("superseded")
                self.push("newest")
                self.notify("feature", "feature", "ignored")
                self.dispatch()
                self.assertEqual(builds.read_text().split(), ["slow"])
            finally:
                self.shell("touch finish")
        self.assertEqual(builds.read_text().split(), ["slow", "newest"])
        self.assertEqual(os.stat(self.dir + "/site/build").st_mode & 0o777, 0o755)
        self.assertEqual(self.forwards("published_at IS NULL"), [])

    def test_a_failed_build_does_not_undo_a_rollback(self):
        self.write_conf(GITHUB + guides.blocks("forwarding", "Deploy on push")[0].replace("/srv", self.dir))
        self.assertNotIn("# line", self.cli("config"))
        self.shell("git init -qb main origin; git clone -q origin site")
        builds, live = pathlib.Path(self.dir, "builds"), pathlib.Path(self.dir, "site/build")
        for name, build in ("good", ""), ("broken", "echo syntax error >&2; exit 1"):
            self.push(name, build)
            self.dispatch()
        self.assertIn("syntax error", self.hookonce("causes", code=None).stdout)
        self.shell("git -C site reset -q --hard HEAD^")
        self.db.set_state("due", "published_at IS NULL")
        self.dispatch()
        self.assertEqual((builds.read_text().split(), "good" in live.read_text()), (["good", "broken"], True))
        self.push("fix")
        self.dispatch()
        self.assertEqual((builds.read_text().split(), self.forwards("published_at IS NULL")), (["good", "broken", "fix"], []))

    def test_a_value_from_the_event_stays_text(self):
        self.write_conf(GITHUB + guides.blocks("forwarding", "Pass a value from the event")[0].replace("/srv/site", self.dir))
        script, tags = pathlib.Path(self.dir, "release"), pathlib.Path(self.dir, "tags")
        script.write_text("#!/bin/sh\nprintf '%%s\\n' \"$@\" >>%s\n" % tags)
        script.chmod(0o755)
        tag = "v1 * $(echo a);`echo b`'\""
        for name, release in ("tagged", {"tag_name": tag}), ("untagged", {}):
            self.post_event("release", name, {"action": "published", "release": release}, "accepted")
        self.dispatch()
        self.assertEqual(tags.read_text(), tag + "\n")

    def test_local_development(self):
        commands = guides.blocks("quickstart", "Send an event straight to your route")[0].replace("sudo ", "")
        self.write_conf(STRIPE)
        self.deliver(example_apps.checkout("5"), "ignored")
        self.shell(commands.replace(example_apps.GUIDE_URL, self.app.url) * 2)
        self.assertEqual([json.loads(request.body)["type"] for request in self.app.requests], ["checkout.session.completed"] * 4)

    def test_backfill_and_replay(self):
        self.db.sql(example_apps.TABLE)
        example = example_apps.Application(example_apps.php, self.db.url)
        self.addCleanup(example.kill)
        self.write_conf(STRIPE)
        self.deliver(example_apps.checkout("1"), "ignored")
        self.write_conf(STRIPE + example_apps.configuration(example.url))
        backfill = guides.blocks("forwarding", "Backfill stored events")[0].strip().replace("sudo ", "")
        for command, orders in ((backfill, 1), (backfill, 1), ("hookonce retry --processed evt_1", 2)):
            self.shell(command + " --yes; hookonce dispatch --drain")
            self.assertEqual(self.db.count("orders"), orders, command)
