#include "directory/account_private.h"

/* Aliases lead to addresses, which may be aliases again. */

#define ALIAS_TARGETS_MAX 1000
#define RESOLVED_MAX 10000

static struct error *decode_targets(
	struct op *op, struct slice bytes, struct slice **ret_targets, size_t *ret_count)
{
	struct reader reader = reader_of(bytes);
	uint64_t count = reader_varint(&reader);
	if (count > ALIAS_TARGETS_MAX)
		reader.failed = true;
	*ret_targets = ARENA_ARRAY(&op->arena, struct slice, reader.failed ? 1 : count + 1);
	*ret_count = 0;
	for (uint64_t i = 0; i < count && !reader.failed; i++)
		(*ret_targets)[(*ret_count)++] = reader_slice(&reader);
	if (!reader_is_complete(&reader))
		return op_fail(op, ERR_CORRUPT, "the targets of an alias cannot be read");
	return NULL;
}

static struct error *find_alias(struct op *op, struct accounts *accounts, struct slice name,
	struct slice **ret_targets, size_t *ret_count, bool *ret_found)
{
	struct alias alias;
	struct slice encoded;
	TRY(record_read(op, accounts, &alias_table, name, &alias, &encoded, ret_found));
	*ret_found = *ret_found && alias.state == RECORD_LIVE;
	return *ret_found ? decode_targets(op, alias.targets, ret_targets, ret_count) : NULL;
}

struct resolving {
	struct accounts *accounts;
	struct slice domain_name; /* of the recipient */
	const struct domain *domain;
	bool is_for_mail;     /* else: who may send it, as of now */
	struct hash_map seen; /* a loop of aliases ends: each name is looked at once */
	struct slice *names;
	size_t name_count;
	struct delivery_target *targets;
	size_t count;
};

/* Room for one more. */
static void *room_for(struct op *op, void *items, size_t count, size_t size)
{
	bool is_full = (count & (count - 1)) == 0;
	return is_full ? arena_grow(&op->arena, items, count * size, MAX_OF(2 * count, 1) * size)
		       : items;
}

/* A part of them would be told to the sender as all. */
static struct error *fail_many(struct op *op)
{
	return op_fail(
		op, ERR_UNAVAILABLE, "the alias expands to more than %d addresses", RESOLVED_MAX);
}

static struct error *add_name(struct op *op, struct resolving *resolving, struct slice name)
{
	if (hash_map_find(&resolving->seen, name))
		return NULL;
	if (resolving->name_count == RESOLVED_MAX)
		return fail_many(op);
	hash_map_put(&resolving->seen, name, resolving);
	resolving->names =
		room_for(op, resolving->names, resolving->name_count, sizeof(struct slice));
	resolving->names[resolving->name_count++] = name;
	return NULL;
}

static void add_target(
	struct op *op, struct resolving *resolving, struct account_id account, struct slice address)
{
	resolving->targets =
		room_for(op, resolving->targets, resolving->count, sizeof(struct delivery_target));
	resolving->targets[resolving->count++] =
		(struct delivery_target){.account = account, .address = address};
}

static struct error *resolve_name(struct op *op, struct resolving *resolving, struct slice name)
{
	struct accounts *accounts = resolving->accounts;
	struct user user;
	struct account_id account;
	struct slice encoded;
	struct slice *targets;
	size_t count;
	bool found;
	if (resolving->is_for_mail && recent_find(&accounts->recipients, name, &account)) {
		add_target(op, resolving, account, name);
		return NULL;
	}
	TRY(record_read(op, accounts, &user_table, name, &user, &encoded, &found));
	/* Who may not sign in for a while is to find his mail when he may again. */
	if (found && (user.state == RECORD_LIVE ||
			     (user.state == USER_DISABLED && resolving->is_for_mail))) {
		account.uuid = user.account_id;
		add_target(op, resolving, account, name);
		recent_keep(&accounts->recipients, name, &account);
		if (slice_equal(domain_of(name), resolving->domain_name))
			quota_learn(accounts, &user, resolving->domain);
	}
	if (found && user.state != RECORD_DELETED)
		return NULL;
	TRY(find_alias(op, accounts, name, &targets, &count, &found));
	for (size_t i = 0; found && i < count; i++)
		TRY(add_name(op, resolving, targets[i]));
	return NULL;
}

static struct error *resolve_all(struct op *op, struct resolving *resolving, struct slice name)
{
	TRY(add_name(op, resolving, name));
	for (size_t i = 0; i < resolving->name_count; i++)
		TRY(resolve_name(op, resolving, resolving->names[i]));
	return NULL;
}

static struct error *resolve(struct op *op, struct accounts *accounts, struct slice recipient,
	bool is_for_mail, struct delivery_target **ret_targets, size_t *ret_count)
{
	struct address parsed;
	struct domain domain;
	TRY(address_normalise(op, accounts, recipient, &parsed));
	struct error *err = domain_of_recipient(op, accounts, parsed.domain, &domain);
	if (err && err->kind == ERR_NOT_FOUND)
		return op_fail(op, ERR_DENIED, "the domain is not local; add it first");
	TRY(err);
	struct resolving resolving = {.accounts = accounts,
		.domain_name = parsed.domain,
		.domain = &domain,
		.is_for_mail = is_for_mail};
	hash_map_init(&resolving.seen);
	err = resolve_all(op, &resolving, parsed.text);
	hash_map_done(&resolving.seen);
	TRY(err);
	if (!resolving.count)
		return op_fail(op, ERR_NOT_FOUND, "no such user");
	*ret_targets = resolving.targets;
	*ret_count = resolving.count;
	return NULL;
}

struct error *account_resolve(struct op *op, struct accounts *accounts, struct slice recipient,
	struct delivery_target **ret_targets, size_t *ret_count)
{
	return resolve(op, accounts, recipient, true, ret_targets, ret_count);
}

struct error *account_may_send_as(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_may)
{
	struct delivery_target *targets;
	size_t count;
	*ret_may = false;
	struct error *err = resolve(op, accounts, address, false, &targets, &count);
	if (err &&
		(err->kind == ERR_NOT_FOUND || err->kind == ERR_DENIED || err->kind == ERR_INVALID))
		return NULL;
	TRY(err);
	for (size_t i = 0; i < count; i++)
		*ret_may |= ID_EQUAL(targets[i].account, account);
	return NULL;
}

static struct error *put_alias(struct op *op, void *row, bool found, void *context)
{
	(void)op;
	(void)found;
	struct alias *alias = row;
	alias->state = RECORD_LIVE;
	alias->targets = *(struct slice *)context;
	return NULL;
}

static struct error *encode_targets(struct op *op, struct accounts *accounts,
	const struct slice *targets, size_t count, struct slice *ret_bytes)
{
	struct buf out = buf_in(&op->arena);
	if (!count || count > ALIAS_TARGETS_MAX)
		return op_fail(
			op, ERR_INVALID, "an alias must have 1 to %d targets", ALIAS_TARGETS_MAX);
	buf_varint(&out, count);
	for (size_t i = 0; i < count; i++) {
		struct address parsed;
		struct domain domain;
		TRY(address_normalise(op, accounts, targets[i], &parsed));
		struct error *err = domain_of_recipient(op, accounts, parsed.domain, &domain);
		if (err && err->kind == ERR_NOT_FOUND)
			return op_fail(op, ERR_INVALID,
				SLICE_FMT
				" is not in a local domain, and this server does not forward mail",
				SLICE_ARG(parsed.text));
		TRY(err);
		buf_slice(&out, parsed.text);
	}
	*ret_bytes = buf_as_slice(&out);
	return NULL;
}

struct error *alias_set(struct op *op, struct accounts *accounts, struct slice address,
	const struct slice *targets, size_t target_count)
{
	struct address parsed;
	struct domain domain;
	struct alias row;
	struct user user;
	struct slice bytes;
	struct slice encoded;
	bool found;
	TRY(address_normalise(op, accounts, address, &parsed));
	TRY(domain_must_exist(op, accounts, parsed.domain, &domain));
	TRY(record_read(op, accounts, &user_table, parsed.text, &user, &encoded, &found));
	if (found && user.state != RECORD_DELETED)
		return op_fail(op, ERR_EXISTS, "a user with this address already exists");
	TRY(encode_targets(op, accounts, targets, target_count, &bytes));
	struct record_change change = {.table = &alias_table,
		.name = parsed.text,
		.row = &row,
		.revision = &row.revision,
		.change = put_alias,
		.context = &bytes};
	/* A name too many in the listing is passed over; one too few would hide an alias. */
	TRY(directory_note(
		op, accounts, DIRECTORY_ALIAS, parsed.text, (struct account_id){0}, true));
	TRY(record_change(op, accounts, &change));
	/* As behind user_create. */
	struct error *err = domain_must_exist(op, accounts, parsed.domain, &domain);
	if (!err || err->kind != ERR_NOT_FOUND)
		return NULL;
	TRY(alias_delete(op, accounts, parsed.text));
	return err;
}

static struct error *remove_alias(struct op *op, void *row, bool found, void *context)
{
	(void)context;
	struct alias *alias = row;
	if (!found || alias->state != RECORD_LIVE)
		return op_fail(op, ERR_NOT_FOUND, "no such alias");
	alias->state = RECORD_DELETED;
	alias->targets = SLICE("\0");
	return NULL;
}

struct error *alias_delete(struct op *op, struct accounts *accounts, struct slice address)
{
	struct address parsed;
	struct alias row;
	TRY(address_normalise(op, accounts, address, &parsed));
	struct record_change change = {.table = &alias_table,
		.name = parsed.text,
		.row = &row,
		.revision = &row.revision,
		.change = remove_alias};
	TRY(record_change(op, accounts, &change));
	return directory_note(
		op, accounts, DIRECTORY_ALIAS, parsed.text, (struct account_id){0}, false);
}

static struct error *without_target(struct op *op, void *row, bool found, void *context)
{
	struct alias *alias = row;
	const struct slice *unwanted = context;
	struct slice *targets;
	size_t count = 0;
	size_t kept = 0;
	if (found && alias->state == RECORD_LIVE)
		TRY(decode_targets(op, alias->targets, &targets, &count));
	for (size_t i = 0; i < count; i++)
		if (!slice_equal(targets[i], *unwanted))
			targets[kept++] = targets[i];
	if (kept == count)
		return op_fail(op, ERR_NOT_FOUND, "the alias does not have this target");
	struct buf out = buf_in(&op->arena);
	buf_varint(&out, kept);
	for (size_t i = 0; i < kept; i++)
		buf_slice(&out, targets[i]);
	alias->targets = buf_as_slice(&out);
	alias->state = kept ? RECORD_LIVE : RECORD_DELETED;
	return NULL;
}

struct error *alias_remove_target(struct op *op, struct accounts *accounts, struct slice name,
	struct slice target, bool *ret_was_last)
{
	struct alias row;
	struct record_change change = {.table = &alias_table,
		.name = name,
		.row = &row,
		.revision = &row.revision,
		.change = without_target,
		.context = &target};
	TRY(record_change(op, accounts, &change));
	*ret_was_last = row.state == RECORD_DELETED;
	if (!*ret_was_last)
		return NULL;
	return directory_note(op, accounts, DIRECTORY_ALIAS, name, (struct account_id){0}, false);
}

struct error *alias_get(struct op *op, struct accounts *accounts, struct slice address,
	struct alias_info *ret_alias)
{
	struct address parsed;
	bool found;
	TRY(address_normalise(op, accounts, address, &parsed));
	TRY(find_alias(
		op, accounts, parsed.text, &ret_alias->targets, &ret_alias->target_count, &found));
	if (!found)
		return op_fail(op, ERR_NOT_FOUND, "no alias " SLICE_FMT, SLICE_ARG(parsed.text));
	ret_alias->address = parsed.text;
	return NULL;
}

struct listed_aliases {
	struct alias_info *items;
	size_t count;
};

static struct error *list_alias(
	struct op *op, struct accounts *accounts, struct slice name, void *context, bool *ret_taken)
{
	struct listed_aliases *aliases = context;
	struct alias_info *info = &aliases->items[aliases->count];
	bool found;
	struct error *err =
		find_alias(op, accounts, name, &info->targets, &info->target_count, &found);
	if (engine_passes_over(op, &alias_table, err))
		return NULL;
	TRY(err);
	info->address = name;
	aliases->count += found;
	*ret_taken = found;
	return NULL;
}

struct error *alias_list(struct op *op, struct accounts *accounts, struct list_part *part,
	struct alias_info **ret_aliases, size_t *ret_count)
{
	struct listed_aliases aliases = {
		.items = ARENA_ARRAY(&op->arena, struct alias_info, part->limit + 1)};
	TRY(directory_each(op, accounts, DIRECTORY_ALIAS, part, list_alias, &aliases));
	*ret_aliases = aliases.items;
	*ret_count = aliases.count;
	return NULL;
}
