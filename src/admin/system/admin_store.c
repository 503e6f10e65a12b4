/* The routes for the store's record, and for the server's side of a copy to another engine. */

#include <signal.h>
#include <unistd.h>

#include "admin/admin_private.h"
#include "format/text/encoding.h"
#include "jobs/backup/settings.h"
#include "jobs/backup/survey.h"
#include "jobs/copy/copy.h"
#include "jobs/task/backup_kind.h"
#include "jobs/task/backup_watch.h"
#include "base/keyring.h"
#include "jobs/task/encrypt_kind.h"
#include "jobs/task/runner.h"
#include "jobs/task/task.h"
#include "mta/queue/restore.h"
#include "storage/copies/clone_state.h"
#include "storage/copies/store_record.h"
#include "storage/engine/change_log.h"
#include "node/disk_room.h"
#include "base/file.h"
#include "mail/store/store.h"

static const struct admin_field store_fields[] = {
	{"content", ADMIN_TEXTS, "The stores that may hold content"},
	{"keys", ADMIN_TEXTS, "The keys that content may be encrypted with"},
	{"copying", ADMIN_BOOL, "Whether changes are logged for a copy to another engine"},
	{"pending_changes", ADMIN_NUMBER, "Changes that the copy lacks"},
	{0},
};

static const struct admin_field encrypt_fields[] = {
	{"retired_key", ADMIN_TEXT, "The name of a key that must not be the one that encrypts",
		ADMIN_OPTIONAL, 1, SEAL_KEY_ID_BYTES},
	{"lost", ADMIN_BOOL, "That key is lost, so delete the rows that cannot be read",
		ADMIN_OPTIONAL},
	{0},
};

static const struct admin_field copy_fields[] = {
	{"request", ADMIN_BASE64, "In a format that is private to each release"},
	{0},
};

static struct error *get_store(struct admin_request *request)
{
	struct engine *engine = mail_store_engine(request->context->store);
	struct change_log *log = change_log_of(engine);
	const struct change_log_state copy =
		log ? change_log_state(log) : (struct change_log_state){0};
	struct store_needs needs;
	TRY(store_needs_get(&request->op, engine, &needs));

	json_t *content = json_array(), *keys = json_array();
	for (size_t i = 0; i < needs.count; i++)
		json_array_append_new(store_need_is_content_store(needs.items[i]) ? content : keys,
			admin_json_text(needs.items[i]));
	request->answer = json_pack("{s:o, s:o, s:b, s:I}", "content", content, "keys", keys,
		"copying", !uuid_is_nil(copy.id), "pending_changes", (json_int_t)copy.length);
	return NULL;
}

/* These routes give a caller on the local socket no new power: such a caller can also read the data
 * directory and signal the process. */
static struct error *require_socket(struct admin_request *request)
{
	return request->is_local ? NULL
				 : op_fail(&request->op, ERR_NOT_FOUND,
					   "only the control socket has this route");
}

static struct error *answer_copy(struct admin_request *request)
{
	struct op *op = &request->op;
	const struct copy_end source = {
		mail_store_engine(request->context->store), request->context->raw_content};
	struct copy_message message;
	struct slice encoded;
	TRY(require_socket(request));
	if (!base64_decode(&op->arena, admin_text_field(request, "request"), &encoded) ||
		row_decode(op, &copy_message_row, encoded, &message) ||
		message.step >= COPY_STEP_COUNT || message.position.len > UINT16_MAX)
		return op_fail(op, ERR_INVALID, "the request cannot be decoded");

	/* Any error but an outage becomes ERR_INVALID, because the operator needs its text, which
	 * the responses to other kinds leave out. */
	struct error *err = copy_source_answer(op, &source, &message);
	if (err)
		return error_is_outage(err)
			       ? err
			       : op_fail(op, ERR_INVALID, "%s", error_chain(&op->arena, err));
	request->content_type = "application/octet-stream";
	row_encode(&copy_message_row, &message, &request->text);
	return NULL;
}

static struct error *cancel_copy(struct admin_request *request)
{
	struct change_log *log = change_log_of(mail_store_engine(request->context->store));
	if (log)
		TRY(change_log_reset(&request->op, log, (struct uuid){0}));
	return file_remove_tree(&request->op,
		arena_printf(&request->op.arena, "%s/" COPY_FOLDER, disk_data_directory()));
}

static struct error *stop_node(struct admin_request *request)
{
	TRY(require_socket(request));
	kill(getpid(), SIGTERM);
	return NULL;
}

/* Submits a run that takes the backup over, if the destination awaits that. A destination that
 * holds another site's backup, or whose disk is not mounted, needs `backup run --take-over`. */
static struct error *continue_backup(struct admin_request *request, struct engine *engine)
{
	struct op *op = &request->op;
	struct backup_survey survey;
	TRY(backup_survey_destination(op, engine, &survey));
	backup_watch_wake();
	if (!survey.awaits_take_over)
		return NULL;

	const struct task_request task = {.kind = SLICE("backup"),
		.input = task_backup_input(
			&op->arena, &(struct backup_request){.takes_over = true})};
	struct uuid id;
	TRY(task_submit(op, engine, &task, &id));
	task_runner_wake(request->context->tasks);
	return NULL;
}

static struct error *take_over(struct admin_request *request)
{
	struct engine *engine = mail_store_engine(request->context->store);
	TRY(clone_state_take_over(&request->op, engine));
	struct queue *queue = request->context->queue;
	struct error *err = queue ? queue_release_inherited(&request->op, queue) : NULL;
	if (!err && backup_is_writable())
		err = continue_backup(request, engine);
	return err ? error_reclassify(op_wrap(&request->op, err,
					      "the store has taken over, but not yet its backup or "
					      "its queue"),
			     ERR_UNCERTAIN)
		   : NULL;
}

static struct error *start_encryption(struct admin_request *request)
{
	struct op *op = &request->op;
	const struct slice name = admin_text_field(request, "retired_key");
	const struct seal_keys *keys = keyring_keys(&content_keyring);
	const struct seal_key *retired = seal_keys_find(keys, name);
	TRY(task_encrypt_check(op, mail_store_engine(request->context->store)));
	if (json_is_true(json_object_get(request->body, "lost")))
		return keyring_find_lost(name, SLICE_NONE)
			       ? admin_submit_task(
					 request, &(struct task_request){.kind = SLICE("encrypt"),
							  .input = name})
			       : op_fail(op, ERR_INVALID,
					 "that key is not lost; holdfastctl store accept-loss "
					 "gives a key up");
	if (name.len && !retired)
		return op_fail(op, ERR_INVALID, "content.key_file has no key \"" SLICE_FMT "\"",
			SLICE_ARG(name));
	if (retired == keys->items)
		return op_fail(op, ERR_INVALID,
			"the key " SLICE_FMT " still encrypts; add a new key as the first line of "
			"content.key_file, and reload the server",
			SLICE_ARG(name));
	return admin_submit_task(request, &(struct task_request){.kind = SLICE("encrypt")});
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/store", ADMIN_READ, ADMIN_SERVER, 200, get_store, "Shows what the stored mail needs, and the backlog of a copy", NULL, NULL, store_fields},
	{"POST", "v1/store/copy", ADMIN_ADMIN, ADMIN_SERVER, 200, answer_copy, "For holdfastctl, on the control socket only: returns a page of a copy", NULL, copy_fields, .content_type = "application/octet-stream"},
	{"DELETE", "v1/store/copy", ADMIN_ADMIN, ADMIN_SERVER, 204, cancel_copy, "Gives up a copy to another engine"},
	{"POST", "v1/store/encrypt", ADMIN_ADMIN, ADMIN_SERVER, 201, start_encryption, "Starts a task that encrypts everything with the first content key, and releases the others", NULL, encrypt_fields, admin_task_id_fields},
	{"POST", "v1/store/take-over", ADMIN_ADMIN, ADMIN_SERVER, 204, take_over, "Makes this store the current one, which may remove from the bucket and continue the backup"},
	{"POST", "v1/store/stop", ADMIN_ADMIN, ADMIN_SERVER, 204, stop_node, "For holdfastctl, on the control socket only: stops the node before its store is retired"},
};
/* clang-format on */

const struct admin_routes admin_store_routes = ADMIN_ROUTES(routes);
