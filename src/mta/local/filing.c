/* Runs the Sieve scripts for one delivery, and commits what they decide. The scripts are chosen
 * from the account's cached head. Their actions become the steps of one transaction, which also
 * checks that the scripts are still current; if they are not, the delivery starts again. If a
 * folder, a flag or an address makes the transaction fail, the mail is kept anyway, in INBOX as a
 * last resort. Mail that a script sends is committed to the outbox, and is moved to the queue
 * afterwards. */

#include "mta/local/filing.h"

#include <stdio.h>

#include "users/access/sharing.h"
#include "base/log.h"
#include "base/metric.h"
#include "node/steps.h"
#include "mta/local/sieve_sending.h"
#include "users/scripts/filters.h"
#include "users/scripts/memory.h"
#include "users/scripts/script_set.h"
#include "users/scripts/steps.h"
#include "mail/model/flags.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/content/held_content.h"
#include "mail/store/folders/folder_role.h"

METRIC_COUNTER(runs, "sieve_runs_total", "Deliveries for which Sieve scripts ran");
METRIC_COUNTER(failures, "sieve_errors_total", "Messages kept because of a Sieve runtime error");

#define ATTEMPTS_MAX 5

struct work {
	struct op *op;
	const struct filing *filing;
	struct mail_store *store;
	struct account_id account;
	struct document_guard guard;
	struct append_result *result;
	struct delivery_result *outcome;
	struct mail_transaction transaction;
	struct sieve_admission sending;
};

static void note(const struct work *w, const char *outcome, struct slice detail)
{
	steps_record_detail(w->op, w->account.uuid, "sieve", outcome, detail);
}

static void note_folder(const struct work *w, struct slice path)
{
	char *list = w->outcome->folders;
	size_t used = strlen(list);
	snprintf(list + used, sizeof(w->outcome->folders) - used, "%s" SLICE_FMT, used ? ", " : "",
		SLICE_ARG(path));
}

static void report_failure(const struct work *w, const char *text)
{
	metric_add(&failures, 1);
	note(w, "error", slice_from_cstr(text));
	log_info(w->op, "sieve-failed", FIELD_SLICE("user", w->filing->target->address),
		FIELD_TEXT("error", text));
}

/* Only logs the failure of a step after the commit. The unfinished work is harmless, or is
 * completed in the background. */
static void report_leftover(const struct work *w, const struct error *err)
{
	if (err)
		log_warn(w->op, "sieve-step-postponed",
			FIELD_SLICE("user", w->filing->target->address), FIELD_ERROR(w->op, err));
}

/* Checks by a read that the scripts are still current, where no commit checks it. */
static struct error *confirm_scripts(struct work *w)
{
	struct blob_id version;
	TRY(document_find(w->op, w->store, w->account, w->guard.name, DOCUMENT_CERTAIN, &version));
	w->guard.is_stale = !ID_EQUAL(version, w->guard.version);
	*w->result = (struct append_result){0};
	return w->guard.is_stale ? op_fail(w->op, ERR_EXISTS, "the scripts have changed") : NULL;
}

/* ---- The steps of the commit ---- */

static void begin(struct work *w, size_t action_count)
{
	w->transaction = (struct mail_transaction){.account = w->account,
		.once_key = w->filing->request.once_key,
		.steps = ARENA_ARRAY(&w->op->arena, struct mail_step, 2 * action_count + 2),
		.guard = w->filing->service->filters ? &w->guard : NULL};
}

static struct mail_step *add_step(struct work *w, struct mail_step step)
{
	w->transaction.steps[w->transaction.count] = step;
	return &w->transaction.steps[w->transaction.count++];
}

/* Returns INBOX, or the Junk folder for junk. */
static struct error *find_default_folder(struct work *w, struct slice *ret_path)
{
	struct mailbox_list list;
	*ret_path = SLICE("INBOX");
	if (!(w->filing->mail->flags &
		    (QUEUE_IS_JUNK | (w->sending.is_withheld ? QUEUE_HAS_FORGED_AUTHOR : 0))))
		return NULL;
	TRY(mailbox_list(w->op, w->store, w->account, &list));
	for (size_t i = 0; i < list.count; i++) {
		bool is_marked = list.items[i].special_use & SPECIAL_JUNK;
		if (is_marked || slice_equal(list.items[i].path, SLICE("Junk")))
			*ret_path = list.items[i].path;
		if (is_marked)
			break;
	}
	return NULL;
}

static bool is_same_message(const struct append_request *a, const struct append_request *b)
{
	bool is_same = a->content.ptr == b->content.ptr && a->flags == b->flags &&
		       a->keyword_count == b->keyword_count;
	for (size_t i = 0; is_same && i < a->keyword_count; i++)
		is_same = slice_equal(a->keywords[i], b->keywords[i]);
	return is_same;
}

/* Adds the step that stores the message, unless a keep or a fileinto has already named the same
 * folder. Copies share their content. */
static void plan_message(struct work *w, struct append_request request)
{
	const struct mail_step *original = NULL;
	bool is_first = true;
	for (size_t i = 0; i < w->transaction.count; i++) {
		const struct mail_step *step = &w->transaction.steps[i];
		struct slice path = step->kind == MAIL_APPEND ? step->append.path : step->path;
		if (step->kind != MAIL_ENSURE_FOLDER && slice_equal(path, request.path))
			return;
		if (step->kind == MAIL_APPEND && is_same_message(&step->append, &request))
			original = step;
		is_first &= step->kind != MAIL_APPEND;
	}
	if (!is_first || request.content.ptr != w->filing->request.content.ptr)
		request.shared = NULL;
	add_step(w, original ? (struct mail_step){.kind = MAIL_COPY,
				       .of_append = original,
				       .path = request.path}
			     : (struct mail_step){.kind = MAIL_APPEND, .append = request});
}

/* A shared folder is in another account, so it needs its own commit, which comes first. If the
 * shared folder refuses the mail permanently, the mail goes to the user's default folder. */
static struct error *file_shared(struct work *w, struct append_request request, bool creates)
{
	const struct delivery_service *service = w->filing->service;
	const struct principal user = {w->account, w->store, service->accounts};
	if (service->filters)
		TRY(confirm_scripts(w));
	struct error *err = access_file_shared(w->op, user, request.path, creates, request);
	if (!err)
		note_folder(w, request.path);
	if (!err || error_is_temporary(err))
		return err;
	steps_record_detail(w->op, w->account.uuid, "file", "error", slice_from_cstr(err->message));
	log_info(w->op, "shared-folder-refused", FIELD_SLICE("user", w->filing->target->address),
		FIELD_SLICE("folder", request.path), FIELD_ERROR(w->op, err));
	TRY(find_default_folder(w, &request.path));
	plan_message(w, request);
	return NULL;
}

/* `creation` is NULL if a missing folder is not to be created. */
static struct error *plan_filing(
	struct work *w, struct append_request request, const struct mail_step *creation)
{
	if (path_is_reserved(request.path))
		return file_shared(w, request, creation != NULL);
	if (creation)
		add_step(w, *creation);
	plan_message(w, request);
	return NULL;
}

/* Plans the delivery of mail that no script files elsewhere. A rule may have chosen the folder. */
static struct error *plan_keep(struct work *w, struct append_request request)
{
	request.path = w->filing->recipient->folder;
	if (request.path.len)
		return plan_filing(w, request,
			&(struct mail_step){.kind = MAIL_ENSURE_FOLDER, .path = request.path});
	TRY(find_default_folder(w, &request.path));
	plan_message(w, request);
	return NULL;
}

static void add_rule_flags(struct work *w, struct append_request *request)
{
	struct slice rest = w->filing->recipient->flags, name, *keywords = NULL;
	size_t count = 0;
	if (!rest.len)
		return;
	for (size_t i = 0; i < request->keyword_count; i++)
		*ARENA_PUSH(&w->op->arena, keywords, count) = request->keywords[i];
	while (slice_split(&rest, ' ', &name)) {
		bool is_new = keyword_is_valid(name);
		for (size_t i = 0; i < count; i++)
			is_new &= !slice_equal_nocase(keywords[i], name);
		request->flags |= message_flag_named(name);
		if (is_new)
			*ARENA_PUSH(&w->op->arena, keywords, count) = name;
	}
	request->keywords = keywords;
	request->keyword_count = count;
}

static struct error *plan_store(struct work *w, const struct sieve_action *action)
{
	struct arena *arena = &w->op->arena;
	struct append_request request = w->filing->request;
	struct mail_step folder;
	request.content = action->content;
	sieve_store_flags(arena, action, &request);
	add_rule_flags(w, &request);
	if (!action->folder.len)
		return plan_keep(w, request);
	request.path = sieve_store_path(arena, action);
	return plan_filing(
		w, request, sieve_store_folder_step(arena, action, &folder) ? &folder : NULL);
}

/* ---- Committing ---- */

static struct error *commit_steps(struct work *w)
{
	struct mail_transaction *transaction = &w->transaction;
	struct mail_step *steps = transaction->steps;
	/* Most deliveries are a single append. Unlike a transaction, mailbox_append() needs no
	 * commit to recognise a retry. */
	if (transaction->count == 1 && steps->kind == MAIL_APPEND) {
		steps->append.guard = transaction->guard;
		return mailbox_append(w->op, w->store, &steps->append, w->result);
	}
	TRY(mailbox_transact(w->op, w->store, transaction));
	*w->result = (struct append_result){0};
	for (size_t i = 0; i < transaction->count && !w->result->uid; i++)
		*w->result = steps[i].appended;
	w->result->was_done_before = transaction->was_done_before;
	return NULL;
}

static struct error *commit(struct work *w)
{
	TRY(commit_steps(w));
	for (size_t i = 0; i < w->transaction.count; i++) {
		const struct mail_step *step = &w->transaction.steps[i];
		if (step->kind == MAIL_APPEND || step->kind == MAIL_COPY)
			note_folder(w, step->kind == MAIL_APPEND ? step->append.path : step->path);
	}
	return NULL;
}

/* Did a folder, a flag or an address cause the error, so that INBOX may still take the mail? */
static bool may_fall_back(const struct work *w, const struct error *err)
{
	return err && !w->guard.is_stale && err->kind != ERR_DENIED && !error_is_temporary(err);
}

static struct error *keep(struct work *w)
{
	struct append_request request = w->filing->request;
	begin(w, 1);
	*w->result = (struct append_result){0};
	add_rule_flags(w, &request);
	TRY(plan_keep(w, request));
	if (!w->transaction.count)
		return NULL;
	struct error *err = commit(w);
	const struct mail_step *append = &w->transaction.steps[w->transaction.count - 1];
	if (!may_fall_back(w, err) ||
		(slice_equal(append->append.path, SLICE("INBOX")) && !request.keyword_count))
		return err;
	steps_record_detail(w->op, w->account.uuid, "file", "error", slice_from_cstr(err->message));
	request.path = SLICE("INBOX");
	request.keyword_count = 0; /* the account may have no room for another keyword */
	begin(w, 1);
	plan_message(w, request);
	return commit(w);
}

static void release_unused(
	struct work *w, const struct mail_step *sends, size_t count, bool is_done)
{
	for (size_t i = 0; i < count; i++)
		if (!is_done || !sends[i].is_in_outbox)
			report_leftover(
				w, held_content_release(w->op, w->store, sends[i].send.content));
}

/* The outbox does not survive a failover. With several data centres, a delivery therefore succeeds
 * only when its outgoing mail is in the queue. Otherwise the commit is enough. */
static struct error *empty_outbox(
	struct work *w, const struct mail_step *sends, const struct outgoing *mails, size_t count)
{
	bool must_queue = mail_store_engine(w->store)->has_remote_datacenters, is_empty = true;
	struct outbox_entry *queued = ARENA_ARRAY(&w->op->arena, struct outbox_entry, count);
	size_t queued_count = 0;
	if (w->result->was_done_before && must_queue)
		TRY(outbox_is_empty(w->op, w->store, w->account, &is_empty));
	for (size_t i = 0; i < count && !w->result->was_done_before; i++) {
		if (!sends[i].is_in_outbox)
			continue;
		struct error *err = w->filing->service->send_outgoing(
			w->op, w->filing->service, w->account, &sends[i].send, &mails[i]);
		report_leftover(w, err);
		if (!err)
			queued[queued_count++] = sends[i].send;
		is_empty &= !err;
	}
	if (queued_count)
		report_leftover(
			w, outbox_remove(w->op, w->store, w->account, queued, queued_count));
	return is_empty || !must_queue ? NULL
				       : op_fail(w->op, ERR_UNCERTAIN,
						 "mail from a Sieve script is not queued yet");
}

static struct error *commit_and_send(struct work *w, const struct outgoing *mails, size_t count)
{
	const struct mail_step *sends = w->transaction.steps + w->transaction.count;
	struct error *err = NULL;
	size_t stored = 0;
	while (stored < count) {
		struct mail_step step = {.kind = MAIL_SEND};
		err = outgoing_store(w->op, w->filing->service, &mails[stored], &step.send);
		if (err) {
			error_reclassify(err, ERR_UNAVAILABLE);
			break;
		}
		add_step(w, step);
		stored++;
	}
	if (!err)
		err = commit(w);
	if (!err || error_nothing_written(err))
		release_unused(w, sends, stored, !err && !w->result->was_done_before);
	return err || !count ? err : empty_outbox(w, sends, mails, count);
}

/* A script must not evade a legal hold by discarding, redirecting or editing the message. */
static struct error *keep_for_hold(struct work *w)
{
	const struct slice content = w->filing->request.content;
	for (size_t i = 0; i < w->transaction.count; i++) {
		const struct mail_step *step = &w->transaction.steps[i];
		if (step->kind == MAIL_APPEND && step->append.content.ptr == content.ptr)
			return NULL;
	}
	return legal_hold_keep(w->op, w->store, w->account, content);
}

static struct error *carry_out(struct work *w, const struct sieve_result *actions)
{
	struct buf mails = buf_in(&w->op->arena);
	struct error *err = sieve_sending_plan(w->op, w->filing, actions, &mails);
	if (err && err->kind == ERR_DENIED)
		TRY(confirm_scripts(w));
	TRY(err);
	begin(w, actions->count);
	for (size_t i = 0; i < actions->count; i++)
		if (actions->actions[i].kind == SIEVE_STORE)
			TRY(plan_store(w, &actions->actions[i]));
	TRY(keep_for_hold(w));
	if (!w->transaction.count && !mails.len)
		return confirm_scripts(w);
	return commit_and_send(
		w, (const struct outgoing *)(void *)mails.ptr, mails.len / sizeof(struct outgoing));
}

/* An id is remembered only after the delivery, so the retry of a failed delivery does not count as
 * a duplicate (RFC 7352 3). */
static void conclude(struct work *w, const struct sieve_result *actions)
{
	bool is_stored = sieve_result_stores(actions), is_sent = false;
	for (const struct sieve_action *one = actions->actions;
		one < actions->actions + actions->count; one++) {
		is_sent |= one->kind == SIEVE_REDIRECT || one->kind == SIEVE_REJECT;
		if (one->kind == SIEVE_REMEMBER || (one->kind == SIEVE_REDIRECT && !is_stored))
			report_leftover(w, sieve_memory_add(w->op, w->store, w->account, one->key,
						   one->seconds));
		if (one->kind != SIEVE_REMEMBER && !one->is_implicit)
			note(w, "action", sieve_action_text(&w->op->arena, one));
	}
	if (actions->note)
		note(w, "not sent", slice_from_cstr(actions->note));
	if (is_stored || is_sent) {
		w->outcome->kind = is_stored ? DELIVERY_STORED : DELIVERY_REDIRECTED;
		return;
	}
	w->outcome->kind = DELIVERY_DISCARDED;
	struct slice script = slice_range(actions->final_script, 0, sizeof(w->outcome->script) - 1);
	snprintf(w->outcome->script, sizeof(w->outcome->script), SLICE_FMT, SLICE_ARG(script));
	note(w, "action", SLICE("discard"));
	log_info(w->op, "sieve-discarded", FIELD_SLICE("user", w->filing->target->address),
		FIELD_SLICE("sender", w->filing->mail->sender),
		FIELD_SLICE("script", actions->final_script));
}

static struct filter_run describe_run(const struct work *w)
{
	const struct filing *filing = w->filing;
	const struct delivery_mail *mail = filing->mail;
	return (struct filter_run){.account = w->account,
		.version = w->guard.version,
		.is_junk = mail->flags & QUEUE_IS_JUNK ||
			   folder_role(filing->recipient->folder, 0) == SPECIAL_JUNK,
		.accounts = filing->service->accounts,
		.input = {.content = filing->request.content,
			.sender = mail->sender,
			.recipient = filing->recipient->address,
			.user = filing->target->address,
			.server_name = slice_from_cstr(filing->service->server_name),
			.is_spam_tested = mail->spam_level,
			.spam_percent = mail->spam_level ? mail->spam_level - 1U : 0,
			.virus_level = mail->virus_level,
			.may_send = filing->service->queue}};
}

/* Has a script decided where or with which flags the message is stored? */
static bool has_filed(const struct sieve_result *actions)
{
	for (size_t i = 0; i < actions->count; i++)
		if (actions->actions[i].kind == SIEVE_STORE &&
			(!actions->actions[i].is_implicit || actions->actions[i].flag_count))
			return true;
	return false;
}

static struct error *run_scripts(struct work *w)
{
	const struct filing *filing = w->filing;
	const struct filter_run run = describe_run(w);
	struct sieve_result actions;
	TRY(filters_run(w->op, filing->service->filters, &run, &actions));
	metric_add(&runs, 1);
	if (has_filed(&actions))
		w->op->actor.kind = ACTOR_SCRIPT;
	TRY(sieve_sending_admit(w->op, filing, &actions, &w->sending));
	w->outcome->is_over_limit = w->sending.is_over_limit;
	struct error *err = carry_out(w, &actions);
	if (may_fall_back(w, err)) {
		const char *why = err->message;
		sieve_sending_refund(w->op, filing, &w->sending);
		TRY(keep(w));
		report_failure(w, why);
		return NULL;
	}
	if (err && err->kind == ERR_DENIED)
		note(w, "rejected", slice_from_cstr(err->message));
	TRY(err);
	conclude(w, &actions);
	if (actions.problem.text)
		report_failure(w, arena_printf(&w->op->arena, SLICE_FMT ", line %u: %s",
					  SLICE_ARG(actions.problem_script), actions.problem.line,
					  actions.problem.text));
	return NULL;
}

/* The scripts are chosen by the cached head, and the commit checks that they are still current. */
static struct error *file_message(struct op *op, const struct filing *filing,
	struct append_result *ret_result, struct delivery_result *ret_outcome)
{
	struct filters *filters = filing->service->filters;
	for (unsigned attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
		struct work w = {.op = op,
			.filing = filing,
			.store = filing->service->store,
			.account = filing->target->account,
			.guard.name = SCRIPT_SET_DOCUMENT,
			.result = ret_result,
			.outcome = ret_outcome};
		if (filters)
			TRY(document_find(op, w.store, w.account, w.guard.name,
				attempt ? DOCUMENT_CURRENT : DOCUMENT_KNOWN, &w.guard.version));
		bool has_scripts = filters && filters_apply(filters, w.guard.version);
		op->actor.kind = filing->recipient->folder.len ? ACTOR_RULE : ACTOR_DELIVERY;
		struct error *err = has_scripts ? run_scripts(&w) : keep(&w);
		if (err ? error_nothing_written(err) : ret_result->was_done_before)
			sieve_sending_refund(op, filing, &w.sending);
		if (!err || !w.guard.is_stale)
			return err;
	}
	return op_fail(op, ERR_UNAVAILABLE, "the user's Sieve scripts keep changing");
}

struct error *filing_reply(struct op *op, const struct filing *filing)
{
	struct append_result result = {0};
	struct work w = {.op = op,
		.filing = filing,
		.store = filing->service->store,
		.account = filing->target->account,
		.guard = {.name = SCRIPT_SET_DOCUMENT},
		.result = &result};
	struct buf mails = buf_in(&op->arena);
	struct sieve_result actions;
	TRY(document_find(
		op, w.store, w.account, w.guard.name, DOCUMENT_CURRENT, &w.guard.version));
	if (ID_IS_NIL(w.guard.version))
		return NULL;

	struct filter_run run = describe_run(&w);
	run.only_replies = true;
	TRY(filters_run(op, filing->service->filters, &run, &actions));
	TRY(sieve_sending_plan(op, filing, &actions, &mails));
	begin(&w, actions.count);
	return mails.len ? commit_and_send(&w, (const struct outgoing *)(void *)mails.ptr,
				   mails.len / sizeof(struct outgoing))
			 : NULL;
}

struct error *filing_run(struct op *op, const struct filing *filing,
	struct append_result *ret_result, struct delivery_result *ret_outcome)
{
	const struct actor sender = op->actor;
	/* The recipient's journal must not show how the sender logs in. */
	op->actor.credential = SLICE_NONE;
	if (sender.name.len)
		op->actor.address = SLICE_NONE;
	struct error *err = file_message(op, filing, ret_result, ret_outcome);
	op->actor = sender;
	return err;
}
