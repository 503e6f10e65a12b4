/* Writes a row of former_rights_table for each grant that a user makes in another user's folder. */

#include "users/access/given_rights.h"

#include "base/clock.h"
#include "mail/store/store.h"
#include "storage/engine/rows.h"
#include "storage/schema/feature_level.h"
#include "storage/schema/former_rights.h"
#include "users/directory/account.h"

/* The rights that the change adds to a positive entry, or removes from a negative one. */
static unsigned rights_given(unsigned before, const struct acl_change *change)
{
	const unsigned named = change->entry.rights;
	if (!change->entry.is_negative)
		return change->mode == ACL_REMOVE ? 0 : named & ~before;
	if (change->mode == ACL_ADD)
		return 0;
	return before & (change->mode == ACL_REMOVE ? named : ~named);
}

/* A delegate acts as the owner, but its grants belong to its own login. */
static struct error *find_giver(struct op *op, struct principal who, struct account_id *ret_giver)
{
	struct user_info login;
	*ret_giver = who.account;
	if (op->actor.kind != ACTOR_USER || !op->actor.name.len)
		return NULL;
	struct error *err = user_get(op, who.accounts, op->actor.name, &login);
	if (!err)
		*ret_giver = login.account;
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

struct error *given_rights_record(struct op *op, struct principal who, struct account_id owner,
	const struct mailbox_status *folder, const struct acl_change *change)
{
	const struct acl_entry *entry = &change->entry;
	struct account_id giver;
	struct acl acl;
	TRY(find_giver(op, who, &giver));
	if (ID_EQUAL(giver, owner) || !features_allow(FEATURE_LEVEL_9))
		return NULL;
	TRY(acl_read(op, folder->acl, &acl));
	const struct given_rights given = {owner.uuid, folder->id.uuid, entry->account.uuid,
		folder->path, entry->name,
		rights_given(acl_entry_rights(&acl, entry->account, entry->is_negative), change),
		entry->is_negative, clock_realtime_us()};
	if (!given.rights)
		return NULL;

	struct buf key = buf_in(&op->arena);
	buf_append(&key, key_id_row(&op->arena, FORMER_RIGHTS_GIVEN, given.mailbox));
	buf_append(&key, uuid_as_slice(&given.grantee));
	buf_u32(&key, given.rights | (uint32_t)given.is_negative << 31);

	/* An existing record keeps its time, because the time of the first grant shows which
	 * folders may have inherited the entry. */
	struct engine *engine = mail_store_engine(who.store);
	struct given_rights first;
	bool found;
	TRY(rows_get_unless_damaged(engine, op, &former_rights_table, ID_SLICE(giver),
		buf_as_slice(&key), &given_rights_row, &found, &first));
	return found ? NULL
		     : rows_put(engine, op, &former_rights_table, ID_SLICE(giver),
			       buf_as_slice(&key), &given_rights_row, &given, given.at_us);
}
