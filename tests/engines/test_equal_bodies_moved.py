"""Deduplicated bodies while the content and the rows move to other stores."""

import uuid

from storage.stores.test_equal_bodies import MAIL, ON, copies, objects, saved
from support.backups import ALICE, BOB, assert_sound, with_users
from support.growing import store, successor
from support.nodes import PATIENT_DATABASE


def test_a_body_is_joined_during_and_after_both_moves(tmp_path, s3, postgresql):
    with with_users(tmp_path / "site", ON | {"search.index": "none"}) as old, postgresql.keyspace() as name:
        old.deliver(MAIL)
        old.settings |= s3.settings(tmp_path, f"{uuid.uuid4().hex}/") | {"content.fallback_store": "database"}
        old.restart().deliver(MAIL, BOB)
        assert "you can remove" in store(old, "empty-fallback").stdout

        new = successor(old, postgresql.settings(name) | PATIENT_DATABASE | {"content.fallback_store": "none"})
        store(old, "switch", new.config)
        with new.start():
            new.deliver(MAIL)
            assert saved(new) == 2 and objects(new) == 3 + 1
            assert copies(new, ALICE) == 2 and copies(new, BOB) == 1
            assert_sound(new)
