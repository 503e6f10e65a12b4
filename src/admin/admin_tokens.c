/* Routes for the tokens that give access to the admin API over HTTP. */

#include "base/clock.h"
#include "admin/admin_private.h"
#include "users/auth/admin_token.h"
#include "users/auth/login_name.h"
#include "users/directory/tenants/tenants.h"

#define US_PER_DAY (86400 * US_PER_S)

static const char *const roles[] = {"read", "operate", "admin", NULL};

static const struct admin_field token_fields[] = {
	{"id", ADMIN_UUID, "The token's id, which is not a secret"},
	{"name", ADMIN_TEXT, "The token's owner or purpose"},
	{"role", ADMIN_TEXT, "The token's role", .choices = roles},
	{"domain", ADMIN_TEXT, "The domain it is restricted to; null for all domains",
		ADMIN_NULLABLE},
	{"tenant", ADMIN_TEXT, "The tenant it is restricted to instead", ADMIN_OPTIONAL},
	{"made_by", ADMIN_TEXT,
		"Who made it, or the token that it was made with; \"unknown\" for an older token"},
	{"created_us", ADMIN_TIME, "Creation time"},
	{"expires_us", ADMIN_TIME, "Expiry time; null if it never expires", ADMIN_NULLABLE},
	{"used_us", ADMIN_TIME, "Last use, accurate to an hour; null if never used",
		ADMIN_NULLABLE},
	{0},
};
static const struct admin_field tokens_fields[] = {
	{"tokens", ADMIN_LIST, "Sorted by id", .fields = token_fields}, {0}};
static const struct admin_field new_token_fields[] = {
	{"name", ADMIN_TEXT, "The token's owner or purpose", 0, 1, 100},
	{"role", ADMIN_TEXT, "The token's role", .choices = roles},
	{"domain", ADMIN_TEXT, "Restricts the token to this domain", ADMIN_OPTIONAL, 1, 255},
	{"tenant", ADMIN_TEXT, "Restricts the token to the domains of this tenant", ADMIN_OPTIONAL,
		1, 64},
	{"days", ADMIN_NUMBER, "Days until it expires; default: never", ADMIN_OPTIONAL, 1, 36500},
	{0},
};
static const struct admin_field made_token_fields[] = {
	{"id", ADMIN_UUID, "The token's id"},
	{"token", ADMIN_TEXT,
		"The secret to send as \"Authorization: Bearer\"; it is shown only once"},
	{0},
};

static json_t *time_or_null(uint64_t us)
{
	return us ? json_integer((json_int_t)us) : json_null();
}

static json_t *token_json(struct op *op, const struct admin_token_info *info)
{
	const struct admin_token *token = &info->token;
	unsigned role = MIN_OF(MAX_OF(token->role, ADMIN_READ), ADMIN_ADMIN);
	return json_pack("{s:s, s:o, s:s, s:o, s:I, s:o, s:o, s:o, s:o*}", "id",
		uuid_text(&op->arena, info->id), "name", admin_json_text(token->name), "role",
		roles[role - ADMIN_READ], "domain",
		token->domain.len ? admin_json_text(token->domain) : json_null(), "created_us",
		(json_int_t)token->created_us, "expires_us", time_or_null(token->expires_us),
		"used_us", time_or_null(info->used_us), "made_by",
		admin_json_text(token->maker.len ? token->maker : SLICE("unknown")), "tenant",
		token->tenant.len ? admin_json_text(token->tenant) : NULL);
}

static struct error *list_tokens(struct admin_request *request)
{
	struct admin_token_info *infos;
	size_t count;
	TRY(admin_token_list(&request->op, request->tokens, &infos, &count));
	struct admin_page page = admin_page_begin(request);
	for (size_t i = 0; i < count; i++) {
		struct slice name = slice_from_cstr(uuid_text(&request->op.arena, infos[i].id));
		if (admin_page_wants(&page, name))
			admin_page_add(&page, name, token_json(&request->op, &infos[i]));
	}
	admin_page_end(request, &page, "tokens");
	return NULL;
}

static uint8_t role_given(struct admin_request *request)
{
	struct slice role = admin_text_field(request, "role");
	for (unsigned i = 0; roles[i]; i++)
		if (slice_equal(role, slice_from_cstr(roles[i])))
			return (uint8_t)(ADMIN_READ + i);
	return ADMIN_READ;
}

/* Finds the account of the token's creator. An operator from the OpenID provider may be a user of
 * this server too. */
static struct error *find_maker(struct admin_request *request, struct uuid *ret_account)
{
	const struct slice prefix = SLICE("oidc:"), person = request->caller.person;
	struct user_info user;
	*ret_account = request->caller.account.uuid;
	if (!uuid_is_nil(*ret_account) || !slice_starts_with(person, prefix))
		return NULL;
	struct error *err = user_get(&request->op, request->context->accounts,
		login_name_qualify(&request->op, slice_from(person, prefix.len)), &user);
	if (!err)
		*ret_account = user.account.uuid;
	return error_is_temporary(err) ? err : NULL;
}

static struct error *post_token(struct admin_request *request)
{
	struct op *op = &request->op;
	struct slice domain = admin_text_field(request, "domain");
	uint64_t days = admin_number_field(request, "days");
	struct admin_token token = {.name = admin_text_field(request, "name"),
		.role = role_given(request),
		.tenant = admin_text_field(request, "tenant"),
		.maker = request->is_local ? request->caller.name : request->caller.person,
		.expires_us = days ? clock_realtime_us() + days * US_PER_DAY : 0};
	struct uuid id;
	struct slice secret;
	if (domain.len && token.tenant.len)
		return op_fail(op, ERR_INVALID, "give a domain or a tenant, not both");
	if (token.tenant.len)
		TRY(tenant_read(op, request->context->accounts, token.tenant, &(struct tenant){0}));
	if (domain.len) {
		struct domain_info info;
		TRY(domain_get(op, request->context->accounts, domain, &info));
		token.domain = info.name;
	}
	TRY(find_maker(request, &token.maker_account));
	TRY(admin_token_create(op, request->tokens, &token, &id, &secret));
	request->answer = json_pack(
		"{s:s, s:o}", "id", uuid_text(&op->arena, id), "token", admin_json_text(secret));
	return NULL;
}

static struct error *delete_token(struct admin_request *request)
{
	struct uuid id;
	if (!uuid_parse(request->parts[2], &id))
		return op_fail(&request->op, ERR_NOT_FOUND, "the token id must be a UUID");
	return admin_token_revoke(&request->op, request->tokens, id);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/tokens", ADMIN_ADMIN, ADMIN_SERVER, 200, list_tokens, "Lists API tokens", NULL, NULL, tokens_fields, NULL, true},
	{"POST", "v1/tokens", ADMIN_ADMIN, ADMIN_SERVER, 201, post_token, "Creates a token and returns its secret once", NULL, new_token_fields, made_token_fields},
	{"DELETE", "v1/tokens/{token}", ADMIN_ADMIN, ADMIN_SERVER, 204, delete_token, "Revokes a token"},
};
/* clang-format on */
const struct admin_routes admin_token_routes = ADMIN_ROUTES(routes);
