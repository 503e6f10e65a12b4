"""A FETCH from a slow bucket does not keep its thread from other users."""

import concurrent.futures
import time

import pytest

from support.jmap_mail import Both, ok
from support.patience import until
from support.watched_bucket import server_with_bucket

MAILS = 40


@pytest.mark.parametrize("is_tenant", [False, True])
def test_a_fetch_yields_between_mails(tmp_path, is_tenant):
    """A tenant has half of the lane, so there is one thread for both users in either case."""
    settings = {"lanes.bulk": 1 + is_tenant, "content.cache": "0", "search.index": "none"}
    with server_with_bucket(tmp_path, settings) as server:
        if is_tenant:
            server.ctl("tenant", "add", "shop", "shop.test")
        else:
            server.add_domain("shop.test")
        clients = []
        for address, count in ("slow@shop.test", MAILS), ("other@shop.test", 1):
            server.add_user(address)
            user = Both(server, address)
            user.append_many(count)
            ok(user.imap.select("INBOX"))
            clients.append(user.imap)
        slow, other = clients

        reads = []
        server.settle().bucket.before_read = lambda key: (reads.append(key), time.sleep(0.1))
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            fetching = pool.submit(slow.fetch, "1:*", "(BODY[])")
            until(lambda: reads)
            ok(other.fetch("1", "(BODY.PEEK[])"))
            assert len(reads) < MAILS
            server.bucket.before_read = reads.append

        numbers = [int(item[0].split()[0]) for item in ok(fetching.result()) if isinstance(item, tuple)]
        assert numbers == list(range(1, MAILS + 1))
        assert len(reads) == MAILS + 1
