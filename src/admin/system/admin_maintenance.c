/* The routes for renewing UIDVALIDITY and for compacting the embedded store. A request works for a
 * limited time and returns "next" if the client has to send another. */

#include "admin/system/admin_maintenance.h"

#include "base/clock.h"
#include "jobs/task/backup_watch.h"
#include "mail/store/folders/uidvalidity.h"
#include "storage/copies/clone_state.h"

#define REQUEST_NS (20 * NS_PER_S)

static bool has_time(void *context)
{
	const struct admin_request *request = context;
	return clock_monotonic_ns() - request->op.begun_ns < REQUEST_NS;
}

static const char *const outcomes[] = {[RENEWAL_DONE] = "renewed",
	[RENEWAL_ELSEWHERE] = "other_data_center",
	[RENEWAL_DAMAGED] = "damaged",
	NULL};

static const struct admin_field renewal_fields[] = {
	{"account", ADMIN_UUID, "The account"},
	{"address", ADMIN_TEXT, "Its address; empty if the account cannot be read"},
	{"outcome", ADMIN_TEXT, "Whether it was renewed", .choices = outcomes},
	{0},
};
static const struct admin_field renewals_fields[] = {
	{"accounts", ADMIN_LIST, "In the order of the store", .fields = renewal_fields}, {0}};

static json_t *renewal_json(struct op *op, const struct renewal *renewal)
{
	return json_pack("{s:s, s:o, s:s}", "account", uuid_text(&op->arena, renewal->account.uuid),
		"address", admin_json_text(renewal->address), "outcome",
		outcomes[renewal->outcome]);
}

static struct error *record_renewal(struct admin_request *request)
{
	struct error *err = clone_state_record_renewal(
		&request->op, mail_store_engine(request->context->store));
	backup_watch_wake();
	return error_reclassify(err, ERR_UNCERTAIN);
}

static struct error *renew_page(struct admin_request *request, struct admin_page *page)
{
	struct op *op = &request->op;
	struct account_id after = {0};
	if (page->after.len && !uuid_parse(page->after, &after.uuid))
		return op_fail(
			op, ERR_INVALID, "\"after\" must be the \"next\" of the previous page");
	do {
		struct renewal renewal;
		TRY(uidvalidity_renew_next(
			op, request->context->store, after, &page->has_more, &renewal));
		if (!page->has_more)
			return record_renewal(request);
		after = renewal.account;
		admin_page_add(page, slice_from_cstr(uuid_text(&op->arena, after.uuid)),
			renewal_json(op, &renewal));
	} while (json_array_size(page->items) < page->limit && has_time(request));
	return NULL;
}

static struct error *renew_all(struct admin_request *request)
{
	struct admin_page page = admin_page_begin(request);
	struct error *err = renew_page(request, &page);
	admin_page_end(request, &page, "accounts");
	return err;
}

static struct error *renew_user(struct admin_request *request)
{
	struct user_info user;
	struct renewal renewal;
	TRY(user_get(&request->op, request->context->accounts, request->parts[2], &user));
	TRY(uidvalidity_renew(&request->op, request->context->store, user.account, &renewal));
	request->answer = renewal_json(&request->op, &renewal);
	return NULL;
}

static const struct admin_field compaction_query[] = {
	{"after", ADMIN_TEXT, "The \"next\" of the previous response", ADMIN_OPTIONAL}, {0}};
static const struct admin_field compaction_fields[] = {
	{"next", ADMIN_TEXT, "Not null: the compaction is not finished; send the request again",
		ADMIN_NULLABLE},
	{0}};

static struct error *compact(struct admin_request *request)
{
	const struct engine_compaction compaction = {
		.is_full = true, .goes_on = has_time, .context = request};
	struct error *err = engine_compact(
		mail_store_engine(request->context->store), &request->op, &compaction);
	if (err && err->kind != ERR_CANCELLED)
		return err;
	request->answer = json_pack("{s:s?}", "next", err ? "more" : NULL);
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"POST", "v1/uidvalidity/renew", ADMIN_ADMIN, ADMIN_SERVER, 200, renew_all, "Assigns a new UIDVALIDITY to every mailbox, a page of accounts at a time", NULL, NULL, renewals_fields, NULL, true},
	{"POST", "v1/users/{address}/uidvalidity/renew", ADMIN_ADMIN, ADMIN_SERVER, 200, renew_user, "Assigns a new UIDVALIDITY to every mailbox of one user", NULL, NULL, renewal_fields},
	{"POST", "v1/compact", ADMIN_ADMIN, ADMIN_SERVER, 200, compact, "Removes all reclaimed mail from the files of the embedded store", compaction_query, NULL, compaction_fields},
};
/* clang-format on */
const struct admin_routes admin_maintenance_routes = ADMIN_ROUTES(routes);
