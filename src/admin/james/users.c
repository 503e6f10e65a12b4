/* James's routes for users, their passwords and their delegates. */

#include "admin/james/call.h"

#include "base/json_text.h"

#define USER(call) ((call)->names[0])

static struct error *list_users(struct james_call *call)
{
	const struct james_v1 *v1 =
		V1("GET", "users", .query = {{"domain", james_parameter(call, "domain")}});
	return james_answer_fields(call, (struct james_list){v1, "users"}, "address", "username");
}

static struct error *find_user(struct james_call *call)
{
	return james_find_user(call, USER(call));
}

static struct error *password_body(struct james_call *call, json_t **ret_body)
{
	json_t *given;
	TRY(james_body(call, &given));
	json_t *password = json_object_get(given, "password");
	if (!json_string_length(password))
		return james_fail(call, 400, "\"password\" must be a string that is not empty");
	*ret_body = james_keep(call, json_pack("{s:O}", "password", password));
	return NULL;
}

static struct error *put_user(struct james_call *call)
{
	json_t *body;
	TRY(password_body(call, &body));
	if (james_parameter(call, "force").ptr && !james_parameter_is(call, "force", "false")) {
		struct error *err = james_v1(
			call, V1("PUT", "users/*/password", {USER(call)}, .body = body), NULL);
		if (!err || call->failure != 404)
			return err;
	}
	json_object_set_new(body, "address", admin_json_text(USER(call)));
	return james_restate(
		call, 404, 400, james_v1(call, V1("POST", "users", .body = body), NULL));
}

static struct error *verify(struct james_call *call)
{
	json_t *body;
	TRY(password_body(call, &body));
	return james_restate(call, 422, 401,
		james_v1(call, V1("POST", "users/*/verify", {USER(call)}, .body = body), NULL));
}

static struct error *remove_user(struct james_call *call)
{
	return james_allow(call, 404, james_v1(call, V1("DELETE", "users/*", {USER(call)}), NULL));
}

static struct error *rename_user(struct james_call *call)
{
	const struct james_v1 *v1 = V1("POST", "users/*/rename", {USER(call)},
		BODY(call, "{s:o, s:b}", "to", admin_json_text(call->names[1]), "replace_unused",
			true));
	TRY(james_require(call, "action", "rename"));
	TRY(james_restate(call, 404, 400, james_v1(call, v1, NULL)));
	return james_record_task(call, "UsernameChangeTask", call->names[1], NULL);
}

static struct error *delete_data(struct james_call *call)
{
	const struct james_v1 *v1 = V1("POST", "users/*/delete-data", {USER(call)});
	TRY(james_require(call, "action", "deleteData"));
	struct error *err = james_v1(call, v1, NULL);
	/* With `force`, the user may have been deleted already, which in Holdfast deletes the data
	 * too. */
	TRY(james_parameter(call, "force").ptr ? james_allow(call, 404, err)
					       : james_restate(call, 404, 400, err));
	return james_record_task(call, "DeleteUserDataTask", USER(call), NULL);
}

/* The addresses are read first, so that the list does not change under the reader. */
static struct error *delete_data_of_domain(struct james_call *call)
{
	struct james_list list = {
		V1("GET", "users", .query = {{"domain", call->names[0]}}), "users"};
	json_t *users = james_keep(call, json_array());
	TRY(james_require(call, "action", "deleteData"));
	TRY(james_restate(
		call, 404, 400, james_v1(call, V1("GET", "domains/*", {call->names[0]}), NULL)));
	while (james_next(call, &list))
		json_array_append(users, json_object_get(list.item, "address"));
	TRY(list.err);
	for (size_t i = 0; i < json_array_size(users); i++) {
		const struct slice user = json_slice(json_array_get(users, i));
		TRY(james_allow(call, 404,
			james_v1(call, V1("POST", "users/*/delete-data", {user}), NULL)));
	}
	return james_record_task(call, "DeleteUsersDataOfDomainTask", SLICE_NONE,
		james_keep(call, json_pack("{s:o, s:I, s:i, s:[]}", "domain",
					 admin_json_text(call->names[0]), "successfulUsersCount",
					 (json_int_t)json_array_size(users), "failedUsersCount", 0,
					 "failedUsers")));
}

/* Lists the addresses that the user may send as. They are taken from the identities, because each
 * such address has one. */
static struct error *list_senders(struct james_call *call)
{
	struct james_list list = {V1("GET", "users/*/identities", {USER(call)}), "identities"};
	json_t *seen = james_keep(call, json_object());
	while (james_next(call, &list))
		json_object_set_new(seen, james_text(list.item, "email").ptr, json_true());
	call->answer = james_sorted_keys(&call->op->arena, seen);
	return list.err;
}

static struct error *list_delegates(struct james_call *call)
{
	const struct james_v1 *v1 = V1("GET", "users/*/delegates", {USER(call)});
	return james_answer_fields(call, (struct james_list){v1, "delegates"}, "address", NULL);
}

static struct error *change_delegate(struct james_call *call)
{
	const struct james_v1 *v1 =
		V1(call->route->method, "users/*/delegates/*", {USER(call), call->names[1]});
	TRY(find_user(call));
	TRY(james_restate(call, 404, 400, james_find_user(call, call->names[1])));
	struct error *err = james_v1(call, v1, NULL);
	return strcmp(v1->method, "DELETE") == 0 ? james_allow(call, 404, err) : err;
}

static struct error *remove_delegates(struct james_call *call)
{
	struct james_list list = {V1("GET", "users/*/delegates", {USER(call)}), "delegates"};
	while (james_next(call, &list))
		TRY(james_v1(call,
			V1("DELETE", "users/*/delegates/*",
				{USER(call), james_text(list.item, "address")}),
			NULL));
	return list.err;
}

/* clang-format off */
const struct james_route james_user_routes[] = {
	{"GET", "users", 200, list_users, "domain"},
	{"HEAD", "users/*", 200, find_user},
	{"PUT", "users/*", 204, put_user, "force"},
	{"DELETE", "users/*", 204, remove_user},
	{"POST", "users/*/verify", 204, verify},
	{"POST", "users/*/rename/*", 201, rename_user, "action force fromStep"},
	{"POST", "users/*", 201, delete_data, "action force fromStep"},
	{"POST", "domains/*", 201, delete_data_of_domain, "action"},
	{"GET", "users/*/allowedFromHeaders", 200, list_senders},
	{"GET", "users/*/authorizedUsers", 200, list_delegates},
	{"DELETE", "users/*/authorizedUsers", 200, remove_delegates},
	{"PUT", "users/*/authorizedUsers/*", 200, change_delegate},
	{"DELETE", "users/*/authorizedUsers/*", 200, change_delegate},
	{0},
};
/* clang-format on */
