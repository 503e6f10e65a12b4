/* The route that makes a domain's aliases equal to those of a Postfix table. The route plans every
 * change before it stores the first change, because a failed program that generates the table may
 * leave a damaged or partial file. Only the differences are stored, so the request can be repeated
 * after an interruption. */

#include "admin/admin_login.h"
#include "admin/admin_private.h"
#include "format/address.h"
#include "format/postfix_table.h"
#include "format/text/encoding.h"
#include "users/directory/addresses/inbound_route.h"
#include "users/directory/addresses/targets.h"
#include "users/directory/addresses/throwaways.h"

/* More removals than this, if they are also more than a tenth of the aliases, need `force`. */
#define REMOVALS_WITHOUT_FORCE 5
#define CHAIN_MAX 50
#define ALIASES_PAGE 500

enum action { ACTION_ADD, ACTION_CHANGE, ACTION_REMOVE, ACTION_NONE };
static const char *const actions[] = {"add", "change", "remove", NULL};

static const struct admin_field sync_fields[] = {
	{"file", ADMIN_BASE64, "A table in the format of Postfix's virtual(5) or aliases(5)"},
	{"dry_run", ADMIN_BOOL, "Only list the changes", ADMIN_OPTIONAL},
	{"force", ADMIN_BOOL, "Also remove more than five aliases and more than a tenth",
		ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field change_fields[] = {
	{"address", ADMIN_TEXT, "The alias"},
	{"action", ADMIN_TEXT, "What happened, or would happen", .choices = actions},
	{"targets", ADMIN_TEXTS, "The new targets, or those that a removed alias had"},
	{0},
};
static const struct admin_field skipped_fields[] = {
	{"line", ADMIN_NUMBER, "The line of the file"},
	{"address", ADMIN_TEXT, "The address, which stays as it is"},
	{"reason", ADMIN_TEXT, "Why the line was skipped"},
	{0},
};
static const struct admin_field report_fields[] = {
	{"changes", ADMIN_LIST, "In the order in which they are stored", .fields = change_fields},
	{"unchanged", ADMIN_NUMBER, "Aliases that already agree with the file"},
	{"kept", ADMIN_TEXTS, "Addresses that the command leaves alone, whatever the file says"},
	{"skipped", ADMIN_LIST, "Lines that were not applied", .fields = skipped_fields},
	{"needs_force", ADMIN_BOOL, "Whether the removals need `force`"},
	{0},
};

struct entry {
	size_t line;
	struct slice address;
	struct slice *targets; /* in their stored form */
	size_t target_count;
	enum action action;
	enum { UNVISITED, VISITING, VISITED } visit;
	enum { REACH_UNKNOWN, REACHES_NOBODY, REACHES_SOMEONE } reach;
	bool is_skipped;
};

struct sync {
	struct admin_request *request;
	struct op *op;
	struct accounts *accounts;
	struct slice domain;
	struct entry *wanted, *removals;
	size_t wanted_count, removal_count, stored_count;
	struct hash_map by_address; /* indexes `wanted` */
	const struct entry **changes;
	size_t change_count;
	json_t *kept, *skipped;
	bool has_live_line;  /* the targets of some line reach a mailbox or another server */
	bool has_sound_line; /* some line has no target that is a dead end */
};

static bool has_target(const struct slice *targets, size_t count, struct slice target)
{
	for (size_t i = 0; i < count; i++)
		if (slice_equal(targets[i], target))
			return true;
	return false;
}

/* Skips a line. Its address stays as it is stored, so the line is not applied, and the address does
 * not count as missing from the file. */
static void skip(struct sync *sync, struct entry *entry, const char *reason)
{
	entry->is_skipped = true;
	entry->action = ACTION_NONE;
	entry->target_count = 0;
	json_array_append_new(sync->skipped,
		json_pack("{s:I, s:o, s:s}", "line", (json_int_t)entry->line, "address",
			admin_json_text(entry->address), "reason", reason));
}

/* ---- Reading the file ---- */

/* A name without a domain is in the domain of the request, and "@domain" is a catch-all. */
static struct slice qualify(const struct sync *sync, struct slice name)
{
	if (slice_starts_with(name, SLICE("@")))
		return join_texts(sync->op, SLICE("*"), name);
	if (slice_find_char(name, '@') < name.len)
		return name;
	return join_texts(sync->op, join_texts(sync->op, name, SLICE("@")), sync->domain);
}

static struct error *read_targets(
	struct sync *sync, const struct sheet_row *row, struct entry *entry)
{
	struct op *op = sync->op;
	if (row->dropped.len)
		return op_fail(op, ERR_INVALID, "commands, files and :include: cannot be targets");
	for (struct slice rest = row->targets, name; user_sheet_next_address(&rest, &name);) {
		struct slice target;
		if (slice_starts_with(name, SLICE("@")))
			return op_fail(op, ERR_INVALID,
				"a domain cannot be a target; use `domain-alias set`");
		TRY(target_encode(op, sync->accounts, qualify(sync, name), &target));
		if (!has_target(entry->targets, entry->target_count, target))
			*ARENA_PUSH(&op->arena, entry->targets, entry->target_count) = target;
		if (entry->target_count > ALIAS_TARGETS_MAX)
			return op_fail(
				op, ERR_INVALID, "it has more than %d targets", ALIAS_TARGETS_MAX);
	}
	return entry->target_count ? NULL : op_fail(op, ERR_INVALID, "it has no targets");
}

/* One table may serve several domains, but a domain that does not exist is a typing mistake. */
static struct error *check_other_domain(struct sync *sync, struct slice name)
{
	bool is_ours = false;
	if (!admin_may_see(sync->request, name))
		TRY(domain_is_ours(sync->op, sync->accounts, name, &is_ours));
	return is_ours ? NULL
		       : op_fail(sync->op, ERR_INVALID,
				 "the domain " SLICE_FMT " does not exist here", SLICE_ARG(name));
}

static struct error *read_row(struct sync *sync, const struct sheet_row *row)
{
	struct op *op = sync->op;
	struct address address;
	const bool discards = slice_equal(row->dropped, SLICE("/dev/null")) && !row->targets.len;
	if (!discards)
		TRY(row->err);
	TRY(address_normalise(op, sync->accounts, qualify(sync, row->address), &address));
	const bool has_inner_server = inbound_route_of(op, sync->accounts, address.text).len;
	if (!slice_equal(address.domain, sync->domain))
		return has_inner_server ? NULL : check_other_domain(sync, address.domain);
	if (has_inner_server && slice_starts_with(address.text, SLICE("*@")))
		return op_fail(op, ERR_INVALID, "a catch-all would take the inner server's mail");
	if (address.detail.len)
		return op_fail(op, ERR_INVALID, "an alias cannot have a +detail");

	struct entry entry = {.line = row->line, .address = address.text};
	if (discards)
		skip(sync, &entry, "/dev/null is no target; discard the mail with a rule");
	else
		TRY(read_targets(sync, row, &entry));
	/* A line that maps an address to itself is ignored. Postfix's tables have one for each
	 * mailbox. */
	if (entry.target_count == 1 && slice_equal(entry.targets[0], entry.address))
		return NULL;

	/* A line for the postmaster is no error if that address is a user here. `init` creates the
	 * user, and nearly every table has such a line. */
	struct user postmaster = {.state = RECORD_DELETED};
	if (slice_starts_with(entry.address, SLICE("postmaster@")))
		TRY(user_read(op, sync->accounts, entry.address, &postmaster));
	if (postmaster.state != RECORD_DELETED) {
		json_array_append_new(sync->kept, admin_json_text(entry.address));
		return NULL;
	}

	if (looks_like_throwaway(entry.address))
		return NULL;

	const struct entry *first = hash_map_find(&sync->by_address, entry.address);
	if (first)
		return op_fail(op, ERR_INVALID, "line %zu has this name too", first->line);
	sync->wanted[sync->wanted_count] = entry;
	hash_map_put(&sync->by_address, entry.address, &sync->wanted[sync->wanted_count++]);
	return NULL;
}

static struct error *at_line(struct op *op, struct error *err, size_t line, struct slice name)
{
	return err ? op_wrap(op, err, "line %zu: " SLICE_FMT, line, SLICE_ARG(name)) : NULL;
}

static struct error *read_file(struct sync *sync)
{
	struct op *op = sync->op;
	struct user_sheet sheet;
	struct slice bytes, text;
	if (!base64_decode(&op->arena, admin_text_field(sync->request, "file"), &bytes))
		return op_fail(op, ERR_INVALID, "\"file\" must be base64");
	TRY(user_sheet_decode(op, bytes, &sheet, &text));
	if (text.len && !slice_ends_with(text, SLICE("\n")))
		return op_fail(op, ERR_INVALID,
			"the file does not end with a newline, so it may be incomplete");

	TRY(postfix_table_parse(op, bytes, &sheet));
	sync->wanted = ARENA_ARRAY(&op->arena, struct entry, sheet.count);
	for (const struct sheet_row *row = sheet.rows; row < sheet.rows + sheet.count; row++)
		TRY(at_line(op, read_row(sync, row), row->line, row->address));
	return sync->wanted_count ? NULL
				  : op_fail(op, ERR_INVALID, "the file has no alias of " SLICE_FMT,
					    SLICE_ARG(sync->domain));
}

/* ---- Planning ---- */

static bool has_same_targets(const struct entry *entry, const struct alias_info *stored)
{
	bool is_same = entry->target_count == stored->target_count;
	for (size_t i = 0; is_same && i < entry->target_count; i++)
		is_same = has_target(stored->targets, stored->target_count, entry->targets[i]);
	return is_same;
}

/* An alias that the file lacks is removed, except abuse@ and postmaster@ (RFC 2142) and a renamed
 * user's former address, which the file's author does not know about. */
static struct error *plan_missing(struct sync *sync, const struct alias_info *alias)
{
	struct user former = {0};
	TRY(user_read(sync->op, sync->accounts, alias->address, &former));
	if ((former.was_renamed && alias->target_count == 1) ||
		slice_starts_with(alias->address, SLICE("abuse@")) ||
		slice_starts_with(alias->address, SLICE("postmaster@")))
		json_array_append_new(sync->kept, admin_json_text(alias->address));
	else
		*ARENA_PUSH(&sync->op->arena, sync->removals, sync->removal_count) =
			(struct entry){.address = alias->address,
				.targets = alias->targets,
				.target_count = alias->target_count,
				.action = ACTION_REMOVE};
	return NULL;
}

/* A group of all users is kept, because a Postfix table cannot express it. `entry` is the line with
 * the group's name, or NULL. */
static void keep_group(struct sync *sync, const struct alias_info *alias, struct entry *entry)
{
	json_array_append_new(sync->kept, admin_json_text(alias->address));
	if (entry && !entry->is_skipped)
		skip(sync, entry, "it is a group of all users");
}

static struct error *compare_with_stored(struct sync *sync)
{
	struct list_part part = {.domain = sync->domain, .limit = ALIASES_PAGE};
	do {
		struct alias_info *aliases;
		size_t count;
		part.after = part.last;
		TRY(alias_list_stored(sync->op, sync->accounts, &part, &aliases, &count));
		for (const struct alias_info *alias = aliases; alias != aliases + count; alias++) {
			if (slice_starts_with(alias->address, FORWARD_PREFIX) ||
				looks_like_throwaway(alias->address))
				continue;
			struct entry *entry = hash_map_find(&sync->by_address, alias->address);
			sync->stored_count++;
			if (targets_have_all_users(alias->targets, alias->target_count))
				keep_group(sync, alias, entry);
			else if (entry)
				entry->action = entry->is_skipped || has_same_targets(entry, alias)
							? ACTION_NONE
							: ACTION_CHANGE;
			else
				TRY(plan_missing(sync, alias));
		}
	} while (part.has_more);
	return NULL;
}

static bool is_removed(const struct sync *sync, struct slice address)
{
	for (size_t i = 0; i < sync->removal_count; i++)
		if (slice_equal(sync->removals[i].address, address))
			return true;
	return false;
}

/* Checks whether mail to this local address reaches any recipient now. */
static struct error *is_live(struct sync *sync, struct slice address, bool *ret_is)
{
	struct op *op = sync->op;
	const struct arena_mark mark = arena_mark(&op->arena);
	struct error *err = account_resolve(
		op, sync->accounts, address, &(struct delivery_target *){NULL}, &(size_t){0});
	*ret_is = !err || inbound_route_of(op, sync->accounts, address).len;
	return op_release(op, mark, error_is_temporary(err) ? err : NULL);
}

static struct error *find_reach(struct sync *sync, struct entry *entry, size_t depth);

/* Checks whether mail to this stored target will reach any recipient after the changes. */
static struct error *will_be_live(
	struct sync *sync, struct slice target, size_t depth, bool *ret_will)
{
	struct entry *next = hash_map_find(&sync->by_address, target);
	*ret_will = slice_starts_with(target, OUTSIDE_PREFIX);
	if (*ret_will || is_removed(sync, target))
		return NULL;
	if (next) {
		TRY(find_reach(sync, next, depth + 1));
		*ret_will = next->reach == REACHES_SOMEONE;
		return NULL;
	}

	/* If the file removes the domain's catch-all, only a user counts as live, because the
	 * catch-all still makes every name resolve. */
	if (!is_removed(sync, join_texts(sync->op, SLICE("*@"), address_domain(target))))
		return is_live(sync, target, ret_will);
	struct error *err = user_get(sync->op, sync->accounts, target, &(struct user_info){0});
	*ret_will = !err;
	return error_is_temporary(err) ? err : NULL;
}

/* Skips a line that names a user, or that would break a working alias. A loop counts as reaching
 * nobody here, and plan_in_order() refuses it. */
static struct error *find_reach(struct sync *sync, struct entry *entry, size_t depth)
{
	struct user user = {.state = RECORD_DELETED};
	bool reaches = false, works_now = false;
	if (entry->reach != REACH_UNKNOWN || depth > CHAIN_MAX)
		return NULL;
	entry->reach = REACHES_NOBODY;
	if (entry->action == ACTION_ADD)
		TRY(user_read(sync->op, sync->accounts, entry->address, &user));
	if (user.state != RECORD_DELETED)
		skip(sync, entry, "it is a user; use `forward set` instead");

	bool is_sound = !sync->has_sound_line;
	for (size_t i = 0; i < entry->target_count && (!reaches || is_sound); i++) {
		bool is_target_live = false;
		TRY(will_be_live(sync, entry->targets[i], depth, &is_target_live));
		reaches |= is_target_live;
		is_sound &= is_target_live;
	}
	sync->has_sound_line |= is_sound && reaches;
	sync->has_live_line |= reaches;
	if (!reaches && (entry->action == ACTION_CHANGE || entry->is_skipped))
		TRY(is_live(sync, entry->address, &works_now));
	if (works_now && !entry->is_skipped)
		skip(sync, entry, "none of its targets exists");
	if (reaches || works_now)
		entry->reach = REACHES_SOMEONE;
	return NULL;
}

/* An alias is stored after the aliases that it leads to. Otherwise the former targets of those
 * aliases could look like a loop. */
static struct error *plan_in_order(struct sync *sync, struct entry *entry, size_t depth)
{
	struct op *op = sync->op;
	if (entry->visit == VISITED)
		return NULL;
	if (entry->visit == VISITING || depth > CHAIN_MAX)
		return at_line(op,
			op_fail(op, ERR_INVALID,
				"it leads back to itself, or through too many aliases"),
			entry->line, entry->address);

	if (entry->action != ACTION_NONE)
		TRY(at_line(op, admin_may_change_user(sync->request, entry->address), entry->line,
			entry->address));
	entry->visit = VISITING;
	for (size_t i = 0; i < entry->target_count; i++) {
		struct entry *next = hash_map_find(&sync->by_address, entry->targets[i]);
		if (next)
			TRY(plan_in_order(sync, next, depth + 1));
	}
	entry->visit = VISITED;
	if (entry->action != ACTION_NONE)
		*ARENA_PUSH(&op->arena, sync->changes, sync->change_count) = entry;
	return NULL;
}

/* Removals come last, so that mail to a renamed alias is never refused in between. */
static struct error *plan(struct sync *sync)
{
	TRY(read_file(sync));
	TRY(compare_with_stored(sync));
	for (size_t i = 0; i < sync->wanted_count; i++)
		TRY(find_reach(sync, &sync->wanted[i], 0));
	if (!sync->has_live_line)
		return op_fail(sync->op, ERR_INVALID,
			"no line leads to a user or an outside address, so the file may be an "
			"error message");
	for (size_t i = 0; i < sync->wanted_count; i++)
		TRY(plan_in_order(sync, &sync->wanted[i], 0));
	for (size_t i = 0; i < sync->removal_count; i++) {
		TRY(admin_may_change_user(sync->request, sync->removals[i].address));
		*ARENA_PUSH(&sync->op->arena, sync->changes, sync->change_count) =
			&sync->removals[i];
	}
	return NULL;
}

/* Removals also need `force` if every line has an unknown target, because such a file may be an
 * error message that contains an address. */
static bool needs_force(const struct sync *sync)
{
	return (sync->removal_count > REMOVALS_WITHOUT_FORCE &&
		       sync->removal_count * 10 > sync->stored_count) ||
	       (sync->removal_count && !sync->has_sound_line);
}

/* ---- Storing ---- */

static struct error *store_change(struct sync *sync, const struct entry *entry)
{
	struct op *op = sync->op;
	if (entry->action == ACTION_REMOVE)
		return alias_empty(op, sync->accounts, entry->address);

	/* The targets are indexed before the alias is stored, because a repeated request skips an
	 * alias that is already stored. */
	TRY(groups_index_targets(
		op, sync->accounts, entry->address, entry->targets, entry->target_count));
	struct slice *targets = ARENA_ARRAY(&op->arena, struct slice, entry->target_count);
	for (size_t i = 0; i < entry->target_count; i++)
		targets[i] = target_text(entry->targets[i]);
	return alias_set(op, sync->accounts, entry->address, targets, entry->target_count);
}

static struct error *store_changes(struct sync *sync)
{
	struct op *op = sync->op;
	if (needs_force(sync) && !json_is_true(json_object_get(sync->request->body, "force")))
		return op_fail(op, ERR_INVALID,
			"the file would remove %zu of %zu aliases, so nothing was changed; check "
			"it with --dry-run, and add --force",
			sync->removal_count, sync->stored_count);

	for (size_t i = 0; i < sync->change_count; i++) {
		const struct arena_mark mark = arena_mark(&op->arena);
		struct error *err = op_release(op, mark, store_change(sync, sync->changes[i]));
		if (err)
			return op_fail(op, i || error_is_temporary(err) ? ERR_UNCERTAIN : err->kind,
				"stopped at " SLICE_FMT
				" after %zu of %zu changes; the command can be repeated: %s",
				SLICE_ARG(sync->changes[i]->address), i, sync->change_count,
				error_chain(&op->arena, err));
	}
	return NULL;
}

static json_t *report_of(const struct sync *sync)
{
	json_t *changes = json_array();
	for (size_t i = 0; i < sync->change_count; i++) {
		const struct entry *entry = sync->changes[i];
		json_t *targets = json_array();
		for (size_t k = 0; k < entry->target_count; k++)
			json_array_append_new(
				targets, admin_json_text(target_text(entry->targets[k])));
		json_array_append_new(changes,
			json_pack("{s:o, s:s, s:o}", "address", admin_json_text(entry->address),
				"action", actions[entry->action], "targets", targets));
	}
	return json_pack("{s:o, s:I, s:O, s:O, s:b}", "changes", changes, "unchanged",
		(json_int_t)(sync->wanted_count + sync->removal_count - sync->change_count -
			     json_array_size(sync->skipped)),
		"kept", sync->kept, "skipped", sync->skipped, "needs_force", needs_force(sync));
}

static struct error *post_sync(struct admin_request *request)
{
	struct op *op = &request->op;
	struct domain_info domain;
	TRY(domain_get(op, request->context->accounts, request->parts[2], &domain));

	json_auto_t *kept = json_array(), *skipped = json_array();
	struct sync sync = {request, op, request->context->accounts, domain.name, .kept = kept,
		.skipped = skipped};
	struct error *err = plan(&sync);
	hash_map_done(&sync.by_address);
	if (err)
		return op_fail(
			op, err->kind, "nothing was changed: %s", error_chain(&op->arena, err));
	if (!json_is_true(json_object_get(request->body, "dry_run")))
		TRY(store_changes(&sync));
	request->answer = report_of(&sync);
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"POST", "v1/domains/{domain}/alias-sync", ADMIN_ADMIN, ADMIN_PATH_DOMAIN, 200, post_sync, "Makes a domain's aliases equal to those of a Postfix table", NULL, sync_fields, report_fields},
};
/* clang-format on */
const struct admin_routes admin_alias_sync_routes = ADMIN_ROUTES(routes);
