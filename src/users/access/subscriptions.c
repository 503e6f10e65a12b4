/* Lists and changes a user's subscriptions. A folder of a wholly shared account counts as
 * subscribed without a stored subscription, because neither a new folder nor a new member of a
 * group could write a subscription. Only an unsubscription is stored, as the user's private
 * annotation of the folder. */

#include <stdlib.h>

#include "base/log.h"
#include "base/sort.h"
#include "users/access/folders.h"
#include "users/access/whole_account.h"
#include "users/directory/addresses/groups.h"

#define UNSUBSCRIBED SLICE("/private/vendor/holdfast/unsubscribed")

struct listing {
	struct principal who;
	struct metadata_list annotations;
	struct slice *names;
	size_t count;
};

static bool is_subscribed_by_default(unsigned rights)
{
	return rights & RIGHT_WHOLE_ACCOUNT && rights & RIGHT_LOOKUP;
}

static bool is_unsubscribed(const struct metadata_list *annotations, struct mailbox_id folder)
{
	const struct metadata_list own = metadata_of(annotations, folder);
	for (size_t i = 0; i < own.count; i++)
		if (slice_equal(own.items[i].name, UNSUBSCRIBED))
			return true;
	return false;
}

static struct error *add_folders_of(struct op *op, struct listing *listing, struct account_id owner)
{
	const struct principal who = listing->who;
	struct mailbox_list folders;
	struct acl_user user;
	struct slice prefix;
	unsigned rights;
	TRY(access_account_rights(op, who, owner, &rights));
	if (!(rights & RIGHT_WHOLE_ACCOUNT))
		return NULL;
	if (!listing->annotations.items)
		TRY(mailbox_metadata(op, who.store, who.account, &listing->annotations));
	TRY(access_acl_user(op, who, owner, &user));
	TRY(access_name_prefix(op, who, owner, &prefix));
	TRY(mailbox_list(op, who.store, owner, &folders));
	for (const struct mailbox_status *one = folders.items; one < folders.items + folders.count;
		one++) {
		TRY(acl_rights(op, one->acl, user, &rights));
		if (is_subscribed_by_default(rights) &&
			!is_unsubscribed(&listing->annotations, one->id))
			*ARENA_PUSH(&op->arena, listing->names, listing->count) =
				slice_printf(&op->arena, SLICE_FMT SLICE_FMT, SLICE_ARG(prefix),
					SLICE_ARG(one->path));
	}
	return NULL;
}

/* Another account's failure must not hide the user's own folders. */
static struct error *unless_skipped(struct op *op, struct error *err)
{
	if (!err || op->has_to_wait)
		return err;
	log_info(op, "shared-subscriptions-skipped", FIELD_ERROR(op, err));
	return NULL;
}

static struct error *list_subscriptions(struct op *op, struct principal who,
	const struct account_id *owners, size_t owner_count, struct slice **ret_names,
	size_t *ret_count)
{
	struct listing listing = {who};
	TRY(mailbox_subscriptions(op, who.store, who.account, ret_names, ret_count));
	for (size_t i = 0; i < owner_count; i++)
		TRY(unless_skipped(op, add_folders_of(op, &listing, owners[i])));
	if (!listing.count)
		return NULL;
	for (size_t i = 0; i < *ret_count; i++)
		*ARENA_PUSH(&op->arena, listing.names, listing.count) = (*ret_names)[i];
	qsort(listing.names, listing.count, sizeof(struct slice), sort_by_slice);
	*ret_names = listing.names;
	*ret_count = 1;
	for (size_t i = 1; i < listing.count; i++)
		if (!slice_equal(listing.names[i], listing.names[*ret_count - 1]))
			listing.names[(*ret_count)++] = listing.names[i];
	return NULL;
}

struct error *access_subscriptions(
	struct op *op, struct principal who, struct slice **ret_names, size_t *ret_count)
{
	struct account_id *owners = NULL;
	size_t owner_count = 0;
	TRY(unless_skipped(op, access_sharers(op, who, &owners, &owner_count)));
	return list_subscriptions(op, who, owners, owner_count, ret_names, ret_count);
}

struct error *access_subscriptions_in(struct op *op, struct principal who, struct account_id owner,
	struct slice **ret_names, size_t *ret_count)
{
	return list_subscriptions(op, who, &owner, 1, ret_names, ret_count);
}

static struct error *record_exception(
	struct op *op, struct principal who, struct slice name, bool subscribed)
{
	struct access_name found;
	struct mailbox_status folder;
	struct acl_user user;
	struct slice prefix;
	unsigned rights;
	TRY(access_resolve_name(op, who, name, &found, &prefix));
	if (principal_owns(who, found.owner))
		return NULL;
	TRY(mailbox_find(op, who.store, found.owner, found.path, &folder));
	TRY(access_acl_user(op, who, found.owner, &user));
	TRY(acl_rights(op, folder.acl, user, &rights));
	const struct metadata_entry entry = {folder.id, UNSUBSCRIBED, SLICE("yes"), subscribed};
	struct metadata_change change = {
		.mailbox = folder.id, .is_elsewhere = true, .entries = &entry, .count = 1};
	return is_subscribed_by_default(rights)
		       ? mailbox_change_metadata(op, who.store, who.account, &change)
		       : NULL;
}

struct error *access_subscribe(
	struct op *op, struct principal who, struct slice name, bool subscribed)
{
	TRY(mailbox_subscribe(op, who.store, who.account, name, subscribed));
	/* A subscription may name a folder that does not exist. */
	struct error *err = record_exception(op, who, name, subscribed);
	return err && err->kind != ERR_NOT_FOUND && err->kind != ERR_INVALID ? err : NULL;
}
