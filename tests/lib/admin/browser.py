"""A real browser without a window: Debian's Chromium, driven by its DevTools protocol through two pipes.

    with Browser() as b:
        b.open("http://anna:pw@127.0.0.1:8080/hooks/")
        b.operate("Retry 3 events")
"""
import base64
import json
import os
import shutil
import subprocess
import tempfile
import time

import hook
import npm

PROGRAM = shutil.which("chromium")
# It looks for its makers' hosts otherwise, and finds none in a closed network.
OPTIONS = ("--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update",
           "--disable-sync", "--hide-scrollbars", "--remote-debugging-pipe")


class Browser:
    def __init__(self):
        self.folder = tempfile.mkdtemp(prefix="hookbrowser")
        to, self.to = os.pipe()
        self.answers, answers = os.pipe()
        root = ["--no-sandbox"] if os.geteuid() == 0 else []  # it does not start as root with one
        self.process = subprocess.Popen(["bash", "-c", 'exec "$@" 3<&%d 4>&%d' % (to, answers), "sh", PROGRAM, *OPTIONS, *root,
                                         "--user-data-dir=" + self.folder, "about:blank"],
                                        pass_fds=(to, answers), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        os.close(to)
        os.close(answers)
        self.serial, self.data, self.session, self.events = 0, b"", None, []
        target = next(t for t in self.call("Target.getTargets")["targetInfos"] if t["type"] == "page")
        self.session = self.call("Target.attachToTarget", targetId=target["targetId"], flatten=True)["sessionId"]
        for part in ("Page", "Runtime", "Log"):
            self.call(part + ".enable")
        self.call("Page.setDownloadBehavior", behavior="allow", downloadPath=self.folder)

    def __enter__(self):
        return self

    def __exit__(self, *error):
        self.process.terminate()
        self.process.wait()
        os.close(self.to)
        os.close(self.answers)
        shutil.rmtree(self.folder, ignore_errors=True)

    def read(self):
        while b"\0" not in self.data:
            got = os.read(self.answers, 1 << 20)
            if not got:
                raise AssertionError("the browser ended")
            self.data += got
        message, _, self.data = self.data.partition(b"\0")
        return json.loads(message)

    def call(self, method, **params):
        """Runs a method of the protocol; what happens meanwhile is kept in events."""
        self.serial += 1
        message = {"id": self.serial, "method": method, "params": params, **({"sessionId": self.session} if self.session else {})}
        os.write(self.to, json.dumps(message).encode() + b"\0")
        while True:
            answer = self.read()
            if answer.get("id") == self.serial:
                if "error" in answer:
                    raise AssertionError("%s: %s" % (method, answer["error"]))
                return answer["result"]
            self.events.append(answer)

    def loaded(self):
        """Waits for the page or download that is on its way."""
        end = time.monotonic() + hook.PATIENCE
        while not any(e.get("method") in ("Page.loadEventFired", "Page.downloadWillBegin") for e in self.events):
            self.events.append(self.read())
            assert time.monotonic() < end, "the page does not load"
        self.events = [e for e in self.events if e.get("method") == "Log.entryAdded"]

    def open(self, url):
        self.events = []
        self.call("Page.navigate", url=url)
        self.loaded()

    def complaints(self):
        """What the browser's console says, such as what the page's policy forbids."""
        return [e["params"]["entry"]["text"] for e in self.events if e.get("method") == "Log.entryAdded"]

    def ask(self, script):
        got = self.call("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in got, got
        return got["result"].get("value")

    def tab_to(self, condition):
        """Presses Tab until the focused element e meets the condition."""
        for _ in range(300):
            self.key("Tab", 9)
            if self.ask("(e => %s)(document.activeElement)" % condition):
                return
        raise AssertionError("Tab does not reach %s in:\n%s" % (condition, self.ask("document.body.innerText")))

    def operate(self, step):
        """By keyboard alone: activates the next control with this text, or for (selector, text) types into the next such field."""
        if isinstance(step, tuple):
            self.tab_to("e.matches(%s)" % json.dumps(step[0]))
            for letter in step[1]:
                self.key(letter, ord(letter) if letter == " " else 0, letter)
            return
        self.tab_to("e.textContent.trim() == %s" % json.dumps(step))
        navigates = self.ask("!document.activeElement.matches('summary')")
        self.events = []
        self.key("Enter", 13, "\r")
        if navigates:
            self.loaded()

    def overflow(self, width):
        """The page if it is wider than the window, and the cards that are narrower than their content."""
        return self.ask("[...document.querySelectorAll('html, .card')].filter(e => e.scrollWidth > Math.min(%d, e.clientWidth + 1))"
                        ".map(e => `overflow of ${e.tagName}: ${e.scrollWidth}`)" % width)

    def broken_words(self, pattern):
        """The visible matches of a regular expression that are split across lines."""
        return self.ask("""(pattern => {
            const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT), range = new Range(), broken = [];
            while (texts.nextNode()) {
                for (const match of texts.currentNode.data.matchAll(new RegExp(pattern, 'g'))) {
                    range.setStart(texts.currentNode, match.index);
                    range.setEnd(texts.currentNode, match.index + match[0].length);
                    if (texts.currentNode.parentElement.checkVisibility() && new Set([...range.getClientRects()].map(r => r.top)).size > 1)
                        broken.push(match[0]);
                }
            }
            return broken;
        })(%s)""" % json.dumps(pattern))

    def violations(self):
        """What axe-core finds, best practices included."""
        if not self.ask("'axe' in window"):
            with open(os.path.join(npm.install("axe-core@4.14.2"), "node_modules/axe-core/axe.min.js")) as f:
                self.ask(f.read() + ";0")
        options = {"resultTypes": ["violations"]}
        return self.ask("axe.run(%s).then(r => r.violations.map(v => v.id + ': ' + v.nodes[0].html))" % json.dumps(options))

    def key(self, name, code, text=""):
        self.call("Input.dispatchKeyEvent", type="keyDown", key=name, windowsVirtualKeyCode=code, text=text)
        self.call("Input.dispatchKeyEvent", type="keyUp", key=name, windowsVirtualKeyCode=code)

    def look(self, width, dark):
        """As wide as a phone or a screen, by day or by night."""
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=900, deviceScaleFactor=1, mobile=width < 600)
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def picture(self, path):
        """The whole page as a PNG file."""
        size = self.call("Page.getLayoutMetrics")["cssContentSize"]
        png = self.call("Page.captureScreenshot", captureBeyondViewport=True, clip={**size, "x": 0, "y": 0, "scale": 1})
        with open(path, "wb") as f:
            f.write(base64.b64decode(png["data"]))
