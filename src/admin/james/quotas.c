/* James's routes for the quotas of users, domains and the server. */

#include "admin/james/call.h"

#include "base/json_text.h"

/* /v1/quota-use lists at most this many users. */
#define RANKED_MAX 10000

struct level {
	const char *read_path, *write_path;
	const char *shown; /* the field of the reply that James's route shows */
};

static struct level level_of(const struct james_call *call)
{
	if (strstr(call->route->path, "users"))
		return (struct level){"users/*", "users/*/quota", "quota"};
	if (strstr(call->route->path, "domains"))
		return (struct level){"domains/*", "domains/*/quota", "quota"};
	return (struct level){"quota", "quota", "limit"};
}

static bool is_about_size(const struct james_call *call)
{
	return slice_ends_with(slice_from_cstr(call->route->path), SLICE("/size"));
}

static struct error *read_limits(
	struct james_call *call, const struct james_v1 *v1, const char *field, json_t **ret_limits)
{
	json_t *reply;
	TRY(james_v1(call, v1, &reply));
	*ret_limits = json_object_get(reply, field);
	return NULL;
}

static json_t *limits_json(const json_t *limits)
{
	return json_pack("{s:o, s:o}", "count", james_limit_json(james_integer(limits, "count")),
		"size", james_limit_json(james_integer(limits, "bytes")));
}

static json_t *limits_or_null(const json_t *limits)
{
	bool is_set = james_integer(limits, "count") || james_integer(limits, "bytes");
	return is_set ? limits_json(limits) : json_null();
}

static struct error *show_global(struct james_call *call)
{
	json_t *limits;
	TRY(read_limits(call, V1("GET", "quota"), "limit", &limits));
	call->answer = limits_json(limits);
	return NULL;
}

/* Adds the fields "global", "domain" and "computed" to `detail`. */
static struct error *add_inherited(struct james_call *call, struct slice name, json_t *detail)
{
	json_t *global, *domain;
	TRY(read_limits(call, V1("GET", "quota"), "limit", &global));
	TRY(read_limits(call, V1("GET", "domains/*", {name}), "quota", &domain));
	json_object_set_new(detail, "global", limits_or_null(global));
	json_object_set_new(detail, "domain", limits_or_null(domain));
	if (!james_integer(domain, "count"))
		json_object_set(domain, "count", json_object_get(global, "count"));
	if (!james_integer(domain, "bytes"))
		json_object_set(domain, "bytes", json_object_get(global, "bytes"));
	json_object_set_new(detail, "computed", limits_json(domain));
	return NULL;
}

static struct error *show_domain(struct james_call *call)
{
	call->answer = json_object();
	return add_inherited(call, call->names[0], call->answer);
}

static double ratio(const json_t *user, const char *field)
{
	uint64_t used = james_integer(json_object_get(user, "used"), field);
	uint64_t limit = james_integer(json_object_get(user, "limit"), field);
	return limit && limit < JAMES_UNLIMITED ? (double)used / (double)limit : 0;
}

static double max_ratio(const json_t *user)
{
	return MAX_OF(ratio(user, "bytes"), ratio(user, "count"));
}

/* Replaces an inherited limit with the user's limit in force. /v1 reports that limit as 0 both if
 * it is explicitly unlimited (James's -1) and if none is set, so the user's own quota is read in
 * that case. */
static void compute_limit(
	json_t *inherited, const char *name, const json_t *user, const char *field)
{
	uint64_t limit = james_integer(json_object_get(user, "limit"), field);
	if (!limit)
		limit = james_integer(json_object_get(user, "quota"), field);
	if (limit)
		json_object_set_new(inherited, name, james_limit_json(limit));
}

static struct error *add_user_detail(struct james_call *call, struct slice name, json_t *detail)
{
	json_t *user;
	TRY(james_v1(call, V1("GET", "users/*", {name}), &user));
	struct slice address = james_text(user, "address");
	const json_t *used = json_object_get(user, "used");
	TRY(add_inherited(call, slice_from(address, slice_find_char(address, '@') + 1), detail));
	json_object_set_new(detail, "user", limits_or_null(json_object_get(user, "quota")));
	json_t *computed = json_object_get(detail, "computed");
	compute_limit(computed, "count", user, "count");
	compute_limit(computed, "size", user, "bytes");
	json_object_set_new(detail, "occupation",
		json_pack("{s:O, s:O, s:{s:f, s:f, s:f}}", "size", json_object_get(used, "bytes"),
			"count", json_object_get(used, "count"), "ratio", "size",
			ratio(user, "bytes"), "count", ratio(user, "count"), "max",
			max_ratio(user)));
	return NULL;
}

static struct error *show_user(struct james_call *call)
{
	call->answer = json_object();
	return add_user_detail(call, call->names[0], call->answer);
}

static struct error *show_one(struct james_call *call)
{
	struct level level = level_of(call);
	json_t *limits;
	TRY(read_limits(call, V1("GET", level.read_path, {call->names[0]}), level.shown, &limits));
	uint64_t limit = james_integer(limits, is_about_size(call) ? "bytes" : "count");
	if (limit)
		call->answer = james_limit_json(limit);
	else
		call->status = 204;
	return NULL;
}

static struct error *write_limits(struct james_call *call, json_t *limits)
{
	return james_v1(
		call, V1("PUT", level_of(call).write_path, {call->names[0]}, .body = limits), NULL);
}

static struct error *set_both(struct james_call *call)
{
	json_t *given;
	struct quota_limits quota;
	TRY(james_body(call, &given));
	json_t *count = json_object_get(given, "count"), *size = json_object_get(given, "size");
	if (json_object_size(given) != (size_t)(count != NULL) + (size_t)(size != NULL))
		return james_fail(call, 400, "a quota has only the fields \"count\" and \"size\"");
	TRY(james_parse_limit(call->op, count, false, &quota.count));
	TRY(james_parse_limit(call->op, size, true, &quota.bytes));
	return write_limits(call, james_keep(call, admin_quota_json(quota)));
}

static struct error *change_one(struct james_call *call)
{
	uint64_t limit = 0;
	json_t *limits;
	if (strcmp(call->route->method, "PUT") == 0) {
		struct slice text = james_body_text(call);
		json_t *value = json_loadb(text.ptr, text.len, JSON_DECODE_ANY, NULL);
		value = james_keep(call, value ? value : admin_json_text(text));
		TRY(james_parse_limit(call->op, value, is_about_size(call), &limit));
	}
	TRY(read_limits(
		call, V1("GET", level_of(call).read_path, {call->names[0]}), "quota", &limits));
	json_object_set_new(
		limits, is_about_size(call) ? "bytes" : "count", json_integer((json_int_t)limit));
	return write_limits(call, limits);
}

/* ---- Users by occupation ---- */

static struct error *read_ratio(struct james_call *call, const char *name, double *inout_ratio)
{
	struct slice text = james_parameter(call, name);
	if (!text.ptr)
		return NULL;
	json_t *value = james_keep(call, json_loadb(text.ptr, text.len, JSON_DECODE_ANY, NULL));
	*inout_ratio = json_number_value(value);
	if (!json_is_number(value) || *inout_ratio < 0)
		return james_fail(call, 400, "\"%s\" must be a number such as 0.8", name);
	return NULL;
}

/* Adds the users in the requested range of occupation to the object `found`, as keys. */
static struct error *find_in_range(struct james_call *call, json_t *found)
{
	double min = 0, max = (double)JAMES_UNLIMITED;
	json_t *users;
	TRY(read_ratio(call, "minOccupationRatio", &min));
	TRY(read_ratio(call, "maxOccupationRatio", &max));
	TRY(read_limits(call,
		V1("GET", "quota-use",
			.query = {{"domain", james_parameter(call, "domain")},
				{"limit", slice_printf(&call->op->arena, "%d", RANKED_MAX)}}),
		"users", &users));
	for (size_t i = 0; i < json_array_size(users); i++) {
		const json_t *user = json_array_get(users, i);
		if (i == RANKED_MAX - 1 && max_ratio(user) >= min)
			return james_fail(call, 400,
				"%d or more users match; raise minOccupationRatio or give a domain",
				RANKED_MAX);
		if (max_ratio(user) >= min && max_ratio(user) <= max)
			json_object_set_new(found, james_text(user, "address").ptr, json_true());
	}
	return NULL;
}

static struct error *search_users(struct james_call *call)
{
	json_t *found = james_keep(call, json_object());
	TRY(find_in_range(call, found));
	json_t *names = james_keep(call, james_sorted_keys(&call->op->arena, found));
	TRY(james_window(call, names));
	call->answer = json_array();
	for (size_t i = 0; i < json_array_size(names); i++) {
		json_t *name = json_array_get(names, i), *detail = json_object();
		json_array_append_new(
			call->answer, json_pack("{s:O, s:o}", "username", name, "detail", detail));
		TRY(add_user_detail(call, json_slice(name), detail));
	}
	return NULL;
}

/* ---- The Sieve quota ---- */

static struct error *ask_sieve_quota(struct james_call *call, json_t *body, json_t **ret_reply)
{
	const char *path = call->names[0].len ? "users/*/sieve-quota" : "sieve-quota";
	return james_v1(
		call, V1(call->route->method, path, {call->names[0]}, .body = body), ret_reply);
}

static struct error *show_sieve_quota(struct james_call *call)
{
	json_t *reply;
	TRY(ask_sieve_quota(call, NULL, &reply));
	if (json_is_null(json_object_get(reply, "bytes")))
		call->status = 204;
	else
		call->answer = json_incref(json_object_get(reply, "bytes"));
	return NULL;
}

static struct error *set_sieve_quota(struct james_call *call)
{
	uint64_t bytes;
	if (!slice_parse_u64(slice_trim(james_body_text(call)), &bytes) || bytes > INT64_MAX)
		return james_fail(call, 400, "the body must be a number of bytes");
	return ask_sieve_quota(
		call, james_keep(call, json_pack("{s:I}", "bytes", (json_int_t)bytes)), NULL);
}

static struct error *remove_sieve_quota(struct james_call *call)
{
	return ask_sieve_quota(call, NULL, NULL);
}

/* clang-format off */
const struct james_route james_quota_routes[] = {
	{"GET", "quota", 200, show_global},
	{"GET", "quota/domains/*", 200, show_domain},
	{"GET", "quota/users/*", 200, show_user},
	{"GET", "quota/users", 200, search_users, "minOccupationRatio maxOccupationRatio domain offset limit"},
	{"PUT", "quota", 204, set_both, NULL, JAMES_EXCLUSIVE},
	{"GET", "quota/count", 200, show_one},
	{"PUT", "quota/count", 204, change_one, NULL, JAMES_EXCLUSIVE},
	{"DELETE", "quota/count", 204, change_one, NULL, JAMES_EXCLUSIVE},
	{"GET", "quota/size", 200, show_one},
	{"PUT", "quota/size", 204, change_one, NULL, JAMES_EXCLUSIVE},
	{"DELETE", "quota/size", 204, change_one, NULL, JAMES_EXCLUSIVE},
	{"PUT", "quota/domains/*", 204, set_both, NULL, JAMES_EXCLUSIVE},
	{"GET", "quota/domains/*/count", 200, show_one},
	{"PUT", "quota/domains/*/count", 204, change_one, NULL, JAMES_EXCLUSIVE},
	{"DELETE", "quota/domains/*/count", 204, change_one, NULL, JAMES_EXCLUSIVE},
	{"GET", "quota/domains/*/size", 200, show_one},
	{"PUT", "quota/domains/*/size", 204, change_one, NULL, JAMES_EXCLUSIVE},
	{"DELETE", "quota/domains/*/size", 204, change_one, NULL, JAMES_EXCLUSIVE},
	{"PUT", "quota/users/*", 204, set_both, NULL, JAMES_EXCLUSIVE},
	{"GET", "quota/users/*/count", 200, show_one},
	{"PUT", "quota/users/*/count", 204, change_one, NULL, JAMES_EXCLUSIVE},
	{"DELETE", "quota/users/*/count", 204, change_one, NULL, JAMES_EXCLUSIVE},
	{"GET", "quota/users/*/size", 200, show_one},
	{"PUT", "quota/users/*/size", 204, change_one, NULL, JAMES_EXCLUSIVE},
	{"DELETE", "quota/users/*/size", 204, change_one, NULL, JAMES_EXCLUSIVE},
	{"GET", "sieve/quota/default", 200, show_sieve_quota},
	{"PUT", "sieve/quota/default", 204, set_sieve_quota},
	{"DELETE", "sieve/quota/default", 204, remove_sieve_quota},
	{"GET", "sieve/quota/users/*", 200, show_sieve_quota, NULL, JAMES_ARGUMENT},
	{"PUT", "sieve/quota/users/*", 204, set_sieve_quota, NULL, JAMES_ARGUMENT},
	{"DELETE", "sieve/quota/users/*", 204, remove_sieve_quota, NULL, JAMES_ARGUMENT},
	{0},
};
/* clang-format on */
