/* The routes for addresses that lead to other addresses: aliases, groups and their policies,
 * forwards, domain aliases and patterns. The handlers call users/directory/addresses, which stores
 * the changes and refuses loops. An alias's target need not exist yet, so a target that reaches no
 * recipient gives only a warning. */

#include "admin/admin_private.h"

#include "base/json_text.h"
#include "users/directory/addresses/forward_policy.h"
#include "users/directory/addresses/rewriting.h"
#include "users/directory/name_search.h"
#include "users/directory/tenants/tenants.h"

#define NAME(request) ((request)->parts[2])

static const struct admin_field alias_fields[] = {
	{"address", ADMIN_TEXT, "The normalised address"},
	{"targets", ADMIN_TEXTS, "The target addresses"},
	{0},
};
static const struct admin_field shown_forward_fields[] = {
	{"address", ADMIN_TEXT, "The normalised address"},
	{"targets", ADMIN_TEXTS, "The target addresses"},
	{"suspended", ADMIN_BOOL,
		"Present if the user is disabled, and that suspends targets in other domains",
		ADMIN_OPTIONAL},
	{0},
};
/* These names are in the order of enum group_writers. */
static const char *const writer_names[] = {"anyone", "users", "members", NULL};
static const char group_help[] = "Whether it was created with several targets, or got a member";
static const struct admin_field listed_fields[] = {
	{"address", ADMIN_TEXT, "The normalised address"},
	{"targets", ADMIN_TEXTS, "The target addresses"},
	{"group", ADMIN_BOOL, group_help, ADMIN_OPTIONAL},
	{"writers", ADMIN_TEXT, "Who may write to it, unless anyone may", ADMIN_OPTIONAL},
	{"send_as", ADMIN_BOOL, "False if members may not send as it", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field one_fields[] = {
	{"address", ADMIN_TEXT, "The normalised address"},
	{"targets", ADMIN_TEXTS, "The target addresses"},
	{"group", ADMIN_BOOL, group_help, ADMIN_OPTIONAL},
	{"writers", ADMIN_TEXT, "Who may write to it, unless anyone may", ADMIN_OPTIONAL},
	{"send_as", ADMIN_BOOL, "False if members may not send as it", ADMIN_OPTIONAL},
	{"leavers", ADMIN_TEXTS, "The targets that have left, if any", ADMIN_OPTIONAL},
	{"accounts", ADMIN_NUMBER,
		"Number of accounts and outside addresses reached; with 0, mail is rejected; null "
		"if the expansion is "
		"too large, or leads into another tenant",
		ADMIN_NULLABLE},
	{0},
};
static const struct admin_field aliases_fields[] = {
	{"aliases", ADMIN_LIST, "Sorted by address", .fields = listed_fields}, {0}};
static const struct admin_field forwards_fields[] = {
	{"forwards", ADMIN_LIST, "Sorted by address", .fields = alias_fields}, {0}};
static const struct admin_field domain_query[] = {
	{"domain", ADMIN_TEXT, "Only this domain", ADMIN_OPTIONAL, 1, 255}, {0}};
static const struct admin_field list_query[] = {
	{"domain", ADMIN_TEXT, "Only this domain", ADMIN_OPTIONAL, 1, 255},
	{"contains", ADMIN_TEXT, "Only addresses that contain this text", ADMIN_OPTIONAL, 1, 255},
	{"member", ADMIN_TEXT,
		"Only aliases with a target that contains this text; a page may then be empty and "
		"still have a next",
		ADMIN_OPTIONAL, 1, 320},
	{0},
};
static const struct admin_field targets_fields[] = {
	{"targets", ADMIN_TEXTS,
		"The target addresses; users:@DOMAIN stands for all users of the alias's domain",
		ADMIN_NOT_EMPTY, 1, 320},
	{0}};

static json_t *alias_json(const struct alias_info *alias)
{
	json_t *targets = json_array();
	for (size_t i = 0; i < alias->target_count; i++)
		json_array_append_new(targets, admin_json_text(alias->targets[i]));
	return json_pack("{s:o, s:o, s:o*, s:s*, s:o*}", "address", admin_json_text(alias->address),
		"targets", targets, "group", alias->is_group ? json_true() : NULL, "writers",
		alias->writers == WRITERS_ANYONE ? NULL : writer_names[alias->writers], "send_as",
		alias->forbids_send_as ? json_false() : NULL);
}

typedef struct error *(*alias_lister)(struct op *op, struct accounts *accounts,
	struct list_part *part, struct alias_info **ret_aliases, size_t *ret_count);

static bool has_member(struct admin_request *request, const struct alias_info *alias)
{
	struct op *op = &request->op;
	const struct slice text = admin_argument(request, "member");
	for (size_t i = 0; text.len && i < alias->target_count; i++)
		if (name_contains(op, name_fold(op, alias->targets[i]), name_fold(op, text)))
			return true;
	return !text.len;
}

static struct error *answer_page(struct admin_request *request, alias_lister list, const char *name)
{
	struct alias_info *aliases;
	size_t count;
	struct admin_page page = admin_page_begin(request);
	struct list_part part = admin_list_part(request, &page);
	struct error *err;
	do {
		err = list(&request->op, request->context->accounts, &part, &aliases, &count);
		for (size_t i = 0; !err && i < count; i++)
			if (has_member(request, &aliases[i]))
				admin_page_add(&page, aliases[i].address, alias_json(&aliases[i]));
	} while (!err && admin_page_goes_on(request, &page, &part));
	admin_page_end(request, &page, name);
	return err;
}

static struct error *list_aliases(struct admin_request *request)
{
	return answer_page(request, alias_list, "aliases");
}

static struct error *list_forwards(struct admin_request *request)
{
	return answer_page(request, forward_list, "forwards");
}

static struct error *add_leavers(struct admin_request *request, const struct alias_info *alias)
{
	json_auto_t *leavers = json_array();
	for (size_t i = 0; i < alias->target_count; i++) {
		struct user_info user;
		if (admin_may_see(request, alias->targets[i]))
			continue;
		struct error *err = user_get(
			&request->op, request->context->accounts, alias->targets[i], &user);
		if (err && error_is_outage(err))
			return err;
		if (!err && user.has_left)
			json_array_append_new(leavers, admin_json_text(user.address));
	}
	if (json_array_size(leavers))
		json_object_set(request->answer, "leavers", leavers);
	return NULL;
}

static struct error *get_alias(struct admin_request *request)
{
	struct alias_info alias;
	struct delivery_target *behind;
	size_t count = 0;
	struct accounts *accounts = request->context->accounts;
	TRY(alias_get(&request->op, accounts, NAME(request), &alias));
	struct error *err = account_resolve(&request->op, accounts, alias.address, &behind, &count);
	/* An alias that cannot be resolved, for example because it nests too deeply, is still shown
	 * so that it can be corrected. */
	bool is_known = !err || err->kind == ERR_NOT_FOUND;
	size_t reached = 0;
	for (size_t i = 0; !err && i < count; i++) {
		bool is_foreign = false;
		/* The number of mailboxes behind another tenant's address is private to that
		 * tenant. */
		if (request->caller.domains.len && behind[i].via.len)
			TRY(tenants_differ(&request->op, accounts, alias.address,
				behind[i].kind == TARGET_OUTSIDE ? behind[i].via
								 : behind[i].address,
				&is_foreign));
		is_known &= !is_foreign;
		reached += behind[i].kind != TARGET_ERROR;
	}
	request->read_revision = alias.revision;
	request->answer = alias_json(&alias);
	json_object_set_new(request->answer, "accounts",
		is_known ? json_integer((json_int_t)reached) : json_null());
	return add_leavers(request, &alias);
}

/* Returns the body's targets, in an array that has room for one more target. */
static struct slice *targets_of(struct admin_request *request, size_t *ret_count)
{
	json_t *field = json_object_get(request->body, "targets");
	size_t count = json_array_size(field);
	struct slice *targets = ARENA_ARRAY(&request->op.arena, struct slice, count + 1);
	for (size_t i = 0; i < count; i++) {
		json_t *target = json_array_get(field, i);
		targets[i] = json_slice(target);
	}
	*ret_count = count;
	return targets;
}

/* A list can be long, so the error names the target that is not an address. */
static struct error *check_addresses(
	struct admin_request *request, const struct slice *targets, size_t count)
{
	struct op *op = &request->op;
	for (size_t i = 0; i < count; i++) {
		struct address address;
		struct error *err = slice_starts_with(targets[i], SLICE("error:")) ||
						    slice_starts_with(targets[i], SLICE("users:@"))
					    ? NULL
					    : address_normalise(op, request->context->accounts,
						      targets[i], &address);
		if (err)
			return op_fail(op, err->kind, SLICE_FMT ": %s", SLICE_ARG(targets[i]),
				err->message);
	}
	return NULL;
}

/* Warns of a target that reaches no recipient. A target need not exist yet, but a missing one is
 * usually a typing mistake. */
static void warn_of_dead_end(struct admin_request *request)
{
	struct resolve_step *steps;
	size_t count;
	if (account_explain(
		    &request->op, request->context->accounts, NAME(request), &steps, &count))
		return; /* the alias is stored; showing it reports the error */
	for (size_t i = 0; i < count; i++)
		if (strcmp(steps[i].rule, "unknown") == 0)
			request->warning = slice_is_ascii(steps[i].address) &&
							   !admin_may_see(request, steps[i].address)
						   ? arena_printf(&request->op.arena,
							     "mail to " SLICE_FMT " reaches nobody",
							     SLICE_ARG(steps[i].address))
						   : "a target of this alias reaches nobody";
}

static struct error *put_alias(struct admin_request *request)
{
	size_t count;
	struct slice *targets = targets_of(request, &count);
	TRY(check_addresses(request, targets, count));
	struct accounts *accounts = request->context->accounts;
	/* The write is conditional, because another node may have removed a member since If-Match
	 * was checked. */
	TRY(request->if_match.ptr
			? alias_set_if_unchanged(&request->op, accounts, NAME(request), targets,
				  count, request->read_revision)
			: alias_set(&request->op, accounts, NAME(request), targets, count));
	warn_of_dead_end(request);
	return NULL;
}

static struct error *delete_alias(struct admin_request *request)
{
	struct user_references removed;
	TRY(alias_remove(&request->op, request->context->accounts, NAME(request), &removed));
	if (!removed.group_count && !removed.forwarder_count)
		return NULL;

	struct buf warning = buf_in(&request->op.arena);
	buf_printf(&warning,
		"the address was also taken out of other aliases (%zu) and forwards (%zu)",
		removed.group_count, removed.forwarder_count);
	for (size_t i = 0; i < removed.group_count; i++)
		if (removed.was_last[i] && !admin_may_see(request, removed.groups[i]))
			buf_printf(&warning, "; " SLICE_FMT " led nowhere else, and is removed",
				SLICE_ARG(removed.groups[i]));
	request->warning = arena_cstr(&request->op.arena, buf_as_slice(&warning));
	return NULL;
}

static const struct admin_field target_fields[] = {
	{"target", ADMIN_TEXT, "The target", 0, 1, 320}, {0}};
static const struct admin_field forward_fields[] = {
	{"targets", ADMIN_TEXTS, "The target addresses", ADMIN_NOT_EMPTY, 1, 320},
	{"keep_copy", ADMIN_BOOL, "Adds the user's own address to the targets", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field pattern_fields[] = {
	{"pattern", ADMIN_TEXT, "A regular expression for the whole local part", 0, 1, 255},
	{"target", ADMIN_TEXT, "An address with $1 to $9, or error: and a reply", 0, 1, 330},
	{0},
};
static const struct admin_field pattern_query[] = {
	{"pattern", ADMIN_TEXT, "The regular expression", 0, 1, 255}, {0}};
static const struct admin_field patterns_fields[] = {
	{"patterns", ADMIN_LIST, "In the order in which they are tried", .fields = pattern_fields},
	{0}};
static const struct admin_field step_fields[] = {
	{"address", ADMIN_TEXT, "The address at this step"},
	{"rule", ADMIN_TEXT, "What applies to it"},
	{"result", ADMIN_TEXT, "The next address, or an explanation"},
	{0},
};
static const struct admin_field steps_fields[] = {
	{"steps", ADMIN_LIST, "In the order in which they are taken", .fields = step_fields}, {0}};

static const struct admin_field policy_fields[] = {
	{"writers", ADMIN_TEXT, "Who may write to it", ADMIN_OPTIONAL, .choices = writer_names},
	{"send_as", ADMIN_BOOL, "Whether members may send as it", ADMIN_OPTIONAL},
	{0},
};

static struct error *get_policy(struct admin_request *request)
{
	struct alias_info alias;
	TRY(alias_get_policy(&request->op, request->context->accounts, NAME(request), &alias));
	request->answer = json_pack("{s:s, s:b}", "writers", writer_names[alias.writers], "send_as",
		!alias.forbids_send_as);
	return NULL;
}

static struct error *put_policy(struct admin_request *request)
{
	const json_t *send_as = json_object_get(request->body, "send_as");
	struct slice name = admin_text_field(request, "writers");
	enum group_writers writers = WRITERS_ANYONE;
	bool forbids = json_is_false(send_as);
	while (writers < WRITERS_MEMBERS &&
		!slice_equal(name, slice_from_cstr(writer_names[writers])))
		writers++;
	TRY(alias_set_policy(&request->op, request->context->accounts, NAME(request),
		(struct group_policy){name.len ? &writers : NULL, send_as ? &forbids : NULL}));
	return get_policy(request);
}

static struct error *add_member(struct admin_request *request)
{
	return alias_add_group_member(
		&request->op, request->context->accounts, NAME(request), request->parts[4]);
}

static struct error *add_target(struct admin_request *request)
{
	return alias_add_member(
		&request->op, request->context->accounts, NAME(request), request->parts[4]);
}

static struct error *remove_member(struct admin_request *request)
{
	return alias_remove_member(
		&request->op, request->context->accounts, NAME(request), request->parts[4]);
}

static struct error *is_suspended(
	struct admin_request *request, const struct alias_info *forward, bool *ret_is)
{
	struct accounts *accounts = request->context->accounts;
	struct user_info user;
	size_t outside = 0;
	TRY(admin_path_user(request, &user));
	TRY(forwarding_is_suspended(&request->op, accounts, user.account, user.address, ret_is));
	if (!*ret_is)
		return NULL;

	struct error *err = forward_count_outside(
		&request->op, accounts, forward->targets, forward->target_count, &outside);
	/* ERR_INVALID also means an outside target, which is refused while outbound.enabled is
	 * off. */
	*ret_is = err || outside;
	return err && err->kind != ERR_INVALID ? err : NULL;
}

static struct error *get_forward(struct admin_request *request)
{
	struct alias_info forward;
	bool suspended = false;
	TRY(forward_get(&request->op, request->context->accounts, NAME(request), &forward));
	TRY(is_suspended(request, &forward, &suspended));
	request->answer = alias_json(&forward);
	if (suspended)
		json_object_set_new(request->answer, "suspended", json_true());
	return NULL;
}

static void warn_of_closed_group(struct admin_request *request)
{
	struct resolve_step *steps;
	size_t count;
	if (account_explain(
		    &request->op, request->context->accounts, NAME(request), &steps, &count))
		return; /* the forward is stored; resolving the address reports the error */
	for (size_t i = 0; i < count; i++)
		if (strcmp(steps[i].rule, "policy") == 0)
			request->warning =
				"the forward leads to a group that refuses mail from outside";
}

static struct error *put_forward(struct admin_request *request)
{
	size_t count;
	struct slice *targets = targets_of(request, &count);
	TRY(check_addresses(request, targets, count));
	if (json_is_true(json_object_get(request->body, "keep_copy")))
		targets[count++] = NAME(request);
	TRY(forward_check_targets(&request->op, request->context->accounts, targets, count));
	TRY(forward_check_reachable(
		&request->op, request->context->accounts, NAME(request), targets, count));
	TRY(forward_set(&request->op, request->context->accounts, NAME(request), targets, count));
	warn_of_closed_group(request);
	return NULL;
}

static struct error *delete_forward(struct admin_request *request)
{
	return forward_delete(&request->op, request->context->accounts, NAME(request));
}

static struct error *get_domain_alias(struct admin_request *request)
{
	struct domain_rewriting rewriting;
	TRY(domain_get_rewriting(
		&request->op, request->context->accounts, NAME(request), &rewriting));
	if (!rewriting.alias_of.len)
		return op_fail(&request->op, ERR_NOT_FOUND, "the domain is not an alias");
	request->answer = json_pack("{s:o}", "target", admin_json_text(rewriting.alias_of));
	return NULL;
}

/* A request without a body removes the domain alias. */
static struct error *set_domain_alias(struct admin_request *request)
{
	struct slice target =
		request->route->body ? admin_text_field(request, "target") : SLICE_NONE;
	if (target.len)
		TRY(admin_may_see(request, target));
	return domain_set_alias(&request->op, request->context->accounts, NAME(request), target);
}

static struct error *list_patterns(struct admin_request *request)
{
	struct domain_rewriting rewriting;
	TRY(domain_get_rewriting(
		&request->op, request->context->accounts, NAME(request), &rewriting));
	json_t *list = json_array();
	for (size_t i = 0; i < rewriting.pattern_count; i++)
		json_array_append_new(
			list, json_pack("{s:o, s:o}", "pattern",
				      admin_json_text(rewriting.patterns[i].expression), "target",
				      admin_json_text(rewriting.patterns[i].target)));
	request->answer = json_pack("{s:o}", "patterns", list);
	return NULL;
}

static struct error *set_pattern(struct admin_request *request)
{
	return domain_set_pattern(&request->op, request->context->accounts, NAME(request),
		(struct address_pattern){
			admin_text_field(request, "pattern"), admin_text_field(request, "target")});
}

static struct error *delete_pattern(struct admin_request *request)
{
	return domain_set_pattern(&request->op, request->context->accounts, NAME(request),
		(struct address_pattern){.expression = admin_argument(request, "pattern")});
}

static struct error *resolve_address(struct admin_request *request)
{
	struct resolve_step *steps;
	size_t count;
	TRY(account_explain(
		&request->op, request->context->accounts, NAME(request), &steps, &count));
	json_t *list = json_array();
	for (size_t i = 0; i < count; i++)
		json_array_append_new(list,
			json_pack("{s:o, s:s, s:o}", "address", admin_json_text(steps[i].address),
				"rule", steps[i].rule, "result", admin_json_text(steps[i].result)));
	request->answer = json_pack("{s:o}", "steps", list);
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/aliases", ADMIN_READ, ADMIN_QUERY_DOMAIN, 200, list_aliases, "Lists aliases", list_query, NULL, aliases_fields, NULL, true},
	{"GET", "v1/aliases/{address}", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_alias, "Shows one entry", NULL, NULL, one_fields},
	{"PUT", "v1/aliases/{address}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, put_alias, "Creates an alias or replaces its targets", NULL, targets_fields},
	{"DELETE", "v1/aliases/{address}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, delete_alias, "Removes an alias"},
	{"GET", "v1/aliases/{address}/policy", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_policy, "Shows who may write to a group and send as it", NULL, NULL, policy_fields},
	{"PUT", "v1/aliases/{address}/policy", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, put_policy, "Changes the given parts of a group's policy", NULL, policy_fields, policy_fields},
	{"PUT", "v1/aliases/{address}/targets/{target}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, add_member, "Adds one target, and creates the alias if needed"},
	{"PUT", "v1/aliases/{address}/recipients/{target}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, add_target, "Adds one target without marking the alias as a group"},
	{"DELETE", "v1/aliases/{address}/targets/{target}", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, remove_member, "Removes one target, and the alias with its last one"},
	{"GET", "v1/forwards", ADMIN_READ, ADMIN_QUERY_DOMAIN, 200, list_forwards, "Lists the users' forwards", domain_query, NULL, forwards_fields, NULL, true},
	{"GET", "v1/users/{address}/forward", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_forward, "Shows a user's forward", NULL, NULL, shown_forward_fields},
	{"PUT", "v1/users/{address}/forward", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, put_forward, "Forwards a user's mail", NULL, forward_fields},
	{"DELETE", "v1/users/{address}/forward", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, delete_forward, "Ends a user's forward"},
	{"GET", "v1/domains/{domain}/alias", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, get_domain_alias, "Shows which domain this one is an alias of", NULL, NULL, target_fields},
	{"PUT", "v1/domains/{domain}/alias", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, set_domain_alias, "Makes the domain an alias of another", NULL, target_fields},
	{"DELETE", "v1/domains/{domain}/alias", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, set_domain_alias, "Ends a domain alias"},
	{"GET", "v1/domains/{domain}/patterns", ADMIN_READ, ADMIN_PATH_DOMAIN, 200, list_patterns, "Lists a domain's address patterns", NULL, NULL, patterns_fields},
	{"PUT", "v1/domains/{domain}/patterns", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, set_pattern, "Appends a pattern or replaces its target", NULL, pattern_fields},
	{"DELETE", "v1/domains/{domain}/patterns", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, delete_pattern, "Removes a pattern", pattern_query},
	{"GET", "v1/addresses/{address}", ADMIN_READ, ADMIN_SERVER, 200, resolve_address, "Shows how an address resolves", NULL, NULL, steps_fields},
};
/* clang-format on */
const struct admin_routes admin_alias_routes = ADMIN_ROUTES(routes);
