/* The routes that search across mailboxes, and that list, download, recall and put back the hits. A
 * search, a recall and a put-back each run as a task, and the search is stored with its hits. A
 * stored search is open only to a caller who could make it now: the caller must have the search's
 * domains, and at least the rank of its creator. Each hit is checked again against that caller. */

#include "admin/mail/admin_mail_search.h"

#include "base/log.h"
#include "base/digest.h"
#include "jobs/recall/waiting.h"
#include "jobs/task/runner.h"
#include "jobs/task/search_kinds.h"
#include "mail/store/store.h"
#include "mail/undo/change.h"
#include "mail/vault/recall.h"
#include "storage/schema/feature_level.h"
#include "users/directory/addresses/rewriting.h"
#include "users/directory/tenants/tenants.h"

#define TENANT_PREFIX SLICE("tenant:")
#define LISTED_MAX 1000

/* These names are in the order of enum hit_state. */
static const char *const states[] = {"found", "recalling", "recalled", "missing", "put_back", NULL};

static const struct admin_field new_search_fields[] = {
	{"scope", ADMIN_TEXT, "all, a domain, or tenant:NAME", 0, 1, 320},
	{"terms", ADMIN_TEXTS,
		"Terms that must all match: subject:, from:, to:, date: or text: followed by words",
		ADMIN_NOT_EMPTY, 1, 1000},
	{"since_us", ADMIN_TIME, "Only mail that was received from this time on", ADMIN_OPTIONAL},
	{"deleted", ADMIN_BOOL, "Also search the vault", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field started_fields[] = {
	{"id", ADMIN_UUID, "The task"}, {"search", ADMIN_UUID, "The search"}, {0}};
static const struct admin_field search_fields[] = {
	{"search", ADMIN_UUID, "The search"},
	{"created_us", ADMIN_TIME, "When it was made"},
	{"by", ADMIN_TEXT, "Who made it"},
	{"scope", ADMIN_TEXT, "all, a domain, or tenant:NAME"},
	{"terms", ADMIN_TEXTS, "The terms"},
	{"since_us", ADMIN_TIME, "The earliest mail that it covers; 0: all"},
	{"deleted", ADMIN_BOOL, "Whether it covers the vault"},
	{"finished", ADMIN_BOOL,
		"Whether it has visited every account; the counts are 0 until then"},
	{"complete", ADMIN_BOOL, "Whether it has finished, and has left nothing out"},
	{"hits", ADMIN_NUMBER, "Messages that matched"},
	{"read", ADMIN_NUMBER, "Those that were marked as read"},
	{"unreadable", ADMIN_NUMBER, "Messages that are damaged"},
	{"failed", ADMIN_NUMBER, "Accounts that could not be searched"},
	{"withheld", ADMIN_NUMBER, "Accounts that its maker was not allowed to search"},
	{0},
};
static const struct admin_field searches_fields[] = {
	{"searches", ADMIN_LIST, "Newest first", .fields = search_fields}, {0}};
static const struct admin_field hit_fields[] = {
	{"id", ADMIN_UUID, "The hit"},
	{"address", ADMIN_TEXT, "The user"},
	{"mailbox", ADMIN_TEXT, "The folder in which it was found, or from which it was deleted"},
	{"from", ADMIN_TEXT, "From; empty once the message is purged"},
	{"subject", ADMIN_TEXT, "Subject; empty once the message is purged"},
	{"received_us", ADMIN_TIME, "The internal date"},
	{"bytes", ADMIN_NUMBER, "Size in bytes"},
	{"sha256", ADMIN_TEXT, "Of the content at the search; empty if that was unreadable"},
	{"read", ADMIN_BOOL, "Whether it was marked as read, at the search or the recall"},
	{"answered", ADMIN_BOOL, "Whether it was marked as answered"},
	{"deleted", ADMIN_BOOL, "Whether it was found in the vault"},
	{"copy", ADMIN_BOOL, "Whether a recall has found it, as a copy of another hit"},
	{"forwards", ADMIN_BOOL, "Whether the user has a forward, so that others may have a copy"},
	{"state", ADMIN_TEXT, "What a recall has done with it", .choices = states},
	{0},
};
static const struct admin_field hits_fields[] = {
	{"hits", ADMIN_LIST, "Roughly the oldest first", .fields = hit_fields},
	{"withheld", ADMIN_NUMBER,
		"Hits of this page that are left out, because the account is erased or is now "
		"beyond "
		"the caller's rights"},
	{0},
};
static const struct admin_field waiting_fields[] = {
	{"queued", ADMIN_NUMBER, "Recipients of queued mail that may match"},
	{"quarantined", ADMIN_NUMBER, "Recipients of matching mail in any repository"},
	{"complete", ADMIN_BOOL, "False if some mail was not compared, so that there may be more"},
	{0},
};

static struct engine *engine_of(struct admin_request *request)
{
	return mail_store_engine(request->context->store);
}

/* ---- Rights ---- */

static struct search_user user_of(struct admin_request *request)
{
	const struct admin_caller *caller = &request->caller;
	return (struct search_user){request->context->store, request->context->accounts,
		.rank = !caller->domains.len ? RANK_SERVER
			: caller->tenant.len ? RANK_TENANT
					     : RANK_DOMAIN,
		.domains = caller->domains};
}

/* The cache of tenants is bypassed, because it may still name the former owner. */
static struct error *find_owner(struct admin_request *request, struct slice name,
	struct domain_info *ret_domain, struct uuid *ret_tenant)
{
	struct tenant tenant = {.id = OPERATOR_TENANT_ID};
	TRY(domain_get(&request->op, request->context->accounts, name, ret_domain));
	if (ret_domain->tenant.len)
		TRY(tenant_read(
			&request->op, request->context->accounts, ret_domain->tenant, &tenant));
	*ret_tenant = tenant.id;
	return NULL;
}

static struct error *may_use(struct admin_request *request, const struct search_user *user,
	const struct search_record *search, bool *ret_may)
{
	*ret_may = user->rank >= search->row.rank;
	if (user->rank == RANK_SERVER)
		return NULL;
	for (struct slice rest = search->row.domains, name;
		*ret_may && domain_set_next(&rest, &name);) {
		struct domain_info domain;
		struct uuid tenant;
		*ret_may = domain_set_has(user->domains, name);
		if (*ret_may)
			TRY(find_owner(request, name, &domain, &tenant));
		*ret_may = *ret_may && uuid_equal(tenant, search->row.tenant) &&
			   domain.created_us / 1000 <= uuid_made_at_us(search->id) / 1000;
	}
	return NULL;
}

/* A restricted caller gets the same error for another caller's search as for a search that does not
 * exist. */
static struct error *open_search(struct admin_request *request, struct search_user *ret_user)
{
	struct uuid id = {0};
	bool may = false;
	*ret_user = user_of(request);
	uuid_parse(request->parts[2], &id);
	struct error *err =
		search_record_get(&request->op, engine_of(request), id, &ret_user->search);
	if (err && (err->kind != ERR_NOT_FOUND || ret_user->rank == RANK_SERVER))
		return err;
	if (!err)
		TRY(may_use(request, ret_user, &ret_user->search, &may));
	return may ? NULL
		   : op_fail(&request->op, ERR_DENIED, "this token could not make that search");
}

static struct error *read_scope(struct admin_request *request, struct stored_search *search)
{
	struct op *op = &request->op;
	const struct admin_caller *caller = &request->caller;
	const bool is_tenant = slice_starts_with(search->scope, TENANT_PREFIX);
	struct domain_info domain;
	struct tenant tenant;
	if (!is_tenant && !slice_equal(search->scope, SLICE("all"))) {
		TRY(admin_may_see(request, search->scope));
		TRY(find_owner(request, search->scope, &domain, &search->tenant));
		search->domains = domain.name;
		return NULL;
	}

	const struct slice name = slice_from(search->scope, is_tenant ? TENANT_PREFIX.len : 0);
	if (caller->domains.len &&
		(!is_tenant || !caller->tenant.len || !slice_equal(name, caller->tenant)))
		return op_fail(op, ERR_DENIED, "this token is restricted to one %s",
			caller->tenant.len ? "tenant" : "domain");
	if (!is_tenant)
		return NULL;
	TRY(tenant_get(op, request->context->accounts, name, &tenant));
	search->domains = tenant.domains;
	search->tenant = tenant.id;
	return slice_trim(tenant.domains).len
		       ? NULL
		       : op_fail(op, ERR_INVALID, "the tenant has no domains");
}

/* ---- Tasks ---- */

static struct error *submit(
	struct admin_request *request, const struct search_user *user, const char *kind)
{
	struct op *op = &request->op;
	const char *search = uuid_text(&op->arena, user->search.id);
	struct uuid id;
	TRY(task_submit(op, engine_of(request),
		&(struct task_request){.kind = slice_from_cstr(kind),
			.subject = slice_from_cstr(search),
			.input = search_user_encode(&op->arena, user),
			.tenant = user->search.row.tenant},
		&id));
	task_runner_wake(request->context->tasks);
	admin_made(request, arena_printf(&op->arena, "/v1/mail-searches/%s/tasks/", search),
		slice_from_cstr(uuid_text(&op->arena, id)));
	request->answer =
		json_pack("{s:s, s:s}", "id", uuid_text(&op->arena, id), "search", search);
	return NULL;
}

static struct error *join_terms(struct admin_request *request, struct slice *ret_terms)
{
	const json_t *terms = json_object_get(request->body, "terms");
	struct buf text = buf_in(&request->op.arena);
	for (size_t i = 0; i < json_array_size(terms); i++) {
		const char *term = json_string_value(json_array_get(terms, i));
		if (strchr(term, '\n'))
			return op_fail(&request->op, ERR_INVALID, "a search term has a line break");
		buf_printf(&text, "%s%s", i ? "\n" : "", term);
	}
	*ret_terms = buf_as_slice(&text);
	return NULL;
}

static struct error *start_search(struct admin_request *request)
{
	struct op *op = &request->op;
	struct search_user user = user_of(request);
	struct stored_search *row = &user.search.row;
	*row = (struct stored_search){.scope = admin_text_field(request, "scope"),
		.rank = (uint8_t)user.rank,
		.caller = request->caller.name,
		.since_us = admin_number_field(request, "since_us"),
		.includes_deleted = json_is_true(json_object_get(request->body, "deleted"))};
	TRY(read_scope(request, row));
	TRY(join_terms(request, &row->terms));
	TRY(search_record_parse_terms(op, &user.search));
	/* A node of an older release would let users restore recalled mail. */
	if (!features_allow(FEATURE_LEVEL_9))
		return op_fail(op, ERR_INVALID,
			"a search across mailboxes requires feature level 9; upgrade all nodes");

	user.search.id = uuid_v7();
	log_info(op, "mail-search", FIELD_ID("search", op, user.search.id),
		FIELD_SLICE("by", row->caller), FIELD_SLICE("scope", row->scope),
		FIELD_SLICE("terms", row->terms));
	TRY(search_record_put(op, engine_of(request), &user.search));
	return submit(request, &user, "mail-search");
}

static struct error *start_on_hits(struct admin_request *request, const char *kind)
{
	struct search_user user;
	TRY(open_search(request, &user));
	if (!user.search.row.is_finished)
		return op_fail(&request->op, ERR_INVALID, "the search has not finished");
	return submit(request, &user, kind);
}

static struct error *start_recall(struct admin_request *request)
{
	return start_on_hits(request, "mail-recall");
}

static struct error *start_put_back(struct admin_request *request)
{
	return start_on_hits(request, "mail-put-back");
}

/* The task's findings can name accounts of other domains, so only the operator gets the
 * findings. */
static struct error *follow_task(struct admin_request *request)
{
	struct search_user user;
	struct task_entry entry;
	struct uuid id = {0};
	TRY(open_search(request, &user));
	uuid_parse(request->parts[4], &id);
	TRY(task_get(&request->op, engine_of(request), id, &entry));
	if (!slice_equal_nocase(entry.task.subject, request->parts[2]))
		return op_fail(&request->op, ERR_NOT_FOUND, "the search has no such task");
	if (user.rank != RANK_SERVER) {
		entry.task.findings = SLICE_NONE;
		entry.task.findings_left_out = 0;
	}
	admin_answer_task(request, &entry);
	return NULL;
}

/* ---- Searches ---- */

static json_t *search_json(struct op *op, const struct search_record *search)
{
	const struct stored_search *row = &search->row;
	json_t *terms = json_array();
	for (struct slice rest = row->terms, term; slice_split(&rest, '\n', &term);)
		json_array_append_new(terms, admin_json_text(term));
	return json_pack("{s:s, s:I, s:o, s:o, s:o, s:I, s:b, s:b, s:b, s:I, s:I, s:I, s:I, s:I}",
		"search", uuid_text(&op->arena, search->id), "created_us",
		(json_int_t)uuid_made_at_us(search->id), "by", admin_json_text(row->caller),
		"scope", admin_json_text(row->scope), "terms", terms, "since_us",
		(json_int_t)row->since_us, "deleted", row->includes_deleted, "finished",
		row->is_finished, "complete",
		row->is_finished && !row->unreadable && !row->failed && !row->withheld, "hits",
		(json_int_t)row->hits, "read", (json_int_t)row->read, "unreadable",
		(json_int_t)row->unreadable, "failed", (json_int_t)row->failed, "withheld",
		(json_int_t)row->withheld);
}

static struct error *show_search(struct admin_request *request)
{
	struct search_user user;
	TRY(open_search(request, &user));
	request->answer = search_json(&request->op, &user.search);
	return NULL;
}

static struct error *list_searches(struct admin_request *request)
{
	const struct search_user user = user_of(request);
	struct search_record *searches;
	size_t count;
	TRY(search_record_list(&request->op, engine_of(request), LISTED_MAX, &searches, &count));
	json_t *list = json_array();
	request->answer = json_pack("{s:o}", "searches", list);
	for (size_t i = 0; i < count; i++) {
		bool may;
		TRY(may_use(request, &user, &searches[i], &may));
		if (may)
			json_array_append_new(list, search_json(&request->op, &searches[i]));
	}
	return NULL;
}

static struct error *count_waiting(struct admin_request *request)
{
	struct search_user user;
	struct waiting_copies copies;
	TRY(open_search(request, &user));
	TRY(search_count_waiting(&request->op, &user, request->context->queue, &copies));
	request->answer = json_pack("{s:I, s:I, s:b}", "queued", (json_int_t)copies.queued,
		"quarantined", (json_int_t)copies.quarantined, "complete", copies.is_complete);
	return NULL;
}

/* ---- Hits ---- */

static struct error *add_hit(
	struct op *op, const struct search_user *user, const struct search_hit *hit, json_t *list)
{
	const struct mail_search_hit *row = &hit->row;
	struct reached_account account;
	struct message_title title;
	struct alias_info forward;
	char digest[SHA256_HEX_SIZE + 1] = "";
	TRY(search_reach(op, user, (struct account_id){row->account}, &account));
	if (account.reach != REACH_INSIDE)
		return NULL;

	TRY(message_title_get(op, user->store, (struct message_id){row->message}, &title));
	struct error *no_forward = forward_get(op, user->accounts, account.address, &forward);
	if (error_is_temporary(no_forward))
		return no_forward;
	if (row->sha256.len == SHA256_SIZE)
		sha256_hex((const uint8_t *)row->sha256.ptr, digest);
	json_array_append_new(list,
		json_pack("{s:s, s:o, s:o, s:o, s:o, s:I, s:I, s:s, s:b, s:b, s:b, s:b, s:b, s:s}",
			"id", uuid_text(&op->arena, hit->id), "address",
			admin_json_text(account.address), "mailbox", admin_json_text(row->path),
			"from", admin_json_text(title.from), "subject",
			admin_json_text(title.subject), "received_us", (json_int_t)row->received_us,
			"bytes", (json_int_t)row->size, "sha256", digest, "read",
			row->flags & FLAG_SEEN, "answered", row->flags & FLAG_ANSWERED, "deleted",
			row->was_deleted, "copy", row->is_copy, "forwards",
			!no_forward && !account.is_removed, "state", states[row->state]));
	return NULL;
}

static struct error *list_hits(struct admin_request *request)
{
	struct op *op = &request->op;
	const struct slice cursor = admin_argument(request, "after");
	struct search_user user;
	struct search_hit *hits;
	struct uuid after = {0};
	size_t count = 0;
	TRY(open_search(request, &user));
	if (cursor.len && !uuid_parse(cursor, &after))
		return op_fail(op, ERR_INVALID, "after must be the next of a response");

	struct admin_page page = admin_page_begin(request);
	struct error *err = search_hits_list(
		op, engine_of(request), user.search.id, after, page.limit + 1, &hits, &count);
	page.has_more = count > page.limit;
	count = MIN_OF(count, page.limit);
	const struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; !err && i < count; i++)
		err = op_release(op, mark, add_hit(op, &user, &hits[i], page.items));
	if (!err && count)
		page.last = slice_from_cstr(uuid_text(&op->arena, hits[count - 1].id));

	const size_t withheld = count - json_array_size(page.items);
	admin_page_end(request, &page, "hits");
	json_object_set_new(request->answer, "withheld", json_integer((json_int_t)withheld));
	return err;
}

static struct error *download_hit(struct admin_request *request)
{
	struct op *op = &request->op;
	struct search_user user;
	struct search_hit hit;
	struct reached_account reached;
	struct slice bytes;
	struct uuid id = {0};
	TRY(open_search(request, &user));
	uuid_parse(request->parts[4], &id);
	TRY(search_hit_get(op, engine_of(request), user.search.id, id, &hit));
	const struct account_id account = {hit.row.account};
	TRY(search_reach(op, &user, account, &reached));
	if (reached.reach != REACH_INSIDE)
		return op_fail(op, ERR_DENIED, "the account is no longer within the search");

	TRY(vault_read_anywhere(
		op, user.store, account, (struct message_id){hit.row.message}, &bytes));
	buf_append(&request->text, bytes);
	request->content_type = "application/octet-stream";
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"POST", "v1/mail-searches", ADMIN_ADMIN, ADMIN_SCOPE_IS_OWN, 201, start_search, "Starts a task that searches the mailboxes of a domain, a tenant or the server", NULL, new_search_fields, started_fields},
	{"GET", "v1/mail-searches", ADMIN_ADMIN, ADMIN_SCOPE_IS_OWN, 200, list_searches, "Lists those of the newest 1,000 searches that the caller could make", NULL, NULL, searches_fields},
	{"GET", "v1/mail-searches/{search}", ADMIN_ADMIN, ADMIN_SCOPE_IS_OWN, 200, show_search, "Shows a search, and whether its result is complete", NULL, NULL, search_fields},
	{"GET", "v1/mail-searches/{search}/hits", ADMIN_ADMIN, ADMIN_SCOPE_IS_OWN, 200, list_hits, "Lists the hits of a search", NULL, NULL, hits_fields, .is_paged = true, .is_audited = true},
	{"GET", "v1/mail-searches/{search}/hits/{hit}", ADMIN_ADMIN, ADMIN_SCOPE_IS_OWN, 200, download_hit, "Returns the content of a hit", NULL, NULL, NULL, "application/octet-stream", .is_audited = true},
	{"GET", "v1/mail-searches/{search}/waiting", ADMIN_ADMIN, ADMIN_SCOPE_IS_OWN, 200, count_waiting, "Counts the matching mail in the queue and the repositories, which a recall leaves", NULL, NULL, waiting_fields},
	{"GET", "v1/mail-searches/{search}/tasks/{task}", ADMIN_ADMIN, ADMIN_SCOPE_IS_OWN, 200, follow_task, "Shows the progress of a search, a recall or a put-back", NULL, NULL, admin_task_fields},
	{"POST", "v1/mail-searches/{search}/recall", ADMIN_ADMIN, ADMIN_SCOPE_IS_OWN, 201, start_recall, "Starts a task that removes the hits and their copies, so that users cannot restore them", NULL, NULL, started_fields},
	{"POST", "v1/mail-searches/{search}/put-back", ADMIN_ADMIN, ADMIN_SCOPE_IS_OWN, 201, start_put_back, "Starts a task that reverses the recall", NULL, NULL, started_fields},
};
/* clang-format on */
const struct admin_routes admin_mail_search_routes = ADMIN_ROUTES(routes);
