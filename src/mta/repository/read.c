/* Lists and reads the mail in repositories. */

#include <stdlib.h>

#include "base/sort.h"
#include "storage/blob/blob.h"
#include "format/address_filter.h"
#include "format/text/charset.h"
#include "mail/store/content/held_content.h"
#include "mta/repository/internal.h"

#define BUCKETS_AT_ONCE 1000
#define ROWS_AT_ONCE 200
#define ROWS_PER_PAGE_MAX 10000
#define HEALTH_DEADLINE_NS NS_PER_S

struct error *repository_buckets(struct op *op, struct engine *engine,
	struct repository_bucket **ret_buckets, size_t *ret_count)
{
	struct buf list = buf_in(&op->arena);
	struct slice before = SLICE_NONE;
	struct engine_rows rows;
	do {
		TRY(engine_scan(engine, op, &repository_day_table, key_repository_days(),
			key_kind_row(&op->arena, 0), before, BUCKETS_AT_ONCE, true, READ_NORMAL,
			&rows));
		for (size_t i = 0; i < rows.count; i++) {
			before = rows.rows[i].key;
			struct reader key = reader_of(slice_from(before, 1));
			struct repository_bucket bucket = {
				.day = reader_u32(&key), .version = rows.rows[i].version};
			bucket.name = key.rest;
			buf_append(&list, slice_of(&bucket, sizeof(bucket)));
		}
	} while (rows.count == BUCKETS_AT_ONCE);
	*ret_buckets = (struct repository_bucket *)(void *)list.ptr;
	*ret_count = list.len / sizeof(struct repository_bucket);
	return NULL;
}

static struct error *decode_envelope(
	struct op *op, struct slice value, struct repository_mail *mail)
{
	struct buf list = buf_in(&op->arena);
	TRY(row_decode(op, &repository_envelope_row, value, &mail->envelope));
	for (struct reader reader = reader_of(mail->envelope.recipients); reader.rest.len;) {
		struct repository_recipient recipient;
		TRY(row_decode(op, &repository_recipient_row, reader_slice(&reader), &recipient));
		buf_append(&list, slice_of(&recipient, sizeof(recipient)));
	}
	mail->recipients = (const struct repository_recipient *)(void *)list.ptr;
	mail->recipient_count = list.len / sizeof(*mail->recipients);
	return NULL;
}

/* A damaged row is listed as such, so that it hides no other mail and its content can still be
 * downloaded. */
static struct repository_mail decode(
	struct op *op, struct slice name, struct uuid id, const struct engine_row *row)
{
	struct repository_mail mail = {.repository = name, .id = id, .version = row->version};
	mail.is_damaged = row->is_damaged || decode_envelope(op, row->value, &mail);
	if (mail.is_damaged)
		mail.envelope =
			(struct repository_envelope){.reason = SLICE("the envelope is damaged")};
	return mail;
}

struct error *repository_bucket_read(struct op *op, struct engine *engine,
	const struct repository_bucket *bucket, struct uuid before, size_t limit,
	enum read_level level, struct repository_mail **ret_mails, size_t *ret_count)
{
	struct arena *arena = &op->arena;
	struct engine_rows rows;
	TRY(engine_scan(engine, op, &repository_mail_table,
		key_repository_mails(arena, bucket->day, bucket->name), key_kind_row(arena, 0),
		uuid_is_nil(before) ? SLICE_NONE : key_id_row(arena, 0, before), limit, true, level,
		&rows));
	*ret_mails = ARENA_ARRAY(arena, struct repository_mail, rows.count);
	*ret_count = rows.count;
	for (size_t i = 0; i < rows.count; i++) {
		struct uuid id;
		if (!uuid_from_slice(slice_from(rows.rows[i].key, 1), &id))
			return op_fail(op, ERR_CORRUPT, "a key in repository_mail is not an id");
		(*ret_mails)[i] = decode(op, bucket->name, id, &rows.rows[i]);
	}
	return NULL;
}

/* `filter->contains` must be case-folded. */
static bool matches(struct arena *arena, const struct repository_mail *mail,
	const struct repository_filter *filter)
{
	bool has_recipient = !filter->recipient.len;
	for (size_t i = 0; i < mail->recipient_count; i++)
		has_recipient |=
			address_filter_matches(filter->recipient, mail->recipients[i].address);
	return has_recipient &&
	       (!filter->sender.len ||
		       address_filter_matches(filter->sender, mail->envelope.sender)) &&
	       (!filter->contains.len ||
		       utf8_contains(arena, mail->envelope.subject, filter->contains) ||
		       utf8_contains(arena, mail->envelope.reason, filter->contains));
}

/* Ids start with their time in milliseconds, so a minimum age translates into a position in the
 * list. */
static struct uuid first_position(const struct repository_filter *filter, struct uuid after)
{
	uint64_t now_ms = clock_realtime_us() / 1000;
	uint64_t ms = now_ms - MIN_OF(filter->older_than_ms, now_ms) + 1;
	struct uuid limit = {0};
	if (!filter->older_than_ms)
		return after;
	for (int i = 0; i < 6; i++)
		limit.bytes[i] = (uint8_t)(ms >> (40 - 8 * i));
	return uuid_is_nil(after) || uuid_compare(limit, after) < 0 ? limit : after;
}

struct listing {
	struct engine *engine;
	struct repository_filter filter;
	struct repository_page *page;
	struct uuid position;
	size_t rows;
};

/* Sets page->next if there is a mail that the page has no room for. */
static struct error *list_bucket(
	struct op *op, struct listing *l, const struct repository_bucket *bucket)
{
	struct repository_page *page = l->page;
	struct repository_mail *mails;
	size_t count;
	do {
		TRY(repository_bucket_read(op, l->engine, bucket, l->position, ROWS_AT_ONCE,
			READ_NORMAL, &mails, &count));
		for (size_t i = 0; i < count; i++) {
			if (page->count == page->limit || l->rows++ == ROWS_PER_PAGE_MAX) {
				page->next = l->position;
				return NULL;
			}
			l->position = mails[i].id;
			if (matches(&op->arena, &mails[i], &l->filter))
				page->mails[page->count++] = mails[i];
		}
	} while (count == ROWS_AT_ONCE);
	return NULL;
}

struct error *repository_list(struct op *op, struct mail_store *store, struct slice name,
	const struct repository_filter *filter, struct repository_page *page)
{
	struct listing l = {.engine = mail_store_engine(store),
		.filter = *filter,
		.page = page,
		.position = first_position(filter, page->after)};
	uint32_t last_day = uuid_is_nil(l.position)
				    ? UINT32_MAX
				    : repository_day_of(uuid_made_at_us(l.position));
	struct repository_bucket *buckets;
	size_t count;
	if (filter->contains.len)
		l.filter.contains = utf8_fold(&op->arena, filter->contains);
	/* Bulk deletions and releases use this listing, and a blank text would match nearly all
	 * mail. */
	if (filter->contains.len && !slice_trim(l.filter.contains).len)
		return op_fail(op, ERR_INVALID, "the text to search for is empty");

	page->mails = ARENA_ARRAY(&op->arena, struct repository_mail, page->limit);
	page->count = 0;
	page->next = (struct uuid){0};
	TRY(repository_buckets(op, l.engine, &buckets, &count));
	for (size_t i = 0; i < count && uuid_is_nil(page->next); i++)
		if (buckets[i].day <= last_day && slice_equal(buckets[i].name, name))
			TRY(list_bucket(op, &l, &buckets[i]));
	return NULL;
}

static struct error *count_mails(
	struct op *op, struct mail_store *store, struct slice name, size_t *ret_count)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct repository_page page = {.limit = REPOSITORY_COUNT_MAX};
	struct error *err = repository_list(op, store, name, &(struct repository_filter){0}, &page);
	*ret_count = page.count;
	return op_release(op, mark, err);
}

struct error *repository_summaries(struct op *op, struct mail_store *store,
	struct repository_summary **ret_summaries, size_t *ret_count)
{
	const struct slice errors = SLICE(REPOSITORY_ERRORS),
			   quarantine = SLICE(REPOSITORY_QUARANTINE);
	struct repository_bucket *buckets;
	size_t count;
	TRY(repository_buckets(op, mail_store_engine(store), &buckets, &count));
	struct slice *names = ARENA_ARRAY(&op->arena, struct slice, count + 2);
	for (size_t i = 0; i < count; i++)
		names[i] = buckets[i].name;
	names[count++] = errors;
	names[count++] = quarantine;
	qsort(names, count, sizeof(*names), sort_by_slice);
	*ret_summaries = ARENA_ARRAY(&op->arena, struct repository_summary, count);
	*ret_count = 0;
	for (size_t i = 0; i < count; i++) {
		struct repository_summary summary = {.name = names[i]};
		if (i && slice_equal(names[i], names[i - 1]))
			continue;
		TRY(count_mails(op, store, names[i], &summary.count));
		if (summary.count || slice_equal(names[i], errors) ||
			slice_equal(names[i], quarantine))
			(*ret_summaries)[(*ret_count)++] = summary;
	}
	return NULL;
}

struct error *repository_get(struct op *op, struct mail_store *store, struct slice name,
	struct uuid id, struct repository_mail *ret_mail)
{
	struct engine_row row;
	bool is_found;
	TRY(engine_get(mail_store_engine(store), op, &repository_mail_table,
		repository_partition(&op->arena, name, id), key_id_row(&op->arena, 0, id),
		READ_NORMAL, &is_found, &row));
	if (!is_found)
		return op_fail(op, ERR_NOT_FOUND, "repository " SLICE_FMT " has no mail %s",
			SLICE_ARG(name), uuid_text(&op->arena, id));
	*ret_mail = decode(op, name, id, &row);
	return NULL;
}

struct error *repository_read_content(
	struct op *op, struct mail_store *store, struct repository_mail *mail)
{
	const uint64_t size = mail->is_damaged ? UINT64_MAX : mail->envelope.size;
	struct slice bytes;
	struct error *err = held_content_read(op, store, (struct blob_id){mail->id}, size, &bytes);
	if (err) {
		err = op_wrap(
			op, err, "read the content of mail %s", uuid_text(&op->arena, mail->id));
		return err->kind == ERR_NOT_FOUND ? error_reclassify(err, ERR_CORRUPT) : err;
	}
	mail->received_by_us = slice_range(bytes, 0, mail->envelope.own_length);
	mail->content = slice_from(bytes, mail->envelope.own_length);
	return NULL;
}

/* Returns false if the repository cannot be read. */
static bool report_mails(struct op *op, struct mail_store *store, const char *name,
	const char *problem, struct buf *findings)
{
	uint64_t deadline_ns = op->deadline_ns, left_ns = op_time_left_ns(op);
	size_t count;
	op->deadline_ns = clock_monotonic_ns() + MIN_OF(left_ns, HEALTH_DEADLINE_NS);
	struct error *err = count_mails(op, store, slice_from_cstr(name), &count);
	op->deadline_ns = deadline_ns;
	if (!err && !count)
		return true;
	struct slice finding = slice_from_cstr(
		err ? arena_printf(&op->arena, "the mail repositories cannot be read: %s",
			      error_chain(&op->arena, err))
		    : arena_printf(&op->arena,
			      "%zu%s accepted mail%s could not be %s; see holdfastctl repository "
			      "list %s",
			      count, count == REPOSITORY_COUNT_MAX ? " or more" : "",
			      count == 1 ? "" : "s", problem, name));
	buf_append(findings, slice_of(&finding, sizeof(finding)));
	return !err;
}

void repositories_find_faults(struct op *op, struct mail_store *store, struct buf *findings)
{
	if (report_mails(op, store, REPOSITORY_ERRORS, "processed", findings))
		report_mails(op, store, REPOSITORY_FORWARDS, "forwarded", findings);
}
