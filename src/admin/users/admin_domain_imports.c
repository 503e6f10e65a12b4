/* Routes that import the users of a domain from another IMAP service, and report each user's
 * progress and findings. The users come from a CSV file, or are all users of the domain. Before the
 * task is submitted, each user's name at the source is checked against earlier imports and against
 * the other users, so that no user gets another's mail. The task runs on this node, which keeps the
 * credentials. */

#include <stdlib.h>

#include "base/ascii.h"
#include "admin/users/admin_imports.h"
#include "base/hash_map.h"
#include "format/text/encoding.h"
#include "jobs/migrate/domain/user_map.h"
#include "jobs/task/import_domain_kind.h"
#include "jobs/task/runner.h"
#include "users/directory/accounts.h"

#define USERS_PER_PAGE 500

static const struct admin_field request_fields[] = {
	ADMIN_IMPORT_SERVER_FIELDS,
	{"master", ADMIN_TEXT, "A user there who may log in for every other", ADMIN_OPTIONAL, 1,
		320},
	{"tenant", ADMIN_TEXT, "Instead, for Microsoft 365: the directory's ID or domain",
		ADMIN_OPTIONAL, 1, 255},
	{"client_id", ADMIN_TEXT, "With tenant, the application's ID", ADMIN_OPTIONAL, 1, 320},
	{"google", ADMIN_BOOL, "Instead, whether to use a Google service account", ADMIN_OPTIONAL},
	{"password", ADMIN_TEXT,
		"The master's password, the client secret, or the service account's JSON key; kept "
		"on this node until the task ends",
		0, 1, DOMAIN_IMPORT_SECRET_MAX},
	{"token_url", ADMIN_TEXT, "Where tokens come from; default: the provider's", ADMIN_OPTIONAL,
		1, 1000},
	{"users", ADMIN_BASE64,
		"A CSV file of old names and new addresses; default: all users, under their "
		"earlier old names or their addresses",
		ADMIN_OPTIONAL},
	{"skip", ADMIN_TEXTS, "Users who have no mail to import", ADMIN_OPTIONAL, 1, 320},
	ADMIN_IMPORT_MAILBOX_FIELDS,
	{"at_once", ADMIN_NUMBER, "How many users are imported at a time; default 8",
		ADMIN_OPTIONAL, 1, DOMAIN_IMPORT_AT_ONCE_MAX},
	{"rate", ADMIN_NUMBER,
		"Maximum messages per second of all users; 0 uses the configured rate",
		ADMIN_OPTIONAL, 0, UINT32_MAX},
	{0},
};

static const char *const states[] = {
	"unfinished", "done", "failed", "partial", "skipped", "not_imported", NULL};
static const struct admin_field user_fields[] = {
	{"address", ADMIN_TEXT, "The user"},
	{"old_name", ADMIN_TEXT, "The user at the source"},
	{"state", ADMIN_TEXT, "With done, single messages may still have failed",
		.choices = states},
	{"counts", ADMIN_COUNTS, "As in the task"},
	{"findings", ADMIN_NUMBER, "The number of findings"},
	{"error", ADMIN_TEXT, "Why the import waits or has failed; empty: it does not"},
	{"retry_us", ADMIN_TIME, "Until when it waits", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field users_fields[] = {
	{"users", ADMIN_LIST, "All users, each with the last import", .fields = user_fields}, {0}};

static const char *const results[] = {"failed", "different", "left_out", "note", NULL};
static const struct admin_field finding_fields[] = {
	{"result", ADMIN_TEXT, "Only the first two are faults", .choices = results},
	{"folder", ADMIN_TEXT, "At the source; empty if the reason names its subject"},
	{"uid", ADMIN_NUMBER, "The message's UID there", ADMIN_OPTIONAL},
	{"received_us", ADMIN_TIME, "The message's date there", ADMIN_OPTIONAL},
	{"reason", ADMIN_TEXT, "What happened"},
	{0},
};
static const struct admin_field findings_fields[] = {
	{"findings", ADMIN_LIST, "Oldest first", .fields = finding_fields}, {0}};

static struct engine *engine_of(struct admin_request *request)
{
	return mail_store_engine(request->context->store);
}

/* ---- Submitting ---- */

static bool is_tenant(struct slice name)
{
	return ascii_all_alnum_or(name, ".-");
}

static struct error *read_plan(struct admin_request *request, struct domain_submission *submission)
{
	struct op *op = &request->op;
	const struct slice master = admin_text_field(request, "master"),
			   tenant = admin_text_field(request, "tenant");
	const struct slice client = admin_text_field(request, "client_id");
	const bool is_google = json_is_true(json_object_get(request->body, "google"));
	const uint32_t at_once = (uint32_t)admin_number_field(request, "at_once");
	if ((master.len != 0) + (tenant.len != 0) + is_google != 1 || !tenant.len != !client.len)
		return op_fail(op, ERR_INVALID,
			"give either a master user, or Microsoft's tenant and client ID, or "
			"Google's service account");
	if (!is_tenant(tenant))
		return op_fail(op, ERR_INVALID,
			"the tenant must be the directory's ID or one of its domains");

	struct domain_plan *plan = &submission->plan;
	*plan = (struct domain_plan){.source = admin_import_source(request),
		.login = is_google    ? LOGIN_GOOGLE
			 : tenant.len ? LOGIN_MICROSOFT
				      : LOGIN_MASTER,
		.token_url = admin_text_field(request, "token_url"),
		.only_compares = json_is_true(json_object_get(request->body, "compare")),
		.at_once = at_once ? at_once : DOMAIN_IMPORT_AT_ONCE_DEFAULT};
	plan->source.user = master.len ? master : client;
	if (tenant.len && !plan->token_url.len)
		plan->token_url = slice_printf(&op->arena,
			"https://login.microsoftonline.com/" SLICE_FMT "/oauth2/v2.0/token",
			SLICE_ARG(tenant));
	submission->secret = admin_text_field(request, "password");
	submission->rate = (uint32_t)admin_number_field(request, "rate");
	return domain_plan_check(op, plan, submission->secret);
}

struct choice {
	struct chosen_user *users;
	size_t count;
	struct hash_map addresses, old_names; /* the names in the file's rows so far */
};

static struct error *choose_all(
	struct admin_request *request, struct slice domain, struct choice *choice)
{
	struct op *op = &request->op;
	struct list_part part = {.domain = domain, .limit = USERS_PER_PAGE};
	do {
		struct user_info *users;
		size_t count;
		part.after = part.last;
		TRY(user_list(op, request->context->accounts, &part, &users, &count));
		for (size_t i = 0; i < count; i++)
			if (!users[i].is_leaving)
				*ARENA_PUSH(&op->arena, choice->users, choice->count) =
					(struct chosen_user){users[i].address, users[i].address,
						users[i].account};
	} while (part.has_more);
	return choice->count
		       ? NULL
		       : op_fail(op, ERR_INVALID, "the domain has no users; create them first");
}

static bool is_user_of(const struct user_info *user, struct slice domain)
{
	return !user->is_leaving &&
	       slice_equal(
		       slice_from(user->address, slice_find_char(user->address, '@') + 1), domain);
}

/* A name that occurs twice is most likely a mistake, which would give one user another's mail. */
static struct error *choose_row(struct admin_request *request, struct slice domain,
	const struct mapped_user *row, struct choice *choice)
{
	struct op *op = &request->op;
	struct user_info user;
	struct error *err = user_get(op, request->context->accounts, row->address, &user);
	if (err && err->kind != ERR_NOT_FOUND && err->kind != ERR_INVALID)
		return err;
	if (err || !is_user_of(&user, domain))
		return op_fail(op, ERR_INVALID,
			"line %zu: " SLICE_FMT " is not a user of " SLICE_FMT, row->line,
			SLICE_ARG(row->address), SLICE_ARG(domain));
	if (hash_map_put(&choice->addresses, user.address, choice) ||
		hash_map_put(&choice->old_names, lower_ascii(op, row->old_name), choice))
		return op_fail(op, ERR_INVALID,
			"line %zu repeats a name or an address of an earlier line", row->line);
	*ARENA_PUSH(&op->arena, choice->users, choice->count) =
		(struct chosen_user){user.address, row->old_name, user.account};
	return NULL;
}

static struct error *choose_from_file(
	struct admin_request *request, struct slice domain, struct choice *choice)
{
	struct op *op = &request->op;
	struct mapped_user *rows;
	struct slice file;
	size_t count, doubtful_line;
	if (!base64_decode(&op->arena, admin_text_field(request, "users"), &file))
		return op_fail(op, ERR_INVALID, "\"users\" must be base64");
	TRY(user_map_parse(op, file, &rows, &count, &doubtful_line));
	if (doubtful_line)
		request->warning = arena_printf(&op->arena,
			"line %zu of the file was taken for a header; if it names a user, correct "
			"the address and repeat the import",
			doubtful_line);

	struct error *err = NULL;
	for (size_t i = 0; i < count && !err; i++)
		err = choose_row(request, domain, &rows[i], choice);
	hash_map_done(&choice->addresses);
	hash_map_done(&choice->old_names);
	return err;
}

/* Returns the user's last import if the account has imported mail under that import's old name.
 * Otherwise ret_last->old_name is empty. */
static struct error *find_used_name(
	struct admin_request *request, struct account_id account, struct import_progress *ret_last)
{
	struct user_progress last;
	bool is_found, has_mail = false;
	TRY(user_progress_get(&request->op, engine_of(request), account, &is_found, &last));
	if (is_found)
		TRY(import_has_used_name(&request->op, request->context->store, account,
			last.row.old_name, &has_mail));
	*ret_last = has_mail ? last.row : (struct import_progress){0};
	return NULL;
}

/* Makes the user keep the old name of earlier imports. Mail from a second name would be another
 * person's, or the same mail again. */
static struct error *keep_old_name(struct admin_request *request,
	const struct import_request *source, struct chosen_user *user)
{
	struct op *op = &request->op;
	struct user_progress last;
	struct import_progress used;
	struct slice earlier;
	bool is_found;
	TRY(user_progress_get(op, engine_of(request), user->account, &is_found, &last));
	TRY(find_used_name(request, user->account, &used));

	const bool has_file = json_object_get(request->body, "users") != NULL;
	const bool is_same_host = slice_equal_nocase(last.row.host, source->host);
	if (!has_file && is_same_host)
		user->old_name = last.row.old_name;
	else if (!has_file && used.old_name.len)
		return op_fail(op, ERR_INVALID,
			SLICE_FMT " has mail from " SLICE_FMT "; name the host in the same way, or "
				  "all of it comes again. For a second source, give --users",
			SLICE_ARG(user->address), SLICE_ARG(used.host));

	TRY(import_earlier_name(
		op, request->context->store, user->account, source, user->old_name, &earlier));
	if (!earlier.len && is_same_host)
		earlier = used.old_name;
	if (earlier.len && !slice_equal_nocase(earlier, user->old_name))
		return op_fail(op, ERR_INVALID,
			SLICE_FMT " has mail from " SLICE_FMT " at this host, not from " SLICE_FMT
				  "; give that name with --users, or first run holdfastctl import "
				  "forget " SLICE_FMT,
			SLICE_ARG(user->address), SLICE_ARG(earlier), SLICE_ARG(user->old_name),
			SLICE_ARG(user->address));
	if (earlier.len)
		user->old_name = earlier;
	return NULL;
}

static struct error *keep_old_names(
	struct admin_request *request, const struct import_request *source, struct choice *choice)
{
	struct op *op = &request->op;
	for (size_t i = 0; i < choice->count; i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(keep_old_name(request, source, &choice->users[i]));
		char *name = heap_cstr(choice->users[i].old_name);
		arena_release(&op->arena, mark);
		choice->users[i].old_name = arena_dup(&op->arena, slice_from_cstr(name));
		free(name);
	}
	return NULL;
}

static struct error *refuse_shared_name(
	struct op *op, struct slice first, const struct chosen_user *second)
{
	return op_fail(op, ERR_INVALID,
		SLICE_FMT " and " SLICE_FMT " would both get the mail of " SLICE_FMT
			  "; give --users, or --skip " SLICE_FMT,
		SLICE_ARG(first), SLICE_ARG(second->address), SLICE_ARG(second->old_name),
		SLICE_ARG(second->address));
}

/* Refuses if a user of this run, in `by_name`, has the old name under which `owner` has imported
 * mail. */
static struct error *refuse_name_of(struct admin_request *request, struct slice host,
	const struct hash_map *by_name, const struct chosen_user *owner)
{
	struct import_progress used;
	TRY(find_used_name(request, owner->account, &used));
	const struct chosen_user *user =
		used.old_name.len && slice_equal_nocase(used.host, host)
			? hash_map_find(by_name, lower_ascii(&request->op, used.old_name))
			: NULL;
	return user && !ID_EQUAL(user->account, owner->account)
		       ? refuse_shared_name(&request->op, owner->address, user)
		       : NULL;
}

/* Refuses if two users would import from the same name at the source. All users of the domain are
 * checked, because one user's address may be the old name of another who is not part of this
 * run. */
static struct error *require_distinct_names(struct admin_request *request, struct slice domain,
	struct slice host, const struct choice *choice)
{
	struct op *op = &request->op;
	struct choice all = {0};
	struct hash_map by_name = {0};
	struct error *err = choose_all(request, domain, &all);
	for (size_t i = 0; i < choice->count && !err; i++) {
		struct chosen_user *user = &choice->users[i];
		const struct chosen_user *other =
			hash_map_put(&by_name, lower_ascii(op, user->old_name), user);
		if (other)
			err = slice_equal_nocase(other->address, other->old_name)
				      ? refuse_shared_name(op, user->address, other)
				      : refuse_shared_name(op, other->address, user);
	}

	for (size_t i = 0; i < all.count && !err; i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		err = op_release(op, mark, refuse_name_of(request, host, &by_name, &all.users[i]));
	}
	hash_map_done(&by_name);
	return err;
}

/* Moves the users that the request skips from `choice` to `skipped`. */
static struct error *take_skipped(struct admin_request *request, struct slice domain,
	struct choice *choice, struct choice *skipped)
{
	struct op *op = &request->op;
	const json_t *list = json_object_get(request->body, "skip");
	for (size_t i = 0; i < json_array_size(list); i++) {
		const struct slice address =
			slice_from_cstr(json_string_value(json_array_get(list, i)));
		struct user_info user;
		size_t kept = 0;
		TRY(user_get(op, request->context->accounts, address, &user));
		if (!is_user_of(&user, domain))
			return op_fail(op, ERR_INVALID, SLICE_FMT " is not a user of " SLICE_FMT,
				SLICE_ARG(address), SLICE_ARG(domain));
		TRY(task_import_domain_refuse_beside(
			op, engine_of(request), user.address, user.account));
		*ARENA_PUSH(&op->arena, skipped->users, skipped->count) =
			(struct chosen_user){.account = user.account};
		for (size_t k = 0; k < choice->count; k++)
			if (!ID_EQUAL(choice->users[k].account, user.account))
				choice->users[kept++] = choice->users[k];
		choice->count = kept;
	}
	return choice->count ? NULL : op_fail(op, ERR_INVALID, "every user is skipped");
}

static struct error *submit_task(void *request, const struct task_request *task)
{
	return admin_submit_task(request, task);
}

static struct error *submit(struct admin_request *request)
{
	struct op *op = &request->op;
	struct domain_submission submission = {.submit = submit_task, .context = request};
	struct domain_info domain;
	struct choice choice = {0}, skipped = {0};
	if (!task_runner_takes_tasks(request->context->tasks))
		return op_fail(op, ERR_INVALID,
			"the import runs on the node that gets its credentials, and this one runs "
			"no tasks (tasks.at_once)");
	TRY(domain_get(op, request->context->accounts, request->parts[2], &domain));
	TRY(read_plan(request, &submission));
	TRY((json_object_get(request->body, "users") ? choose_from_file : choose_all)(
		request, domain.name, &choice));
	TRY(take_skipped(request, domain.name, &choice, &skipped));
	TRY(keep_old_names(request, &submission.plan.source, &choice));
	TRY(require_distinct_names(request, domain.name, submission.plan.source.host, &choice));

	for (size_t i = 0; i < skipped.count; i++)
		TRY(user_progress_skip(op, engine_of(request), skipped.users[i].account));
	submission.domain = domain.name;
	submission.users = choice.users;
	submission.user_count = choice.count;
	return task_import_domain_submit(op, engine_of(request), &submission);
}

/* ---- The report ---- */

static json_t *optional_number(uint64_t number)
{
	return number ? json_integer((json_int_t)number) : NULL;
}

static const char *state_of(const struct import_progress *row)
{
	if (row->state == USER_SKIPPED)
		return "skipped";
	if (uuid_equal(row->run, (struct uuid){0}))
		return "not_imported";
	if (row->state == USER_DONE)
		return row->is_partial ? "partial" : "done";
	return row->state == USER_FAILED ? "failed" : "unfinished";
}

static json_t *user_json(struct slice address, const struct user_progress *progress)
{
	const struct import_progress *row = &progress->row;
	json_t *counts = json_pack("{s:I}", "total", (json_int_t)row->total);
	for (size_t i = 0; i < DOMAIN_IMPORT_SUMS; i++)
		json_object_set_new(counts, task_import_domain_counts[i],
			json_integer((json_int_t)progress->counts[task_import_domain_sums[i]]));
	return json_pack("{s:o, s:o, s:s, s:o, s:I, s:o, s:o*}", "address",
		admin_json_text(address), "old_name", admin_json_text(row->old_name), "state",
		state_of(row), "counts", counts, "findings", (json_int_t)row->finding_count,
		"error", admin_json_text(row->trouble), "retry_us", optional_number(row->retry_us));
}

static struct error *add_users(
	struct admin_request *request, struct slice domain, struct admin_page *page)
{
	struct op *op = &request->op;
	struct list_part part = {.domain = domain, .after = page->after, .limit = page->limit};
	struct user_info *users;
	size_t count;
	TRY(user_list(op, request->context->accounts, &part, &users, &count));
	for (size_t i = 0; i < count; i++) {
		struct user_progress progress;
		bool is_found;
		TRY(user_progress_get(
			op, engine_of(request), users[i].account, &is_found, &progress));
		if (is_found || !users[i].is_leaving)
			admin_page_add(
				page, users[i].address, user_json(users[i].address, &progress));
	}
	page->has_more = part.has_more;
	page->last = part.last;
	return NULL;
}

static struct error *list_users(struct admin_request *request)
{
	struct domain_info domain;
	TRY(domain_get(&request->op, request->context->accounts, request->parts[2], &domain));
	struct admin_page page = admin_page_begin(request);
	struct error *err = add_users(request, domain.name, &page);
	admin_page_end(request, &page, "users");
	return err;
}

static json_t *finding_json(const struct import_finding *finding)
{
	const size_t result = finding->what == IMPORT_FAILED        ? 0
			      : finding->what == IMPORT_DIFFERENCES ? 1
			      : finding->what == IMPORT_LEFT_OUT    ? 2
								    : 3;
	return json_pack("{s:s, s:o, s:o*, s:o*, s:o}", "result", results[result], "folder",
		admin_json_text(finding->folder), "uid", optional_number(finding->uid),
		"received_us", optional_number(finding->date_us), "reason",
		admin_json_text(finding->reason));
}

static struct error *add_findings(
	struct admin_request *request, struct account_id account, struct admin_page *page)
{
	struct op *op = &request->op;
	struct user_progress progress = {0};
	struct import_finding *findings;
	uint32_t first = 0;
	bool is_found;
	if (page->after.len && !slice_parse_u32(page->after, &first))
		return op_fail(
			op, ERR_INVALID, "\"after\" must be the \"next\" of the previous page");
	TRY(user_progress_get(op, engine_of(request), account, &is_found, &progress));

	const size_t left = progress.row.finding_count - MIN_OF(first, progress.row.finding_count);
	const size_t count = MIN_OF(left, page->limit);
	TRY(user_progress_findings(op, engine_of(request), account, first, count, &findings));
	for (size_t i = 0; i < count; i++)
		admin_page_add(page, slice_printf(&op->arena, "%zu", first + i + 1),
			finding_json(&findings[i]));
	page->has_more = count < left;
	return NULL;
}

static struct error *list_findings(struct admin_request *request)
{
	struct user_info user;
	TRY(admin_path_user(request, &user));
	struct admin_page page = admin_page_begin(request);
	struct error *err = add_findings(request, user.account, &page);
	admin_page_end(request, &page, "findings");
	return err;
}

/* Only a caller without a domain restriction may make this server connect to other hosts. */
/* clang-format off */
static const struct admin_route routes[] = {
	{"POST", "v1/domains/{domain}/imports", ADMIN_ADMIN, ADMIN_SERVER, 201, submit, "Starts a task that imports the domain's users from another IMAP service", NULL, request_fields, admin_task_id_fields},
	{"GET", "v1/domains/{domain}/imports", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, list_users, "Lists how far that has come with each user", NULL, NULL, users_fields, NULL, true},
	{"GET", "v1/users/{address}/imports/findings", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, list_findings, "Lists what the last import of the domain did not bring for a user", NULL, NULL, findings_fields, NULL, true},
};
/* clang-format on */
const struct admin_routes admin_domain_import_routes = ADMIN_ROUTES(routes);
