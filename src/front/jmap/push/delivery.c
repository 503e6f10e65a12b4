/* Reads an account's log to find out whether a change has added mail. */

#include "front/jmap/push/delivery.h"

#include "base/hash_map.h"
#include "front/jmap/core/json.h"
#include "mail/model/log_entry.h"
#include "mail/store/store.h"

struct readable {
	struct access_mailbox *folders;
	size_t count;
};

static bool is_readable(const struct readable *readable, struct mailbox_id id)
{
	for (size_t i = 0; i < readable->count; i++)
		if (ID_EQUAL(readable->folders[i].id, id))
			return access_allows(&readable->folders[i], ACCESS_READ);
	return false;
}

/* Does the log entry add a message to a readable folder? A message that leaves a readable folder in
 * the same commit has only moved, and does not count. */
static struct error *adds_mail(
	struct op *op, const struct readable *readable, struct slice entry, bool *ret_adds)
{
	struct hash_map left = {0};
	struct log_item item;
	struct log_reader log = log_entry_read(op, entry);
	while (log_reader_next(&log, &item))
		if (item.expunged_count && is_readable(readable, item.mailbox))
			for (size_t i = 0; i < item.expunged_count; i++)
				hash_map_put(&left, ID_SLICE(item.expunged[i].message), op);
	log = log_entry_read(op, entry);
	while (!*ret_adds && log_reader_next(&log, &item))
		*ret_adds = item.kind == LOG_APPEND && is_readable(readable, item.mailbox) &&
			    !hash_map_find(&left, uuid_as_slice(&item.row.message_id));
	hash_map_done(&left);
	return log.err;
}

/* Reads the MODSEQs of two states, each of the form "MODSEQ_basis" (front/jmap/mail/state.h).
 * Returns false if the states cannot be compared. */
static bool find_span(
	struct slice before, struct slice now, uint64_t *ret_since, uint64_t *ret_until)
{
	struct slice since, until;
	return slice_split(&before, '_', &since) && slice_split(&now, '_', &until) &&
	       slice_equal(before, now) && slice_parse_u64(since, ret_since) &&
	       slice_parse_u64(until, ret_until) && *ret_since <= *ret_until;
}

/* If the log cannot tell, the account counts as having new mail. */
static struct error *has_new_mail(struct op *op, const struct jmap_user *user,
	struct account_id account, struct slice before, struct slice now, bool *ret_has)
{
	uint64_t since, until;
	struct log_row *rows;
	struct mailbox_list list;
	struct readable readable = {0};
	size_t count;
	bool is_complete;
	*ret_has = !find_span(before, now, &since, &until);
	if (*ret_has || since == until)
		return NULL;
	TRY(access_list(op, user->who, account, &list, &readable.folders));
	readable.count = list.count;
	TRY(commit_log_cached_since(op, mail_store_commit(user->who.store), account, since, &rows,
		&count, &is_complete));
	*ret_has = !is_complete || !count || rows[0].row.previous != since;
	for (size_t i = 0; !*ret_has && i < count && rows[i].modseq <= until; i++)
		if (rows[i].row.entry.len)
			TRY(adds_mail(op, &readable, rows[i].row.entry, ret_has));
	return NULL;
}

struct error *push_keep_delivery_states(
	struct op *op, const struct jmap_user *user, const json_t *before, json_t *now)
{
	const char *name;
	json_t *states;
	json_object_foreach (now, name, states) {
		json_t *earlier = json_object_get(before, name);
		json_t *kept = json_object_get(earlier, EMAIL_DELIVERY);
		struct account_id account;
		bool has_new;
		if (!kept || !jmap_id_parse(name, JMAP_ACCOUNT, &account.uuid))
			continue;
		TRY(has_new_mail(op, user, account, json_slice(json_object_get(earlier, "Email")),
			json_slice(json_object_get(states, "Email")), &has_new));
		if (!has_new)
			json_object_set(states, EMAIL_DELIVERY, kept);
	}
	return NULL;
}
