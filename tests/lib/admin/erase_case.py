"""What the tests of erase and of the search share: rows that are written directly, and checks of what remains."""
import contextlib
import hashlib
import json
import os
import re
import subprocess
import urllib.parse

import cli_case
import hook

KIM = "kim@example.com"


def literal(value):
    return "'%s'" % (value if isinstance(value, str) else json.dumps(value)).replace("'", "''")


class Case(cli_case.HandsCase):
    def insert(self, table, **values):
        values = {name: literal(value) for name, value in values.items() if value is not None}
        self.db.sql("INSERT INTO %s (%s) VALUES (%s)" % (table, ", ".join(values), ", ".join(values.values())))

    def receipt(self, event_id, payload, **more):
        self.insert("webhook_inbox", **{"provider": "acme", "endpoint": "shop", "event_id": event_id, "event_type": "t",
                                        "payload": payload, "received_at": "yesterday", "processed_at": "yesterday", **more})

    def message(self, key, payload, **more):
        self.insert("outbox", **{"aggregate_type": "A", "aggregate_id": "a", "event_type": "T", "payload": payload,
                                 "idempotency_key": key, "published_at": "yesterday", **more})

    def intact(self):
        return sorted(row[0] for row in self.db.sql("SELECT event_id FROM webhook_inbox WHERE payload <> '{}' OR raw_body IS NOT NULL"))

    def find(self, word):
        """Searches twice, because the first search builds the index that the second uses."""
        first, second = ([row["event_id"] for row in json.loads(self.ok("find", "--json", "--limit", "1000", word))] for _ in range(2))
        self.assertEqual(first, second)
        return sorted(first)

    def dump(self):
        text = subprocess.run(["pg_dump", "--data-only", self.db.url], capture_output=True, text=True, check=True).stdout
        return re.sub(r"(?m)^\\(un)?restrict .*", "", text)

    def purge_role(self):
        env, name = self.role()
        hook.psql(self.db.url, "\\set purge %s\n" % name + hook.include("db/roles.sql"))
        return env["DATABASE_URL"]

    @contextlib.contextmanager
    def while_erase_asks(self, url=None):
        """Runs the block after erase has shown its matches, and then confirms. Leaves the rest of the output in self.printed."""
        keyboard, terminal = os.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        with subprocess.Popen([hook.OPERATOR, "erase", "--database", url or self.db.url, KIM], env=self.env, stdin=terminal, stdout=subprocess.PIPE) as run:
            while run.stdout.read(1) not in (b"?", b""):
                pass
            try:
                yield
            finally:
                os.write(keyboard, b"y\n")
            self.printed = run.stdout.read().decode()
        self.assertEqual(run.returncode, 0)

    def assertGone(self, *addresses):
        dump = self.dump().lower()
        for address in addresses:
            for form in (address, urllib.parse.quote(address)):
                self.assertNotIn(form.lower(), dump)
                self.assertNotIn(form.encode().hex(), dump)
            number = int.from_bytes(hashlib.md5(address.lower().encode()).digest()[:4], "big", signed=True)
            self.assertEqual(self.db.count("hookonce_index", "%d = ANY (words)" % number), 0)
