/* The stored formats of log entries. */

#include "mail/model/log_entry.h"

#include "testing/test.h"

#define MAILBOX "mailbox-id-16-by"
#define MESSAGE "message-id-16-by"
#define BLOB "blob-id-16-bytes"

static size_t count_items(struct op *op, struct slice entry, struct error **ret_err)
{
	struct log_reader log = log_entry_read(op, entry);
	struct log_item item;
	size_t count = 0;
	while (log_reader_next(&log, &item))
		count++;
	*ret_err = log.err;
	return count;
}

static void format_1_is_read(void **state)
{
	AUTO_OP(op, "test");
	/* An append with a row of three columns, a move, and a deletion. */
	struct log_reader log =
		log_entry_read(&op, SLICE("\x01"
					  "\x01" MAILBOX "\x07\x09\x22\x03\x05" MESSAGE BLOB
					  "\x03" MAILBOX "\x01\x06" MESSAGE BLOB "\x05" MAILBOX
					  "\x01\x05INBOX\x01\x07" MESSAGE BLOB "\x63\x04"));
	struct log_item item;
	assert_true(log_reader_next(&log, &item));
	assert_true(item.kind == LOG_APPEND && item.uid == 7 && item.uidvalidity == 9);
	assert_memory_equal(&item.row.message_id, MESSAGE, 16);
	assert_true(uuid_is_nil(item.row.thread_id));
	assert_true(log_reader_next(&log, &item));
	assert_true(item.kind == LOG_EXPUNGE && !item.is_deletion && item.expunged[0].uid == 6);
	assert_true(log_reader_next(&log, &item));
	assert_true(item.is_deletion && item.in_vault && slice_equal(item.path, SLICE("INBOX")));
	assert_true(item.expunged[0].internal_date_us == 0x63 && item.expunged[0].flags == 4);
	assert_false(log_reader_next(&log, &item));
	assert_null(log.err);
}

static void unknown_optional_items_and_fields_are_skipped(void **state)
{
	AUTO_OP(op, "test");
	struct error *err;
	struct slice entry =
		SLICE("\x02\xf0\x03xyz\x04\x14" MAILBOX "more\x04\x10" MAILBOX "\xf1\x00");
	assert_int_equal(count_items(&op, entry, &err), 2);
	assert_null(err);
}

static void an_unknown_required_item_is_refused(void **state)
{
	AUTO_OP(op, "test");
	struct error *err;
	assert_int_equal(count_items(&op, SLICE("\x02\x70\x03xyz\x04\x10" MAILBOX), &err), 0);
	assert_int_equal(err->kind, ERR_UNAVAILABLE);
}

static void items_of_any_length_are_read_and_a_cut_one_is_damage(void **state)
{
	AUTO_OP(op, "test");
	static const size_t lengths[] = {0, 110, 111, 112, 16365, 16366, 70000};
	for (size_t i = 0; i < ARRAY_SIZE(lengths); i++) {
		struct slice names =
			slice_of(memset(arena_alloc(&op.arena, lengths[i] + 1), 'n', lengths[i]),
				lengths[i]);
		struct buf entry = log_entry_begin(&op.arena);
		struct log_item item;
		struct error *err;
		log_entry_metadata(&entry, (struct mailbox_id){uuid_v7()}, names);
		struct log_reader log = log_entry_read(&op, buf_as_slice(&entry));
		assert_true(log_reader_next(&log, &item) && slice_equal(item.names, names));
		assert_false(log_reader_next(&log, &item) || log.err);
		assert_int_equal(count_items(&op, slice_of(entry.ptr, entry.len - 1), &err), 0);
		assert_int_equal(err->kind, ERR_CORRUPT);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(format_1_is_read),
		cmocka_unit_test(unknown_optional_items_and_fields_are_skipped),
		cmocka_unit_test(an_unknown_required_item_is_refused),
		cmocka_unit_test(items_of_any_length_are_read_and_a_cut_one_is_damage),
	};
	return cmocka_run_group_tests_name("mail/log_entry", tests, NULL, NULL);
}
