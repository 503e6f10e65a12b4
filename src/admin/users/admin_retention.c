/* The routes for expiry rules and legal holds. Only the server's administrators change a hold. */

#include "format/text/charset.h"
#include "admin/admin_private.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/follow.h"
#include "jobs/task/expire_kind.h"
#include "mail/store/account/expiry_rules.h"

#define AGE_MAX_S (100ULL * 366 * 86400)
#define WHOLE_SERVER SLICE("all")

static const struct admin_field mailbox_query[] = {
	{"mailbox", ADMIN_TEXT, "The folder of the rule", 0, 1, 1000}, {0}};
static const struct admin_field rule_fields[] = {
	{"mailbox", ADMIN_TEXT, "The path of the folder, or a special use such as \\Trash", 0, 1,
		1000},
	{"older_than_s", ADMIN_NUMBER,
		"Delete mail that has been in the folder for this long; 0: never, whatever a wider "
		"scope says",
		0, 0, AGE_MAX_S},
	{0},
};
static const struct admin_field scope_fields[] = {
	{"scope", ADMIN_TEXT, "all, a domain, an address, or the id of a removed user's account"},
	{"hold", ADMIN_BOOL, "Whether a legal hold is set here"},
	{"on_hold", ADMIN_BOOL, "Whether one is set here or in a wider scope"},
	{"rules", ADMIN_LIST, "The expiry rules that are set here", .fields = rule_fields},
	{"summary", ADMIN_TEXT, "The rules in words"},
	{0},
};
static const struct admin_field scopes_fields[] = {
	{"scopes", ADMIN_LIST, "In no order", .fields = scope_fields}, {0}};

struct scope {
	struct slice name;
	/* The scope's own key, then the keys of wider scopes. */
	struct slice keys[RETENTION_SCOPES];
	size_t key_count;
	/* If not nil, an unfinished delete-data has left mail in this account. */
	struct account_id former;
};

static struct engine *engine_of(const struct admin_request *request)
{
	return mail_store_engine(request->context->store);
}

static struct error *account_scope(
	struct admin_request *request, struct account_id account, struct scope *ret_scope)
{
	struct op *op = &request->op;
	struct account_status facts;
	struct user_info user;
	TRY(account_status_get(op, request->context->store, account, &facts));
	retention_scopes(&op->arena, account, facts.address, ret_scope->keys);
	ret_scope->key_count = RETENTION_SCOPES;
	struct error *err = user_get(op, request->context->accounts, facts.address, &user);
	const bool is_current = !err && ID_EQUAL(user.account, account);
	ret_scope->name = is_current ? user.address : ret_scope->keys[0];
	if (is_current)
		ret_scope->former = user.former_account;
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

/* A legal hold outlives its domain, so the domain must exist only when a rule or a hold is being
 * set. */
static struct error *find_scope(
	struct admin_request *request, struct slice name, bool must_exist, struct scope *ret_scope)
{
	struct op *op = &request->op;
	struct user_info user;
	struct domain_info domain;
	*ret_scope = (struct scope){WHOLE_SERVER, {RETENTION_SERVER, RETENTION_SERVER}, 1};
	/* A restricted caller is refused here, because the route's scope check treats WHOLE_SERVER
	 * as the name of a domain. */
	if (slice_equal(name, WHOLE_SERVER))
		return request->caller.domains.len
			       ? op_fail(op, ERR_DENIED, "this token is restricted to one domain")
			       : NULL;
	if (uuid_parse(name, &user.account.uuid))
		return account_scope(request, user.account, ret_scope);
	if (slice_find_char(name, '@') < name.len) {
		TRY(user_get(op, request->context->accounts, name, &user));
		return account_scope(request, user.account, ret_scope);
	}
	TRY(domain_normalise(op, name, &ret_scope->name));
	if (must_exist)
		TRY(domain_get(op, request->context->accounts, ret_scope->name, &domain));
	ret_scope->keys[0] = ret_scope->name;
	ret_scope->key_count = 2;
	return NULL;
}

static struct slice summary_of(struct arena *arena, struct expiry_rules rules)
{
	struct buf text = buf_in(arena);
	for (const struct folder_expiry *rule = rules.items; rule < rules.items + rules.count;
		rule++) {
		const bool is_days = rule->age_s % 86400 == 0;
		buf_printf(&text, "%s" SLICE_FMT, text.len ? ", " : "", SLICE_ARG(rule->folder));
		if (rule->age_s)
			buf_printf(&text, " after %llu %s",
				(unsigned long long)(is_days ? rule->age_s / 86400 : rule->age_s),
				is_days ? "d" : "s");
		else
			buf_printf(&text, " never");
	}
	return buf_as_slice(&text);
}

static struct error *scope_json(
	struct admin_request *request, const struct scope *scope, json_t **ret_json)
{
	struct op *op = &request->op;
	struct expiry_rules rules;
	bool has_hold, is_on_hold;
	TRY(legal_hold_find(op, engine_of(request), scope->keys, 1, &has_hold));
	TRY(legal_hold_find(op, engine_of(request), scope->keys, scope->key_count, &is_on_hold));
	TRY(expiry_rules_get(op, engine_of(request), scope->keys[0], &rules));
	json_t *list = json_array();
	for (size_t i = 0; i < rules.count; i++)
		json_array_append_new(list,
			json_pack("{s:o, s:I}", "mailbox", admin_json_text(rules.items[i].folder),
				"older_than_s", (json_int_t)rules.items[i].age_s));
	*ret_json = json_pack("{s:o, s:b, s:b, s:o, s:o}", "scope", admin_json_text(scope->name),
		"hold", has_hold, "on_hold", is_on_hold, "rules", list, "summary",
		admin_json_text(summary_of(&op->arena, rules)));
	return NULL;
}

static struct error *show_scope(struct admin_request *request)
{
	struct scope scope;
	TRY(find_scope(request, request->parts[2], false, &scope));
	return scope_json(request, &scope, &request->answer);
}

static struct error *add_scope(struct admin_request *request, struct slice key, json_t *list)
{
	struct scope scope;
	json_auto_t *item = NULL;
	struct error *err = find_scope(
		request, slice_equal(key, RETENTION_SERVER) ? WHOLE_SERVER : key, false, &scope);
	/* A scope that does not exist is skipped. An interrupted delete-data can leave a hold for
	 * an account that was never created. */
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	TRY(scope_json(request, &scope, &item));
	if (json_is_true(json_object_get(item, "hold")) ||
		json_array_size(json_object_get(item, "rules")))
		json_array_append(list, item);
	return NULL;
}

static struct error *list_scopes(struct admin_request *request)
{
	struct admin_page page = admin_page_begin(request);
	struct slice *keys;
	size_t count = 0;
	struct error *err = engine_partitions(engine_of(request), &request->op, &retention_table,
		page.after, page.limit, &keys, &count);
	for (size_t i = 0; !err && i < count; i++) {
		err = add_scope(request, keys[i], page.items);
		page.last = keys[i];
	}
	page.has_more = count == page.limit;
	admin_page_end(request, &page, "scopes");
	return err;
}

static struct error *read_folder(struct op *op, struct slice given, struct slice *ret_folder)
{
	if (!utf8_to_nfc(&op->arena, given, ret_folder))
		return op_fail(op, ERR_INVALID, "\"mailbox\" must be UTF-8");
	if (slice_equal_nocase(given, SLICE("INBOX")))
		*ret_folder = SLICE("INBOX");
	if (!slice_starts_with(given, SLICE("\\")))
		return NULL;
	if (!task_expire_special_use(given))
		return op_fail(op, ERR_INVALID,
			"a special use must be \\Archive, \\Drafts, \\Junk, \\Sent or \\Trash");
	char *name = arena_cstr(&op->arena, given);
	name[1] = ascii_upper(name[1]);
	for (char *at = name + 2; *at; at++)
		*at = ascii_lower(*at);
	*ret_folder = slice_from_cstr(name);
	return NULL;
}

static struct error *put_rule(struct admin_request *request)
{
	struct folder_expiry rule = {.age_s = admin_number_field(request, "older_than_s")};
	struct scope scope;
	TRY(find_scope(request, request->parts[2], true, &scope));
	TRY(read_folder(&request->op, admin_text_field(request, "mailbox"), &rule.folder));
	TRY(expiry_rule_set(&request->op, engine_of(request), scope.keys[0], rule));
	return scope_json(request, &scope, &request->answer);
}

static struct error *delete_rule(struct admin_request *request)
{
	struct slice folder;
	struct scope scope;
	TRY(find_scope(request, request->parts[2], false, &scope));
	TRY(read_folder(&request->op, admin_argument(request, "mailbox"), &folder));
	TRY(expiry_rules_remove(&request->op, engine_of(request), scope.keys[0], folder));
	return scope_json(request, &scope, &request->answer);
}

static struct error *change_hold(struct admin_request *request)
{
	const bool is_held = strcmp(request->method, "PUT") == 0;
	struct scope scope;
	TRY(find_scope(request, request->parts[2], is_held, &scope));
	if (is_held && !ID_IS_NIL(scope.former))
		TRY(legal_hold_set(&request->op, engine_of(request),
			slice_from_cstr(uuid_text(&request->op.arena, scope.former.uuid)), true));
	TRY(legal_hold_set(&request->op, engine_of(request), scope.keys[0], is_held));
	return scope_json(request, &scope, &request->answer);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/retention", ADMIN_READ, ADMIN_SERVER, 200, list_scopes, "Lists the scopes that have expiry rules or a legal hold", NULL, NULL, scopes_fields, NULL, true},
	{"GET", "v1/retention/{scope}", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, show_scope, "Shows the expiry rules and the legal hold of the server, a domain or a user", NULL, NULL, scope_fields},
	{"PUT", "v1/retention/{scope}/rules", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, put_rule, "Sets how long mail stays in a folder", NULL, rule_fields, scope_fields},
	{"DELETE", "v1/retention/{scope}/rules", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, delete_rule, "Removes an expiry rule", mailbox_query, NULL, scope_fields},
	{"PUT", "v1/retention/{scope}/hold", ADMIN_ADMIN, ADMIN_SERVER, 200, change_hold, "Sets a legal hold, under which nothing leaves the vault", NULL, NULL, scope_fields},
	{"DELETE", "v1/retention/{scope}/hold", ADMIN_ADMIN, ADMIN_SERVER, 200, change_hold, "Releases a legal hold", NULL, NULL, scope_fields},
};
/* clang-format on */
const struct admin_routes admin_retention_routes = ADMIN_ROUTES(routes);
