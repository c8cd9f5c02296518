"""make check-javascript: runs ESLint's recommended rules on the Node package, the examples and the tests' scripts."""
import os
import subprocess
import sys

import hook
import npm

modules = os.path.join(npm.install("eslint@10.17.0", "@eslint/js@10.0.1", "globals@17.16.0"), "node_modules")
sys.exit(subprocess.call([os.path.join(modules, ".bin/eslint"), "--config", "tests/tools/eslint.config.cjs", "src/doc", "src/sdk", "tests"],
                         cwd=hook.ROOT, env={**os.environ, "NODE_PATH": modules}))
