/* Files stored messages as a script says, one message and one commit in each step. It sends nothing
 * and edits no header. The cursor has the folder and the range of UIDs that is left. */

#include "jobs/task/sieve_kind.h"

#include <stdlib.h>

#include "users/access/sharing.h"
#include "base/digest.h"
#include "users/scripts/filters.h"
#include "users/scripts/script_edits.h"
#include "users/scripts/steps.h"
#include "format/header.h"
#include "jobs/task/task_private.h"

enum { MESSAGES, MOVED, COPIED, FLAGGED, DISCARDED, FAILED };
const char *const task_sieve_counts[] = {
	"messages", "moved", "copied", "flagged", "discarded", "failed", NULL};

struct applying {
	struct account_id account;
	bool discards;
	struct filters *filters;
	struct sieve_program *program;
};

struct place {
	struct mailbox_id folder;
	uint32_t uid, end_uid;
};

struct slice task_sieve_input(
	struct arena *arena, struct account_id account, struct slice script, bool discards)
{
	struct buf input = buf_in(arena);
	buf_append(&input, ID_SLICE(account));
	buf_u8(&input, discards);
	buf_append(&input, script);
	return buf_as_slice(&input);
}

void task_sieve_end(struct task_run *run)
{
	struct applying *own = run->own;
	if (!own)
		return;
	sieve_program_unref(own->program);
	filters_close(own->filters);
	free(own);
	run->own = NULL;
}

static struct error *begin(struct op *op, struct task_run *run, struct applying *own)
{
	struct reader input = reader_of(run->task->input);
	struct sieve_problem problem;
	struct script_set set;
	if (!uuid_from_slice(reader_bytes(&input, sizeof(struct uuid)), &own->account.uuid))
		return op_fail(op, ERR_CORRUPT, "the task's input cannot be decoded");
	own->discards = reader_u8(&input);
	TRY(scripts_read(op, run->store, own->account, &set));
	const struct user_script *script = script_set_find(&set, input.rest);
	if (!script)
		return op_fail(op, ERR_NOT_FOUND, "the script has been deleted");
	own->program = sieve_compile(op, script->source, &problem);
	if (!own->program)
		return op_fail(op, ERR_INVALID, "line %u: %s", problem.line, problem.text);
	return filters_open(op, run->store, &own->filters);
}

static struct error *read_place(struct op *op, struct task_run *run, struct place *ret_place)
{
	const struct applying *own = run->own;
	struct reader cursor = reader_of(buf_as_slice(&run->cursor));
	struct mailbox_status status;
	if (uuid_from_slice(reader_bytes(&cursor, sizeof(struct uuid)), &ret_place->folder.uuid)) {
		ret_place->uid = reader_u32(&cursor);
		ret_place->end_uid = reader_u32(&cursor);
		return NULL;
	}
	TRY(mailbox_find(op, run->store, own->account, task_subject_parse(run->task->subject).path,
		&status));
	*ret_place = (struct place){status.id, 1, status.uidnext};
	return NULL;
}

static struct slice sender_of(struct slice content)
{
	struct header_field field;
	if (!header_find(
		    slice_range(content, 0, header_length(content)), SLICE("Return-Path"), &field))
		return SLICE_NONE;
	struct slice path = slice_trim(field.value);
	return slice_starts_with(path, SLICE("<")) ? slice_range(path, 1, path.len - 1) : path;
}

/* The flags of every action are added to the message first, so all its copies have them. */
static void plan_steps(struct op *op, const struct task_run *run, const struct sieve_result *result,
	bool has_shared_copy, struct mail_step on_message, struct mail_transaction *transaction)
{
	const struct applying *own = run->own;
	struct slice folder = task_subject_parse(run->task->subject).path;
	struct mail_step *next = transaction->steps, *last_copy = NULL;
	bool stays = false;
	for (size_t i = 0; i < result->count; i++) {
		struct append_request flags;
		sieve_store_flags(&op->arena, &result->actions[i], &flags);
		if (!flags.flags && !flags.keyword_count)
			continue;
		*next = on_message;
		next->kind = MAIL_CHANGE_FLAGS;
		next++->flags = (struct flag_change){.mode = FLAGS_ADD,
			.flags = flags.flags,
			.keywords = flags.keywords,
			.keyword_count = flags.keyword_count};
	}
	for (const struct sieve_action *one = result->actions;
		one < result->actions + result->count; one++) {
		stays |= one->kind == SIEVE_REDIRECT || one->kind == SIEVE_REJECT;
		if (one->kind != SIEVE_STORE)
			continue;
		struct slice path = sieve_store_path(&op->arena, one);
		if (path_is_reserved(path))
			continue;
		if (!path.len || slice_equal(path, folder)) {
			stays = true;
			continue;
		}
		next += sieve_store_folder_step(&op->arena, one, next);
		last_copy = next++;
		*last_copy = on_message;
		last_copy->kind = MAIL_COPY;
		last_copy->path = path;
	}
	if (!stays && last_copy) {
		last_copy->kind = MAIL_MOVE;
	} else if (!stays && (own->discards || has_shared_copy)) {
		*next = on_message;
		next++->kind = MAIL_EXPUNGE;
	}
	transaction->count = (size_t)(next - transaction->steps);
}

static void count_steps(
	struct task_run *run, const struct mail_transaction *transaction, size_t shared_copies)
{
	bool is_flagged = false;
	run->counts[COPIED] += shared_copies;
	for (size_t i = 0; i < transaction->count; i++) {
		const struct mail_step *step = &transaction->steps[i];
		is_flagged |= step->flagged.modseq != 0;
		run->counts[MOVED] += step->kind == MAIL_MOVE;
		run->counts[COPIED] += step->kind == MAIL_COPY;
		if (step->kind != MAIL_EXPUNGE)
			continue;
		/* A move to a shared folder is a copy and an expunge. */
		run->counts[shared_copies ? MOVED : DISCARDED]++;
		run->counts[COPIED] -= shared_copies != 0;
	}
	run->counts[FLAGGED] += is_flagged;
}

/* A step that is repeated after a crash must not copy the message again. */
static struct slice idempotency_key_of(
	struct op *op, const struct task_run *run, const struct place *place)
{
	struct buf name = buf_in(&op->arena);
	uint8_t *key = arena_alloc(&op->arena, IDEMPOTENCY_KEY_SIZE);
	buf_append(&name, ID_SLICE(place->folder));
	buf_u32(&name, place->uid);
	buf_u64(&name, run->task->created_us);
	sha256_of(buf_as_slice(&name), key);
	return slice_of(key, IDEMPOTENCY_KEY_SIZE);
}

/* Appends the message to the shared folders that the script names. An action whose folder refuses
 * it is changed to INBOX. */
static struct error *file_shared(struct op *op, struct task_run *run, struct append_request request,
	struct sieve_result *result, size_t *ret_copies)
{
	const struct applying *own = run->own;
	const struct principal user = {own->account, run->store, run->accounts};
	uint16_t flags = request.flags;
	bool has_inbox = false;
	*ret_copies = 0;
	for (size_t i = 0; i < result->count; i++)
		has_inbox |= slice_equal(result->actions[i].folder, SLICE("INBOX"));
	for (struct sieve_action *one = result->actions; one < result->actions + result->count;
		one++) {
		struct slice path = sieve_store_path(&op->arena, one);
		struct mail_step creation;
		if (one->kind != SIEVE_STORE || !path_is_reserved(path))
			continue;
		sieve_store_flags(&op->arena, one, &request);
		request.flags |= flags;
		struct error *err = access_file_shared(op, user, path,
			sieve_store_folder_step(&op->arena, one, &creation), request);
		if (error_is_temporary(err))
			return err;
		*ret_copies += !err;
		if (err && !has_inbox)
			one->folder = SLICE("INBOX");
		has_inbox |= err != NULL;
	}
	return NULL;
}

static struct error *apply(struct op *op, struct task_run *run, const struct place *place)
{
	const struct applying *own = run->own;
	struct slice address = task_subject_parse(run->task->subject).address;
	struct filter_run filter = {.account = own->account,
		.only = own->program,
		.input = {.recipient = address,
			.user = address,
			.server_name = SLICE("localhost"),
			.may_send = true}};
	struct uid_set uids = {.arena = &op->arena};
	struct sieve_result result;
	struct message *message;
	size_t count;
	uid_set_add(&uids, place->uid);
	TRY(mailbox_messages(op, run->store, own->account, place->folder, &uids, &message, &count));
	if (!count)
		return NULL;
	TRY(message_content(op, run->store, message, 0, SIZE_MAX, &filter.input.content));
	filter.input.sender = sender_of(filter.input.content);
	TRY(document_find(op, run->store, own->account, SCRIPT_SET_DOCUMENT, DOCUMENT_KNOWN,
		&filter.version));
	TRY(filters_run(op, own->filters, &filter, &result));
	if (result.problem.text)
		return op_fail(
			op, ERR_INVALID, "line %u: %s", result.problem.line, result.problem.text);
	struct mail_transaction transaction = {.account = own->account,
		.once_key = idempotency_key_of(op, run, place),
		.steps = ARENA_ARRAY(&op->arena, struct mail_step, 3 * result.count + 1)};
	const struct append_request copy = {.content = filter.input.content,
		.flags = message->flags,
		.internal_date_us = message->internal_date_us,
		.once_key = transaction.once_key};
	size_t shared_copies;
	TRY(file_shared(op, run, copy, &result, &shared_copies));
	plan_steps(op, run, &result, shared_copies,
		(struct mail_step){.mailbox = place->folder, .uids = &uids}, &transaction);
	if (transaction.count)
		TRY(mailbox_transact(op, run->store, &transaction));
	count_steps(run, &transaction, shared_copies);
	return NULL;
}

/* Advances place->uid to the next existing message, or to end_uid if there is none. */
static struct error *find_next(struct op *op, struct task_run *run, struct place *place)
{
	const struct applying *own = run->own;
	struct snapshot *snapshot;
	TRY(mailbox_snapshot(op, run->store, own->account, place->folder, &snapshot));
	uint32_t position = snapshot_lower_bound(snapshot, place->uid);
	place->uid = position < snapshot_count(snapshot) ? snapshot_at(snapshot, position).uid
							 : place->end_uid;
	snapshot_unref(snapshot);
	return NULL;
}

struct error *task_sieve_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct place place;
	struct buf cursor = buf_in(&op->arena);
	if (!run->own) {
		run->own = HEAP_NEW(struct applying);
		struct error *err = begin(op, run, run->own);
		if (err)
			task_sieve_end(run);
		TRY(err);
	}
	TRY(read_place(op, run, &place));
	TRY(find_next(op, run, &place));
	*ret_more = place.uid < place.end_uid;
	if (!*ret_more)
		return NULL;
	if (run->pace && !run->pace(run->pace_context, 1))
		return op_fail(op, ERR_CANCELLED, "the task is stopping");
	struct error *err = apply(op, run, &place);
	if (err && (error_is_outage(err) || err->kind == ERR_UNCERTAIN))
		return err;
	if (err)
		task_add_finding(run, slice_printf(&op->arena, "UID %u: %s", place.uid,
					      error_chain(&op->arena, err)));
	run->counts[MESSAGES]++;
	run->counts[FAILED] += err != NULL;
	buf_append(&cursor, ID_SLICE(place.folder));
	buf_u32(&cursor, place.uid + 1);
	buf_u32(&cursor, place.end_uid);
	task_set_cursor(run, buf_as_slice(&cursor));
	return NULL;
}
