/* What EmailSubmission/set and MDN/send have in common. */

#include "mta/envelope/smtp_config.h"
#include "front/jmap/submission/internal.h"

struct error *jmap_email_find(struct jmap_call *call, const char *id, struct jmap_email **ret_email)
{
	struct message_id message;
	if (jmap_id_parse(jmap_resolve_id(call, id), JMAP_EMAIL, &message.uuid)) {
		TRY(jmap_emails_find(call, call->account, &message, 1, ret_email, NULL));
		if ((*ret_email)->is_found)
			return NULL;
	}
	return op_fail(call->op, ERR_NOT_FOUND, "There is no such Email");
}

struct error *jmap_in_own_op(struct jmap_call *call,
	struct error *(*send)(struct jmap_call *call, void *context), void *context)
{
	AUTO_OP(own, "jmap submit");
	struct op *outer = call->op;
	own.deadline_ns = outer->deadline_ns;
	own.actor = outer->actor;
	call->op = &own;
	const struct error *err = send(call, context);
	struct error *copy = err ? op_error_copy(outer, err) : NULL;
	call->op = outer;
	call->failure = err && err == call->failure ? copy : NULL;
	op_require_fresh_reads(outer);
	return copy;
}

static void add_details(struct jmap_call *call, const struct submit_request *request)
{
	json_t *error = call->failure_json;
	if (request->fault == SUBMIT_BAD_PARAMETER)
		jmap_put(error, "properties", json_pack("[s]", "envelope"));
	if (request->fault == SUBMIT_BAD_CONTENT)
		jmap_put(error, "properties", json_pack("[s]", "headers"));
	if (request->fault == SUBMIT_TOO_LARGE)
		jmap_put(error, "maxSize", json_integer((json_int_t)smtp_config.max_message_bytes));
	if (request->fault == SUBMIT_TOO_MANY_RECIPIENTS)
		jmap_put(error, "maxRecipients",
			json_integer((json_int_t)smtp_config.max_recipients));
	if (request->fault != SUBMIT_BAD_RECIPIENTS)
		return;
	json_t *addresses = json_array();
	for (size_t i = 0; i < request->bad_recipient_count; i++)
		jmap_add(addresses, jmap_text(request->bad_recipients[i]));
	jmap_put(error, "invalidRecipients", addresses);
}

struct error *jmap_submit(struct jmap_call *call, struct submit_request *request)
{
	static const char *const types[] = {[SUBMIT_BAD_PARAMETER] = "invalidProperties",
		[SUBMIT_BAD_SENDER] = "forbiddenMailFrom",
		[SUBMIT_BAD_AUTHOR] = "forbiddenFrom",
		[SUBMIT_BAD_CONTENT] = "invalidEmail",
		[SUBMIT_TOO_LARGE] = "tooLarge",
		[SUBMIT_NO_RECIPIENTS] = "noRecipients",
		[SUBMIT_TOO_MANY_RECIPIENTS] = "tooManyRecipients",
		[SUBMIT_BAD_RECIPIENTS] = "invalidRecipients",
		[SUBMIT_REFUSED] = "forbiddenToSend",
		[SUBMIT_DEFERRED] = "rateLimit"};
	const struct submit_service service = {call->service->delivery, call->service->rules};
	request->account = call->account;
	request->login = call->user->address;
	request->client_address = call->user->peer;
	request->is_tls = call->user->is_tls;
	request->is_jmap = true;
	struct error *err = submit(call->op, &service, request);
	if (!err || !types[request->fault])
		return err;
	err = jmap_fail(call, types[request->fault], "%s", err->message);
	add_details(call, request);
	return err;
}

struct error *jmap_on_success_check(struct jmap_call *call)
{
	json_t *patches = NULL, *ids = NULL, *patch;
	const char *id;
	TRY(jmap_argument_object(call, "onSuccessUpdateEmail", &patches));
	json_object_foreach (patches, id, patch)
		if (!json_is_object(patch))
			return jmap_fail(call, "invalidArguments",
				"onSuccessUpdateEmail must hold PatchObjects");
	return jmap_argument_strings(call, "onSuccessDestroyEmail", &ids);
}

static json_t *email_of(struct jmap_call *call, const json_t *emails, const char *id)
{
	json_t *email = json_object_get(emails, id);
	return email ? email : json_object_get(emails, jmap_resolve_id(call, id));
}

void jmap_on_success_apply(struct jmap_call *call, const json_t *emails)
{
	json_t *patches = jmap_member(call->arguments, "onSuccessUpdateEmail"), *patch;
	const json_t *ids = jmap_member(call->arguments, "onSuccessDestroyEmail");
	json_auto_t *update = json_object();
	json_auto_t *destroy = json_array();
	const char *id;
	json_object_foreach (patches, id, patch) {
		const char *email = json_string_value(email_of(call, emails, id));
		if (email && json_object_get(update, email))
			json_object_update(json_object_get(update, email), patch);
		else if (email)
			jmap_put(update, email, json_copy(patch));
	}
	for (size_t i = 0; i < json_array_size(ids); i++) {
		json_t *email = email_of(call, emails, json_string_value(json_array_get(ids, i)));
		if (email)
			jmap_add(destroy, json_incref(email));
	}
	if (json_object_size(update) || json_array_size(destroy))
		jmap_call_next(call, "Email/set",
			json_pack("{so sO sO}", "accountId",
				jmap_id_json(JMAP_ACCOUNT, call->account.uuid), "update", update,
				"destroy", destroy));
}
