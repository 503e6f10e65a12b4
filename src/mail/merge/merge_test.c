/* Accounts across two data centres of the model engine: serving, cuts, moves, failover and merges.
 */

#include "testing/test.h"

#include "base/clock.h"
#include "storage/cluster/data_centres.h"
#include "storage/consistency/levels.h"
#include "storage/engine/site_orders.h"
#include "mail/gc/candidates.h"
#include "mail/gc/gc.h"
#include "mail/merge/internal.h"
#include "mail/repair/repair.h"
#include "mail/catalog/changes.h"
#include "mail/snapshot/map.h"
#include "mail/store/documents/collection.h"
#include "mail/store/folders/acl.h"
#include "mail/store/follow.h"
#include "mail/store/content/held_content.h"
#include "mail/store/messages/keywords.h"
#include "mail/store/transaction.h"
#include "mail/vault/vault.h"
#include "storage/schema/content.h"
#include "testing/engine_model.h"
#include "testing/mail_world.h"
#include "testing/maintenance.h"

enum { A, B };

static const struct slice names[] = {SLICE_INIT("dc1"), SLICE_INIT("dc2")};

/* One node in each data centre. The account's home is A. */
struct world {
	struct model *model;
	struct mail_world nodes[2];
	struct account_id account;
};

#define FOR_OP(node) (op_require_fresh_reads(&(node)->op), &(node)->op)

static void open_node(struct world *w, unsigned site, bool is_alone)
{
	struct mail_world *node = &w->nodes[site];
	const struct levels_pair writes = {LEVEL_EACH_QUORUM, LEVEL_LOCAL_QUORUM};
	const struct levels_pair local = {LEVEL_LOCAL_QUORUM};
	const struct levels_config config = {
		.kinds = {{LEVEL_LOCAL_QUORUM, is_alone ? LEVEL_ONE : LEVEL_QUORUM},
			is_alone ? local : writes, is_alone ? local : writes},
		.serial = LEVEL_LOCAL_SERIAL,
		.attempt_timeout_ms = 5000,
		.node_id = uuid_v7()};
	struct engine *engine = levels_engine_new(model_store_new(w->model, site), &config);
	AUTO_OP(op, "open");
	assert_null(sites_open(
		&op, engine, names[site], is_alone ? &names[site] : names, is_alone ? 1 : 2));
	mail_world_open(node, engine, NULL, 0);
	mail_merge_attach(node->store);
	node->account = w->account;
}

static void restart(struct world *w, unsigned site, bool is_alone)
{
	mail_world_close(&w->nodes[site]);
	open_node(w, site, is_alone);
}

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	commit_settings.tail_entries = 8;
	w->model = model_new(2, 3, 1);
	open_node(w, A, false);
	open_node(w, B, false);
	mail_world_make_account(&w->nodes[A], SLICE("a@example.org"));
	w->account = w->nodes[B].account = w->nodes[A].account;
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	mail_world_close(&w->nodes[A]);
	mail_world_close(&w->nodes[B]);
	model_free(w->model);
	free(w);
	return 0;
}

static void refresh(struct world *w)
{
	for (int i = 0; i < 4; i++)
		assert_null(sites_refresh(&w->nodes[i % 2].op, w->nodes[i % 2].engine));
}

/* No hint survives a cut. */
static void set_cut(struct world *w, bool is_cut)
{
	model_drop_late(w->model);
	model_set_cut(w->model, is_cut);
	refresh(w);
}

static struct error *try_deliver(struct mail_world *node, const char *path, const char *text)
{
	struct append_result result;
	const struct append_request request = {.account = node->account,
		.path = slice_from_cstr(path),
		.content = slice_from_cstr(text)};
	return mailbox_append(FOR_OP(node), node->store, &request, &result);
}

static void deliver(struct mail_world *node, const char *text)
{
	assert_null(try_deliver(node, "INBOX", text));
}

static struct mailbox_status status_of(struct mail_world *node, const char *path)
{
	op_require_fresh_reads(&node->op);
	return mail_world_status(node, path);
}

static size_t list(struct mail_world *node, const char *path, struct message **ret_messages)
{
	struct uid_set all = {.arena = &node->op.arena};
	size_t count;
	uid_set_add_range(&all, 1, UINT32_MAX);
	assert_null(mailbox_messages(&node->op, node->store, node->account,
		status_of(node, path).id, &all, ret_messages, &count));
	return count;
}

/* The contents of a folder, joined. */
static const char *texts(struct mail_world *node, const char *path)
{
	struct buf all = buf_in(&node->op.arena);
	struct message *messages;
	size_t count = list(node, path, &messages);
	for (size_t i = 0; i < count; i++) {
		struct slice content;
		assert_null(message_content(
			&node->op, node->store, &messages[i], 0, UINT64_MAX, &content));
		buf_append(&all, content);
	}
	return arena_cstr(&node->op.arena, buf_as_slice(&all));
}

static void expunge(struct mail_world *node, uint32_t uid)
{
	struct uid_set uids = {.arena = &node->op.arena};
	struct expunge_result result;
	uid_set_add(&uids, uid);
	assert_null(mailbox_expunge(&node->op, node->store, node->account,
		status_of(node, "INBOX").id, &uids, false, &result));
	assert_int_equal(uid_set_size(&result.expunged), 1);
}

static void mark(struct mail_world *node, uint32_t uid)
{
	struct uid_set uids = {.arena = &node->op.arena};
	const struct slice keyword = SLICE("Work");
	const struct flag_change change = {
		.mode = FLAGS_ADD, .flags = FLAG_SEEN, .keywords = &keyword, .keyword_count = 1};
	uid_set_add(&uids, uid);
	assert_null(mailbox_change_flags(&node->op, node->store, node->account,
		status_of(node, "INBOX").id, &uids, &change, &(struct flag_result){0}));
}

static struct account_status facts_of(struct mail_world *node)
{
	struct account_status facts;
	assert_null(account_status_get(FOR_OP(node), node->store, node->account, &facts));
	return facts;
}

static struct reconcile_report reconcile(struct mail_world *node)
{
	struct reconcile_report report;
	assert_null(account_reconcile(FOR_OP(node), node->store, node->account, &report));
	return report;
}

static void order(struct mail_world *node, enum site_order_kind kind, unsigned site, unsigned heir)
{
	assert_null(sites_give_order(&node->op, node->engine, kind, site, heir));
}

static void repair_and_rejoin(struct world *w, unsigned site)
{
	model_repair(w->model);
	order(&w->nodes[site], ORDER_REJOINED, site, 0);
	refresh(w);
}

static size_t reclaim(struct mail_world *node)
{
	size_t removed;
	reconcile(node);
	mail_world_commit_nothing(node);
	clock_sleep_ns(2 * NS_PER_MS);
	assert_null(mail_store_collect_garbage(FOR_OP(node), node->store, 0, NULL, NULL, &removed));
	return removed;
}

static void either_data_centre_changes_the_account(void **state)
{
	struct world *w = *state;
	for (int i = 0; i < 20; i++)
		deliver(&w->nodes[i % 2], i % 2 ? "b" : "a");
	expunge(&w->nodes[B], 1);
	for (int i = 0; i < 2; i++) {
		assert_string_equal(texts(&w->nodes[i], "INBOX"), "bababababababababab");
		assert_string_equal(facts_of(&w->nodes[i]).home, "dc1");
	}
}

static void a_cut_leaves_a_copy_and_heals_without_hints(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	deliver(a, "1");
	reconcile(a);
	deliver(a, "2");
	set_cut(w, true);
	for (int i = 0; i < 20; i++)
		deliver(a, "x");
	commit_apply_pending(&a->op, a->store->commit, NULL);
	assert_int_equal(commit_backlog(a->store->commit).messages, 21);
	assert_true(commit_backlog(a->store->commit).lag_us > 0);
	assert_string_equal(texts(b, "INBOX"), "12");
	assert_true(facts_of(b).is_read_only);
	assert_int_equal(try_deliver(b, "INBOX", "no")->kind, ERR_UNAVAILABLE);

	set_cut(w, false);
	const char *all = texts(a, "INBOX");
	assert_string_equal(texts(b, "INBOX"), all);
	assert_false(facts_of(b).is_read_only);
	while (commit_backlog(a->store->commit).messages) {
		clock_sleep_ns(10 * NS_PER_MS);
		commit_apply_pending(FOR_OP(a), a->store->commit, NULL);
	}
	set_cut(w, true);
	restart(w, B, false);
	assert_string_equal(texts(b, "INBOX"), all);
}

static void log_rows_that_have_not_arrived_are_not_damage(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	struct uid_set all = {.arena = &b->op.arena};
	struct message *messages;
	size_t count;
	deliver(a, "1");
	reconcile(a);
	set_cut(w, true);
	for (int i = 0; i < 20; i++)
		deliver(a, "x");
	set_cut(w, false);
	const struct mailbox_status inbox = status_of(b, "INBOX");
	assert_int_equal(inbox.messages, 21);
	set_cut(w, true);
	uid_set_add_range(&all, 1, UINT32_MAX);
	struct error *err = mailbox_messages(
		FOR_OP(b), b->store, w->account, inbox.id, &all, &messages, &count);
	assert_true(err && err->kind == ERR_UNAVAILABLE);
}

static void a_copy_is_not_checked_for_damage(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	struct account_repair_report report;
	deliver(a, "1");
	reconcile(a);
	set_cut(w, true);
	assert_string_equal(texts(b, "INBOX"), "1");
	struct error *err = mail_store_repair(FOR_OP(b), b->store, w->account, false, &report);
	assert_true(err && err->kind == ERR_UNAVAILABLE);
	assert_int_equal(report.rows.checked, 0);
}

static void a_planned_move_keeps_ids_and_the_log(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	struct catalog_changes changes;
	struct catalog *catalog;
	uint64_t before = facts_of(a).modseq;
	for (int i = 0; i < 20; i++)
		deliver(a, "a");
	const struct mailbox_status old = status_of(a, "INBOX");
	assert_null(account_move(&a->op, a->store, w->account, B));
	set_cut(w, true);
	deliver(b, "b");
	assert_int_equal(try_deliver(a, "INBOX", "no")->kind, ERR_UNAVAILABLE);
	assert_int_equal(account_move(&b->op, b->store, w->account, A)->kind, ERR_UNAVAILABLE);
	const struct mailbox_status now = status_of(b, "INBOX");
	assert_true(ID_EQUAL(now.id, old.id));
	assert_int_equal(now.uidvalidity, old.uidvalidity);
	assert_int_equal(now.uidnext, 22);
	struct catalogs *catalogs = catalogs_new(b->store);
	assert_null(catalog_open(
		&b->op, catalogs, w->account, (struct acl_user){.account = w->account}, &catalog));
	assert_null(
		catalog_changes(&b->op, catalog, before, catalog_state(catalog).modseq, &changes));
	assert_int_equal(changes.messages.count, 21);
	catalog_close(&catalog);
	catalogs_free(catalogs);
}

static void write_map(struct mail_world *node)
{
	commit_request_map_write(node->store->commit, node->account);
	commit_apply_pending(FOR_OP(node), node->store->commit, NULL);
}

static struct error *find_any_mailbox(
	struct op *op, const struct mailbox_finder *finder, struct mailbox_id id, bool *ret_found)
{
	*ret_found = true;
	return NULL;
}

/* Leaves what a timed-out write of the map can leave: only the node's data centre has the rows. */
static void write_map_locally(struct world *w, struct mail_world *node)
{
	const struct mailbox_finder finder = {find_any_mailbox};
	struct op *op = &node->op;
	struct log_row *rows;
	size_t count;
	bool complete;
	struct mutations out = {.arena = &op->arena};
	assert_null(
		commit_log_since(op, node->store->commit, w->account, 0, &rows, &count, &complete));
	assert_null(map_refresh(op, node->engine, &finder, rows, count, &out));
	assert_int_equal(out.count, 1);

	model_set_cut(w->model, true);
	assert_null(engine_write(node->engine, op, out.items, out.count, DURABLE_HERE));
	set_cut(w, false);
}

static void a_map_write_that_reached_one_data_centre_is_repeated(void **state)
{
	enum { MESSAGES = 6 };
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	for (int i = 0; i < MESSAGES; i++)
		deliver(a, "a");
	write_map(a);
	for (uint32_t uid = 1; uid <= MESSAGES; uid++)
		mark(a, uid);
	write_map_locally(w, a);
	write_map(a);

	assert_null(account_move(&a->op, a->store, w->account, B));
	struct snapshot *inbox;
	assert_null(mailbox_snapshot(
		FOR_OP(b), b->store, w->account, status_of(b, "INBOX").id, &inbox));
	assert_int_equal(inbox->count, MESSAGES);
	for (uint32_t i = 0; i < MESSAGES; i++)
		assert_int_equal(snapshot_at(inbox, i).flags & FLAG_SEEN, FLAG_SEEN);
	snapshot_unref(inbox);
}

static void only_the_home_collects_and_not_during_a_cut(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A];
	size_t removed;
	deliver(a, "1");
	expunge(a, 1);
	reconcile(a);
	assert_int_equal(reclaim(&w->nodes[B]), 0);
	set_cut(w, true);
	assert_null(mail_store_collect_garbage(FOR_OP(a), a->store, 0, NULL, NULL, &removed));
	assert_int_equal(removed, 0);
	set_cut(w, false);
	assert_int_equal(reclaim(a), 1);
}

static void the_content_of_sent_mail_is_collected(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A];
	struct blob_id id;
	struct mutations rows = {.arena = &a->op.arena};
	assert_null(held_content_put(&a->op, a->store, SLICE("sent"), 0, &rows, &id));
	assert_null(engine_write(a->engine, &a->op, rows.items, rows.count, DURABLE));
	assert_int_equal(reclaim(a), 0);
	assert_null(held_content_release(&a->op, a->store, id));
	assert_int_equal(reclaim(a), 1);
}

static size_t count_candidates(struct mail_world *node)
{
	struct bucket_id *ids;
	size_t count, pending = 0;
	assert_null(candidates_list(&node->op, node->store, clock_realtime_us(), &ids, &count));
	for (size_t i = 0; i < count; i++) {
		struct bucket bucket;
		assert_null(bucket_read(
			&node->op, node->engine, &blob_candidate_table, ids[i], &bucket));
		pending += bucket.count;
	}
	return pending;
}

static void mail_that_was_taken_for_an_orphan_leaves_the_list(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A];
	struct message *messages;
	deliver(a, "1");
	assert_int_equal(list(a, "INBOX", &messages), 1);
	const struct uuid without_account[3] = {messages->id.uuid, messages->blob_id.uuid};
	assert_null(gc_add_candidates(
		&a->op, a->engine, slice_of(without_account, sizeof(without_account))));
	assert_int_equal(count_candidates(a), 1);
	assert_int_equal(reclaim(a), 0);
	assert_int_equal(count_candidates(a), 0);
	assert_string_equal(texts(a, "INBOX"), "1");
}

static void a_drained_data_centre_gives_up_old_and_new_accounts(void **state)
{
	struct world *w = *state;
	order(&w->nodes[A], ORDER_DRAIN, A, B);
	refresh(w);
	assert_true(reconcile(&w->nodes[B]).was_moved);
	assert_string_equal(facts_of(&w->nodes[A]).home, "dc2");
	mail_world_make_account(&w->nodes[A], SLICE("b@example.org"));
	assert_string_equal(facts_of(&w->nodes[A]).home, "dc2");
}

static void a_takeover_keeps_everything_but_uidvalidity(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	const struct account_id guest = {uuid_v7()};
	const struct metadata_entry comment = {
		.name = SLICE("/private/comment"), .value = SLICE("hi")};
	struct message *before, *after;
	struct metadata_list metadata;
	struct snapshot *snapshot;
	unsigned rights;
	deliver(a, "1");
	deliver(a, "2");
	expunge(a, 1);
	mark(a, 2);
	const struct mailbox_status old = status_of(a, "INBOX");
	assert_null(mailbox_change_acl(&a->op, a->store, w->account,
		&(struct acl_change){.by = w->account,
			.mailbox = old.id,
			.entry = {
				.account = guest, .name = SLICE("guest"), .rights = RIGHT_READ}}));
	assert_null(mailbox_change_metadata(&a->op, a->store, w->account,
		&(struct metadata_change){.mailbox = old.id, .entries = &comment, .count = 1}));
	list(a, "INBOX", &before);
	set_cut(w, true);
	order(b, ORDER_FAILOVER, A, B);

	const struct mailbox_status now = status_of(b, "INBOX");
	assert_true(now.uidvalidity > old.uidvalidity && now.highest_modseq > old.highest_modseq);
	assert_true(now.is_subscribed && facts_of(b).is_here);
	assert_int_equal(status_of(b, "Trash").special_use, SPECIAL_TRASH);
	assert_int_equal(list(b, "INBOX", &after), 1);
	assert_true(
		ID_EQUAL(after->id, before->id) && uuid_equal(after->thread_id, before->thread_id));
	assert_int_equal(after->flags, FLAG_SEEN);
	assert_int_equal(after->first_uidvalidity, old.uidvalidity);
	assert_int_equal(after->first_uid, 2);
	assert_int_equal(after->uid, 2);
	assert_int_equal(now.uidnext, old.uidnext + 1000000);
	assert_int_equal(status_of(b, "Trash").uidnext, 1000001);
	assert_null(mailbox_snapshot(&b->op, b->store, w->account, now.id, &snapshot));
	assert_true(slice_equal(
		message_keywords(&b->op.arena, snapshot, after).names[0], SLICE("Work")));
	snapshot_unref(snapshot);
	assert_null(mailbox_rights(&b->op, b->store, w->account, now.id,
		(struct acl_user){.account = guest}, &rights));
	assert_int_equal(rights, RIGHT_READ);
	assert_null(mailbox_metadata(&b->op, b->store, w->account, &metadata));
	assert_int_equal(metadata_of(&metadata, now.id).count, 1);
}

static void the_old_home_s_late_mail_is_merged_once(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	struct message *messages;
	deliver(a, "1");
	deliver(a, "2");
	set_cut(w, true);
	order(b, ORDER_FAILOVER, A, B);
	deliver(b, "b");
	expunge(b, 1);
	deliver(a, "a");
	expunge(a, 2);
	assert_null(mailbox_create(&a->op, a->store, w->account, SLICE("Late"), 0, NULL));
	assert_null(try_deliver(a, "Late", "late"));
	assert_true(reconcile(b).is_waiting);
	assert_int_equal(commit_backlog(b->store->commit).messages, 1);

	set_cut(w, false);
	assert_int_equal(sites_get(b->engine->sites, A).state, SITE_RETURNED);
	const struct reconcile_report report = reconcile(b);
	assert_int_equal(report.merged_messages, 2);
	assert_int_equal(report.dropped_changes, 2);
	for (int i = 0; i < 2; i++) {
		assert_string_equal(texts(&w->nodes[i], "INBOX"), "2ba");
		assert_string_equal(texts(&w->nodes[i], "Late"), "late");
	}
	assert_int_equal(reclaim(b), 0);

	repair_and_rejoin(w, A);
	assert_int_equal(reconcile(b).merged_messages, 0);
	assert_int_equal(reclaim(a), 0);
	assert_int_equal(reclaim(b), 1);
	assert_string_equal(texts(a, "INBOX"), "2ba");
	list(b, "INBOX", &messages);
	assert_int_equal(mail_world_locations(b, messages->id), 1);
	assert_int_equal(commit_backlog(b->store->commit).messages, 0);
}

static void mail_deleted_after_a_takeover_is_in_the_vault(void **state)
{
	struct world *w = *state;
	struct mail_world *b = &w->nodes[B];
	struct vault_message *messages;
	size_t count;
	bool has_more;
	deliver(&w->nodes[A], "1");
	deliver(&w->nodes[A], "2");
	reconcile(&w->nodes[A]);
	set_cut(w, true);
	order(b, ORDER_FAILOVER, A, B);
	expunge(b, 1);
	assert_null(vault_list(FOR_OP(b), b->store, w->account, &(struct vault_filter){.limit = 10},
		&messages, &count, &has_more));
	assert_int_equal(count, 1);
}

/* It reaches the new home before it has heard of the failover, and lacks the projections. */
static void a_returned_data_centre_does_not_trust_its_replicas(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	model_set_cut(w->model, true);
	order(a, ORDER_FAILOVER, B, A);
	for (int i = 0; i < 20; i++) {
		deliver(a, "a");
		reconcile(a);
	}
	model_drop_late(w->model);
	model_set_cut(w->model, false);
	uint64_t repaired = projection_repair_count();
	assert_int_equal(strlen(texts(b, "INBOX")), 20);
	assert_int_equal(projection_repair_count(), repaired);
}

static void a_removed_data_centre_may_come_back_with_its_disks(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	deliver(a, "1");
	reconcile(a);
	set_cut(w, true);
	deliver(a, "a");
	restart(w, B, true);
	deliver(b, "b");
	assert_false(reconcile(b).is_waiting);
	assert_string_equal(texts(b, "INBOX"), "1b");

	model_drop_late(w->model);
	model_set_cut(w->model, false);
	restart(w, A, false);
	restart(w, B, false);
	assert_string_equal(texts(a, "INBOX"), "1b");
	assert_int_equal(reconcile(b).merged_messages, 1);
	repair_and_rejoin(w, A);
	assert_false(reconcile(b).is_waiting);
	assert_string_equal(texts(a, "INBOX"), "1ba");
}

static void a_merge_ends_although_the_old_home_is_removed_before_its_last_step(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	struct account_homes homes;
	deliver(a, "1");
	reconcile(a);
	set_cut(w, true);
	order(b, ORDER_FAILOVER, A, B);
	deliver(b, "b");
	assert_null(homes_record_stage(
		&b->op, b->engine, w->account, 0, STAGE_MERGED, &(struct home_stage){0}));
	restart(w, B, true);
	assert_false(reconcile(b).is_waiting);
	assert_null(homes_read(&b->op, b->engine, w->account, READ_NORMAL, &homes));
	assert_true(homes_are_settled(b->engine->sites, &homes));
	assert_string_equal(texts(b, "INBOX"), "1b");
}

/* As an earlier release left it: no copy, no register, and a replica whose log has a hole. */
static void an_account_with_a_hole_is_salvaged(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	const struct levels_config config = {
		.kinds = {{LEVEL_LOCAL_QUORUM}, {LEVEL_LOCAL_QUORUM}, {LEVEL_LOCAL_QUORUM}},
		.serial = LEVEL_LOCAL_SERIAL,
		.attempt_timeout_ms = 5000};
	struct head head;
	mail_world_close(a);
	mail_world_close(b);
	model_free(w->model);
	w->model = model_new(2, 3, 1);
	model_set_cut(w->model, true);
	struct engine *old = levels_engine_new(model_store_new(w->model, A), &config);
	mail_world_open(a, old, NULL, 0);
	assert_null(sites_open(&a->op, old, names[A], names, 1));
	model_drop_late(w->model);
	model_set_cut(w->model, false);
	mail_world_make_account(a, SLICE("a@example.org"));
	w->account = a->account;
	for (int i = 0; i < 9; i++) {
		deliver(a, "1");
		assert_null(commit_apply_now(&a->op, a->store->commit, w->account));
	}
	model_set_cut(w->model, true);
	deliver(a, "x");
	model_drop_late(w->model);
	model_set_cut(w->model, false);
	deliver(a, "2");
	model_set_cut(w->model, true);

	open_node(w, B, true);
	head_init(&head);
	assert_int_equal(head_load(&b->op, b->engine, key_account(&b->op.arena, w->account, 0),
				 READ_SERIAL, &head)
				 ->kind,
		ERR_CORRUPT);
	head_done(&head);
	deliver(b, "b");
	assert_string_equal(texts(b, "INBOX"), "1111111112b");
	assert_false(reconcile(b).is_waiting);
	assert_string_equal(texts(b, "INBOX"), "1111111112b");
}

/* The heir has one commit of the account, which does not touch the INBOX. */
static void a_takeover_from_a_fragment_gets_the_inbox_back(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	set_cut(w, true);
	mail_world_make_account(a, SLICE("new@example.org"));
	w->account = b->account = a->account;
	deliver(a, "1");
	set_cut(w, false);
	assert_null(mailbox_create(FOR_OP(a), a->store, w->account, SLICE("Late"), 0, NULL));
	assert_null(homes_record_epoch(
		&a->op, a->engine, w->account, (struct epoch){.site = A}, DURABLE_EVERYWHERE));
	set_cut(w, true);
	order(b, ORDER_FAILOVER, A, B);
	assert_true(reconcile(b).was_taken_over);
	deliver(b, "b");
	set_cut(w, false);
	repair_and_rejoin(w, A);
	reconcile(b);
	assert_string_equal(texts(b, "INBOX"), "b1");
}

static void a_large_account_is_copied_in_pieces(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	struct mailbox_list folders;
	struct engine_rows rows;
	for (int i = 0; i < 80; i++) {
		/* Each name creates 31 parents too. */
		struct buf path = buf_in(&a->op.arena);
		for (int level = 0; level < MAILBOX_DEPTH_MAX; level++)
			buf_printf(&path, "%s%030d", level ? "/" : "", i);
		assert_null(
			mailbox_create(&a->op, a->store, w->account, buf_as_slice(&path), 0, NULL));
		if (i == 40 || i == 79)
			reconcile(a);
	}
	assert_null(engine_scan(b->engine, &b->op, &account_copy_table,
		key_id(&b->op.arena, w->account.uuid), SLICE_NONE, SLICE_NONE, SIZE_MAX, false,
		READ_NORMAL, &rows));
	assert_in_range(rows.count, 3, 4);
	set_cut(w, true);
	assert_null(mailbox_list(FOR_OP(b), b->store, w->account, &folders));
	assert_int_equal(folders.count, 6 + 80 * MAILBOX_DEPTH_MAX);
}

static void show_without_quorum(struct world *w, unsigned site, bool is_alone)
{
	struct mail_world *node = &w->nodes[site];
	struct account_id *owners;
	struct account_status facts;
	size_t count;
	restart(w, site, is_alone);
	model_set_health(w->model, site, 0, MODEL_DOWN);
	model_set_health(w->model, site, 1, MODEL_DOWN);
	assert_non_null(account_status_get(&node->op, node->store, w->account, &facts));
	node->op.allows_stale_read = true;
	assert_int_equal(strlen(texts(node, "INBOX")), 20);
	assert_null(mailbox_sharers(&node->op, node->store,
		(struct acl_user){.account = w->account}, true, &owners, &count));
	node->op.allows_stale_read = false;
	assert_true(error_is_outage(try_deliver(node, "INBOX", "no")));
	model_set_health(w->model, site, 0, MODEL_UP);
	model_set_health(w->model, site, 1, MODEL_UP);
}

static void cold_accounts_are_shown_at_the_read_fallback(void **state)
{
	struct world *w = *state;
	for (int i = 0; i < 20; i++) {
		deliver(&w->nodes[A], "a");
		if (i == 15)
			reconcile(&w->nodes[A]);
	}
	show_without_quorum(w, A, false);
	show_without_quorum(w, B, false);
	show_without_quorum(w, A, true);
}

/* ---- Documents, ACLs and the outbox ---- */

static struct blob_id document_version(struct mail_world *node)
{
	struct blob_id version;
	assert_null(document_find(FOR_OP(node), node->store, node->account, SLICE("sieve"),
		DOCUMENT_CURRENT, &version));
	return version;
}

static struct blob_id put_document(struct mail_world *node, const char *text)
{
	struct document_guard guard = {.name = SLICE("sieve"), .version = document_version(node)};
	assert_null(document_replace(
		&node->op, node->store, node->account, &guard, slice_from_cstr(text)));
	return document_version(node);
}

static const char *document_text(struct mail_world *node, struct blob_id version)
{
	struct slice text;
	struct error *err = document_read(&node->op, node->store, version, &text);
	return err ? error_kind_name(err->kind) : arena_cstr(&node->op.arena, text);
}

static void catch_up(struct mail_world *home)
{
	do {
		clock_sleep_ns(10 * NS_PER_MS);
		commit_apply_pending(FOR_OP(home), home->store->commit, NULL);
	} while (commit_backlog(home->store->commit).lag_us);
}

static void a_dropped_edit_does_not_destroy_the_surviving_document(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	struct audit_report audit;
	const struct blob_id old = put_document(a, "old");
	reconcile(a);
	set_cut(w, true);
	const struct blob_id late = put_document(a, "late");
	order(b, ORDER_FAILOVER, A, B);
	assert_string_equal(document_text(b, document_version(b)), "old");
	set_cut(w, false);
	repair_and_rejoin(w, A);
	assert_int_equal(reclaim(a), 0);
	assert_int_equal(reclaim(b), 1);
	assert_true(ID_EQUAL(document_version(a), old));
	assert_string_equal(document_text(a, old), "old");
	assert_string_equal(document_text(a, late), error_kind_name(ERR_CORRUPT));
	assert_null(mail_store_audit(FOR_OP(b), b->store, &audit));
	assert_true(audit.live == 1 && !audit.orphaned && !audit.suspect);
}

static void a_document_written_during_a_cut_reaches_the_other_data_centre(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	set_cut(w, true);
	const struct blob_id late = put_document(a, "late");
	assert_string_equal(document_text(b, late), error_kind_name(ERR_UNAVAILABLE));
	commit_apply_pending(FOR_OP(a), a->store->commit, NULL);
	assert_true(commit_backlog(a->store->commit).lag_us > 0);
	set_cut(w, false);
	assert_string_equal(document_text(b, late), "late");
	catch_up(a);
	set_cut(w, true);
	order(b, ORDER_FAILOVER, A, B);
	assert_string_equal(document_text(b, document_version(b)), "late");
}

static struct error *add_item(struct op *op, struct collection *all, void *id)
{
	collection_put(
		&op->arena, all, (struct collection_item){*(struct uuid *)id, SLICE("value")});
	if (all->count > 3)
		collection_remove(all, all->items[0].id);
	return NULL;
}

static void a_collection_becomes_rows_and_keeps_its_journal_across_a_failover(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	struct collection_name name = {a->store, w->account, SLICE("list")};
	struct collection all;
	struct journal_changes changes;
	struct blob_id versions[300];
	struct uuid id;
	for (size_t i = 0; i < ARRAY_SIZE(versions); i++) {
		AUTO_OP(op, "edit");
		id = uuid_v7();
		name.wants_rows = i == 100;
		assert_null(collection_edit(&op, name, add_item, &id));
		assert_null(collection_read(&op, name, DOCUMENT_CURRENT, &all));
		assert_int_equal(all.is_rows, i >= 100);
		versions[i] = all.version;
	}
	set_cut(w, true);
	order(b, ORDER_FAILOVER, A, B);
	name.store = b->store;
	assert_null(collection_read(FOR_OP(b), name, DOCUMENT_CERTAIN, &all));
	assert_true(all.count == 3 && uuid_equal(all.items[2].id, id));
	assert_int_equal(all.journal.count, JOURNAL_ENTRIES_MAX);
	for (size_t i = 0; i < ARRAY_SIZE(versions); i++) {
		size_t steps = ARRAY_SIZE(versions) - 1 - i;
		bool is_known = journal_changes_since(&b->op.arena, &all.journal, all.version,
			(struct journal_position){versions[i]}, 100, &changes);
		assert_int_equal(is_known, 2 * steps <= JOURNAL_ENTRIES_MAX);
		if (is_known)
			assert_int_equal(changes.count, 2 * MIN_OF(steps, (size_t)3));
	}
}

static void set_rights(struct mail_world *node, const char *path, struct acl_entry entry)
{
	entry.name = SLICE("guest");
	assert_null(mailbox_change_acl(FOR_OP(node), node->store, node->account,
		&(struct acl_change){
			.by = node->account, .mailbox = status_of(node, path).id, .entry = entry}));
}

static unsigned rights_of(struct mail_world *node, const char *path, struct account_id guest)
{
	unsigned rights;
	assert_null(mailbox_rights(&node->op, node->store, node->account, status_of(node, path).id,
		(struct acl_user){.account = guest}, &rights));
	return rights;
}

static void the_merge_applies_revocations_but_no_grants(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	const struct account_id guest = {uuid_v7()}, other = {uuid_v7()};
	const struct acl_entry both = {.account = guest, .rights = RIGHT_LOOKUP | RIGHT_READ};
	static const char *const paths[] = {"INBOX", "Sent", "Junk", "Archive", "Trash"};
	for (size_t i = 0; i < ARRAY_SIZE(paths); i++)
		set_rights(a, paths[i], both);
	set_cut(w, true);
	order(b, ORDER_FAILOVER, A, B);
	set_rights(b, "INBOX", (struct acl_entry){.account = other, .rights = RIGHT_READ});
	assert_null(
		mailbox_rename(FOR_OP(b), b->store, w->account, SLICE("Sent"), NULL, SLICE("Out")));
	set_rights(a, "INBOX", (struct acl_entry){.account = guest});
	set_rights(a, "Sent", (struct acl_entry){.account = guest, .rights = RIGHT_LOOKUP});
	set_rights(a, "Junk",
		(struct acl_entry){.account = guest, .is_negative = true, .rights = RIGHT_READ});
	set_rights(a, "Drafts", both);
	assert_null(mailbox_delete(FOR_OP(a), a->store, w->account, SLICE("Archive"), NULL));
	set_cut(w, false);
	reconcile(b);
	assert_int_equal(rights_of(a, "INBOX", guest), 0);
	assert_int_equal(rights_of(a, "INBOX", other), RIGHT_READ);
	assert_int_equal(rights_of(a, "Out", guest), RIGHT_LOOKUP);
	assert_int_equal(rights_of(a, "Junk", guest), RIGHT_LOOKUP);
	assert_int_equal(rights_of(a, "Drafts", guest), 0);
	assert_int_equal(rights_of(a, "Archive", guest), 0);
	assert_int_equal(rights_of(a, "Trash", guest), both.rights);

	set_rights(b, "INBOX", both);
	repair_and_rejoin(w, A);
	reconcile(b);
	assert_int_equal(rights_of(a, "INBOX", guest), both.rights);
}

static struct outbox_entry promise(struct mail_world *node)
{
	struct mail_step step = {.kind = MAIL_SEND, .send = {uuid_v7(), {uuid_v7()}, uuid_v7()}};
	assert_null(mailbox_transact(FOR_OP(node), node->store,
		&(struct mail_transaction){.account = node->account, .steps = &step, .count = 1}));
	return step.send;
}

static void the_outbox_survives_a_failover(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	reconcile(a);
	struct outbox_entry early = promise(a);
	set_cut(w, true);
	order(b, ORDER_FAILOVER, A, B);
	struct outbox_entry late = promise(a);
	assert_null(outbox_claim(FOR_OP(b), b->store, w->account, &early));
	assert_non_null(outbox_claim(FOR_OP(b), b->store, w->account, &late));
	set_cut(w, false);
	reconcile(b);
	assert_null(outbox_claim(FOR_OP(b), b->store, w->account, &late));
}

/* ---- Cuts and returns ---- */

static void a_copy_can_be_refused(void **state)
{
	struct world *w = *state;
	struct mailbox_status status;
	deliver(&w->nodes[A], "1");
	set_cut(w, true);
	assert_string_equal(texts(&w->nodes[B], "INBOX"), "1");
	for (int i = 0; i < 2; i++) {
		struct mail_world *node = &w->nodes[i];
		node->op.refuses_copies = true;
		struct error *err = mailbox_find(
			FOR_OP(node), node->store, w->account, SLICE("INBOX"), &status);
		assert_true(i == A ? !err : err && err->kind == ERR_UNAVAILABLE);
	}
	order(&w->nodes[B], ORDER_FAILOVER, A, B);
	assert_string_equal(texts(&w->nodes[B], "INBOX"), "1");
}

static struct {
	const struct engine_ops *real;
	struct engine_ops ops;
	size_t log_rows, requests;
	size_t write_max; /* a larger write times out; 0: none does */
} meter;

static struct error *metered_scan(struct engine *engine, struct op *op, const struct table *table,
	struct slice partition, struct slice from, struct slice to, size_t limit, bool backwards,
	enum read_level level, struct engine_rows *ret_rows)
{
	TRY(meter.real->scan(
		engine, op, table, partition, from, to, limit, backwards, level, ret_rows));
	meter.log_rows += table == &account_log_table ? ret_rows->count : 0;
	meter.requests++;
	return NULL;
}

static struct error *metered_write(struct engine *engine, struct op *op,
	const struct mutation *mutations, size_t count, enum engine_durability durability)
{
	meter.requests++;
	/* The log's rows are in one partition, so they travel in few requests. */
	if (meter.write_max && count > meter.write_max && mutations->table != &account_log_table)
		return op_fail(op, ERR_UNCERTAIN, "the write timed out");
	return meter.real->write(engine, op, mutations, count, durability);
}

static void start_meter(struct engine *engine)
{
	meter.write_max = 0;
	meter.real = engine->ops;
	meter.ops = *engine->ops;
	meter.ops.scan = metered_scan;
	meter.ops.write = metered_write;
	engine->ops = &meter.ops;
}

/* With an idempotency key. Every message is a reply to the first. */
static struct append_result deliver_numbered(struct mail_world *node, int number)
{
	AUTO_OP(op, "deliver");
	char key[IDEMPOTENCY_KEY_SIZE] = {0};
	struct append_result result;
	snprintf(key, sizeof(key), "%d", number);
	const struct append_request request = {.account = node->account,
		.path = SLICE("INBOX"),
		.once_key = slice_of(key, sizeof(key)),
		.content = slice_printf(&op.arena,
			"Message-ID: <%d@x>\r\nReferences: <0@x>\r\nSubject: s\r\n\r\n", number)};
	struct error *err = mailbox_append(&op, node->store, &request, &result);
	if (err)
		fail_msg("%s", error_chain(&op.arena, err));
	if (number % 10 == 5)
		assert_null(mailbox_release_idempotency_key(
			&op, node->store, node->account, request.once_key));
	commit_apply_pending(&op, node->store->commit, NULL);
	return result;
}

static void a_delivery_reads_no_more_late_in_a_cut(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A];
	size_t rows[4];
	reconcile(a);
	set_cut(w, true);
	start_meter(a->engine);
	const struct append_result first = deliver_numbered(a, 0);
	for (int part = 0; part < 4; part++) {
		meter.log_rows = 0;
		for (int i = 1; i <= 100; i++)
			assert_true(uuid_equal(
				deliver_numbered(a, part * 100 + i).thread_id, first.thread_id));
		rows[part] = meter.log_rows;
	}
	print_message("log rows read for each 100 deliveries: %zu %zu %zu %zu\n", rows[0], rows[1],
		rows[2], rows[3]);
	assert_true(rows[3] <= rows[1] + 50 && rows[3] < 600);
	restart(w, A, false);
	const struct append_result again = deliver_numbered(a, 7);
	assert_true(again.was_done_before && again.uid == 8);
	assert_false(deliver_numbered(a, 15).was_done_before);
}

static uint64_t applied_of(struct mail_world *node)
{
	struct account_static state;
	assert_null(commit_read_state(FOR_OP(node), node->store->commit, node->account, &state));
	return state.applied;
}

static void catching_up_is_batched_and_saves_its_progress(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	commit_settings.tail_entries = 32;
	reconcile(a);
	set_cut(w, true);
	for (int i = 0; i < 300; i++)
		deliver(a, "x");
	commit_apply_pending(FOR_OP(a), a->store->commit, NULL);
	assert_int_equal(commit_backlog(a->store->commit).messages, 300);
	uint64_t before = applied_of(a);
	set_cut(w, false);
	start_meter(a->engine);
	meter.requests = 0;
	while (commit_backlog(a->store->commit).messages == 300) {
		clock_sleep_ns(10 * NS_PER_MS);
		commit_apply_pending(FOR_OP(a), a->store->commit, NULL);
	}
	assert_in_range(commit_backlog(a->store->commit).messages, 300 - 32, 300 - 14);
	assert_true(meter.requests < 30);
	restart(w, A, false);
	assert_true(applied_of(a) > before);
	reconcile(a);
	set_cut(w, true);
	order(b, ORDER_FAILOVER, A, B);
	assert_int_equal(strlen(texts(b, "INBOX")), 300);
}

static void a_slow_store_catches_up_in_smaller_pages(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A];
	commit_settings.tail_entries = 384;
	reconcile(a);
	set_cut(w, true);
	for (int i = 0; i < 500; i++)
		deliver(a, "x");
	commit_apply_pending(FOR_OP(a), a->store->commit, NULL);
	set_cut(w, false);
	start_meter(a->engine);
	meter.write_max = 256;
	for (int turn = 0; turn < 2000 && commit_backlog(a->store->commit).messages; turn++) {
		clock_sleep_ns(10 * NS_PER_MS);
		commit_apply_pending(FOR_OP(a), a->store->commit, NULL);
	}
	assert_int_equal(commit_backlog(a->store->commit).messages, 0);
	set_cut(w, true);
	order(&w->nodes[B], ORDER_FAILOVER, A, B);
	assert_int_equal(strlen(texts(&w->nodes[B], "INBOX")), 500);
}

static void a_rejoin_requires_a_repair_since_the_return(void **state)
{
	struct world *w = *state;
	struct mail_world *b = &w->nodes[B];
	const char *warning;
	for (int round = 0; round < 3; round++) {
		bool is_forced = round == 1, is_repaired = round == 2;
		model_repair(w->model);
		set_cut(w, true);
		order(b, ORDER_FAILOVER, A, B);
		clock_sleep_ns(NS_PER_MS);
		set_cut(w, false);
		if (is_repaired)
			model_repair(w->model);
		struct error *err =
			data_centre_rejoin(&b->op, b->engine, names[A], is_forced, &warning);
		assert_int_equal(err != NULL, round == 0);
		assert_int_equal(warning != NULL, is_forced);
		assert_int_equal(
			sites_get(b->engine->sites, A).state, err ? SITE_RETURNED : SITE_IN);
	}
}

/* The other generation may have filed the message elsewhere, and a merge would bring it back. */
static void nothing_is_collected_while_a_generation_is_unmerged(void **state)
{
	struct world *w = *state;
	struct mail_world *a = &w->nodes[A], *b = &w->nodes[B];
	size_t removed;
	deliver(a, "1");
	reconcile(a);
	set_cut(w, true);
	deliver(a, "late");
	order(b, ORDER_FAILOVER, A, B);
	/* The old generation's rows would protect a message that it has, so this one is new. */
	deliver(b, "2");
	expunge(b, status_of(b, "INBOX").uidnext - 1);
	set_cut(w, false);
	repair_and_rejoin(w, A);

	/* A collection takes more than one pass. */
	for (int pass = 0; pass < 3; pass++) {
		mail_world_commit_nothing(b);
		assert_null(commit_apply_now(FOR_OP(b), b->store->commit, w->account));
		clock_sleep_ns(2 * NS_PER_MS);
		assert_null(
			mail_store_collect_garbage(FOR_OP(b), b->store, 0, NULL, NULL, &removed));
		assert_int_equal(removed, 0);
	}

	assert_int_equal(reclaim(a) + reclaim(b), 1);
	assert_string_equal(texts(b, "INBOX"), "1late");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(either_data_centre_changes_the_account),
		TEST(a_cut_leaves_a_copy_and_heals_without_hints),
		TEST(log_rows_that_have_not_arrived_are_not_damage),
		TEST(a_copy_is_not_checked_for_damage),
		TEST(a_planned_move_keeps_ids_and_the_log),
		TEST(a_map_write_that_reached_one_data_centre_is_repeated),
		TEST(only_the_home_collects_and_not_during_a_cut),
		TEST(the_content_of_sent_mail_is_collected),
		TEST(mail_that_was_taken_for_an_orphan_leaves_the_list),
		TEST(a_drained_data_centre_gives_up_old_and_new_accounts),
		TEST(a_takeover_keeps_everything_but_uidvalidity),
		TEST(the_old_home_s_late_mail_is_merged_once),
		TEST(mail_deleted_after_a_takeover_is_in_the_vault),
		TEST(a_returned_data_centre_does_not_trust_its_replicas),
		TEST(a_removed_data_centre_may_come_back_with_its_disks),
		TEST(a_merge_ends_although_the_old_home_is_removed_before_its_last_step),
		TEST(an_account_with_a_hole_is_salvaged),
		TEST(a_takeover_from_a_fragment_gets_the_inbox_back),
		TEST(a_large_account_is_copied_in_pieces),
		TEST(cold_accounts_are_shown_at_the_read_fallback),
		TEST(a_dropped_edit_does_not_destroy_the_surviving_document),
		TEST(a_document_written_during_a_cut_reaches_the_other_data_centre),
		TEST(a_collection_becomes_rows_and_keeps_its_journal_across_a_failover),
		TEST(the_merge_applies_revocations_but_no_grants),
		TEST(the_outbox_survives_a_failover),
		TEST(a_copy_can_be_refused),
		TEST(a_delivery_reads_no_more_late_in_a_cut),
		TEST(catching_up_is_batched_and_saves_its_progress),
		TEST(a_slow_store_catches_up_in_smaller_pages),
		TEST(a_rejoin_requires_a_repair_since_the_return),
		TEST(nothing_is_collected_while_a_generation_is_unmerged),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
