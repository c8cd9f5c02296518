"""Guarantees 2, 9 and 11 for reconcile: in random histories of a provider's account, it never repeats or drops an event by itself.
tests/lib/reconcile/account_oracle.py has the properties, and what an API cannot reveal. RECONCILE_SEEDS=1-300 plays more histories;
with -rP, each prints its number of reviews and the excuses that it needed."""
import json
import os

import pytest

import account_oracle
import hook
import simulated_time

# Release 1.10.0 loses an event in 10, repeats an effect in 43 and 46, and misses a second webhook in 44, which is for Paddle.
# 0 is healthy, and 1 and 3 have ordinary outages. In 5019, a quiet site behind a proxy has an outage after a purge.
SEEDS = "0,1,3,10,43,44,46,5019"


@pytest.fixture(scope="module")
def clock(cluster):
    return simulated_time.cluster_clock()


@pytest.mark.parametrize("seed", hook.seeds(os.environ.get("RECONCILE_SEEDS", SEEDS)))
def test_history(clock, seed):
    world, excuses = account_oracle.play(seed, clock)
    print(json.dumps({"seed": seed, "reviews": len(world.reviews_opened), "violations": sorted(world.violations), "excuses": sorted(excuses)}))
    assert not world.violations, "\n".join([str({**world.history, "steps": "..."}), *world.log])
