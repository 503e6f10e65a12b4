/* The routes for the mail that one user has scheduled, over JMAP or with FUTURERELEASE. */

#include "admin/admin_private.h"
#include "base/clock.h"
#include "mta/queue/manage.h"
#include "mta/tracking/records.h"
#include "users/activity/mail_log.h"
#include "users/directory/tenants/tenants.h"

#define LISTING_NS (2 * NS_PER_S)
#define NOT_SCHEDULED "the user has no such scheduled mail; it may have been sent"

static const struct admin_field mail_fields[] = {
	{"id", ADMIN_UUID, "The mail's queue id"},
	{"subject", ADMIN_TEXT, "The subject"},
	{"recipients", ADMIN_TEXTS, "The recipients, as the user gave them"},
	{"send_us", ADMIN_TIME, "When it will be sent"},
	{0},
};
static const struct admin_field list_fields[] = {
	{"mails", ADMIN_LIST, "A page may be empty and still have a next", .fields = mail_fields},
	{0}};

struct owner {
	struct user_info user;
	struct tenant_ref tenant;
	struct queue_filter filter;
};

static struct error *find_owner(struct admin_request *request, struct owner *ret_owner)
{
	TRY(admin_path_user(request, &ret_owner->user));
	ret_owner->filter = (struct queue_filter){
		.submitter = ret_owner->user.account.uuid, .phase = PHASE_SCHEDULED};
	return tenant_ref_of(&request->op, request->context->accounts, ret_owner->user.address,
		&ret_owner->tenant);
}

/* Mail from before the domain changed its tenant belongs to the former tenant. */
static bool is_own(const struct owner *owner, const struct queue_item *item)
{
	bool is_scheduled = false;
	for (size_t i = 0; i < item->recipient_count; i++)
		is_scheduled |= queue_filter_selects(&owner->filter, item, &item->recipients[i]);
	return is_scheduled && uuid_equal(item->envelope.submitter, owner->user.account.uuid) &&
	       uuid_equal(item->envelope.login_tenant.id, owner->tenant.id);
}

/* Checks whether the item's JMAP submission is cancelled. The queue still has such a mail for a
 * moment after the cancellation. */
static struct error *is_cancelled(
	struct admin_request *request, const struct queue_item *item, bool *ret_is)
{
	struct submission_record record = {0};
	struct error *err = uuid_is_nil(item->envelope.submission)
				    ? NULL
				    : submission_get(&request->op, request->context->store,
					      (struct account_id){item->envelope.submitter},
					      item->envelope.submission, &record);
	*ret_is = record.undo == UNDO_CANCELLED;
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

/* A group is listed once, by its own address, so that its members are not disclosed. */
static void add_recipients(json_t *names, const struct queue_item *item)
{
	for (size_t i = 0; i < item->recipient_count; i++) {
		const struct queue_recipient *one = &item->recipients[i];
		json_auto_t *name =
			admin_json_text(one->original.len ? one->original : one->address);
		size_t at = 0;
		while (at < json_array_size(names) && !json_equal(json_array_get(names, at), name))
			at++;
		if (at == json_array_size(names))
			json_array_append(names, name);
	}
}

/* A mail has a queue item for each group of recipients. `by_id` merges the items of one mail. */
static struct error *add_item(
	struct admin_request *request, const struct queue_item *item, json_t *by_id, json_t *mails)
{
	struct op *op = &request->op;
	const char *id = uuid_text(&op->arena, item->id);
	if (!json_object_get(by_id, id)) {
		struct mail_event described = {0};
		struct slice start;
		bool is_gone;
		TRY(is_cancelled(request, item, &is_gone));
		if (is_gone)
			return NULL;
		struct error *err = queue_read_start(op, request->context->queue, item->id, &start);
		if (err)
			return err->kind == ERR_NOT_FOUND ? NULL : err;
		mail_event_describe(&op->arena, start, &described);
		json_t *mail = json_pack("{s:s, s:o, s:[], s:I}", "id", id, "subject",
			admin_json_text(described.subject), "recipients", "send_us",
			(json_int_t)item->envelope.release_us);
		json_object_set(by_id, id, mail);
		json_array_append_new(mails, mail);
	}
	add_recipients(json_object_get(json_object_get(by_id, id), "recipients"), item);
	return NULL;
}

static struct error *list(struct admin_request *request)
{
	struct op *op = &request->op;
	struct admin_page asked = admin_page_begin(request);
	json_auto_t *mails = asked.items, *by_id = json_object();
	struct queue_page page = {.after = asked.after, .limit = asked.limit};
	struct owner owner;
	TRY(find_owner(request, &owner));
	for (bool goes_on = request->context->queue; goes_on;) {
		struct queue_item *items;
		size_t count;
		TRY(queue_list(op, request->context->queue, &owner.filter, &page, &items, &count));
		for (size_t i = 0; i < count; i++) {
			const struct arena_mark mark = arena_mark(&op->arena);
			if (is_own(&owner, &items[i]))
				TRY(op_release(
					op, mark, add_item(request, &items[i], by_id, mails)));
		}
		page.after = page.next;
		page.limit -= MIN_OF(count, page.limit);
		goes_on = page.next.len && page.limit &&
			  clock_monotonic_ns() - op->begun_ns < LISTING_NS;
	}
	request->answer = json_pack("{s:O, s:o}", "mails", mails, "next",
		page.next.len ? admin_json_text(page.next) : json_null());
	return NULL;
}

/* Returns true if a recipient is on hold. Such a recipient would still get a cancelled mail once
 * the hold ends. */
static bool has_held_recipient(const struct queue_item *items, size_t count)
{
	const struct queue_filter held = {.phase = PHASE_HELD};
	for (const struct queue_item *item = items; item < items + count; item++)
		for (size_t i = 0; i < item->recipient_count; i++)
			if (queue_filter_selects(&held, item, &item->recipients[i]))
				return true;
	return false;
}

static struct error *cancel(struct admin_request *request)
{
	struct op *op = &request->op;
	struct queue *queue = request->context->queue;
	struct queue_item *items;
	struct owner owner;
	size_t count = 0, at = 0;
	TRY(find_owner(request, &owner));
	struct error *err = queue && uuid_parse(request->parts[4], &owner.filter.id)
				    ? queue_show(op, queue, owner.filter.id, &items, &count)
				    : NULL;
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	while (at < count && !is_own(&owner, &items[at]))
		at++;
	if (at == count)
		return op_fail(op, ERR_NOT_FOUND, NOT_SCHEDULED);

	/* Cancelling through the submission makes the user's JMAP clients show the mail as
	 * cancelled. */
	if (!uuid_is_nil(items[at].envelope.submission))
		return submission_cancel(op, request->context->store, queue, owner.user.account,
			items[at].envelope.submission);
	if (has_held_recipient(items, count))
		return op_fail(
			op, ERR_EXISTS, "a part of this mail is on hold; ask your administrator");

	uint64_t recipients;
	TRY(queue_change(op, queue, QUEUE_DELETE, &owner.filter,
		&(struct queue_page){.limit = count}, &recipients));
	return recipients ? NULL : op_fail(op, ERR_NOT_FOUND, NOT_SCHEDULED);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{address}/scheduled", ADMIN_OPERATE, ADMIN_PATH_DOMAIN, 200, list, "Lists the mail that a user has scheduled", NULL, NULL, list_fields, NULL, true, .is_audited = true},
	{"DELETE", "v1/users/{address}/scheduled/{mail}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, cancel, "Cancels a mail that a user has scheduled"},
};
/* clang-format on */
const struct admin_routes admin_scheduled_routes = ADMIN_ROUTES(routes);
