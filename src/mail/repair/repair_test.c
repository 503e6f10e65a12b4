/* Tests that damage to derived data is repaired, and that damage to authoritative data is
 * reported. */

#include "base/clock.h"
#include "base/log.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "mail/repair/internal.h"
#include "mail/gc/gc.h"
#include "mail/snapshot/map.h"
#include "mail/store/snapshot_cache.h"
#include "testing/maintenance.h"

#define MESSAGES 30

struct world {
	struct mail_world mail;
	struct mailbox_id inbox;
};

static void append(struct world *w)
{
	struct append_result result;
	struct append_request request = {
		.account = w->mail.account, .path = SLICE("INBOX"), .content = SLICE("a\r\n")};
	assert_null(mailbox_append(&w->mail.op, w->mail.store, &request, &result));
}

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	log_set_level(LOG_LEVEL_ERROR + 1);
	mail_world_open(&w->mail, memory_engine_new(true), NULL, 0);
	mail_world_make_account(&w->mail, SLICE("a@example.org"));
	for (int i = 0; i < MESSAGES; i++)
		append(w);
	w->inbox = mail_world_status(&w->mail, "INBOX").id;
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	mail_world_close(&w->mail);
	free(w);
	return 0;
}

static void write_row(struct world *w, uint32_t uid, const struct message *message)
{
	/* The damage must outrank the row that it replaces, without being newer than the
	 * account. */
	struct mailbox_status status;
	assert_null(
		mailbox_find(&w->mail.op, w->mail.store, w->mail.account, SLICE("INBOX"), &status));
	uint64_t version = status.highest_modseq;
	struct slice partition = key_message_bucket(&w->mail.op.arena, w->inbox, uid);
	struct slice key = key_u32_row(&w->mail.op.arena, uid);
	struct mutations rows = {.arena = &w->mail.op.arena};
	if (message) {
		struct mailbox_message row;
		message_to_row(&w->mail.op.arena, message, &row);
		mutations_put(&rows, &mailbox_message_table, partition, key,
			row_encode_in(&w->mail.op.arena, &mailbox_message_row, &row), version);
	} else {
		mutations_delete(&rows, &mailbox_message_table, partition, key, version);
	}
	assert_null(engine_write(w->mail.engine, &w->mail.op, rows.items, rows.count, DURABLE));
}

static size_t read_all(struct world *w, struct message **ret_messages)
{
	size_t count;
	struct uid_set all = {.arena = &w->mail.op.arena};
	uid_set_add_range(&all, 1, UINT32_MAX);
	assert_null(mailbox_messages(
		&w->mail.op, w->mail.store, w->mail.account, w->inbox, &all, ret_messages, &count));
	return count;
}

static struct account_repair_report solve(struct world *w)
{
	struct account_repair_report report;
	assert_null(mail_store_repair(&w->mail.op, w->mail.store, w->mail.account, true, &report));
	return report;
}

static void a_sound_account_needs_no_repair(void **state)
{
	struct world *w = *state;
	struct account_repair_report report = solve(w);
	assert_int_equal(report.mailboxes, 6);
	assert_true(report.rows.checked >= 2 * MESSAGES);
	assert_int_equal(report.rows.fixed, 0);
	assert_int_equal(report.maps_fixed, 0);
	assert_int_equal(report.counts_wrong, 0);
	assert_int_equal(report.content_lost, 0);
}

/* The other node has written the rows, and has not yet recorded that in a commit. */
static void the_first_repair_covers_another_nodes_latest_commit(void **state)
{
	struct world w = {0};
	mail_world_open(&w.mail, memory_engine_new(false), NULL, 0);
	mail_world_make_account(&w.mail, SLICE("a@example.org"));
	append(&w);
	w.inbox = mail_world_status(&w.mail, "INBOX").id;
	commit_apply_pending(&w.mail.op, mail_store_commit(w.mail.store), NULL);
	mail_world_restart(&w.mail);
	write_row(&w, 1, NULL);
	assert_int_equal(solve(&w).rows.fixed, 1);
	mail_world_commit_nothing(&w.mail);
	assert_int_equal(solve(&w).rows.fixed, 0);
	mail_world_close(&w.mail);
}

struct meanwhile {
	struct world *world;
	int steps_left;
};

static void solve_meanwhile(void *context)
{
	struct meanwhile *m = context;
	struct account_repair_report report;
	AUTO_OP(op, "another");
	if (--m->steps_left == 0)
		assert_null(mail_store_repair(
			&op, m->world->mail.store, m->world->mail.account, false, &report));
}

static void what_has_come_right_meanwhile_is_not_taken_for_lost(void **state)
{
	struct world *w = *state;
	struct message *messages;
	w->mail.engine = fault_engine_new(w->mail.engine, 1);
	mail_world_restart(&w->mail);
	assert_int_equal(read_all(w, &messages), MESSAGES);
	for (int steps = 1; steps <= 6; steps++) { /* before and after each of three reads */
		struct meanwhile meanwhile = {.world = w, .steps_left = steps};
		write_row(w, (uint32_t)steps, NULL);
		fault_on_step(w->mail.engine, solve_meanwhile, &meanwhile);
		size_t count = read_all(w, &messages);
		fault_on_step(w->mail.engine, NULL, NULL);
		assert_int_equal(count, MESSAGES);
	}
}

static bool stop(void *context, size_t rows)
{
	return false;
}

/* A log may be long, and a server that is stopping must not wait for it. */
static void comparing_rows_with_the_log_can_be_stopped(void **state)
{
	struct world *w = *state;
	struct account_repair_report report = {0};
	const struct repair_scope scope = {.parts = REPAIR_ROWS, .pace = stop};
	struct error *err = mail_store_repair_parts(
		&w->mail.op, w->mail.store, w->mail.account, &scope, &report);
	assert_int_equal(err->kind, ERR_CANCELLED);
	assert_int_equal(report.rows.checked, 0);
}

static void lost_and_damaged_rows_are_repaired(void **state)
{
	struct world *w = *state;
	struct message *messages;
	assert_int_equal(read_all(w, &messages), MESSAGES);
	struct message damaged = messages[4];
	damaged.flags = FLAG_DRAFT;
	damaged.size = 999;
	write_row(w, 5, &damaged);
	write_row(w, 6, NULL);
	write_row(w, 7, NULL);
	struct account_repair_report report = solve(w);
	assert_int_equal(report.rows.missing, 2);
	assert_int_equal(report.rows.stale, 1);
	assert_int_equal(report.rows.fixed, 3);
	assert_int_equal(read_all(w, &messages), MESSAGES);
	assert_int_equal(messages[4].flags, 0);
	assert_int_equal(messages[4].size, 3);
	report = solve(w);
	assert_int_equal(report.rows.fixed, 0);
	assert_int_equal(report.maps_fixed, 0);
}

/* On a non-atomic engine, rows are written after the commit, and only the next commit records
 * that. */
static void rows_lost_since_the_last_commit_are_repaired(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	mail_world_open(&w->mail, memory_engine_new(false), NULL, 0);
	mail_world_make_account(&w->mail, SLICE("a@example.org"));
	for (int i = 0; i < 3; i++)
		append(w);
	w->inbox = mail_world_status(&w->mail, "INBOX").id;
	commit_apply_pending(&w->mail.op, mail_store_commit(w->mail.store), NULL);
	write_row(w, 2, NULL);
	struct account_repair_report report = solve(w);
	assert_int_equal(report.rows.missing, 1);
	assert_int_equal(report.rows.fixed, 1);
	assert_int_equal(report.counts_wrong, 0);
	void *world = w;
	tear_down(&world);
}

static void an_expunged_message_that_came_back_goes_again(void **state)
{
	struct world *w = *state;
	struct message *messages;
	struct expunge_result result;
	struct uid_set one = {.arena = &w->mail.op.arena};
	read_all(w, &messages);
	uid_set_add(&one, 3);
	assert_null(mailbox_expunge(
		&w->mail.op, w->mail.store, w->mail.account, w->inbox, &one, false, &result));
	append(w);
	write_row(w, 3, &messages[2]);
	struct account_repair_report report = solve(w);
	assert_int_equal(report.rows.orphaned, 1);
	assert_int_equal(report.rows.fixed, 1);
	assert_int_equal(read_all(w, &messages), MESSAGES);
}

static void a_read_repairs_what_it_finds_missing(void **state)
{
	struct world *w = *state;
	struct snapshot *snapshot;
	struct message *messages;
	assert_null(
		mailbox_snapshot(&w->mail.op, w->mail.store, w->mail.account, w->inbox, &snapshot));
	read_all(w, &messages);
	mail_world_lose_location(&w->mail, messages[8].id);
	write_row(w, 9, NULL);
	assert_int_equal(read_all(w, &messages), MESSAGES);
	assert_int_equal(mail_world_locations(&w->mail, messages[8].id), 1);
	snapshot_unref(snapshot);
	assert_int_equal(solve(w).rows.fixed, 0);
}

static void a_damaged_map_is_rebuilt(void **state)
{
	struct world *w = *state;
	for (int i = 0; i < 500; i++)
		append(w);
	struct mutations rows = {.arena = &w->mail.op.arena};
	struct mailbox_map map = {.as_of = clock_realtime_us(), .chunk = SLICE("damage")};
	mutations_put(&rows, &mailbox_map_table, key_id(&w->mail.op.arena, w->inbox.uuid),
		key_u32_row(&w->mail.op.arena, 0),
		row_encode_in(&w->mail.op.arena, &mailbox_map_row, &map), map.as_of);
	assert_null(engine_write(w->mail.engine, &w->mail.op, rows.items, rows.count, DURABLE));
	struct account_repair_report report = solve(w);
	assert_int_equal(report.maps_fixed, 1);
	mail_world_restart(&w->mail);
	struct snapshot *snapshot;
	assert_null(
		mailbox_snapshot(&w->mail.op, w->mail.store, w->mail.account, w->inbox, &snapshot));
	assert_int_equal(snapshot_count(snapshot), MESSAGES + 500);
	snapshot_unref(snapshot);
	assert_int_equal(solve(w).maps_fixed, 0);
}

static void lost_content_is_reported(void **state)
{
	struct world *w = *state;
	struct message *messages;
	read_all(w, &messages);
	assert_null(blob_remove(w->mail.blobs, &w->mail.op, messages[0].blob_id));
	assert_int_equal(solve(w).content_lost, 1);
	assert_int_equal(read_all(w, &messages), MESSAGES);
}

/* Changes one bit of a stored row, bypassing engine.c as real damage would. */
static void damage_row(
	struct world *w, const struct table *table, struct slice partition, struct slice key)
{
	bool found;
	struct engine *engine = w->mail.engine;
	struct engine_row row;
	assert_null(engine->ops->get(
		engine, &w->mail.op, table, partition, key, READ_NORMAL, &found, &row));
	assert_true(found);
	char *bytes = (char *)(uintptr_t)arena_dup(&w->mail.op.arena, row.value).ptr;
	bytes[row.value.len / 2] ^= 4;
	struct mutation change = {.table = table,
		.partition = partition,
		.key = key,
		.value = slice_of(bytes, row.value.len),
		.version = row.version + 1};
	assert_null(engine->ops->write(engine, &w->mail.op, &change, 1, DURABLE));
}

static void damage_message(struct world *w, uint32_t uid)
{
	damage_row(w, &mailbox_message_table, key_message_bucket(&w->mail.op.arena, w->inbox, uid),
		key_u32_row(&w->mail.op.arena, uid));
}

/* The account's last change wrote this row. */
static void damage_to_the_newest_row_is_repaired(void **state)
{
	struct world *w = *state;
	struct message *messages;
	damage_message(w, MESSAGES);
	struct account_repair_report report = solve(w);
	assert_int_equal(report.rows.fixed, 1);
	assert_int_equal(report.rows_lost + report.counts_wrong, 0);
	assert_int_equal(read_all(w, &messages), MESSAGES);
}

static void damage_log(struct world *w, uint64_t from, uint64_t to)
{
	struct engine_rows rows;
	struct slice segment = key_log_segment(&w->mail.op.arena, w->mail.account, 0);
	assert_null(engine_scan(w->mail.engine, &w->mail.op, &account_log_table, segment,
		key_u64_row(&w->mail.op.arena, from), key_u64_row(&w->mail.op.arena, to), SIZE_MAX,
		false, READ_NORMAL, &rows));
	assert_true(rows.count);
	struct mutations gone = {.arena = &w->mail.op.arena};
	for (size_t i = 0; i < rows.count; i++)
		mutations_delete(
			&gone, &account_log_table, segment, rows.rows[i].key, rows.rows[i].version);
	assert_null(engine_write(w->mail.engine, &w->mail.op, gone.items, gone.count, DURABLE));
}

static struct flag_result set_flags(struct world *w, uint32_t uid, uint16_t flags)
{
	struct flag_result result;
	struct uid_set one = {.arena = &w->mail.op.arena};
	struct flag_change change = {.mode = FLAGS_ADD, .flags = flags};
	uid_set_add(&one, uid);
	assert_null(mailbox_change_flags(
		&w->mail.op, w->mail.store, w->mail.account, w->inbox, &one, &change, &result));
	return result;
}

/* Commits enough changes that all earlier ones are trimmed from the head. */
static void let_the_log_be_trimmed(struct world *w)
{
	for (unsigned i = 0; i < commit_settings.tail_entries + 2; i++)
		append(w);
}

static void a_damaged_row_is_read_right_at_once(void **state)
{
	struct world *w = *state;
	struct message *messages;
	for (uint32_t uid = 3; uid < 9; uid++)
		damage_message(w, uid);
	assert_int_equal(read_all(w, &messages), MESSAGES);
	for (uint32_t i = 0; i < MESSAGES; i++) {
		assert_int_equal(messages[i].uid, i + 1);
		assert_int_equal(messages[i].size, 3);
	}
	assert_int_equal(solve(w).rows.fixed, 0);
}

static void a_change_repairs_the_rows_that_it_reads(void **state)
{
	struct world *w = *state;
	struct expunge_result result;
	damage_message(w, 4);
	write_row(w, 5, NULL);
	set_flags(w, 4, FLAG_DELETED);
	set_flags(w, 5, FLAG_DELETED);
	struct mailbox_status status = mail_world_status(&w->mail, "INBOX");
	assert_int_equal(status.deleted, 2);
	assert_int_equal(status.deleted_bytes, 6);
	damage_message(w, 4);
	assert_null(mailbox_expunge(
		&w->mail.op, w->mail.store, w->mail.account, w->inbox, NULL, true, &result));
	status = mail_world_status(&w->mail, "INBOX");
	assert_int_equal(status.messages, MESSAGES - 2);
	assert_int_equal(status.deleted_bytes, 0);
	assert_int_equal(status.bytes, 3 * (MESSAGES - 2));
	struct account_repair_report report = solve(w);
	assert_int_equal(report.rows.fixed, 0);
	assert_int_equal(report.counts_wrong, 0);
}

static void a_log_gap_is_reported_and_nothing_is_guessed_across_it(void **state)
{
	struct world *w = *state;
	struct message *messages;
	uint64_t before = mail_world_status(&w->mail, "INBOX").highest_modseq;
	uint64_t flagged = set_flags(w, 5, FLAG_FLAGGED).modseq;
	let_the_log_be_trimmed(w);
	damage_log(w, before + 1, flagged + 1);
	mail_world_restart(&w->mail);
	struct account_repair_report report = solve(w);
	assert_int_equal(report.log_holes, 1);
	assert_int_equal(report.rows.fixed, 0);
	read_all(w, &messages);
	assert_int_equal(messages[4].flags, FLAG_FLAGGED);
}

static void damage_log_row(struct world *w, uint64_t modseq)
{
	damage_row(w, &account_log_table, key_log_segment(&w->mail.op.arena, w->mail.account, 0),
		key_u64_row(&w->mail.op.arena, modseq));
}

static void a_damaged_log_row_is_reported_and_skipped(void **state)
{
	struct world *w = *state;
	struct message *messages;
	struct expunge_result result;
	struct uid_set gone = {.arena = &w->mail.op.arena};
	set_flags(w, 3, FLAG_ANSWERED);
	read_all(w, &messages);
	uid_set_add(&gone, 8);
	assert_null(mailbox_expunge(
		&w->mail.op, w->mail.store, w->mail.account, w->inbox, &gone, false, &result));
	uint64_t lost = set_flags(w, 5, FLAG_FLAGGED).modseq;
	set_flags(w, 6, FLAG_SEEN);
	let_the_log_be_trimmed(w);
	uint32_t count = mail_world_status(&w->mail, "INBOX").messages;
	damage_log_row(w, lost);
	damage_message(w, 3);
	write_row(w, 4, NULL);
	write_row(w, 8, &messages[7]);
	mail_world_restart(&w->mail);
	struct account_repair_report report = solve(w);
	assert_int_equal(report.log_damaged, 1);
	assert_int_equal(report.log_holes, 1);
	assert_int_equal(report.rows.missing, 1);
	assert_int_equal(report.rows.stale, 1);
	assert_int_equal(report.rows.orphaned, 1);
	assert_int_equal(report.rows.fixed, 3);
	assert_int_equal(report.rows_lost, 0);
	assert_int_equal(report.counts_wrong, 0);
	assert_int_equal(read_all(w, &messages), count);
	assert_int_equal(messages[2].flags, FLAG_ANSWERED);
	assert_int_equal(messages[4].flags, FLAG_FLAGGED);
	assert_int_equal(messages[5].flags, FLAG_SEEN);
}

/* If both the row and its last change in the log are damaged, the row is not rebuilt from older
 * changes. */
static void a_row_whose_log_row_is_damaged_too_is_reported_lost(void **state)
{
	struct world *w = *state;
	struct message *messages;
	uint64_t lost = set_flags(w, 5, FLAG_FLAGGED).modseq;
	let_the_log_be_trimmed(w);
	uint32_t count = mail_world_status(&w->mail, "INBOX").messages;
	damage_log_row(w, lost);
	damage_message(w, 4);
	damage_message(w, 5);
	mail_world_restart(&w->mail);
	struct account_repair_report report = solve(w);
	assert_int_equal(report.log_damaged, 1);
	assert_int_equal(report.rows.fixed, 1);
	assert_int_equal(report.rows_lost, 1);
	struct uid_set all = {.arena = &w->mail.op.arena};
	uid_set_add_range(&all, 1, UINT32_MAX);
	size_t read;
	assert_null(mailbox_messages(
		&w->mail.op, w->mail.store, w->mail.account, w->inbox, &all, &messages, &read));
	assert_int_equal(read, count - 1);
	assert_int_equal(messages[3].uid, 4);
	assert_int_equal(messages[4].uid, 6);
}

/* Destroys the part of the log that recorded the messages' arrival. */
static void forget_the_log(struct world *w)
{
	let_the_log_be_trimmed(w);
	damage_log(w, 0, mail_world_status(&w->mail, "INBOX").highest_modseq);
	mail_world_restart(&w->mail);
}

static void a_row_that_came_back_without_its_log_is_removed(void **state)
{
	struct world *w = *state;
	struct message *messages;
	struct expunge_result result;
	struct uid_set one = {.arena = &w->mail.op.arena};
	read_all(w, &messages);
	uid_set_add(&one, 3);
	assert_null(mailbox_expunge(
		&w->mail.op, w->mail.store, w->mail.account, w->inbox, &one, false, &result));
	struct message gone = messages[2];
	forget_the_log(w);
	write_row(w, 3, &gone);
	struct account_repair_report report = solve(w);
	assert_int_equal(report.rows.orphaned, 1);
	assert_int_equal(report.rows.fixed, 1);
	assert_int_equal(report.maps_fixed, 0);
	assert_int_equal(report.counts_wrong, 0);
	report = solve(w);
	assert_int_equal(report.rows.fixed + report.maps_fixed + report.counts_wrong, 0);
	assert_int_equal(read_all(w, &messages), mail_world_status(&w->mail, "INBOX").messages);
}

static void a_stale_row_without_its_log_is_repaired_from_the_map(void **state)
{
	struct world *w = *state;
	struct message *messages;
	read_all(w, &messages);
	struct message old = messages[6];
	set_flags(w, 7, FLAG_SEEN | FLAG_DRAFT);
	forget_the_log(w);
	write_row(w, 7, &old);
	struct account_repair_report report = solve(w);
	assert_int_equal(report.rows.stale, 1);
	assert_int_equal(report.rows.fixed, 1);
	assert_int_equal(report.counts_wrong, 0);
	read_all(w, &messages);
	assert_int_equal(messages[6].flags, FLAG_SEEN | FLAG_DRAFT);
	report = solve(w);
	assert_int_equal(report.rows.fixed + report.maps_fixed + report.counts_wrong, 0);
}

static void a_lost_row_without_its_log_is_reported_and_stays_in_the_map(void **state)
{
	struct world *w = *state;
	forget_the_log(w);
	damage_message(w, 7);
	for (int i = 0; i < 2; i++) {
		struct account_repair_report report = solve(w);
		assert_int_equal(report.rows_lost, 1);
		assert_int_equal(report.counts_wrong, 1);
		assert_int_equal(report.maps_fixed, 0);
		assert_int_equal(report.rows.fixed, 0);
	}
	struct flag_result result;
	struct uid_set one = {.arena = &w->mail.op.arena};
	struct flag_change change = {.mode = FLAGS_ADD, .flags = FLAG_DELETED};
	uid_set_add(&one, 7);
	struct error *err = mailbox_change_flags(
		&w->mail.op, w->mail.store, w->mail.account, w->inbox, &one, &change, &result);
	assert_int_equal(err->kind, ERR_CORRUPT);
}

static struct audit_report tidy(struct world *w)
{
	struct audit_report report;
	/* The grace period is one microsecond. */
	clock_sleep_ns(2 * NS_PER_MS);
	assert_null(mail_store_collect_orphans(&w->mail.op, w->mail.store, 1, &report));
	return report;
}

static void delete_of_message(struct world *w, const struct message *message, struct slice key)
{
	struct mutations rows = {.arena = &w->mail.op.arena};
	mutations_delete(&rows, &message_table, key_id(&w->mail.op.arena, message->id.uuid), key,
		mail_world_status(&w->mail, "INBOX").highest_modseq);
	assert_null(engine_write(w->mail.engine, &w->mail.op, rows.items, rows.count, DURABLE));
}

static bool has_of_message(struct world *w, const struct message *message, struct slice key)
{
	bool found;
	struct engine_row row;
	assert_null(engine_get(w->mail.engine, &w->mail.op, &message_table,
		key_id(&w->mail.op.arena, message->id.uuid), key, READ_NORMAL, &found, &row));
	return found;
}

static void scrub(struct world *w)
{
	const struct repair_scope scope = {0};
	struct account_repair_report solved = {0};
	struct fill_report filled = {0};
	assert_null(mail_store_scrub(
		&w->mail.op, w->mail.store, w->mail.account, &scope, &solved, &filled));
}

static void a_read_that_finds_damage_asks_for_a_repair(void **state)
{
	struct world *w = *state;
	struct message *messages;
	struct account_id account;
	assert_false(mail_repair_take_damaged(w->mail.store, &account));
	write_row(w, 9, NULL);
	assert_int_equal(read_all(w, &messages), MESSAGES);
	assert_true(mail_repair_take_damaged(w->mail.store, &account));
	assert_true(ID_EQUAL(account, w->mail.account));
	assert_false(mail_repair_take_damaged(w->mail.store, &account));
}

static void the_scrub_repairs_rows_locations_and_summaries(void **state)
{
	struct world *w = *state;
	struct message *messages;
	assert_int_equal(read_all(w, &messages), MESSAGES);
	struct slice place = key_location(&w->mail.op.arena, w->inbox, messages[5].uid);
	struct slice summary = key_kind_row(&w->mail.op.arena, MESSAGE_SUMMARY);
	write_row(w, 9, NULL);
	delete_of_message(w, &messages[5], place);
	delete_of_message(w, &messages[6], summary);
	scrub(w);
	assert_true(has_of_message(w, &messages[6], summary));
	assert_true(has_of_message(w, &messages[5], place));
	struct account_repair_report report = solve(w);
	assert_int_equal(report.rows.fixed + report.maps_fixed + report.counts_wrong, 0);
}

static struct account_repair_report scrub_maps(struct world *w)
{
	struct account_repair_report repaired = {0};
	struct fill_report filled = {0};
	assert_null(mail_store_scrub_maps(&w->mail.op, w->mail.store, w->mail.account,
		&(struct repair_scope){0}, &repaired, &filled));
	return repaired;
}

static void the_scrub_of_maps_reads_rows_only_for_a_map_that_is_wrong(void **state)
{
	struct world *w = *state;
	struct arena *arena = &w->mail.op.arena;
	struct snapshot_builder empty;
	builder_begin(&empty, NULL);
	const struct slice chunks[] = {SLICE("damage"), map_encode_chunk(&w->mail.op, &empty, 0)};
	builder_drop(&empty);
	for (size_t i = 0; i < ARRAY_SIZE(chunks); i++) {
		struct mailbox_map map = {.chunk = chunks[i]};
		assert_int_equal(scrub_maps(w).rows.checked, 0);
		append(w);
		map.as_of = mail_world_status(&w->mail, "INBOX").highest_modseq;
		struct mutations rows = {.arena = arena};
		mutations_put(&rows, &mailbox_map_table, key_id(arena, w->inbox.uuid),
			key_u32_row(arena, 0), row_encode_in(arena, &mailbox_map_row, &map),
			map.as_of);
		assert_null(
			engine_write(w->mail.engine, &w->mail.op, rows.items, rows.count, DURABLE));
		assert_int_equal(scrub_maps(w).maps_fixed, 1);
		assert_int_equal(solve(w).maps_fixed, 0);
	}
}

static void a_wrong_map_that_is_read_ahead_hides_no_message(void **state)
{
	struct world *w = *state;
	struct op *op = &w->mail.op;
	struct snapshot_builder empty;
	builder_begin(&empty, NULL);
	const struct mailbox_map map = {.chunk = map_encode_chunk(op, &empty, 0),
		.as_of = mail_world_status(&w->mail, "INBOX").highest_modseq};
	builder_drop(&empty);
	struct mutations rows = {.arena = &op->arena};
	mutations_put(&rows, &mailbox_map_table, key_id(&op->arena, w->inbox.uuid),
		key_u32_row(&op->arena, 0), row_encode_in(&op->arena, &mailbox_map_row, &map),
		map.as_of);
	assert_null(engine_write(w->mail.engine, op, rows.items, rows.count, DURABLE));
	mail_world_restart(&w->mail);

	struct snapshot *snapshot;
	assert_null(snapshots_read_ahead(op, w->mail.store, w->mail.account, &w->inbox, 1));
	assert_null(mailbox_snapshot(op, w->mail.store, w->mail.account, w->inbox, &snapshot));
	assert_int_equal(snapshot_count(snapshot), MESSAGES);
	snapshot_unref(snapshot);
}

/* A commit would advance the account's MODSEQ. */
static void looking_at_a_sound_account_commits_nothing(void **state)
{
	struct world *w = *state;
	uint64_t before, after;
	struct commit *commit = mail_store_commit(w->mail.store);
	assert_null(commit_stored_modseq(&w->mail.op, commit, w->mail.account, &before));
	scrub(w);
	assert_null(commit_stored_modseq(&w->mail.op, commit, w->mail.account, &after));
	assert_int_equal(before, after);
}

static struct error *count_intents(struct op *op, const struct head *head, void *context)
{
	*(size_t *)context = head->intents.count;
	return NULL;
}

static void a_removed_mailbox_goes_though_a_row_of_it_is_lost(void **state)
{
	struct world *w = *state;
	size_t open = 1;
	size_t removed;
	forget_the_log(w);
	uint32_t count = mail_world_status(&w->mail, "INBOX").messages;
	damage_message(w, 7);
	assert_null(mail_store_empty_account(&w->mail.op, w->mail.store, w->mail.account));
	assert_null(drive_intents(&w->mail.op, w->mail.store, w->mail.account));
	assert_null(commit_read(&w->mail.op, mail_store_commit(w->mail.store), w->mail.account,
		count_intents, &open));
	assert_int_equal(open, 0);
	assert_null(
		mail_store_collect_garbage(&w->mail.op, w->mail.store, 0, NULL, NULL, &removed));
	assert_int_equal(removed, count - 1);
	/* The lost message's location names a mailbox that no longer exists. */
	assert_int_equal(tidy(w).left, 1);
	assert_null(
		mail_store_collect_garbage(&w->mail.op, w->mail.store, 0, NULL, NULL, &removed));
	assert_int_equal(removed, 1);
}

static const struct engine_ops *whole_ops;

static struct error *scan_without_log(struct engine *engine, struct op *op,
	const struct table *table, struct slice partition, struct slice from, struct slice to,
	size_t limit, bool backwards, enum read_level level, struct engine_rows *ret_rows)
{
	if (table == &account_log_table)
		return op_fail(op, ERR_TIMEOUT, "no answer");
	return whole_ops->scan(
		engine, op, table, partition, from, to, limit, backwards, level, ret_rows);
}

static void given_scans_by(struct world *w,
	struct error *(*scan)(struct engine *engine, struct op *op, const struct table *table,
		struct slice partition, struct slice from, struct slice to, size_t limit,
		bool backwards, enum read_level level, struct engine_rows *ret_rows))
{
	static struct engine_ops others;
	whole_ops = w->mail.engine->ops;
	others = *whole_ops;
	others.scan = scan;
	w->mail.engine->ops = &others;
}

static void a_removed_mailbox_waits_for_rows_that_may_come_back(void **state)
{
	struct world *w = *state;
	size_t removed;
	let_the_log_be_trimmed(w);
	uint32_t count = mail_world_status(&w->mail, "INBOX").messages;
	damage_message(w, 7);
	mail_world_restart(&w->mail);
	assert_null(mail_store_empty_account(&w->mail.op, w->mail.store, w->mail.account));
	given_scans_by(w, scan_without_log);
	struct error *err = drive_intents(&w->mail.op, w->mail.store, w->mail.account);
	w->mail.engine->ops = whole_ops;
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_TIMEOUT);
	assert_null(drive_intents(&w->mail.op, w->mail.store, w->mail.account));
	assert_null(
		mail_store_collect_garbage(&w->mail.op, w->mail.store, 0, NULL, NULL, &removed));
	assert_int_equal(removed, count);
}

static unsigned maps_scanned;

/* The first scan of a map finds it gone, and later ones time out. */
static struct error *scan_without_maps(struct engine *engine, struct op *op,
	const struct table *table, struct slice partition, struct slice from, struct slice to,
	size_t limit, bool backwards, enum read_level level, struct engine_rows *ret_rows)
{
	if (table == &mailbox_map_table)
		return op_fail(op, maps_scanned++ ? ERR_TIMEOUT : ERR_NOT_FOUND, "no map");
	return whole_ops->scan(
		engine, op, table, partition, from, to, limit, backwards, level, ret_rows);
}

static void an_intent_that_failed_is_not_hidden_by_one_before_it(void **state)
{
	struct world *w = *state;
	static const char *const names[] = {"Trash", "Archive", "Drafts"};
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		struct snapshot *snapshot;
		assert_null(mailbox_snapshot(&w->mail.op, w->mail.store, w->mail.account,
			mail_world_status(&w->mail, names[i]).id, &snapshot));
		snapshot_unref(snapshot);
		assert_null(mailbox_delete(&w->mail.op, w->mail.store, w->mail.account,
			slice_from_cstr(names[i]), NULL));
	}
	given_scans_by(w, scan_without_maps);
	struct error *err = drive_intents(&w->mail.op, w->mail.store, w->mail.account);
	w->mail.engine->ops = whole_ops;
	assert_int_equal(maps_scanned, ARRAY_SIZE(names));
	assert_int_equal(err->kind, ERR_TIMEOUT);
	assert_null(drive_intents(&w->mail.op, w->mail.store, w->mail.account));
}

/* ---- Content whose location rows are lost ---- */

static void tidy_keeps_a_message_that_the_log_still_has(void **state)
{
	struct world *w = *state;
	struct message *messages;
	read_all(w, &messages);
	mail_world_lose_location(&w->mail, messages[8].id);
	write_row(w, 9, NULL);
	struct audit_report report = tidy(w);
	assert_int_equal(report.left + report.orphaned, 0);
	assert_int_equal(report.live, MESSAGES);
	assert_int_equal(mail_world_locations(&w->mail, messages[8].id), 1);
	assert_int_equal(solve(w).rows.fixed, 0);
}

/* The message whose row is lost could own any orphaned content. */
static void an_account_that_lacks_a_row_owns_what_is_in_question(void **state)
{
	struct world *w = *state;
	struct message *messages;
	read_all(w, &messages);
	forget_the_log(w);
	mail_world_lose_location(&w->mail, messages[8].id);
	damage_message(w, 9);
	struct audit_report report = tidy(w);
	assert_int_equal(report.left + report.orphaned, 0);
	assert_int_equal(report.live, mail_world_status(&w->mail, "INBOX").messages);
}

static void a_location_counts_though_its_mailbox_row_is_lost(void **state)
{
	struct world *w = *state;
	struct arena *arena = &w->mail.op.arena;
	bool found;
	struct engine_row row;
	struct slice partition = key_account(arena, w->mail.account, 0);
	struct slice key = key_account_row(arena, ACCOUNT_MAILBOX, ID_SLICE(w->inbox));
	assert_null(engine_get(w->mail.engine, &w->mail.op, &account_table, partition, key,
		READ_NORMAL, &found, &row));
	assert_true(found);
	struct mutation lost = {.table = &account_table,
		.partition = partition,
		.key = key,
		.is_delete = true,
		.version = row.version + 1};
	assert_null(w->mail.engine->ops->write(w->mail.engine, &w->mail.op, &lost, 1, DURABLE));
	mail_world_restart(&w->mail);
	struct audit_report report = tidy(w);
	assert_int_equal(report.live, MESSAGES);
	assert_int_equal(report.left + report.orphaned, 0);
}

static void an_account_that_cannot_be_read_keeps_its_content_and_stops_no_other(void **state)
{
	struct world *w = *state;
	struct message *messages;
	read_all(w, &messages);
	mail_world_lose_location(&w->mail, messages[8].id);
	damage_row(
		w, &account_table, key_account(&w->mail.op.arena, w->mail.account, 0), SLICE_NONE);
	mail_world_make_account(&w->mail, SLICE("b@example.org"));
	append(w);
	w->inbox = mail_world_status(&w->mail, "INBOX").id;
	read_all(w, &messages);
	mail_world_lose_location(&w->mail, messages[0].id);
	mail_world_restart(&w->mail);
	struct audit_report report = tidy(w);
	assert_int_equal(report.left, 0);
	assert_int_equal(report.orphaned, 1);
	assert_int_equal(mail_world_locations(&w->mail, messages[0].id), 1);
}

/* Another node that deletes some messages at a chosen step of this node's operation. */
struct deletion {
	struct world *world;
	struct mail_store *elsewhere;
	unsigned steps_left;
};

static void maybe_delete(void *context)
{
	struct deletion *deletion = context;
	if (!deletion->steps_left || --deletion->steps_left)
		return;
	struct expunge_result expunged;
	AUTO_OP(op, "elsewhere");
	struct uid_set some = {.arena = &op.arena};
	uid_set_add_range(&some, 10, 20);
	assert_null(mailbox_expunge(&op, deletion->elsewhere, deletion->world->mail.account,
		deletion->world->inbox, &some, false, &expunged));
	assert_int_equal(uid_set_size(&expunged.expunged), 11);
}

/* Returns false if the repair ended before that step. */
static bool solves_while_another_deletes(unsigned step)
{
	struct engine *rows = memory_engine_new(true);
	struct world world = {0};
	struct mail_world *mail = &world.mail;
	struct account_repair_report report;
	mail_world_open(mail, fault_engine_new(rows, 1), NULL, 0);
	rows->is_shared = mail->engine->is_shared = true;
	mail_world_make_account(mail, SLICE("a@example.org"));
	for (int i = 0; i < MESSAGES; i++)
		append(&world);
	world.inbox = mail_world_status(mail, "INBOX").id;
	write_row(&world, 5, NULL);
	struct deletion deletion = {&world, mail_store_new(rows, mail->ledger, mail->blobs), step};
	fault_on_step(mail->engine, maybe_delete, &deletion);
	AUTO_OP(op, "solve");
	assert_null(mail_store_repair(&op, mail->store, mail->account, false, &report));
	assert_int_equal(report.rows.missing, 1);
	assert_int_equal(report.rows.orphaned + report.rows.stale, 0);
	mail_store_free(deletion.elsewhere);
	mail_world_close(mail);
	return !deletion.steps_left;
}

static void what_another_node_deletes_meanwhile_is_no_damage(void **state)
{
	unsigned step = 1;
	while (solves_while_another_deletes(step))
		step++;
	assert_true(step > 10);
}

static void locations_older_than_the_log_are_repaired_from_mailboxes(void **state)
{
	struct world *w = *state;
	struct mail_world *m = &w->mail;
	struct arena *arena = &m->op.arena;
	struct message *messages;
	struct copy_result result = {0};
	struct uid_set one = {.arena = arena};
	read_all(w, &messages);
	uid_set_add(&one, 1);
	assert_null(mailbox_copy(&m->op, m->store, m->account, w->inbox, &one,
		mail_world_status(m, "Trash").id, &result));
	assert_null(mailbox_move(&m->op, m->store, m->account, w->inbox, &one,
		mail_world_status(m, "Archive").id, &result));
	forget_the_log(w);
	const struct mutation back = {.table = &message_table,
		.partition = key_id(arena, messages[0].id.uuid),
		.key = key_location(arena, w->inbox, 1),
		.value = row_encode_in(arena, &message_location_row, &(struct message_location){1}),
		.version = clock_realtime_us()};
	assert_null(engine_write(m->engine, &m->op, &back, 1, DURABLE));
	mail_world_lose_location(m, messages[1].id);
	damage_row(w, &message_table, key_id(arena, messages[2].id.uuid),
		key_location(arena, w->inbox, 3));
	assert_int_equal(solve(w).rows.fixed, 3);
	assert_int_equal(mail_world_locations(m, messages[0].id), 2);
	assert_false(has_of_message(w, &messages[0], back.key));
	assert_int_equal(mail_world_locations(m, messages[1].id), 1);
	assert_int_equal(solve(w).rows.fixed, 0);
}

static bool is_delivered(struct world *w, struct slice key)
{
	struct append_result result;
	struct append_request request = {.account = w->mail.account,
		.path = SLICE("INBOX"),
		.content = SLICE("a\r\n"),
		.once_key = key};
	assert_null(mailbox_append(&w->mail.op, w->mail.store, &request, &result));
	return !result.was_done_before;
}

static void keys_of_deliveries_that_are_certainly_wrong_are_removed(void **state)
{
	struct world *w = *state;
	struct mail_world *m = &w->mail;
	struct slice key = SLICE("0123456789abcdef0123456789abcdef");
	struct engine_read first = {.table = &idempotency_table,
		.partition = key_idempotency(&m->op.arena, m->account, key),
		.key = key_kind_row(&m->op.arena, 0)};
	assert_true(is_delivered(w, key));
	assert_int_equal(solve(w).rows.fixed, 0);
	assert_false(is_delivered(w, key));
	assert_null(engine_get_many(m->engine, &m->op, &first, 1, READ_NORMAL));
	assert_null(mailbox_release_idempotency_key(&m->op, m->store, m->account, key));
	assert_true(is_delivered(w, key));
	assert_null(mailbox_release_idempotency_key(&m->op, m->store, m->account, key));
	assert_int_equal(solve(w).rows.fixed, 0);
	const struct mutation back = {.table = &idempotency_table,
		.partition = first.partition,
		.key = first.key,
		.value = first.row.value,
		.version = clock_realtime_us()};
	assert_null(engine_write(m->engine, &m->op, &back, 1, DURABLE));
	assert_int_equal(solve(w).rows.fixed, 1);
	assert_true(is_delivered(w, key));
	damage_row(w, &idempotency_table, first.partition, first.key);
	assert_int_equal(solve(w).rows.fixed, 1);
	assert_int_equal(solve(w).rows.fixed, 0);
}

static bool note_most(void *context, size_t rows)
{
	size_t *most = context;
	*most = MAX_OF(*most, rows);
	return true;
}

static void a_long_log_is_verified_share_by_share(void **state)
{
	struct world *w = *state;
	struct mail_world *m = &w->mail;
	struct expunge_result expunged;
	struct uid_set some = {.arena = &m->op.arena};
	struct account_repair_report whole = {0}, shared = {0};
	size_t most = 0, usual = mail_settings.compared_changes;
	const struct repair_scope scope = {
		.parts = REPAIR_ROWS, .pace = note_most, .pace_context = &most};
	uid_set_add_range(&some, 21, MESSAGES);
	assert_null(
		mailbox_expunge(&m->op, m->store, m->account, w->inbox, &some, false, &expunged));
	assert_null(mail_store_repair_parts(&m->op, m->store, m->account, &scope, &whole));
	for (uint32_t uid = 1; uid <= 20; uid++)
		write_row(w, uid, NULL);
	most = 0;
	mail_settings.compared_changes = 10;
	assert_null(mail_store_repair_parts(&m->op, m->store, m->account, &scope, &shared));
	mail_settings.compared_changes = usual;
	assert_int_equal(shared.rows.checked, whole.rows.checked);
	assert_int_equal(shared.rows.fixed, 20);
	assert_in_range(most, 1, MESSAGES);
	assert_int_equal(solve(w).rows.fixed, 0);
}

static void a_row_of_the_log_may_stand_in_the_next_segment(void **state)
{
	struct world *w = *state;
	struct mail_world *m = &w->mail;
	struct account_static account = {0};
	struct engine_rows last;
	while (!account.segment) {
		mail_world_commit_nothing(m);
		assert_null(commit_read_state(&m->op, m->store->commit, m->account, &account));
	}
	struct slice first = key_log_segment(&m->op.arena, m->account, 0);
	assert_null(engine_scan(m->engine, &m->op, &account_log_table, first, SLICE_NONE,
		SLICE_NONE, 4, true, READ_NORMAL, &last));
	struct mutations moved = {.arena = &m->op.arena};
	for (size_t i = 1; i < last.count; i++)
		mutations_put(&moved, &account_log_table,
			key_log_segment(&m->op.arena, m->account, 1), last.rows[i].key,
			last.rows[i].value, last.rows[i].version);
	mutations_delete(&moved, &account_log_table, first, last.rows[1].key, account.modseq);
	assert_null(engine_write(m->engine, &m->op, moved.items, moved.count, DURABLE));
	damage_row(w, &account_log_table, first, last.rows[2].key);
	write_row(w, 5, NULL);
	struct account_repair_report report = solve(w);
	assert_int_equal(report.log_holes + report.log_damaged, 0);
	assert_int_equal(report.rows.fixed, 1);
}

int main(void)
{
#define SCENARIO(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			a_damaged_log_row_is_reported_and_skipped, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			a_row_whose_log_row_is_damaged_too_is_reported_lost, set_up, tear_down),
		SCENARIO(a_sound_account_needs_no_repair),
		SCENARIO(what_has_come_right_meanwhile_is_not_taken_for_lost),
		SCENARIO(comparing_rows_with_the_log_can_be_stopped),
		SCENARIO(lost_and_damaged_rows_are_repaired),
		cmocka_unit_test(rows_lost_since_the_last_commit_are_repaired),
		SCENARIO(damage_to_the_newest_row_is_repaired),
		SCENARIO(an_expunged_message_that_came_back_goes_again),
		SCENARIO(a_read_repairs_what_it_finds_missing),
		SCENARIO(a_damaged_map_is_rebuilt),
		SCENARIO(a_wrong_map_that_is_read_ahead_hides_no_message),
		SCENARIO(lost_content_is_reported),
		SCENARIO(a_damaged_row_is_read_right_at_once),
		SCENARIO(a_change_repairs_the_rows_that_it_reads),
		SCENARIO(a_log_gap_is_reported_and_nothing_is_guessed_across_it),
		SCENARIO(a_row_that_came_back_without_its_log_is_removed),
		SCENARIO(a_stale_row_without_its_log_is_repaired_from_the_map),
		SCENARIO(a_lost_row_without_its_log_is_reported_and_stays_in_the_map),
		SCENARIO(a_removed_mailbox_goes_though_a_row_of_it_is_lost),
		SCENARIO(a_removed_mailbox_waits_for_rows_that_may_come_back),
		SCENARIO(an_intent_that_failed_is_not_hidden_by_one_before_it),
		SCENARIO(tidy_keeps_a_message_that_the_log_still_has),
		SCENARIO(an_account_that_lacks_a_row_owns_what_is_in_question),
		SCENARIO(a_location_counts_though_its_mailbox_row_is_lost),
		SCENARIO(an_account_that_cannot_be_read_keeps_its_content_and_stops_no_other),
		SCENARIO(a_read_that_finds_damage_asks_for_a_repair),
		SCENARIO(the_scrub_repairs_rows_locations_and_summaries),
		SCENARIO(the_scrub_of_maps_reads_rows_only_for_a_map_that_is_wrong),
		cmocka_unit_test(the_first_repair_covers_another_nodes_latest_commit),
		SCENARIO(looking_at_a_sound_account_commits_nothing),
		SCENARIO(what_another_node_deletes_meanwhile_is_no_damage),
		SCENARIO(locations_older_than_the_log_are_repaired_from_mailboxes),
		SCENARIO(keys_of_deliveries_that_are_certainly_wrong_are_removed),
		SCENARIO(a_long_log_is_verified_share_by_share),
		SCENARIO(a_row_of_the_log_may_stand_in_the_next_segment),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
