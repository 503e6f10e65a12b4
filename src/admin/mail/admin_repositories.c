/* Routes for mail repositories. */

#include "admin/mail/admin_repositories.h"

#include "admin/mail/admin_mail_history.h"
#include "base/log.h"
#include "mail/store/content/held_content.h"
#include "users/activity/mail_log.h"
#include "mta/intake/admission.h"
#include "mta/intake/release.h"

#define EXPIRE_PAGE 200
#define AGE_MAX_S UINT64_C(315360000)

static const struct admin_field summary_fields[] = {
	{"name", ADMIN_TEXT, "The repository"},
	{"mails", ADMIN_NUMBER, "Its mails, counted up to 1000"},
	{0},
};
static const struct admin_field summaries_fields[] = {
	{"repositories", ADMIN_LIST, "quarantine, errors, and the others that have mail",
		.fields = summary_fields},
	{0},
};
static const struct admin_field list_query[] = {
	{"sender", ADMIN_TEXT,
		"Only mail from this address or domain; <> for bounces. In each address filter, "
		"*TEXT* matches a part",
		ADMIN_OPTIONAL, 1, 320},
	{"recipient", ADMIN_TEXT, "Only mail to this address or domain", ADMIN_OPTIONAL, 1, 320},
	{"contains", ADMIN_TEXT, "Only mail with this text in its subject or reason",
		ADMIN_OPTIONAL, 1, 320},
	{"older_than_s", ADMIN_NUMBER, "Only mail stored at least so many seconds ago",
		ADMIN_OPTIONAL, 0, AGE_MAX_S},
	{0},
};
static const struct admin_field mail_fields[] = {
	{"id", ADMIN_UUID, "The mail"},
	{"stored_us", ADMIN_TIME, "When it was stored"},
	{"reason", ADMIN_TEXT, "Why it was stored"},
	{"sender", ADMIN_TEXT, "The envelope sender; empty for a bounce"},
	{"recipients", ADMIN_TEXTS, "The recipients that it has not been released to"},
	{"subject", ADMIN_TEXT, "The decoded subject, up to 1000 bytes"},
	{"bytes", ADMIN_NUMBER, "Size in bytes"},
	{"protocol", ADMIN_TEXT, "How it arrived"},
	{"client_address", ADMIN_TEXT, "The client's IP address"},
	{"helo", ADMIN_TEXT, "The name that the client gave"},
	{"login", ADMIN_TEXT, "The authenticated user; empty if there was none"},
	{0},
};
static const struct admin_field list_fields[] = {
	{"mails", ADMIN_LIST, "Newest first", .fields = mail_fields},
	{0},
};
static const struct admin_field expire_fields[] = {
	{"older_than_s", ADMIN_NUMBER, "Delete mail stored at least so many seconds ago", 0, 0,
		AGE_MAX_S},
	{"after", ADMIN_UUID, "The `next` of the previous response", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field expired_fields[] = {
	{"mails", ADMIN_NUMBER, "Mails that were deleted"},
	{"next", ADMIN_TEXT, "Repeat the request with this as `after`; null when it is finished",
		ADMIN_NULLABLE},
	{0},
};

static json_t *mail_json(struct op *op, const struct repository_mail *mail)
{
	const struct repository_envelope *envelope = &mail->envelope;
	json_t *recipients = json_array();
	for (size_t i = 0; i < mail->recipient_count; i++)
		json_array_append_new(recipients, admin_json_text(mail->recipients[i].address));
	return json_pack("{s:s, s:I, s:o, s:o, s:o, s:o, s:I, s:o, s:o, s:o, s:o}", "id",
		uuid_text(&op->arena, mail->id), "stored_us", (json_int_t)uuid_made_at_us(mail->id),
		"reason", admin_json_text(envelope->reason), "sender",
		admin_json_text(envelope->sender), "recipients", recipients, "subject",
		admin_json_text(envelope->subject), "bytes", (json_int_t)envelope->size, "protocol",
		admin_json_text(envelope->protocol), "client_address",
		admin_json_text(envelope->client_address), "helo", admin_json_text(envelope->helo),
		"login", admin_json_text(envelope->login));
}

static struct error *check_name(struct admin_request *request)
{
	if (repository_name_is_valid(request->parts[2]))
		return NULL;
	return op_fail(&request->op, ERR_NOT_FOUND,
		"no such repository; a name has only lower-case letters, digits, '-' and '_'");
}

static struct error *read_page(struct admin_request *request,
	const struct repository_filter *filter, struct slice after, struct repository_page *page)
{
	TRY(check_name(request));
	if (after.len && !uuid_parse(after, &page->after))
		return op_fail(
			&request->op, ERR_INVALID, "\"after\" must be the \"next\" of a response");
	return repository_list(
		&request->op, request->context->store, request->parts[2], filter, page);
}

static json_t *next_json(struct op *op, const struct repository_page *page)
{
	return uuid_is_nil(page->next) ? json_null()
				       : json_string(uuid_text(&op->arena, page->next));
}

static struct error *summarise(struct admin_request *request)
{
	struct repository_summary *summaries;
	size_t count;
	TRY(repository_summaries(&request->op, request->context->store, &summaries, &count));
	json_t *list = json_array();
	for (size_t i = 0; i < count; i++)
		json_array_append_new(
			list, json_pack("{s:o, s:I}", "name", admin_json_text(summaries[i].name),
				      "mails", (json_int_t)summaries[i].count));
	request->answer = json_pack("{s:o}", "repositories", list);
	return NULL;
}

static struct error *list(struct admin_request *request)
{
	const struct repository_filter filter = {.sender = admin_argument(request, "sender"),
		.recipient = admin_argument(request, "recipient"),
		.contains = admin_argument(request, "contains"),
		.older_than_ms = admin_number_argument(request, "older_than_s") * 1000};
	struct admin_page asked = admin_page_begin(request);
	struct repository_page page = {.limit = asked.limit};
	json_decref(asked.items);
	TRY(read_page(request, &filter, asked.after, &page));
	json_t *mails = json_array();
	for (size_t i = 0; i < page.count; i++)
		json_array_append_new(mails, mail_json(&request->op, &page.mails[i]));
	request->answer =
		json_pack("{s:o, s:o}", "mails", mails, "next", next_json(&request->op, &page));
	return NULL;
}

/* Records the deletion in the mail log. The mail's header and our Received field are read, so that
 * the new entries are linked to the mail's earlier entries. */
static void log_deletion(struct admin_request *request, const struct repository_mail *mail)
{
	struct op *op = &request->op;
	struct mail_event event = {.outcome = MAIL_DISCARDED,
		.mail = mail->id,
		.sender = mail->envelope.sender,
		.subject = mail->envelope.subject,
		.reason = slice_printf(&op->arena,
			"Deleted from the repository " SLICE_FMT " by the administrator",
			SLICE_ARG(mail->repository))};
	struct slice start;
	struct error *err = held_content_read_start(
		op, request->context->store, (struct blob_id){mail->id}, &start);
	if (err) {
		log_error(op, "admin-failed", FIELD_ERROR(op, err));
	} else {
		const size_t own = MIN_OF(start.len, mail->envelope.own_length);
		struct uuid operation;
		if (received_names_operation(slice_range(start, 0, own), &operation))
			event.mail = operation;
		mail_event_describe(&op->arena, slice_from(start, own), &event);
	}

	for (size_t i = 0; i < mail->recipient_count; i++) {
		const struct repository_recipient *one = &mail->recipients[i];
		event.recipient = event.target = one->original.len ? one->original : one->address;
		/* `tenant` is the tenant of `address`, so it says nothing about `original`. */
		event.tenants.recipient = event.tenants.target =
			one->original.len ? (struct uuid){0} : one->tenant;
		mail_log_add(&op->arena, event);
	}
}

/* log_deletion() reads each mail's subject after the deletion, which works until the content is
 * garbage-collected. */
static struct error *delete_mails(
	struct admin_request *request, const struct repository_mail *mails, size_t count)
{
	TRY(repository_delete(&request->op, request->context->store, mails, count));
	const struct arena_mark mark = arena_mark(&request->op.arena);
	for (size_t i = 0; i < count && mail_log_is_on(); i++) {
		log_deletion(request, &mails[i]);
		arena_release(&request->op.arena, mark);
	}
	return NULL;
}

static struct error *expire(struct admin_request *request)
{
	const struct repository_filter filter = {
		.older_than_ms = admin_number_field(request, "older_than_s") * 1000};
	struct repository_page page = {.limit = EXPIRE_PAGE};
	TRY(read_page(request, &filter, admin_text_field(request, "after"), &page));
	TRY(delete_mails(request, page.mails, page.count));
	request->answer = json_pack("{s:I, s:o}", "mails", (json_int_t)page.count, "next",
		next_json(&request->op, &page));
	return NULL;
}

static struct error *find(struct admin_request *request, struct repository_mail *ret_mail)
{
	struct uuid id;
	TRY(check_name(request));
	if (!uuid_parse(request->parts[4], &id))
		return op_fail(&request->op, ERR_NOT_FOUND, "this is not the id of a mail");
	return repository_get(
		&request->op, request->context->store, request->parts[2], id, ret_mail);
}

static struct error *show(struct admin_request *request)
{
	struct repository_mail mail;
	TRY(find(request, &mail));
	request->answer = mail_json(&request->op, &mail);
	return NULL;
}

/* The type is application/octet-stream, because a browser renders message/rfc822, and this content
 * may be hostile. */
static struct error *download(struct admin_request *request)
{
	struct repository_mail mail;
	TRY(find(request, &mail));
	TRY(repository_read_content(&request->op, request->context->store, &mail));
	buf_append(&request->text, mail.received_by_us);
	buf_append(&request->text, mail.content);
	request->content_type = "application/octet-stream";
	return NULL;
}

static struct error *discard(struct admin_request *request)
{
	struct repository_mail mail;
	TRY(find(request, &mail));
	return delete_mails(request, &mail, 1);
}

/* Reprocesses the mail with `rules`, or releases it if `rules` is NULL. */
static struct error *take_out(struct admin_request *request, struct rules *rules)
{
	const struct delivery_service *service = request->context->delivery;
	struct op *op = &request->op;
	struct repository_mail mail;
	struct memory_reservation memory;
	TRY(find(request, &mail));
	if (!mail.recipient_count)
		return op_fail(op, ERR_EXISTS, "the mail %s; it can only be downloaded or deleted",
			mail.is_damaged ? "has a damaged envelope" : "has no recipients");
	TRY(admission_reserve_memory(op, 0, mail.envelope.size, &memory));
	struct error *err = repository_read_content(op, service->store, &mail);
	if (!err)
		err = rules ? reprocess_mail(op, service, rules, &mail)
			    : release_mail(op, service, &mail);
	memory_release(&memory);
	return err;
}

static struct error *release(struct admin_request *request)
{
	return take_out(request, NULL);
}

static struct error *reprocess(struct admin_request *request)
{
	return take_out(request, request->context->rules);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/repositories", ADMIN_READ, ADMIN_SERVER, 200, summarise, "Lists the mail repositories", NULL, NULL, summaries_fields},
	{"GET", "v1/repositories/{repository}/mails", ADMIN_OPERATE, ADMIN_SERVER, 200, list, "Lists the mail in a repository", list_query, NULL, list_fields, NULL, true},
	{"GET", "v1/repositories/{repository}/mails/{mail}", ADMIN_OPERATE, ADMIN_SERVER, 200, show, "Shows the envelope of a mail in a repository", NULL, NULL, mail_fields},
	{"GET", "v1/repositories/{repository}/mails/{mail}/content", ADMIN_ADMIN, ADMIN_SERVER, 200, download, "Returns the content of a mail in a repository", NULL, NULL, NULL, "application/octet-stream", .is_audited = true},
	{"POST", "v1/repositories/{repository}/mails/{mail}/release", ADMIN_OPERATE, ADMIN_SERVER, 204, release, "Delivers a mail without rules or filters, and removes it from the repository"},
	{"POST", "v1/repositories/{repository}/mails/{mail}/reprocess", ADMIN_OPERATE, ADMIN_SERVER, 204, reprocess, "Takes a mail through the rules again, and removes it from the repository"},
	{"DELETE", "v1/repositories/{repository}/mails/{mail}", ADMIN_ADMIN, ADMIN_SERVER, 204, discard, "Deletes a mail from a repository without notifying anyone"},
	{"POST", "v1/repositories/{repository}/expire", ADMIN_ADMIN, ADMIN_SERVER, 200, expire, "Deletes the old mail in a repository", NULL, expire_fields, expired_fields},
};
/* clang-format on */
const struct admin_routes admin_repository_routes = ADMIN_ROUTES(routes);
