/* Commits the recipients of a submitted mail, with their names from its header. */

#include "mta/intake/sent_notice.h"

#include "format/address.h"
#include "format/text/encoded_word.h"
#include "format/header.h"
#include "mail/model/log_entry.h"

#define RECIPIENTS_PER_COMMIT 100
#define NAME_MAX_BYTES 200

static struct address_list named_in(struct arena *arena, struct slice content)
{
	struct slice header = slice_range(content, 0, header_length(content));
	struct buf all = buf_in(arena);
	struct header_field field;
	struct address_list list;
	while (header_next(&header, &field))
		if (slice_equal_nocase(field.name, SLICE("To")) ||
			slice_equal_nocase(field.name, SLICE("Cc")))
			buf_printf(&all, SLICE_FMT ",", SLICE_ARG(field.value));
	address_list_parse(arena, buf_as_slice(&all), &list);
	return list;
}

static struct slice name_of(
	struct arena *arena, const struct address_list *list, struct slice address)
{
	for (const struct header_address *one = list->items;
		list->count && one < list->items + list->count; one++) {
		if (one->kind != ADDRESS_MAILBOX || !one->name.len ||
			!slice_starts_with_nocase(address, one->local) ||
			!slice_starts_with(slice_from(address, one->local.len), SLICE("@")) ||
			!slice_equal_nocase(slice_from(address, one->local.len + 1), one->host))
			continue;
		struct slice name = encoded_words_decode(arena, one->name);
		return name.len <= NAME_MAX_BYTES ? name : SLICE_NONE;
	}
	return SLICE_NONE;
}

static struct error *plan_notice(struct op *op, struct commit_plan *plan, void *context)
{
	struct buf entry = log_entry_begin(&op->arena);
	log_entry_notice(&entry, (struct mailbox_id){0},
		(struct log_notice){.kind = NOTICE_SENT, .detail = buf_as_slice(context)});
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

struct error *sent_notice_record(struct op *op, const struct delivery_service *service,
	const struct delivery_mail *mail, const struct delivery_recipient *recipients, size_t count)
{
	if (!service->records_sent || ID_IS_NIL(mail->submitter))
		return NULL;
	const struct address_list named = named_in(&op->arena, mail->content);
	struct error *err = NULL;
	for (size_t first = 0; first < count && !err; first += RECIPIENTS_PER_COMMIT) {
		struct buf detail = buf_in(&op->arena);
		struct commit_change change = {.plan = plan_notice, .context = &detail};
		for (size_t i = first; i < MIN_OF(count, first + RECIPIENTS_PER_COMMIT); i++) {
			buf_slice(&detail, recipients[i].address);
			buf_slice(&detail, name_of(&op->arena, &named, recipients[i].address));
		}
		err = commit_run(op, mail_store_commit(service->store), mail->submitter, &change);
	}
	return err;
}
