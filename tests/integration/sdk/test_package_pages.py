"""The pages inside the applications' packages, as a developer reads them after the installation."""
import pathlib
import re
import shutil
import tempfile
import unittest

import guides
import hook


class Pages(unittest.TestCase):
    def unpack(self, package):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.unpack_archive(package, directory, "zip" if package.suffix in (".zip", ".whl") else "tar")
        if package.suffix == ".gem":
            shutil.unpack_archive(directory / "data.tar.gz", directory)
        return [*directory.rglob("*.md"), *directory.rglob("METADATA")]

    def test_they_lead_to_the_guides(self):
        packages = list(pathlib.Path(hook.BUILD, "sdk/packages").iterdir())
        self.assertEqual(len(packages), 5)
        for package in packages:
            pages = self.unpack(package)
            self.assertEqual(guides.broken_links(pages), [])
            text = "".join(page.read_text() for page in pages)
            self.assertIn("`guides/apps/", text, package.name)
            self.assertIn("## Where the guides are", text, package.name)
            for file, fragment in re.findall(r"`guides/([^`#]+)#?([^`]*)`", text):
                self.assertIn(fragment, {"", *guides.anchors(guides.DIRECTORY / file)}, file)
