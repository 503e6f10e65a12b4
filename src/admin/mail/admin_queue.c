/* The routes that list and show queued mail, and that flush, hold, release, delete or bounce it. A
 * change applies to the mail that matches a filter, one page in each request, and can be tried as a
 * dry run. A tenant sees only its own mail, and can change only the mail that it has held. */

#include "admin/mail/admin_queue.h"

#include "base/clock.h"
#include "mta/queue/manage.h"
#include "users/activity/mail_log.h"
#include "admin/admin_view.h"
#include "users/directory/tenants/tenants.h"

#define CHANGE_PAGE 5000
#define AGE_MAX_S UINT64_C(315360000)

#define FILTER_FIELDS                                                                              \
	{"sender", ADMIN_TEXT,                                                                     \
		"Only mail from this address or domain; <> for bounces. In each address filter, "  \
		"*TEXT* matches a part",                                                           \
		ADMIN_OPTIONAL, 1, 320},                                                           \
		{"recipient", ADMIN_TEXT, "Only mail to this address or domain", ADMIN_OPTIONAL,   \
			1, 320},                                                                   \
		{"login", ADMIN_TEXT,                                                              \
			"Only mail that this user, or a user of this domain, sends or forwards",   \
			ADMIN_OPTIONAL, 1, 320},                                                   \
		{"submitted_by", ADMIN_TEXT,                                                       \
			"Only mail that this tenant's logins have submitted, whatever its sender", \
			ADMIN_OPTIONAL, 1, 64},                                                    \
		{"state", ADMIN_TEXT, "Only mail in this state", ADMIN_OPTIONAL,                   \
			.choices = queue_phase_names},                                             \
	{                                                                                          \
		"older_than_s", ADMIN_NUMBER, "Only mail accepted at least so many seconds ago",   \
			ADMIN_OPTIONAL, 0, AGE_MAX_S                                               \
	}

static const struct admin_field list_query[] = {FILTER_FIELDS, {0}};
static const struct admin_field change_fields[] = {
	{"id", ADMIN_UUID, "Only this mail", ADMIN_OPTIONAL},
	FILTER_FIELDS,
	{"all", ADMIN_BOOL, "Must be true if no filter is given", ADMIN_OPTIONAL},
	{"dry_run", ADMIN_BOOL, "Only count the recipients", ADMIN_OPTIONAL},
	{"until_us", ADMIN_TIME,
		"The `until_us` of a dry run. Mail that was accepted later is left alone",
		ADMIN_OPTIONAL, 1},
	{"after", ADMIN_TEXT, "The `next` of the previous response", ADMIN_OPTIONAL, 1, 128},
	{0},
};
static const struct admin_field changed_fields[] = {
	{"recipients", ADMIN_NUMBER, "Recipients that the action was applied to"},
	{"until_us", ADMIN_TIME, "For a dry run: the time up to which it counted mail",
		ADMIN_OPTIONAL},
	{"next", ADMIN_TEXT, "Repeat the request with this as `after`; null when it is finished",
		ADMIN_NULLABLE},
	{0},
};
static const struct admin_field recipient_fields[] = {
	{"id", ADMIN_UUID, "The mail"},
	{"sender", ADMIN_TEXT, "The envelope sender; empty for a bounce"},
	{"login", ADMIN_TEXT, "The user who submitted the mail; empty for other mail"},
	{"forwarder", ADMIN_TEXT,
		"The user whose forward or Sieve script sends it to another domain; may be empty"},
	{"recipient", ADMIN_TEXT, "The recipient, after rewriting"},
	{"original_recipient", ADMIN_TEXT, "The recipient as the sender gave it"},
	{"state", ADMIN_TEXT,
		"new, deferred, held, scheduled or damaged; for one mail also delivered, failed or "
		"deleted"},
	{"bytes", ADMIN_NUMBER, "Size in bytes"},
	{"accepted_us", ADMIN_TIME, "When the mail was accepted"},
	{"attempts", ADMIN_NUMBER, "Delivery attempts so far"},
	{"next_attempt_us", ADMIN_TIME, "When the next attempt is due; null if none is planned",
		ADMIN_NULLABLE},
	{"status", ADMIN_TEXT, "The enhanced status code of the last attempt"},
	{"last_reply", ADMIN_TEXT, "The other server's last reply, or why there was none"},
	{"peer", ADMIN_TEXT, "The server of the last attempt"},
	{"possible_duplicate", ADMIN_TEXT, "Why the recipient may have the mail already",
		ADMIN_NULLABLE},
	{"held_by_tenant", ADMIN_BOOL,
		"Present if the tenant has held it, and so may release, bounce or delete it",
		ADMIN_OPTIONAL},
	{"held_by_setting", ADMIN_BOOL, "Present if outbound.hold holds it", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field list_fields[] = {
	{"recipients", ADMIN_LIST, "Pending recipients, by shard and due time",
		.fields = recipient_fields},
	{0},
};
static const struct admin_field mail_fields[] = {
	{"recipients", ADMIN_LIST, "Every recipient of the mail", .fields = recipient_fields},
	{0},
};

static const struct admin_field subject_fields[] = {
	{"subject", ADMIN_TEXT, "The decoded subject"}, {0}};

static uint8_t phase_named(struct slice name)
{
	for (uint8_t i = 0; queue_phase_names[i]; i++)
		if (slice_equal(name, slice_from_cstr(queue_phase_names[i])))
			return PHASE_NEW + i;
	return PHASE_ANY;
}

static json_t *next_attempt_json(const struct queue_item *item, enum queue_phase phase)
{
	if (phase == PHASE_HELD || phase == PHASE_DAMAGED)
		return json_null();
	uint64_t us = MAX_OF(item->group.attempt_us, item->envelope.accepted_us);
	return json_integer(
		(json_int_t)(phase == PHASE_SCHEDULED ? item->envelope.release_us : us));
}

static json_t *recipient_json(
	struct op *op, const struct queue_item *item, const struct queue_recipient *recipient)
{
	enum queue_phase phase = queue_recipient_phase(item, recipient);
	bool is_pending = recipient->state == QUEUE_PENDING;
	return json_pack("{s:s, s:o, s:o, s:o, s:o, s:o, s:s, s:I, s:I, s:I, s:o, s:o, s:o, s:o, "
			 "s:s?, s:o*, s:o*}",
		"id", uuid_text(&op->arena, item->id), "sender",
		admin_json_text(item->envelope.sender), "login",
		admin_json_text(item->envelope.login), "forwarder",
		admin_json_text(item->group.forwarder_address), "recipient",
		admin_json_text(recipient->address), "original_recipient",
		admin_json_text(recipient->original), "state",
		is_pending ? queue_phase_names[phase - PHASE_NEW] : queue_state_name(recipient),
		"bytes", (json_int_t)item->envelope.size, "accepted_us",
		(json_int_t)item->envelope.accepted_us, "attempts",
		(json_int_t)item->group.attempts, "next_attempt_us",
		is_pending ? next_attempt_json(item, phase) : json_null(), "status",
		admin_json_text(recipient->status), "last_reply", admin_json_text(recipient->reply),
		"peer", admin_json_text(recipient->peer), "possible_duplicate",
		queue_doubt_text(item->control.is_restored && !queue_item_is_local(item)
					 ? DOUBT_RESTORE
					 : recipient->doubt),
		"held_by_tenant",
		phase == PHASE_HELD && !uuid_is_nil(item->control.held_by) ? json_true() : NULL,
		"held_by_setting",
		is_pending && phase == PHASE_HELD && queue_holds_outbound() &&
				!queue_item_is_local(item)
			? json_true()
			: NULL);
}

/* If `filter` is NULL, all recipients are listed, including the finished recipients. */
static json_t *items_json(struct op *op, const struct queue_item *items, size_t count,
	const struct queue_filter *filter)
{
	json_t *list = json_array();
	for (const struct queue_item *item = items; item < items + count; item++) {
		if (item->is_damaged)
			json_array_append_new(
				list, recipient_json(op, item, &(struct queue_recipient){0}));
		for (size_t i = 0; i < item->recipient_count; i++)
			if (!filter || queue_filter_selects(filter, item, &item->recipients[i]))
				json_array_append_new(
					list, recipient_json(op, item, &item->recipients[i]));
	}
	return list;
}

static json_t *next_json(const struct queue_page *page)
{
	return page->next.len ? admin_json_text(page->next) : json_null();
}

/* Removes from a queued group of recipients what the caller's tenant may not see. The targets of
 * another tenant's address are private, and so is a copy that a rule adds. */
static void confine(struct admin_view *view, struct queue_item *item)
{
	const uint64_t at_us = item->envelope.accepted_us;
	if (!admin_view_has(view, item->group.owner_tenant.id, queue_item_owner(item), at_us, true))
		item->recipient_count = 0;
	if (!admin_view_has(
		    view, item->envelope.login_tenant.id, item->envelope.login, at_us, true))
		item->envelope.login = SLICE_NONE;
	if (!uuid_equal(item->control.held_by, view->tenant))
		item->control.held_by = (struct uuid){0};

	const bool is_own_forward = item->group.via.len && !queue_item_is_local(item);
	for (size_t i = 0; i < item->recipient_count; i++) {
		struct queue_recipient *one = &item->recipients[i];
		if (!is_own_forward && !slice_equal(one->address, one->original) &&
			!admin_view_has(view, one->tenant, one->address, at_us,
				queue_item_is_local(item))) {
			one->address = one->original;
			one->reply = one->peer = SLICE_NONE;
		}
	}
}

static struct error *select_submitter(
	struct admin_request *request, struct slice name, struct queue_filter *filter)
{
	struct tenant tenant;
	if (!name.len)
		return NULL;
	if (request->caller.tenant.len && !slice_equal(request->caller.tenant, name))
		return op_fail(&request->op, ERR_DENIED, "this token is restricted to one tenant");
	TRY(tenant_get(&request->op, request->context->accounts, name, &tenant));
	filter->domains = tenant.domains;
	filter->tenant = tenant.id;
	filter->is_only_submitted = true;
	return NULL;
}

static struct error *list(struct admin_request *request)
{
	struct admin_view view;
	TRY(admin_view_open(request, SLICE_NONE, &view));
	struct queue_filter filter = {.sender = admin_argument(request, "sender"),
		.login = admin_argument(request, "login"),
		.domains = view.domains,
		.tenant = view.tenant,
		.recipient = admin_argument(request, "recipient"),
		.phase = phase_named(admin_argument(request, "state")),
		.older_than_ms = admin_number_argument(request, "older_than_s") * 1000};
	TRY(select_submitter(request, admin_argument(request, "submitted_by"), &filter));
	struct admin_page asked = admin_page_begin(request);
	struct queue_page page = {.after = asked.after, .limit = asked.limit};
	struct queue_item *items;
	size_t count;
	json_decref(asked.items);
	TRY(queue_list(&request->op, request->context->queue, &filter, &page, &items, &count));
	for (size_t i = 0; view.domains.len && i < count; i++)
		confine(&view, &items[i]);
	request->answer = json_pack("{s:o, s:o}", "recipients",
		count ? items_json(&request->op, items, count, &filter) : json_array(), "next",
		next_json(&page));
	return NULL;
}

static struct error *show(struct admin_request *request)
{
	struct queue_item *items;
	struct uuid id;
	size_t count;
	if (!uuid_parse(request->parts[3], &id))
		return op_fail(&request->op, ERR_NOT_FOUND, "this is not a queue id");
	TRY(queue_show(&request->op, request->context->queue, id, &items, &count));
	request->answer =
		json_pack("{s:o}", "recipients", items_json(&request->op, items, count, NULL));
	return NULL;
}

static struct error *show_subject(struct admin_request *request)
{
	struct mail_event described = {0};
	struct slice start;
	struct uuid id;
	if (!uuid_parse(request->parts[3], &id))
		return op_fail(&request->op, ERR_NOT_FOUND, "this is not a queue id");
	TRY(queue_read_start(&request->op, request->context->queue, id, &start));
	mail_event_describe(&request->op.arena, start, &described);
	request->answer = json_pack("{s:o}", "subject", admin_json_text(described.subject));
	return NULL;
}

static struct error *change(struct admin_request *request, enum queue_action action)
{
	struct op *op = &request->op;
	struct queue_filter filter = {.sender = admin_text_field(request, "sender"),
		.login = admin_text_field(request, "login"),
		.recipient = admin_text_field(request, "recipient"),
		.phase = phase_named(admin_text_field(request, "state")),
		.older_than_ms = admin_number_field(request, "older_than_s") * 1000,
		.until_us = admin_number_field(request, "until_us")};
	const bool is_dry_run = json_is_true(json_object_get(request->body, "dry_run"));
	struct queue_page page = {
		.after = admin_text_field(request, "after"), .limit = CHANGE_PAGE};
	struct slice id = admin_text_field(request, "id");
	uint64_t recipients;
	if (id.len && (!uuid_parse(id, &filter.id) || uuid_is_nil(filter.id)))
		return op_fail(op, ERR_NOT_FOUND, "this is not a queue id");
	TRY(select_submitter(request, admin_text_field(request, "submitted_by"), &filter));
	if (request->caller.tenant.len) {
		struct admin_view view;
		TRY(admin_view_open(request, SLICE_NONE, &view));
		filter.acting_tenant = view.tenant;
	}
	if (!id.len && !filter.is_only_submitted && !filter.sender.len && !filter.recipient.len &&
		!filter.phase && !filter.login.len && !filter.older_than_ms &&
		!json_is_true(json_object_get(request->body, "all")))
		return op_fail(op, ERR_INVALID, "give an id, a filter, or \"all\": true");

	if (is_dry_run && !filter.until_us)
		filter.until_us = clock_realtime_us();
	TRY((is_dry_run ? queue_preview : queue_change)(
		op, request->context->queue, action, &filter, &page, &recipients));
	request->answer = json_pack(
		"{s:I, s:o}", "recipients", (json_int_t)recipients, "next", next_json(&page));
	if (is_dry_run)
		json_object_set_new(
			request->answer, "until_us", json_integer((json_int_t)filter.until_us));
	else if ((action == QUEUE_RELEASE || action == QUEUE_FLUSH) && queue_holds_outbound())
		request->warning = "outbound.hold is on, so mail to other servers stays held";
	return NULL;
}

static struct error *flush(struct admin_request *request)
{
	return change(request, QUEUE_FLUSH);
}

static struct error *hold(struct admin_request *request)
{
	return change(request, QUEUE_HOLD);
}

static struct error *release(struct admin_request *request)
{
	return change(request, QUEUE_RELEASE);
}

static struct error *discard(struct admin_request *request)
{
	return change(request, QUEUE_DELETE);
}

static struct error *bounce(struct admin_request *request)
{
	return change(request, QUEUE_BOUNCE);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/queue/mails", ADMIN_READ, ADMIN_TENANT, 200, list, "Lists the recipients that queued mail has yet to reach", list_query, NULL, list_fields, NULL, true},
	{"GET", "v1/queue/mails/{mail}", ADMIN_READ, ADMIN_SERVER, 200, show, "Shows one queued mail with all its recipients", NULL, NULL, mail_fields},
	{"GET", "v1/queue/mails/{mail}/subject", ADMIN_OPERATE, ADMIN_SERVER, 200, show_subject, "Shows the subject of a queued mail", NULL, NULL, subject_fields, .is_audited = true},
	{"POST", "v1/queue/flush", ADMIN_OPERATE, ADMIN_SERVER, 200, flush, "Attempts queued mail now, unless it is held or scheduled", NULL, change_fields, changed_fields},
	{"POST", "v1/queue/hold", ADMIN_OPERATE, ADMIN_SERVER, 200, hold, "Keeps mail in the queue until it is released", NULL, change_fields, changed_fields},
	{"POST", "v1/queue/release", ADMIN_OPERATE, ADMIN_TENANT, 200, release, "Ends the hold on queued mail and attempts it; a tenant can end only its own holds", NULL, change_fields, changed_fields},
	{"POST", "v1/queue/delete", ADMIN_ADMIN, ADMIN_TENANT, 200, discard, "Deletes queued mail without telling the sender; a tenant can delete only what it has held", NULL, change_fields, changed_fields},
	{"POST", "v1/queue/bounce", ADMIN_ADMIN, ADMIN_TENANT, 200, bounce, "Returns queued mail to its sender; a tenant can return only what it has held", NULL, change_fields, changed_fields},
};
/* clang-format on */
const struct admin_routes admin_queue_routes = ADMIN_ROUTES(routes);
