/* Decodes log rows, and formats the details that the journal and undo both show. */

#include "mail/undo/change.h"

#include "format/search/envelope_texts.h"
#include "mail/store/mailbox.h"
#include "storage/schema/keys.h"

static const struct log_item *keep_item(struct arena *arena, const struct log_item *item)
{
	struct log_item *kept = ARENA_NEW(arena, struct log_item);
	*kept = *item;
	return kept;
}

static struct error *take_journal(struct op *op, const struct log_item *item, struct change *change)
{
	struct journal_item decoded = {.mailbox = item->mailbox};
	TRY(log_journal_read(op, item->journal, &decoded.fields));
	if (decoded.fields.kind == LOG_JOURNAL_ACTOR)
		change->actor = decoded.fields.actor;
	else
		*ARENA_PUSH(&op->arena, change->journal, change->journal_count) = decoded;
	return NULL;
}

struct error *change_decode(struct op *op, const struct log_row *row, struct change *ret_change)
{
	struct change *change = ret_change;
	struct log_item item;
	*change = (struct change){.modseq = row->modseq, .actor.kind = ACTOR_UNKNOWN};
	if (!row->row.entry.len)
		return NULL;
	struct log_reader log = log_entry_read(op, row->row.entry);
	log.wants_journal = log.wants_taken = true;
	while (log_reader_next(&log, &item)) {
		if (item.kind == LOG_APPEND)
			*ARENA_PUSH(&op->arena, change->appends, change->append_count) = item;
		else if (item.kind == LOG_EXPUNGE && item.is_deletion)
			change->deletion = keep_item(&op->arena, &item);
		else if (item.kind == LOG_EXPUNGE)
			change->move = keep_item(&op->arena, &item);
		else if (item.kind == LOG_FLAGS && !change->flags)
			change->flags = keep_item(&op->arena, &item);
		else if (item.kind == LOG_JOURNAL)
			TRY(take_journal(op, &item, change));
		change->changes_folder |= item.kind == LOG_MAILBOX;
		change->is_merge |= item.kind == LOG_TAKEN;
	}
	if (change->move &&
		(!change->append_count || change->move->expunged_count != change->append_count))
		change->move = NULL;
	return log.err;
}

struct message_id change_origin(const struct change *change, uint32_t uid)
{
	for (size_t i = 0; i < change->journal_count; i++)
		if (change->journal[i].fields.kind == LOG_JOURNAL_ORIGIN &&
			change->journal[i].fields.uid == uid)
			return change->journal[i].fields.origin;
	return (struct message_id){0};
}

struct keyword_names flags_gained(struct arena *arena, const struct keyword_names *slots,
	const struct flag_state *from, const struct flag_state *to)
{
	struct keyword_names gained = {0};
	for (size_t i = 0; i < MESSAGE_FLAG_COUNT; i++)
		if (to->flags & ~from->flags & message_flag_names[i].flag)
			*ARENA_PUSH(arena, gained.names, gained.count) = message_flag_names[i].name;
	for (unsigned bit = 0; bit < slots->count; bit++)
		if (keyword_set_has(&to->keywords, bit) && !keyword_set_has(&from->keywords, bit))
			*ARENA_PUSH(arena, gained.names, gained.count) = slots->names[bit];
	return gained;
}

struct error *acl_differences(struct op *op, struct slice before, struct slice after,
	struct acl_difference **ret_differences, size_t *ret_count)
{
	struct acl old, new;
	*ret_differences = NULL;
	*ret_count = 0;
	TRY(acl_read(op, before, &old));
	TRY(acl_read(op, after, &new));
	for (size_t i = 0; i < old.count + new.count; i++) {
		struct acl_entry entry =
			i < old.count ? old.entries[i] : new.entries[i - old.count];
		entry.rights = acl_entry_rights(&old, entry.account, entry.is_negative);
		const unsigned rights = acl_entry_rights(&new, entry.account, entry.is_negative);
		if (rights != entry.rights && (i < old.count || !entry.rights))
			*ARENA_PUSH(&op->arena, *ret_differences, *ret_count) =
				(struct acl_difference){entry, rights};
	}
	return NULL;
}

const char *acl_entry_text(struct arena *arena, const struct acl_entry *entry, unsigned rights)
{
	static const char letters[] = "lrswipkxtea";
	struct buf text = buf_in(arena);
	buf_printf(&text, "%s" SLICE_FMT ": %s", entry->is_negative ? "-" : "",
		SLICE_ARG(entry->name), rights ? "" : "none");
	for (size_t i = 0; letters[i]; i++)
		if (rights >> i & 1)
			buf_append_char(&text, letters[i]);
	if (rights & RIGHT_SEND_AS)
		buf_printf(&text, " and sending");
	return arena_cstr(arena, buf_as_slice(&text));
}

bool path_is_within(struct slice path, struct slice folder)
{
	return slice_equal(path, folder) || path_is_below(path, folder);
}

struct error *message_title_get(struct op *op, struct mail_store *store, struct message_id id,
	struct message_title *ret_title)
{
	struct message_summary_columns summary;
	struct envelope_texts texts;
	struct engine_row row;
	bool found;
	*ret_title = (struct message_title){0};
	TRY(engine_get(mail_store_engine(store), op, &message_table, ID_SLICE(id),
		key_kind_row(&op->arena, MESSAGE_SUMMARY), READ_NORMAL, &found, &row));
	if (!found || row_decode(op, &message_summary_row, row.value, &summary))
		return NULL;
	/* Hide the title of a purged message, whose rows stay until garbage collection has run. */
	struct message_deletion gone;
	TRY(engine_get(mail_store_engine(store), op, &message_table, ID_SLICE(id),
		key_kind_row(&op->arena, MESSAGE_DELETION), READ_NORMAL, &found, &row));
	if (found && !row_decode(op, &message_deletion_row, row.value, &gone) &&
		gone.state == GONE_PURGED)
		return NULL;
	envelope_texts_read(&op->arena, summary.envelope, &texts);
	*ret_title = (struct message_title){texts.subject, texts.from};
	return NULL;
}

struct error *message_id_at(struct op *op, struct mail_store *store, struct account_id account,
	struct mailbox_id mailbox, uint32_t uid, struct message_id *ret_id)
{
	struct uid_set uids = {.arena = &op->arena};
	struct message *messages;
	size_t count = 0;
	uid_set_add(&uids, uid);
	struct error *err = mailbox_messages(op, store, account, mailbox, &uids, &messages, &count);
	*ret_id = !err && count ? messages->id : (struct message_id){0};
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

const char *count_text(struct arena *arena, uint64_t count, const char *noun)
{
	return arena_printf(
		arena, "%llu %s%s", (unsigned long long)count, noun, count == 1 ? "" : "s");
}
