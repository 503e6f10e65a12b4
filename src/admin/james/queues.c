/* James's routes for mail queues, and the route that sends a mail. Holdfast's queue is "outgoing".
 * Holdfast processes mail before accepting it, so "spool" is always empty. */

#include "base/json_text.h"
#include "admin/james/call.h"
#include "format/text/encoding.h"
#include "mta/intake/submit.h"

static struct error *authorise(struct james_call *call)
{
	return james_v1(call, V1("GET", "queue/mails", .query = {{"limit", SLICE("1")}}), NULL);
}

static struct error *find_queue(struct james_call *call, bool *ret_is_outgoing)
{
	*ret_is_outgoing = slice_equal(call->names[0], SLICE("outgoing"));
	if (*ret_is_outgoing)
		return NULL;
	if (!slice_equal(call->names[0], SLICE("spool")))
		return james_fail(call, 404, "the queues are outgoing and spool");
	return authorise(call);
}

static struct error *list_queues(struct james_call *call)
{
	call->answer = json_pack("[s, s]", "outgoing", "spool");
	return authorise(call);
}

static json_t *mail_json(const json_t *recipient)
{
	return json_pack("{s:O, s:o, s:[], s:o}", "name", json_object_get(recipient, "id"),
		"sender", james_text_or_null(recipient, "sender"), "recipients", "nextDelivery",
		james_time_json(james_integer(recipient, "next_attempt_us")));
}

/* /v1 lists recipients, and the recipients of one mail need not be adjacent. */
static struct error *list_mails(struct james_call *call)
{
	struct james_list list = {V1("GET", "queue/mails"), "recipients"};
	json_t *by_id = james_keep(call, json_object());
	uint64_t limit = UINT64_MAX;
	bool is_outgoing;
	TRY(james_number(call, "limit", 1, &limit));
	TRY(find_queue(call, &is_outgoing));
	call->answer = json_array();
	while (is_outgoing && james_next(call, &list)) {
		const char *id = james_text(list.item, "id").ptr;
		if (!json_object_get(by_id, id) && json_object_size(by_id) < limit) {
			json_object_set_new(by_id, id, mail_json(list.item));
			json_array_append(call->answer, json_object_get(by_id, id));
		}
		json_array_append(json_object_get(json_object_get(by_id, id), "recipients"),
			json_object_get(list.item, "recipient"));
	}
	return list.err;
}

static struct error *show_queue(struct james_call *call)
{
	struct james_list list = {V1("GET", "queue/mails"), "recipients"};
	json_t *ids = james_keep(call, json_object());
	bool is_outgoing;
	TRY(find_queue(call, &is_outgoing));
	while (is_outgoing && james_next(call, &list))
		json_object_set_new(ids, james_text(list.item, "id").ptr, json_true());
	call->answer = json_pack("{s:o, s:I}", "name", admin_json_text(call->names[0]), "size",
		(json_int_t)json_object_size(ids));
	return list.err;
}

static struct error *change(
	struct james_call *call, const char *path, json_t *filter, json_t **ret_sums)
{
	bool is_outgoing;
	*ret_sums = NULL;
	TRY(find_queue(call, &is_outgoing));
	return is_outgoing ? james_repeat(call, V1("POST", path, .body = filter), ret_sums) : NULL;
}

/* As in James, a mail that has this recipient is deleted for all of its recipients. */
static struct error *remove_for_recipient(
	struct james_call *call, struct slice recipient, json_t **ret_sums)
{
	struct james_list list = {
		V1("GET", "queue/mails", .query = {{"recipient", recipient}}), "recipients"};
	json_t *ids = james_keep(call, json_object()), *id;
	json_int_t removed = 0;
	const char *key;
	bool is_outgoing;
	TRY(find_queue(call, &is_outgoing));
	while (is_outgoing && james_next(call, &list))
		json_object_set(
			ids, james_text(list.item, "id").ptr, json_object_get(list.item, "id"));
	TRY(list.err);

	json_object_foreach(ids, key, id)
	{
		json_t *sums;
		/* The mail may have left the queue since it was listed. */
		TRY(james_allow(call, 404,
			change(call, "queue/delete", james_keep(call, json_pack("{s:O}", "id", id)),
				&sums)));
		removed += james_integer(sums, "recipients");
	}
	*ret_sums = james_keep(call, json_pack("{s:I}", "recipients", removed));
	return NULL;
}

static struct error *remove_selected(struct james_call *call, json_t **ret_sums)
{
	const struct slice value = call->request->arguments[0].value;
	const size_t at = slice_find_char(value, '@');
	if (james_parameter(call, "name").ptr)
		return change(call, "queue/delete",
			james_keep(call, json_pack("{s:o}", "id", admin_json_text(value))),
			ret_sums);
	/* /v1 would treat a value that is not an address as a domain, and delete all of that
	 * domain's mail. */
	if (!at || at + 1 >= value.len)
		return james_fail(call, 400, "sender and recipient must be addresses");
	if (james_parameter(call, "recipient").ptr)
		return remove_for_recipient(call, value, ret_sums);
	return change(call, "queue/delete",
		james_keep(call, json_pack("{s:o}", "sender", admin_json_text(value))), ret_sums);
}

static struct error *remove_mails(struct james_call *call)
{
	const size_t filters = call->request->argument_count;
	json_t *sums;
	if (filters > 1)
		return james_fail(call, 400, "give only one of sender, recipient and name");
	TRY(filters ? remove_selected(call, &sums)
		    : change(call, "queue/delete", james_keep(call, json_pack("{s:b}", "all", 1)),
			      &sums));
	return james_record_task(call,
		filters ? "delete-mails-from-mail-queue" : "clear-mail-queue", SLICE_NONE, sums);
}

static struct error *flush(struct james_call *call)
{
	json_t *given, *sums;
	TRY(james_require(call, "delayed", "true"));
	TRY(james_body(call, &given));
	if (!json_is_false(json_object_get(given, "delayed")))
		return james_fail(call, 400, "the field \"delayed\" must be false");
	return change(call, "queue/flush", james_keep(call, json_pack("{s:b}", "all", 1)), &sums);
}

/* If *inout_address is an alias with a single target, replaces it with that target. */
static struct error *find_sender(struct james_call *call, struct slice *inout_address)
{
	json_t *alias;
	TRY(james_allow(
		call, 404, james_v1(call, V1("GET", "aliases/*", {*inout_address}), &alias)));
	const json_t *targets = json_object_get(alias, "targets");
	if (json_array_size(targets) == 1)
		*inout_address = json_slice(json_array_get(targets, 0));
	return NULL;
}

static struct error *send_mail(struct james_call *call)
{
	const struct slice content = buf_as_slice(&call->request->upload);
	struct buf authors = buf_in(&call->op->arena), encoded = buf_in(&call->op->arena);
	struct slice sender;
	submit_header_addresses(&authors, content, "From");
	if (authors.len != sizeof(sender))
		return james_fail(call, 400, "the body must be a message with one address in From");
	LOAD(&sender, authors, 0);
	TRY(find_sender(call, &sender));
	base64_encode(&encoded, content);
	const struct james_v1 *v1 = V1("POST", "users/*/send", {sender},
		BODY(call, "{s:o}", "content", admin_json_text(buf_as_slice(&encoded))));
	return james_restate(call, 404, 400, james_v1(call, v1, NULL));
}

/* clang-format off */
const struct james_route james_queue_routes[] = {
	{"GET", "mailQueues", 200, list_queues},
	{"GET", "mailQueues/*", 200, show_queue},
	{"PATCH", "mailQueues/*", 204, flush, "delayed"},
	{"GET", "mailQueues/*/mails", 200, list_mails, "limit"},
	{"PATCH", "mailQueues/*/mails", 204, flush, "delayed"},
	{"DELETE", "mailQueues/*/mails", 201, remove_mails, "sender recipient name"},
	{"POST", "mail-transfer-service", 204, send_mail},
	{0},
};
/* clang-format on */
