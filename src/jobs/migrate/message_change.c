#include "jobs/migrate/message_change.h"

#include "base/digest.h"
#include "jobs/migrate/flag_list.h"

/* How many of the destination's newest messages are searched for one that has moved already. */
#define RECENT_MAX 500

/* Sets *ret_uid to the message among `uids` that has the right content, or to 0. */
static struct error *find_among(struct op *op, struct mail_store *store,
	const struct message_change *change, struct mailbox_id mailbox, const struct uid_set *uids,
	uint32_t *ret_uid)
{
	struct message *messages;
	size_t count;
	*ret_uid = 0;
	struct error *err =
		mailbox_messages(op, store, change->account, mailbox, uids, &messages, &count);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	while (count-- && !*ret_uid) {
		struct arena_mark mark = arena_mark(&op->arena);
		uint8_t digest[SHA256_SIZE];
		struct slice content;
		if (messages[count].size != change->size)
			continue;
		TRY(message_content(op, store, &messages[count], 0, SIZE_MAX, &content));
		sha256_of(content, digest);
		if (slice_equal(change->sha256, slice_of(digest, sizeof(digest))))
			*ret_uid = messages[count].uid;
		arena_release(&op->arena, mark);
	}
	return NULL;
}

static struct error *change_flags(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	enum flag_mode mode, struct slice names)
{
	struct slice *keywords = ARENA_ARRAY(&op->arena, struct slice, names.len / 2 + 1);
	struct flag_change change = {.mode = mode, .keywords = keywords};
	struct flag_result result;
	struct slice name;
	while (flag_list_next(&names, &name)) {
		change.flags |= message_flag_named(name);
		if (keyword_is_valid(name))
			keywords[change.keyword_count++] = name;
	}
	if (!change.flags && !change.keyword_count)
		return NULL;
	return mailbox_change_flags(op, store, account, mailbox, uids, &change, &result);
}

static struct uid_set only(struct arena *arena, uint32_t uid)
{
	struct uid_set uids;
	uid_set_init(&uids, arena);
	uid_set_add(&uids, uid);
	return uids;
}

struct error *message_change_apply(struct op *op, struct mail_store *store,
	const struct message_change *change, struct changed_message *ret_changed)
{
	struct mailbox_id mailbox = change->mailbox;
	struct snapshot *snapshot;
	struct uid_set recent;
	struct uid_set uids;
	struct copy_result moved;
	uint32_t uid = 0;
	*ret_changed = (struct changed_message){0};
	struct error *err =
		mailbox_snapshot(op, store, change->account, change->destination, &snapshot);
	if (err)
		return err->kind == ERR_NOT_FOUND && ID_EQUAL(mailbox, change->destination) ? NULL
											    : err;
	uint32_t count = snapshot_count(snapshot);
	uid_set_init(&recent, &op->arena);
	for (uint32_t i = count - MIN_OF(count, RECENT_MAX); i < count; i++)
		uid_set_add(&recent, snapshot_at(snapshot, i).uid);
	ret_changed->uidvalidity = snapshot_uidvalidity(snapshot);
	snapshot_unref(snapshot);

	if (change->uid) {
		uids = only(&op->arena, change->uid);
		TRY(find_among(op, store, change, mailbox, &uids, &uid));
	}
	/* An interrupted run, or the user, may have made the same move. */
	if (!uid && count && !ID_EQUAL(mailbox, change->destination)) {
		mailbox = change->destination;
		TRY(find_among(op, store, change, mailbox, &recent, &uid));
	}
	if (!uid)
		return NULL;
	uids = only(&op->arena, uid);
	TRY(change_flags(op, store, change->account, mailbox, &uids, FLAGS_ADD,
		flag_list_without(&op->arena, change->new_flags, change->old_flags)));
	TRY(change_flags(op, store, change->account, mailbox, &uids, FLAGS_REMOVE,
		flag_list_without(&op->arena, change->old_flags, change->new_flags)));
	if (!ID_EQUAL(mailbox, change->destination)) {
		TRY(mailbox_move(
			op, store, change->account, mailbox, &uids, change->destination, &moved));
		uid = moved.count ? moved.to[0] : 0;
	}
	ret_changed->is_found = uid != 0;
	ret_changed->uid = uid;
	return NULL;
}
