/* Routes that list, read, restore and purge the deleted mail in an account's vault. One message is
 * handled within the request. Restoring or purging all matches can take long, so those routes start
 * a task. The task's filter ends by default at the time of the request, so that a resumed task does
 * not take in mail that was deleted later. Listing and reading show a user's mail, and are
 * therefore logged although they change nothing. */

#include "base/clock.h"
#include "format/search/envelope_texts.h"
#include "admin/admin_private.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/follow.h"
#include "mail/store/store.h"
#include "mail/vault/vault.h"
#include "jobs/task/vault_kinds.h"
#include "jobs/task/task.h"
#include "search/indexer/search.h"
#include "storage/schema/feature_level.h"

/* In "v1/users/{account}/vault/{message}", {account} is an address or an account's id. */
#define ACCOUNT(request) ((request)->parts[2])
#define MESSAGE(request) ((request)->parts[4])

#define TERMS_MAX 32

static const struct admin_field list_query[] = {
	{"limit", ADMIN_NUMBER, "Maximum number of messages; default: all", ADMIN_OPTIONAL, 1},
	{"after", ADMIN_TEXT,
		"To page through all: `start`, and then the `next` of the previous response",
		ADMIN_OPTIONAL, 1, 60},
	{"since_us", ADMIN_TIME, "Deleted at or after this time", ADMIN_OPTIONAL},
	{"until_us", ADMIN_TIME, "Deleted before this time", ADMIN_OPTIONAL, 1},
	{"mailbox", ADMIN_TEXT, "From this mailbox; with a final slash, also from those below it",
		ADMIN_OPTIONAL, 1, 1000},
	{"terms", ADMIN_TEXT,
		"Search terms that must all match, one per line: subject:, from:, to:, date: or "
		"text: followed by words",
		ADMIN_OPTIONAL, 1},
	{0},
};
/* The fields of list_query without those for paging. */
#define FILTER_QUERY (list_query + 2)
static const struct admin_field message_fields[] = {
	{"id", ADMIN_UUID, "The message"},
	{"deleted_us", ADMIN_TIME, "When it was deleted"},
	{"mailbox", ADMIN_TEXT, "The mailbox it was deleted from"},
	{"subject", ADMIN_TEXT, "Subject"},
	{"from", ADMIN_TEXT, "From"},
	{"to", ADMIN_TEXT, "To"},
	{"date", ADMIN_TEXT, "The Date header as written"},
	{"received_us", ADMIN_TIME, "The internal date"},
	{"bytes", ADMIN_NUMBER, "Size in bytes"},
	{"unreadable", ADMIN_BOOL, "Its content is damaged or missing, so it cannot be restored"},
	{0},
};
static const struct admin_field messages_fields[] = {
	{"messages", ADMIN_LIST, "Most recently deleted first", .fields = message_fields},
	{"has_more", ADMIN_BOOL, "Whether the limit cut off further results"},
	{"next", ADMIN_TEXT, "With `after` and has_more, the cursor for the next request",
		ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field target_fields[] = {
	{"mailbox", ADMIN_TEXT, "The destination mailbox, created if necessary", 0, 1, 1000},
	{"to", ADMIN_TEXT, "The destination user; default: the account's own user", ADMIN_OPTIONAL,
		1, 320},
	{0},
};
static const struct admin_field all_fields[] = {
	{"mailbox", ADMIN_TEXT, "The destination; default: where each message was deleted from",
		ADMIN_OPTIONAL, 1, 1000},
	{"to", ADMIN_TEXT, "The destination user; default: the account's own user", ADMIN_OPTIONAL,
		1, 320},
	{0},
};
static const struct admin_field restored_fields[] = {
	{"id", ADMIN_UUID, "The message"},
	{"mailbox", ADMIN_TEXT, "The location"},
	{"uidvalidity", ADMIN_NUMBER, "That mailbox's UIDVALIDITY"},
	{"uid", ADMIN_NUMBER, "Its UID"},
	{0},
};

/* An id is accepted so that the vault of a removed user can be reached. */
static struct error *find_account(struct admin_request *request, struct account_id *ret_account)
{
	struct user_info user;
	if (uuid_parse(ACCOUNT(request), &ret_account->uuid))
		return NULL;
	TRY(user_get(&request->op, request->context->accounts, ACCOUNT(request), &user));
	*ret_account = user.account;
	return NULL;
}

static struct error *find_message(struct admin_request *request, struct account_id *ret_account,
	struct message_id *ret_message)
{
	if (!uuid_parse(MESSAGE(request), &ret_message->uuid))
		return op_fail(&request->op, ERR_NOT_FOUND, SLICE_FMT " is not a valid message id",
			SLICE_ARG(MESSAGE(request)));
	return find_account(request, ret_account);
}

/* Parses the search terms, one per line. */
static struct error *terms_argument(struct admin_request *request, struct vault_filter *filter)
{
	struct slice rest = admin_argument(request, "terms");
	struct slice text;
	struct vault_term *terms = ARENA_ARRAY(&request->op.arena, struct vault_term, TERMS_MAX);
	while (slice_split(&rest, '\n', &text)) {
		if (!text.len)
			continue;
		if (filter->term_count == TERMS_MAX)
			return op_fail(&request->op, ERR_INVALID, "more than %d terms", TERMS_MAX);
		terms[filter->term_count++] = vault_term_parse(&request->op.arena, text);
	}
	filter->terms = terms;
	return NULL;
}

static struct error *read_filter(struct admin_request *request, struct vault_filter *filter)
{
	uint64_t limit = admin_number_argument(request, "limit");
	*filter = (struct vault_filter){.since_us = admin_number_argument(request, "since_us"),
		.until_us = admin_number_argument(request, "until_us"),
		.path = admin_folder_path(request, admin_argument(request, "mailbox")),
		.limit = limit ? (size_t)limit : SIZE_MAX,
		.hides_recalled = request->is_self_service};
	return terms_argument(request, filter);
}

/* Reads the filter for a task. An empty search term, as from a script's unset variable, is refused,
 * because it would match all mail. */
static struct error *read_task_filter(struct admin_request *request, struct vault_filter *filter)
{
	TRY(read_filter(request, filter));
	/* A folder with its subfolders requires feature level 9, because a node of an older release
	 * could take the task and would find nothing. */
	if (slice_ends_with(filter->path, SLICE("/")) && !features_allow(FEATURE_LEVEL_9))
		return op_fail(&request->op, ERR_INVALID,
			"a task for a folder with its subfolders requires feature level 9");

	bool is_blank = admin_argument(request, "terms").len && !filter->term_count;
	for (size_t i = 0; i < filter->term_count; i++)
		is_blank |= !slice_trim(filter->terms[i].folded).len;
	return is_blank ? op_fail(&request->op, ERR_INVALID, "a search term is empty") : NULL;
}

static json_t *message_json(struct op *op, const struct vault_message *message)
{
	struct envelope_texts texts;
	envelope_texts_read(&op->arena, message->envelope, &texts);
	return json_pack("{s:s, s:I, s:o, s:o, s:o, s:o, s:o, s:I, s:I, s:b}", "id",
		uuid_text(&op->arena, message->id.uuid), "deleted_us",
		(json_int_t)message->deleted_us, "mailbox", admin_json_text(message->path),
		"subject", admin_json_text(texts.subject), "from", admin_json_text(texts.from),
		"to", admin_json_text(texts.to), "date", admin_json_text(texts.date), "received_us",
		(json_int_t)message->internal_date_us, "bytes", (json_int_t)message->size,
		"unreadable", message->is_unreadable);
}

static struct error *read_cursor(struct admin_request *request, struct vault_filter *filter)
{
	struct slice id = admin_argument(request, "after"), time;
	filter->is_paged = id.len != 0;
	if (!id.len || slice_equal(id, SLICE("start")) ||
		(slice_split(&id, '_', &time) && slice_parse_u64(time, &filter->after_modseq) &&
			uuid_parse(id, &filter->after.uuid)))
		return NULL;
	return op_fail(&request->op, ERR_INVALID, "after must be start, or the next of a response");
}

static struct error *list_vault(struct admin_request *request)
{
	struct op *op = &request->op;
	struct account_id account;
	struct vault_filter filter;
	struct vault_message *messages;
	size_t count;
	bool has_more;
	TRY(read_filter(request, &filter));
	TRY(read_cursor(request, &filter));
	TRY(find_account(request, &account));
	TRY(vault_list(
		op, request->context->store, account, &filter, &messages, &count, &has_more));
	json_t *list = json_array();
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < count; i++) {
		json_array_append_new(list, message_json(op, &messages[i]));
		arena_release(&op->arena, mark);
	}
	const char *next = has_more && filter.is_paged
				   ? arena_printf(&op->arena, "%llu_%s",
					     (unsigned long long)messages[count - 1].modseq,
					     uuid_text(&op->arena, messages[count - 1].id.uuid))
				   : NULL;
	request->answer =
		json_pack("{s:o, s:b, s:s*}", "messages", list, "has_more", has_more, "next", next);
	return NULL;
}

static struct error *get_content(struct admin_request *request)
{
	struct account_id account;
	struct message_id id;
	struct vault_message message;
	struct slice bytes;
	TRY(find_message(request, &account, &id));
	TRY(vault_find(&request->op, request->context->store, account, id, &message));
	TRY(vault_content(&request->op, request->context->store, &message, &bytes));
	buf_append(&request->text, bytes);
	request->content_type = "message/rfc822";
	return NULL;
}

/* Finds the target of a restore from the body's "mailbox" and "to". "to" defaults to the account's
 * own user. */
static struct error *find_target(
	struct admin_request *request, struct user_info *ret_target, struct slice *ret_path)
{
	struct slice to = ACCOUNT(request);
	*ret_path = admin_folder_path(request, admin_text_field(request, "mailbox"));
	if (json_object_get(request->body, "to"))
		to = admin_text_field(request, "to");
	TRY(admin_may_see(request, to));
	return user_get(&request->op, request->context->accounts, to, ret_target);
}

/* Finds the folder of a message that a backup has already restored, because such a message stays
 * where it is. */
static struct error *find_path(struct admin_request *request, struct account_id account,
	struct mailbox_id mailbox, struct slice *inout_path)
{
	struct mailbox_list list;
	TRY(mailbox_list(&request->op, request->context->store, account, &list));
	for (size_t i = 0; i < list.count; i++)
		if (ID_EQUAL(list.items[i].id, mailbox))
			*inout_path = list.items[i].path;
	return NULL;
}

static struct error *restore(struct admin_request *request)
{
	struct account_id account;
	struct user_info target;
	struct message_id id;
	struct slice path;
	struct append_result result;
	TRY(find_message(request, &account, &id));
	TRY(find_target(request, &target, &path));
	TRY(vault_restore(
		&request->op, request->context->store, account, id, target.account, path, &result));
	if (result.was_done_before)
		TRY(find_path(request, target.account, result.mailbox, &path));
	request->answer = json_pack("{s:s, s:o, s:I, s:I}", "id",
		uuid_text(&request->op.arena, id.uuid), "mailbox", admin_json_text(path),
		"uidvalidity", (json_int_t)result.uidvalidity, "uid", (json_int_t)result.uid);
	return NULL;
}

static struct error *restore_all(struct admin_request *request)
{
	struct vault_order all;
	struct user_info target;
	TRY(read_task_filter(request, &all.filter));
	TRY(find_account(request, &all.account));
	TRY(find_target(request, &target, &all.destination));
	all.target = target.account;
	if (!all.filter.until_us)
		TRY(vault_filter_end_now(
			&request->op, request->context->store, all.account, &all.filter));
	return admin_submit_task(
		request, &(struct task_request){.kind = SLICE("vault-restore"),
				 .subject = target.address,
				 .input = task_vault_input(&request->op.arena, &all)});
}

static struct error *purge(struct admin_request *request)
{
	struct account_id account;
	struct message_id id;
	TRY(find_message(request, &account, &id));
	/* Updates the search index now. It may still have the message's text, because expunges are
	 * indexed in batches. */
	search_account_changed(request->context->search, account);
	return vault_purge(&request->op, request->context->store, account, id);
}

static struct error *purge_all(struct admin_request *request)
{
	struct op *op = &request->op;
	struct vault_order all = {0};
	struct account_status status;
	bool is_on_hold;
	TRY(read_task_filter(request, &all.filter));
	TRY(find_account(request, &all.account));
	TRY(account_is_on_hold(op, request->context->store, all.account, &is_on_hold));
	if (is_on_hold)
		return op_fail(
			op, ERR_DENIED, "the account is on legal hold, so nothing can be purged");
	/* The filter ends at the current MODSEQ, so that mail which the user deletes from now on
	 * stays in the vault, even if the task is resumed. */
	TRY(account_status_get(op, request->context->store, all.account, &status));
	if (!all.filter.until_us || all.filter.until_us > status.modseq)
		all.filter.until_us = status.modseq + 1;
	return admin_submit_task(request, &(struct task_request){.kind = SLICE("vault-purge"),
						  .subject = ACCOUNT(request),
						  .input = task_vault_input(&op->arena, &all)});
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{account}/vault", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, list_vault, "Lists deleted mail that can be restored", list_query, NULL, messages_fields, .is_audited = true},
	{"GET", "v1/users/{account}/vault/{message}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, get_content, "Returns a deleted message's content", NULL, NULL, NULL, "message/rfc822", .is_audited = true},
	{"POST", "v1/users/{account}/vault/{message}/restore", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, restore, "Restores a deleted message", NULL, target_fields, restored_fields},
	{"POST", "v1/users/{account}/restore-vault", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 201, restore_all, "Starts a task that restores all matching deleted mail", FILTER_QUERY, all_fields, admin_task_id_fields},
	{"DELETE", "v1/users/{account}/vault/{message}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, purge, "Purges a deleted message permanently"},
	{"POST", "v1/users/{account}/purge-vault", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 201, purge_all, "Starts a task that purges all matching deleted mail", FILTER_QUERY, NULL, admin_task_id_fields},
};
/* clang-format on */
const struct admin_routes admin_vault_routes = ADMIN_ROUTES(routes);
