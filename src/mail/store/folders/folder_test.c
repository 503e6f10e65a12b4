/* Tests the folder hierarchy under random changes, with names that sort next to "a/". */

#include "testing/test.h"

#include "base/random.h"
#include "storage/commit/head.h"
#include "mail/store/folders/special_use.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

static struct slice random_path(struct arena *arena, uint64_t *seed)
{
	static const char *const parts[] = {"a", "a.", "a0", "a\u00e4", "b"};
	struct buf path = buf_in(arena);
	for (uint64_t levels = 1 + random_seeded(seed) % 3; levels; levels--)
		buf_printf(&path, "%s%s", parts[random_seeded(seed) % ARRAY_SIZE(parts)],
			levels > 1 ? "/" : "");
	return buf_as_slice(&path);
}

/* The list works out children by itself, so it can check the lookup of one folder. */
static struct mailbox_list checked_list(struct mail_world *w)
{
	struct mailbox_list list;
	assert_null(mailbox_list(&w->op, w->store, w->account, &list));
	for (size_t i = 0; i < list.count; i++) {
		struct mailbox_status found;
		assert_null(mailbox_find(&w->op, w->store, w->account, list.items[i].path, &found));
		assert_int_equal(found.has_children, list.items[i].has_children);
	}
	return list;
}

static void then_renamed(
	struct mail_world *w, const struct mailbox_list *before, struct slice from, struct slice to)
{
	for (size_t i = 0; i < before->count; i++) {
		const struct slice old = before->items[i].path;
		const bool moves = slice_equal(old, from) || path_is_below(old, from);
		struct buf path = buf_in(&w->op.arena);
		struct mailbox_status found;
		buf_append(&path, moves ? to : SLICE(""));
		buf_append(&path, slice_from(old, moves ? from.len : 0));
		assert_null(
			mailbox_find(&w->op, w->store, w->account, buf_as_slice(&path), &found));
		assert_true(ID_EQUAL(found.id, before->items[i].id));
	}
}

static void descendants_follow_every_change(void **state)
{
	struct mail_world w = {0};
	uint64_t seed = 1;
	unsigned renames = 0;
	mail_world_open(&w, memory_engine_new(true), NULL, 0);
	mail_world_make_account(&w, SLICE("alice@example.org"));
	for (int round = 0; round < 300; round++) {
		const struct mailbox_list before = checked_list(&w);
		const struct slice from = random_path(&w.op.arena, &seed);
		const struct slice to = random_path(&w.op.arena, &seed);
		struct error *err = mailbox_rename(&w.op, w.store, w.account, from, NULL, to);
		if (!err)
			then_renamed(&w, &before, from, to);
		renames += !err;
		assert_true(!err || err->kind == ERR_NOT_FOUND || err->kind == ERR_EXISTS ||
			    err->kind == ERR_INVALID);
		err = round % 3 ? mailbox_create(&w.op, w.store, w.account, from, 0, NULL)
				: mailbox_delete(&w.op, w.store, w.account, from, NULL);
		assert_true(!err || err->kind == ERR_NOT_FOUND || err->kind == ERR_EXISTS);
	}
	assert_true(renames > 20);
	mail_world_close(&w);
}

static void a_change_does_not_make_an_unknown_account(void **state)
{
	struct mail_world w = {0};
	const struct account_id unknown = {uuid_v7()};
	mail_world_open(&w, memory_engine_new(true), NULL, 0);
	const struct error *err = mailbox_create(&w.op, w.store, unknown, SLICE("Work"), 0, NULL);
	assert_true(err && err->kind == ERR_NOT_FOUND);
	mail_world_close(&w);
}

static void a_mailbox_is_found_in_a_list_by_its_id(void **state)
{
	struct mailbox_status items[] = {{.id = {uuid_v7()}}, {.id = {uuid_v7()}}};
	assert_ptr_equal(
		mailbox_list_find(&(struct mailbox_list){items, 2}, items[1].id), &items[1]);
	assert_null(mailbox_list_find(&(struct mailbox_list){items, 1}, items[1].id));
}

static void special_uses_are_named_as_in_imap(void **state)
{
	AUTO_OP(op, "test");
	assert_true(slice_equal(special_use_text(&op.arena, SPECIAL_TRASH | SPECIAL_JUNK),
		SLICE("\\Junk \\Trash")));
	assert_int_equal(special_use_text(&op.arena, SPECIAL_OUTBOX).len, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(descendants_follow_every_change),
		cmocka_unit_test(a_change_does_not_make_an_unknown_account),
		cmocka_unit_test(a_mailbox_is_found_in_a_list_by_its_id),
		cmocka_unit_test(special_uses_are_named_as_in_imap),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
