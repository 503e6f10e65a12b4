/* An entry is a format byte followed by items. In format 2, an item is its kind, its length, a
 * mailbox id and the fields of that kind. The length lets nodes of different releases share a log:
 * a reader skips an unknown item that is marked optional, and ignores bytes after the fields that
 * it knows. So new fields go at the end of an item. A decoding failure sets a flag in the reader,
 * and becomes ERR_CORRUPT before the item is returned. */

#include "mail/model/log_entry.h"

struct buf log_entry_begin(struct arena *arena)
{
	struct buf entry = buf_in(arena);
	buf_u8(&entry, LOG_ENTRY_FORMAT);
	return entry;
}

/* Returns the offset of the item's length, which end_item() fills in. */
static size_t begin_item(struct buf *entry, unsigned kind, struct mailbox_id mailbox)
{
	buf_u8(entry, (uint8_t)kind);
	size_t start = entry->len;
	buf_u8(entry, 0);
	buf_append(entry, ID_SLICE(mailbox));
	return start;
}

static void end_item(struct buf *entry, size_t start)
{
	size_t length = entry->len - start - 1;
	char varint[10];
	buf_varint(entry, length);
	size_t size = entry->len - start - 1 - length;
	memcpy(varint, SPAN(*entry, entry->len - size, size), size);
	memmove(SPAN(*entry, start + size, length), SPAN(*entry, start + 1, length), length);
	memcpy(SPAN(*entry, start, size), varint, size);
	entry->len--;
}

void log_entry_append(struct buf *entry, struct mailbox_id mailbox, uint32_t uid,
	uint32_t uidvalidity, const struct mailbox_message *row, struct slice thread_keys)
{
	struct slice encoded = row_encode_in(entry->arena, &mailbox_message_row, row);
	size_t start = begin_item(entry, LOG_APPEND, mailbox);
	buf_varint(entry, uid);
	buf_varint(entry, uidvalidity);
	buf_slice(entry, encoded);
	buf_slice(entry, thread_keys);
	end_item(entry, start);
}

void log_entry_thread(struct buf *entry, struct mailbox_id mailbox, uint32_t uid,
	const struct mailbox_message *row, struct slice thread_keys)
{
	size_t start = begin_item(entry, LOG_THREAD, mailbox);
	buf_varint(entry, uid);
	buf_append(entry, uuid_as_slice(&row->message_id));
	buf_append(entry, uuid_as_slice(&row->thread_id));
	buf_varint(entry, row->internal_date_us);
	buf_slice(entry, thread_keys);
	end_item(entry, start);
}

void log_entry_flags(struct buf *entry, struct mailbox_id mailbox, enum flag_mode mode,
	uint16_t flags, const struct keyword_set *keywords, const struct uid_set *uids,
	const struct uid_set *toggled)
{
	size_t start = begin_item(entry, LOG_FLAGS, mailbox);
	buf_u8(entry, (uint8_t)mode);
	buf_varint(entry, flags);
	buf_slice(entry, keyword_set_encode(entry->arena, keywords));
	uid_set_encode(uids, entry);
	if (toggled && !uid_set_is_empty(toggled))
		uid_set_encode(toggled, entry);
	end_item(entry, start);
}

static void write_expunged(
	struct buf *entry, const struct expunged_message *expunged, size_t count, bool is_deletion)
{
	buf_varint(entry, count);
	uint32_t previous = 0;
	for (size_t i = 0; i < count; i++) {
		buf_varint(entry, expunged[i].uid - previous);
		previous = expunged[i].uid;
		buf_append(entry, ID_SLICE(expunged[i].message));
		buf_append(entry, ID_SLICE(expunged[i].blob));
		buf_append(entry, uuid_as_slice(&expunged[i].thread_id));
		buf_varint(entry, expunged[i].internal_date_us);
		if (!is_deletion)
			continue;
		buf_varint(entry, expunged[i].flags);
		buf_slice(entry, keyword_set_encode(entry->arena, &expunged[i].keywords));
	}
}

void log_entry_expunge(struct buf *entry, struct mailbox_id mailbox,
	const struct expunged_message *expunged, size_t count)
{
	size_t start = begin_item(entry, LOG_EXPUNGE, mailbox);
	write_expunged(entry, expunged, count, false);
	end_item(entry, start);
}

/* Encodes the keyword slots up to the last one that these messages use. Unused slots get empty
 * names. */
static struct slice used_slots(struct arena *arena, const struct keyword_names *slots,
	const struct expunged_message *expunged, size_t count)
{
	struct keyword_set used = {0};
	for (size_t i = 0; i < count; i++)
		for (size_t k = 0; k < ARRAY_SIZE(used.bits); k++)
			used.bits[k] |= expunged[i].keywords.bits[k];
	if (keyword_set_is_empty(&used))
		return SLICE_NONE;
	struct keyword_names names = {ARENA_ARRAY(arena, struct slice, slots->count + 1), 0};
	for (unsigned bit = 0; bit < slots->count; bit++)
		if (keyword_set_has(&used, bit)) {
			names.names[bit] = slots->names[bit];
			names.count = bit + 1;
		}
	return keyword_names_encode(arena, &names);
}

void log_entry_deletion(struct buf *entry, struct mailbox_id mailbox, struct slice path,
	const struct keyword_names *slots, bool in_vault, const struct expunged_message *expunged,
	size_t count, uint64_t deleted_us)
{
	size_t start = begin_item(entry, LOG_DELETION, mailbox);
	buf_u8(entry, in_vault);
	buf_slice(entry, path);
	buf_slice(entry, used_slots(entry->arena, slots, expunged, count));
	write_expunged(entry, expunged, count, true);
	if (deleted_us)
		buf_varint(entry, deleted_us);
	end_item(entry, start);
}

void log_entry_mailbox(struct buf *entry, struct mailbox_id mailbox)
{
	end_item(entry, begin_item(entry, LOG_MAILBOX, mailbox));
}

void log_entry_metadata(struct buf *entry, struct mailbox_id mailbox, struct slice names)
{
	size_t start = begin_item(entry, LOG_METADATA, mailbox);
	buf_slice(entry, names);
	end_item(entry, start);
}

void log_entry_grants(
	struct buf *entry, struct mailbox_id mailbox, const struct log_grant *grants, size_t count)
{
	size_t start = begin_item(entry, LOG_GRANTS, mailbox);
	buf_varint(entry, count);
	for (size_t i = 0; i < count; i++) {
		buf_append(entry, ID_SLICE(grants[i].account));
		buf_u8(entry, grants[i].is_granted);
	}
	end_item(entry, start);
}

void log_entry_account_row(
	struct buf *entry, struct mailbox_id mailbox, const struct log_account_row *row)
{
	size_t start = begin_item(entry, LOG_ACCOUNT_ROW | LOG_OPTIONAL, mailbox);
	buf_u8(entry, (uint8_t)row->action);
	buf_slice(entry, row->key);
	buf_varint(entry, row->columns);
	buf_slice(entry, row->value);
	end_item(entry, start);
}

void log_entry_taken(struct buf *entry, struct account_id generation, uint64_t pass)
{
	size_t start = begin_item(entry, LOG_TAKEN, (struct mailbox_id){generation.uuid});
	buf_varint(entry, pass);
	end_item(entry, start);
}

void log_entry_notice(struct buf *entry, struct mailbox_id mailbox, struct log_notice notice)
{
	size_t start = begin_item(entry, LOG_NOTICE | LOG_OPTIONAL, mailbox);
	buf_u8(entry, notice.kind);
	buf_slice(entry, notice.path);
	buf_slice(entry, notice.detail);
	end_item(entry, start);
}

void log_entry_journal(struct buf *entry, struct mailbox_id mailbox, struct slice fields)
{
	size_t start = begin_item(entry, LOG_JOURNAL | LOG_OPTIONAL, mailbox);
	buf_append(entry, fields);
	end_item(entry, start);
}

struct log_reader log_entry_read(struct op *op, struct slice entry)
{
	struct log_reader log = {.reader = reader_of(entry), .op = op};
	log.format = reader_u8(&log.reader);
	if (!log.format || log.format > LOG_ENTRY_FORMAT)
		log.reader.failed = true;
	return log;
}

static void read_uuid(struct reader *reader, struct uuid *ret_uuid)
{
	if (!uuid_from_slice(reader_bytes(reader, sizeof(struct uuid)), ret_uuid))
		reader->failed = true;
}

static void read_thread_keys(struct log_reader *log, struct log_item *item)
{
	item->thread_keys = reader_slice(&log->reader);
	log->reader.failed |= item->thread_keys.len % sizeof(uint64_t) != 0;
}

static void read_thread(struct log_reader *log, struct log_item *item)
{
	item->uid = (uint32_t)reader_varint(&log->reader);
	read_uuid(&log->reader, &item->row.message_id);
	read_uuid(&log->reader, &item->row.thread_id);
	item->row.internal_date_us = reader_varint(&log->reader);
	read_thread_keys(log, item);
}

static void read_append(struct log_reader *log, struct log_item *item)
{
	item->uid = (uint32_t)reader_varint(&log->reader);
	item->uidvalidity = (uint32_t)reader_varint(&log->reader);
	struct slice row = reader_slice(&log->reader);
	if (log->format > 1)
		read_thread_keys(log, item);
	if (!log->reader.failed)
		log->err = row_decode(log->op, &mailbox_message_row, row, &item->row);
}

static void read_flags(struct log_reader *log, struct log_item *item)
{
	uint8_t mode = reader_u8(&log->reader);
	item->mode = (enum flag_mode)mode;
	item->flags = (uint16_t)reader_varint(&log->reader);
	if (mode > FLAGS_REMOVE ||
		!keyword_set_decode(reader_slice(&log->reader), &item->keywords) ||
		!uid_set_decode(&log->op->arena, &log->reader, &item->uids))
		log->reader.failed = true;
	if (log->format > 1 && log->reader.rest.len &&
		!uid_set_decode(&log->op->arena, &log->reader, &item->toggled))
		log->reader.failed = true;
}

static void read_expunge(struct log_reader *log, struct log_item *item)
{
	uint64_t count = reader_varint(&log->reader);
	if (count > log->reader.rest.len / (2 * sizeof(struct uuid))) {
		log->reader.failed = true;
		return;
	}
	item->expunged = ARENA_ARRAY(&log->op->arena, struct expunged_message, count ? count : 1);
	item->expunged_count = (size_t)count;
	uint32_t previous = 0;
	for (uint64_t i = 0; i < count; i++) {
		struct expunged_message *message = &item->expunged[i];
		message->uid = previous + (uint32_t)reader_varint(&log->reader);
		previous = message->uid;
		read_uuid(&log->reader, &message->message.uuid);
		read_uuid(&log->reader, &message->blob.uuid);
		if (log->format > 1)
			read_uuid(&log->reader, &message->thread_id);
		if (log->format > 1 || item->is_deletion)
			message->internal_date_us = reader_varint(&log->reader);
		if (!item->is_deletion)
			continue;
		message->flags = (uint16_t)reader_varint(&log->reader);
		if (log->format > 1 &&
			!keyword_set_decode(reader_slice(&log->reader), &message->keywords))
			log->reader.failed = true;
	}
}

static void read_deletion(struct log_reader *log, struct log_item *item)
{
	item->kind = LOG_EXPUNGE;
	item->is_deletion = true;
	item->in_vault = reader_u8(&log->reader) != 0;
	item->path = reader_slice(&log->reader);
	if (log->format > 1 &&
		!keyword_names_decode(&log->op->arena, reader_slice(&log->reader), &item->slots))
		log->reader.failed = true;
	read_expunge(log, item);
	if (log->format > 1 && log->reader.rest.len)
		item->deleted_us = reader_varint(&log->reader);
}

static void read_grants(struct log_reader *log, struct log_item *item)
{
	uint64_t count = reader_varint(&log->reader);
	if (count > log->reader.rest.len / sizeof(struct uuid)) {
		log->reader.failed = true;
		return;
	}
	item->grants = ARENA_ARRAY(&log->op->arena, struct log_grant, count + 1);
	item->grant_count = (size_t)count;
	for (uint64_t i = 0; i < count; i++) {
		read_uuid(&log->reader, &item->grants[i].account.uuid);
		item->grants[i].is_granted = reader_u8(&log->reader) != 0;
	}
}

static void read_account_row(struct log_reader *log, struct log_item *item)
{
	uint8_t action = reader_u8(&log->reader);
	log->reader.failed |= action > LOG_ROW_DELETE;
	item->account_row.action = (enum log_row_action)action;
	item->account_row.key = reader_slice(&log->reader);
	item->account_row.columns = reader_varint(&log->reader);
	item->account_row.value = reader_slice(&log->reader);
}

static void read_item(struct log_reader *log, unsigned kind, struct log_item *ret_item)
{
	*ret_item = (struct log_item){.kind = (enum log_item_kind)kind};
	read_uuid(&log->reader, &ret_item->mailbox.uuid);
	switch (ret_item->kind) {
	case LOG_APPEND:
		read_append(log, ret_item);
		break;
	case LOG_FLAGS:
		read_flags(log, ret_item);
		break;
	case LOG_EXPUNGE:
		read_expunge(log, ret_item);
		break;
	case LOG_DELETION:
		read_deletion(log, ret_item);
		break;
	case LOG_MAILBOX:
		break;
	case LOG_METADATA:
		ret_item->names = reader_slice(&log->reader);
		break;
	case LOG_GRANTS:
		read_grants(log, ret_item);
		break;
	case LOG_THREAD:
		read_thread(log, ret_item);
		break;
	case LOG_ACCOUNT_ROW:
		read_account_row(log, ret_item);
		break;
	case LOG_TAKEN:
		ret_item->pass = reader_varint(&log->reader);
		break;
	case LOG_JOURNAL:
		ret_item->journal = log->reader.rest;
		break;
	case LOG_NOTICE:
		ret_item->notice.kind = reader_u8(&log->reader);
		ret_item->notice.path = reader_slice(&log->reader);
		ret_item->notice.detail = reader_slice(&log->reader);
		break;
	default:
		log->reader.failed = true;
	}
}

/* Returns false if the item was skipped. Bytes after the known fields of an item are ignored, so
 * that a later version can add optional fields. */
static bool read_framed_item(struct log_reader *log, struct log_item *ret_item)
{
	unsigned stored = reader_u8(&log->reader);
	unsigned kind = stored & ~(unsigned)LOG_OPTIONAL;
	struct slice body = reader_slice(&log->reader);
	if (log->reader.failed || (kind == LOG_ACCOUNT_ROW && !log->wants_account_rows) ||
		(kind == LOG_TAKEN && !log->wants_taken) ||
		(kind == LOG_NOTICE && !log->wants_notices) ||
		(kind == LOG_JOURNAL && !log->wants_journal))
		return false;
	if (kind > LOG_JOURNAL) {
		if (!(stored & LOG_OPTIONAL))
			log->err = op_fail(log->op, ERR_UNAVAILABLE,
				"the account's log has a required item of kind %u, which this "
				"version does not know: upgrade this node",
				kind);
		return false;
	}
	struct slice rest = log->reader.rest;
	log->reader.rest = body;
	read_item(log, kind, ret_item);
	log->reader.rest = rest;
	return true;
}

bool log_reader_next(struct log_reader *log, struct log_item *ret_item)
{
	bool has_item = false;
	while (!has_item && !log->err && !log->reader.failed && log->reader.rest.len) {
		has_item = log->format == 1;
		if (has_item)
			read_item(log, reader_u8(&log->reader), ret_item);
		else
			has_item = read_framed_item(log, ret_item);
	}
	if (log->reader.failed && !log->err)
		log->err = op_fail(log->op, ERR_CORRUPT, "a log entry cannot be decoded");
	return has_item && !log->err;
}

void flags_apply(enum flag_mode mode, uint16_t flags, const struct keyword_set *keywords,
	uint16_t *inout_flags, struct keyword_set *inout_keywords)
{
	switch (mode) {
	case FLAGS_REPLACE:
		*inout_flags = flags;
		*inout_keywords = *keywords;
		return;
	case FLAGS_ADD:
		*inout_flags |= flags;
		for (size_t i = 0; i < ARRAY_SIZE(keywords->bits); i++)
			inout_keywords->bits[i] |= keywords->bits[i];
		return;
	case FLAGS_REMOVE:
		*inout_flags &= (uint16_t)~flags;
		for (size_t i = 0; i < ARRAY_SIZE(keywords->bits); i++)
			inout_keywords->bits[i] &= ~keywords->bits[i];
		return;
	}
}

void flag_change_apply(const struct flag_change *change, const struct keyword_set *keywords,
	uint16_t *inout_flags, struct keyword_set *inout_keywords)
{
	uint16_t flags = *inout_flags;
	struct keyword_set changed = *inout_keywords;
	flags_apply(change->mode, change->flags & FLAGS_ALL, keywords, &flags, &changed);
	*inout_flags = (flags & ~change->kept_flags) | (*inout_flags & change->kept_flags);
	if (!change->keeps_keywords)
		*inout_keywords = changed;
}
