/* Routes for the Sieve quota, which limits the total size of a user's scripts: one user's quota, or
 * the default for all users. */

#include "admin/admin_private.h"
#include "users/scripts/quota.h"

#define BYTES_MAX 9007199254740991

static const struct admin_field new_quota_fields[] = {
	{"bytes", ADMIN_NUMBER, "The total size of a user's scripts", 0, 0, BYTES_MAX},
	{0},
};
static const struct admin_field quota_fields[] = {
	{"bytes", ADMIN_NUMBER, "The quota that is set here", ADMIN_NULLABLE},
	{"limit", ADMIN_NUMBER, "The quota in force, which is at most 8 MiB"},
	{0},
};

static struct error *find_owner(struct admin_request *request, struct account_id *ret_account)
{
	struct user_info user = {0};
	if (slice_equal(request->parts[1], SLICE("users")))
		TRY(admin_path_user(request, &user));
	*ret_account = user.account;
	return NULL;
}

static struct error *get_quota(struct admin_request *request)
{
	struct account_id account;
	uint64_t own, limit;
	TRY(find_owner(request, &account));
	TRY(sieve_quota_get(&request->op, request->context->store, account, &own));
	TRY(sieve_quota_in_force(&request->op, request->context->store, account, &limit));
	request->answer = json_pack("{s:o, s:I}", "bytes",
		own == SIEVE_QUOTA_UNSET ? json_null() : json_integer((json_int_t)own), "limit",
		(json_int_t)limit);
	return NULL;
}

static struct error *put_quota(struct admin_request *request)
{
	struct op *op = &request->op;
	const uint64_t bytes = admin_number_field(request, "bytes");
	struct account_id account;
	uint64_t allowed = BYTES_MAX;
	TRY(find_owner(request, &account));
	if (request->caller.domains.len)
		TRY(sieve_quota_in_force(
			op, request->context->store, (struct account_id){0}, &allowed));
	if (bytes > allowed)
		return op_fail(op, ERR_DENIED,
			"only the server's administrators may allow more than %llu bytes",
			(unsigned long long)allowed);
	return sieve_quota_set(op, request->context->store, account, bytes);
}

static struct error *remove_quota(struct admin_request *request)
{
	struct account_id account;
	TRY(find_owner(request, &account));
	return sieve_quota_set(&request->op, request->context->store, account, SIEVE_QUOTA_UNSET);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/sieve-quota", ADMIN_READ, ADMIN_SERVER, 200, get_quota, "Shows the Sieve quota of users who have none of their own", NULL, NULL, quota_fields},
	{"PUT", "v1/sieve-quota", ADMIN_ADMIN, ADMIN_SERVER, 204, put_quota, "Sets the default Sieve quota, in place of sieve.quota", NULL, new_quota_fields},
	{"DELETE", "v1/sieve-quota", ADMIN_ADMIN, ADMIN_SERVER, 204, remove_quota, "Returns the default Sieve quota to sieve.quota"},
	{"GET", "v1/users/{address}/sieve-quota", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_quota, "Shows a user's Sieve quota", NULL, NULL, quota_fields},
	{"PUT", "v1/users/{address}/sieve-quota", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, put_quota, "Sets a user's Sieve quota", NULL, new_quota_fields},
	{"DELETE", "v1/users/{address}/sieve-quota", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, remove_quota, "Returns a user's Sieve quota to the default"},
};
/* clang-format on */
const struct admin_routes admin_sieve_quota_routes = ADMIN_ROUTES(routes);
