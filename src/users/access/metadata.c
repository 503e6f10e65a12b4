/* Selects the metadata entries that a principal may see, and checks changes to them. */

#include "users/access/metadata.h"

static bool is_shared(struct slice name)
{
	return slice_starts_with(name, SLICE("/shared"));
}

struct error *access_metadata_read(
	struct op *op, struct principal who, struct access_metadata *ret_metadata)
{
	TRY(mailbox_metadata(op, who.store, who.account, &ret_metadata->of_user));
	ret_metadata->of_owner = ret_metadata->of_user;
	return NULL;
}

struct error *access_metadata_read_owner(struct op *op, struct principal who,
	struct account_id owner, struct access_metadata *inout_metadata)
{
	if (!principal_owns(who, owner))
		return mailbox_metadata(op, who.store, owner, &inout_metadata->of_owner);
	inout_metadata->of_owner = inout_metadata->of_user;
	return NULL;
}

static void add_part(struct metadata_list *whole, const struct metadata_list *all,
	struct mailbox_id mailbox, bool wants_shared)
{
	struct metadata_list part = metadata_of(all, mailbox);
	for (size_t i = 0; i < part.count; i++)
		if (is_shared(part.items[i].name) == wants_shared)
			whole->items[whole->count++] = part.items[i];
}

struct metadata_list access_metadata_of(struct arena *arena, const struct access_metadata *metadata,
	const struct access_mailbox *mailbox)
{
	struct mailbox_id id = mailbox ? mailbox->id : (struct mailbox_id){0};
	size_t capacity = metadata_of(&metadata->of_user, id).count +
			  metadata_of(&metadata->of_owner, id).count + 1;
	struct metadata_list visible = {ARENA_ARRAY(arena, struct metadata_entry, capacity), 0};
	if (mailbox && !access_allows(mailbox, ACCESS_METADATA))
		return visible;
	add_part(&visible, &metadata->of_user, id, false);
	add_part(&visible, mailbox ? &metadata->of_owner : &metadata->of_user, id, true);
	return visible;
}

struct error *access_change_metadata(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, struct metadata_change *change)
{
	size_t shared = 0;
	for (size_t i = 0; i < change->count; i++)
		shared += is_shared(change->entries[i].name);
	if (!mailbox && shared)
		return op_fail(op, ERR_DENIED,
			"Shared server entries are set in the server's configuration");
	if (mailbox)
		TRY(access_check(op, mailbox, ACCESS_METADATA));
	bool is_own = !mailbox || principal_owns(who, mailbox->owner);
	if (!is_own && (change->sets_special_use || (shared && !(mailbox->rights & RIGHT_WRITE))))
		return op_fail(op, ERR_DENIED, "Permission denied for this mailbox");
	/* A change is a single commit, so all its entries must be stored in the same account. */
	if (!is_own && shared && shared != change->count)
		return op_fail(op, ERR_INVALID,
			"In another user's mailbox, set private and shared entries in separate "
			"commands");
	change->mailbox = mailbox ? mailbox->id : (struct mailbox_id){0};
	change->is_elsewhere = !is_own && !shared;
	return mailbox_change_metadata(
		op, who.store, shared ? mailbox->owner : who.account, change);
}
