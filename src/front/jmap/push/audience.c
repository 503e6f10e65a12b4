/* Implements front/jmap/push/audience.h. A group has no list of its members' accounts, so the
 * members are picked out of all subscribers. That is done only when a folder that the group can see
 * has changed. */

#include "front/jmap/push/audience.h"

#include <stdlib.h>
#include <xxhash.h>

#include "users/directory/addresses/groups.h"
#include "front/jmap/push/subscriptions.h"
#include "mail/store/store.h"

/* Digests of the folders that are shared with a group or with anyone. Both are 0 if there are none.
 */
struct digests {
	uint64_t rights, contents;
};

struct sharing {
	struct digests digests;
	bool has_anyone;
	struct account_id *groups;
	size_t group_count;
};

void audiences_init(struct audiences *audiences)
{
	mutex_init(&audiences->lock);
	hash_map_init(&audiences->by_owner);
}

void audiences_done(struct audiences *audiences)
{
	hash_map_free_values(&audiences->by_owner, free);
	mutex_done(&audiences->lock);
}

static struct digests recall(struct audiences *audiences, struct account_id owner)
{
	AUTO_LOCK(&audiences->lock);
	const struct digests *known = hash_map_find(&audiences->by_owner, ID_SLICE(owner));
	return known ? *known : (struct digests){0};
}

static void remember(struct audiences *audiences, struct account_id owner, struct digests digests)
{
	AUTO_LOCK(&audiences->lock);
	free(hash_map_remove(&audiences->by_owner, ID_SLICE(owner)));
	if (!digests.rights)
		return;
	struct digests *kept = HEAP_NEW(struct digests);
	*kept = digests;
	hash_map_put(&audiences->by_owner, ID_SLICE(owner), kept);
}

static void add_to_digest(uint64_t *digest, struct slice bytes)
{
	*digest = XXH3_64bits_withSeed(bytes.ptr, bytes.len, *digest);
}

static struct error *read_folder(struct op *op, const struct mailbox_status *folder,
	struct sharing *sharing, struct buf *users)
{
	struct acl acl;
	bool is_public = false;
	TRY(acl_read(op, folder->acl, &acl));
	for (size_t i = 0; i < acl.count; i++) {
		const struct account_id grantee = acl.entries[i].account;
		is_public |= ID_IS_NIL(grantee) || acl_is_group(grantee);
		if (ID_IS_NIL(grantee))
			sharing->has_anyone = true;
		else if (acl_is_group(grantee))
			*ARENA_PUSH(&op->arena, sharing->groups, sharing->group_count) = grantee;
		else
			buf_append(users, ID_SLICE(grantee));
	}
	if (!is_public)
		return NULL;
	add_to_digest(&sharing->digests.rights, ID_SLICE(folder->id));
	add_to_digest(&sharing->digests.rights, folder->acl);
	add_to_digest(&sharing->digests.contents, folder->path);
	add_to_digest(&sharing->digests.contents,
		slice_of(&folder->highest_modseq, sizeof(folder->highest_modseq)));
	return NULL;
}

/* If the groups cannot be read, the user counts as a member. The user's own round then retries, and
 * reports the error. */
static bool may_be_member(struct op *op, struct accounts *accounts, struct account_id user,
	const struct sharing *sharing)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct acl_groups groups = {0};
	bool may_be = groups_of(op, accounts, user, &groups) != NULL;
	for (size_t i = 0; !may_be && i < groups.count; i++)
		for (size_t k = 0; k < sharing->group_count; k++)
			may_be |= ID_EQUAL(groups.ids[i], sharing->groups[k]);
	arena_release(&op->arena, mark);
	return may_be;
}

struct error *audiences_find(struct op *op, struct audiences *audiences,
	const struct jmap_service *service, struct account_id owner, struct buf *users)
{
	struct mailbox_list list = {0};
	struct sharing sharing = {0};
	struct buf subscribers = buf_in(&op->arena);
	/* The cached head suffices, because this node made the change. Another node that changes
	 * the rights sends its own notifications. */
	OP_MODE(op, accepts_cached_head, true);
	struct error *err = mailbox_list(op, service->store, owner, &list);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	if (!err)
		buf_append(users, ID_SLICE(owner));
	for (size_t i = 0; !err && i < list.count; i++)
		TRY(read_folder(op, &list.items[i], &sharing, users));
	const struct digests before = recall(audiences, owner);
	const bool has_new_rights = before.rights != sharing.digests.rights;
	if (!has_new_rights && before.contents == sharing.digests.contents)
		return NULL;
	TRY(subscriptions_list_users(op, mail_store_engine(service->store), &subscribers));
	const struct account_id *all = (const void *)subscribers.ptr;
	for (size_t i = 0; i < subscribers.len / sizeof(*all); i++)
		if (has_new_rights || sharing.has_anyone ||
			may_be_member(op, service->accounts, all[i], &sharing))
			buf_append(users, ID_SLICE(all[i]));
	remember(audiences, owner, sharing.digests);
	return NULL;
}
