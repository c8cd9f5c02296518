"""make check-javascript: runs tsc --strict on the Node package's sources, and on a program that uses its types with every library."""
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile

import hook
import sdk_node
import skips

SOURCES = pathlib.Path(hook.ROOT, "src/sdk/node")
OPTIONS = {"strict": True, "noEmit": True, "allowJs": True, "checkJs": True, "module": "nodenext", "target": "es2025", "lib": ["es2025"],
           "types": ["node"], "allowImportingTsExtensions": True}

with skips.outside_pytest(), tempfile.TemporaryDirectory() as name:
    project = pathlib.Path(name)
    sdk_node.create_project(project, prisma=True, package=SOURCES)
    shutil.copytree(SOURCES, project / "src")
    shutil.copy(pathlib.Path(hook.TESTS, "data/stacks/node_types.mts"), project)
    status = 0
    # Drizzle's declarations name optional packages, so only the package's own declarations can be checked in full.
    for include, skip in ("src", False), ("node_types.mts", True):
        (project / "tsconfig.json").write_text(json.dumps({"compilerOptions": {**OPTIONS, "skipLibCheck": skip}, "include": [include]}))
        status |= subprocess.call(["node", "node_modules/typescript/bin/tsc"], cwd=project)
    sys.exit(status)
