/* What an import does before and after the messages of each mailbox. It decides which mailboxes and
 * which messages of a view to take, copies ACLs, METADATA and POP3 UIDLs, and reports what it
 * leaves out. The comparison of an import runs the same code, so that both leave out the same mail.
 */

#include "base/clock.h"
#include "jobs/migrate/imap/import_private.h"

/* The census is taken again for a view if it is older than this. */
#define CENSUS_AGE_MAX_NS (600 * NS_PER_S)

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

/* ---- Entering and finishing a mailbox ---- */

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
	import_report_several(op, importing, report, IMPORT_LEFT_OUT, count, why);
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

/* Opens the mailbox, and accounts for those of its messages that the batches will not see. */
static struct error *list_messages(struct op *op, struct importing *importing,
	struct source_mailbox *mailbox, struct import_position *reached,
	struct import_report *report, bool *ret_is_skipped)
{
	struct source *source = &importing->source;
	struct mailbox_work *work = &importing->work;
	const bool takes_own = import_takes_own_mail(importing, mailbox);
	size_t elsewhere = 0;
	if (!takes_own)
		TRY(source_is_view(op, source, mailbox, ret_is_skipped));
	if (*ret_is_skipped) {
		import_report_several(
			op, importing, report, IMPORT_LEFT_OUT, source->exists, ALL_ELSEWHERE);
		return NULL;
	}

	if (needs_census(importing, mailbox, reached->uid != 0))
		TRY(census_take(op, source, &importing->census));
	TRY(source_select(op, source, mailbox, NULL, &work->uidvalidity));
	TRY(work_list_uids(op, importing, reached));
	if (source->shortfall)
		import_report_several(op, importing, report, IMPORT_FAILED, source->shortfall,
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
		import_report_several(op, importing, report, IMPORT_LEFT_OUT, elsewhere,
			*ret_is_skipped ? ALL_ELSEWHERE
					: arena_printf(&op->arena,
						  "its messages that are in other folders are left "
						  "out (%zu)",
						  elsewhere));
	return NULL;
}

struct error *import_enter_mailbox(struct op *op, struct importing *importing,
	struct source_mailbox *mailbox, struct import_position *reached,
	struct import_report *report, bool *ret_is_open, bool *ret_of_source)
{
	bool is_skipped = false;
	if (mailbox->is_selectable && mailbox->holds_no_mail) {
		*ret_of_source = true;
		return leave_out_non_mail(op, importing, mailbox, report);
	}
	if (!mailbox->is_selectable || !mailbox->is_chosen)
		return NULL;
	if (mailbox->fault) {
		import_report_message(op, importing, report, IMPORT_FAILED, 0, mailbox->fault);
		return NULL;
	}

	struct error *err = list_messages(op, importing, mailbox, reached, report, &is_skipped);
	if (err)
		return work_not_opened(op, importing, report, err, ret_of_source);
	if (is_skipped)
		return NULL;

	err = importing->config.only_compares ? NULL : import_batch_begin(op, importing, report);
	if (err && (err->kind == ERR_INVALID || err->kind == ERR_LIMIT)) {
		import_report_message(op, importing, report, IMPORT_FAILED, 0, err->message);
		return NULL;
	}
	TRY(err);
	if (!reached->uid && !import_takes_own_mail(importing, mailbox))
		TRY(copy_details(op, importing, report, ret_of_source));
	*ret_is_open = true;
	return NULL;
}

struct error *import_finish_mailbox(
	struct op *op, struct importing *importing, struct import_report *report)
{
	TRY(import_batch_end(op, importing, report));
	if (importing->request.pop3_port && is_inbox(importing))
		TRY(copy_uidls(op, importing, report));
	return NULL;
}

/* ---- After the last mailbox ---- */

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
			import_add_finding(op, report,
				&(struct import_finding){IMPORT_LEFT_OUT, one->name,
					.reason = SLICE("the patterns leave it out")});
	}
}

/* Reports the mail that the import could not see or was told to leave out, so that an import that
 * has copied nothing does not look like a success. */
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

struct error *import_finish(
	struct op *op, struct importing *importing, struct import_report *report)
{
	if (importing->config.syncs && gmail_shares_content(importing))
		TRY(sync_archived(op, importing, report));
	if (importing->config.names_unchosen)
		report_unchosen(op, &importing->source, report);
	report_left_out(op, &importing->source, report);
	return NULL;
}
