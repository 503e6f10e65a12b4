/* Stores a user's identities, as the items of one collection in the account. The default identities
 * stand for the addresses that the user may send as: the user's own, those of aliases, and those of
 * accounts that let the user send for them. A read with `refreshes` finds these addresses again and
 * updates the stored defaults. */

#include "users/access/whole_account.h"
#include "users/auth/delegation_index.h"
#include "users/identity/identities.h"

#include "base/log.h"
#include "users/directory/tenants/tenants.h"
#include "users/directory/addresses/target_index.h"
#include "users/directory/addresses/targets.h"

/* Without the target index, finding a user's aliases takes a read for each alias, so their number
 * is limited. */
#define ALIASES_READ_MAX 1000
#define DEFAULTS_MAX (IDENTITIES_MAX / 2)

static struct collection_name name_of(struct identity_owner owner)
{
	return (struct collection_name){owner.store, owner.account, IDENTITIES_DOCUMENT};
}

/* ---- The stored form ---- */

static void encode_addresses(struct buf *out, struct identity_addresses list)
{
	buf_varint(out, list.items ? list.count + 1 : 0);
	for (size_t i = 0; list.items && i < list.count; i++) {
		buf_slice(out, list.items[i].name);
		buf_slice(out, list.items[i].email);
	}
}

static struct error *put(struct op *op, struct collection *all, const struct identity *identity)
{
	struct buf out = buf_in(&op->arena);
	buf_u8(&out, identity->is_default);
	buf_slice(&out, identity->email);
	buf_slice(&out, identity->name);
	encode_addresses(&out, identity->reply_to);
	encode_addresses(&out, identity->bcc);
	buf_slice(&out, identity->text_signature);
	buf_slice(&out, identity->html_signature);
	if (identity->has_sort_order) {
		buf_u32(&out, identity->sort_order);
	}
	if (out.len > IDENTITY_BYTES_MAX)
		return op_fail(op, ERR_INVALID, "an identity can have at most %zu octets",
			(size_t)IDENTITY_BYTES_MAX);
	collection_put(&op->arena, all,
		(struct collection_item){.id = identity->id, .value = buf_as_slice(&out)});
	return NULL;
}

static struct identity_addresses decode_addresses(struct arena *arena, struct reader *reader)
{
	uint64_t stored = reader_varint(reader);
	reader->failed |= stored > reader->rest.len;
	if (!stored || reader->failed)
		return (struct identity_addresses){0};
	struct identity_addresses list = {
		ARENA_ARRAY(arena, struct identity_address, stored), stored - 1};
	for (size_t i = 0; i < list.count; i++) {
		list.items[i].name = reader_slice(reader);
		list.items[i].email = reader_slice(reader);
	}
	return list;
}

struct error *identity_decode(
	struct op *op, const struct collection_item *item, struct identity *ret_identity)
{
	struct reader reader = reader_of(item->value);
	ret_identity->id = item->id;
	ret_identity->is_default = reader_u8(&reader);
	ret_identity->email = reader_slice(&reader);
	ret_identity->name = reader_slice(&reader);
	ret_identity->reply_to = decode_addresses(&op->arena, &reader);
	ret_identity->bcc = decode_addresses(&op->arena, &reader);
	ret_identity->text_signature = reader_slice(&reader);
	ret_identity->html_signature = reader_slice(&reader);
	ret_identity->has_sort_order = reader.rest.len > 0;
	ret_identity->sort_order = reader.rest.len ? reader_u32(&reader) : 0;
	return reader_is_complete(&reader)
		       ? NULL
		       : op_fail(op, ERR_CORRUPT, "a stored identity is damaged");
}

static struct error *find(
	struct op *op, const struct collection *all, struct uuid id, struct identity *ret_identity)
{
	const struct collection_item *item = collection_find(all, id);
	if (!item)
		return op_fail(op, ERR_NOT_FOUND, "there is no such identity");
	return identity_decode(op, item, ret_identity);
}

/* ---- Defaults ---- */

struct defaults {
	struct slice addresses[DEFAULTS_MAX]; /* the user's own address comes first */
	size_t count;
};

static bool has_address(const struct defaults *defaults, struct slice address)
{
	for (size_t i = 0; i < defaults->count; i++)
		if (slice_equal(defaults->addresses[i], address))
			return true;
	return false;
}

/* "*@domain" is never an identity: it is the name of a catch-all, but to a JMAP client it means any
 * address in the domain. */
static struct error *may_use(
	struct op *op, struct identity_owner owner, struct slice address, bool *ret_may)
{
	*ret_may = false;
	if (slice_starts_with(address, SLICE("*@")))
		return NULL;
	return access_may_send_as(op, owner.accounts, owner.account, address, ret_may);
}

static struct error *consider(
	struct op *op, struct identity_owner owner, struct defaults *defaults, struct slice address)
{
	bool may;
	if (defaults->count == DEFAULTS_MAX || has_address(defaults, address))
		return NULL;
	TRY(may_use(op, owner, address, &may));
	if (may)
		defaults->addresses[defaults->count++] = address;
	return NULL;
}

static bool leads_to(const struct alias_info *alias, struct slice address)
{
	for (size_t i = 0; i < alias->target_count; i++)
		if (slice_equal(alias->targets[i], address))
			return true;
	return false;
}

static struct error *add_indexed_aliases(
	struct op *op, struct identity_owner owner, struct defaults *defaults)
{
	for (size_t known = 0; known < defaults->count; known++) {
		struct alias_info *aliases;
		size_t count;
		TRY(target_index_find(
			op, owner.accounts, defaults->addresses[known], &aliases, &count));
		for (size_t i = 0; i < count; i++)
			if (!slice_starts_with(aliases[i].address, FORWARD_PREFIX) &&
				leads_to(&aliases[i], defaults->addresses[known]))
				TRY(consider(op, owner, defaults, aliases[i].address));
	}
	return NULL;
}

static struct error *add_aliases(
	struct op *op, struct identity_owner owner, struct defaults *defaults)
{
	struct list_part part = {.limit = ALIASES_READ_MAX};
	struct slice own = defaults->addresses[0];
	struct alias_info *aliases;
	size_t count;
	bool has_index;
	TRY(target_index_is_complete(op, owner.accounts, &has_index));
	if (has_index)
		return add_indexed_aliases(op, owner, defaults);
	TRY(tenant_confine(op, owner.accounts, own, &part));
	TRY(alias_list(op, owner.accounts, &part, &aliases, &count));
	if (part.has_more) {
		part = (struct list_part){.domain = slice_from(own, slice_find_char(own, '@') + 1),
			.limit = ALIASES_READ_MAX};
		TRY(alias_list(op, owner.accounts, &part, &aliases, &count));
	}
	for (size_t known = 0; known < defaults->count; known++)
		for (size_t i = 0; i < count; i++)
			if (leads_to(&aliases[i], defaults->addresses[known]))
				TRY(consider(op, owner, defaults, aliases[i].address));
	return NULL;
}

/* An account that is gone or damaged offers no identity. */
static struct error *consider_accounts(struct op *op, struct identity_owner owner,
	struct defaults *defaults, const struct account_id *others, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		struct slice address;
		struct error *err = account_address(op, owner.accounts, others[i], &address);
		if (!err)
			err = consider(op, owner, defaults, address);
		if (err && err->kind != ERR_NOT_FOUND && err->kind != ERR_CORRUPT)
			return err;
	}
	return NULL;
}

static struct error *add_shared_accounts(
	struct op *op, struct identity_owner owner, struct defaults *defaults)
{
	struct account_id *others;
	size_t count;
	TRY(access_sharers(op, (struct principal){owner.account, owner.store, owner.accounts},
		&others, &count));
	TRY(consider_accounts(op, owner, defaults, others, count));
	TRY(delegation_index_list(op, owner.accounts, owner.account, &others, &count));
	return consider_accounts(op, owner, defaults, others, count);
}

static struct error *find_defaults(struct op *op, struct identity_owner owner,
	const struct identities *stored, struct defaults *defaults)
{
	TRY(account_address(op, owner.accounts, owner.account, &defaults->addresses[0]));
	defaults->count = 1;
	for (size_t i = 0; i < stored->count; i++)
		if (stored->items[i].is_default)
			TRY(consider(op, owner, defaults, stored->items[i].email));
	TRY(add_shared_accounts(op, owner, defaults));
	return add_aliases(op, owner, defaults);
}

static struct error *apply_defaults(struct op *op, struct collection *all, void *context)
{
	const struct defaults *wanted = context;
	struct defaults kept = {0};
	for (size_t i = all->count; i-- > 0;) {
		struct identity one;
		TRY(identity_decode(op, &all->items[i], &one));
		if (!one.is_default)
			continue;
		if (!has_address(wanted, one.email) || has_address(&kept, one.email))
			collection_remove(all, one.id);
		else
			kept.addresses[kept.count++] = one.email;
	}
	for (size_t i = 0; i < wanted->count; i++)
		if (!has_address(&kept, wanted->addresses[i]))
			TRY(put(op, all,
				&(struct identity){.id = uuid_v7(),
					.is_default = true,
					.email = wanted->addresses[i]}));
	return NULL;
}

static struct error *put_first(struct op *op, struct collection *all, void *context)
{
	const struct identity *first = context;
	/* Any read of the identities may have stored the default already. */
	for (size_t i = 0; i < all->count; i++) {
		struct identity one;
		TRY(identity_decode(op, &all->items[i], &one));
		if (one.is_default && slice_equal(one.email, first->email)) {
			one.name = one.name.len ? one.name : first->name;
			return put(op, all, &one);
		}
	}
	return put(op, all, first);
}

struct error *identity_name_new_user(
	struct op *op, struct identity_owner owner, struct slice address, struct slice name)
{
	struct identity first = {
		.id = uuid_v7(), .is_default = true, .email = address, .name = name};
	return collection_edit(op, name_of(owner), put_first, &first);
}

/* ---- Reading ---- */

static struct error *read_stored(
	struct op *op, struct identity_owner owner, struct identities *ret_identities)
{
	struct collection all;
	TRY(collection_read(op, name_of(owner), DOCUMENT_CURRENT, &all));
	*ret_identities =
		(struct identities){ARENA_ARRAY(&op->arena, struct identity, all.count + 1),
			all.count, all.version, all.journal};
	for (size_t i = 0; i < all.count; i++)
		TRY(identity_decode(op, &all.items[i], &ret_identities->items[i]));
	return NULL;
}

struct error *identities_read(struct op *op, struct identity_owner owner, bool refreshes,
	struct identities *ret_identities)
{
	struct defaults defaults;
	TRY(read_stored(op, owner, ret_identities));
	if (!refreshes)
		return NULL;
	struct error *err = find_defaults(op, owner, ret_identities, &defaults);
	if (!err)
		err = collection_edit(op, name_of(owner), apply_defaults, &defaults);
	if (!err)
		return read_stored(op, owner, ret_identities);
	/* If the account is temporarily read-only, its stored identities can still be shown. */
	if (!ret_identities->count || !error_is_outage(err))
		return err;
	log_warn(op, "identities-not-refreshed", FIELD_ID("account", op, owner.account.uuid),
		FIELD_ERROR(op, err));
	return NULL;
}

struct error *identity_get(
	struct op *op, struct identity_owner owner, struct uuid id, struct identity *ret_identity)
{
	struct collection all;
	TRY(collection_read(op, name_of(owner), DOCUMENT_CURRENT, &all));
	return find(op, &all, id, ret_identity);
}

/* ---- Changing ---- */

static struct error *add(struct op *op, struct collection *all, void *identity)
{
	if (all->count >= IDENTITIES_MAX)
		return op_fail(
			op, ERR_LIMIT, "a user can have at most %d identities", IDENTITIES_MAX);
	return put(op, all, identity);
}

struct error *identity_create(struct op *op, struct identity_owner owner, struct identity *identity)
{
	bool may;
	TRY(may_use(op, owner, identity->email, &may));
	if (!may)
		return op_fail(
			op, ERR_DENIED, "the address must be your own or one of your aliases");
	identity->id = uuid_v7();
	identity->is_default = false;
	return collection_edit(op, name_of(owner), add, identity);
}

struct update {
	struct uuid id;
	identity_editor edit;
	void *context;
};

static struct error *replace(struct op *op, struct collection *all, void *context)
{
	const struct update *update = context;
	struct identity identity;
	TRY(find(op, all, update->id, &identity));
	TRY(update->edit(&identity, update->context));
	return put(op, all, &identity);
}

struct error *identity_update(struct op *op, struct identity_owner owner, struct uuid id,
	identity_editor edit, void *context)
{
	return collection_edit(op, name_of(owner), replace, &(struct update){id, edit, context});
}

static struct error *take_out(struct op *op, struct collection *all, void *context)
{
	const struct uuid *id = context;
	struct identity identity;
	TRY(find(op, all, *id, &identity));
	if (identity.is_default)
		return op_fail(op, ERR_DENIED, "a default identity cannot be deleted");
	collection_remove(all, *id);
	return NULL;
}

struct error *identity_remove(struct op *op, struct identity_owner owner, struct uuid id)
{
	return collection_edit(op, name_of(owner), take_out, &id);
}

struct renaming {
	struct slice from, to;
};

/* A JMAP identity cannot change its address, so the new address gets a copy. */
static struct error *copy_default(struct op *op, struct collection *all, void *context)
{
	const struct renaming *renaming = context;
	struct identity former = {0}, present = {.id = uuid_v7()};
	for (size_t i = 0; i < all->count; i++) {
		struct identity one;
		TRY(identity_decode(op, &all->items[i], &one));
		if (one.is_default && slice_equal(one.email, renaming->from))
			former = one;
		if (one.is_default && slice_equal(one.email, renaming->to))
			present = one;
	}
	if (!former.is_default || present.name.len || present.text_signature.len ||
		present.html_signature.len)
		return NULL;
	/* The next refresh adds the default identity if there is room by then. */
	if (!present.is_default && all->count >= IDENTITIES_MAX)
		return NULL;
	former.id = present.id;
	former.email = renaming->to;
	return put(op, all, &former);
}

struct error *identities_follow_rename(
	struct op *op, struct identity_owner owner, struct slice former_address)
{
	struct renaming renaming = {.from = former_address};
	if (mail_store_maildrops(owner.store))
		return NULL;
	TRY(account_address(op, owner.accounts, owner.account, &renaming.to));
	return collection_edit(op, name_of(owner), copy_default, &renaming);
}
