/* Seeded property tests. After random operations, with projections applied at random moments, the
 * log must rebuild the account's rows, the catalog and its changes must equal full
 * reads, and the date listing must equal the folders. */

#include "base/random.h"
#include "mail/catalog/changes.h"
#include "mail/store/account/account_rows.h"
#include "mail/store/folders/acl.h"
#include "mail/store/messages/by_date.h"
#include "mail/store/transaction.h"
#include "mail/store/folders/uidvalidity.h"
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
	struct catalogs *catalogs;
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
	return slice_printf(&r->w.op.arena, "%s%zu", prefix, pick(r, choices));
}

static struct append_request some_append(struct run *r, struct mailbox_id mailbox)
{
	struct slice *keyword = ARENA_NEW(&r->w.op.arena, struct slice);
	size_t id = pick(r, 40), parent = pick(r, 40);
	*keyword = some_text(r, "k", 6);
	struct append_request request = {.account = r->w.account,
		.mailbox = mailbox,
		.content = slice_printf(&r->w.op.arena,
			"Message-ID: <%zu@x>\r\nIn-Reply-To: <%zu@x>\r\n\r\n", id, parent),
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
		return pick(r, 3) ? NULL
				  : uidvalidity_renew(&w->op, w->store, w->account, &renewal);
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

/* ---- The catalog ---- */

static bool is_visible(const struct copy *copy)
{
	return !(copy->message.flags & FLAG_DELETED);
}

/* Differs if the visible copies of the message or thread do; 0: it has none. */
static uint64_t fingerprint(const struct view *view, struct uuid id, bool is_thread)
{
	uint64_t sum = 0;
	for (const struct copy *copy = view->copies; copy < view->copies + view->count; copy++) {
		const struct message *message = &copy->message;
		uint64_t mixed = message->modseq * 1000 + message->uid;
		if (is_visible(copy) &&
			uuid_equal(is_thread ? message->thread_id : message->id.uuid, id))
			sum += random_seeded(&mixed);
	}
	return sum;
}

static const struct mailbox_status *folder_in(const struct view *view, struct uuid id)
{
	for (size_t i = 0; i < view->folders.count; i++)
		if (uuid_equal(view->folders.items[i].id.uuid, id))
			return &view->folders.items[i];
	return NULL;
}

/* Counts the folder's distinct messages or threads, the slow way. */
static uint32_t count_in(
	const struct view *view, struct mailbox_id folder, bool threads, bool unread)
{
	struct hash_map seen = {0};
	for (const struct copy *copy = view->copies; copy < view->copies + view->count; copy++) {
		uint16_t flags = 0;
		if (!is_visible(copy) || !ID_EQUAL(copy->mailbox, folder))
			continue;
		for (const struct copy *other = view->copies; other < view->copies + view->count;
			other++)
			if (is_visible(other) && ID_EQUAL(other->message.id, copy->message.id))
				flags |= other->message.flags;
		if (!unread || !(flags & (FLAG_SEEN | FLAG_DRAFT)))
			hash_map_put(&seen,
				uuid_as_slice(threads ? &copy->message.thread_id
						      : &copy->message.id.uuid),
				&seen);
	}
	uint32_t count = (uint32_t)seen.count;
	hash_map_done(&seen);
	return count;
}

static struct catalog_counts counts_in(const struct view *view, struct mailbox_id folder)
{
	return (struct catalog_counts){count_in(view, folder, false, false),
		count_in(view, folder, false, true), count_in(view, folder, true, false),
		count_in(view, folder, true, true)};
}

static void check_contents(const struct catalog *catalog, const struct view *view)
{
	size_t count, visible = 0;
	const struct catalog_message *const *messages = catalog_messages(catalog, &count);
	assert_int_equal(catalog_state(catalog).modseq, view->modseq);
	for (size_t i = 0; i < count; i++) {
		assert_true(!i || catalog_compare_dates(&messages[i - 1], &messages[i]) < 0);
		FOR_VISIBLE_COPIES (copy, messages[i])
			visible++;
	}
	for (const struct copy *copy = view->copies; copy < view->copies + view->count; copy++) {
		const struct catalog_copy *held =
			catalog_message(catalog, copy->message.id)->copies;
		while (!ID_EQUAL(held->folder->id, copy->mailbox) || held->uid != copy->message.uid)
			held = held->next;
		assert_int_equal(held->flags, copy->message.flags);
		assert_true(held->keywords
				    ? keyword_set_equal(held->keywords, &copy->message.keywords)
				    : keyword_set_is_empty(&copy->message.keywords));
		visible -= is_visible(copy);
	}
	assert_int_equal(visible, 0);
	for (size_t i = 0; i < view->folders.count; i++) {
		const struct catalog_counts counts = counts_in(view, view->folders.items[i].id);
		assert_memory_equal(&catalog_folder(catalog, view->folders.items[i].id)->counts,
			&counts, sizeof(counts));
	}
}

static const struct change *change_of(struct change_list list, struct uuid id)
{
	for (size_t i = 0; i < list.count; i++)
		if (uuid_equal(list.items[i].id, id))
			return &list.items[i];
	return NULL;
}

static void check_kind(enum change_kind kind, bool was_there, bool is_there)
{
	assert_true(was_there || is_there);
	assert_int_equal(kind, !was_there  ? CHANGE_CREATED
			       : !is_there ? CHANGE_DESTROYED
					   : CHANGE_UPDATED);
}

static void check_message(const struct view *from, const struct view *to,
	const struct catalog_changes *changes, const struct message *message)
{
	uint64_t before = fingerprint(from, message->id.uuid, false),
		 after = fingerprint(to, message->id.uuid, false);
	assert_int_equal(change_of(changes->messages, message->id.uuid) != NULL, before != after);
	if (before != after)
		assert_non_null(change_of(changes->affected_threads, message->thread_id));
	if (!before != !after)
		assert_non_null(change_of(changes->threads, message->thread_id));
}

static void check_folder(const struct view *from, const struct view *to,
	const struct catalog_changes *changes, struct mailbox_id id)
{
	const struct mailbox_status *a = folder_in(from, id.uuid), *b = folder_in(to, id.uuid);
	const struct catalog_counts before = counts_in(from, id), after = counts_in(to, id);
	const struct change *change = change_of(changes->folders, id.uuid);
	if (!a || !b || !slice_equal(a->path, b->path) || !slice_equal(a->acl, b->acl))
		assert_true(change && !change->only_counts);
	else if (memcmp(&before, &after, sizeof(before)) != 0)
		assert_non_null(change);
}

static void check_changes(struct mail_world *w, const struct catalog *catalog,
	const struct view *from, const struct view *to, const struct view *now)
{
	struct catalog_changes changes;
	const bool is_renewed =
		from->folders.items[0].uidvalidity != now->folders.items[0].uidvalidity;
	if (from->modseq == to->modseq)
		return;
	assert_null(catalog_changes(&w->op, catalog, from->modseq, to->modseq, &changes));
	assert_int_equal(changes.is_known, !is_renewed);
	for (int is_thread = 0; is_thread < 2; is_thread++) {
		const struct change_list list = is_thread ? changes.threads : changes.messages;
		for (size_t i = 0; i < list.count; i++)
			check_kind(list.items[i].kind,
				fingerprint(from, list.items[i].id, is_thread),
				fingerprint(to, list.items[i].id, is_thread));
	}
	for (size_t i = 0; i < changes.folders.count; i++)
		check_kind(changes.folders.items[i].kind,
			folder_in(from, changes.folders.items[i].id),
			folder_in(to, changes.folders.items[i].id));
	for (const struct view *view = from; view && !is_renewed; view = view == to ? NULL : to) {
		for (size_t i = 0; i < view->count; i++)
			check_message(from, to, &changes, &view->copies[i].message);
		for (size_t i = 0; i < view->folders.count; i++)
			check_folder(from, to, &changes, view->folders.items[i].id);
	}
}

/* The catalog follows one step or several, or is loaded afresh. */
static void check_catalog(struct run *r, size_t step)
{
	struct mail_world *w = &r->w;
	const struct view *now = &r->views[step];
	const size_t from = step - 1 - pick(r, MIN_OF(step, 40));
	AUTO_CATALOG *catalog = NULL;
	if (!pick(r, 4))
		return;
	if (!pick(r, 10)) {
		catalogs_free(r->catalogs);
		r->catalogs = catalogs_new(w->store);
	}
	assert_null(catalog_open(&w->op, r->catalogs, w->account,
		(struct acl_user){.account = w->account}, &catalog));
	check_contents(catalog, now);
	check_changes(w, catalog, &r->views[from], &r->views[from + 1 + pick(r, step - from)], now);
	check_changes(w, catalog, now - 1, now, now);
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
	r->catalogs = catalogs_new(w->store);
	r->views[0] = read_view(w);
	for (size_t step = 1; step <= STEPS; step++) {
		struct error *err = change_something(r, &r->views[step - 1]);
		assert_true(!err || err->kind == ERR_EXISTS || err->kind == ERR_INVALID);
		r->views[step] = read_view(w);
		check_rebuild(w, &copy);
		struct arena_mark mark = arena_mark(&w->op.arena);
		check_catalog(r, step);
		check_listing(r, &r->views[step]);
		arena_release(&w->op.arena, mark);
	}
	check_rebuild(w, &from_nothing);
	hash_map_done(&from_nothing.rows);
	hash_map_done(&copy.rows);
	catalogs_free(r->catalogs);
	mail_world_close(w);
	free(r);
}

static void the_log_and_the_listing_agree_with_full_reads(void **state)
{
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
	struct catalogs *catalogs = catalogs_new(w.store);
	struct catalog_changes changes;
	struct catalog *catalog;
	assert_null(catalog_open(
		&w.op, catalogs, w.account, (struct acl_user){.account = w.account}, &catalog));
	for (int offset = -1; offset <= 1; offset++) {
		assert_null(catalog_changes(&w.op, catalog, appended.modseq + (uint64_t)offset,
			flagged.modseq, &changes));
		assert_int_equal(changes.is_known, offset == 0);
	}
	catalog_close(&catalog);
	catalogs_free(catalogs);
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
