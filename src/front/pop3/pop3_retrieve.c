/* RETR and TOP send a message in pieces, as fast as the client reads. */

#include "base/clock.h"
#include "node/ahead.h"
#include "front/pop3/pop3_private.h"
#include "mail/store/content/download.h"

/* A session looks for other nodes' changes this often, instead of once for each message. */
#define POLL_INTERVAL_NS NS_PER_S

struct retrieval {
	struct message message;
	struct pop3_stuffing stuffing;
	struct download download;
	bool is_announced;
};

/* Returns the message's UID. A maildrop that is not a mailbox has no UIDs, so the message number is
 * used instead. */
static uint32_t uid_of(const struct pop3 *pop3, const struct pop3_message *message)
{
	return pop3->maildrop.drops ? (uint32_t)(message - pop3->maildrop.messages) + 1
				    : message->uid;
}

/* Reads the rows of *inout_count messages from `first` on. Expunged messages may be left out.
 * `inbox` is NULL if the maildrop is not a mailbox. */
static struct error *read_rows(struct op *op, struct pop3 *pop3, const struct snapshot *inbox,
	const struct pop3_message *first, size_t *inout_count, struct message **ret_rows)
{
	/* If another session has deleted a message, its content still exists for the grace
	 * period. */
	if (pop3->maildrop.drops) {
		*ret_rows = ARENA_ARRAY(&op->arena, struct message, *inout_count);
		for (size_t i = 0; i < *inout_count; i++) {
			(*ret_rows)[i] = maildrop_message_of(
				(struct maildrop_item){first[i].id, first[i].size});
			(*ret_rows)[i].uid = uid_of(pop3, &first[i]);
		}
		return NULL;
	}

	struct uid_set uids = {.arena = &op->arena};
	for (size_t i = 0; i < *inout_count; i++)
		uid_set_add(&uids, first[i].uid);
	return mailbox_known_messages(
		op, pop3->service->store, pop3->account, inbox, &uids, ret_rows, inout_count);
}

static void follow_run(struct op *op, struct pop3 *pop3, const struct snapshot *inbox,
	const struct pop3_message *wanted)
{
	struct mail_store *store = pop3->service->store;
	const uint32_t position = (uint32_t)(wanted - pop3->maildrop.messages);
	size_t count =
		reading_run_note(op, store, &pop3->retrieved, position, uid_of(pop3, wanted));
	if (!count)
		return;

	struct message *rows;
	count = MIN_OF(count, pop3->maildrop.count - position);
	const struct error *err = read_rows(op, pop3, inbox, wanted, &count, &rows);
	if (err)
		ahead_report_failure(op, err);
	else
		reading_run_fetch(op, store, &pop3->retrieved, rows, count, AHEAD_SMALL_MESSAGES);
}

static struct error *read_inbox(struct op *op, struct pop3 *pop3, struct snapshot **ret_inbox)
{
	const uint64_t now_ns = clock_monotonic_ns();
	const bool is_recent = now_ns < pop3->next_poll_ns;
	OP_MODE(op, accepts_cached_head, is_recent);
	TRY(mailbox_snapshot(
		op, pop3->service->store, pop3->account, pop3->maildrop.mailbox.id, ret_inbox));
	if (!is_recent)
		pop3->next_poll_ns = now_ns + POLL_INTERVAL_NS;
	return NULL;
}

/* *ret_retrieval is NULL if the message has been expunged since the login. */
static struct error *begin(struct op *op, struct pop3 *pop3, const struct pop3_message *wanted,
	struct retrieval **ret_retrieval)
{
	struct snapshot *inbox = NULL;
	if (!pop3->maildrop.drops)
		TRY(read_inbox(op, pop3, &inbox));

	struct message *found = NULL;
	struct error *err = NULL;
	size_t count = !inbox || snapshot_find(inbox, wanted->uid, &(uint32_t){0},
					 &(struct snapshot_message){0});
	if (count) {
		follow_run(op, pop3, inbox, wanted);
		err = read_rows(op, pop3, inbox, wanted, &count, &found);
	}
	snapshot_unref(inbox);
	TRY(err);

	*ret_retrieval = count ? ARENA_NEW(&op->arena, struct retrieval) : NULL;
	if (count)
		(*ret_retrieval)->message = *found;
	return NULL;
}

/* "+OK" is sent only after the first piece has been read, so that a failed first read can still get
 * an error reply. */
static struct error *read_piece(
	struct op *op, struct pop3 *pop3, struct retrieval *retrieval, struct slice *ret_piece)
{
	if (retrieval->is_announced)
		return download_next(op, &retrieval->download, ret_piece);
	retrieval->download = download_of_range(
		pop3->service->store, &retrieval->message, 0, retrieval->message.size);
	TRY(download_first(op, &retrieval->download, ret_piece));
	pop3_reply(pop3, "+OK %llu octets", (unsigned long long)retrieval->message.size);
	retrieval->is_announced = true;
	if (download_left(&retrieval->download)) {
		pop3->download = &retrieval->download;
		download_hold(pop3->download);
	}
	return NULL;
}

void pop3_end_download(struct pop3 *pop3)
{
	if (pop3->download)
		download_release(pop3->download);
	pop3->download = NULL;
}

static enum step go_on(struct op *op, struct pop3 *pop3, struct command *command)
{
	struct retrieval *retrieval = command->cursor;
	struct buf *out = session_output(pop3->session);
	struct arena_mark mark = arena_mark(&op->arena);
	struct slice piece;
	struct error *err = read_piece(op, pop3, retrieval, &piece);
	if (!err && pop3_stuff(&retrieval->stuffing, out, piece) &&
		download_left(&retrieval->download)) {
		arena_release(&op->arena, mark);
		return STEP_MORE;
	}
	pop3_end_download(pop3);
	/* Once the mail has begun, closing the connection is the only way to signal an error. */
	if (err && retrieval->is_announced)
		return STEP_CLOSE;
	if (err)
		pop3_answer_error(op, pop3, err);
	else
		pop3_stuff_end(&retrieval->stuffing, out);
	return STEP_DONE;
}

static enum step retrieve(struct op *op, struct pop3 *pop3, struct command *command,
	struct slice number, bool is_limited, uint64_t lines)
{
	if (command->cursor)
		return go_on(op, pop3, command);
	const struct pop3_message *wanted = pop3_message_get(pop3, number);
	if (!wanted)
		return STEP_DONE;
	struct retrieval *retrieval;
	struct error *err = begin(op, pop3, wanted, &retrieval);
	if (err) {
		pop3_answer_error(op, pop3, err);
		return STEP_DONE;
	}
	if (!retrieval) {
		pop3_reply(pop3, "-ERR Message was deleted by another session");
		return STEP_DONE;
	}
	retrieval->stuffing.is_limited = is_limited;
	retrieval->stuffing.lines_left = lines;
	command->cursor = retrieval;
	return go_on(op, pop3, command);
}

enum step pop3_retr(struct op *op, struct pop3 *pop3, struct command *command, struct slice args)
{
	return retrieve(op, pop3, command, slice_trim(args), false, 0);
}

enum step pop3_top(struct op *op, struct pop3 *pop3, struct command *command, struct slice args)
{
	struct slice rest = slice_trim(args), number;
	uint64_t lines;
	slice_split(&rest, ' ', &number);
	if (!rest.ptr || !slice_parse_u64(slice_trim(rest), &lines)) {
		pop3_reply(pop3, "-ERR Syntax: TOP message lines");
		return STEP_DONE;
	}
	return retrieve(op, pop3, command, number, true, lines);
}
