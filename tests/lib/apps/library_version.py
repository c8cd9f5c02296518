"""The version that the applications' libraries must report."""
import subprocess

import hook

VERSION = subprocess.check_output([hook.ROOT + "/src/sdk/version.sh"], text=True).strip()
