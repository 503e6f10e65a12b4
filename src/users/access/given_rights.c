#include "users/access/given_rights.h"

#include "base/clock.h"
#include "mail/store/store.h"
#include "storage/engine/rows.h"
#include "storage/schema/feature_level.h"
#include "storage/schema/former_rights.h"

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

struct error *given_rights_record(struct op *op, struct mail_store *store, struct account_id owner,
	const struct mailbox_status *folder, const struct acl_change *change)
{
	const struct acl_entry *entry = &change->entry;
	struct acl acl;
	if (ID_EQUAL(change->by, owner) || !features_allow(FEATURE_LEVEL_9))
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

	/* The first time stays, because it tells which folders may have inherited the entry. */
	struct engine *engine = mail_store_engine(store);
	struct given_rights first;
	bool found;
	TRY(rows_get_unless_damaged(engine, op, &former_rights_table, ID_SLICE(change->by),
		buf_as_slice(&key), &given_rights_row, &found, &first));
	return found ? NULL
		     : rows_put(engine, op, &former_rights_table, ID_SLICE(change->by),
			       buf_as_slice(&key), &given_rights_row, &given, given.at_us);
}
