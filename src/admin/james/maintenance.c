/* James's maintenance requests, which start our equivalent tasks. */

#include "admin/james/call.h"

#include "format/text/base64url.h"
#include "storage/engine/rows.h"
#include "mail/store/store.h"
#include "storage/engine/engine.h"
#include "storage/schema/keys.h"
#include "storage/schema/message.h"
#include "users/directory/account.h"

#define DAY_MS (UINT64_C(86400) * 1000)
/* Only messagesPerSecond has an effect; the others tune James's own algorithms. */
#define TUNING "task action messagesPerSecond usersPerSecond"

static const struct {
	const char *path, *task, *kind;
} equivalents[] = {
	{"mailboxes", "SolveInconsistencies", "solve"},
	{"mailboxes", "RecomputeMailboxCounters", "recount"},
	{"mailboxes", "reIndex", "reindex"},
	{"mailboxes", "recomputeFastViewProjectionItems", "summaries"},
	{"users/*/mailboxes", "reIndex", "reindex"},
	{"users/*/mailboxes", "recomputeFastViewProjectionItems", "summaries"},
	{"messages", "SolveInconsistencies", "solve-rows"},
	{"quota/users", "RecomputeCurrentQuotas", "usage"},
	{"cassandra/mappings", "SolveInconsistencies", "directory"},
};

static struct error *submit(struct james_call *call, const char *kind)
{
	uint64_t rate = 0;
	TRY(james_number(call, "messagesPerSecond", 1, &rate));
	json_t *user = call->names[0].len ? admin_json_text(call->names[0]) : NULL;
	return james_start_task(call, V1("POST", "tasks",
					      BODY(call, "{s:s, s:I, s:o*}", "kind", kind, "rate",
						      (json_int_t)rate, "subject", user)));
}

static struct error *reindex(struct james_call *call)
{
	if (james_parameter(call, "reIndexFailedMessagesOf").ptr)
		return submit(call, "reindex-failed");
	if (james_parameter_is(call, "mode", "fixOutdated"))
		return submit(call, "reindex-stale");
	if (james_parameter(call, "mode").ptr && !james_parameter_is(call, "mode", "rebuildAll"))
		return james_fail(call, 400, "\"mode\" must be rebuildAll or fixOutdated");
	return submit(call, "reindex");
}

static struct error *reindex_mailbox(struct james_call *call)
{
	TRY(james_require(call, "task", "reIndex"));
	if (!base64url_decode(&call->op->arena, call->names[0], &call->names[0]) ||
		!call->names[0].len)
		return james_fail(call, 400, "that is no mailboxId of /users/{user}/mailboxes");
	return reindex(call);
}

/* The index cannot rebuild a single message, so this request reindexes the message's account. */
static struct error *reindex_message(struct james_call *call)
{
	const struct admin_context *context = call->request->context;
	struct op *op = call->op;
	const struct slice text = call->names[0];
	struct uuid id;
	TRY(james_require(call, "task", "reIndex"));
	/* GET /v1/status serves as the permission check. It refuses a token for one domain, which
	 * must not learn of other domains' messages. */
	TRY(james_v1(call, V1("GET", "status"), NULL));
	if (!uuid_parse(slice_from(text, slice_starts_with(text, SLICE("M"))), &id))
		return james_fail(call, 400, "that is no id of a message");

	struct message_summary_columns summary;
	bool found;
	call->failure = 503;
	TRY(rows_get(mail_store_engine(context->store), op, &message_table, key_id(&op->arena, id),
		key_kind_row(&op->arena, MESSAGE_SUMMARY), &message_summary_row, &found, &summary));
	if (!found)
		return james_fail(call, 404, "no such message");
	TRY(account_address(
		op, context->accounts, (struct account_id){summary.account_id}, &call->names[0]));
	return call->names[0].len ? submit(call, "reindex")
				  : james_fail(call, 404, "no such message");
}

static struct error *subscribe_all(struct james_call *call)
{
	json_t *reply;
	TRY(james_v1(call, V1("POST", "users/*/subscribe-all", {call->names[0]}), &reply));
	return james_record_task(call, "SubscribeAllTask", call->names[0],
		james_keep(call,
			json_pack("{s:O, s:i}", "subscribedCount",
				json_object_get(reply, "subscribed"), "unsubscribedCount", 0)));
}

static struct error *start_equivalent(struct james_call *call)
{
	const bool is_of_user = call->names[0].len != 0;
	const char *names = is_of_user ? "subscribeAll, export" : "";
	if (is_of_user && james_parameter_is(call, "task", "subscribeAll"))
		return subscribe_all(call);
	if (is_of_user && (james_parameter_is(call, "task", "export") ||
				  james_parameter_is(call, "action", "export")))
		return james_start_task(call, V1("POST", "users/*/archive", {call->names[0]}));
	for (size_t i = 0; i < ARRAY_SIZE(equivalents); i++) {
		const char *task = equivalents[i].task, *kind = equivalents[i].kind;
		if (strcmp(equivalents[i].path, call->route->path) != 0)
			continue;
		if (james_parameter_is(call, "task", task) ||
			james_parameter_is(call, "action", task))
			return strcmp(kind, "reindex") == 0 ? reindex(call) : submit(call, kind);
		names = arena_printf(&call->op->arena, "%s%s%s", names, *names ? ", " : "", task);
	}
	return james_fail(call, 400, "the supported tasks of this path are %s", names);
}

static struct error *collect_blobs(struct james_call *call)
{
	TRY(james_require(call, "scope", "unreferenced"));
	return submit(call, "gc");
}

/* James needs a periodic request to expire this data. Here the data expires by itself and is never
 * served afterwards, so the request only records a finished task. */
static struct error *confirm_expiry(struct james_call *call)
{
	const bool is_vault = strcmp(call->route->path, "deletedMessages") == 0;
	TRY(james_require(call, "scope", "expired"));
	/* GET /v1/status serves as the permission check, because it refuses a token for one
	 * domain. */
	TRY(james_v1(call, V1("GET", "status"), NULL));
	return james_record_task(call,
		is_vault ? "deleted-messages-blob-store-based-garbage-collection"
			 : "UploadRepositoryCleanupTask",
		SLICE_NONE, NULL);
}

static struct error *reload_certificates(struct james_call *call)
{
	if (!james_parameter(call, "reload-certificate").ptr)
		return james_fail(call, 400, "the parameter \"reload-certificate\" is required");
	return james_v1(call, V1("POST", "certificate/reload"), NULL);
}

static struct error *expire_messages(struct james_call *call)
{
	struct slice user = james_parameter(call, "user");
	struct slice mailbox = james_parameter(call, "mailbox");
	uint64_t age_ms = 0;
	TRY(james_duration(call, "olderThan", DAY_MS, &age_ms));
	if (age_ms < 1000)
		return james_fail(call, 400, "\"olderThan\" must be at least 1s");
	mailbox = mailbox.ptr ? james_swap_separators(&call->op->arena, mailbox) : SLICE("INBOX");
	return james_start_task(
		call, V1("POST", user.ptr ? "users/*/expire" : "expire", {user},
			      BODY(call, "{s:o, s:I}", "mailbox", admin_json_text(mailbox),
				      "older_than_s", (json_int_t)(age_ms / 1000))));
}

/* clang-format off */
const struct james_route james_maintenance_routes[] = {
	{"POST", "mailboxes", 201, start_equivalent, TUNING " mode reIndexFailedMessagesOf trustMessageProjection maxIterations"},
	{"POST", "users/*/mailboxes", 201, start_equivalent, TUNING " mode"},
	{"POST", "messages", 201, start_equivalent, TUNING},
	{"POST", "mailboxes/*", 201, reindex_mailbox, TUNING " mode"},
	{"POST", "messages/*", 201, reindex_message, TUNING},
	{"POST", "quota/users", 201, start_equivalent, TUNING " quotaComponent"},
	{"POST", "cassandra/mappings", 201, start_equivalent, TUNING},
	{"DELETE", "blobs", 201, collect_blobs, "scope associatedProbability expectedBlobCount"},
	{"DELETE", "deletedMessages", 201, confirm_expiry, "scope"},
	{"DELETE", "jmap/uploads", 201, confirm_expiry, "scope"},
	{"POST", "servers", 204, reload_certificates, "reload-certificate port"},
	{"DELETE", "messages", 201, expire_messages, "olderThan mailbox user usersPerSecond useSavedDate"},
	{0},
};
/* clang-format on */
