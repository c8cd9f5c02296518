"""Every fuzz target builds, and its assertions hold for the seeds and the inputs that make fuzz found."""
import glob
import os
import subprocess
import tempfile

import hook


class Targets(hook.Case):
    @hook.slow
    def test_seeds(self):
        corpus = self.enterContext(tempfile.TemporaryDirectory())
        subprocess.run([hook.TESTS + "/fuzz/seeds.py", corpus], check=True)
        targets = {os.path.basename(name)[:-2] for name in glob.glob(hook.TESTS + "/fuzz/*.c")} - {"input"}
        self.assertEqual(set(os.listdir(corpus)), targets)
        for target in sorted(targets):
            run = subprocess.run([os.path.join(hook.BUILD, "replay_" + target), *sorted(glob.glob("%s/%s/*" % (corpus, target)))],
                                 env=hook.environment(self.db), capture_output=True, errors="replace", timeout=hook.PATIENCE)
            self.assertEqual(run.returncode, 0, run.stderr[-1000:])
