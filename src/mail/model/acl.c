/* Encodes, decodes and evaluates access control lists. */

#include "mail/model/acl.h"

#include <stdlib.h>

#define ACL_FORMAT 1
#define GROUP_UUID_VERSION 5

struct slice acl_encode(struct arena *arena, const struct acl *acl)
{
	struct buf bytes = buf_in(arena);
	if (!acl->count)
		return SLICE_NONE;
	buf_u8(&bytes, ACL_FORMAT);
	for (size_t i = 0; i < acl->count; i++) {
		buf_append(&bytes, ID_SLICE(acl->entries[i].account));
		buf_slice(&bytes, acl->entries[i].name);
		buf_u8(&bytes, acl->entries[i].is_negative);
		buf_varint(&bytes, acl->entries[i].rights);
	}
	return buf_as_slice(&bytes);
}

bool acl_decode(struct arena *arena, struct slice bytes, struct acl *ret_acl)
{
	struct reader reader = reader_of(bytes);
	size_t most = bytes.len / sizeof(struct uuid) + 1;
	*ret_acl = (struct acl){.entries = ARENA_ARRAY(arena, struct acl_entry, most)};
	if (!bytes.len)
		return true;
	if (reader_u8(&reader) != ACL_FORMAT)
		return false;
	while (reader.rest.len && !reader.failed) {
		struct acl_entry *entry = &ret_acl->entries[ret_acl->count++];
		struct slice id = reader_bytes(&reader, sizeof(struct uuid));
		*entry = (struct acl_entry){.name = reader_slice(&reader)};
		entry->is_negative = reader_u8(&reader) != 0;
		entry->rights =
			(unsigned)reader_varint(&reader) &
			(RIGHTS_ALL | RIGHT_WHOLE_ACCOUNT | RIGHT_SEND_AS | RIGHT_UNTIL_RETURN);
		if (!uuid_from_slice(id, &entry->account.uuid))
			return false;
	}
	return ret_acl->count && reader_is_complete(&reader);
}

struct account_id acl_group_id(const uint8_t hash[static 16])
{
	struct account_id id;
	memcpy(id.uuid.bytes, hash, sizeof(id.uuid.bytes));
	id.uuid.bytes[6] = (id.uuid.bytes[6] & 0x0f) | GROUP_UUID_VERSION << 4;
	id.uuid.bytes[8] = (id.uuid.bytes[8] & 0x3f) | 0x80;
	return id;
}

bool acl_is_group(struct account_id id)
{
	return uuid_version(id.uuid) == GROUP_UUID_VERSION;
}

static bool applies_to(const struct acl_entry *entry, struct acl_user who)
{
	for (size_t i = 0; i < who.groups.count; i++)
		if (ID_EQUAL(entry->account, who.groups.ids[i]))
			return true;
	return ID_IS_NIL(entry->account) || ID_EQUAL(entry->account, who.account);
}

unsigned acl_rights_of(const struct acl *acl, struct acl_user who)
{
	unsigned given = 0;
	unsigned taken = 0;
	for (size_t i = 0; i < acl->count; i++) {
		const struct acl_entry *entry = &acl->entries[i];
		if (!applies_to(entry, who))
			continue;
		if (entry->is_negative)
			taken |= entry->rights;
		else
			given |= entry->rights;
	}
	return who.is_barred ? 0 : given & ~taken;
}

struct error *acl_read(struct op *op, struct slice bytes, struct acl *ret_acl)
{
	if (!acl_decode(&op->arena, bytes, ret_acl))
		return op_fail(op, ERR_CORRUPT, "the ACL of a mailbox cannot be read");
	return NULL;
}

struct error *acl_rights(struct op *op, struct slice acl, struct acl_user who, unsigned *ret_rights)
{
	struct acl list;
	TRY(acl_read(op, acl, &list));
	*ret_rights = acl_rights_of(&list, who);
	return NULL;
}

unsigned acl_entry_rights(const struct acl *acl, struct account_id grantee, bool is_negative)
{
	for (size_t i = 0; i < acl->count; i++)
		if (ID_EQUAL(acl->entries[i].account, grantee) &&
			acl->entries[i].is_negative == is_negative)
			return acl->entries[i].rights;
	return 0;
}
