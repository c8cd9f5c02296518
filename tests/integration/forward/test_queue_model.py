"""Guarantees 1, 2 and 7 for forwards and messages: in random histories of the queue, each application gets what the reference model
says (tests/lib/outbox/queue_model.py), when the retry rule says (queue_schedule.py), and the queue drains. MODEL_SEED=7 repeats one
history; MODEL_SEEDS=1-200 plays many. From seed 1000 on, the sinks have concurrency = 1, and no due delivery may starve. Related
events must then neither overlap nor pass each other, and retries pause after a slow failure. From 2000 on, the forwards have the
default instead, and a route that confirms gets one event of each tenant at a time. From 3000 on, the provider has an order of its own,
and no other ids."""
import contextlib
import os

import pytest

import hook
import simulated_time
from queue_history import History

# With B set to a build of 1.2.0, 11 finds a newer state that is discarded after a restore, 159 a message that an edit drops, and
# 198 a bad event that runs too often beside a good one that is postponed. 195 has tenants, outages and a daemon. The others take turns.
SEEDS = "11,159,195,198,1001,1002,2001,2002,3001"


@pytest.fixture(scope="module")
def clock(cluster):
    return simulated_time.cluster_clock()


@hook.slow
@pytest.mark.parametrize("seed", hook.seeds(os.environ.get("MODEL_SEED") or os.environ.get("MODEL_SEEDS") or SEEDS))
def test_history(clock, seed):
    with contextlib.closing(History(clock, seed)) as history:
        history.play()
