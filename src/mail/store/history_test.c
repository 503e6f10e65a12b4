/* Seeded property tests. After random operations, with projections applied at random moments, the
 * log must rebuild the account's rows, the change reader must equal the difference of two full
 * reads, and the date listing must equal the folders. */

#include "base/random.h"
#include "mail/store/account_changes.h"
#include "mail/store/account_rows.h"
#include "mail/store/acl.h"
#include "mail/store/by_date.h"
#include "mail/store/transaction.h"
#include "mail/store/uidvalidity.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

#define SEEDS 6
#define STEPS 150
#define DAY_US (86400 * UINT64_C(1000000))

struct copy {
	struct mailbox_id mailbox;
	struct message message;
};

/* A full read of the account. */
struct view {
	uint64_t modseq;
	struct mailbox_list folders;
	struct copy *copies;
	size_t count;
};

struct run {
	struct mail_world w;
	uint64_t seed;
	struct view views[STEPS + 1];
};

static size_t pick(struct run *r, size_t bound)
{
	return random_seeded(&r->seed) % bound;
}

static struct view read_view(struct mail_world *w)
{
	struct view view = {.copies = ARENA_ARRAY(&w->op.arena, struct copy, 4 * STEPS)};
	struct account_static state;
	struct uid_set all = {.arena = &w->op.arena};
	uid_set_add_range(&all, 1, UINT32_MAX);
	assert_null(commit_read_state(&w->op, w->store->commit, w->account, &state));
	view.modseq = state.modseq;
	assert_null(mailbox_list(&w->op, w->store, w->account, &view.folders));
	for (size_t i = 0; i < view.folders.count; i++) {
		struct mailbox_id id = view.folders.items[i].id;
		struct message *messages;
		size_t count;
		assert_null(mailbox_messages(
			&w->op, w->store, w->account, id, &all, &messages, &count));
		assert_true(view.count + count <= 4 * STEPS);
		for (size_t k = 0; k < count; k++)
			view.copies[view.count++] = (struct copy){id, messages[k]};
	}
	return view;
}

static struct slice some_text(struct run *r, const char *prefix, size_t choices)
{
	return slice_from_cstr(arena_printf(&r->w.op.arena, "%s%zu", prefix, pick(r, choices)));
}

static struct append_request some_append(struct run *r, struct mailbox_id mailbox)
{
	struct slice *keyword = ARENA_NEW(&r->w.op.arena, struct slice);
	size_t id = pick(r, 40), parent = pick(r, 40);
	*keyword = some_text(r, "k", 6);
	struct append_request request = {.account = r->w.account,
		.mailbox = mailbox,
		.content = slice_from_cstr(arena_printf(&r->w.op.arena,
			"Message-ID: <%zu@x>\r\nIn-Reply-To: <%zu@x>\r\n\r\n", id, parent)),
		.keywords = keyword};
	request.flags = (uint16_t)pick(r, 32);
	request.keyword_count = pick(r, 2);
	request.internal_date_us = pick(r, 10) ? 1 + pick(r, 12) * 20 * DAY_US : 90000 * DAY_US;
	return request;
}

static struct error *change_messages(struct run *r, const struct view *view, struct mailbox_id to)
{
	struct mail_world *w = &r->w;
	struct mail_step steps[2] = {{.kind = MAIL_APPEND, .append = some_append(r, to)}};
	struct mail_transaction transaction = {.account = w->account, .steps = steps, .count = 1};
	struct uid_set uids = {.arena = &w->op.arena};
	struct slice keyword = some_text(r, "k", 6);
	struct mail_step *step = &steps[0];
	size_t kind = view->count ? pick(r, 7) : 0;
	if (kind == 1) {
		step = &steps[transaction.count++];
		step->of_append = &steps[0];
	} else if (kind) {
		const struct copy *copy = &view->copies[pick(r, view->count)];
		uid_set_add_range(
			&uids, copy->message.uid, copy->message.uid + (uint32_t)pick(r, 3));
		*step = (struct mail_step){.mailbox = copy->mailbox, .uids = &uids};
	}
	if (kind) {
		step->kind = (enum mail_step_kind)(MAIL_CHANGE_FLAGS + pick(r, 5) % 4);
		step->to = to;
		step->flags = (struct flag_change){
			.mode = (enum flag_mode)pick(r, 3), .keywords = &keyword};
		step->flags.flags = pick(r, 2) ? FLAG_SEEN : (uint16_t)pick(r, 32);
		step->flags.keyword_count = pick(r, 2);
	}
	return mailbox_transact(&w->op, w->store, &transaction);
}

static struct error *change_something(struct run *r, const struct view *view)
{
	struct mail_world *w = &r->w;
	const struct mailbox_status *folder = &view->folders.items[pick(r, view->folders.count)];
	struct slice path = some_text(r, pick(r, 2) ? "f" : "g/", 3);
	struct metadata_entry note = {.name = some_text(r, "/private/n", 2), .value = path};
	struct metadata_change annotation = {.mailbox = folder->id, .entries = &note, .count = 1};
	struct acl_change acl = {
		.by = w->account, .mailbox = folder->id, .entry.rights = RIGHT_WRITE};
	struct renewal renewal;
	switch (pick(r, 28)) {
	case 0:
	case 1:
		return mailbox_create(&w->op, w->store, w->account, path, 0, NULL);
	case 2:
		return mailbox_delete(&w->op, w->store, w->account, folder->path, NULL);
	case 3:
		return mailbox_rename(&w->op, w->store, w->account, folder->path, NULL, path);
	case 4:
		return mailbox_subscribe(&w->op, w->store, w->account, folder->path, pick(r, 2));
	case 5:
		note.is_absent = !pick(r, 3);
		return mailbox_change_metadata(&w->op, w->store, w->account, &annotation);
	case 6:
		acl.mode = (enum acl_mode)pick(r, 3);
		return mailbox_change_acl(&w->op, w->store, w->account, &acl);
	case 7:
		return uidvalidity_renew(&w->op, w->store, w->account, &renewal);
	case 8:
		return drive_intents(&w->op, w->store, w->account);
	case 9:
	case 10:
		return commit_apply_now(&w->op, w->store->commit, w->account);
	default:
		return change_messages(r, view, folder->id);
	}
}

/* ---- Account rows ---- */

static struct account_rows read_rows(struct mail_world *w)
{
	struct account_rows copy = {0};
	struct engine_rows rows;
	hash_map_init(&copy.rows);
	assert_null(engine_scan(w->engine, &w->op, &account_table,
		key_account(&w->op.arena, w->account, 0), SLICE_NONE, SLICE_NONE, SIZE_MAX, false,
		READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++)
		assert_null(account_rows_add(&w->op, &copy, &rows.rows[i]));
	return copy;
}

static struct slice without_progress(struct mail_world *w, struct account_static state)
{
	state.applied = state.mapped = state.trimmed = state.segment = state.segment_entries = 0;
	return row_encode_in(&w->op.arena, &account_static_row, &state);
}

static void check_rebuild(struct mail_world *w, struct account_rows *copy)
{
	struct account_rows now = read_rows(w);
	struct hash_cursor cursor = {0};
	struct log_walk log;
	struct slice key;
	void *value;
	assert_null(
		commit_log_walk(&w->op, w->store->commit, w->account, copy->state.modseq, &log));
	for (size_t i = 0; i < log.count; i++)
		assert_null(account_rows_replay(&w->op, copy, &log.rows[i]));
	assert_true(slice_equal(without_progress(w, copy->state), without_progress(w, now.state)));
	assert_int_equal(copy->rows.count, now.rows.count);
	while (hash_map_next(&now.rows, &cursor, &key, &value)) {
		const struct slice *rebuilt = hash_map_find(&copy->rows, key);
		assert_true(rebuilt && slice_equal(*rebuilt, *(struct slice *)value));
	}
	hash_map_done(&now.rows);
}

/* ---- Changes ---- */

/* Differs if the message's copies do; 0: it has none. */
static uint64_t fingerprint(const struct view *view, struct message_id id)
{
	uint64_t sum = 0;
	for (size_t i = 0; i < view->count; i++) {
		uint64_t mixed =
			view->copies[i].message.modseq * 1000 + view->copies[i].message.uid;
		sum += ID_EQUAL(view->copies[i].message.id, id) ? random_seeded(&mixed) : 0;
	}
	return sum;
}

static const struct mailbox_status *folder_in(const struct view *view, struct mailbox_id id)
{
	for (size_t i = 0; i < view->folders.count; i++)
		if (ID_EQUAL(view->folders.items[i].id, id))
			return &view->folders.items[i];
	return NULL;
}

static void check_message(const struct view *from, const struct view *to,
	const struct account_changes *changes, const struct message *message)
{
	bool is_reported = fingerprint(from, message->id) == fingerprint(to, message->id);
	for (size_t i = 0; i < changes->message_count; i++)
		if (ID_EQUAL(changes->messages[i].id, message->id)) {
			assert_true(uuid_equal(changes->messages[i].thread_id, message->thread_id));
			is_reported = true;
		}
	assert_true(is_reported);
}

static void check_folder(const struct view *from, const struct view *to,
	const struct account_changes *changes, struct mailbox_id id)
{
	const struct mailbox_status *a = folder_in(from, id), *b = folder_in(to, id);
	bool is_same = a && b && slice_equal(a->path, b->path) && slice_equal(a->acl, b->acl) &&
		       a->uidvalidity == b->uidvalidity;
	bool is_reported = is_same && a->highest_modseq == b->highest_modseq;
	/* A subscription is matched with the folder's current name. */
	if (is_same && !changes->has_more && a->is_subscribed != b->is_subscribed)
		is_same = is_reported = false;
	for (size_t i = 0; i < changes->folder_count; i++)
		if (ID_EQUAL(changes->folders[i].id, id))
			is_reported = is_same || !a || !b || !changes->folders[i].only_counts;
	assert_true(is_reported);
}

static void check_kind(enum change_kind kind, bool was_there, bool is_there)
{
	assert_true(was_there || is_there);
	assert_int_equal(kind, !was_there  ? CHANGE_CREATED
			       : !is_there ? CHANGE_DESTROYED
					   : CHANGE_UPDATED);
}

static void check_changes(struct mail_world *w, const struct view *from, const struct view *to)
{
	struct account_changes changes;
	struct log_walk log;
	size_t commits = 0;
	assert_null(commit_log_walk(&w->op, w->store->commit, w->account, from->modseq, &log));
	while (commits < log.count && log.rows[commits].modseq <= to->modseq)
		commits++;
	if (!commits)
		return;
	assert_null(account_changes_since(
		&w->op, w->store, w->account, from->modseq, commits, &changes));
	assert_true(changes.is_known && changes.modseq == to->modseq);
	assert_int_equal(changes.has_more, commits < log.count);
	for (size_t i = 0; i < changes.message_count; i++)
		check_kind(changes.messages[i].kind, fingerprint(from, changes.messages[i].id),
			fingerprint(to, changes.messages[i].id));
	for (size_t i = 0; i < changes.folder_count; i++)
		check_kind(changes.folders[i].kind, folder_in(from, changes.folders[i].id),
			folder_in(to, changes.folders[i].id));
	for (const struct view *view = from; view; view = view == to ? NULL : to) {
		for (size_t i = 0; i < view->count; i++)
			check_message(from, to, &changes, &view->copies[i].message);
		for (size_t i = 0; i < view->folders.count; i++)
			check_folder(from, to, &changes, view->folders.items[i].id);
	}
}

/* ---- The date listing ---- */

static bool has_copy(const struct view *view, const struct dated_message *item)
{
	for (size_t i = 0; i < view->count; i++) {
		const struct message *message = &view->copies[i].message;
		if (ID_EQUAL(view->copies[i].mailbox, item->key.mailbox) &&
			message->uid == item->key.uid)
			return ID_EQUAL(message->id, item->key.message) &&
			       message->internal_date_us == item->key.date_us &&
			       uuid_equal(message->thread_id, item->thread_id);
	}
	return false;
}

static void check_listing(struct run *r, const struct view *view)
{
	struct mail_world *w = &r->w;
	struct date_query query = {.limit = 1 + pick(r, 12)};
	struct date_page page;
	size_t count = 0;
	query.is_ascending = pick(r, 2);
	do {
		assert_null(messages_by_date(&w->op, w->store, w->account, &query, &page));
		assert_true(page.is_complete);
		for (size_t i = 0; i < page.count; i++, count++) {
			const struct date_key *key = &page.items[i].key;
			assert_true(has_copy(view, &page.items[i]));
			if (query.after) {
				int order = slice_compare(key_date(&w->op.arena, key),
					key_date(&w->op.arena, query.after));
				assert_true(query.is_ascending ? order > 0 : order < 0);
			}
			query.after = key;
		}
	} while (page.count == query.limit);
	assert_int_equal(count, view->count);
}

static void run_seed(uint64_t seed)
{
	struct run *r = HEAP_NEW(struct run);
	struct mail_world *w = &r->w;
	struct account_rows from_nothing = {0};
	print_message("seed %llu\n", (unsigned long long)seed);
	r->seed = seed;
	mail_world_open(w, memory_engine_new(seed % 3 == 0), NULL, 0);
	mail_world_make_account(w, SLICE("a@example.org"));
	struct account_rows copy = read_rows(w);
	r->views[0] = read_view(w);
	for (size_t step = 1; step <= STEPS; step++) {
		struct error *err = change_something(r, &r->views[step - 1]);
		assert_true(!err || err->kind == ERR_EXISTS || err->kind == ERR_INVALID);
		r->views[step] = read_view(w);
		check_rebuild(w, &copy);
		struct arena_mark mark = arena_mark(&w->op.arena);
		size_t from = pick(r, step);
		check_changes(w, &r->views[from], &r->views[from + 1 + pick(r, step - from)]);
		check_changes(w, &r->views[step - 1], &r->views[step]);
		check_listing(r, &r->views[step]);
		arena_release(&w->op.arena, mark);
	}
	hash_map_init(&from_nothing.rows);
	check_rebuild(w, &from_nothing);
	hash_map_done(&from_nothing.rows);
	hash_map_done(&copy.rows);
	mail_world_close(w);
	free(r);
}

static void the_log_and_the_listing_agree_with_full_reads(void **state)
{
	(void)state;
	commit_settings.tail_entries = 16;
	for (uint64_t seed = 1; seed <= SEEDS; seed++)
		run_seed(seed);
}

static size_t items_of_last_entry(struct mail_world *w)
{
	struct log_walk walk;
	struct log_item item;
	size_t count = 0;
	assert_null(commit_log_walk(&w->op, w->store->commit, w->account, 0, &walk));
	struct log_reader log = log_entry_read(&w->op, walk.rows[walk.count - 1].row.entry);
	log.wants_account_rows = true;
	while (log_reader_next(&log, &item))
		count++;
	return count;
}

static void ordinary_changes_log_no_account_rows(void **state)
{
	(void)state;
	struct mail_world w;
	struct append_result appended;
	struct flag_result flagged;
	mail_world_open(&w, memory_engine_new(true), NULL, 0);
	mail_world_make_account(&w, SLICE("a@example.org"));
	struct append_request request = {.account = w.account,
		.path = SLICE("INBOX"),
		.content = SLICE("\r\n"),
		.internal_date_us = 1};
	struct uid_set uids = {.arena = &w.op.arena};
	uid_set_add_range(&uids, 1, 2);
	for (int i = 0; i < 2; i++)
		assert_null(mailbox_append(&w.op, w.store, &request, &appended));
	assert_int_equal(items_of_last_entry(&w), 1);
	for (int i = 0; i < 4; i++) {
		const struct flag_change change = {.mode = i & 1 ? FLAGS_REMOVE : FLAGS_ADD,
			.flags = i & 2 ? FLAG_FLAGGED : FLAG_SEEN};
		assert_null(mailbox_change_flags(
			&w.op, w.store, w.account, appended.mailbox, &uids, &change, &flagged));
		assert_int_equal(items_of_last_entry(&w), 1);
	}

	/* Only a MODSEQ of this account is a state. */
	struct account_changes changes;
	for (int offset = -1; offset <= 1; offset++) {
		assert_null(account_changes_since(
			&w.op, w.store, w.account, flagged.modseq + (uint64_t)offset, 9, &changes));
		assert_int_equal(changes.is_known, offset == 0);
	}
	mail_world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(ordinary_changes_log_no_account_rows),
		cmocka_unit_test(the_log_and_the_listing_agree_with_full_reads),
	};
	return cmocka_run_group_tests_name("mailbox/history", tests, NULL, NULL);
}
