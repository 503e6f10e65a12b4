/* The routes that list, add, show and remove users, set and verify passwords, set quotas, and
 * repair an account. The handlers validate the request and call users/directory, except that
 * jobs/lifecycle takes the steps of a removal. Setting a password also closes the user's
 * sessions. */

#include "jobs/lifecycle/queued.h"
#include "jobs/lifecycle/referrers.h"
#include "admin/users/admin_invitations.h"
#include "admin/users/admin_lifecycle.h"
#include "users/auth/link.h"
#include "users/auth/ldap_backend.h"
#include "users/auth/password.h"
#include "base/clock.h"
#include "base/json_text.h"
#include "base/log.h"
#include "format/text/charset.h"
#include "users/directory/moving/old_server.h"
#include "users/directory/quota/quota_policy.h"
#include "users/directory/moving/residence.h"
#include "admin/users/admin_user_summary.h"
#include "admin/users/admin_user_tokens.h"
#include "mail/store/follow.h"
#include "mail/store/store.h"
#include "mail/repair/repair.h"
#include "users/directory/tenants/tenants.h"
#include "admin/admin_login.h"
#include "users/directory/calendar_service.h"

/* The user's address in paths such as "v1/users/{address}". */
#define NAME(request) ((request)->parts[2])

static const struct admin_field user_fields[] = {
	{"address", ADMIN_TEXT, "The normalised address"},
	{"account", ADMIN_UUID, "The id of the account"},
	{"enabled", ADMIN_BOOL, "Whether the user may log in"},
	{"quota", ADMIN_OBJECT, "The account's own quota", .fields = admin_quota_fields},
	{"created_us", ADMIN_TIME, "Creation time"},
	{"has_left", ADMIN_BOOL, "Present if the user has left", ADMIN_OPTIONAL},
	{"locked_down", ADMIN_BOOL, "Present if the user is locked down", ADMIN_OPTIONAL},
	{"shares_revoked_us", ADMIN_TIME,
		"With calendars: when a lockdown last revoked the user's shares", ADMIN_OPTIONAL},
	{"name", ADMIN_TEXT, "With details: the name of the default identity", ADMIN_OPTIONAL},
	{"used", ADMIN_OBJECT, "With details: current storage use", ADMIN_OPTIONAL,
		.fields = admin_quota_fields},
	{"last_login_us", ADMIN_TIME, "With details: the last login; null if none is recorded",
		ADMIN_OPTIONAL | ADMIN_NULLABLE},
	{0},
};
static const struct admin_field users_fields[] = {
	{"users", ADMIN_LIST, "Sorted by address", .fields = user_fields}, {0}};
static const struct admin_field whole_user_fields[] = {
	{"address", ADMIN_TEXT, "The normalised address"},
	{"account", ADMIN_UUID, "The id of the account"},
	{"enabled", ADMIN_BOOL, "Whether the user may log in"},
	{"quota", ADMIN_OBJECT, "The account's own quota", .fields = admin_quota_fields},
	{"created_us", ADMIN_TIME, "Creation time"},
	{"used", ADMIN_OBJECT, "Current storage use", .fields = admin_quota_fields},
	{"limit", ADMIN_OBJECT, "The effective quota; 0 means unlimited",
		.fields = admin_quota_fields},
	{"home", ADMIN_TEXT, "The data centre that decides its changes; only with Cassandra",
		ADMIN_OPTIONAL},
	{"has_left", ADMIN_BOOL, "Present if the user has left", ADMIN_OPTIONAL},
	{"locked_down", ADMIN_BOOL, "Present if the user is locked down", ADMIN_OPTIONAL},
	{"shares_revoked_us", ADMIN_TIME,
		"With calendars: when a lockdown last revoked the user's shares", ADMIN_OPTIONAL},
	{"protected", ADMIN_BOOL, "Present if this caller may not change the user", ADMIN_OPTIONAL},
	{"unfinished", ADMIN_TEXT, "A command that must be repeated: remove or delete-data",
		ADMIN_OPTIONAL},
	{"read_only", ADMIN_BOOL, "Whether its home is unreachable; only with Cassandra",
		ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field list_query[] = {
	{"details", ADMIN_NUMBER, "1 adds details, for which each account is read", ADMIN_OPTIONAL,
		0, 1},
	{"domain", ADMIN_TEXT, "Only this domain", ADMIN_OPTIONAL, 1, 255},
	{"contains", ADMIN_TEXT, "Only addresses that contain this text", ADMIN_OPTIONAL, 1, 255},
	{"name", ADMIN_TEXT,
		"Only users whose name contains this text. It adds details, and a page may be "
		"empty and still have a next",
		ADMIN_OPTIONAL, 1, 255},
	{0},
};
static const char hash_help[] =
	"A password hash in crypt(3) or Dovecot format, instead of a password";
static const struct admin_field new_user_fields[] = {
	{"address", ADMIN_TEXT, "The address", 0, 3, 320},
	{"password", ADMIN_TEXT, "The password", ADMIN_OPTIONAL, 1, 1000},
	{"password_hash", ADMIN_TEXT, hash_help, ADMIN_OPTIONAL, 1, 1000},
	{0},
};
static const struct admin_field account_fields[] = {
	{"account", ADMIN_UUID, "The account id, which identifies its vault"},
	{"removed_from_groups", ADMIN_TEXTS, "Aliases that no longer have the user as a target"},
	{"removed_aliases", ADMIN_TEXTS,
		"Aliases that were removed because the user was their only target"},
	{"removed_from_forwards", ADMIN_TEXTS,
		"Users whose forward led to the user, if any; without another target, their mail "
		"stays in their own mailbox",
		ADMIN_OPTIONAL},
	{"removed_from_acls", ADMIN_NUMBER,
		"Mailboxes of other users whose ACL no longer names the user"},
	{"acl_failures", ADMIN_NUMBER,
		"Accounts whose ACLs could not be changed; the entries grant nothing"},
	{"still_named_by", ADMIN_TEXTS,
		"Scripts, patterns and settings that would lead to the address's next owner, if "
		"any",
		ADMIN_OPTIONAL},
	{"queued_recipients", ADMIN_NUMBER,
		"Recipients of the user's queued mail that is still delivered or returned, if any",
		ADMIN_OPTIONAL},
	{"held_recipients", ADMIN_NUMBER,
		"Recipients of the user's scheduled or held mail, if any; it waits for an "
		"administrator",
		ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field password_fields[] = {
	{"password", ADMIN_TEXT, "The new password", ADMIN_OPTIONAL, 1, 1000},
	{"password_hash", ADMIN_TEXT, hash_help, ADMIN_OPTIONAL, 1, 1000},
	{0},
};
static const struct admin_field attempt_fields[] = {
	{"password", ADMIN_TEXT, "The password to verify", 0, 1, 1000}, {0}};
static const struct admin_field solved_fields[] = {
	{"mailboxes", ADMIN_NUMBER, "Mailboxes checked"},
	{"checked", ADMIN_NUMBER, "Rows checked"},
	{"missing", ADMIN_NUMBER, "Derived rows that were missing"},
	{"stale", ADMIN_NUMBER, "Derived rows that were stale"},
	{"orphaned", ADMIN_NUMBER, "Derived rows that were orphaned"},
	{"fixed", ADMIN_NUMBER, "Rows repaired"},
	{"maps_fixed", ADMIN_NUMBER, "Mailbox maps repaired"},
	{"counts_wrong", ADMIN_NUMBER,
		"Counts that differed from the rows; any such count is a bug"},
	{"rows_lost", ADMIN_NUMBER, "Messages whose row could not be recovered"},
	{"content_lost", ADMIN_NUMBER, "Messages whose content is missing"},
	{"set_aside", ADMIN_NUMBER, "Messages that were not checked, because they are set aside"},
	{0},
};

struct error *admin_end_sessions(struct admin_request *request, struct account_id account)
{
	return lifecycle_end_sessions(&request->op, request->context->store, account);
}

static json_t *user_json(struct op *op, const struct user_info *user)
{
	const bool shows_revocation = user->shares_revoked_us && calendars_are_set_up();
	return json_pack("{s:o, s:s, s:b, s:o, s:I, s:o*, s:o*, s:o*}", "address",
		admin_json_text(user->address), "account",
		uuid_text(&op->arena, user->account.uuid), "enabled", user->is_enabled, "quota",
		admin_quota_json(user->quota), "created_us", (json_int_t)user->created_us,
		"has_left", user->has_left ? json_true() : NULL, "locked_down",
		user->is_locked_down ? json_true() : NULL, "shares_revoked_us",
		shows_revocation ? json_integer((json_int_t)user->shares_revoked_us) : NULL);
}

static void list_user(
	struct admin_request *request, struct admin_page *page, const struct user_info *user)
{
	struct arena *arena = &request->op.arena;
	const struct slice name = admin_argument(request, "name");
	json_auto_t *entry = user_json(&request->op, user);
	/* A user stays in the list even if the account cannot be read, as during its removal. */
	if ((name.len || admin_number_argument(request, "details")) &&
		admin_add_user_details(request, user, entry))
		request->warning = "the details of some users cannot be read";
	if (!name.len ||
		utf8_contains(arena, json_member_slice(entry, "name"), utf8_fold(arena, name)))
		admin_page_add(page, user->address, json_incref(entry));
}

static struct error *list_users(struct admin_request *request)
{
	struct user_info *users;
	size_t count;
	struct admin_page page = admin_page_begin(request);
	struct list_part part = admin_list_part(request, &page);
	struct error *err;
	do {
		err = user_list(&request->op, request->context->accounts, &part, &users, &count);
		for (size_t i = 0; !err && i < count; i++)
			list_user(request, &page, &users[i]);
	} while (!err && admin_page_goes_on(request, &page, &part));
	admin_page_end(request, &page, "users");
	return err;
}

static struct error *get_user(struct admin_request *request)
{
	struct user_info user;
	struct quota quota;
	struct account_status facts = {0};
	TRY(user_get(&request->op, request->context->accounts, NAME(request), &user));
	TRY(mailbox_quota(&request->op, request->context->store, user.account, &quota));
	/* A maildrop has no account status to read, because it has neither a head nor a home. */
	if (!mail_store_maildrops(request->context->store))
		TRY(account_status_get(
			&request->op, request->context->store, user.account, &facts));
	request->answer = user_json(&request->op, &user);
	if (request->caller.domains.len && !request->is_self_service &&
		admin_may_change_user(request, user.address))
		json_object_set_new(request->answer, "protected", json_true());
	if (user.is_leaving || !ID_IS_NIL(user.former_account))
		json_object_set_new(request->answer, "unfinished",
			json_string(user.is_leaving ? "remove" : "delete-data"));
	json_object_set_new(request->answer, "used",
		json_pack("{s:I, s:I}", "bytes", (json_int_t)quota.used_bytes, "count",
			(json_int_t)quota.used_count));
	json_object_set_new(request->answer, "limit",
		json_pack("{s:I, s:I}", "bytes", (json_int_t)quota.limit_bytes, "count",
			(json_int_t)quota.limit_count));
	if (facts.home) {
		json_object_set_new(
			request->answer, "home", admin_json_text(slice_from_cstr(facts.home)));
		json_object_set_new(request->answer, "read_only", json_boolean(facts.is_read_only));
	}
	return NULL;
}

/* Cancels the repair when the server stops. */
static bool may_go_on(void *context, size_t rows)
{
	return !http_work_is_ending(context);
}

/* Verifies all of the account's derived data, and its content, and repairs what differs. */
static struct error *repair_user(struct admin_request *request)
{
	struct user_info user;
	struct account_repair_report report = {0};
	const struct repair_scope scope = {.parts = REPAIR_ROWS | REPAIR_MAPS | REPAIR_COUNTS |
						    REPAIR_CONTENT | REPAIR_LOCATIONS |
						    REPAIR_STRAYS,
		.pace = may_go_on,
		.pace_context = request->work};
	TRY(user_get(&request->op, request->context->accounts, NAME(request), &user));
	TRY(mail_store_repair_parts(
		&request->op, request->context->store, user.account, &scope, &report));
	request->answer = json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}",
		"mailboxes", (json_int_t)report.mailboxes, "checked",
		(json_int_t)report.rows.checked, "missing", (json_int_t)report.rows.missing,
		"stale", (json_int_t)report.rows.stale, "orphaned",
		(json_int_t)report.rows.orphaned, "fixed", (json_int_t)report.rows.fixed,
		"maps_fixed", (json_int_t)report.maps_fixed, "counts_wrong",
		(json_int_t)report.counts_wrong, "rows_lost", (json_int_t)report.rows_lost,
		"content_lost", (json_int_t)report.content_lost, "set_aside",
		(json_int_t)report.set_aside);
	return NULL;
}

static struct error *password_given(
	struct admin_request *request, struct password_record *ret_record)
{
	struct slice password = admin_text_field(request, "password");
	struct slice hash = admin_text_field(request, "password_hash");
	if (!password.len == !hash.len)
		return op_fail(&request->op, ERR_INVALID,
			"exactly one of \"password\" and \"password_hash\" is required");
	/* A restricted caller may not set a hash. A failed login in any domain also computes the
	 * imported hash that was last used (see auth/password.c), so an expensive hash would slow
	 * the logins of all domains. */
	if (hash.len && request->caller.domains.len)
		return op_fail(&request->op, ERR_DENIED,
			"a token restricted to one domain may not set a password hash");
	return hash.len ? password_import_or_ldap(&request->op, hash, ret_record)
			: password_make_new(&request->op, password, ret_record);
}

static struct error *apply_cap(
	struct admin_request *request, struct slice address, struct quota_limits *inout_quota)
{
	if (!request->caller.domains.len)
		return NULL;
	return quota_cap_apply(&request->op, request->context->accounts, address, inout_quota);
}

static struct error *post_user(struct admin_request *request)
{
	struct password_record password;
	struct account_id account;
	struct user_info user;
	struct slice address = admin_text_field(request, "address");
	TRY(password_given(request, &password));
	struct new_user new_user = {.address = address, .password = &password};
	TRY(apply_cap(request, address, &new_user.quota));
	TRY(user_add(&request->op, request->context->accounts, &new_user, &account));
	TRY(admin_read_back(
		&request->op, user_get(&request->op, request->context->accounts, address, &user)));
	TRY(admin_judge_password(request, user.address, admin_text_field(request, "password")));
	admin_warn_of_predecessor(request, &user);
	admin_made(request, "/v1/users/", user.address);
	request->answer = user_json(&request->op, &user);
	return NULL;
}

/* The list leaves out the aliases of domains that the caller may not see. */
static json_t *groups_json(
	struct admin_request *request, const struct user_references *removed, bool was_last)
{
	json_t *list = json_array();
	for (size_t i = 0; i < removed->group_count; i++)
		if (removed->was_last[i] == was_last && !admin_may_see(request, removed->groups[i]))
			json_array_append_new(list, admin_json_text(removed->groups[i]));
	return list;
}

static void report_remains(struct admin_request *request, const struct lifecycle *life,
	const struct user_references *removed, const struct queued_mail *mail)
{
	struct op *op = &request->op;
	struct referrers found = {0};
	struct slice *aliases = NULL;
	size_t count = 0;
	for (size_t i = 0; i < removed->group_count; i++)
		if (removed->was_last[i])
			*ARENA_PUSH(&op->arena, aliases, count) = removed->groups[i];
	referrers_find(op, life, aliases, count, &found);
	if (found.count)
		json_object_set_new(request->answer, "still_named_by", json_array());
	for (size_t i = 0; i < found.count; i++)
		json_array_append_new(json_object_get(request->answer, "still_named_by"),
			admin_json_text(slice_from_cstr(found.items[i])));
	if (removed->forwarder_count) {
		json_t *list = json_array();
		for (size_t i = 0; i < removed->forwarder_count; i++)
			if (!admin_may_see(request, removed->forwarders[i]))
				json_array_append_new(
					list, admin_json_text(removed->forwarders[i]));
		json_object_set_new(request->answer, "removed_from_forwards", list);
		request->warning = "other users forwarded their mail to this one; give any leaver "
				   "among them a new forward";
	}
	const uint64_t held = mail->scheduled + mail->held;
	if (mail->due)
		json_object_set_new(
			request->answer, "queued_recipients", json_integer((json_int_t)mail->due));
	if (!held)
		return;
	json_object_set_new(request->answer, "held_recipients", json_integer((json_int_t)held));
	request->warning = "the user's scheduled or held mail stays in the queue until you "
			   "release, bounce or delete it; see queue list --login";
}

static struct error *delete_user(struct admin_request *request)
{
	/* The response has the account's id, because once the user is gone, the vault can be found
	 * only by that id. */
	struct op *op = &request->op;
	struct lifecycle life;
	struct user_references removed;
	struct queued_mail mail;
	TRY(admin_lifecycle(request, &life));
	TRY(lifecycle_remove(op, &life, &removed, &mail));
	request->answer = json_pack("{s:s, s:o, s:o, s:I, s:I}", "account",
		uuid_text(&op->arena, life.user.account.uuid), "removed_from_groups",
		groups_json(request, &removed, false), "removed_aliases",
		groups_json(request, &removed, true), "removed_from_acls",
		(json_int_t)removed.acl_count, "acl_failures", (json_int_t)removed.acl_failed);
	report_remains(request, &life, &removed, &mail);
	return NULL;
}

/* For a user who lives on the old server, a first password or a newer hash from that server is
 * accepted, because it prepares the move. A reset is refused, because the former password would
 * stay in force. */
static struct error *refuse_reset_while_away(struct admin_request *request)
{
	struct residence user;
	if (!old_server_is_set() || admin_text_field(request, "password_hash").len)
		return NULL;
	TRY(residence_get(&request->op, request->context->accounts, NAME(request), &user));
	if (!lives_on_old_server(user.state))
		return NULL;
	if (!user.password.len) {
		request->warning = "the user still lives on the old server, whose password is in "
				   "force until the move and replaces this one at a login";
		return NULL;
	}
	return op_fail(&request->op, ERR_INVALID,
		"the user still lives on the old server, which checks the password; change it "
		"there, and the next login brings it here");
}

static struct error *put_user_password(struct admin_request *request)
{
	struct password_record password;
	struct user_info user;
	TRY(password_given(request, &password));
	TRY(admin_path_user(request, &user));
	TRY(admin_judge_password(request, user.address, admin_text_field(request, "password")));
	TRY(refuse_reset_while_away(request));
	TRY(user_set_password(&request->op, request->context->accounts, NAME(request), &password));
	/* A client that knew only the old password must not stay logged in. */
	TRY(admin_end_sessions(request, user.account));
	return request->is_self_service
		       ? NULL
		       : links_remove_all(&request->op, request->context->accounts, user.account);
}

static struct error *verify_password(struct admin_request *request)
{
	const struct auth_backend *auth = request->context->auth;
	struct auth_identity identity;
	bool is_valid;
	TRY(auth->verify(&request->op, auth, NAME(request), admin_text_field(request, "password"),
		&identity, &is_valid));
	if (!is_valid)
		return op_fail(&request->op, ERR_INVALID,
			"the password is wrong, or the user is unknown or disabled");
	return admin_may_see(request, identity.address);
}

static struct error *put_user_quota(struct admin_request *request)
{
	struct quota_limits quota = admin_quota_given(request);
	TRY(apply_cap(request, NAME(request), &quota));
	return user_set_quota(&request->op, request->context->accounts, NAME(request), quota);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users", ADMIN_READ, ADMIN_QUERY_DOMAIN, 200, list_users, "Lists users", list_query, NULL, users_fields, NULL, true},
	{"POST", "v1/users", ADMIN_ADMIN, ADMIN_BODY_DOMAIN, 201, post_user, "Adds a user with the standard folders", NULL, new_user_fields, user_fields},
	{"GET", "v1/users/{address}", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_user, "Shows a user and the account's storage use", NULL, NULL, whole_user_fields},
	{"DELETE", "v1/users/{address}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, delete_user, "Removes a user and the user's mail", NULL, NULL, account_fields},
	{"PUT", "v1/users/{address}/password", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, put_user_password, "Sets the password", NULL, password_fields},
	{"POST", "v1/users/{address}/verify", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, verify_password, "Verifies the password; 422 if the user cannot log in with it", NULL, attempt_fields},
	{"PUT", "v1/users/{address}/quota", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, put_user_quota, "Sets the user's quota", NULL, admin_quota_fields},
	{"POST", "v1/users/{address}/solve", ADMIN_OPERATE, ADMIN_PATH_DOMAIN, 200, repair_user, "Verifies and repairs the account's derived data", NULL, NULL, solved_fields},
};
/* clang-format on */
const struct admin_routes admin_account_routes = ADMIN_ROUTES(routes);
