/* Routes that disable and enable a user, together with the user's mail to other domains. */

#include "admin/users/admin_lifecycle.h"
#include "users/directory/addresses/forward_policy.h"
#include "users/directory/addresses/rewriting.h"
#include "admin/users/admin_user_tokens.h"
#include "mta/queue/manage.h"

#define EFFECT_FIELDS(recipients, description)                                               \
	{"enabled", ADMIN_BOOL, "Whether the user may log in"},                              \
		{recipients, ADMIN_NUMBER, description},                                     \
		{"outside_forwards", ADMIN_TEXTS, "The user's forwards to other domains"},   \
	{                                                                                    \
		"forwards_and_redirects", ADMIN_TEXT,                                        \
			"active or suspended: these forwards, and Sieve redirects to other " \
			"domains"                                                            \
	}

static const struct admin_field enabled_fields[] = {
	{"enabled", ADMIN_BOOL, "Whether the user may log in"}, {0}};
static const struct admin_field disable_fields[] = {
	EFFECT_FIELDS("held_recipients", "Recipients of the user's queued mail that were held"),
	{0}};
static const struct admin_field enable_fields[] = {
	EFFECT_FIELDS("released_recipients", "Recipients that disabling the user had held"),
	{"resumed_groups", ADMIN_TEXTS,
		"For a leaver: the groups and forwards that lead to the user again",
		ADMIN_OPTIONAL},
	{"ended_shares", ADMIN_TEXTS,
		"For a leaver: the colleagues whose access, given at the leaving, has ended",
		ADMIN_OPTIONAL},
	{"remaining_shares", ADMIN_TEXTS,
		"For a leaver: the users and groups that still have access to a folder",
		ADMIN_OPTIONAL},
	{0}};

static struct error *list_outside_forwards(struct admin_request *request, json_t *list)
{
	struct accounts *accounts = request->context->accounts;
	struct alias_info forward;
	struct error *err = forward_get(&request->op, accounts, request->parts[2], &forward);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	for (size_t i = 0; i < forward.target_count; i++) {
		size_t outside;
		err = forward_count_outside(
			&request->op, accounts, &forward.targets[i], 1, &outside);
		/* ERR_INVALID also means an outside target, which is refused while outbound.enabled
		 * is off. */
		if (err && err->kind != ERR_INVALID)
			return err;
		if (err || outside)
			json_array_append_new(list, admin_json_text(forward.targets[i]));
	}
	return NULL;
}

static void answer_names(
	struct admin_request *request, const char *field, const struct slice *names, size_t count)
{
	if (count)
		json_object_set_new(request->answer, field, json_array());
	for (size_t i = 0; i < count; i++)
		json_array_append_new(
			json_object_get(request->answer, field), admin_json_text(names[i]));
}

static struct error *change(struct admin_request *request, bool enabled)
{
	json_auto_t *forwards = json_array();
	uint64_t recipients;
	struct lifecycle life;
	struct slice *groups = NULL;
	struct leavers_shares shares = {0};
	size_t count = 0;
	TRY(admin_lifecycle(request, &life));
	const bool returns = enabled && life.user.has_left;
	TRY(returns ? lifecycle_find_leavers_shares(&request->op, &life, &shares)
		    : list_outside_forwards(request, forwards));
	if (enabled)
		TRY(lifecycle_find_skipping(&request->op, &life, &groups, &count));
	TRY(lifecycle_set_enabled(&request->op, &life, enabled, &recipients));
	request->answer = json_pack("{s:b, s:I, s:O, s:s}", "enabled", enabled,
		enabled ? "released_recipients" : "held_recipients", (json_int_t)recipients,
		"outside_forwards", forwards, "forwards_and_redirects",
		enabled ? "active" : "suspended");
	if (returns)
		request->warning =
			shares.staying_count
				? "the user had left; new mail goes to the mailbox again; end the "
				  "remaining shares that are no longer wanted with `holdfastctl "
				  "share revoke`"
				: "the user had left; new mail goes to the mailbox again";
	answer_names(request, "resumed_groups", groups, count);
	answer_names(request, "ended_shares", shares.ending, shares.ending_count);
	answer_names(request, "remaining_shares", shares.staying, shares.staying_count);
	return NULL;
}

static struct error *disable(struct admin_request *request)
{
	return change(request, false);
}

static struct error *enable(struct admin_request *request)
{
	return change(request, true);
}

static struct error *put_enabled(struct admin_request *request)
{
	uint64_t recipients;
	struct lifecycle life;
	TRY(admin_lifecycle(request, &life));
	return lifecycle_set_enabled(&request->op, &life,
		json_is_true(json_object_get(request->body, "enabled")), &recipients);
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"PUT", "v1/users/{address}/enabled", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 204, put_enabled, "Enables or disables a user", NULL, enabled_fields},
	{"POST", "v1/users/{address}/disable", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, disable, "Disables a user, and reports what that did to the user's mail", NULL, NULL, disable_fields},
	{"POST", "v1/users/{address}/enable", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, enable, "Enables a user, and reports what that did to the user's mail", NULL, NULL, enable_fields},
};
/* clang-format on */
const struct admin_routes admin_disable_routes = ADMIN_ROUTES(routes);
