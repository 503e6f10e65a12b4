#include "jobs/recall/waiting.h"

#include "base/clock.h"
#include "mta/queue/manage.h"
#include "mta/repository/manage.h"

#define PAGE 100
#define TIME_LIMIT_NS (10 * NS_PER_S)

struct counting {
	const struct search_user *user;
	struct queue *queue;
	uint64_t end_ns;
	struct waiting_copies copies;
};

static bool has_time(struct counting *c)
{
	const bool has = clock_monotonic_ns() < c->end_ns;
	c->copies.is_complete &= has;
	return has;
}

/* Mail that has left the queue or repository meanwhile is not an error. Damaged mail makes the
 * count incomplete. */
static struct error *tolerate(struct counting *c, struct error *err)
{
	if (!err || (err->kind != ERR_NOT_FOUND && err->kind != ERR_CORRUPT))
		return err;
	c->copies.is_complete &= err->kind == ERR_NOT_FOUND;
	return NULL;
}

static struct error *is_in_reach(
	struct op *op, const struct counting *c, struct uuid account, bool *ret_is)
{
	struct reached_account reached = {REACH_FOREIGN};
	const bool is_for_all = !c->user->search.row.domains.len;
	if (!is_for_all && !uuid_is_nil(account))
		TRY(search_reach(op, c->user, (struct account_id){account}, &reached));
	*ret_is = is_for_all || reached.reach == REACH_INSIDE;
	return NULL;
}

static struct error *may_match(
	struct op *op, const struct counting *c, struct slice start, bool is_whole, bool *ret_may)
{
	const struct search_record *search = &c->user->search;
	struct message_summary summary;
	TRY(mime_summarise(op, start, &summary));
	*ret_may = vault_terms_compare(&op->arena, search->terms, search->term_count,
			   summary.envelope, is_whole ? &start : NULL) != TERMS_DIFFER;
	return NULL;
}

/* ---- The queue ---- */

/* A recipient on another server counts for the user who sends or forwards the mail. */
static struct error *count_queued(struct op *op, struct counting *c, const struct queue_item *item)
{
	const struct uuid sender = uuid_is_nil(item->group.forwarder) ? item->envelope.submitter
								      : item->group.forwarder;
	uint64_t count = 0;
	struct slice start;
	bool matches;
	c->copies.is_complete &= !item->is_damaged;
	for (size_t i = 0; i < item->recipient_count; i++) {
		const struct queue_recipient *recipient = &item->recipients[i];
		bool is_in;
		TRY(is_in_reach(op, c,
			uuid_is_nil(recipient->account) ? sender : recipient->account, &is_in));
		count += is_in && recipient->state == QUEUE_PENDING;
	}
	if (!count)
		return NULL;

	TRY(queue_read_start(op, c->queue, item->id, &start));
	TRY(may_match(op, c, start, start.len >= item->envelope.size, &matches));
	c->copies.queued += matches ? count : 0;
	return NULL;
}

static struct error *count_queue(struct op *op, struct counting *c)
{
	struct queue_page page = {.limit = PAGE};
	do {
		struct queue_item *items;
		size_t count;
		page.after = page.next;
		TRY(queue_list(op, c->queue, &(struct queue_filter){0}, &page, &items, &count));
		const struct arena_mark mark = arena_mark(&op->arena);
		for (size_t i = 0; i < count && has_time(c); i++)
			TRY(tolerate(c, op_release(op, mark, count_queued(op, c, &items[i]))));
	} while (page.next.len && has_time(c));
	return NULL;
}

/* ---- Repositories ---- */

/* Checks whether mail to `address` goes to an account within the search's reach. The address is
 * resolved, because a stored recipient may be an alias. */
static struct error *leads_into_reach(
	struct op *op, const struct counting *c, struct slice address, bool *ret_does)
{
	struct delivery_target *targets;
	size_t count;
	TRY(is_in_reach(op, c, (struct uuid){0}, ret_does));
	if (*ret_does)
		return NULL;
	struct error *err = account_resolve(op, c->user->accounts, address, &targets, &count);
	if (err)
		return error_is_temporary(err) ? err : NULL;
	for (size_t i = 0; i < count && !*ret_does; i++)
		TRY(is_in_reach(op, c, targets[i].account.uuid, ret_does));
	return NULL;
}

static struct error *count_stored(struct op *op, struct counting *c, struct repository_mail mail)
{
	const struct stored_search *search = &c->user->search.row;
	uint64_t count = 0;
	bool matches;
	c->copies.is_complete &= !mail.is_damaged;
	for (size_t i = 0; i < mail.recipient_count; i++) {
		const struct repository_recipient *recipient = &mail.recipients[i];
		bool is_in = false;
		if (!search->domains.len || uuid_equal(recipient->tenant, search->tenant))
			TRY(leads_into_reach(op, c, recipient->address, &is_in));
		count += is_in;
	}
	if (!count)
		return NULL;

	TRY(repository_read_content(op, c->user->store, &mail));
	TRY(may_match(op, c, mail.content, true, &matches));
	c->copies.quarantined += matches ? count : 0;
	return NULL;
}

static struct error *count_repository(struct op *op, struct counting *c, struct slice name)
{
	struct repository_page page = {.limit = PAGE};
	do {
		page.after = page.next;
		TRY(repository_list(
			op, c->user->store, name, &(struct repository_filter){0}, &page));
		const struct arena_mark mark = arena_mark(&op->arena);
		for (size_t i = 0; i < page.count && has_time(c); i++) {
			if (uuid_made_at_us(page.mails[i].id) < c->user->search.row.since_us)
				return NULL;
			TRY(tolerate(c, op_release(op, mark, count_stored(op, c, page.mails[i]))));
		}
	} while (!uuid_is_nil(page.next) && has_time(c));
	return NULL;
}

struct error *search_count_waiting(struct op *op, const struct search_user *user,
	struct queue *queue, struct waiting_copies *ret_copies)
{
	struct counting c = {
		user, queue, clock_monotonic_ns() + TIME_LIMIT_NS, {.is_complete = true}};
	struct repository_summary *repositories;
	size_t count;
	if (queue)
		TRY(count_queue(op, &c));
	TRY(repository_summaries(op, user->store, &repositories, &count));
	for (size_t i = 0; i < count; i++)
		TRY(count_repository(op, &c, repositories[i].name));
	*ret_copies = c.copies;
	return NULL;
}
