/* Routes for moving users from the old server. */

#include "users/directory/moving/old_server.h"
#include "admin/admin_private.h"
#include "jobs/migrate/move/move.h"
#include "jobs/task/task.h"
#include "format/imap/imap_list_match.h"
#include "mta/transport/routes.h"
#include "mta/transport/settings.h"

static const char *const states[] = {
	"here", "old-server", "copying", "switching", "moved", "finished", NULL};

static const struct admin_field move_fields[] = {
	{"address", ADMIN_TEXT, "The user"},
	{"state", ADMIN_TEXT,
		"Where the user lives. After \"moved\", mail is still fetched from the old server",
		.choices = states},
	{"messages", ADMIN_NUMBER, "Messages here"},
	{"total", ADMIN_NUMBER, "Messages on the old server in the latest pass"},
	{"switched_us", ADMIN_TIME, "When the user was switched", ADMIN_NULLABLE},
	{"locked_out_ms", ADMIN_NUMBER, "How long logins had to wait for the switch",
		ADMIN_NULLABLE},
	{"error", ADMIN_TEXT, "Why the last move stopped; empty if it did not"},
	{"differences", ADMIN_TEXTS, "What has stopped the move, or was accepted"},
	{"notes", ADMIN_TEXTS, "What else the last move or dry run has found"},
	{0},
};
static const struct admin_field list_query[] = {
	{"domain", ADMIN_TEXT, "Only users of this domain", ADMIN_OPTIONAL, 1, 320},
	{0},
};
static const struct admin_field list_fields[] = {
	{"moves", ADMIN_LIST, "Users who are marked, or have been moved", .fields = move_fields},
	{0},
};
static const struct admin_field run_fields[] = {
	{"accept", ADMIN_BOOL, "Switch despite the differences that the last move listed",
		ADMIN_OPTIONAL},
	{"dry_run", ADMIN_BOOL, "Only report what would stop the move", ADMIN_OPTIONAL},
	{"copy_only", ADMIN_BOOL, "Copy, and leave the switch for later", ADMIN_OPTIONAL},
	{"exclude", ADMIN_TEXTS, "Patterns of folders that are not copied, with * and %",
		ADMIN_OPTIONAL, 1, 1000},
	{0},
};
static const struct admin_field force_query[] = {
	{"force", ADMIN_BOOL, "Give up the mail and the addresses that are left on the old server",
		ADMIN_OPTIONAL},
	{0},
};

static json_t *lines_json(struct slice lines)
{
	json_t *list = json_array();
	struct slice line;
	while (slice_split(&lines, '\n', &line) && line.len)
		json_array_append_new(list, admin_json_text(line));
	return list;
}

static const char *state_name(enum residence_state state, const struct move_record *record)
{
	if (state == LIVES_HERE)
		return record->switched_us ? "finished" : "here";
	if (state == LIVES_AWAY)
		return record->is_running ? "copying" : "old-server";
	return state == LIVES_HELD ? "switching" : "moved";
}

/* Describes a user's move. Unless `is_wanted`, *ret_move is NULL for a user who is not part of any
 * move. */
static struct error *describe(
	struct admin_request *request, struct slice address, bool is_wanted, json_t **ret_move)
{
	struct op *op = &request->op;
	struct residence user;
	struct move_record record;
	struct quota quota;
	*ret_move = NULL;
	TRY(residence_get(op, request->context->accounts, address, &user));
	if (!user.has_user)
		return is_wanted ? op_fail(op, ERR_NOT_FOUND, "no such user") : NULL;
	if (!is_wanted && !old_server_is_set() && user.state == LIVES_HERE)
		return NULL;
	TRY(move_record_read(op, request->context->store, user.account, &record));
	if (!is_wanted && user.state == LIVES_HERE && !record.switched_us)
		return NULL;
	TRY(mailbox_quota(op, request->context->store, user.account, &quota));
	bool has_switched = record.switched_us && !lives_on_old_server(user.state);
	*ret_move = json_pack("{s:o, s:s, s:I, s:I, s:o?, s:o?, s:o, s:o, s:o}", "address",
		admin_json_text(user.address), "state", state_name(user.state, &record), "messages",
		(json_int_t)quota.used_count, "total", (json_int_t)record.total, "switched_us",
		has_switched ? json_integer((json_int_t)record.switched_us) : NULL, "locked_out_ms",
		has_switched ? json_integer((json_int_t)record.locked_out_ms) : NULL, "error",
		admin_json_text(record.error), "differences", lines_json(record.differences),
		"notes", lines_json(record.notes));
	return NULL;
}

static struct error *get_move(struct admin_request *request)
{
	return describe(request, request->parts[2], true, &request->answer);
}

static struct error *list_moves(struct admin_request *request)
{
	struct user_info *users;
	size_t count;
	struct admin_page page = admin_page_begin(request);
	struct list_part part = admin_list_part(request, &page);
	struct error *err =
		user_list(&request->op, request->context->accounts, &part, &users, &count);
	for (size_t i = 0; !err && i < count; i++) {
		json_t *move = NULL;
		if (!users[i].is_leaving)
			err = describe(request, users[i].address, false, &move);
		if (move)
			admin_page_add(&page, users[i].address, move);
	}
	page.has_more = part.has_more;
	page.last = part.last;
	admin_page_end(request, &page, "moves");
	return err;
}

static struct error *submit(struct admin_request *request, struct move_order order)
{
	struct op *op = &request->op;
	struct accounts *accounts = request->context->accounts;
	struct slice name = request->parts[2];
	struct address address = {.domain = name};
	struct domain_info domain;
	order.forces = slice_equal(admin_argument(request, "force"), SLICE("true"));
	order.relays_by_smtp = transport_config.old_protocol == ROUTE_SMTP;
	if (!old_server_is_set() && order.action != MOVE_UNMARK)
		return op_fail(op, ERR_INVALID, "there is no old server; set move.imap");
	if (slice_find_char(name, '@') < name.len)
		TRY(address_normalise(op, accounts, name, &address));
	TRY(domain_get(op, accounts, address.domain, &domain));
	return admin_submit_task(
		request, &(struct task_request){.kind = SLICE("move"),
				 .subject = address.text.len ? address.text : domain.name,
				 .input = move_order_encode(&op->arena, &order)});
}

static struct error *read_excluded(struct admin_request *request, struct slice *ret_lines)
{
	struct op *op = &request->op;
	const json_t *list = json_object_get(request->body, "exclude");
	struct buf lines = buf_in(&op->arena);
	if (json_array_size(list) > IMPORT_PATTERNS_MAX)
		return op_fail(op, ERR_INVALID, "more than %d patterns", IMPORT_PATTERNS_MAX);
	for (size_t i = 0; i < json_array_size(list); i++) {
		struct slice pattern = slice_from_cstr(json_string_value(json_array_get(list, i)));
		if (!pattern.len || slice_find_char(pattern, '\n') < pattern.len)
			return op_fail(op, ERR_INVALID, "a pattern must be one line");
		if (imap_list_match(pattern, SLICE("INBOX")))
			return op_fail(op, ERR_INVALID, "INBOX cannot be excluded");
		buf_printf(&lines, SLICE_FMT "\n", SLICE_ARG(pattern));
	}
	*ret_lines = buf_as_slice(&lines);
	return NULL;
}

static struct error *run_move(struct admin_request *request)
{
	bool accepts = json_is_true(json_object_get(request->body, "accept"));
	bool is_dry = json_is_true(json_object_get(request->body, "dry_run"));
	bool only_copies = json_is_true(json_object_get(request->body, "copy_only"));
	struct move_order order = {accepts       ? MOVE_ACCEPT
				   : is_dry      ? MOVE_DRY_RUN
				   : only_copies ? MOVE_COPY
						 : MOVE_RUN};
	if (accepts + is_dry + only_copies > 1)
		return op_fail(&request->op, ERR_INVALID,
			"only one of \"accept\", \"dry_run\" and \"copy_only\" can be given");
	TRY(read_excluded(request, &order.excluded));
	return submit(request, order);
}

static struct error *mark(struct admin_request *request)
{
	return submit(request, (struct move_order){MOVE_MARK});
}

static struct error *unmark(struct admin_request *request)
{
	return submit(request, (struct move_order){MOVE_UNMARK});
}

static struct error *finish(struct admin_request *request)
{
	return submit(request, (struct move_order){MOVE_FINISH});
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/moves", ADMIN_READ, ADMIN_QUERY_DOMAIN, 200, list_moves, "Lists the users who live on the old server, or have been moved from it", list_query, NULL, list_fields, .is_paged = true},
	{"GET", "v1/moves/{address}", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_move, "Shows where a user lives, and how far the move has come", NULL, NULL, move_fields},
	{"POST", "v1/moves/{who}/mark", ADMIN_ADMIN, ADMIN_SERVER, 201, mark, "Starts a task that marks a user or a domain as living on the old server", NULL, NULL, admin_task_id_fields},
	{"POST", "v1/moves/{who}/unmark", ADMIN_ADMIN, ADMIN_SERVER, 201, unmark, "Starts a task that removes the mark, and copies nothing", force_query, NULL, admin_task_id_fields},
	{"POST", "v1/moves/{who}/run", ADMIN_ADMIN, ADMIN_SERVER, 201, run_move, "Starts a task that moves a user, or the marked users of a domain", NULL, run_fields, admin_task_id_fields},
	{"POST", "v1/moves/{who}/finish", ADMIN_ADMIN, ADMIN_SERVER, 201, finish, "Starts a task that fetches mail from the old server for the last time", force_query, NULL, admin_task_id_fields},
};
/* clang-format on */
const struct admin_routes admin_move_routes = ADMIN_ROUTES(routes);
