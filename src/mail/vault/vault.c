/* Lists, searches and reads deleted mail: see vault.h. A listing collects entries from the vault's
 * rows and the unapplied log, and checks each entry against the message's own rows. A first page
 * with a limit tries the log first, which avoids a scan of the whole vault. Search terms are
 * compared with the envelope, and the content is read only if that does not decide. The file also
 * builds the request that restores a message, and the marks on its deletion record. */

#include "mail/vault/vault.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/digest.h"
#include "base/world.h"
#include "base/suspects.h"
#include "node/ahead.h"
#include "format/text/charset.h"
#include "format/date.h"
#include "format/search/envelope_texts.h"
#include "format/search/find_text.h"
#include "format/header.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/content/damage.h"
#include "mail/store/content/read_ahead.h"
#include "mail/store/messages/message_rows.h"
#include "storage/engine/sites.h"
#include "mail/model/projections.h"
#include "mail/vault/internal.h"
#include "mail/vault/recall.h"
#include "storage/engine/rows.h"

/* A node whose clock is ahead may collect a message this much too early. */
#define RECLAIM_EARLY_US (3600 * US_PER_S)

#define LOG_PAGE_MAX BATCH_LIMIT(256)

/* ---- One message ---- */

/* Returns the vault's retention, or 0 if only garbage collection ends it. That is so if the
 * retention is left at its default and content.grace is longer, so that the vault never hides mail
 * that is still kept. */
static uint64_t retention_ms(void)
{
	const bool grace_decides =
		!mail_settings.vault_is_set && mail_settings.grace_ms > mail_settings.vault_ms;
	return grace_decides ? 0 : mail_settings.vault_ms;
}

bool vault_keeps(const struct message_deletion *gone, bool is_on_hold)
{
	const uint64_t retention_us = retention_ms() * 1000;
	return gone->in_vault && gone->state == GONE_KEPT &&
	       (is_on_hold || !retention_us ||
		       deleted_at(gone) + retention_us >= clock_realtime_us());
}

bool vault_has(const struct message_rows *rows, struct account_id account, bool is_on_hold)
{
	return rows->has_gone && !rows->places.len && vault_keeps(&rows->gone, is_on_hold) &&
	       uuid_equal(rows->gone.account_id, account.uuid);
}

/* If the summary is missing or damaged, the content is parsed instead. ERR_NOT_FOUND: garbage
 * collection has removed the content too. */
static struct error *describe(struct op *op, struct mail_store *store, struct message_id id,
	const struct message_rows *rows, struct vault_message *message)
{
	struct message_summary summary;
	struct slice content;
	*message = (struct vault_message){.id = id,
		.blob.uuid = rows->gone.blob_id,
		.modseq = rows->gone.modseq,
		.deleted_us = deleted_at(&rows->gone),
		.path = rows->gone.path,
		.internal_date_us = rows->gone.internal_date_us,
		.flags = rows->gone.flags};
	if (rows->has_summary) {
		message->size = rows->summary.size;
		message->envelope = rows->summary.envelope;
		message->smtp_envelope = rows->summary.smtp_envelope;
		return NULL;
	}
	TRY(vault_content(op, store, message, &content));
	TRY(mime_summarise(op, content, &summary));
	message->size = content.len;
	message->envelope = summary.envelope;
	return NULL;
}

struct error *vault_lacks(struct op *op, struct message_id id)
{
	return op_fail(
		op, ERR_NOT_FOUND, "no message %s in the vault", uuid_text(&op->arena, id.uuid));
}

/* The legal hold is read only if the answer depends on it. */
static struct error *require_in_vault(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, const struct message_rows *rows)
{
	bool is_on_hold = false;
	if (!vault_has(rows, account, false) && vault_has(rows, account, true))
		TRY(account_is_on_hold(op, store, account, &is_on_hold));
	return vault_has(rows, account, is_on_hold) ? NULL : vault_lacks(op, id);
}

struct error *vault_get(struct op *op, struct mail_store *store, struct account_id account,
	struct message_id id, struct vault_message *ret_message)
{
	struct message_rows rows;
	TRY(message_rows_now(op, store, account, id, &rows));
	TRY(require_in_vault(op, store, account, id, &rows));
	return describe(op, store, id, &rows, ret_message);
}

struct error *vault_read_rows(struct op *op, struct mail_store *store, struct account_id account,
	const struct message_id *ids, size_t count, struct message_rows *ret_rows)
{
	size_t deleted = 0;
	TRY(message_rows_now_many(op, store, account, ids, count, ret_rows));
	for (size_t i = 0; i < count; i++)
		deleted += ret_rows[i].has_gone && !ret_rows[i].places.len;
	if (deleted == count)
		return NULL;
	read_repair_vault(op, store, account, 0);
	return message_rows_now_many(op, store, account, ids, count, ret_rows);
}

struct error *vault_find(struct op *op, struct mail_store *store, struct account_id account,
	struct message_id id, struct vault_message *ret_message)
{
	struct message_rows rows;
	TRY(vault_read_rows(op, store, account, &id, 1, &rows));
	TRY(require_in_vault(op, store, account, id, &rows));
	return describe(op, store, id, &rows, ret_message);
}

bool vault_content_is_lost(const struct vault_message *message, const struct error *err)
{
	const bool may_be_collected = message->deleted_us + deleted_mail_kept_ms() * 1000 <=
				      clock_realtime_us() + RECLAIM_EARLY_US;
	return err &&
	       (err->kind == ERR_CORRUPT || (err->kind == ERR_NOT_FOUND && !may_be_collected));
}

struct error *vault_content(struct op *op, struct mail_store *store,
	const struct vault_message *message, struct slice *ret_bytes)
{
	TRY(suspect_begin_reading(op, message->id.uuid));
	struct error *err =
		read_whole_content(op, store, message->id, message->blob, message->size, ret_bytes);
	if (vault_content_is_lost(message, err))
		content_damage_found_us = clock_realtime_us();
	return err;
}

/* ---- Searching ---- */

struct vault_term vault_term_parse(struct arena *arena, struct slice text)
{
	static const struct {
		struct slice prefix;
		enum vault_field field;
	} fields[] = {{SLICE_INIT("subject:"), VAULT_SUBJECT}, {SLICE_INIT("from:"), VAULT_FROM},
		{SLICE_INIT("to:"), VAULT_TO}, {SLICE_INIT("date:"), VAULT_DATE},
		{SLICE_INIT("text:"), VAULT_TEXT}};
	struct vault_term term = {.field = VAULT_ANYWHERE};
	for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
		if (slice_starts_with_nocase(text, fields[i].prefix)) {
			term.field = fields[i].field;
			text = slice_from(text, fields[i].prefix.len);
			break;
		}
	/* Remove quotes around a phrase, which users type as they do in other searches. */
	if (text.len > 1 && AT(text, 0) == '"' && AT(text, text.len - 1) == '"')
		text = slice_range(text, 1, text.len - 1);
	term.folded = utf8_fold(arena, text);
	return term;
}

static bool date_matches(
	struct arena *arena, const struct envelope_texts *texts, struct slice folded)
{
	struct buf day = buf_in(arena);
	if (texts->has_date)
		date_print_day(&day, texts->sent);
	return utf8_contains(arena, texts->date, folded) ||
	       utf8_contains(arena, buf_as_slice(&day), folded);
}

/* Replaces each run of white space and control characters with one space. */
static struct slice collapse_spaces(struct arena *arena, struct slice text)
{
	struct buf out = buf_in(arena);
	bool is_after_space = false;
	for (size_t i = 0; i < text.len; i++) {
		const uint8_t byte = (uint8_t)AT(text, i);
		const bool is_space = byte <= ' ' || byte == 0x7f;
		if (!is_space || !is_after_space)
			buf_u8(&out, is_space ? ' ' : byte);
		is_after_space = is_space;
	}
	return buf_as_slice(&out);
}

/* A sender folds a header field as it likes, so the kind and amount of white space are ignored. */
static bool field_matches(struct arena *arena, struct slice field, const struct vault_term *term)
{
	return utf8_contains(
		arena, collapse_spaces(arena, field), collapse_spaces(arena, term->folded));
}

static bool envelope_matches(
	struct arena *arena, const struct envelope_texts *texts, const struct vault_term *term)
{
	bool is_any = term->field == VAULT_ANYWHERE;
	return ((is_any || term->field == VAULT_SUBJECT) &&
		       field_matches(arena, texts->subject, term)) ||
	       ((is_any || term->field == VAULT_FROM) && field_matches(arena, texts->from, term)) ||
	       ((is_any || term->field == VAULT_TO) &&
		       (field_matches(arena, texts->to, term) ||
			       field_matches(arena, texts->cc, term))) ||
	       ((is_any || term->field == VAULT_DATE) && date_matches(arena, texts, term->folded));
}

static bool lacks_phrase(void *term, struct arena *arena, struct slice text)
{
	return !field_matches(arena, text, term);
}

/* The words of a phrase may be on different lines. */
static bool body_matches(struct arena *arena, struct slice message, struct vault_term term)
{
	return slice_find_char(term.folded, ' ') < term.folded.len
		       ? !body_texts_visit(arena, message, lacks_phrase, &term)
		       : body_contains(arena, message, term.folded);
}

static bool searches_content(const struct vault_term *term)
{
	return term->field == VAULT_ANYWHERE || term->field == VAULT_TEXT;
}

enum term_verdict vault_terms_compare(struct arena *arena, const struct vault_term *terms,
	size_t count, struct slice envelope, const struct slice *content)
{
	enum term_verdict verdict = TERMS_MATCH;
	struct envelope_texts texts;
	if (count)
		envelope_texts_read(arena, envelope, &texts);
	for (size_t i = 0; i < count; i++) {
		const struct vault_term *term = &terms[i];
		if (envelope_matches(arena, &texts, term))
			continue;
		if (!searches_content(term))
			return TERMS_DIFFER;
		if (!content)
			verdict = TERMS_NEED_CONTENT;
		else if (!header_contains(arena, slice_range(*content, 0, header_length(*content)),
				 term->folded) &&
			 !body_matches(arena, *content, *term))
			return TERMS_DIFFER;
	}
	return verdict;
}

static struct error *matches_terms(struct op *op, struct mail_store *store,
	const struct vault_message *message, const struct vault_filter *filter, bool *ret_matches)
{
	struct slice bytes;
	enum term_verdict verdict = vault_terms_compare(
		&op->arena, filter->terms, filter->term_count, message->envelope, NULL);
	if (verdict == TERMS_NEED_CONTENT) {
		TRY(vault_content(op, store, message, &bytes));
		verdict = vault_terms_compare(
			&op->arena, filter->terms, filter->term_count, message->envelope, &bytes);
	}
	*ret_matches = verdict == TERMS_MATCH;
	return NULL;
}

/* ---- Listing ---- */

struct entry {
	struct message_id id;
	uint64_t modseq, deleted_us;
};

struct listing {
	struct mail_store *store;
	struct account_id account;
	const struct vault_filter *filter;
	const struct vault_visitor *visitor; /* NULL: the messages are collected */
	bool is_on_hold;
	struct pending_changes pending;
	uint64_t examined_from; /* deletions from this MODSEQ on have been examined; 0: none */
	struct buf entries;     /* struct entry */
	struct arena kept;      /* holds the messages, while the rows of each batch are freed */
	struct vault_message *messages;
	size_t message_count;
	bool has_more;
};

static int newest_first(const void *a, const void *b)
{
	const struct entry *left = a;
	const struct entry *right = b;
	if (left->modseq != right->modseq)
		return left->modseq < right->modseq ? 1 : -1;
	return -uuid_compare(left->id.uuid, right->id.uuid);
}

static struct error *add_entry(struct op *op, struct listing *l, struct slice key, struct vault row)
{
	const uint64_t modseq = row.modseq;
	struct entry entry = {
		.modseq = modseq, .deleted_us = deletion_time(modseq, row.deleted_us)};
	const struct vault_filter *filter = l->filter;
	if (!uuid_from_slice(slice_from(key, 1), &entry.id.uuid))
		return op_fail(
			op, ERR_CORRUPT, "a row of the vault has a key of %zu bytes", key.len);
	if (entry.deleted_us < filter->since_us ||
		(filter->until_us && entry.deleted_us >= filter->until_us) ||
		(filter->until_modseq && modseq >= filter->until_modseq))
		return NULL;
	if (l->examined_from && modseq >= l->examined_from)
		return NULL;
	if (filter->after_modseq &&
		newest_first(&entry, &(struct entry){filter->after, filter->after_modseq}) <= 0)
		return NULL;
	buf_append(&l->entries, slice_of(&entry, sizeof(entry)));
	return NULL;
}

/* Reaches one period further back than the retention, because garbage collection may be late. */
uint64_t vault_scan_start_us(struct account_id account, bool is_on_hold)
{
	uint64_t now_us = clock_realtime_us();
	uint64_t from_us = now_us - MIN_OF(deleted_mail_kept_ms() * 1000, now_us);
	if (is_on_hold)
		from_us = MIN_OF(from_us, uuid_made_at_us(account.uuid));
	return from_us - MIN_OF(VAULT_PERIOD_US, from_us);
}

static struct error *add_stored_entries(struct op *op, void *listing, struct engine_rows page)
{
	for (size_t i = 0; i < page.count; i++) {
		struct vault row;
		struct error *err = row_decode(op, &vault_row, page.rows[i].value, &row);
		/* A damaged row must not hide the others. */
		if (err && err->kind == ERR_CORRUPT)
			continue;
		TRY(err);
		TRY(add_entry(op, listing, page.rows[i].key, row));
	}
	return NULL;
}

/* Scans the vault's rows up to now, or up to `modseq` if that is later. That is the account's
 * MODSEQ, which a wrong clock may have put into the future. */
static struct error *find_entries(struct op *op, struct listing *l, uint64_t modseq)
{
	uint64_t until_us = MAX_OF(clock_realtime_us(), modseq);
	uint64_t from_us = vault_scan_start_us(l->account, l->is_on_hold);
	from_us = MAX_OF(from_us, l->filter->since_us);
	for (uint64_t at = from_us / VAULT_PERIOD_US; at <= until_us / VAULT_PERIOD_US + 1; at++)
		TRY(rows_each_page(l->store->engine, op, &vault_table,
			key_vault(&op->arena, l->account, at * VAULT_PERIOD_US), add_stored_entries,
			l));
	return NULL;
}

static struct error *add_changed_entries(
	struct op *op, struct listing *l, const struct row_changes *changes)
{
	for (size_t i = 0; i < changes->count; i++) {
		const struct row_change *change = &changes->items[i];
		struct vault row;
		if (change->table != &vault_table)
			continue;
		TRY(row_decode(op, &vault_row, change->value, &row));
		TRY(add_entry(op, l, change->key, row));
	}
	return NULL;
}

static void copy_texts(struct arena *arena, struct vault_message *message)
{
	message->path = arena_dup(arena, message->path);
	message->envelope = arena_dup(arena, message->envelope);
	message->smtp_envelope = arena_dup(arena, message->smtp_envelope);
}

/* Has the entry's retention passed? Garbage collection may then have begun to remove its
 * message. */
static bool is_expired(const struct entry *entry)
{
	return entry->deleted_us + deleted_mail_kept_ms() * 1000 <= clock_realtime_us();
}

static bool is_from_folder(const struct vault_filter *filter, struct slice path)
{
	const struct slice wanted = filter->path;
	if (slice_ends_with(wanted, SLICE("/")))
		return slice_starts_with(path, wanted) ||
		       slice_equal(path, slice_range(wanted, 0, wanted.len - 1));
	return !wanted.len || slice_equal(path, wanted);
}

/* Adds the entry's message to the page if it matches the terms. */
static struct error *examine_entry(struct op *op, struct listing *l, const struct entry *entry,
	const struct message_rows *rows)
{
	struct vault_message message;
	bool matches = false;
	struct error *err = describe(op, l->store, entry->id, rows, &message);
	/* Release the content after matching, because the visitor may read it again. */
	struct arena_mark mark = arena_mark(&op->arena);
	if (!err)
		err = op_release(
			op, mark, matches_terms(op, l->store, &message, l->filter, &matches));
	if (err && err->kind != ERR_NOT_FOUND && err->kind != ERR_CORRUPT)
		return err;
	message.is_unreadable = err != NULL;
	matches |= message.is_unreadable && (l->is_on_hold || !is_expired(entry));
	if (!matches)
		return NULL;
	if (l->visitor)
		return l->visitor->visit(op, l->visitor->context, &message);

	l->has_more = l->message_count == l->filter->limit;
	if (l->has_more)
		return NULL;
	copy_texts(&l->kept, &message);
	*ARENA_PUSH(&l->kept, l->messages, l->message_count) = message;
	return NULL;
}

/* An entry for an earlier deletion is not listed, because the latest has an entry of its own. */
static bool may_be_listed(
	const struct listing *l, const struct entry *entry, const struct message_rows *rows)
{
	return vault_has(rows, l->account, l->is_on_hold) && rows->gone.modseq == entry->modseq &&
	       is_from_folder(l->filter, rows->gone.path);
}

static bool reads_content(const struct listing *l)
{
	bool reads = l->visitor && l->visitor->reads_content;
	for (size_t i = 0; i < l->filter->term_count; i++)
		reads |= searches_content(&l->filter->terms[i]);
	return reads;
}

void vault_read_ahead(struct read_ahead *ahead, const struct message_rows *rows)
{
	if (rows->has_summary && rows->has_gone)
		read_ahead_add(ahead,
			&(struct message){
				.blob_id.uuid = rows->gone.blob_id, .size = rows->summary.size},
			1);
}

static struct error *examine_batch(
	struct op *op, struct listing *l, const struct entry *entries, size_t count)
{
	struct message_id ids[AHEAD_BATCH];
	bool is_hidden[AHEAD_BATCH] = {0};
	struct message_rows *rows = ARENA_ARRAY(&op->arena, struct message_rows, count);
	for (size_t i = 0; i < count; i++)
		ids[i] = entries[i].id;
	TRY(message_rows_read_many(op, l->store, &l->pending, ids, count, rows));
	if (l->filter->hides_recalled)
		TRY(vault_are_recalled(op, l->store, l->account, ids, count, is_hidden));

	READ_AHEAD(ahead, l->store, AHEAD_FOR_JOB);
	for (size_t i = 0; i < count; i++) {
		is_hidden[i] |= !may_be_listed(l, &entries[i], &rows[i]);
		if (!is_hidden[i] && reads_content(l))
			vault_read_ahead(&ahead, &rows[i]);
	}

	const struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < count && !l->has_more; i++) {
		if (!is_hidden[i])
			TRY(op_release(op, mark, examine_entry(op, l, &entries[i], &rows[i])));
		l->examined_from = entries[i].modseq;
	}
	return NULL;
}

/* Examines the entries, the newest first, until the page is full. Then empties the list of
 * entries. */
static struct error *examine_entries(struct op *op, struct listing *l)
{
	struct entry *entries = (void *)l->entries.ptr;
	const size_t found = l->entries.len / sizeof(*entries), batch = BATCH_LIMIT(AHEAD_BATCH);
	size_t count = 0;
	if (found)
		qsort(entries, found, sizeof(*entries), newest_first);
	for (size_t i = 0; i < found; i++)
		if (!count || newest_first(&entries[i], &entries[count - 1]))
			entries[count++] = entries[i];

	const struct arena_mark mark = arena_mark(&op->arena);
	for (size_t at = 0; at < count && !l->has_more; at += batch)
		TRY(op_release(
			op, mark, examine_batch(op, l, entries + at, MIN_OF(batch, count - at))));
	l->entries.len = 0;
	return NULL;
}

static struct error *add_logged_entries(struct op *op, struct listing *l, const struct log_row *row)
{
	struct row_changes changes;
	row_changes_init(&changes, &op->arena);
	TRY(derive_projections(op, l->account, row, &changes));
	return add_changed_entries(op, l, &changes);
}

/* Reads up to *inout_rows rows of the log, and stops once their entries could fill the page.
 * *ret_oldest is the MODSEQ of the last row read, or 0 if none was read. */
static struct error *find_logged_entries(struct op *op, struct listing *l,
	struct log_rewind *rewind, size_t *inout_rows, uint64_t *ret_oldest)
{
	struct log_row *rows;
	size_t count, taken = 0;
	TRY(commit_log_back(op, l->store->commit, l->account, rewind, *inout_rows, &rows, &count));
	struct arena_mark mark = arena_mark(&op->arena);
	while (taken < count && l->entries.len / sizeof(struct entry) <= l->filter->limit) {
		TRY(op_release(op, mark, add_logged_entries(op, l, &rows[taken])));
		rewind->next = rows[taken++].row.previous;
	}
	*inout_rows = taken;
	*ret_oldest = taken ? rows[taken - 1].modseq : 0;
	return NULL;
}

/* The vault's rows are ordered by message id, so only the log can supply the latest deletions
 * without a scan of the whole vault. */
static struct error *list_from_log(struct op *op, struct listing *l)
{
	uint64_t now_us = clock_realtime_us();
	uint64_t from_us = now_us - MIN_OF(deleted_mail_kept_ms() * 1000, now_us);
	struct log_rewind rewind = {.next = l->pending.modseq};
	from_us = MAX_OF(from_us, l->filter->since_us);
	for (size_t rows = 1; !l->has_more && rewind.next >= from_us;
		rows = MIN_OF(rows * 2, LOG_PAGE_MAX)) {
		struct arena_mark mark = arena_mark(&op->arena);
		uint64_t oldest = 0;
		struct error *err =
			op_release(op, mark, find_logged_entries(op, l, &rewind, &rows, &oldest));
		/* The vault's rows supply what a damaged or expired log cannot. */
		if (!oldest)
			return err && err->kind != ERR_CORRUPT ? err : NULL;
		TRY(examine_entries(op, l));
		if (!l->has_more)
			l->examined_from = oldest;
	}
	return NULL;
}

static struct error *fill_page(struct op *op, struct listing *l)
{
	struct account_static state;
	/* Read `applied` before the rows, so that every change is either in the rows or in the
	 * overlay. */
	TRY(commit_read_state(op, l->store->commit, l->account, &state));
	TRY(pending_changes_find(op, l->store, l->account, &state, &l->pending));
	TRY(account_is_on_hold(op, l->store, l->account, &l->is_on_hold));
	/* After a failover, the vault also has deletions from the logs of other generations. */
	if (!l->visitor && l->filter->limit != SIZE_MAX && !l->filter->is_paged &&
		!sites_are_several(l->store->engine->sites))
		TRY(list_from_log(op, l));
	if (l->has_more)
		return NULL;
	TRY(find_entries(op, l, state.modseq));
	TRY(add_changed_entries(op, l, &l->pending.changes));
	return examine_entries(op, l);
}

static struct error *list(struct op *op, struct listing *l)
{
	*l = (struct listing){.store = l->store,
		.account = l->account,
		.filter = l->filter,
		.visitor = l->visitor,
		.entries = buf_heap()};
	hash_map_init(&l->pending.last);
	struct error *err = fill_page(op, l);
	const struct vault_message *kept = l->messages;
	l->messages = ARENA_ARRAY(&op->arena, struct vault_message, l->message_count + 1);
	for (size_t i = 0; i < l->message_count; i++) {
		l->messages[i] = kept[i];
		copy_texts(&op->arena, &l->messages[i]);
	}
	arena_done(&l->kept);
	hash_map_done(&l->pending.last);
	buf_done(&l->entries);
	return err;
}

struct error *vault_filter_end_now(struct op *op, struct mail_store *store,
	struct account_id account, struct vault_filter *filter)
{
	struct account_static state;
	TRY(mailbox_finish_deletions(op, store, account));
	TRY(commit_read_state(op, store->commit, account, &state));
	filter->until_us = MAX_OF(clock_realtime_us(), state.modseq + 1);
	filter->until_modseq = filter->until_us;
	return NULL;
}

struct error *vault_list(struct op *op, struct mail_store *store, struct account_id account,
	const struct vault_filter *filter, struct vault_message **ret_messages, size_t *ret_count,
	bool *ret_has_more)
{
	struct listing l = {.store = store, .account = account, .filter = filter};
	if (filter->is_paged && !filter->after_modseq)
		read_repair_vault(op, store, account, 0);
	TRY(list(op, &l));
	/* Only the period that the page covers is verified against the log, unless it is damaged.
	 */
	if (!filter->is_paged && read_repair_vault(op, store, account,
					 l.has_more ? l.examined_from : filter->since_us)) {
		read_repair_vault(op, store, account, 0);
		TRY(list(op, &l));
	}
	*ret_messages = l.messages;
	*ret_count = l.message_count;
	*ret_has_more = l.has_more;
	return NULL;
}

struct error *vault_each(struct op *op, struct mail_store *store, struct account_id account,
	const struct vault_filter *filter, const struct vault_visitor *visitor)
{
	struct listing l = {
		.store = store, .account = account, .filter = filter, .visitor = visitor};
	const struct arena_mark mark = arena_mark(&op->arena);
	if (!visitor->skips_repair)
		read_repair_vault(op, store, account, filter->since_us);
	return op_release(op, mark, list(op, &l));
}

struct error *vault_list_unexpired(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id **ret_ids, size_t *ret_count)
{
	uint64_t now_us = clock_realtime_us();
	uint64_t due_us = now_us - MIN_OF(deleted_mail_kept_ms() * 1000, now_us);
	struct account_static state;
	TRY(commit_read_state(op, store->commit, account, &state));

	const struct vault_filter young = {.since_us = due_us + RECLAIM_EARLY_US};
	struct listing l = {
		.store = store, .account = account, .filter = &young, .entries = buf_heap()};
	struct error *err = find_entries(op, &l, state.modseq);
	const struct entry *entries = (void *)l.entries.ptr;
	*ret_count = l.entries.len / sizeof(*entries);
	*ret_ids = ARENA_ARRAY(&op->arena, struct message_id, *ret_count + 1);
	for (size_t i = 0; i < *ret_count; i++)
		(*ret_ids)[i] = entries[i].id;
	buf_done(&l.entries);
	return err;
}

/* ---- Marks, and the request that restores a message ---- */

void vault_put_mark(struct op *op, struct message_id id, const struct message_rows *rows,
	enum gone_state state, struct mutations *out)
{
	struct message_deletion gone = rows->gone;
	gone.state = (uint8_t)state;
	gone.known_modseq = rows->modseq;
	mutations_put(out, &message_table, key_id(&op->arena, id.uuid),
		key_kind_row(&op->arena, MESSAGE_DELETION),
		row_encode_in(&op->arena, &message_deletion_row, &gone),
		MAX_OF(clock_realtime_us(), rows->deletion_version + 1));
}

struct slice vault_idempotency_key(struct op *op, struct message_id id, uint64_t modseq)
{
	struct buf text = buf_in(&op->arena);
	uint8_t *digest = arena_alloc(&op->arena, SHA256_SIZE);
	buf_append(&text, SLICE("vault"));
	buf_append(&text, ID_SLICE(id));
	buf_u64(&text, modseq);
	sha256_of(buf_as_slice(&text), digest);
	return slice_of(digest, SHA256_SIZE);
}

struct slice vault_mark_key(
	struct op *op, struct message_id id, uint64_t modseq, enum gone_state state)
{
	struct buf key = buf_in(&op->arena);
	struct slice once = vault_idempotency_key(op, id, modseq);
	buf_u8(&key, (uint8_t)((uint8_t)AT(once, 0) ^ state));
	buf_append(&key, slice_from(once, 1));
	return buf_as_slice(&key);
}

static struct error *plan_mark(struct op *op, struct commit_plan *plan, void *context)
{
	plan_log(plan, SLICE(""));
	return NULL;
}

struct commit_change vault_mark_change(
	struct op *op, struct message_id id, const struct message_rows *rows, enum gone_state state)
{
	return (struct commit_change){
		.plan = plan_mark, .once_key = vault_mark_key(op, id, rows->gone.modseq, state)};
}

struct error *vault_request(struct op *op, struct mail_store *store, struct account_id account,
	struct message_id id, const struct message_rows *rows, struct append_request *ret_request)
{
	struct vault_message message;
	struct keyword_names keywords;
	struct slice content;
	TRY(require_in_vault(op, store, account, id, rows));
	TRY(describe(op, store, id, rows, &message));
	TRY(vault_content(op, store, &message, &content));
	if (!keyword_names_decode(&op->arena, rows->gone.keywords, &keywords))
		return op_fail(op, ERR_CORRUPT, "the keywords of a deleted message cannot be read");
	bool was_restored = rows->has_summary && !uuid_is_nil(rows->summary.origin_id);
	*ret_request = (struct append_request){.account = account,
		.content = content,
		.flags = message.flags & (uint16_t)~FLAG_DELETED,
		.keywords = keywords.names,
		.keyword_count = keywords.count,
		.internal_date_us = message.internal_date_us,
		.once_key = vault_idempotency_key(op, id, message.modseq),
		.smtp_envelope = message.smtp_envelope,
		.origin.uuid = was_restored ? rows->summary.origin_id : id.uuid};
	return NULL;
}

struct error *vault_mark_replaced(
	struct op *op, struct mail_store *store, struct account_id account, struct message_id id)
{
	struct message_rows rows;
	struct error *err = vault_read_rows(op, store, account, &id, 1, &rows);
	if (!err)
		err = require_in_vault(op, store, account, id, &rows);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	return vault_mark_restored(op, store, id, &rows, false);
}
