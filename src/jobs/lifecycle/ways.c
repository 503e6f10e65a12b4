/* The table of the ways into and out of an account, and the functions that find and end them. */

#include <stdarg.h>

#include "jobs/lifecycle/ways_private.h"
#include "mail/store/store.h"
#include "base/domain_set.h"

/* The kinds with ENDING_ACCESS are not ended on a removal, because they are deleted with the user's
 * record or mail. */
#define ENDING_ACCESS (ON_LEAVING | ON_LOCKDOWN)
#define ALWAYS (ENDING_ACCESS | ON_REMOVAL)

/* clang-format off */
const struct way_type way_types[WAY_KIND_COUNT] = {
	[WAY_PASSWORD] =     {"password",     way_find_password,       way_end_password,   "Replace", ENDING_ACCESS},
	[WAY_TOTP] =         {"totp",         way_find_totp,           way_end_totp,       "Turn off", ALWAYS},
	[WAY_LINK] =         {"link",         way_find_links,          way_end_links,      "Revoke", ENDING_ACCESS},
	[WAY_RECOVERY_ADDRESS] = {"recovery-address", way_find_recovery_address, way_end_links, "Remove", ENDING_ACCESS},
	[WAY_APP_PASSWORD] = {"app-password", way_find_user_tokens,    way_end_user_token, "Revoke", ALWAYS},
	[WAY_TOKEN] =        {"token",        way_find_user_tokens,    way_end_user_token, "Revoke", ALWAYS},
	[WAY_API_TOKEN] =    {"api-token",    way_find_api_tokens,     way_end_api_token,  "Revoke", ALWAYS},
	[WAY_SERVER_RIGHT] = {"server-right", way_find_server_rights,  NULL,               "You must remove", ON_LEAVING},
	[WAY_DELEGATE] =     {"delegate",     way_find_delegates,      way_end_delegation, "Revoke", ALWAYS},
	[WAY_ACTS_FOR] =     {"acts-for",     way_find_owners,         way_end_delegation, "Revoke", ON_LEAVING | ON_REMOVAL},
	[WAY_SHARE] =        {"share",        way_find_shares,         way_end_share,      "Revoke", ON_LOCKDOWN, true},
	[WAY_PUSH] =         {"push",         way_find_push,           way_end_push,       "End", ALWAYS},
	[WAY_FORWARD] =      {"forward",      way_find_forwards,       way_end_forward,    "Remove", ENDING_ACCESS},
	[WAY_SCRIPT] =       {"script",       way_find_script,         way_end_script,     "Turn off", ON_LOCKDOWN, true},
	[WAY_REDIRECT] =     {"redirect",     way_find_script_targets, way_end_script,     "Turn off", ENDING_ACCESS, true},
	[WAY_NOTIFY] =       {"notify",       way_find_script_targets, way_end_script,     "Turn off", ENDING_ACCESS, true},
	[WAY_VACATION] =     {"vacation",     way_find_vacation,       way_end_vacation,   "Turn off", ON_LOCKDOWN, true},
	[WAY_IDENTITY] =     {"identity",     way_find_identities,     way_end_identity,   "Remove", ON_LOCKDOWN, true},
	[WAY_SEND_AS] =      {"send-as",      way_find_send_as,        way_end_send_as,    "Revoke", ON_LEAVING},
	[WAY_THROWAWAY] =    {"throwaway",    way_find_throwaways,     way_end_throwaway,  "Close", ON_REMOVAL},
	[WAY_GROUP] =        {"group",        way_find_aliases,        NULL},
	[WAY_ALIAS] =        {"alias",        way_find_aliases,        NULL},
};
/* clang-format on */

void procedure_describe(struct op *op, struct procedure *procedure, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	const char *step = arena_vprintf(&op->arena, format, args);
	va_end(args);
	*ARENA_PUSH(&op->arena, procedure->steps, procedure->step_count) = step;
}

struct way *ways_add(
	struct op *op, struct ways *ways, enum way_kind kind, const char *what, struct slice name)
{
	struct way *way = ARENA_PUSH(&op->arena, ways->items, ways->count);
	*way = (struct way){kind, name,
		name.len ? arena_printf(&op->arena, "%s " SLICE_FMT, what, SLICE_ARG(name)) : what};
	return way;
}

struct slice ways_visible_name(const struct lifecycle *life, struct slice address)
{
	return !life->caller_domains.len || domain_set_has(life->caller_domains, address)
		       ? address
		       : SLICE("an address in another domain");
}

struct error *ways_find(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	const struct way_type *type = &way_types[kind];
	return type->needs_head && mail_store_maildrops(life->store)
		       ? NULL
		       : type->find(op, life, kind, ways);
}

static void keep_first(
	struct op *op, struct error **first, const struct error *err, const char *what)
{
	if (err && err->kind != ERR_NOT_FOUND && !*first)
		*first = op_wrap(op, err, "%s", what);
}

struct error *ways_end(struct op *op, const struct lifecycle *life, enum way_occasion occasion,
	unsigned kept, struct procedure *procedure)
{
	struct error *first = NULL;
	struct ways ways = {0};
	/* All ways are found before any is ended, because ending one way may hide another. */
	for (enum way_kind kind = 0; kind < WAY_KIND_COUNT; kind++)
		if (way_types[kind].occasions & occasion && !(kept >> kind & 1))
			keep_first(
				op, &first, ways_find(op, life, kind, &ways), way_types[kind].name);
	for (size_t i = 0; i < ways.count; i++) {
		const struct way *way = &ways.items[i];
		const struct way_type *type = &way_types[way->kind];
		/* A negative ACL entry grants no access, and must still apply when the folder is
		 * shared again. */
		if (way->entry.is_negative)
			continue;
		procedure_describe(op, procedure, "%s %s.", type->verb, way->text);
		if (type->end && !procedure->is_preview)
			keep_first(op, &first, type->end(op, life, way), way->text);
	}
	return first;
}
