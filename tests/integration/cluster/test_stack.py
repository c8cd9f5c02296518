"""make run-cluster in its short form: no acknowledged event is lost or doubled, and nothing is left behind."""
import os
import re
import signal
import subprocess
import unittest

import hook
import process_tree
import stack_load

TOOL = os.path.join(hook.TESTS, "tools/run-cluster.sh")


class Tally(unittest.TestCase):
    @hook.slow
    def test_equal_counts_do_not_hide_a_difference(self):
        acknowledged = [("a", "1"), ("a", "2"), ("b", "3")]
        self.assertEqual(stack_load.tally(acknowledged, [("a", "1"), ("a", "1"), ("a", "3")]),
                         (3, 3, [("a", "2"), ("b", "3")], [("a", "1")], [("a", "3")]))


@hook.slow
class RunCluster(unittest.TestCase):
    def start(self, *arguments):
        tool = self.enterContext(subprocess.Popen([TOOL, *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        self.addCleanup(tool.terminate)
        seen = ""
        for line in tool.stdout:
            seen += line
            if found := re.search(r"starting in (\S+):", line):
                return tool, found[1]
        self.fail(seen)

    def assert_removed(self, directory):
        self.assertFalse(os.path.exists(directory))
        self.assertEqual(process_tree.working_in(directory), [])

    def assert_nothing_lost(self, acknowledged, *arguments):
        tool, directory = self.start(*arguments)
        output = tool.stdout.read()
        self.assertEqual(tool.wait(), 0, output)
        figures = {name: int(number) for name, number in re.findall(r"(?m)^([a-z]+) +(\d+)$", output)}
        self.assertGreaterEqual(figures["acknowledged"], acknowledged, output)
        self.assertEqual([figures[name] for name in ("applied", "lost", "doubled")], [figures["acknowledged"], 0, 0], output)
        self.assert_removed(directory)
        return output

    def test_site_moved_and_leaders_stalled_and_killed(self):
        self.assert_nothing_lost(200, "--sites", "6", "--rate", "15", "--events", "40", "stall", "move", "restart", "kill")

    def test_frozen_leader_wakes_while_the_others_are_down(self):
        self.assertIn("refuses to lead", self.assert_nothing_lost(20, "--sites", "5", "--rate", "5", "--events", "10", "freeze-kill"))

    def test_command_that_outlives_its_session_leader(self):
        """Like a command that a killed server has started. The visitor stands for a user's shell."""
        tree = process_tree.ProcessTree()
        tree.start(["setsid", "--wait", "sh", "-c", "sleep 60 &"]).wait()
        visitor = self.enterContext(subprocess.Popen(["cat"], stdin=subprocess.PIPE, cwd=tree.dir))
        tree.close()
        self.assertEqual(process_tree.working_in(tree.dir), [visitor.pid])

    def test_interrupted(self):
        tool, directory = self.start()
        hook.wait_for(lambda: process_tree.postgres_below(directory), hook.PATIENCE)
        tool.send_signal(signal.SIGINT)
        self.assertEqual(tool.wait(hook.PATIENCE), 130)
        self.assert_removed(directory)
