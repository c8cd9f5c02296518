"""Receipts, a pooler and a standby for tests of tail, export and search."""
import os
import tempfile

import hook
import pooler


def insert(count=1, **columns):
    """An INSERT of processed receipts; columns are SQL expressions of n."""
    columns = {"provider": "'stripe'", "endpoint": "'shop'", "event_id": "'evt_' || n", "event_type": "'a.b'", "payload": "'{}'",
               "processed_at": "now()", **columns}
    return "INSERT INTO webhook_inbox (%s) SELECT %s FROM generate_series(1, %d) AS n" % (", ".join(columns), ", ".join(columns.values()), count)


def pooled_url(case):
    pool = pooler.Pooler(os.path.realpath(hook.SERVER) + "/sock")
    case.addCleanup(pool.close)
    return pool.url(case.db.name)


def standby_url(case):
    directory = tempfile.mkdtemp(prefix="hookstandby", dir="/var/tmp")
    os.chmod(directory, 0o755)
    case.addCleanup(hook.cluster, "remove", directory)
    hook.cluster("standby", directory, os.path.realpath(hook.SERVER))
    return "host=%s/sock user=postgres dbname=%s" % (directory, case.db.name)
