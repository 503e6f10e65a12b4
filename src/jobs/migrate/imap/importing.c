/* One state machine drives IMAP imports, exports, comparisons and syncs. It visits the mailboxes in
 * key order, and a step handles at most one batch of messages. The cursor names the mailbox and the
 * last UID, so a task can resume without any state in memory. A failed step leaves the cursor and
 * the counts unchanged, and its repetition recognises what was already copied. An unreachable
 * remote server is retried until import.give_up has passed. */

#include <stdlib.h>

#include "base/clock.h"
#include "jobs/migrate/imap/import_private.h"

/* The census is taken again for a view if it is older than this. */
#define CENSUS_AGE_MAX_NS (600 * NS_PER_S)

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

/* Reports about an export name our UIDs. */
static uint32_t shown_uid(const struct mailbox_work *work, uint32_t uid)
{
	for (size_t i = work->next; work->ours && i < work->uid_count; i++)
		if (work->uids[i] == uid)
			return work->ours[i];
	return uid;
}

static void add_finding(
	struct op *op, struct import_report *report, const struct import_finding *finding)
{
	struct buf line = buf_in(&op->arena);
	if (report->list) {
		report->list(report->context, finding);
		return;
	}
	buf_append(&line, finding->folder);
	if (finding->uid)
		buf_printf(&line, " UID %u", finding->uid);
	if (line.len)
		buf_append(&line, SLICE(": "));
	buf_append(&line, finding->reason);
	report->tell(report->context, buf_as_slice(&line));
}

void import_report_dated(struct op *op, const struct importing *importing,
	struct import_report *report, enum import_count what, const struct source_message *message,
	const char *why)
{
	struct import_finding finding = {what, importing->work.from->name,
		shown_uid(&importing->work, message->uid), .reason = slice_from_cstr(why)};
	if (message->has_facts)
		(void)source_date(message, &finding.date_us);
	report->counts[what]++;
	add_finding(op, report, &finding);
}

void import_report_message(struct op *op, const struct importing *importing,
	struct import_report *report, enum import_count what, uint32_t uid, const char *why)
{
	import_report_dated(op, importing, report, what, &(struct source_message){.uid = uid}, why);
}

/* Accounts for several messages of the current mailbox with one finding. */
static void report_messages(struct op *op, const struct importing *importing,
	struct import_report *report, enum import_count what, size_t count, const char *why)
{
	report->counts[IMPORT_MESSAGES] += count;
	report->counts[what] += count;
	add_finding(op, report,
		&(struct import_finding){
			what, importing->work.from->name, .reason = slice_from_cstr(why)});
}

void import_note(struct op *op, struct import_report *report, enum import_count what,
	const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	char *line = arena_vprintf(&op->arena, format, arguments);
	va_end(arguments);
	for (char *at = line; *at; at++)
		if ((uint8_t)*at < ' ')
			*at = '?';
	report->counts[what]++;
	add_finding(op, report, &(struct import_finding){what, .reason = slice_from_cstr(line)});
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

/* After ERR_UNAVAILABLE the step is retried, until import_limits.give_up_ms has passed. */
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

/* The decoded cursor: a mailbox's key, whether it is done, its last processed UID, and the
 * UIDVALIDITY of that UID. Cursors of older releases have UIDVALIDITY 0, which matches any. */
struct position {
	struct slice key;
	bool is_done;
	uint32_t uid;
	uint32_t uidvalidity;
};

static struct error *read_cursor(
	struct op *op, const struct buf *cursor, struct position *ret_position)
{
	*ret_position = (struct position){0};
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

static void write_cursor(struct buf *cursor, const struct position *position)
{
	cursor->len = 0;
	buf_slice(cursor, position->key);
	buf_u8(cursor, position->is_done);
	buf_u32(cursor, position->uid);
	buf_u32(cursor, position->uidvalidity);
}

static struct source_mailbox *next_mailbox(
	const struct importing *importing, const struct position *position)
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

static struct error *select_mailbox(
	struct op *op, struct importing *importing, struct source_mailbox *mailbox)
{
	struct mailbox_work *work = &importing->work;
	struct source *source = &importing->source;
	const struct import_config *config = &importing->config;
	work->kept.arena = &work->arena;
	if (config->is_export && !config->only_compares)
		return source_make(op, source, mailbox, &work->kept, &work->uidvalidity);
	if (config->is_export && !mailbox->is_there)
		return op_fail(op, ERR_NOT_FOUND, "it has not been exported");
	return source_select(op, source, mailbox, NULL, &work->uidvalidity);
}

static struct error *open_mailbox(
	struct op *op, struct importing *importing, struct source_mailbox *mailbox)
{
	struct mailbox_work *work = &importing->work;
	size_t count;
	uint32_t *uids;
	leave_mailbox(importing);
	work->from = mailbox;
	struct error *err = select_mailbox(op, importing, mailbox);
	if (!err)
		err = source_uids(op, &importing->source, &uids, &count);
	if (err)
		return err;
	work->uids = ARENA_ARRAY(&work->arena, uint32_t, count + 1);
	if (count)
		memcpy(work->uids, uids, count * sizeof(uint32_t));
	work->uid_count = count;
	work->numbers = importing->source.numbers;
	work->record = record_id(&importing->request, importing->config.is_export, mailbox->raw);
	return NULL;
}

static void skip_to(struct mailbox_work *work, uint32_t uid)
{
	while (work->next < work->uid_count && work->uids[work->next] <= uid)
		work->next++;
}

/* ---- Batches ---- */

struct batch {
	struct importing *importing;
	struct import_report *report;
	size_t done; /* how many of the batch's messages are finished */
};

static struct error *process_fetched(
	struct op *op, void *context, const struct source_message *messages, size_t count)
{
	struct batch *batch = context;
	struct importing *importing = batch->importing;
	struct import_report *report = batch->report;
	if (messages->fault) {
		/* A message that is gone from the other server is a failure only when an export is
		 * compared, because we still have the message. */
		const bool is_excused = messages->is_gone && !importing->config.is_export;
		if (!messages->is_gone)
			census_note_failure(op, importing, messages->uid);
		import_report_dated(op, importing, report,
			is_excused ? IMPORT_LEFT_OUT : IMPORT_FAILED, messages,
			messages->refusal ? messages->refusal : messages->fault);
	} else if (messages->original) {
		TRY(gmail_copy(op, importing, messages, report));
	} else if (!messages->has_content) {
		TRY(sync_flags(op, importing, messages, report));
	} else if (importing->config.only_compares) {
		TRY(compare_batch(op, importing, messages, count, report));
	} else {
		return import_batch(op, importing, messages, count, report, &batch->done);
	}
	batch->done += count;
	return NULL;
}

static struct error *find_original(struct op *op, void *context, struct source_message *message)
{
	return gmail_find_original(op, ((struct batch *)context)->importing, message);
}

static struct error *run_batch(struct op *op, struct importing *importing,
	struct import_report *report, bool *ret_of_source)
{
	struct mailbox_work *work = &importing->work;
	if (work->reached_limit)
		return op_fail(op, ERR_LIMIT, "%s", work->reached_limit);

	const size_t count = MIN_OF(work->uid_count - work->next, BATCH_MESSAGES);
	struct batch batch = {importing, report};
	struct source_taker taker = {&work->known, process_fetched, &batch};
	if (gmail_shares_content(importing))
		taker.find_original = find_original;
	/* After an error the batch is repeated, and what was already copied is recognised. */
	struct error *err =
		source_fetch(op, &importing->source, work->uids + work->next, count, &taker);
	*ret_of_source = err && !taker.has_failed;
	/* A failed step counts nothing, and no step is repeated after a limit such as the quota. So
	 * this step succeeds with the messages that it has stored, and the next one fails. */
	if (err && err->kind == ERR_LIMIT && taker.has_failed && batch.done && batch.done < count)
		work->reached_limit =
			arena_printf(&work->arena, "%s", error_chain(&op->arena, err));
	else
		TRY(err);

	work->next += batch.done;
	report->counts[IMPORT_MESSAGES] += batch.done;
	/* The result is ignored, because the runner checks for cancellation after the step. */
	if (importing->config.pace)
		(void)importing->config.pace(importing->config.context, batch.done);
	return NULL;
}

/* ---- ACLs, METADATA and UIDLs ---- */

static bool is_inbox(const struct importing *importing)
{
	return slice_equal(importing->work.from->path, SLICE("INBOX"));
}

/* Finds the local folder of the current mailbox. *ret_folder is NULL if a comparison finds no such
 * folder. */
static struct error *find_folder(
	struct op *op, struct importing *importing, const struct mailbox_status **ret_folder)
{
	const struct import_config *config = &importing->config;
	struct imported_source known = {.mailbox_id = importing->work.target.uuid};
	struct mailbox_list list;
	bool is_known;
	if (config->only_compares)
		TRY(record_find_source(op, config->store, config->account, importing->work.record,
			&is_known, &known));
	TRY(mailbox_list(op, config->store, config->account, &list));
	*ret_folder = NULL;
	for (size_t i = 0; i < list.count; i++)
		if (uuid_equal(list.items[i].id.uuid, known.mailbox_id))
			*ret_folder = &list.items[i];
	return NULL;
}

static struct error *copy_details(struct op *op, struct importing *importing,
	struct import_report *report, bool *ret_of_source)
{
	const struct import_config *config = &importing->config;
	const struct mailbox_work *work = &importing->work;
	const struct mailbox_status *folder;
	struct folder_details details, own = {0};
	enum details_mode mode = config->only_compares ? DETAILS_COMPARE : DETAILS_ADD;
	TRY(find_folder(op, importing, &folder));
	if (!folder && !work->uid_count)
		import_report_message(
			op, importing, report, IMPORT_DIFFERENCES, 0, "it has not been imported");
	if (!folder)
		return NULL;
	if (config->only_compares && importing->request.keeps_uids &&
		folder->uidvalidity != work->uidvalidity)
		import_report_message(
			op, importing, report, IMPORT_DIFFERENCES, 0, "its UIDVALIDITY differs");
	*ret_of_source = true;
	TRY(details_read(op, &importing->source, work->from, report, &details));
	if (is_inbox(importing))
		TRY(details_read(op, &importing->source, NULL, report, &own));
	*ret_of_source = false;
	details.work = work;
	/* A new folder must not keep the rights that it has inherited here. */
	TRY(details_apply(op, config, &importing->source, &details, folder,
		work->is_target_new && work->is_first ? DETAILS_MIRROR : mode, report));
	return details_apply(op, config, &importing->source, &own, NULL, mode, report);
}

static struct error *open_pop3(
	struct op *op, const struct import_request *request, struct remote **ret_pop3)
{
	struct remote_login login = {
		.address = {REMOTE_POP3, request->host, request->pop3_port, request->security},
		.user = request->user,
		.password = request->password,
		.act_as = request->act_as,
		.timeout_ms = import_limits.idle_ms};
	TRY(remote_trust_new(op, request->ca_pem, &login.trust));
	struct error *err = remote_open(op, &login, ret_pop3);
	SSL_CTX_free(login.trust);
	return err;
}

static struct error *copy_uidls(
	struct op *op, struct importing *importing, struct import_report *report)
{
	struct remote *pop3 = NULL;
	struct source_uidls uidls;
	struct error *err = open_pop3(op, &importing->request, &pop3);
	if (!err)
		err = uidls_fetch(op, &importing->config, pop3, &uidls);
	remote_close(pop3);
	if (!err)
		return uidls_match(op, &importing->config, &uidls, false, report);
	if (err->kind == ERR_CANCELLED)
		return err;
	import_note(op, report, IMPORT_FAILED,
		"INBOX: its POP3 UIDLs are not kept (if there is no POP3, give --no-pop3): %s",
		err->message);
	return NULL;
}

/* ---- Steps ---- */

#define ALL_ELSEWHERE "it is skipped, because all its mail is in other folders"

static struct error *leave_out_non_mail(struct op *op, struct importing *importing,
	const struct source_mailbox *mailbox, struct import_report *report)
{
	uint32_t uidvalidity;
	struct error *err = source_select(op, &importing->source, mailbox, NULL, &uidvalidity);
	if (err && !import_gives_up_mailbox(importing, err))
		return err;

	const uint32_t count = err ? 0 : importing->source.exists;
	const char *why =
		err ? HOLDS_NO_MAIL : arena_printf(&op->arena, HOLDS_NO_MAIL " (%u)", count);
	if ((err || count) && slice_find_char(mailbox->own, '/') < mailbox->own.len)
		why = arena_printf(&op->arena,
			"it is left out (%u), because its top folder holds Exchange's calendar, "
			"contacts or tasks; it may hold mail, which --folder '*' --folder "
			"'" SLICE_FMT "' imports",
			count, SLICE_ARG(mailbox->own));
	report_messages(op, importing, report, IMPORT_LEFT_OUT, count, why);
	return NULL;
}

static bool needs_census(
	const struct importing *importing, const struct source_mailbox *mailbox, bool resumes)
{
	const uint64_t taken_ns = importing->census.taken_ns;
	if (!import_takes_own_mail(importing, mailbox))
		return !taken_ns && gmail_shares_content(importing);
	return !taken_ns || (!resumes && clock_monotonic_ns() - taken_ns > CENSUS_AGE_MAX_NS);
}

/* Mail that is only in a view has no folder of its own, and goes to Archive. */
static void direct_to_archive(struct importing *importing, struct source_mailbox *view)
{
	const struct slice into = importing->request.into;
	view->special_use = SPECIAL_ARCHIVE;
	view->path = slice_printf(&importing->source.arena, SLICE_FMT "%sArchive",
		SLICE_ARG(into.len ? into : SLICE("")), into.len ? "/" : "");
}

/* Opens the mailbox, and accounts for those of its messages that the batches will not see. If its
 * UIDVALIDITY has changed, the cursor's UID means nothing, so `reached` is reset. */
static struct error *list_messages(struct op *op, struct importing *importing,
	struct source_mailbox *mailbox, struct position *reached, struct import_report *report,
	bool *ret_is_skipped)
{
	struct source *source = &importing->source;
	struct mailbox_work *work = &importing->work;
	const bool takes_own = import_takes_own_mail(importing, mailbox);
	size_t elsewhere = 0;
	if (!takes_own)
		TRY(source_is_view(op, source, mailbox, ret_is_skipped));
	if (*ret_is_skipped) {
		report_messages(
			op, importing, report, IMPORT_LEFT_OUT, source->exists, ALL_ELSEWHERE);
		return NULL;
	}

	if (needs_census(importing, mailbox, reached->uid != 0))
		TRY(census_take(op, source, &importing->census));
	TRY(open_mailbox(op, importing, mailbox));
	if (reached->uidvalidity && reached->uidvalidity != work->uidvalidity)
		reached->uid = 0;
	reached->uidvalidity = work->uidvalidity;
	if (source->shortfall && !importing->config.is_export)
		report_messages(op, importing, report, IMPORT_FAILED, source->shortfall,
			source_shortfall_text(&op->arena, source->shortfall));
	if (!takes_own)
		return NULL;

	/* A comparison reports a missing message under its other folder, not under the view. */
	const bool is_last = !slice_equal(mailbox->key, mailbox->raw);
	const struct importing *done =
		is_last && !importing->config.only_compares ? importing : NULL;
	TRY(census_keep_own(
		op, &importing->census, source, done, work->uids, &work->uid_count, &elsewhere));
	/* An import moves mail that came from another view, so only a comparison excludes that mail
	 * here. */
	if (!importing->config.syncs)
		TRY(census_drop_imported(op, importing, &elsewhere));
	direct_to_archive(importing, mailbox);
	*ret_is_skipped = !work->uid_count;
	if (elsewhere && !reached->uid)
		report_messages(op, importing, report, IMPORT_LEFT_OUT, elsewhere,
			*ret_is_skipped ? ALL_ELSEWHERE
					: arena_printf(&op->arena,
						  "its messages that are in other folders are left "
						  "out (%zu)",
						  elsewhere));
	return NULL;
}

/* A mailbox that cannot be opened is reported and skipped. */
static struct error *enter(struct op *op, struct importing *importing,
	struct source_mailbox *mailbox, struct position *reached, struct import_report *report,
	bool *ret_is_open, bool *ret_of_source)
{
	*ret_is_open = false;
	importing->work.from = mailbox;
	bool is_export = importing->config.is_export, is_skipped = false;
	if (mailbox->is_selectable && mailbox->holds_no_mail) {
		*ret_of_source = true;
		return leave_out_non_mail(op, importing, mailbox, report);
	}
	if (!mailbox->is_selectable || (!is_export && !mailbox->is_chosen))
		return NULL;
	if (mailbox->fault) {
		import_report_message(op, importing, report, IMPORT_FAILED, 0, mailbox->fault);
		return NULL;
	}
	if (is_export && !source_is_chosen(&importing->request, mailbox))
		return NULL;

	struct error *err = list_messages(op, importing, mailbox, reached, report, &is_skipped);
	if (err && import_gives_up_mailbox(importing, err)) {
		import_report_message(op, importing, report, IMPORT_FAILED, 0, err->message);
		return NULL;
	}
	*ret_of_source = err != NULL;
	if (err || is_skipped)
		return err;

	if (importing->config.is_export) {
		TRY(export_begin(op, importing, reached->uid, report, ret_of_source));
	} else if (!importing->config.only_compares) {
		err = import_batch_begin(op, importing, report);
		if (err && (err->kind == ERR_INVALID || err->kind == ERR_LIMIT)) {
			import_report_message(
				op, importing, report, IMPORT_FAILED, 0, err->message);
			return NULL;
		}
		TRY(err);
	}
	if (!is_export && !reached->uid && !import_takes_own_mail(importing, mailbox))
		TRY(copy_details(op, importing, report, ret_of_source));
	*ret_is_open = true;
	return NULL;
}

static struct error *finish(struct op *op, struct importing *importing,
	struct import_report *report, struct position *position)
{
	if (!importing->config.only_compares)
		TRY(import_batch_end(op, importing, report));
	if (!importing->config.only_compares && importing->request.pop3_port && is_inbox(importing))
		TRY(copy_uidls(op, importing, report));
	report->counts[IMPORT_MAILBOXES]++;
	position->is_done = true;
	leave_mailbox(importing);
	return NULL;
}

/* Does a pattern with '!' match the mailbox? */
static bool is_excluded(const struct import_request *request, const struct source_mailbox *mailbox)
{
	for (size_t i = 0; i < request->pattern_count; i++) {
		const struct import_request one = {
			.patterns = &request->patterns[i], .pattern_count = 1};
		if (slice_starts_with(request->patterns[i], SLICE("!")) &&
			!source_is_chosen(&one, mailbox))
			return true;
	}
	return false;
}

static void report_unchosen(
	struct op *op, const struct source *source, struct import_report *report)
{
	for (const struct source_mailbox *one = source->mailboxes;
		one < source->mailboxes + source->count; one++) {
		if (one->is_chosen || !one->is_selectable || one->holds_no_mail ||
			one->space != SPACE_OWN)
			continue;
		report->is_partial |= !is_excluded(source->request, one);
		if (!one->has_all)
			add_finding(op, report,
				&(struct import_finding){IMPORT_LEFT_OUT, one->name,
					.reason = SLICE("the patterns leave it out")});
	}
}

/* An import that has copied nothing must not look like a success. */
static void report_left_out(
	struct op *op, const struct source *source, struct import_report *report)
{
	bool has_chosen = false, has_all = false;
	for (const struct source_mailbox *one = source->mailboxes;
		one < source->mailboxes + source->count; one++) {
		has_chosen |= one->is_chosen && one->is_selectable;
		has_all |= one->has_all && one->is_selectable;
		if (one->has_all && !one->is_chosen)
			import_note(op, report, IMPORT_NOTES,
				SLICE_FMT ": the patterns leave it out, and with it any mail that "
					  "is in no other folder",
				SLICE_ARG(one->name));
	}

	if (source_is_gmail(source) && !has_all)
		import_note(op, report, IMPORT_FAILED,
			"Gmail hides All Mail, and with it the mail that has no label; turn on "
			"\"Show in IMAP\" for it");
	if (!has_chosen)
		import_note(op, report, IMPORT_FAILED, "no folder matches the patterns");
	if (source->foreign_count)
		import_note(op, report, IMPORT_NOTES,
			"public folders and those of other users are skipped (%zu); a pattern that "
			"begins with their prefix imports them",
			source->foreign_count);
}

static struct error *step(struct op *op, struct importing *importing, struct position *position,
	struct import_report *report, bool *ret_more, bool *ret_of_source)
{
	bool is_open = true;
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
	if (!mailbox && importing->config.syncs && gmail_shares_content(importing))
		TRY(sync_archived(op, importing, report));
	if (!mailbox && importing->config.names_unchosen)
		report_unchosen(op, &importing->source, report);
	if (!mailbox && !importing->config.is_export)
		report_left_out(op, &importing->source, report);
	if (!mailbox)
		return NULL;
	if (!slice_equal(mailbox->key, position->key))
		*position = (struct position){.key = arena_dup(&op->arena, mailbox->key)};
	position->is_done = false;
	if (importing->work.from != mailbox) {
		TRY(enter(op, importing, mailbox, position, report, &is_open, ret_of_source));
		skip_to(&importing->work, position->uid);
	}
	if (!is_open) {
		position->is_done = true;
		leave_mailbox(importing);
		return NULL;
	}
	struct mailbox_work *work = &importing->work;
	if (work->next == work->uid_count)
		return finish(op, importing, report, position);
	bool gives = importing->config.is_export && !importing->config.only_compares;
	TRY((gives ? export_batch : run_batch)(op, importing, report, ret_of_source));
	if (work->next)
		position->uid = work->uids[work->next - 1];
	return NULL;
}

struct error *importing_step(struct op *op, struct importing *importing, struct buf *inout_cursor,
	struct import_report *report, bool *ret_more)
{
	struct position position;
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
