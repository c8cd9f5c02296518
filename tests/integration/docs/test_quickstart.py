"""The tutorial, followed by an ordinary user in a copy of the clone."""
import os
import re
import unittest

import foreground
import hook
import walkthrough

STEPS = [step for step in walkthrough.steps("quickstart") if re.match(r"\d\. ", step.heading)]
COMMANDS = [line for step in STEPS if step.language == "sh" for line in step.code.replace("\\\n", "").splitlines()]


class Tutorial(unittest.TestCase):
    def test_it_is_short(self):
        self.assertIn("hookonce trigger", "\n".join(COMMANDS[:3]))
        self.assertIn("hookonce check-route", "\n".join(COMMANDS[:8]))
        self.assertNotRegex("\n".join(COMMANDS), "&&|;|sudo")

    @hook.slow
    def test_every_step(self):
        """Only the ports and the build directory differ. A block of text without a command is from the terminal of serve."""
        user, build = foreground.User(self), os.path.basename(hook.BUILD)
        hook.copy_tree(user.home, build, "Makefile", "LICENSE", "src", "include", "db", "tests/packages.sh", "tests/tools")
        user.take_ownership()
        shop_port, port = hook.free_port(), hook.free_port()
        places = {":3000": ":%d" % shop_port, ":8080": ":%d" % port, "/home/me": user.home, "build/": build + "/",
                  "make shop": "make shop B=%s SHOP_PORT=%d" % (build, shop_port), " serve ": " serve --port %d " % port}

        def adapt(text):
            return text and re.sub("|".join(places), lambda found: places[found[0]], text)
        steps = [step._replace(code=adapt(step.code), shown=adapt(step.shown)) for step in STEPS]
        for step, listener in zip(steps, (shop_port, port)):
            job = user.start("sh", "-c", "exec " + step.code)
            job.expect(lambda output: walkthrough.is_shown(output, step.shown) and hook.listens(listener))
        terminal = walkthrough.Terminal(user.command("bash"))
        self.addCleanup(terminal.close)
        for step in steps[2:]:
            if step.language == "sh":
                terminal.follow(step)
            else:
                job.expect(lambda output: set(walkthrough.masked(step.code)) <= set(walkthrough.masked(output)))
        self.assertEqual(job.interrupt(), 0, job.output)
