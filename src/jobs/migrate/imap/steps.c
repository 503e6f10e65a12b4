/* One state machine drives IMAP imports, exports, comparisons and syncs. It visits the mailboxes in
 * key order, and a step handles at most one batch of messages. The cursor names the mailbox and the
 * last UID, so a task can resume without any state in memory. A failed step leaves the cursor and
 * the counts unchanged, and its repetition recognises what was already copied. An unreachable
 * remote server is retried until import.give_up has passed.
 *
 * What depends on the direction is in import_mailbox.c and export.c. */

#include <stdlib.h>

#include "base/clock.h"
#include "jobs/migrate/imap/import_private.h"

struct import_limits import_limits = {
	.message_bytes = MIB(50), .connect_ms = 30000, .idle_ms = 60000, .give_up_ms = 600000};

/* clang-format off */
const struct setting import_settings[] = {
	{"import.max_message", SETTING_BYTES, &import_limits.message_bytes, .default_value = "50 MiB", .min = 1024, .max = 1073741824, .reloadable = true,
		.help = "Maximum message size for IMAP import and export. Larger messages are skipped and reported."},
	{"import.connect_timeout", SETTING_DURATION, &import_limits.connect_ms, .default_value = "30 s", .min = 100, .max = 600000, .reloadable = true,
		.help = "Timeout for connecting and logging in to the remote server."},
	{"import.timeout", SETTING_DURATION, &import_limits.idle_ms, .default_value = "60 s", .min = 100, .max = 3600000, .reloadable = true,
		.help = "Read timeout for the remote server."},
	{"import.give_up", SETTING_DURATION, &import_limits.give_up_ms, .default_value = "10 min", .max = 604800000, .reloadable = true,
		.help = "An import or export fails, and discards the password, after the remote server has been unreachable for this long."},
	{},
};
/* clang-format on */

struct importing *importing_new(
	const struct import_config *config, const struct import_request *request)
{
	struct importing *importing = HEAP_NEW(struct importing);
	importing->config = *config;
	/* Encoding and decoding makes a deep copy. */
	if (!import_request_decode(&importing->arena,
		    import_request_encode(&importing->arena, request), &importing->request))
		abort();
	importing->source.request = &importing->request;
	importing->source.reads_labels = !config->is_export;
	importing->source.is_import = !config->is_export;
	importing->source.has_logged_in = config->has_logged_in;
	importing->source.has_served =
		config->has_served ? config->has_served : &importing->has_served;
	importing->source.get_token = config->get_token;
	importing->source.large_messages = config->large_messages;
	importing->source.throttle.caller_waits = config->waits_out_throttling;
	importing->failed_before_ns = config->failed_for_ms * NS_PER_MS;
	importing->failing_since_ns = config->failed_for_ms ? clock_monotonic_ns() : 0;
	importing->source.config.goes_on = config->goes_on;
	importing->source.config.context = config->context;
	return importing;
}

static void leave_mailbox(struct importing *importing)
{
	struct mailbox_work *work = &importing->work;
	hash_map_done(&work->unclaimed);
	hash_map_done(&work->unrecorded);
	arena_done(&work->arena);
	*work = (struct mailbox_work){0};
	arena_init(&work->arena);
	hash_map_init(&work->unclaimed);
}

/* Wipes the password, so that it does not remain in freed memory. */
static void forget_password(struct importing *importing)
{
	struct slice password = importing->request.password;
	if (password.len)
		explicit_bzero((void *)(uintptr_t)password.ptr, password.len);
	source_forget_password(&importing->source);
}

void importing_free(struct importing *importing)
{
	if (!importing)
		return;
	source_close(&importing->source);
	forget_password(importing);
	hash_map_done(&importing->work.unclaimed);
	arena_done(&importing->work.arena);
	hash_map_done(&importing->work.unrecorded);
	census_forget(&importing->census);
	hash_map_done(&importing->failures);
	hash_map_done(&importing->sync.vanished);
	arena_done(&importing->sync.arena);
	arena_done(&importing->source.arena);
	arena_done(&importing->arena);
	free(importing);
}

/* ---- The source ---- */

static bool has_waited_enough(const struct importing *importing)
{
	return importing->failing_since_ns &&
	       importing->step_began_ns + importing->failed_before_ns >=
		       importing->failing_since_ns + import_limits.give_up_ms * NS_PER_MS;
}

static bool waits_for_throttling(const struct importing *importing)
{
	return importing->config.waits_out_throttling && importing->source.throttle.is_hit;
}

bool import_gives_up_mailbox(const struct importing *importing, const struct error *err)
{
	return err->kind == ERR_NOT_FOUND ||
	       (imap_client_was_put_off(importing->source.client) && has_waited_enough(importing) &&
		       !waits_for_throttling(importing));
}

/* Closes the connection after an error of the source, and returns the step's error. ERR_UNAVAILABLE
 * makes the caller retry the step, so it becomes ERR_INVALID once import.give_up has passed. */
static struct error *source_failed(struct op *op, struct importing *importing, struct error *err)
{
	source_close(&importing->source);
	leave_mailbox(importing);
	err = import_judge_login(op, importing, err);
	if (err->kind != ERR_UNAVAILABLE || waits_for_throttling(importing))
		return err;
	if (!importing->failing_since_ns)
		importing->failing_since_ns = clock_monotonic_ns();
	if (!has_waited_enough(importing))
		return err;
	return op_fail(op, ERR_INVALID, "abandoned after %llu s: %s",
		(unsigned long long)(import_limits.give_up_ms / 1000), err->message);
}

/* ---- Mailboxes ---- */

static struct error *read_cursor(
	struct op *op, const struct buf *cursor, struct import_position *ret_position)
{
	*ret_position = (struct import_position){0};
	if (!cursor->len)
		return NULL;
	struct reader reader = reader_of(arena_dup(&op->arena, buf_as_slice(cursor)));
	ret_position->key = reader_slice(&reader);
	ret_position->is_done = reader_u8(&reader);
	ret_position->uid = reader_u32(&reader);
	if (reader.rest.len)
		ret_position->uidvalidity = reader_u32(&reader);
	return reader_is_complete(&reader) ? NULL
					   : op_fail(op, ERR_CORRUPT, "invalid import cursor");
}

static void write_cursor(struct buf *cursor, const struct import_position *position)
{
	cursor->len = 0;
	buf_slice(cursor, position->key);
	buf_u8(cursor, position->is_done);
	buf_u32(cursor, position->uid);
	buf_u32(cursor, position->uidvalidity);
}

static struct source_mailbox *next_mailbox(
	const struct importing *importing, const struct import_position *position)
{
	bool is_export = importing->config.is_export;
	const struct source *source = &importing->source;
	struct source_mailbox *mailboxes = is_export ? importing->outgoing : source->mailboxes;
	size_t count = is_export ? importing->outgoing_count : source->count;
	for (size_t i = 0; i < count; i++) {
		int order = slice_compare(mailboxes[i].key, position->key);
		if (order > 0 || (order == 0 && !position->is_done && position->key.len))
			return &mailboxes[i];
	}
	return NULL;
}

struct error *work_list_uids(
	struct op *op, struct importing *importing, struct import_position *reached)
{
	struct mailbox_work *work = &importing->work;
	size_t count;
	uint32_t *uids;
	TRY(source_uids(op, &importing->source, &uids, &count));
	work->uids = ARENA_ARRAY(&work->arena, uint32_t, count + 1);
	if (count)
		memcpy(work->uids, uids, count * sizeof(uint32_t));
	work->uid_count = count;
	work->numbers = importing->source.numbers;
	work->record = record_id(&importing->request, importing->config.is_export, work->from->raw);

	if (reached->uidvalidity && reached->uidvalidity != work->uidvalidity)
		reached->uid = 0;
	reached->uidvalidity = work->uidvalidity;
	return NULL;
}

struct error *work_not_opened(struct op *op, struct importing *importing,
	struct import_report *report, struct error *err, bool *ret_of_source)
{
	*ret_of_source = !import_gives_up_mailbox(importing, err);
	if (*ret_of_source)
		return err;
	import_report_message(op, importing, report, IMPORT_FAILED, 0, err->message);
	return NULL;
}

/* ---- Steps ---- */

/* *ret_is_open is false if the mailbox is skipped. */
static struct error *enter_mailbox(struct op *op, struct importing *importing,
	struct source_mailbox *mailbox, struct import_position *position,
	struct import_report *report, bool *ret_is_open, bool *ret_of_source)
{
	struct mailbox_work *work = &importing->work;
	leave_mailbox(importing);
	work->from = mailbox;
	*ret_is_open = false;
	TRY((importing->config.is_export ? export_enter_mailbox : import_enter_mailbox)(
		op, importing, mailbox, position, report, ret_is_open, ret_of_source));
	while (work->next < work->uid_count && work->uids[work->next] <= position->uid)
		work->next++;
	return NULL;
}

/* Processes the mailbox's next batch, or finishes the mailbox if it has no more messages. */
static struct error *step_in_mailbox(struct op *op, struct importing *importing,
	struct source_mailbox *mailbox, struct import_position *position,
	struct import_report *report, bool *ret_of_source)
{
	const struct import_config *config = &importing->config;
	const struct mailbox_work *work = &importing->work;
	bool is_open = true;
	if (work->from != mailbox)
		TRY(enter_mailbox(
			op, importing, mailbox, position, report, &is_open, ret_of_source));

	position->is_done = !is_open || work->next == work->uid_count;
	if (position->is_done) {
		if (is_open && !config->is_export && !config->only_compares)
			TRY(import_finish_mailbox(op, importing, report));
		report->counts[IMPORT_MAILBOXES] += is_open;
		leave_mailbox(importing);
		return NULL;
	}

	const bool sends = config->is_export && !config->only_compares;
	TRY((sends ? export_batch : fetch_batch)(op, importing, report, ret_of_source));
	if (work->next)
		position->uid = work->uids[work->next - 1];
	return NULL;
}

static struct error *step(struct op *op, struct importing *importing,
	struct import_position *position, struct import_report *report, bool *ret_more,
	bool *ret_of_source)
{
	*ret_of_source = true;
	if (!importing->source.client) {
		leave_mailbox(importing);
		importing->outgoing = NULL;
	}
	TRY(source_open(op, &importing->source));
	*ret_of_source = false;
	if (importing->config.is_export && !importing->outgoing)
		TRY(export_list(op, importing));
	if (importing->config.syncs && !importing->sync.is_prepared) {
		*ret_more = true;
		return sync_prepare(op, importing, ret_of_source);
	}

	struct source_mailbox *mailbox = next_mailbox(importing, position);
	*ret_more = mailbox != NULL;
	if (!mailbox)
		return importing->config.is_export ? NULL : import_finish(op, importing, report);
	if (!slice_equal(mailbox->key, position->key))
		*position = (struct import_position){.key = arena_dup(&op->arena, mailbox->key)};
	return step_in_mailbox(op, importing, mailbox, position, report, ret_of_source);
}

struct error *importing_step(struct op *op, struct importing *importing, struct buf *inout_cursor,
	struct import_report *report, bool *ret_more)
{
	struct import_position position;
	struct import_report before = *report;
	const bool only_prepares = importing->config.syncs && !importing->sync.is_prepared;
	bool of_source = false;
	TRY(read_cursor(op, inout_cursor, &position));
	importing->step_began_ns = clock_monotonic_ns();
	importing->source.gives_up = has_waited_enough(importing);
	importing->source.has_given_up = importing->source.throttle.is_hit = false;
	struct error *err = step(op, importing, &position, report, ret_more, &of_source);
	if (err) {
		memcpy(report->counts, before.counts, sizeof(before.counts));
		/* The step may have removed a message from the vanished ones without recording its
		 * move. */
		if (!of_source || !importing->sync.is_prepared)
			sync_reset(importing);
		if (of_source)
			return source_failed(op, importing, err);
		/* Our own store failed. The next step opens the mailbox again. */
		leave_mailbox(importing);
		return err;
	}
	if (!importing->source.has_given_up && !only_prepares)
		importing->failing_since_ns = importing->failed_before_ns = 0;
	write_cursor(inout_cursor, &position);
	return NULL;
}

struct error *importing_count(struct op *op, struct importing *importing, uint64_t *ret_messages)
{
	importing->step_began_ns = clock_monotonic_ns();
	struct error *err = source_open(op, &importing->source);
	if (!err)
		err = source_count_messages(op, &importing->source, ret_messages);
	return err ? source_failed(op, importing, err) : NULL;
}

struct error *importing_log_in(struct op *op, struct importing *importing)
{
	return source_open(op, &importing->source);
}

struct imap_throttle importing_throttle(const struct importing *importing)
{
	return importing->source.throttle;
}
