/* The routes for a user's throw-away addresses. */

#include "admin/admin_private.h"
#include "users/directory/addresses/throwaways.h"

static const struct admin_field one_fields[] = {
	{"address", ADMIN_TEXT, "The address"},
	{"note", ADMIN_TEXT, "What it is for"},
	{"open", ADMIN_BOOL, "Whether its mail reaches the user"},
	{"created_us", ADMIN_TIME, "Creation time"},
	{0},
};
static const struct admin_field list_fields[] = {
	{"throwaways", ADMIN_LIST, "Sorted by address", .fields = one_fields}, {0}};
static const struct admin_field new_fields[] = {
	{"note", ADMIN_TEXT, "What it is for", 0, 1, 100}, {0}};
static const struct admin_field made_fields[] = {{"address", ADMIN_TEXT, "The new address"}, {0}};

static struct error *list(struct admin_request *request)
{
	struct user_info user;
	struct throwaway_info *all;
	size_t count;
	TRY(admin_path_user(request, &user));
	TRY(throwaway_list(&request->op, request->context->accounts, &user, &all, &count));
	json_t *items = json_array();
	for (size_t i = 0; i < count; i++)
		json_array_append_new(
			items, json_pack("{s:o, s:o, s:b, s:I}", "address",
				       admin_json_text(all[i].address), "note",
				       admin_json_text(all[i].row.note), "open", all[i].is_open,
				       "created_us", (json_int_t)all[i].row.created_us));
	request->answer = json_pack("{s:o}", "throwaways", items);
	return NULL;
}

static struct error *create(struct admin_request *request)
{
	struct user_info user;
	struct slice address;
	TRY(admin_path_user(request, &user));
	TRY(throwaway_create(&request->op, request->context->accounts, &user,
		admin_text_field(request, "note"), &address));
	request->answer = json_pack("{s:o}", "address", admin_json_text(address));
	return NULL;
}

static struct error *close_address(struct admin_request *request)
{
	struct user_info user;
	TRY(admin_path_user(request, &user));
	return throwaway_close(&request->op, request->context->accounts, &user, request->parts[4]);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{address}/throwaways", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list, "Lists a user's throw-away addresses", NULL, NULL, list_fields},
	{"POST", "v1/users/{address}/throwaways", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 201, create, "Makes a random address that leads to the user", NULL, new_fields, made_fields},
	{"DELETE", "v1/users/{address}/throwaways/{throwaway}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, close_address, "Closes a throw-away address, which then refuses mail"},
};
/* clang-format on */
const struct admin_routes admin_throwaway_routes = ADMIN_ROUTES(routes);
