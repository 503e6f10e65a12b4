/* Implements mail/store/commit_summary.h from the log rows in the head. */

#include "mail/store/commit_summary.h"

#include "mail/model/log_entry.h"
#include "mail/store/store.h"
#include "storage/commit/commit.h"

/* A summary starts this long before the first MODSEQ, because a group of changes that were
 * committed together is announced by its last MODSEQ only. */
#define TOGETHER_US UINT64_C(100000)

struct summarising {
	uint64_t after, last, batch;
	bool is_stale;
	struct commit_summary summary;
};

static void add_entry(
	struct op *op, const struct head *head, struct slice entry, struct summarising *s)
{
	struct commit_summary *summary = &s->summary;
	struct log_reader log = log_entry_read(op, entry);
	struct log_item item;
	size_t items = 0;
	for (; log_reader_next(&log, &item); items++) {
		if (item.kind == LOG_APPEND) {
			summary->added++;
			summary->ends_batch |= s->batch && item.uid % s->batch == 0;
		} else if (item.kind == LOG_EXPUNGE) {
			const struct head_mailbox *mailbox = head_mailbox(head, item.mailbox);
			summary->removed += item.expunged_count;
			if (mailbox)
				summary->largest_shrunk =
					MAX_OF(summary->largest_shrunk, mailbox->row.messages);
		} else if (item.kind != LOG_FLAGS) {
			summary->has_other = true;
		}
	}
	summary->has_other |= log.err || !items;
}

static struct error *summarise(struct op *op, const struct head *head, void *context)
{
	struct summarising *s = context;
	s->is_stale = head->state.modseq < s->last;
	s->summary =
		(struct commit_summary){.has_other = !s->after || head->state.trimmed > s->after};
	for (size_t i = head_tail_after(head, s->after);
		i < head->tail_count && !s->summary.has_other; i++)
		if (head->tail[i].row.entry.len)
			add_entry(op, head, head->tail[i].row.entry, s);
	return NULL;
}

struct error *account_summarise_commits(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t first, uint64_t last, uint64_t batch,
	struct commit_summary *ret_summary)
{
	struct summarising s = {first - MIN_OF(first, TOGETHER_US), last, batch};
	TRY(commit_read_cached(op, mail_store_commit(store), account, summarise, &s));
	if (s.is_stale)
		TRY(commit_read(op, mail_store_commit(store), account, summarise, &s));
	*ret_summary = s.summary;
	return NULL;
}
