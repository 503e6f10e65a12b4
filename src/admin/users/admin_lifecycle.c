/* The routes for a user who leaves, for a stolen password, and for a successor's rights. */

#include "admin/users/admin_lifecycle.h"

#include "jobs/lifecycle/referrers.h"
#include "mail/store/store.h"
#include "mta/rules/rules.h"

static const char *const mail_choices[] = {"keep", "forward", "refuse", NULL};
static const char *const access_choices[] = {"read", "write", "full", NULL};

static const struct admin_field leave_fields[] = {
	{"new_mail", ADMIN_TEXT,
		"Whether new mail stays in the mailbox, is forwarded, or is refused",
		.choices = mail_choices},
	{"forward_to", ADMIN_TEXT, "For forward: a user or an alias of this server", ADMIN_OPTIONAL,
		3, 320},
	{"colleague", ADMIN_TEXT, "A user who gets access to all folders", ADMIN_OPTIONAL, 3, 320},
	{"access", ADMIN_TEXT, "The colleague's rights; default read", ADMIN_OPTIONAL,
		.choices = access_choices},
	{"preview", ADMIN_BOOL, "Only list the steps", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field steps_fields[] = {
	{"done", ADMIN_BOOL, "False for a preview"},
	{"steps", ADMIN_TEXTS, "What is done, a sentence each"},
	{0},
};
static const struct admin_field lockdown_fields[] = {
	{"keep_shares", ADMIN_BOOL, "Leave all ACLs as they are", ADMIN_OPTIONAL},
	{"preview", ADMIN_BOOL, "Only list the steps", ADMIN_OPTIONAL},
	{0},
};

struct lifecycle admin_lifecycle_of(struct admin_request *request, const struct user_info *user)
{
	const struct admin_context *context = request->context;
	return (struct lifecycle){.user = *user,
		.accounts = context->accounts,
		.store = context->store,
		.queue = context->queue,
		.rule_lists = rules_lists(context->rules),
		.admin_tokens = request->tokens,
		.caller_domains = request->caller.domains};
}

/* The warning is sent as a header, and so must be printable ASCII. */
void admin_warn_of_predecessor(struct admin_request *request, const struct user_info *user)
{
	const struct lifecycle life = admin_lifecycle_of(request, user);
	char *text = arena_printf(
		&request->op.arena, "%s", referrers_of_predecessor(&request->op, &life));
	for (char *at = text; *at; at++)
		if (*at < ' ' || *at > '~')
			*at = '?';
	if (*text)
		request->warning = text;
}

struct domain_lifecycle admin_domain_lifecycle(struct admin_request *request, struct slice name)
{
	const struct admin_context *context = request->context;
	return (struct domain_lifecycle){.name = name,
		.accounts = context->accounts,
		.engine = mail_store_engine(context->store),
		.signer = context->signer,
		.rule_lists = rules_lists(context->rules),
		.admin_tokens = request->tokens};
}

const struct admin_field admin_ended_links_fields[] = {
	{"ended_links", ADMIN_TEXTS,
		"For the links with the tenant's other domains that were ended, the commands that "
		"recreate them. It needs the header Prefer: return=representation."},
	{0},
};

/* Programs expect 204 from these routes, so only a client that sends "Prefer:
 * return=representation" gets the body (RFC 7240). */
void admin_answer_ended_links(struct admin_request *request, const struct ended_links *links)
{
	const char *prefer =
		MHD_lookup_connection_value(request->connection, MHD_HEADER_KIND, "Prefer");
	if (!links->count || !prefer || !strcasestr(prefer, "return=representation"))
		return;

	json_t *commands = json_array();
	for (size_t i = 0; i < links->count; i++)
		json_array_append_new(
			commands, admin_json_text(slice_from_cstr(links->commands[i])));
	request->answer = json_pack("{s:o}", "ended_links", commands);
	request->status = MHD_HTTP_OK;
}

struct error *admin_lifecycle(struct admin_request *request, struct lifecycle *ret_life)
{
	struct user_info user;
	TRY(admin_path_user(request, &user));
	*ret_life = admin_lifecycle_of(request, &user);
	return NULL;
}

static bool is_set(struct admin_request *request, const char *field)
{
	return json_is_true(json_object_get(request->body, field));
}

static void answer_steps(struct admin_request *request, const struct procedure *procedure)
{
	json_t *steps = json_array();
	for (size_t i = 0; i < procedure->step_count; i++)
		json_array_append_new(steps, admin_json_text(slice_from_cstr(procedure->steps[i])));
	request->answer = json_pack("{s:b, s:o}", "done", !procedure->is_preview, "steps", steps);
}

static struct error *leave(struct admin_request *request)
{
	const struct slice choice = admin_text_field(request, "new_mail");
	const struct leaving leaving = {admin_text_field(request, "forward_to"),
		slice_equal(choice, SLICE("refuse")), admin_text_field(request, "colleague"),
		admin_text_field(request, "access")};
	struct procedure procedure = {is_set(request, "preview")};
	struct lifecycle life;
	TRY(admin_lifecycle(request, &life));
	if (slice_equal(choice, SLICE("forward")) != (leaving.forward_to.len > 0))
		return op_fail(&request->op, ERR_INVALID,
			"name an address if, and only if, new mail is to be forwarded");
	if (leaving.forward_to.len)
		TRY(admin_may_see(request, leaving.forward_to));
	if (leaving.colleague.len)
		TRY(admin_may_see(request, leaving.colleague));
	TRY(lifecycle_leave(&request->op, &life, &leaving, &procedure));
	answer_steps(request, &procedure);
	return NULL;
}

static struct error *lock_down(struct admin_request *request)
{
	struct procedure procedure = {is_set(request, "preview")};
	struct lifecycle life;
	TRY(admin_lifecycle(request, &life));
	TRY(lifecycle_lock_down(&request->op, &life, is_set(request, "keep_shares"), &procedure));
	answer_steps(request, &procedure);
	return NULL;
}

static struct error *confirm_rights(struct admin_request *request)
{
	return user_confirm_rights(&request->op, request->context->accounts, request->parts[2]);
}

static struct error *start_afresh(struct admin_request *request)
{
	struct lifecycle life;
	TRY(admin_lifecycle(request, &life));
	return lifecycle_start_afresh(&request->op, &life);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"POST", "v1/users/{address}/leave", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, leave, "Ends a user's access, says where new mail goes, and shares the mailbox with a colleague", NULL, leave_fields, steps_fields},
	{"POST", "v1/users/{address}/lockdown", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, lock_down, "After a stolen password: ends every way in, holds the queued mail, and stops forwards and scripts", NULL, lockdown_fields, steps_fields},
	{"POST", "v1/users/{address}/delete-data", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, start_afresh, "Gives a user an empty account; the password and the quota stay"},
	{"POST", "v1/users/{address}/confirm-rights", ADMIN_ADMIN, ADMIN_SERVER, 204, confirm_rights, "Gives a later owner of an address the rights that the settings list it for"},
};
/* clang-format on */
const struct admin_routes admin_leaver_routes = ADMIN_ROUTES(routes);
