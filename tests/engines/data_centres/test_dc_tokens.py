"""Two data centres on one bucket do not take each other for a clone."""

import pytest

from support.bucket import Bucket
from support.centres import Centres
from support.findings import findings
from support.patience import until

pytestmark = [pytest.mark.full, pytest.mark.timeout(1800)]


def counts(bucket):
    """By data centre."""
    names = (key.split("_") for key in list(bucket.objects) if "/token_" in key)
    return {centre: int(count) for *_, centre, count, _ in names}


def await_both(bucket):
    until(lambda: len(counts(bucket)) == 2)
    before = counts(bucket)
    until(lambda: all(count > before[centre] + 3 for centre, count in counts(bucket).items()))


def test_each_token_advances_through_a_cut_and_a_failover(tmp_path, cassandra_2x3_no_hints):
    centres = Centres(tmp_path, cassandra_2x3_no_hints)
    centres.make_schema()
    with Bucket(tmp_path) as bucket:
        try:
            centres.start_both(**bucket.settings, tests__token_period="500 ms")
            await_both(bucket)
            centres.cut()
            centres.two.ctl("dc", "failover", "dc1", "--to", "dc2")
            await_both(bucket)

            centres.heal()
            await_both(bucket)
            assert not any("take-over" in str(findings(server)) for server in centres.servers)
        finally:
            centres.stop_all()
