/* Checks the rights for changes to messages. */

#include "users/access/messages.h"

static bool may_set_every_flag(const struct access_mailbox *mailbox)
{
	return access_settable_flags(mailbox) == FLAGS_ALL;
}

struct error *access_find_target(struct op *op, struct principal who, struct access_name name,
	struct access_target *ret_target)
{
	struct mailbox_status status;
	ret_target->path = name.path;
	if (!principal_owns(who, name.owner))
		return access_find(op, who, name, ACCESS_APPEND, &ret_target->mailbox, &status);
	ret_target->mailbox = (struct access_mailbox){.owner = name.owner, .rights = RIGHTS_ALL};
	return NULL;
}

struct error *access_check_append(struct op *op, const struct access_append *append)
{
	TRY(access_check(op, &append->target->mailbox, ACCESS_APPEND));
	if (!append->replaced_in)
		return NULL;
	TRY(access_check(op, append->replaced_in, ACCESS_REMOVE));
	if (!ID_EQUAL(append->target->mailbox.owner, append->replaced_in->owner))
		return op_fail(op, ERR_INVALID, "REPLACE cannot cross accounts");
	return NULL;
}

struct error *access_append(struct op *op, struct principal who, struct access_append *append,
	struct append_result *ret_results)
{
	const struct access_mailbox *mailbox = &append->target->mailbox;
	struct append_batch batch = {.requests = append->requests, .count = append->count};
	TRY(access_check_append(op, append));
	for (size_t i = 0; i < append->count; i++) {
		struct append_request *request = &append->requests[i];
		request->account = mailbox->owner;
		request->mailbox = mailbox->id;
		request->path = append->target->path;
		request->flags &= access_settable_flags(mailbox);
		if (!access_allows(mailbox, ACCESS_SET_KEYWORDS))
			request->keyword_count = 0;
	}
	if (append->replaced_in) {
		batch.replaced_mailbox = append->replaced_in->id;
		batch.replaced_uid = append->replaced_uid;
	}
	struct error *err = mailbox_append_batch(op, who.store, &batch, ret_results);
	append->replaced_is_gone = batch.replaced_is_gone;
	return err;
}

/* RFC 4314 4: flags that the user may not set are skipped. The change is refused only if none is
 * left. */
static struct error *keep_permitted(
	struct op *op, const struct access_mailbox *mailbox, struct flag_change *change)
{
	uint16_t permitted = access_settable_flags(mailbox);
	bool has_keywords = access_allows(mailbox, ACCESS_SET_KEYWORDS);
	bool wants_some = change->flags || change->keyword_count;
	change->flags &= permitted;
	if (!has_keywords)
		change->keyword_count = 0;
	if (change->mode == FLAGS_REPLACE) {
		change->kept_flags = FLAGS_ALL & ~permitted;
		change->keeps_keywords = !has_keywords;
	}
	bool may_some = change->mode == FLAGS_REPLACE && !wants_some
				? permitted != 0
				: change->flags || change->keyword_count || !wants_some;
	return may_some ? NULL
			: op_fail(op, ERR_DENIED, "Permission to set these flags is required");
}

struct error *access_change_flags(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, const struct uid_set *uids,
	struct flag_change *inout_change, struct flag_result *ret_result)
{
	*ret_result = (struct flag_result){0};
	TRY(access_check(op, mailbox, ACCESS_WRITE));
	if (!may_set_every_flag(mailbox))
		TRY(keep_permitted(op, mailbox, inout_change));
	return mailbox_change_flags(
		op, who.store, mailbox->owner, mailbox->id, uids, inout_change, ret_result);
}

struct error *access_expunge(struct op *op, struct principal who,
	const struct access_mailbox *mailbox, const struct uid_set *uids, bool only_deleted,
	struct expunge_result *ret_result)
{
	TRY(access_check(op, mailbox, only_deleted ? ACCESS_EXPUNGE : ACCESS_REMOVE));
	return mailbox_expunge(
		op, who.store, mailbox->owner, mailbox->id, uids, only_deleted, ret_result);
}

struct error *access_copy(struct op *op, struct principal who, const struct access_mailbox *from,
	const struct uid_set *uids, const struct access_mailbox *to, enum access_copy_kind kind,
	struct copy_result *ret_result)
{
	*ret_result = (struct copy_result){0};
	TRY(access_check(op, from, ACCESS_READ));
	if (kind == ACCESS_MOVE)
		TRY(access_check(op, from, ACCESS_REMOVE));
	TRY(access_check(op, to, ACCESS_APPEND));
	if (may_set_every_flag(to) && ID_EQUAL(from->owner, to->owner))
		return (kind == ACCESS_MOVE       ? mailbox_move
			: kind == ACCESS_COPY_ALL ? mailbox_copy_all
						  : mailbox_copy)(
			op, who.store, from->owner, from->id, uids, to->id, ret_result);
	const struct copy_across across = {.from_account = from->owner,
		.to_account = to->owner,
		.from = from->id,
		.to = to->id,
		.uids = uids,
		.flags = access_settable_flags(to),
		.keeps_keywords = access_allows(to, ACCESS_SET_KEYWORDS),
		.is_move = kind == ACCESS_MOVE,
		.needs_all = kind == ACCESS_COPY_ALL};
	return mailbox_copy_across(op, who.store, &across, ret_result);
}
