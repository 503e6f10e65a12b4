/* James's routes for a user's mailboxes. */

#include "admin/james/call.h"

#include "format/text/base64url.h"

#define USER(call) ((call)->names[0])

/* Returns the Holdfast path of the mailbox that the request names, or an empty slice if it names no
 * mailbox. */
static struct slice named_path(struct james_call *call)
{
	struct slice path = james_swap_separators(&call->op->arena, call->names[1]);
	if (!slice_equal_nocase(slice_range(path, 0, slice_find_char(path, '/')), SLICE("INBOX")))
		return path;
	return slice_printf(
		&call->op->arena, "INBOX" SLICE_FMT, SLICE_ARG(slice_from(path, strlen("INBOX"))));
}

static struct error *read_folders(struct james_call *call, json_t **ret_folders)
{
	json_t *reply;
	TRY(james_v1(call, V1("GET", "users/*/folders", {USER(call)}), &reply));
	*ret_folders = json_object_get(reply, "folders");
	return NULL;
}

static struct error *list_mailboxes(struct james_call *call)
{
	json_t *folders;
	TRY(read_folders(call, &folders));
	call->answer = json_array();
	for (size_t i = 0; i < json_array_size(folders); i++) {
		const struct slice path = james_text(json_array_get(folders, i), "path");
		/* No table maps a mailbox's own id to its account, so the id in the reply encodes
		 * both the user and the path. */
		const char *id = base64url_encode(
			&call->op->arena, slice_printf(&call->op->arena, SLICE_FMT "/" SLICE_FMT,
						  SLICE_ARG(call->names[0]), SLICE_ARG(path)));
		json_array_append_new(call->answer,
			json_pack("{s:o, s:s}", "mailboxName",
				admin_json_text(james_swap_separators(&call->op->arena, path)),
				"mailboxId", id));
	}
	return NULL;
}

/* Answers with one field of the mailbox, or without a body if `field` is NULL. */
static struct error *show(struct james_call *call, const char *field)
{
	struct slice path = named_path(call);
	json_t *folders;
	TRY(read_folders(call, &folders));
	for (size_t i = 0; i < json_array_size(folders); i++) {
		const json_t *folder = json_array_get(folders, i);
		if (slice_equal(james_text(folder, "path"), path)) {
			call->answer = field ? json_incref(json_object_get(folder, field)) : NULL;
			return NULL;
		}
	}
	return james_fail(call, 404, "no mailbox " SLICE_FMT, SLICE_ARG(call->names[1]));
}

static struct error *find_mailbox(struct james_call *call)
{
	return show(call, NULL);
}

static struct error *count_messages(struct james_call *call)
{
	return show(call, "messages");
}

static struct error *count_unseen(struct james_call *call)
{
	return show(call, "unseen");
}

static struct error *add_mailbox(struct james_call *call)
{
	const struct james_v1 *v1 = V1("POST", "users/*/folders", {USER(call)},
		BODY(call, "{s:o}", "path", admin_json_text(named_path(call))));
	return james_allow(call, 409, james_v1(call, v1, NULL));
}

static struct error *empty(struct james_call *call, struct slice path, json_t **ret_counts)
{
	return james_v1(call, V1("DELETE", "users/*/messages", {USER(call)}, {{"mailbox", path}}),
		ret_counts);
}

static bool is_within(struct slice path, struct slice top)
{
	return !top.len ||
	       (slice_starts_with(path, top) && (path.len == top.len || AT(path, top.len) == '/'));
}

/* Children follow their parents in the list, so the list is read backwards. INBOX must always
 * exist, so it is only emptied. */
static struct error *remove_mailboxes(struct james_call *call)
{
	struct slice top = named_path(call);
	json_t *folders;
	TRY(read_folders(call, &folders));
	for (size_t i = json_array_size(folders); i > 0; i--) {
		struct slice path = james_text(json_array_get(folders, i - 1), "path");
		const struct james_v1 *v1 =
			V1("DELETE", "users/*/folders", {USER(call)}, {{"path", path}});
		if (!is_within(path, top))
			continue;
		TRY(slice_equal(path, SLICE("INBOX"))
				? empty(call, path, NULL)
				: james_allow(call, 404, james_v1(call, v1, NULL)));
	}
	return NULL;
}

static struct error *clear_mailbox(struct james_call *call)
{
	json_t *counts;
	TRY(empty(call, named_path(call), &counts));
	return james_record_task(call, "ClearMailboxContentTask", USER(call), counts);
}

/* clang-format off */
const struct james_route james_mailbox_routes[] = {
	{"GET", "users/*/mailboxes", 200, list_mailboxes, "force"},
	{"DELETE", "users/*/mailboxes", 204, remove_mailboxes, "force"},
	{"GET", "users/*/mailboxes/*", 204, find_mailbox, "force"},
	{"PUT", "users/*/mailboxes/*", 204, add_mailbox, "force"},
	{"DELETE", "users/*/mailboxes/*", 204, remove_mailboxes, "force"},
	{"GET", "users/*/mailboxes/*/messageCount", 200, count_messages, "force"},
	{"GET", "users/*/mailboxes/*/unseenMessageCount", 200, count_unseen, "force"},
	{"DELETE", "users/*/mailboxes/*/messages", 201, clear_mailbox, "force"},
	{0},
};
/* clang-format on */
