/* Dead letters for messages that the search index could not index. */

#include "events/consumer/consumer_private.h"

#include "base/log.h"

/* The time budget of left_out_settle(), which runs once a minute. */
#define SETTLE_NS NS_PER_S
/* A letter is written before the index drops its message. Fresh letters are not settled, because
 * the index may still show the old entry. */
#define FRESH_US (60 * US_PER_S)
#define PAGE 100

static struct search_subject subject_of(const struct letter *letter)
{
	return (struct search_subject){letter->account, letter->mailbox, letter->uid};
}

/* ---- New letters ---- */

static struct error *name_mailbox(struct op *op, struct consumers *consumers, struct letter *letter)
{
	struct mailbox_list list;
	TRY(mailbox_list(op, consumers->store, letter->account, &list));
	for (size_t i = 0; i < list.count; i++)
		if (ID_EQUAL(list.items[i].id, letter->mailbox))
			letter->row.path = list.items[i].path;
	return NULL;
}

/* Returns ERR_NOT_FOUND if the message was expunged meanwhile. */
static struct error *name_message(struct op *op, struct consumers *consumers, struct letter *letter)
{
	struct uid_set uids;
	struct message *messages;
	size_t count;
	uid_set_init(&uids, &op->arena);
	uid_set_add(&uids, letter->uid);
	TRY(mailbox_messages(
		op, consumers->store, letter->account, letter->mailbox, &uids, &messages, &count));
	if (!count)
		return op_fail(op, ERR_NOT_FOUND, "the message no longer exists");
	letter->modseq = letter->row.came_us = messages[0].save_date_us;
	letter->row.message_id = messages[0].id.uuid;
	return name_mailbox(op, consumers, letter);
}

/* Tolerates a damaged account, because that damage may be why indexing failed. */
static struct error *name_account(struct op *op, struct consumers *consumers, struct letter *letter)
{
	struct account_status facts = {0};
	struct error *err = account_status_get(op, consumers->store, letter->account, &facts);
	if (!err)
		letter->row.address = facts.address;
	bool is_in_the_way = err && (error_is_outage(err) || err->kind == ERR_NOT_FOUND);
	return is_in_the_way ? err : NULL;
}

static struct error *put(struct op *op, struct consumers *consumers,
	const struct search_subject *subject, unsigned attempts, const char *reason)
{
	uint64_t now_us = clock_realtime_us();
	struct letter before;
	struct letter letter = {.consumer = SLICE(SEARCH_CONSUMER),
		.account = subject->account,
		.kind = DEAD_LETTER_MESSAGE,
		.mailbox = subject->mailbox,
		.uid = subject->uid,
		.row = {.attempts = attempts,
			.first_failed_us = now_us,
			.failed_us = now_us,
			.last_error = slice_range(slice_from_cstr(reason), 0, REASON_MAX)}};
	TRY(name_account(op, consumers, &letter));
	if (!ID_IS_NIL(subject->mailbox))
		TRY(name_message(op, consumers, &letter));
	struct error *err = letter_read(op, consumers, &letter, &before);
	if (!err)
		return letter_keep(op, consumers, &before, attempts, reason);
	if (err->kind != ERR_NOT_FOUND && !engine_skip_damaged(op, &dead_letter_table, err))
		return err;
	log_warn(op, "dead-letter", FIELD_SLICE("consumer", letter.consumer),
		FIELD_ID("account", op, letter.account.uuid),
		FIELD_ID("message", op, letter.row.message_id), FIELD_U64("attempts", attempts),
		FIELD_SLICE("error", letter.row.last_error));
	return letter_put(op, consumers, &letter);
}

static struct error *keep(struct op *op, void *context, const struct search_subject *subject,
	unsigned attempts, const char *reason)
{
	struct error *err = put(op, context, subject, attempts, reason);
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

void consumers_keep_for_search(struct consumers *consumers, struct search *search)
{
	consumers->search = search;
	search_keep(search, (struct search_keeper){keep, consumers});
}

/* ---- Existing letters ---- */

struct error *left_out_take(struct op *op, struct consumers *consumers, const struct letter *letter,
	struct consumer_outcome *ret_outcome)
{
	const struct search_subject subject = subject_of(letter);
	*ret_outcome = (struct consumer_outcome){0};
	if (!consumers->search)
		return op_fail(op, ERR_NOT_FOUND, "this node has no search index");
	TRY(search_try_again(op, consumers->search, &subject, &ret_outcome->reason));
	ret_outcome->delivery = ret_outcome->reason ? DELIVERY_FAILED : DELIVERY_DONE;
	return NULL;
}

static struct error *settle(struct op *op, struct consumers *consumers, const struct letter *letter)
{
	bool is_settled;
	const struct search_subject subject = subject_of(letter);
	if (letter->row.failed_us + FRESH_US > clock_realtime_us())
		return NULL;
	TRY(search_is_settled(op, consumers->search, &subject, &is_settled));
	if (!is_settled)
		return NULL;
	log_info(op, "dead-letter-settled", FIELD_SLICE("consumer", letter->consumer),
		FIELD_ID("account", op, letter->account.uuid),
		FIELD_ID("message", op, letter->row.message_id));
	return letter_delete(op, consumers, letter);
}

static struct error *settle_page(struct op *op, struct consumers *consumers)
{
	const struct letter_filter filter = {.consumer = SLICE(SEARCH_CONSUMER)};
	struct buf *at = &consumers->settled_up_to;
	struct letter *letters;
	size_t count;
	bool more;
	TRY(letters_list(op, consumers, &filter, buf_as_slice(at), PAGE, &letters, &count, &more));
	for (size_t i = 0; i < count; i++) {
		struct error *err = settle(op, consumers, &letters[i]);
		/* Only an outage ends the work, so that one account's error does not block the
		 * others. */
		if (err && error_is_outage(err))
			return err;
	}
	at->len = 0;
	if (more)
		buf_append(at, letter_name(&op->arena, &letters[count - 1]));
	return NULL;
}

struct error *left_out_settle(struct op *op, struct consumers *consumers)
{
	uint64_t until_ns = clock_monotonic_ns() + SETTLE_NS;
	if (!consumers->search)
		return NULL;
	do {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(settle_page(op, consumers));
		arena_release(&op->arena, mark);
	} while (consumers->settled_up_to.len && clock_monotonic_ns() < until_ns);
	return NULL;
}
