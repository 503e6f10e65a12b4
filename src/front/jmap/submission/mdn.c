/* MDN/send and MDN/parse (RFC 9007), which send and read message disposition notifications (read
 * receipts). MDN/send composes each MDN from the original Email, and submits it to the addresses in
 * Disposition-Notification-To. The call must also set the keyword $mdnsent through
 * onSuccessUpdateEmail, and an Email that has the keyword gets no second MDN. MDN/parse finds the
 * original Email by its Message-ID among the account's recent submissions. users/identity/mdn.c has
 * the format itself. */

#include "users/access/whole_account.h"
#include "users/identity/mdn.h"

#include "front/jmap/blob/blob.h"
#include "front/jmap/core/get.h"
#include "front/jmap/submission/internal.h"
#include "format/compose.h"
#include "format/sieve/values.h"
#include "mta/tracking/records.h"

#define WRITABLE                                                                      \
	"forEmailId subject textBody includeOriginalMessage reportingUA disposition " \
	"finalRecipient extensionFields"
#define SENT_KEYWORD "$mdnsent"
#define RECIPIENTS_MAX 10

static json_t *object_of(struct arena *arena, const struct mdn *mdn)
{
	json_t *errors = mdn->error_count ? json_array() : json_null();
	json_t *extensions = mdn->extension_count ? json_object() : json_null();
	for (size_t i = 0; i < mdn->error_count; i++)
		jmap_add(errors, jmap_text(mdn->errors[i]));
	for (size_t i = 0; i < mdn->extension_count; i++)
		jmap_put(extensions, arena_cstr(arena, mdn->extensions[i].name),
			jmap_text(mdn->extensions[i].value));
	return json_pack("{so so sb so s{so so so} so so so so so so}", "subject",
		jmap_text_or_null(mdn->subject), "textBody", jmap_text_or_null(mdn->text),
		"includeOriginalMessage", mdn->includes_original, "reportingUA",
		jmap_text_or_null(mdn->reporting_ua), "disposition", "actionMode",
		jmap_text(mdn->action_mode), "sendingMode", jmap_text(mdn->sending_mode), "type",
		jmap_text(mdn->type), "mdnGateway", jmap_text_or_null(mdn->gateway),
		"originalRecipient", jmap_text_or_null(mdn->original_recipient), "finalRecipient",
		jmap_text_or_null(mdn->final_recipient), "originalMessageId",
		jmap_text_or_null(mdn->original_message_id), "error", errors, "extensionFields",
		extensions);
}

static void put_unless_empty(struct jmap_call *call, const char *name, json_t *value)
{
	jmap_put(call->result, name,
		json_object_size(value) || json_array_size(value) ? json_incref(value)
								  : json_null());
}

/* ---- MDN/send ---- */

struct sending {
	struct identity identity;
	json_t *emails; /* the Email's id for each sent MDN, for jmap_on_success_apply() */
	/* The following members describe the MDN that is being sent. */
	const char *reference; /* "#" and its creation id */
	json_t *object, *report;
};

static struct error *read_field(
	struct jmap_call *call, const json_t *object, const char *name, struct slice *ret_value)
{
	TRY(jmap_property_text(call, object, name, ret_value));
	if (!mdn_is_field_value(*ret_value))
		return jmap_fail_property(call, name, "%s must be one line of at most %d octets",
			name, MDN_VALUE_MAX);
	return NULL;
}

static struct error *read_extensions(struct jmap_call *call, json_t *fields, struct mdn *mdn)
{
	bool is_valid =
		!fields || (json_is_object(fields) && json_object_size(fields) <= MDN_FIELDS_MAX);
	const char *name;
	json_t *value;
	json_object_foreach (fields, name, value) {
		const struct mdn_field field = {slice_from_cstr(name), json_slice(value)};
		is_valid = is_valid && json_is_string(value) && mdn_is_extension_name(field.name) &&
			   mdn_is_field_value(field.value);
		if (is_valid)
			mdn->extensions[mdn->extension_count++] = field;
	}
	return is_valid ? NULL
			: jmap_fail_property(call, "extensionFields",
				  "extensionFields must map up to %d new field names to single "
				  "lines",
				  MDN_FIELDS_MAX);
}

static struct error *read_mdn(struct jmap_call *call, json_t *object, struct mdn *mdn)
{
	const json_t *disposition = jmap_member(object, "disposition");
	const json_t *includes = jmap_member(object, "includeOriginalMessage");
	TRY(jmap_check_writable(call, NULL, object, WRITABLE));
	if (!json_is_string(jmap_member(object, "forEmailId")))
		return jmap_fail_property(call, "forEmailId", "forEmailId must be an id");
	if (includes && !json_is_boolean(includes))
		return jmap_fail_property(call, "includeOriginalMessage",
			"includeOriginalMessage must be true or false");
	mdn->includes_original = json_is_true(includes);
	mdn->action_mode = json_slice(jmap_member(disposition, "actionMode"));
	mdn->sending_mode = json_slice(jmap_member(disposition, "sendingMode"));
	mdn->type = json_slice(jmap_member(disposition, "type"));
	if (!mdn_has_valid_disposition(mdn))
		return jmap_fail_property(call, "disposition",
			"disposition needs a valid actionMode, sendingMode and type");
	TRY(jmap_property_text(call, object, "subject", &mdn->subject));
	TRY(jmap_property_text(call, object, "textBody", &mdn->text));
	TRY(read_field(call, object, "reportingUA", &mdn->reporting_ua));
	TRY(read_field(call, object, "finalRecipient", &mdn->final_recipient));
	return read_extensions(call, jmap_member(object, "extensionFields"), mdn);
}

/* Sets finalRecipient to the form "rfc822; ADDRESS", and checks that the user may send as that
 * address. The client may leave out the address type, or the whole value, which then is the
 * identity's address. */
static struct error *settle_final_recipient(
	struct jmap_call *call, const struct identity *identity, struct mdn *mdn)
{
	struct slice given = mdn->final_recipient.len ? mdn->final_recipient : identity->email;
	size_t semicolon = slice_find_char(given, ';');
	struct slice address =
		slice_trim(semicolon < given.len ? slice_from(given, semicolon + 1) : given);
	bool may = false, is_ascii = true;
	if (address_is_valid(address))
		TRY(access_may_send_as(
			call->op, call->service->accounts, call->account, address, &may));
	if (!may)
		return jmap_fail(call, "forbiddenFrom",
			"finalRecipient must be your own address or one of your aliases");
	for (size_t i = 0; i < address.len; i++)
		is_ascii &= (unsigned char)AT(address, i) < 0x80;
	mdn->final_recipient = slice_printf(&call->op->arena, "%s; " SLICE_FMT,
		is_ascii ? "rfc822" : "utf-8", SLICE_ARG(address));
	return NULL;
}

static struct error *check_keyword(
	struct jmap_call *call, const struct sending *sending, const struct jmap_email *email)
{
	const json_t *patch = jmap_member(
		jmap_member(call->arguments, "onSuccessUpdateEmail"), sending->reference);
	json_auto_t *id = jmap_id_json(JMAP_EMAIL, email->row.id.uuid);
	bool is_sent = json_object_get(email->keywords, SENT_KEYWORD);
	const char *reference;
	json_t *earlier;
	json_object_foreach (sending->emails, reference, earlier)
		is_sent |= json_equal(earlier, id);
	if (is_sent)
		return jmap_fail(call, "mdnAlreadySent", "The Email has the keyword " SENT_KEYWORD);
	if (!json_is_true(jmap_member(patch, "keywords/" SENT_KEYWORD)) &&
		!json_is_true(jmap_member(jmap_member(patch, "keywords"), SENT_KEYWORD)))
		return jmap_fail_property(call, "forEmailId",
			"onSuccessUpdateEmail must set the keyword " SENT_KEYWORD);
	return NULL;
}

static struct error *find_recipients(struct jmap_call *call, struct slice original,
	struct mdn_route *route, struct submission_record *record)
{
	struct buf found = buf_in(&call->op->arena);
	submit_header_addresses(&found, original, "Disposition-Notification-To");
	struct slice *addresses = (struct slice *)(void *)found.ptr;
	record->recipients =
		ARENA_ARRAY(&call->op->arena, struct submission_recipient, RECIPIENTS_MAX);
	for (size_t i = 0; i < found.len / sizeof(*addresses); i++) {
		if (!address_is_valid(addresses[i]))
			continue;
		if (route->to_count == RECIPIENTS_MAX)
			return jmap_fail(call, "forbidden",
				"The Email requests receipts for more than %d addresses",
				RECIPIENTS_MAX);
		record->recipients[record->recipient_count++].given.address = addresses[i];
		addresses[route->to_count++] = addresses[i];
	}
	route->to = addresses;
	return route->to_count
		       ? NULL
		       : jmap_fail(call, "notFound",
				 "The Email has no valid Disposition-Notification-To field");
}

/* Composes and submits one MDN. Its envelope sender is empty (RFC 8098 3). */
static struct error *send_one(struct jmap_call *call, void *context)
{
	struct sending *sending = context;
	struct mdn_route route = {
		.from_name = sending->identity.name, .from = sending->identity.email};
	struct submit_request request = {0};
	struct mdn mdn = {0};
	struct jmap_email *email;
	struct slice original;
	const char *name;
	json_t *value;
	TRY(read_mdn(call, sending->object, &mdn));
	TRY(jmap_email_find(
		call, json_string_value(json_object_get(sending->object, "forEmailId")), &email));
	TRY(check_keyword(call, sending, email));
	TRY(settle_final_recipient(call, &sending->identity, &mdn));
	TRY(message_content(call->op, call->service->store, &email->row, 0, SIZE_MAX, &original));
	TRY(find_recipients(call, original, &route, &request.record));
	request.content = mdn_compose(&call->op->arena, &mdn, &route, original);
	TRY(jmap_submit(call, &request));
	json_t *sent = jmap_keep(call, object_of(&call->op->arena, &mdn));
	json_object_foreach (sent, name, value)
		if (!json_equal(value, json_object_get(sending->object, name)))
			jmap_put(sending->report, name, json_incref(value));
	jmap_put(sending->emails, sending->reference, jmap_id_json(JMAP_EMAIL, email->row.id.uuid));
	return NULL;
}

static struct error *read_send_arguments(
	struct jmap_call *call, struct sending *sending, json_t **ret_objects)
{
	const char *identity_id = NULL, *id;
	json_t *object;
	*ret_objects = NULL;
	if (!jmap_is_using(call, "urn:ietf:params:jmap:mail"))
		return jmap_fail(call, "invalidArguments", "MDN/send requires the mail capability");
	TRY(jmap_argument_string(call, "identityId", &identity_id));
	TRY(jmap_argument_object(call, "send", ret_objects));
	TRY(jmap_on_success_check(call));
	bool is_valid = *ret_objects != NULL;
	json_object_foreach (*ret_objects, id, object)
		is_valid &= json_is_object(object);
	if (!is_valid)
		return jmap_fail(call, "invalidArguments", "send must hold MDN objects");
	if (json_object_size(*ret_objects) > jmap_limits.objects_in_set)
		return jmap_fail(call, "requestTooLarge", "send exceeds maxObjectsInSet");
	struct error *err = jmap_identity_find(call, identity_id, &sending->identity);
	return err && err->kind == ERR_NOT_FOUND
		       ? jmap_fail(call, "invalidArguments", "identityId names no Identity")
		       : err;
}

/* Implements MDN/send. A failure of the store is reported only for the MDN that it hits, so that
 * the Emails of the MDNs already sent still get their keyword. An uncertain failure has the type
 * serverPartialFail. */
static struct error *send_all(struct jmap_call *call)
{
	struct sending sending = {.emails = jmap_keep(call, json_object())};
	json_t *sent = jmap_keep(call, json_object()), *not_sent = jmap_keep(call, json_object());
	json_t *objects;
	const char *id;
	TRY(read_send_arguments(call, &sending, &objects));
	json_object_foreach (objects, id, sending.object) {
		sending.reference = arena_printf(&call->op->arena, "#%s", id);
		sending.report = jmap_keep(call, json_object());
		struct error *err = jmap_in_own_op(call, send_one, &sending);
		if (err && err->kind == ERR_UNCERTAIN && !json_object_size(sent))
			return err;
		if (err)
			jmap_put(not_sent, id, jmap_set_error(call, err));
		else
			jmap_put(sent, id, json_incref(sending.report));
	}
	put_unless_empty(call, "sent", sent);
	put_unless_empty(call, "notSent", not_sent);
	jmap_on_success_apply(call, sending.emails);
	return NULL;
}

/* ---- MDN/parse ---- */

/* Returns the id of the Email that was recently submitted with the Message-ID in `field`, or JSON
 * null unless there is exactly one such Email. */
static json_t *find_original(const struct submission_list *submissions, struct slice field)
{
	struct slice message_id = message_id_next(&field);
	const struct uuid *found = NULL;
	for (size_t i = 0; message_id.len && i < submissions->count; i++) {
		const struct submission_record *record = &submissions->items[i];
		if (!slice_equal(record->message_id, message_id))
			continue;
		if (found && !uuid_equal(*found, record->email))
			return json_null();
		found = &record->email;
	}
	return found ? jmap_id_json(JMAP_EMAIL, *found) : json_null();
}

/* *ret_object is NULL if the blob is not an MDN. */
static struct error *parse_one(struct jmap_call *call, const struct submission_list *submissions,
	const char *blob_id, json_t **ret_object)
{
	struct arena *arena = &call->op->arena;
	struct jmap_blob blob;
	struct slice message;
	struct mdn mdn;
	*ret_object = NULL;
	TRY(jmap_blob_find(call, call->account, blob_id, &blob));
	struct arena_mark mark = arena_mark(arena);
	TRY(jmap_blob_load(call, &blob, &message));
	if (mdn_parse(arena, message, &mdn)) {
		*ret_object = object_of(arena, &mdn);
		jmap_put(*ret_object, "forEmailId",
			find_original(submissions, mdn.original_message_id));
	}
	arena_release(arena, mark);
	return NULL;
}

static struct error *parse_all(struct jmap_call *call)
{
	json_t *parsed = jmap_keep(call, json_object()), *ids = NULL;
	json_t *not_parsable = jmap_keep(call, json_array()),
	       *not_found = jmap_keep(call, json_array());
	struct submission_list submissions;
	TRY(jmap_argument_strings(call, "blobIds", &ids));
	if (!ids)
		return jmap_fail(call, "invalidArguments", "blobIds is required");
	TRY(jmap_get_check_count(call, json_array_size(ids)));
	TRY(submissions_read(call->op, call->service->store, call->account, &submissions));
	for (size_t i = 0; i < json_array_size(ids); i++) {
		json_t *id = json_array_get(ids, i), *object;
		struct error *err = parse_one(call, &submissions, json_string_value(id), &object);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
		if (object)
			jmap_put(parsed, json_string_value(id), object);
		else
			jmap_add(err ? not_found : not_parsable, json_incref(id));
	}
	put_unless_empty(call, "parsed", parsed);
	put_unless_empty(call, "notParsable", not_parsable);
	put_unless_empty(call, "notFound", not_found);
	return NULL;
}

static const struct jmap_method methods[] = {
	{"MDN/send", send_all, "identityId send onSuccessUpdateEmail"},
	{"MDN/parse", parse_all, "blobIds"},
	{0},
};

const struct jmap_capability jmap_mdn_capability = {
	.uri = "urn:ietf:params:jmap:mdn",
	.is_personal = true,
	.methods = methods,
};
