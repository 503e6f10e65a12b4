/* Routes for the daily limits of recipients, and for the brake, which holds the mail of a login
 * whose password may be stolen. Only the server's administrators change either, because all domains
 * share the server's reputation. */

#include "admin/admin_private.h"
#include "mta/limits/brake.h"
#include "mta/limits/counter.h"
#include "mta/limits/limits.h"
#include "mta/local/deliver.h"
#include "mta/queue/manage.h"

#define LIMIT_MAX 1000000000

static const struct admin_field new_limit_fields[] = {
	{"recipients", ADMIN_NUMBER, "Recipients per login and day; 0 uses the default", 0, 0,
		LIMIT_MAX},
	{0},
};
static const struct admin_field limit_fields[] = {
	{"recipients", ADMIN_NUMBER, "The limit that is set here; 0 uses the default"},
	{"limit", ADMIN_NUMBER, "The limit in force; 0 means unlimited"},
	{"sent_today", ADMIN_NUMBER, "A user's recipients since midnight UTC", ADMIN_OPTIONAL},
	{"notified_today", ADMIN_NUMBER, "Those of the user's Sieve notifications", ADMIN_OPTIONAL},
	{"forwarded_today", ADMIN_NUMBER, "Those of other people's mail that the user forwards",
		ADMIN_OPTIONAL},
	{0},
};

static const struct admin_field brake_fields[] = {
	{"held", ADMIN_BOOL, "Whether the brake holds the login's mail to other servers"},
	{"since_us", ADMIN_TIME, "When it was set", ADMIN_OPTIONAL},
	{"reason", ADMIN_TEXT, "What the login has done", ADMIN_OPTIONAL},
	{0},
};

static struct error *find_owner(struct admin_request *request, struct limit_owner *ret_owner)
{
	struct domain_info domain;
	struct user_info user;
	if (slice_equal(request->parts[1], SLICE("domains"))) {
		TRY(domain_get(
			&request->op, request->context->accounts, request->parts[2], &domain));
		*ret_owner = (struct limit_owner){.domain = domain.name};
		return NULL;
	}
	TRY(admin_path_user(request, &user));
	*ret_owner = (struct limit_owner){
		user.account, slice_from(user.address, slice_find_char(user.address, '@') + 1)};
	return NULL;
}

static struct error *get_limit(struct admin_request *request)
{
	struct op *op = &request->op;
	struct limit_owner owner;
	static const char *const names[] = {"sent_today", "notified_today", "forwarded_today"};
	uint64_t own, limit, sent[SENT_KIND_COUNT];
	TRY(find_owner(request, &owner));
	TRY(sending_limit_get(op, request->context->accounts, owner, &own));
	TRY(sending_limit_in_force(op, request->context->accounts, owner, &limit));
	bool is_user = !ID_IS_NIL(owner.account);
	if (is_user)
		TRY(sent_counter_read(op, request->context->delivery->sent, owner.account, sent));
	request->answer =
		json_pack("{s:I, s:I}", "recipients", (json_int_t)own, "limit", (json_int_t)limit);
	for (size_t kind = 0; is_user && kind < SENT_KIND_COUNT; kind++)
		json_object_set_new(
			request->answer, names[kind], json_integer((json_int_t)sent[kind]));
	return NULL;
}

static struct error *put_limit(struct admin_request *request)
{
	struct limit_owner owner;
	TRY(find_owner(request, &owner));
	TRY(sending_limit_set(&request->op, request->context->accounts, owner,
		admin_number_field(request, "recipients")));
	return get_limit(request);
}

static struct error *get_brake(struct admin_request *request)
{
	struct user_info user;
	struct sending_brake brake;
	TRY(admin_path_user(request, &user));
	TRY(brake_get(&request->op, request->context->accounts, user.account, &brake));
	request->answer = brake_holds(&brake) ? json_pack("{s:b, s:I, s:o}", "held", true,
							"since_us", (json_int_t)brake.since_us,
							"reason", admin_json_text(brake.reason))
					      : json_pack("{s:b}", "held", false);
	return NULL;
}

static struct error *release_brake(struct admin_request *request)
{
	struct op *op = &request->op;
	struct user_info user;
	TRY(admin_path_user(request, &user));
	TRY(brake_release(op, request->context->accounts, user.account));
	struct error *err = queue_flush_login(op, request->context->queue, user.account);
	return err ? op_fail(op, ERR_UNCERTAIN,
			     "the login is released; repeat the request to send its mail now: %s",
			     error_chain(&op->arena, err))
		   : NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/domains/{domain}/sending-limit", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_limit, "Shows the daily limit of recipients for each user of a domain", NULL, NULL, limit_fields},
	{"PUT", "v1/domains/{domain}/sending-limit", ADMIN_ADMIN, ADMIN_SERVER, 200, put_limit, "Sets the daily limit of recipients for each user of a domain", NULL, new_limit_fields, limit_fields},
	{"GET", "v1/users/{address}/sending-limit", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_limit, "Shows a user's daily limit of recipients, and today's count", NULL, NULL, limit_fields},
	{"PUT", "v1/users/{address}/sending-limit", ADMIN_ADMIN, ADMIN_SERVER, 200, put_limit, "Sets a user's daily limit of recipients", NULL, new_limit_fields, limit_fields},
	{"GET", "v1/users/{address}/brake", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_brake, "Shows whether the brake on stolen passwords holds a login's mail", NULL, NULL, brake_fields},
	{"DELETE", "v1/users/{address}/brake", ADMIN_OPERATE, ADMIN_SERVER, 204, release_brake, "Releases the mail that the brake holds, and exempts the login for a day"},
};
/* clang-format on */
const struct admin_routes admin_sending_limit_routes = ADMIN_ROUTES(routes);
