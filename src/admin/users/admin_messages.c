/* Routes that store messages for imports, and read them for exports and verification. An import may
 * give a source name, from which an idempotency key is derived, so that a repeated request stores
 * no duplicate. The batch routes store or return many messages in one request, and the routes that
 * read single messages read ahead. One route starts the task that writes a user's mail to a ZIP
 * file. */

#include "base/digest.h"
#include "base/keyed_hash.h"
#include "base/json_text.h"
#include "format/text/encoding.h"
#include "admin/admin_private.h"
#include "node/ahead.h"
#include "base/sync.h"
#include "jobs/migrate/files/contents.h"
#include "jobs/task/archive_kind.h"
#include "jobs/task/task.h"
#include "mail/snapshot/snapshot.h"
#include "mail/store/content/read_ahead.h"
#include "mail/store/content/room.h"
#include "mail/store/content/upload_ahead.h"
#include "mail/store/store.h"
#include "mail/store/messages/append_several.h"
#include "mail/store/messages/keywords.h"

#define ADDRESS(request) ((request)->parts[2])
#define UID(request) ((request)->parts[4])
#define LAST_UID(request) ((request)->parts[5])
#define FLAGS_MAX 64

static const struct admin_field new_message_fields[] = {
	{"mailbox", ADMIN_TEXT, "The destination mailbox, which must exist", 0, 1, 1000},
	{"content", ADMIN_BASE64, "The message content"},
	{"flags", ADMIN_TEXTS, "System flags such as \\Seen, and keywords", ADMIN_OPTIONAL, 1, 128},
	{"received_us", ADMIN_TIME, "The internal date; default: now", ADMIN_OPTIONAL},
	{"origin", ADMIN_UUID,
		"Of a message from a backup: the id that it had first, so that the vault does not "
		"restore it again",
		ADMIN_OPTIONAL},
	{"source", ADMIN_TEXT,
		"Idempotency key: the same bytes with the same key are stored in the mailbox once "
		"within 7 days",
		ADMIN_OPTIONAL, 1, 1000},
	{"uid", ADMIN_NUMBER,
		"The UID to keep, in a mailbox that keeps a source's UIDs; if the mailbox is past "
		"it, it gets a new UIDVALIDITY",
		ADMIN_OPTIONAL, 1, UINT32_MAX},
	{0},
};
static const struct admin_field added_fields[] = {
	{"mailbox", ADMIN_TEXT, "The location"},
	{"uidvalidity", ADMIN_NUMBER, "That mailbox's UIDVALIDITY"},
	{"uid", ADMIN_NUMBER, "Its UID"},
	{"repeated", ADMIN_BOOL, "Whether an earlier request had already stored it"},
	{0},
};
static const struct admin_field batch_fields[] = {
	{"messages", ADMIN_LIST,
		"Up to 50, each with the fields of a single import, in the order of their UIDs",
		.fields = new_message_fields},
	{0}};
static const struct admin_field added_batch_fields[] = {
	{"messages", ADMIN_LIST,
		"Those that are stored; the list ends before the first that was refused",
		.fields = added_fields},
	{"refusal", ADMIN_TEXT, "Why that message was refused; the later ones were not tried",
		ADMIN_OPTIONAL},
	{"wanted_bytes", ADMIN_NUMBER,
		"The best size for the next batch; only the control socket accepts over 1 MiB"},
	{0}};
static const struct admin_field upload_fields[] = {
	{"contents", ADMIN_TEXTS, "Up to 50 messages of up to 1 MiB, in base64", 0, 1,
		AHEAD_MESSAGE_MAX / 3 * 4 + 4},
	{0}};
static const struct admin_field uploaded_fields[] = {
	{"wanted_bytes", ADMIN_NUMBER,
		"How much mail to send next time; 0: this server gains nothing"},
	{0}};
static const struct admin_field mailbox_query[] = {
	{"mailbox", ADMIN_TEXT, "The mailbox name", 0, 1, 1000}, {0}};
static const struct admin_field message_fields[] = {
	{"uid", ADMIN_NUMBER, "Its UID"},
	{"uidvalidity", ADMIN_NUMBER, "UIDVALIDITY of its mailbox"},
	{"bytes", ADMIN_NUMBER, "Size in bytes"},
	{"sha256", ADMIN_TEXT, "SHA-256 of the stored bytes"},
	{"flags", ADMIN_TEXTS, "Flags and keywords"},
	{"received_us", ADMIN_TIME, "The internal date"},
	{0},
};

static const struct admin_field listed_fields[] = {
	{"uid", ADMIN_NUMBER, "Its UID"},
	{"uidvalidity", ADMIN_NUMBER, "UIDVALIDITY of its mailbox"},
	{"bytes", ADMIN_NUMBER, "Size in bytes"},
	{"flags", ADMIN_TEXTS, "Flags and keywords"},
	{"received_us", ADMIN_TIME, "The internal date"},
	{0},
};
static const struct admin_field list_fields[] = {
	{"messages", ADMIN_LIST, "By UID", .fields = listed_fields}, {0}};

static struct error *account_named(struct admin_request *request, struct account_id *ret_account)
{
	struct user_info user;
	TRY(user_get(&request->op, request->context->accounts, ADDRESS(request), &user));
	*ret_account = user.account;
	return NULL;
}

static struct error *read_flags(
	struct admin_request *request, const json_t *list, struct append_request *append)
{
	struct slice *keywords = ARENA_ARRAY(&request->op.arena, struct slice, FLAGS_MAX);
	if (json_array_size(list) > FLAGS_MAX)
		return op_fail(&request->op, ERR_INVALID, "more than %d flags", FLAGS_MAX);
	for (size_t i = 0; i < json_array_size(list); i++) {
		json_t *item = json_array_get(list, i);
		struct slice name = json_slice(item);
		uint16_t flag = message_flag_named(name);
		append->flags |= flag;
		if (!flag && !keyword_is_valid(name))
			return op_fail(&request->op, ERR_INVALID,
				"\"" SLICE_FMT "\" is not a valid flag or keyword",
				SLICE_ARG(name));
		if (!flag)
			keywords[append->keyword_count++] = name;
	}
	append->keywords = keywords;
	return NULL;
}

/* Derives the idempotency key from the source, the content and the mailbox's id. A mailbox that was
 * recreated under the same name has another id, and so takes the message again. */
static struct error *set_idempotency_key(
	struct admin_request *request, struct slice source, struct append_request *append)
{
	struct buf text = buf_in(&request->op.arena);
	uint8_t *digest = arena_alloc(&request->op.arena, SHA256_SIZE);
	struct mailbox_status mailbox;
	if (!source.len)
		return NULL;
	TRY(mailbox_find(
		&request->op, request->context->store, append->account, append->path, &mailbox));
	append->mailbox = mailbox.id;
	sha256_of(append->content, digest);
	buf_slice(&text, SLICE("import"));
	buf_append(&text, ID_SLICE(append->account));
	buf_append(&text, ID_SLICE(append->mailbox));
	buf_slice(&text, source);
	buf_append(&text, slice_of(digest, SHA256_SIZE));
	sha256_of(buf_as_slice(&text), digest);
	keyed_hash_digest(digest);
	append->once_key = slice_of(digest, SHA256_SIZE);
	return NULL;
}

static struct error *decode_content(struct op *op, const json_t *fields, struct slice *ret_content)
{
	return base64_decode(&op->arena, json_member_slice(fields, "content"), ret_content)
		       ? NULL
		       : op_fail(op, ERR_INVALID, "\"content\" must be base64");
}

/* `fields` has been validated against new_message_fields. */
static struct error *read_message(struct admin_request *request, struct account_id account,
	const json_t *fields, struct slice content, struct append_request *append)
{
	struct op *op = &request->op;
	uint64_t uid;
	admin_whole_number(json_object_get(fields, "uid"), &uid);
	*append = (struct append_request){.account = account,
		.path = json_member_slice(fields, "mailbox"),
		.content = content,
		.uid = (uint32_t)uid};
	if (append->content.len > admin_max_message_bytes()) {
		request->status = MHD_HTTP_CONTENT_TOO_LARGE;
		return op_fail(op, ERR_INVALID, "the message is larger than admin.max_message");
	}
	if (!append->content.len)
		return op_fail(op, ERR_INVALID, "the message is empty");
	TRY(read_flags(request, json_object_get(fields, "flags"), append));
	admin_whole_number(json_object_get(fields, "received_us"), &append->internal_date_us);
	uuid_parse(json_member_slice(fields, "origin"), &append->origin.uuid);
	TRY(mail_store_require_room(op, request->context->store, append->content.len));
	return set_idempotency_key(request, json_member_slice(fields, "source"), append);
}

static json_t *added_json(const struct append_request *append, const struct append_result *result)
{
	return json_pack("{s:o, s:I, s:I, s:b}", "mailbox", admin_json_text(append->path),
		"uidvalidity", (json_int_t)result->uidvalidity, "uid", (json_int_t)result->uid,
		"repeated", result->was_done_before);
}

static struct error *add_message(struct admin_request *request)
{
	struct account_id account;
	struct append_request append;
	struct append_result result;
	TRY(account_named(request, &account));
	struct slice content;
	TRY(decode_content(&request->op, request->body, &content));
	TRY(read_message(request, account, request->body, content, &append));
	TRY(mailbox_append(&request->op, request->context->store, &append, &result));
	request->answer = added_json(&append, &result);
	return NULL;
}

static bool is_refusal(const struct error *err)
{
	return err->kind == ERR_INVALID || err->kind == ERR_NOT_FOUND || err->kind == ERR_LIMIT;
}

static struct error *add_messages(struct admin_request *request)
{
	const json_t *list = json_object_get(request->body, "messages");
	struct append_request appends[AHEAD_BATCH] = {0};
	struct append_result results[AHEAD_BATCH];
	struct account_id account;
	TRY(account_named(request, &account));
	if (json_array_size(list) > AHEAD_BATCH)
		return op_fail(&request->op, ERR_INVALID, "more than %zu messages", AHEAD_BATCH);

	/* All contents are decoded before any message is stored, because invalid base64 in one of
	 * them must fail the whole request. */
	struct slice contents[AHEAD_BATCH];
	for (size_t i = 0; i < json_array_size(list); i++)
		TRY(decode_content(&request->op, json_array_get(list, i), &contents[i]));

	struct error *unreadable = NULL;
	size_t count = 0, done;
	while (count < json_array_size(list) &&
		!(unreadable = read_message(request, account, json_array_get(list, count),
			  contents[count], &appends[count])))
		count++;
	/* read_message() sets a status for a message that is too large. It is cleared, because one
	 * message must not decide the status of the whole batch. */
	request->status = 0;
	struct error *err = mailbox_append_several(
		&request->op, request->context->store, appends, count, results, &done);
	err = err ? err : unreadable;
	if (err && !is_refusal(err))
		return err;

	json_t *added = json_array();
	for (size_t i = 0; i < done; i++)
		json_array_append_new(added, added_json(&appends[i], &results[i]));
	request->answer = json_pack("{s:o, s:o*, s:I}", "messages", added, "refusal",
		err ? admin_json_text(slice_from_cstr(err->message)) : NULL, "wanted_bytes",
		(json_int_t)MIN_OF(ahead_request_bytes(), admin_max_message_bytes()));
	return NULL;
}

static struct error *upload_contents(struct admin_request *request)
{
	struct op *op = &request->op;
	struct mail_store *store = request->context->store;
	const json_t *list = json_object_get(request->body, "contents");
	struct slice contents[AHEAD_BATCH];
	struct account_id account;
	TRY(account_named(request, &account));
	if (json_array_size(list) > AHEAD_BATCH)
		return op_fail(op, ERR_INVALID, "more than %zu messages", AHEAD_BATCH);

	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *item = json_array_get(list, i);
		if (!base64_decode(&op->arena, json_slice(item), &contents[i]))
			return op_fail(op, ERR_INVALID, "\"contents\" must be base64");
	}
	upload_ahead(op, store, account, contents, json_array_size(list), false);
	request->answer = json_pack("{s:I}", "wanted_bytes",
		(json_int_t)(upload_ahead_is_worthwhile(store) ? ahead_request_bytes() : 0));
	return NULL;
}

static json_t *flags_json(
	struct op *op, const struct message *message, const struct snapshot *snapshot)
{
	struct keyword_names keywords = message_keywords(&op->arena, snapshot, message);
	json_t *list = json_array();
	for (size_t i = 0; i < MESSAGE_FLAG_COUNT; i++)
		if (message->flags & message_flag_names[i].flag)
			json_array_append_new(list, admin_json_text(message_flag_names[i].name));
	for (size_t i = 0; i < keywords.count; i++)
		json_array_append_new(list, admin_json_text(keywords.names[i]));
	return list;
}

static struct error *answer_message(struct admin_request *request, const struct message *message,
	const struct snapshot *snapshot)
{
	struct slice content;
	uint8_t digest[SHA256_SIZE];
	char hex[SHA256_HEX_SIZE + 1];
	TRY(message_content(
		&request->op, request->context->store, message, 0, UINT64_MAX, &content));
	sha256_of(content, digest);
	sha256_hex(digest, hex);
	request->answer = json_pack("{s:I, s:I, s:I, s:s, s:o, s:I}", "uid",
		(json_int_t)message->uid, "uidvalidity", (json_int_t)snapshot_uidvalidity(snapshot),
		"bytes", (json_int_t)content.len, "sha256", hex, "flags",
		flags_json(&request->op, message, snapshot), "received_us",
		(json_int_t)message->internal_date_us);
	return NULL;
}

static struct error *find_message(struct admin_request *request, struct account_id account,
	const struct mailbox_status *mailbox, uint32_t uid, struct message **ret_message)
{
	struct uid_set uids;
	size_t count;
	uid_set_init(&uids, &request->op.arena);
	uid_set_add(&uids, uid);
	TRY(mailbox_messages(&request->op, request->context->store, account, mailbox->id, &uids,
		ret_message, &count));
	return count ? NULL : op_fail(&request->op, ERR_NOT_FOUND, "message not found");
}

/* Finds the message that the path and the query parameter "mailbox" name. */
static struct error *find_named(struct admin_request *request, struct account_id *ret_account,
	struct mailbox_status *ret_mailbox, struct message **ret_message)
{
	struct op *op = &request->op;
	uint32_t uid;
	TRY(account_named(request, ret_account));
	TRY(mailbox_find(op, request->context->store, *ret_account,
		admin_argument(request, "mailbox"), ret_mailbox));
	if (!slice_parse_u32(UID(request), &uid) || !uid)
		return op_fail(op, ERR_NOT_FOUND, "message not found");
	return find_message(request, *ret_account, ret_mailbox, uid, ret_message);
}

/* Reads ahead for a verification, which reads a mailbox with one request for each message. Requests
 * have no session, so the read-ahead state is found by the mailbox's id. Two mailboxes that share a
 * slot are merely slower. */
static void follow_run(struct admin_request *request, struct account_id account,
	const struct snapshot *snapshot, uint32_t uid)
{
	static struct mutex lock = MUTEX_INIT;
	static struct reading_run runs[UINT8_MAX + 1];
	const struct mailbox_id mailbox = snapshot_mailbox(snapshot);
	struct reading_run *slot = &runs[mailbox.uuid.bytes[15]];
	mutex_lock(&lock);
	struct reading_run run = *slot;
	mutex_unlock(&lock);

	reading_run_follow(&request->op, request->context->store, &run, account, snapshot, uid,
		AHEAD_SMALL_MESSAGES);
	AUTO_LOCK(&lock);
	*slot = run;
}

static struct error *get_message(struct admin_request *request)
{
	struct account_id account;
	struct mailbox_status mailbox;
	struct snapshot *snapshot;
	struct message *message;
	TRY(find_named(request, &account, &mailbox, &message));
	TRY(mailbox_snapshot(
		&request->op, request->context->store, account, mailbox.id, &snapshot));
	follow_run(request, account, snapshot, message->uid);
	struct error *err = answer_message(request, message, snapshot);
	snapshot_unref(snapshot);
	return err;
}

static struct error *get_content(struct admin_request *request)
{
	struct account_id account;
	struct mailbox_status mailbox;
	struct message *message;
	struct snapshot *snapshot;
	struct slice content;
	TRY(find_named(request, &account, &mailbox, &message));
	TRY(mailbox_snapshot(
		&request->op, request->context->store, account, mailbox.id, &snapshot));
	follow_run(request, account, snapshot, message->uid);
	snapshot_unref(snapshot);

	TRY(message_content(
		&request->op, request->context->store, message, 0, UINT64_MAX, &content));
	buf_append(&request->text, content);
	request->content_type = "message/rfc822";
	return NULL;
}

/* An unreadable message is left out. The caller gets its error by requesting that message alone. */
static void write_contents(
	struct admin_request *request, const struct message *messages, size_t count)
{
	struct op *op = &request->op;
	struct buf out = buf_heap();
	READ_AHEAD(ahead, request->context->store, AHEAD_FOR_JOB);
	read_ahead_add(&ahead, messages, count);

	const struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < count; i++, arena_release(&op->arena, mark)) {
		struct slice content;
		const struct error *err = message_content(
			op, request->context->store, &messages[i], 0, UINT64_MAX, &content);
		if (err && error_is_outage(err))
			break;
		if (err)
			continue;
		buf_printf(&out, "%u %zu\n", messages[i].uid, content.len);
		buf_append(&out, content);
	}
	buf_append(&request->text, buf_as_slice(&out));
	buf_done(&out);
}

static struct error *get_contents(struct admin_request *request)
{
	struct op *op = &request->op;
	struct mail_store *store = request->context->store;
	struct uid_set uids = {.arena = &op->arena};
	struct account_id account;
	struct mailbox_status mailbox;
	struct snapshot *snapshot;
	uint32_t first = 0, last = 0;
	slice_parse_u32(UID(request), &first);
	slice_parse_u32(LAST_UID(request), &last);
	TRY(account_named(request, &account));
	TRY(mailbox_find(op, store, account, admin_argument(request, "mailbox"), &mailbox));
	TRY(mailbox_snapshot(op, store, account, mailbox.id, &snapshot));
	const uint32_t from = snapshot_lower_bound(snapshot, first);
	for (uint32_t at = from; at < snapshot_count(snapshot) && at - from < CONTENTS_MAX &&
				 snapshot_at(snapshot, at).uid <= last;
		at++)
		uid_set_add(&uids, snapshot_at(snapshot, at).uid);
	snapshot_unref(snapshot);

	struct message *messages;
	size_t count, fitting = 0;
	TRY(mailbox_messages(op, store, account, mailbox.id, &uids, &messages, &count));
	for (uint64_t bytes = 0;
		fitting < count && (bytes += messages[fitting].size) <= CONTENTS_BYTES_MAX;)
		fitting++;
	write_contents(request, messages, count ? MAX_OF(fitting, 1) : 0);
	request->content_type = "application/octet-stream";
	return NULL;
}

/* Zero-padded, so that cursors sort like the UIDs. */
static struct slice cursor_of(struct arena *arena, uint32_t uid)
{
	return slice_printf(arena, "%010u", uid);
}

static json_t *listed_json(
	struct op *op, const struct message *message, const struct snapshot *snapshot)
{
	return json_pack("{s:I, s:I, s:I, s:o, s:I}", "uid", (json_int_t)message->uid,
		"uidvalidity", (json_int_t)snapshot_uidvalidity(snapshot), "bytes",
		(json_int_t)message->size, "flags", flags_json(op, message, snapshot),
		"received_us", (json_int_t)message->internal_date_us);
}

static struct error *list_snapshot(struct admin_request *request, struct account_id account,
	struct mailbox_id mailbox, const struct snapshot *snapshot, struct admin_page *page)
{
	struct uid_set uids;
	struct message *messages;
	size_t count;
	uint32_t after = 0;
	slice_parse_u32(page->after, &after);
	uid_set_init(&uids, &request->op.arena);
	uint32_t from = snapshot_lower_bound(snapshot, after + 1);
	uint32_t end = from;
	for (; end < snapshot_count(snapshot) && end - from < page->limit; end++)
		uid_set_add(&uids, snapshot_at(snapshot, end).uid);
	TRY(mailbox_messages(
		&request->op, request->context->store, account, mailbox, &uids, &messages, &count));
	for (size_t i = 0; i < count; i++)
		admin_page_add(page, cursor_of(&request->op.arena, messages[i].uid),
			listed_json(&request->op, &messages[i], snapshot));
	/* Messages may have been expunged since the snapshot, so a short page does not mean the
	 * end. The snapshot decides. */
	page->has_more = end < snapshot_count(snapshot);
	if (page->has_more)
		page->last = cursor_of(&request->op.arena, snapshot_at(snapshot, end - 1).uid);
	return NULL;
}

static struct error *list_messages(struct admin_request *request)
{
	struct op *op = &request->op;
	struct mail_store *store = request->context->store;
	struct account_id account;
	struct mailbox_status mailbox;
	struct snapshot *snapshot;
	TRY(account_named(request, &account));
	TRY(mailbox_find(op, store, account, admin_argument(request, "mailbox"), &mailbox));
	TRY(mailbox_snapshot(op, store, account, mailbox.id, &snapshot));
	struct admin_page page = admin_page_begin(request);
	struct error *err = list_snapshot(request, account, mailbox.id, snapshot, &page);
	snapshot_unref(snapshot);
	admin_page_end(request, &page, "messages");
	return err;
}

static const struct admin_field task_fields[] = {{"id", ADMIN_TEXT, "The task's id"}, {0}};

static struct error *start_archive(struct admin_request *request)
{
	struct user_info user;
	TRY(admin_path_user(request, &user));
	TRY(task_archive_check(&request->op));
	if (request->caller.domains.len)
		TRY(task_archive_check_room(
			&request->op, mail_store_engine(request->context->store), user.address));
	const struct task_request task = {
		.kind = SLICE("archive"), .subject = user.address, .input = ID_SLICE(user.account)};
	return admin_submit_task(request, &task);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"POST", "v1/users/{address}/archive", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 201, start_archive, "Starts a task that writes a user's mail to a ZIP file in export.directory", NULL, NULL, task_fields},
	{"GET", "v1/users/{address}/messages", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, list_messages, "Lists the messages in a mailbox", mailbox_query, NULL, list_fields, NULL, true, .is_audited = true},
	{"GET", "v1/users/{address}/messages/{uid}/content", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, get_content, "Returns a message's content", mailbox_query, NULL, NULL, "message/rfc822", .is_audited = true},
	{"POST", "v1/users/{address}/messages", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 201, add_message, "Imports a message into a mailbox", NULL, new_message_fields, added_fields},
	{"POST", "v1/users/{address}/imports/messages", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, add_messages, "Imports several messages in their order, until one is refused", NULL, batch_fields, added_batch_fields},
	{"GET", "v1/users/{address}/contents/{uid}/{last_uid}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, get_contents, "Returns the first 100 messages of a UID range, up to 4 MiB or one larger message, each after a line with its UID and size; unreadable ones are left out", mailbox_query, NULL, NULL, "application/octet-stream", .is_audited = true},
	{"POST", "v1/users/{address}/imports/uploads", ADMIN_ADMIN, ADMIN_SERVER, 200, upload_contents, "Uploads messages to the bucket side by side, before they are imported through this node within five minutes", NULL, upload_fields, uploaded_fields},
	{"GET", "v1/users/{address}/messages/{uid}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, get_message, "Shows a message's SHA-256, flags and date", mailbox_query, NULL, message_fields, .is_audited = true},
};
/* clang-format on */
const struct admin_routes admin_message_routes = ADMIN_ROUTES(routes);
