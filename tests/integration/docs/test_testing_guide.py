"""The example in "Testing" is a test that passes."""
import unittest

import guides


class Example(unittest.TestCase):
    def test_it_passes(self):
        module = {}
        exec(guides.blocks("testing", "A whole test")[0], module)
        result = unittest.defaultTestLoader.loadTestsFromTestCase(module["Forwarding"]).run(unittest.TestResult())
        self.assertEqual((result.testsRun, result.errors, result.failures), (1, [], []))
