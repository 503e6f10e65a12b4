#include "programs/holdfastctl/storage/ctl_copy_rows.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "storage/schema/account.h"
#include "format/text/encoding.h"
#include "jobs/backup/unused_store.h"
#include "jobs/copy/copy.h"
#include "programs/holdfastctl/ctl_progress.h"
#include "programs/holdfastctl/ctl_run.h"
#include "programs/holdfastctl/storage/ctl_offline.h"
#include "programs/holdfastctl/storage/ctl_retire.h"
#include "programs/runtime/privileges.h"
#include "programs/runtime/store_check.h"
#include "storage/blob/blob_by_size.h"
#include "storage/blob/blob_owner.h"
#include "storage/consistency/levels.h"
#include "storage/engine/change_log.h"
#include "storage/engine/postgresql/postgresql.h"
#include "storage/engine/sites.h"
#include "storage/schema/feature_level.h"
#include "storage/checkpoint/file.h"

/* How long an outage is waited out. It is short while a stopped server waits for the result. */
#define PATIENCE_NS (300 * NS_PER_S)
#define PAUSE_PATIENCE_NS (20 * NS_PER_S)
#define FOLLOW_EVERY_NS (10 * NS_PER_S)
#define SLOW_CATCH_UP_NS (60 * NS_PER_S)
/* The first pass writes, and the second verifies. */
#define PASSES 2
#define OPEN_TRIES 5

struct copy {
	struct ctl *ctl;
	bool is_import, switches;
	bool is_logged;   /* the source keeps a change log */
	bool has_stopped; /* this command has stopped the source's nodes */

	const char *directory;      /* the source's */
	struct data_directory data; /* locked while an embedded source is open */
	struct rocksdb_limits limits;
	struct postgresql_options postgresql;
	struct copy_end source; /* without an engine, the server is asked */
	struct store_state state;
	bool has_record, shares_bucket;

	struct offline offline; /* the target */
	const char *scratch;    /* its data directory, if it is to take over the source's */
	struct restore_mark mark;
	struct buf position, confirmed; /* of the scan and the changes, on the heap */
	bool is_caught_up;

	struct copy_counts counts[PASSES], changes;
	struct ctl_progress line;
};

static void report(const char *text)
{
	fprintf(stderr, "holdfastctl: %s\n", text);
}

/* ---- The source ---- */

static bool is_same_directory(const char *first, const char *second)
{
	struct stat a, b;
	return stat(first, &a) == 0 && stat(second, &b) == 0 && a.st_dev == b.st_dev &&
	       a.st_ino == b.st_ino;
}

static struct error *open_embedded(struct op *op, struct copy *copy)
{
	const char *rows = arena_printf(&op->arena, "%s/" DATA_ROWS, copy->directory);
	const char *folder = arena_printf(&op->arena, "%s/" DATA_CONTENT, copy->directory);
	struct blob_store *files;
	if (access(rows, F_OK) != 0)
		return op_fail(op, ERR_NOT_FOUND, "%s has no embedded store: %m", copy->directory);

	TRY(data_directory_open(op, copy->directory, &copy->data));
	if (data_directory_queue_is_restored(op, copy->directory))
		return op_fail(op, ERR_INVALID,
			"%s was restored; start and stop its server once, so that the queue is put "
			"on hold",
			copy->directory);

	TRY(rocksdb_engine_open(
		op, rows, &copy->limits, (struct rocksdb_owner){0}, &copy->source.engine));
	copy->source.content = blob_engine_new(copy->source.engine);
	if (access(folder, F_OK) == 0) {
		TRY(blob_file_open(op, folder, 0, &files));
		copy->source.content = blob_by_size_new(copy->source.content, files, 0);
	}
	return store_state_get(op, copy->source.engine, &copy->state);
}

static struct error *keep_no_memory(struct op *op, void *context, struct postgresql_memory memory)
{
	return NULL;
}

/* The engine's next request fails, and ends the copy. */
static void do_not_restart(void *context, const char *reason)
{
}

static struct error *open_postgresql(struct op *op, struct copy *copy)
{
	const char *setting;
	bool has_lost;
	TRY(postgresql_read_settings(op, &copy->postgresql, &setting));
	TRY(postgresql_engine_open(op, &copy->postgresql, (struct postgresql_memory){0},
		(struct postgresql_owner){keep_no_memory, do_not_restart}, &copy->source.engine));
	TRY(postgresql_is_due(op, copy->source.engine, POSTGRESQL_RENEW, &has_lost));
	if (has_lost)
		return op_fail(op, ERR_INVALID,
			"after a failover or restore, a node must start and renew UIDVALIDITY "
			"first");
	copy->source.content = blob_engine_new(copy->source.engine);
	return store_state_get(op, copy->source.engine, &copy->state);
}

static struct error *ask(struct op *op, struct copy *copy, struct copy_message *inout_message)
{
	if (copy->is_logged) {
		inout_message->id = copy->mark.run_id;
		inout_message->round = copy->mark.round;
	}
	if (copy->source.engine)
		return copy_source_answer(op, &copy->source, inout_message);

	AUTO_REPLY(reply);
	struct buf encoded = buf_in(&op->arena);
	base64_encode(&encoded, row_encode_in(&op->arena, &copy_message_row, inout_message));
	json_auto_t *body = json_pack("{s:s%}", "request", encoded.ptr, encoded.len);
	TRY(ctl_request(op, copy->ctl->socket_path, "POST", "v1/store/copy", body, &reply));
	if (ctl_fault(&reply))
		return op_fail(op, reply.status == 503 ? ERR_UNAVAILABLE : ERR_CONFLICT, "%s",
			ctl_fault(&reply));
	return row_decode(op, &copy_message_row, reply.text, inout_message);
}

/* ---- Beginning ---- */

/* The target's settings must read all that the source's do. */
static struct error *describe_source(
	struct op *op, struct copy *copy, struct copy_message *ret_reply)
{
	const struct store_needs provided = store_check_provided(op, &copy->offline.storage);
	unsigned places = 0;
	*ret_reply = (struct copy_message){.step = COPY_DESCRIBE};
	TRY(ask(op, copy, ret_reply));
	copy->has_record = ret_reply->page.len != 0;
	if (!copy->has_record && !copy->is_import)
		return op_fail(op, ERR_INVALID,
			"this requires that every node of the old store has run with this release");

	for (struct slice rest = ret_reply->page, need;
		slice_split(&rest, '\n', &need) && need.len;) {
		const bool is_bucket = slice_starts_with(need, SLICE(NEED_BUCKET));
		copy->shares_bucket |= is_bucket;
		places += store_need_is_place(need);
		if (places > 1)
			return op_fail(op, ERR_INVALID,
				"the content is moving; finish `holdfastctl store move-content` "
				"first");
		if (is_bucket && !slice_equal(need, provided.items[0]))
			return op_fail(op, ERR_INVALID,
				"the content stays in " SLICE_FMT
				"; give the new settings the same content.store, s3.bucket and "
				"s3.prefix",
				SLICE_ARG(need));
		if (!store_need_is_place(need) && !store_needs_have(provided, need))
			return op_wrap(op, store_check_explain(op, need), "the new settings");
	}
	return NULL;
}

static struct error *open_target(
	struct op *op, struct copy *copy, const char *config_path, const char *directory)
{
	struct store_state state;
	TRY(ctl_load_settings(op, config_path, directory, &directory));
	if (copy->is_import)
		copy->limits = rocksdb_limits;
	if (copy->source.engine ? strcmp(storage_engine_name(), "cassandra") != 0
				: strcmp(storage_engine_name(), "rocksdb") == 0)
		return op_fail(op, ERR_INVALID, "the new settings need engine.kind: %s",
			copy->source.engine ? "cassandra, because the current ones have postgresql"
					    : "postgresql or cassandra");
	if (is_same_directory(directory, copy->directory))
		directory = copy->scratch = arena_printf(&op->arena, "%s/" COPY_FOLDER, directory);

	if (ctl_server_is_running(op, directory))
		return op_fail(op, ERR_INVALID,
			"%s is in use by a node or another copy; stop that first", directory);
	TRY(offline_open_unchecked(op, config_path, directory, true, &copy->offline));
	struct engine *engine = copy->offline.storage.engine;
	if (sites_are_several(engine->sites) || levels_are_pop3_only())
		return op_fail(op, ERR_INVALID,
			"the target must have one data centre and no pop3-multi-dc preset; add "
			"other data centres after the switch");
	if (!features_allow(FEATURE_LEVEL_5))
		return op_fail(op, ERR_INVALID,
			"the target is not at feature level 5; repeat the command, or use a store "
			"that no older node has opened");
	TRY(store_state_get(op, engine, &state));
	return store_require_live(op, &state);
}

/* The copy erases the target, so it may have no more than `init` makes: one user, and no mail. */
static struct error *require_unused(
	struct op *op, struct storage *target, struct discarded_notices *inout_notices)
{
	struct slice *accounts, after = SLICE_NONE;
	size_t count, total = 0;
	do {
		TRY(engine_partitions(
			target->engine, op, &account_table, after, 2, &accounts, &count));
		total += count;
		after = count ? accounts[count - 1] : after;
	} while (count && total < 2);

	struct error *err =
		total > 1 ? NULL : unused_store_require(op, target->mails, NULL, inout_notices);
	if (total > 1 || (err && err->kind == ERR_EXISTS))
		return op_fail(op, ERR_INVALID,
			"the target is in use; copy into a store that has no mail, and at most one "
			"user");
	return err;
}

static struct error *begin_afresh(struct op *op, struct copy *copy, bool is_marked)
{
	struct storage *target = &copy->offline.storage;
	if (!copy->is_import && copy->state.stage == STORE_RETIRED)
		return store_require_live(op, &copy->state);
	struct discarded_notices notices = {0};
	if (!is_marked)
		TRY(require_unused(op, target, &notices));
	if (copy->has_record && !copy->shares_bucket)
		TRY(content_claim(op, &target->content));

	if (is_marked)
		report("the target has a copy that cannot be continued, so it begins again");
	TRY(offline_empty(op, target, 0));
	if (notices.count && copy->has_record && !copy->shares_bucket)
		TRY(blob_remove_many(target->content.primary, op, notices.ids, notices.count));
	if (target->postgresql) {
		TRY(postgresql_end_duty(op, target->engine, POSTGRESQL_RENEW));
		TRY(postgresql_end_duty(op, target->engine, POSTGRESQL_HOLD_QUEUE));
	}

	copy->mark = (struct restore_mark){.run_id = uuid_v7()};
	if (copy->is_logged)
		TRY(ask(op, copy, &(struct copy_message){.step = COPY_BEGIN}));
	return restore_mark_set(op, target->engine, &copy->mark);
}

/* A copy continues only if neither side can have lost or missed a change since. */
static struct error *begin(struct op *op, struct copy *copy)
{
	struct storage *target = &copy->offline.storage;
	struct copy_message source;
	bool is_marked, has_lost = false;
	TRY(describe_source(op, copy, &source));
	TRY(restore_mark_get(op, target->engine, &is_marked, &copy->mark));
	if (target->postgresql)
		TRY(postgresql_is_due(op, target->engine, POSTGRESQL_RENEW, &has_lost));

	/* A store that was retired for another target must not open a second one. */
	const struct uuid id =
		copy->is_logged && copy->state.stage != STORE_RETIRED ? source.id : copy->state.id;
	if (copy->is_import || has_lost || uuid_is_nil(id) || !uuid_equal(id, copy->mark.run_id) ||
		source.round < copy->mark.round)
		return begin_afresh(op, copy, is_marked);
	buf_append(&copy->position, copy->mark.position);
	return NULL;
}

/* ---- Pages ---- */

/* Applies the next page, and records that in the target. After an error, nothing has advanced. */
static struct error *copy_page(struct op *op, struct copy *copy, enum copy_step step)
{
	const struct copy_end target = {
		copy->offline.storage.engine, copy->offline.storage.content.primary};
	const bool scans = step == COPY_SCAN;
	struct buf *position = scans ? &copy->position : &copy->confirmed;
	struct copy_message message = {.step = step, .position = buf_as_slice(position)};
	struct restore_mark mark = copy->mark;
	const unsigned mode = !scans        ? COPY_WRITES | COPY_VERIFIES
			      : mark.passes ? COPY_VERIFIES
					    : COPY_WRITES;
	TRY(ask(op, copy, &message));
	TRY(copy_target_apply(op, &target, message.page, mode, report,
		scans ? &copy->counts[mark.passes] : &copy->changes));

	mark.round = message.round;
	mark.position = scans ? message.position : buf_as_slice(&copy->position);
	mark.passes += scans && !message.position.len;
	TRY(restore_mark_set(op, target.engine, &mark));

	copy->mark.round = mark.round;
	copy->mark.passes = mark.passes;
	copy->is_caught_up = copy->source.engine ? !message.position.len : !message.is_full;
	position->len = 0;
	buf_append(position, message.position);
	return NULL;
}

static struct error *copy_patiently(struct op *op, struct copy *copy, enum copy_step step)
{
	const uint64_t end_ns =
		clock_monotonic_ns() +
		(copy->has_stopped && copy->is_logged ? PAUSE_PATIENCE_NS : PATIENCE_NS);
	for (unsigned failures = 0;; clock_sleep_ns(NS_PER_S)) {
		AUTO_OP(page, "copy");
		const struct error *err = copy_page(&page, copy, step);
		if (!err || !error_is_outage(err) || clock_monotonic_ns() > end_ns)
			return op_error_copy(op, err);
		if (++failures == 2) {
			ctl_progress_end(&copy->line);
			report(arena_printf(
				&page.arena, "trying again: %s", error_chain(&page.arena, err)));
		}
	}
}

/* A running server may never be idle, so a page that is not full counts as the end there. */
static struct error *follow(struct op *op, struct copy *copy, uint64_t limit_ns)
{
	const uint64_t begun_ns = clock_monotonic_ns();
	copy->is_caught_up = !copy->is_logged;
	while (!copy->is_caught_up && clock_monotonic_ns() - begun_ns < limit_ns)
		TRY(copy_patiently(op, copy, COPY_CHANGES));
	return NULL;
}

static struct error *catch_up(struct op *op, struct copy *copy)
{
	TRY(follow(op, copy, SLOW_CATCH_UP_NS));
	if (copy->is_caught_up)
		return NULL;
	if (!copy->source.engine)
		report("still catching up; if pending_changes in `holdfastctl store status` does "
		       "not fall, the target is too slow for this load");
	return follow(op, copy, UINT64_MAX);
}

static struct error *scan(struct op *op, struct copy *copy)
{
	const uint8_t pass = copy->mark.passes;
	uint64_t followed_ns = clock_monotonic_ns();
	fputs(pass ? "Verifying.\n" : "Copying.\n", stderr);
	while (copy->mark.passes == pass) {
		TRY(copy_patiently(op, copy, COPY_SCAN));
		ctl_progress_report(&copy->line,
			copy->counts[pass].rows + copy->counts[pass].contents, "rows and objects");
		if (clock_monotonic_ns() - followed_ns > FOLLOW_EVERY_NS) {
			TRY(follow(op, copy, FOLLOW_EVERY_NS));
			followed_ns = clock_monotonic_ns();
		}
	}
	ctl_progress_end(&copy->line);
	return NULL;
}

/* ---- Finishing ---- */

static struct error *record_needs(struct op *op, struct copy *copy)
{
	struct storage *target = &copy->offline.storage;
	bool has_marker = true;
	if (!copy->has_record) {
		TRY(store_needs_forget(op, target->engine));
		return store_check(op, target);
	}
	if (copy->shares_bucket)
		TRY(blob_owner_has_marker(op, target->content.owner, &has_marker));
	return has_marker ? store_check_accept(op, target)
			  : op_fail(op, ERR_INVALID,
				    "the bucket in the new settings is not the old server's; check "
				    "s3.endpoint");
}

/* The source is retired before the target opens, so that the two can never both serve. */
static struct error *switch_over(struct op *op, struct copy *copy)
{
	if (!copy->source.engine) {
		TRY(ctl_stop_server(copy->ctl, copy->directory));
		copy->has_stopped = true;
		TRY(open_embedded(op, copy));
		TRY(describe_source(op, copy, &(struct copy_message){0}));
		TRY(catch_up(op, copy));
	}
	TRY(store_state_get(op, copy->source.engine, &copy->state));
	if (!copy->is_logged && !uuid_equal(copy->state.id, copy->mark.run_id))
		return op_fail(op, ERR_CONFLICT, "the old store was revived during the copy");

	copy->state = (struct store_state){STORE_RETIRED, copy->mark.run_id};
	TRY(store_state_set(op, copy->source.engine, &copy->state));
	fputs("Opening the new store.\n", stderr);
	for (int tries = 1;; tries++, clock_sleep_ns(NS_PER_S)) {
		struct error *err = restore_mark_set(op, copy->offline.storage.engine, NULL);
		if (!err || !error_is_outage(err) || tries == OPEN_TRIES)
			return err;
	}
}

static struct error *run(struct op *op, struct copy *copy)
{
	if (!copy->source.engine &&
		(copy->is_import || !ctl_server_is_running(op, copy->directory)))
		TRY(open_embedded(op, copy));
	TRY(begin(op, copy));
	if (copy->switches && !copy->is_logged && copy->state.stage != STORE_RETIRED) {
		fputs("Stopping the nodes.\n", stderr);
		copy->has_stopped = true;
		TRY(ctl_freeze_store(op, copy->source.engine, (struct uuid){0}, copy->mark.run_id));
	}

	while (copy->mark.passes < PASSES)
		TRY(scan(op, copy));
	TRY(record_needs(op, copy));
	/* The second round takes what has changed during the first, and confirms that. */
	if (copy->is_logged)
		fputs("Catching up.\n", stderr);
	TRY(catch_up(op, copy));
	TRY(catch_up(op, copy));

	if (copy->is_import)
		return restore_mark_set(op, copy->offline.storage.engine, NULL);
	return copy->switches ? switch_over(op, copy) : NULL;
}

static struct error *finish(struct op *op, struct copy *copy, struct error *err)
{
	ctl_progress_end(&copy->line);
	buf_done(&copy->position);
	buf_done(&copy->confirmed);
	blob_store_close(copy->source.content);
	engine_close(copy->source.engine);

	/* RocksDB creates files when it is opened. */
	const uid_t owner = copy->data.lock >= 0 ? privileges_owner(copy->directory) : 0;
	struct error *left =
		owner ? privileges_give_to(
				op, owner, data_directory_file(&op->arena, &copy->data, DATA_ROWS))
		      : NULL;
	data_directory_close(&copy->data);
	struct error *closing = offline_close(op, &copy->offline);
	if (!err && !closing && copy->scratch && (copy->switches || copy->is_import))
		closing = file_remove_tree(op, copy->scratch);
	return err ? err : left ? left : closing;
}

struct error *ctl_import_store(struct ctl *ctl)
{
	struct op *op = &ctl->op;
	struct copy copy = {.ctl = ctl,
		.is_import = true,
		.directory = ctl->arguments[0],
		.data.lock = -1,
		.offline.data.lock = -1};
	struct error *err = open_target(op, &copy, ctl->config_path, ctl->data);
	TRY(finish(op, &copy, err ? err : run(op, &copy)));

	printf("copied %llu rows and %llu content objects\n", (unsigned long long)copy.counts->rows,
		(unsigned long long)copy.counts->contents);
	report("the old store is not retired; never start it once the new one has served");
	return NULL;
}

static struct error *open_and_run(struct op *op, struct copy *copy)
{
	TRY(ctl_load_settings(op, copy->ctl->config_path, copy->ctl->data, &copy->directory));
	copy->limits = rocksdb_limits;
	copy->is_logged = strcmp(storage_engine_name(), "rocksdb") == 0;
	if (strcmp(storage_engine_name(), "cassandra") == 0)
		return op_fail(op, ERR_INVALID,
			"leaving Cassandra takes `holdfastctl backup final` and a restore");
	if (!copy->is_logged && !copy->switches)
		return op_fail(op, ERR_INVALID,
			"PostgreSQL cannot be copied while it serves; `holdfastctl store switch` "
			"stops the nodes and copies it");

	if (!copy->is_logged)
		TRY(open_postgresql(op, copy));
	TRY(open_target(op, copy, copy->ctl->arguments[0], NULL));
	return run(op, copy);
}

int ctl_copy_store(struct ctl *ctl)
{
	struct op *op = &ctl->op;
	struct copy copy = {.ctl = ctl,
		.switches = strcmp(ctl->command->verb, "switch") == 0,
		.data.lock = -1,
		.offline.data.lock = -1};
	struct error *err = finish(op, &copy, open_and_run(op, &copy));
	if (err) {
		const int code = ctl_complain(op, err);
		if (copy.has_stopped)
			report(copy.is_logged && copy.state.stage == STORE_LIVE
					? "the old server is stopped, and has lost nothing; start "
					  "it again, or repeat this command"
					: "the old store has lost nothing, but does not serve; "
					  "repeat this command, or run `holdfastctl store revive`");
		return code;
	}

	json_auto_t *result = json_pack("{s:I, s:I, s:I}", "verified_rows",
		(json_int_t)copy.counts[1].rows, "verified_objects",
		(json_int_t)copy.counts[1].contents, "changed_rows", (json_int_t)copy.changes.rows);
	ctl_print(ctl, result);
	return EXIT_SUCCESS;
}
