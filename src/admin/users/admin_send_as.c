/* Routes for the right to send as any address of a domain. Only the server's administrators grant
 * this right. */

#include "admin/admin_private.h"
#include "users/directory/addresses/send_as.h"

static const struct admin_field domain_fields[] = {
	{"domains", ADMIN_TEXTS, "The user may send as any address of these domains", 0, 0,
		SEND_AS_DOMAINS_MAX},
	{0},
};

static struct error *get_domains(struct admin_request *request)
{
	struct user_info user;
	struct slice *domains;
	size_t count;
	TRY(admin_path_user(request, &user));
	TRY(send_as_list(&request->op, request->context->accounts, user.address, &domains, &count));

	json_t *names = json_array();
	for (size_t i = 0; i < count; i++)
		if (!admin_may_see(request, domains[i]))
			json_array_append_new(names, admin_json_text(domains[i]));
	request->answer = json_pack("{s:o}", "domains", names);
	return NULL;
}

static struct error *put_domains(struct admin_request *request)
{
	const json_t *names = json_object_get(request->body, "domains");
	const size_t count = json_array_size(names);
	struct slice *domains = ARENA_ARRAY(&request->op.arena, struct slice, count + 1);
	struct user_info user;
	for (size_t i = 0; i < count; i++)
		domains[i] = slice_from_cstr(json_string_value(json_array_get(names, i)));

	TRY(admin_path_user(request, &user));
	return send_as_set(&request->op, request->context->accounts, &user, domains, count);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/users/{address}/send-as", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_domains, "Shows the domains whose addresses a user may all send as", NULL, NULL, domain_fields},
	{"PUT", "v1/users/{address}/send-as", ADMIN_ADMIN, ADMIN_SERVER, 204, put_domains, "Lets a user send as any address of these domains; an empty list ends that", NULL, domain_fields},
};
/* clang-format on */
const struct admin_routes admin_send_as_routes = ADMIN_ROUTES(routes);
