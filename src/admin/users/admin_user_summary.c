/* Summarises a user for the helpdesk: who the user is, the user's devices, and where the user's
 * mail goes. */

#include "admin/users/admin_lifecycle.h"
#include "admin/users/admin_user_summary.h"

#include "jobs/lifecycle/ways.h"
#include "users/access/whole_account.h"
#include "users/activity/last_login.h"
#include "users/auth/token.h"
#include "users/identity/identities.h"
#include "mail/store/store.h"

static const char *const levels[] = {"read", "write", "full", "other", "denied", NULL};

static const struct admin_field login_fields[] = {
	{"device", ADMIN_TEXT, "The name of the app password or token; empty for any other login"},
	{"protocol", ADMIN_TEXT, "The protocol"},
	{"client_address", ADMIN_TEXT, "The client's IP address"},
	{"at_us", ADMIN_TIME, "The last login, to within an hour"},
	{0},
};
static const struct admin_field share_fields[] = {
	{"mailbox", ADMIN_TEXT, "The path of the folder"},
	{"identifier", ADMIN_TEXT, "A user, $group or anyone"},
	{"access", ADMIN_TEXT, "The rights in a word", .choices = levels},
	{0},
};
static const struct admin_field way_fields[] = {
	{"kind", ADMIN_TEXT, "Such as app-password, delegate, forward or group"},
	{"name", ADMIN_TEXT, "The name or address; it may be empty"},
	{"text", ADMIN_TEXT, "Both in words"},
	{0},
};
static const struct admin_field summary_fields[] = {
	{"name", ADMIN_TEXT, "The name of the user's default identity"},
	{"logins", ADMIN_LIST, "The last one of each device and protocol, newest first",
		.fields = login_fields},
	{"forwards", ADMIN_TEXTS, "The targets of the user's forward"},
	{"redirects", ADMIN_TEXTS,
		"The addresses in the redirect commands of the user's Sieve scripts"},
	{"shares", ADMIN_LIST, "The ACL entries of all folders", .fields = share_fields},
	{"ways", ADMIN_LIST,
		"Every way into the account, and every way that mail leaves or reaches it",
		.fields = way_fields},
	{0},
};

/* A maildrop has no folders, scripts or identities. */
static bool has_head(const struct admin_request *request)
{
	return !mail_store_maildrops(request->context->store);
}

static struct error *add_name(
	struct admin_request *request, const struct user_info *user, json_t *entry)
{
	const struct identity_owner owner = {
		request->context->store, request->context->accounts, user->account};
	struct identities all = {0};
	struct slice name = SLICE_NONE;
	if (has_head(request))
		TRY(identities_read(&request->op, owner, false, &all));
	for (size_t i = 0; i < all.count; i++)
		if (all.items[i].is_default &&
			slice_equal_nocase(all.items[i].email, user->address))
			name = all.items[i].name;
	json_object_set_new(entry, "name", admin_json_text(name));
	return NULL;
}

struct error *admin_add_user_details(
	struct admin_request *request, const struct user_info *user, json_t *entry)
{
	struct op *op = &request->op;
	struct last_login *logins;
	struct quota quota;
	size_t count;
	TRY(add_name(request, user, entry));
	TRY(mailbox_quota(op, request->context->store, user->account, &quota));
	TRY(last_login_list(
		op, mail_store_engine(request->context->store), user->account, &logins, &count));
	json_object_set_new(entry, "used",
		admin_quota_json((struct quota_limits){quota.used_bytes, quota.used_count}));
	json_object_set_new(entry, "last_login_us",
		count ? json_integer((json_int_t)logins->at_us) : json_null());
	return NULL;
}

static struct error *list_logins(
	struct admin_request *request, const struct user_info *user, json_t *list)
{
	struct op *op = &request->op;
	struct last_login *logins;
	struct token_info *tokens[2];
	size_t count, token_counts[2];
	TRY(last_login_list(
		op, mail_store_engine(request->context->store), user->account, &logins, &count));
	for (enum token_kind kind = TOKEN_BEARER; kind <= TOKEN_APP_PASSWORD; kind++)
		TRY(token_list(op, request->context->accounts, user->account, kind, &tokens[kind],
			&token_counts[kind]));
	for (const struct last_login *login = logins; login < logins + count; login++) {
		struct slice device = SLICE_NONE;
		for (size_t kind = 0; kind < ARRAY_SIZE(tokens); kind++)
			for (size_t i = 0; i < token_counts[kind]; i++)
				if (uuid_equal(tokens[kind][i].id, login->credential))
					device = tokens[kind][i].row.name;
		json_array_append_new(list,
			json_pack("{s:o, s:o, s:o, s:I}", "device", admin_json_text(device),
				"protocol", admin_json_text(login->protocol), "client_address",
				admin_json_text(login->client), "at_us", (json_int_t)login->at_us));
	}
	return NULL;
}

static void add_way(json_t *answer, const struct way *way)
{
	json_array_append_new(json_object_get(answer, "ways"),
		json_pack("{s:s, s:o, s:o}", "kind", way_types[way->kind].name, "name",
			admin_json_text(way->name), "text",
			admin_json_text(slice_from_cstr(way->text))));
	if (way->kind == WAY_FORWARD || way->kind == WAY_REDIRECT)
		json_array_append_new(json_object_get(answer,
					      way->kind == WAY_FORWARD ? "forwards" : "redirects"),
			admin_json_text(way->name));
	if (way->kind == WAY_SHARE)
		json_array_append_new(json_object_get(answer, "shares"),
			json_pack("{s:o, s:o, s:s}", "mailbox", admin_json_text(way->within),
				"identifier", admin_json_text(way->name), "access",
				access_level_of(&way->entry)));
}

static struct error *summarise(struct admin_request *request)
{
	struct lifecycle life;
	struct ways ways = {0};
	TRY(admin_lifecycle(request, &life));
	/* Finding groups and aliases can require reading all aliases, which a self-service request
	 * must not cause. */
	for (enum way_kind kind = 0; kind < (request->is_self_service ? WAY_GROUP : WAY_KIND_COUNT);
		kind++)
		TRY(ways_find(&request->op, &life, kind, &ways));
	json_t *answer = json_pack("{s:[], s:[], s:[], s:[], s:[]}", "logins", "forwards",
		"redirects", "shares", "ways");
	request->answer = answer;
	for (size_t i = 0; i < ways.count; i++)
		add_way(answer, &ways.items[i]);
	TRY(add_name(request, &life.user, answer));
	return list_logins(request, &life.user, json_object_get(answer, "logins"));
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{address}/summary", ADMIN_OPERATE, ADMIN_PATH_DOMAIN, 200, summarise, "Shows a user's devices, every way into the account, and where its mail goes", NULL, NULL, summary_fields},
};
/* clang-format on */
const struct admin_routes admin_user_summary_routes = ADMIN_ROUTES(routes);
