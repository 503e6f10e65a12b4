/* Puts a mail into a repository. */

#include "base/log.h"
#include "base/metric.h"
#include "storage/blob/blob.h"
#include "format/text/encoded_word.h"
#include "format/header.h"
#include "mail/store/content/held_content.h"
#include "mta/repository/internal.h"
#include "storage/schema/feature_level.h"

METRIC_COUNTER(stored, "repository_stored_total", "Messages stored in a mail repository");

#define TEXT_MAX 1000 /* bytes of a subject or a reason */

bool repository_name_is_valid(struct slice name)
{
	for (size_t i = 0; i < name.len; i++) {
		char c = AT(name, i);
		if (!(c >= 'a' && c <= 'z') && !ascii_is_digit(c) && c != '-' && c != '_')
			return false;
	}
	return name.len && name.len <= REPOSITORY_NAME_MAX;
}

struct slice repository_partition(struct arena *arena, struct slice name, struct uuid id)
{
	return key_repository_mails(arena, repository_day_of(uuid_made_at_us(id)), name);
}

struct slice repository_encode(struct arena *arena, const struct repository_mail *mail)
{
	struct repository_envelope envelope = mail->envelope;
	struct buf list = buf_in(arena);
	for (size_t i = 0; i < mail->recipient_count; i++)
		buf_slice(&list,
			row_encode_in(arena, &repository_recipient_row, &mail->recipients[i]));
	envelope.recipients = buf_as_slice(&list);
	return row_encode_in(arena, &repository_envelope_row, &envelope);
}

static struct slice shortened(struct slice text)
{
	return slice_truncate_utf8(text, TEXT_MAX);
}

static struct slice subject_of(struct arena *arena, struct slice content)
{
	struct header_field field;
	if (!header_find(slice_range(content, 0, header_length(content)), SLICE("Subject"), &field))
		return SLICE_NONE;
	return shortened(encoded_words_decode(arena, slice_range(field.value, 0, KIB(8))));
}

/* The mail's row is written last, so a mail that is listed has its content hold and its day's
 * row. */
static struct error *write_mail(struct op *op, struct mail_store *store, struct slice name,
	struct repository_mail mail, struct uuid *ret_id)
{
	struct engine *engine = mail_store_engine(store);
	struct arena *arena = &op->arena;
	struct buf content = buf_in(arena);
	struct blob_id id;
	buf_reserve(&content, mail.received_by_us.len + mail.content.len);
	buf_append(&content, mail.received_by_us);
	buf_append(&content, mail.content);
	struct mutations rows = {.arena = arena};
	TRY(held_content_put(op, store, buf_as_slice(&content), 0, &rows, &id));
	mail.envelope.size = content.len;
	mail.envelope.own_length = mail.received_by_us.len;
	mail.envelope.subject = subject_of(arena, mail.content);
	mail.envelope.reason = shortened(mail.envelope.reason);
	if (!features_allow(FEATURE_LEVEL_9))
		mail.envelope.arrived_us = 0;
	uint64_t at_us = blob_put_us(id);
	mutations_put(&rows, &repository_day_table, key_repository_days(),
		key_repository_day(arena, repository_day_of(at_us), name),
		row_encode_in(arena, &repository_day_row, &(struct repository_day){0}), at_us);
	if (!engine_is_atomic(engine)) {
		TRY(engine_write(engine, op, rows.items, rows.count, DURABLE));
		rows = (struct mutations){.arena = arena};
	}
	mutations_put(&rows, &repository_mail_table, repository_partition(arena, name, id.uuid),
		key_id_row(arena, 0, id.uuid), repository_encode(arena, &mail), at_us);
	*ret_id = id.uuid;
	return engine_write(engine, op, rows.items, rows.count, DURABLE);
}

struct error *repository_store(struct op *op, struct mail_store *store, struct slice name,
	const struct repository_mail *mail, struct uuid *ret_id)
{
	struct uuid id = {0};
	if (!repository_name_is_valid(name))
		return op_fail(op, ERR_INTERNAL, "invalid repository name");
	struct arena_mark mark = arena_mark(&op->arena);
	struct error *err = op_release(op, mark, write_mail(op, store, name, *mail, &id));
	if (err)
		return op_wrap(
			op, err, "store the message in repository " SLICE_FMT, SLICE_ARG(name));
	metric_add(&stored, 1);
	log_info(op, "repository-mail-stored", FIELD_SLICE("repository", name),
		FIELD_ID("mail", op, id), FIELD_SLICE("sender", mail->envelope.sender),
		FIELD_U64("recipients", mail->recipient_count),
		FIELD_SLICE("reason", shortened(mail->envelope.reason)));
	if (ret_id)
		*ret_id = id;
	return NULL;
}
