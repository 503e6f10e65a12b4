/* EmailSubmission (RFC 8621 section 7), and the capability that it shares with Identity. */

#include "base/clock.h"
#include "mta/envelope/smtp_config.h"
#include "front/jmap/submission/internal.h"
#include "mta/tracking/records.h"

#define SUBMISSION_ID 'E'

static json_t *delivery_status_of(const struct submission_record *record)
{
	static const char *const outcomes[] = {[SUBMISSION_QUEUED] = "queued",
		[SUBMISSION_IN_MAILBOX] = "yes",
		[SUBMISSION_UNKNOWN] = "unknown",
		[SUBMISSION_FAILED] = "no"};
	json_t *all = json_object();
	for (size_t i = 0; i < record->recipient_count; i++) {
		struct submission_status status =
			submission_status_of(record, &record->recipients[i]);
		json_auto_t *address = jmap_text(record->recipients[i].given.address);
		jmap_put(all, json_string_value(address),
			json_pack("{so ss ss}", "smtpReply", jmap_text(status.reply), "delivered",
				outcomes[status.outcome], "displayed", "unknown"));
	}
	return all;
}

static json_t *object_of(struct arena *arena, const struct submission_record *record)
{
	static const char *const undo_names[] = {
		[UNDO_PENDING] = "pending", [UNDO_FINAL] = "final", [UNDO_CANCELLED] = "canceled"};
	return json_pack("{so so so so so so ss so s[] s[]}", "id",
		jmap_id_json(SUBMISSION_ID, record->id), "identityId",
		jmap_id_json(JMAP_IDENTITY, record->identity), "emailId",
		jmap_id_json(JMAP_EMAIL, record->email), "threadId",
		jmap_id_json(JMAP_THREAD, record->thread), "envelope",
		jmap_envelope_of(arena, record), "sendAt",
		jmap_utc_date((int64_t)(record->send_at_us / US_PER_S)), "undoStatus",
		undo_names[record->undo], "deliveryStatus", delivery_status_of(record),
		"dsnBlobIds", "mdnBlobIds");
}

static struct error *list(struct jmap_call *call, struct jmap_listing *listing)
{
	struct submission_list all;
	TRY(submissions_read(call->op, call->service->store, call->account, &all));
	for (size_t i = 0; i < all.count; i++)
		jmap_add(listing->objects, object_of(&call->op->arena, &all.items[i]));
	listing->version = all.version;
	listing->journal = all.journal;
	return NULL;
}

static const struct jmap_condition conditions[] = {
	{"identityIds", "identityId", JMAP_IS_ONE_OF},
	{"emailIds", "emailId", JMAP_IS_ONE_OF},
	{"threadIds", "threadId", JMAP_IS_ONE_OF},
	{"undoStatus", "undoStatus", JMAP_IS_STRING},
	{"before", "sendAt", JMAP_IS_BEFORE},
	{"after", "sendAt", JMAP_IS_NOT_BEFORE},
	{0},
};

static const struct jmap_small_type type = {
	.id_kind = SUBMISSION_ID,
	.properties = "id identityId emailId threadId envelope sendAt undoStatus deliveryStatus "
		      "dsnBlobIds mdnBlobIds",
	.sort_properties = "emailId threadId sentAt sendAt",
	.conditions = conditions,
	.list = list,
};

/* ---- Set. The context has the Email's id for each submission that succeeded. ---- */

struct creation {
	json_t *object, *report, *emails;
};

static void note_success(json_t *emails, const struct submission_record *record)
{
	const struct jmap_id id = jmap_id_of(SUBMISSION_ID, record->id);
	jmap_put(emails, id.text, jmap_id_json(JMAP_EMAIL, record->email));
}

static struct error *as_property(struct jmap_call *call, const char *property, struct error *err)
{
	if (err && err->kind == ERR_NOT_FOUND)
		return jmap_fail_property(call, property, "%s names no object", property);
	return err;
}

/* Checks the properties of a new EmailSubmission. The server sets undoStatus, but "pending" and
 * "final" are tolerated, because clients send the value that they expect. */
static struct error *check_new(struct jmap_call *call, json_t *object)
{
	const json_t *undo = jmap_member(object, "undoStatus");
	TRY(jmap_check_writable(call, NULL, object, "identityId emailId envelope undoStatus"));
	if (undo &&
		!(json_is_string(undo) && jmap_is_listed("pending final", json_string_value(undo))))
		return jmap_fail_property(call, "undoStatus", "The server sets undoStatus");
	return NULL;
}

static struct error *send_email(struct jmap_call *call, void *context)
{
	const struct creation *creation = context;
	json_t *object = creation->object, *envelope = jmap_member(object, "envelope");
	struct submit_request request = {.is_tracked = true};
	struct submission_record *record = &request.record;
	struct identity identity;
	struct jmap_email *email;
	TRY(check_new(call, object));
	TRY(as_property(call, "identityId",
		jmap_identity_find(call, json_string_value(json_object_get(object, "identityId")),
			&identity)));
	TRY(as_property(call, "emailId",
		jmap_email_find(
			call, json_string_value(json_object_get(object, "emailId")), &email)));
	record->identity = identity.id;
	record->email = email->row.id.uuid;
	record->thread = email->row.thread_id;
	TRY(message_content(
		call->op, call->service->store, &email->row, 0, SIZE_MAX, &request.content));
	TRY(envelope ? jmap_envelope_read(call, envelope, record)
		     : jmap_envelope_derive(call, request.content, &identity, record));
	TRY(jmap_submit(call, &request));
	json_object_update_new(creation->report, object_of(&call->op->arena, record));
	json_object_del(creation->report, "identityId");
	json_object_del(creation->report, "emailId");
	note_success(creation->emails, record);
	return NULL;
}

static struct error *create(struct jmap_call *call, void *emails, json_t *object, json_t *report)
{
	return jmap_in_own_op(call, send_email, &(struct creation){object, report, emails});
}

static struct error *find(
	struct jmap_call *call, const char *id, struct submission_record *ret_record)
{
	struct uuid uuid;
	TRY(jmap_small_id(call, id, SUBMISSION_ID, &uuid));
	return submission_get(call->op, call->service->store, call->account, uuid, ret_record);
}

static struct error *cancel(
	struct jmap_call *call, struct submission_record *record, json_t *report)
{
	struct error *err = submission_cancel(call->op, call->service->store,
		call->service->delivery->queue, call->account, record->id);
	if (err)
		return err->kind == ERR_DENIED ? jmap_fail(call, "cannotUnsend", "%s", err->message)
					       : err;
	record->undo = UNDO_CANCELLED;
	jmap_put(report, "deliveryStatus", delivery_status_of(record));
	return NULL;
}

static struct error *update(
	struct jmap_call *call, void *emails, const char *id, json_t *patch, json_t *report)
{
	struct submission_record record;
	TRY(find(call, id, &record));
	json_t *before = jmap_keep(call, object_of(&call->op->arena, &record)), *after;
	TRY(jmap_patch(call, before, patch, &after));
	TRY(jmap_check_writable(call, before, after, "undoStatus"));
	const json_t *undo = json_object_get(after, "undoStatus");
	if (!json_equal(undo, json_object_get(before, "undoStatus"))) {
		if (!slice_equal(json_slice(undo), SLICE("canceled")))
			return jmap_fail_property(
				call, "undoStatus", "undoStatus can only be set to canceled");
		TRY(cancel(call, &record, report));
	}
	note_success(emails, &record);
	return NULL;
}

static struct error *destroy(struct jmap_call *call, void *emails, const char *id)
{
	struct submission_record record;
	TRY(find(call, id, &record));
	TRY(submission_destroy(call->op, call->service->store, call->account, record.id));
	note_success(emails, &record);
	return NULL;
}

static struct error *state(struct jmap_call *call, void *context, const char **ret_state)
{
	return jmap_document_state(call, SUBMISSIONS_DOCUMENT, ret_state);
}

static struct error *set(struct jmap_call *call)
{
	static const struct jmap_setter setter = {
		.state = state, .create = create, .update = update, .destroy = destroy};
	json_t *emails = jmap_keep(call, json_object());
	TRY(jmap_on_success_check(call));
	TRY(jmap_set(call, &setter, emails));
	jmap_on_success_apply(call, emails);
	return NULL;
}

/* ---- The capability ---- */

static struct error *get(struct jmap_call *call)
{
	return jmap_small_get(call, &type);
}

static struct error *changes(struct jmap_call *call)
{
	return jmap_small_changes(call, &type);
}

static struct error *query(struct jmap_call *call)
{
	return jmap_small_query(call, &type);
}

static struct error *query_changes(struct jmap_call *call)
{
	return jmap_small_query_changes(call, &type);
}

/* FUTURERELEASE is advertised without its latest date, which would change the session every
 * second. */
static json_t *describe_account(const struct jmap_user *user, bool is_own)
{
	json_int_t delay = sending_is_enabled ? (json_int_t)(smtp_config.max_hold_ms / 1000) : 0;
	json_t *extensions = json_pack("{s[o] s[] s[]}", "SIZE",
		json_sprintf("%llu", (unsigned long long)smtp_config.max_message_bytes), "8BITMIME",
		"SMTPUTF8");
	if (sending_is_enabled)
		json_object_update_new(extensions, json_pack("{s[o] s[] s[] s[]}", "FUTURERELEASE",
							   json_sprintf("%lld", (long long)delay),
							   "DSN", "MT-PRIORITY", "REQUIRETLS"));
	return json_pack("{sI so}", "maxDelayedSend", delay, "submissionExtensions", extensions);
}

static struct error *add_states(struct jmap_call *call, json_t *states)
{
	TRY(jmap_add_document_state(call, IDENTITIES_DOCUMENT, "Identity", states));
	return jmap_add_document_state(call, SUBMISSIONS_DOCUMENT, "EmailSubmission", states);
}

static const struct jmap_method methods[] = {
	{"Identity/get", jmap_identity_get, JMAP_GET_ARGUMENTS},
	{"Identity/changes", jmap_identity_changes, JMAP_CHANGES_ARGUMENTS},
	{"Identity/set", jmap_identity_set, JMAP_SET_ARGUMENTS},
	{"EmailSubmission/get", get, JMAP_GET_ARGUMENTS},
	{"EmailSubmission/changes", changes, JMAP_CHANGES_ARGUMENTS},
	{"EmailSubmission/query", query, JMAP_QUERY_ARGUMENTS},
	{"EmailSubmission/queryChanges", query_changes, JMAP_QUERY_CHANGES_ARGUMENTS},
	{"EmailSubmission/set", set,
		JMAP_SET_ARGUMENTS " onSuccessUpdateEmail onSuccessDestroyEmail"},
	{0},
};

const struct jmap_capability jmap_submission_capability = {
	.uri = "urn:ietf:params:jmap:submission",
	.describe_account = describe_account,
	.is_personal = true,
	.methods = methods,
	.add_states = add_states,
};
