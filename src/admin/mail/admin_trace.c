/* Traces one mail from its acceptance to the index. Most steps come from stored data, so they are
 * known for old mail too. Attempts and their outcomes are trace events: this node keeps them in
 * memory for a while, and a cluster's nodes publish them to each other for a day. A step that no
 * source has is reported as "not known". */

#include "base/clock.h"
#include "base/sort.h"
#include "node/steps.h"
#include "storage/commit/commit.h"
#include "storage/cluster/trail.h"
#include "format/text/charset.h"
#include "format/header.h"
#include "format/summary.h"
#include "admin/admin_private.h"
#include "admin/mail/admin_mail_history.h"
#include "admin/mail/admin_queue.h"
#include "mail/store/messages/named.h"
#include "mail/store/store.h"
#include "mail/vault/vault.h"
#include "search/indexer/search.h"

/* The time budget of one response. If the mail has not been found by then, the response has a
 * cursor. */
#define TRACE_MS 800
#define PAGE_UIDS 256U
#define ACCOUNTS_MAX 16
#define FOUND_MAX 16
/* The longest time that is assumed between an operation's start and the saving of its message. */
#define DELIVERY_MAX_US (3600 * US_PER_S)

/* A cursor: the next message to examine. */
struct trace_position {
	struct account_id account;
	struct mailbox_id mailbox;
	uint32_t uid; /* 0: the whole mailbox */
};

struct trace {
	struct admin_request *request;
	struct slice id;
	struct uuid operation; /* set if `id` names an operation, as in an SMTP reply */
	bool is_operation;
	uint64_t name_hash; /* set if `id` is a Message-ID: its hash */
	/* The Message-ID without brackets, if an ENVELOPE has it verbatim; else empty. */
	struct slice name;
	uint64_t until_ns;
	struct trace_position after; /* set if goes_on: the previous response's cursor */
	bool goes_on;
	bool has_moved;             /* the search has made progress, so it may stop */
	struct trace_position next; /* if is_cut: where the search must continue */
	uint64_t examined;
	bool found_here; /* `message` was found in the current account */
	struct message_id message;
	bool is_deleted; /* the message is in the vault, and so in no mailbox */
	bool is_cut;     /* the search stopped before its end */
	bool has_room;   /* no account was omitted because of a limit */
	bool has_tries;
	struct queue_trace queued;
	bool is_only_queued; /* the mail went to no mailbox here */
	json_t *steps;
	size_t found;
};

/* ---- Reporting steps ---- */

static void add_step(struct trace *trace, uint64_t at_us, const char *step, const char *outcome,
	const char *detail)
{
	json_array_append_new(trace->steps,
		json_pack("{s:o, s:s, s:s, s:o}", "at_us",
			at_us ? json_integer((json_int_t)at_us) : json_null(), "step", step,
			"outcome", outcome, "detail", admin_json_text(slice_from_cstr(detail))));
}

static const char *address_text(struct trace *trace, struct uuid account)
{
	struct op *op = &trace->request->op;
	struct slice address;
	struct error *err = account_address(
		op, trace->request->context->accounts, (struct account_id){account}, &address);
	return err ? uuid_text(&op->arena, account) : arena_cstr(&op->arena, address);
}

/* Appends the consistency levels: "…, write at local_quorum, serial local_serial". */
static const char *with_levels(struct arena *arena, const char *detail, const struct op_sent *sent)
{
	if (!sent->level)
		return detail;
	detail = arena_printf(arena, "%s, %s at %s", detail, sent->kind, sent->level);
	if (sent->failed)
		detail = arena_printf(arena, "%s after a failure at %s", detail, sent->failed);
	if (sent->serial)
		detail = arena_printf(arena, "%s, serial %s", detail, sent->serial);
	return detail;
}

static void add_events(struct trace *trace, const struct step_event *notes, size_t count)
{
	struct arena *arena = &trace->request->op.arena;
	for (size_t i = 0; i < count; i++) {
		bool is_text_only = *notes[i].detail && uuid_is_nil(notes[i].account);
		const char *detail =
			is_text_only ? notes[i].detail : address_text(trace, notes[i].account);
		if (*notes[i].detail && !is_text_only)
			detail = arena_printf(arena, "%s, %s", detail, notes[i].detail);
		if (notes[i].attempt)
			detail = arena_printf(arena, "%s, attempt %u", detail, notes[i].attempt);
		if (notes[i].modseq)
			detail = arena_printf(arena, "%s, MODSEQ %llu", detail,
				(unsigned long long)notes[i].modseq);
		if (notes[i].uid)
			detail = arena_printf(arena, "%s, UID %u", detail, notes[i].uid);
		detail = with_levels(arena, detail, &notes[i].sent);
		if (notes[i].node)
			detail = arena_printf(arena, "%s, by %s", detail, notes[i].node);
		add_step(trace, notes[i].at_us, notes[i].step, notes[i].outcome, detail);
	}
	trace->has_tries = trace->has_tries || count;
}

/* Reads the trace events that the nodes have published for an operation. */
static size_t find_published(
	struct trace *trace, struct uuid operation, struct step_event **ret_notes)
{
	struct op *op = &trace->request->op;
	struct engine *engine = mail_store_engine(trace->request->context->store);
	size_t count = 0;
	uint64_t left_out = 0;
	struct error *err =
		engine->is_shared ? trail_find(op, engine, operation, ret_notes, &count, &left_out)
				  : NULL;
	if (err)
		add_step(trace, 0, "tries", "not known",
			arena_printf(&op->arena, "cannot read other nodes' trace events: %s",
				error_chain(&op->arena, err)));
	if (left_out)
		add_step(trace, 0, "tries", "perhaps not all",
			arena_printf(&op->arena,
				"%llu trace events of that minute exceeded the limit and were not "
				"shared between nodes",
				(unsigned long long)left_out));
	return err ? 0 : count;
}

static void add_attempts(struct trace *trace, struct uuid operation)
{
	struct step_event *notes = NULL;
	if (trace->has_tries)
		return;
	size_t count = find_published(trace, operation, &notes);
	add_events(trace, notes, count);
}

/* ---- Searching stored mail ---- */

/* Returns whether the topmost Received field, which this server added, names the operation. */
static bool names_operation(struct slice header, struct slice id)
{
	struct header_field field;
	while (header_next(&header, &field))
		if (slice_equal_nocase(field.name, SLICE("Received")))
			return slice_find(field.value, id) < field.value.len;
	return false;
}

static bool has_name(struct slice header, uint64_t name_hash)
{
	struct header_field field;
	return header_find(header, SLICE("Message-ID"), &field) &&
	       message_id_hash(field.value) == name_hash;
}

static bool may_be(const struct trace *trace, const struct message *message)
{
	uint64_t begun_us = uuid_made_at_us(trace->operation);
	if (!trace->is_operation)
		return true;
	return message->save_date_us + US_PER_S >= begun_us &&
	       message->save_date_us <= begun_us + DELIVERY_MAX_US;
}

static struct error *is_it(
	struct trace *trace, const struct message *message, bool *ret_is, struct slice *ret_header)
{
	TRY(message_content(&trace->request->op, trace->request->context->store, message, 0,
		message->header_length, ret_header));
	*ret_is = trace->is_operation ? names_operation(*ret_header, trace->id)
				      : has_name(*ret_header, trace->name_hash);
	return NULL;
}

struct location {
	struct account_id account;
	const struct mailbox_status *mailbox;
	const struct message *message;
	struct slice header;
};

static struct error *copy_state(struct op *op, const struct head *head, void *context)
{
	struct account_static *state = context;
	*state = head->state;
	state->address = SLICE_NONE;
	state->applied = head_applied(head);
	return NULL;
}

static struct error *tell_projections(struct trace *trace, const struct location *location)
{
	struct op *op = &trace->request->op;
	struct account_static state;
	TRY(commit_read(op, mail_store_commit(trace->request->context->store), location->account,
		copy_state, &state));
	bool is_done = state.applied >= location->message->modseq;
	add_step(trace, 0, "copies", is_done ? "written" : "owed",
		arena_printf(&op->arena, "written up to MODSEQ %llu of %llu",
			(unsigned long long)state.applied, (unsigned long long)state.modseq));
	return NULL;
}

static struct error *tell_index(struct trace *trace, const struct location *location)
{
	struct op *op = &trace->request->op;
	struct search *search = trace->request->context->search;
	struct search_status status;
	if (search)
		TRY(search_status(op, search, location->account, &status));
	if (!search || status.is_small) {
		add_step(trace, 0, "index", "none", "searches read the mail itself");
		return NULL;
	}
	/* A complete index has the message even if its cursor lags, which happens when the later
	 * changes did not affect the index. */
	bool is_whole = !status.is_waiting && status.indexed == status.messages;
	bool is_in = is_whole || status.cursor >= location->message->modseq;
	add_step(trace, 0, "index", is_in ? "indexed" : "waits",
		arena_printf(&op->arena, "on this node: up to MODSEQ %llu of %llu",
			(unsigned long long)status.cursor, (unsigned long long)status.modseq));
	return NULL;
}

static void add_uncertain(struct trace *trace, const struct location *location)
{
	struct op *op = &trace->request->op;
	struct ledger_entry *entries;
	size_t count;
	ledger_list(op, trace->request->context->ledger, &entries, &count);
	for (size_t i = 0; i < count; i++)
		if (uuid_equal(entries[i].account.uuid, location->account.uuid))
			add_step(trace, entries[i].recorded_us, "ledger", "not known yet",
				arena_printf(&op->arena, "account change: operation %s",
					uuid_text(&op->arena, entries[i].operation.uuid)));
}

static struct error *add_location(struct trace *trace, const struct location *location)
{
	struct arena *arena = &trace->request->op.arena;
	const struct message *message = location->message;
	struct header_field field;
	struct slice rest = location->header;
	struct uuid operation;
	while (header_next(&rest, &field))
		if (slice_equal_nocase(field.name, SLICE("Received"))) {
			struct slice received = header_unfold(arena, field.value);
			char *shown = arena_cstr(arena, received);
			for (char *at = strchr(shown, '\t'); at; at = strchr(at, '\t'))
				*at = ' ';
			add_step(trace, 0, "received", "from the header", shown);
			if (received_names_operation(received, &operation))
				add_attempts(trace, operation);
			break;
		}
	add_step(trace, message->save_date_us, "content", "stored",
		arena_printf(arena, "%llu octets, id %s", (unsigned long long)message->size,
			uuid_text(arena, message->blob_id.uuid)));
	add_step(trace, message->save_date_us, "mailbox", "there",
		arena_printf(arena, "%s, " SLICE_FMT ", UID %u, last changed at MODSEQ %llu",
			address_text(trace, location->account.uuid),
			SLICE_ARG(location->mailbox->path), message->uid,
			(unsigned long long)message->modseq));
	trace->found++;
	TRY(tell_projections(trace, location));
	TRY(tell_index(trace, location));
	add_uncertain(trace, location);
	return NULL;
}

static bool is_over(struct trace *trace, struct trace_position next)
{
	if (!trace->is_cut)
		trace->next = next;
	trace->is_cut = trace->is_cut || trace->found >= FOUND_MAX ||
			(trace->has_moved && clock_monotonic_ns() > trace->until_ns);
	return trace->is_cut;
}

/* Returns true if the message cannot be the traced mail. An operation stores only one message in an
 * account, so once that message is found, only its copies can match. */
static bool is_another(const struct trace *trace, const struct message *message)
{
	return !may_be(trace, message) ||
	       (trace->is_operation && trace->found_here && !ID_EQUAL(message->id, trace->message));
}

static struct error *examine(struct trace *trace, struct account_id account,
	const struct mailbox_status *mailbox, const struct message *message)
{
	struct location location = {account, mailbox, message, SLICE_NONE};
	bool is;
	trace->examined++;
	TRY(is_it(trace, message, &is, &location.header));
	if (!is)
		return NULL;
	trace->found_here = true;
	trace->message = message->id;
	return add_location(trace, &location);
}

/* Envelopes are read in a batch, but contents one by one, so the content of a message is skipped if
 * its envelope lacks the Message-ID. */
static struct error *examine_page(struct trace *trace, struct account_id account,
	const struct mailbox_status *mailbox, const struct uid_set *uids)
{
	struct op *op = &trace->request->op;
	struct mail_store *store = trace->request->context->store;
	struct message *messages;
	struct slice *envelopes = NULL;
	size_t count;
	TRY(mailbox_messages(op, store, account, mailbox->id, uids, &messages, &count));
	if (trace->name.len)
		TRY(message_envelopes_get(op, store, messages, count, &envelopes));
	for (size_t i = 0; i < count; i++) {
		size_t at = trace->is_operation ? i : count - 1 - i;
		bool has_other_name = envelopes && envelopes[at].len &&
				      slice_find(envelopes[at], trace->name) == envelopes[at].len;
		if (has_other_name || is_another(trace, &messages[at]))
			continue;
		if (is_over(trace, (struct trace_position){account, mailbox->id, messages[at].uid}))
			return NULL;
		TRY(examine(trace, account, mailbox, &messages[at]));
		trace->has_moved = true;
	}
	trace->has_moved = true;
	return NULL;
}

/* For an operation, the oldest candidates come first, since its message was saved soon after it
 * began. For a Message-ID, the newest come first. */
static struct error *examine_all(struct trace *trace, struct account_id account,
	const struct mailbox_status *mailbox, const struct uid_set *uids)
{
	struct op *op = &trace->request->op;
	uint64_t count = uid_set_size(uids);
	uint32_t *all = ARENA_ARRAY(&op->arena, uint32_t, count + 1);
	size_t filled = 0;
	for (size_t i = 0; i < uids->count; i++)
		for (uint64_t uid = uids->ranges[i].first; uid <= uids->ranges[i].last; uid++)
			all[filled++] = (uint32_t)uid;
	for (uint64_t done = 0; done < count;) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct uid_set page;
		uint64_t many = MIN_OF(count - done, PAGE_UIDS);
		uint64_t from = trace->is_operation ? done : count - done - many;
		uint32_t first = all[trace->is_operation ? from : from + many - 1];
		if (is_over(trace, (struct trace_position){account, mailbox->id, first}))
			return NULL;
		uid_set_init(&page, &op->arena);
		for (uint64_t i = from; i < from + many; i++)
			uid_set_add(&page, all[i]);
		TRY(examine_page(trace, account, mailbox, &page));
		done += many;
		arena_release(&op->arena, mark);
	}
	return NULL;
}

/* Drops the UIDs whose header, according to the index, does not contain the id. */
static void narrow(struct trace *trace, struct account_id account, const struct snapshot *snapshot,
	struct uid_set *uids)
{
	struct op *op = &trace->request->op;
	struct search_narrowing narrowing;
	unsigned fields =
		1U << text_field_of(trace->is_operation ? SLICE("Received") : SLICE("Message-ID"));
	search_narrow(op, trace->request->context->search, account, snapshot, fields,
		utf8_fold(&op->arena, trace->is_operation ? trace->id : trace->name), &narrowing);
	uid_set_init(uids, &op->arena);
	for (uint32_t i = 0; i < snapshot_count(snapshot); i++) {
		uint32_t uid = snapshot_at(snapshot, i).uid;
		if (!search_is_left_out(&narrowing, uid))
			uid_set_add(uids, uid);
	}
}

static struct error *saved_at(struct trace *trace, struct account_id account,
	struct mailbox_id mailbox, uint32_t uid, uint64_t *ret_us)
{
	struct op *op = &trace->request->op;
	struct uid_set one;
	struct message *messages;
	size_t count;
	uid_set_init(&one, &op->arena);
	uid_set_add(&one, uid);
	TRY(mailbox_messages(
		op, trace->request->context->store, account, mailbox, &one, &messages, &count));
	*ret_us = count ? messages[0].save_date_us : 0;
	return NULL;
}

/* Finds the first position whose message was saved at `us` or later. Save dates ascend with the
 * UIDs, which allows a binary search. */
static struct error *first_saved(struct trace *trace, struct account_id account,
	const struct snapshot *snapshot, uint64_t us, uint32_t *ret_position)
{
	uint32_t from = 0, to = snapshot_count(snapshot);
	while (from < to) {
		uint64_t saved_us;
		uint32_t middle = from + (to - from) / 2;
		TRY(saved_at(trace, account, snapshot_mailbox(snapshot),
			snapshot_at(snapshot, middle).uid, &saved_us));
		if (saved_us < us)
			from = middle + 1;
		else
			to = middle;
	}
	*ret_position = from;
	return NULL;
}

/* An operation's id contains its start time, so only messages saved shortly after that time can
 * match. */
static struct error *narrow_by_time(struct trace *trace, struct account_id account,
	const struct snapshot *snapshot, struct uid_set *uids)
{
	uint32_t from, to;
	struct uid_set within;
	uint64_t begun_us = uuid_made_at_us(trace->operation);
	if (!trace->is_operation || uids->count == 0)
		return NULL;
	TRY(first_saved(trace, account, snapshot, begun_us - MIN_OF(begun_us, US_PER_S), &from));
	TRY(first_saved(trace, account, snapshot, begun_us + DELIVERY_MAX_US + 1, &to));
	uid_set_init(&within, &trace->request->op.arena);
	for (; from < to; from++)
		if (uid_set_contains(uids, snapshot_at(snapshot, from).uid))
			uid_set_add(&within, snapshot_at(snapshot, from).uid);
	*uids = within;
	return NULL;
}

/* Drops the UIDs that the previous response has examined. */
static void leave_out_seen(
	struct trace *trace, const struct mailbox_status *mailbox, struct uid_set *uids)
{
	struct uid_set rest;
	uint32_t uid = trace->after.uid;
	if (!trace->goes_on || !uid || !ID_EQUAL(trace->after.mailbox, mailbox->id))
		return;
	uid_set_init(&rest, &trace->request->op.arena);
	for (size_t i = 0; i < uids->count; i++) {
		uint32_t first = uids->ranges[i].first, last = uids->ranges[i].last;
		if (trace->is_operation ? last >= uid : first <= uid)
			uid_set_add_range(&rest, trace->is_operation ? MAX_OF(first, uid) : first,
				trace->is_operation ? last : MIN_OF(last, uid));
	}
	*uids = rest;
}

static struct error *search_mailbox(
	struct trace *trace, struct account_id account, const struct mailbox_status *mailbox)
{
	struct snapshot *snapshot;
	struct uid_set uids;
	TRY(mailbox_snapshot(&trace->request->op, trace->request->context->store, account,
		mailbox->id, &snapshot));
	narrow(trace, account, snapshot, &uids);
	leave_out_seen(trace, mailbox, &uids);
	struct error *err = narrow_by_time(trace, account, snapshot, &uids);
	snapshot_unref(snapshot);
	TRY(err);
	return examine_all(trace, account, mailbox, &uids);
}

static int compare_mailboxes(const void *a, const void *b)
{
	return uuid_compare(((const struct mailbox_status *)a)->id.uuid,
		((const struct mailbox_status *)b)->id.uuid);
}

/* Walks the mailboxes in the order of their ids, so that a rename between two responses does not
 * invalidate the cursor. */
static struct error *search_account(struct trace *trace, struct account_id account)
{
	struct mailbox_list list;
	bool goes_on = trace->goes_on && ID_EQUAL(trace->after.account, account);
	trace->found_here = false;
	TRY(mailbox_list(&trace->request->op, trace->request->context->store, account, &list));
	qsort(list.items, list.count, sizeof(*list.items), compare_mailboxes);
	for (size_t i = 0; i < list.count; i++) {
		struct mailbox_id mailbox = list.items[i].id;
		if (!list.items[i].messages ||
			(goes_on && uuid_compare(mailbox.uuid, trace->after.mailbox.uuid) < 0))
			continue;
		if (is_over(trace, (struct trace_position){account, mailbox, 0}))
			return NULL;
		TRY(search_mailbox(trace, account, &list.items[i]));
	}
	return NULL;
}

/* ---- Looking up a Message-ID ---- */

static struct error *add_deleted(struct trace *trace, const struct named_message *named)
{
	struct op *op = &trace->request->op;
	struct vault_message message;
	struct error *err =
		vault_get(op, trace->request->context->store, named->account, named->id, &message);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	const char *address = address_text(trace, named->account.uuid);
	add_step(trace, message.deleted_us, "mailbox", "deleted",
		arena_printf(&op->arena,
			"%s, from " SLICE_FMT "; restore it with holdfastctl vault restore %s %s",
			address, SLICE_ARG(message.path), address,
			uuid_text(&op->arena, named->id.uuid)));
	trace->is_deleted = true;
	return NULL;
}

static struct error *examine_named(struct trace *trace, const struct named_message *named)
{
	struct op *op = &trace->request->op;
	struct mail_store *store = trace->request->context->store;
	struct located_message *places;
	struct mailbox_list mailboxes;
	size_t count;
	if (!trace->has_tries && !uuid_is_nil(named->operation)) {
		add_step(trace, uuid_made_at_us(named->operation), "accepted", "begun",
			arena_printf(&op->arena, "operation %s; the time is taken from its id",
				uuid_text(&op->arena, named->operation)));
		add_attempts(trace, named->operation);
	}
	TRY(message_locations(op, store, named->account, named->id, FOUND_MAX, &places, &count));
	if (!count)
		return add_deleted(trace, named);
	TRY(mailbox_list(op, store, named->account, &mailboxes));
	for (size_t i = 0; i < count; i++)
		for (size_t at = 0; at < mailboxes.count; at++)
			if (ID_EQUAL(mailboxes.items[at].id, places[i].mailbox))
				TRY(examine(trace, named->account, &mailboxes.items[at],
					&places[i].message));
	return NULL;
}

/* ---- The request ---- */

struct accounts {
	struct account_id ids[ACCOUNTS_MAX];
	size_t count;
};

static void add_account(struct accounts *accounts, struct uuid id)
{
	for (size_t i = 0; i < accounts->count; i++)
		if (uuid_equal(accounts->ids[i].uuid, id))
			return;
	if (accounts->count < ACCOUNTS_MAX)
		accounts->ids[accounts->count++].uuid = id;
}

/* Looks the Message-ID up by its hash, and adds the accounts that have it to `accounts`.
 * *ret_is_done is set if no further search is needed. */
static struct error *find_by_message_id(struct trace *trace, const struct account_id *account,
	struct accounts *accounts, bool *ret_is_done)
{
	struct named_message *named;
	size_t count;
	*ret_is_done = false;
	if (trace->is_operation)
		return NULL;
	TRY(messages_named(&trace->request->op, trace->request->context->store, trace->name_hash,
		account, FOUND_MAX, &named, &count));
	for (size_t i = 0; i < count; i++) {
		if (!trace->goes_on && trace->found < FOUND_MAX)
			TRY(examine_named(trace, &named[i]));
		add_account(accounts, named[i].account.uuid);
	}
	trace->has_room = count < FOUND_MAX && trace->found < FOUND_MAX;
	*ret_is_done = trace->found || trace->is_deleted;
	return NULL;
}

static struct error *no_account(struct trace *trace)
{
	return op_fail(&trace->request->op, ERR_NOT_FOUND,
		trace->is_operation
			? "this node has no trace of the message; give the recipient's address"
			: "this Message-ID is not recorded; if the message predates Message-ID "
			  "recording, give the recipient's address");
}

static struct error *look(struct trace *trace, const struct step_event *notes, size_t count)
{
	bool is_done;
	struct user_info user;
	struct accounts accounts = {0};
	struct admin_request *request = trace->request;
	struct slice address = admin_argument(request, "address");
	if (address.len) {
		TRY(user_get(&request->op, request->context->accounts, address, &user));
		add_account(&accounts, user.account.uuid);
	}
	TRY(find_by_message_id(trace, address.len ? &user.account : NULL, &accounts, &is_done));
	if (is_done)
		return NULL;
	for (size_t i = 0; i < count && !address.len; i++)
		if (!uuid_is_nil(notes[i].account))
			add_account(&accounts, notes[i].account);
	struct reader queued = reader_of(buf_as_slice(&trace->queued.accounts));
	for (struct uuid id;
		!address.len && uuid_from_slice(reader_bytes(&queued, sizeof(id)), &id);)
		add_account(&accounts, id);
	trace->is_only_queued = !accounts.count && (trace->queued.step_count || count);
	trace->has_room |= trace->is_only_queued;
	if (!accounts.count)
		return trace->is_only_queued ? NULL : no_account(trace);
	if (!trace->is_operation && !trace->goes_on)
		add_step(trace, 0, "search", "slow",
			"its location is not recorded, so all mail in the account is searched");
	qsort(accounts.ids, accounts.count, sizeof(*accounts.ids), sort_by_uuid);
	for (size_t i = 0; i < accounts.count && !trace->is_cut; i++)
		if (!trace->goes_on ||
			uuid_compare(accounts.ids[i].uuid, trace->after.account.uuid) >= 0)
			TRY(search_account(trace, accounts.ids[i]));
	trace->has_room = accounts.count < ACCOUNTS_MAX;
	return NULL;
}

static void tell_end(struct trace *trace)
{
	struct arena *arena = &trace->request->op.arena;
	if (trace->is_only_queued)
		return;
	if (!trace->has_tries && !trace->queued.step_count)
		add_step(trace, 0, "tries", "not known",
			"no node has a trace of it; it is too old or predates a restart");
	if (trace->is_cut || !trace->has_room)
		add_step(trace, 0, "search", "cut short",
			arena_printf(arena,
				"the headers of %llu messages were read; there may be more copies",
				(unsigned long long)trace->examined));
	else if (!trace->found && !trace->is_deleted)
		add_step(trace, 0, "mailbox", "not there",
			"it is in no mailbox of the account: it was deleted, moved to another "
			"account or never stored (see holdfastctl vault list)");
}

/* Returns the Message-ID without brackets if an ENVELOPE would contain it verbatim: printable ASCII
 * that needs no escaping. Otherwise the result is empty. */
static struct slice bare_name(struct slice id)
{
	id = slice_trim(id);
	size_t open = slice_find_char(id, '<');
	size_t close = slice_find_char(id, '>');
	if (open < close && close < id.len)
		id = slice_range(id, open + 1, close);
	for (size_t i = 0; i < id.len; i++)
		if (AT(id, i) <= ' ' || AT(id, i) > '~' || AT(id, i) == '"' || AT(id, i) == '\\')
			return SLICE_NONE;
	return id;
}

static bool take_part(struct slice *rest, struct uuid *ret_uuid)
{
	struct slice part;
	return slice_split(rest, '.', &part) && uuid_parse(part, ret_uuid);
}

/* Parses the cursor "ACCOUNT.MAILBOX.UID.COUNT". COUNT is the number of messages examined so far.
 */
static struct error *parse_cursor(struct trace *trace)
{
	struct slice rest = admin_argument(trace->request, "after"), uid;
	if (!rest.len)
		return NULL;
	trace->goes_on = true;
	if (take_part(&rest, &trace->after.account.uuid) &&
		take_part(&rest, &trace->after.mailbox.uuid) && slice_split(&rest, '.', &uid) &&
		slice_parse_u32(uid, &trace->after.uid) && slice_parse_u64(rest, &trace->examined))
		return NULL;
	return op_fail(&trace->request->op, ERR_INVALID,
		"`after` must be the `next` of the previous response");
}

/* There is no cursor once the mail has been found: other copies are not worth more requests. */
static json_t *next_json(struct trace *trace)
{
	struct arena *arena = &trace->request->op.arena;
	if (!trace->is_cut || trace->found)
		return json_null();
	return json_string(
		arena_printf(arena, "%s.%s.%u.%llu", uuid_text(arena, trace->next.account.uuid),
			uuid_text(arena, trace->next.mailbox.uuid), trace->next.uid,
			(unsigned long long)trace->examined));
}

static void add_beginning(struct trace *trace, const struct step_event *notes, size_t count)
{
	if (trace->is_operation)
		add_step(trace, uuid_made_at_us(trace->operation), "accepted", "begun",
			"the time is taken from the id");
	add_events(trace, notes, count);
}

static struct error *get_trace(struct admin_request *request)
{
	struct step_event *notes;
	struct trace trace = {.request = request, .id = request->parts[2]};
	trace.is_operation = uuid_parse(trace.id, &trace.operation);
	trace.name_hash = message_id_hash(trace.id);
	trace.name = trace.is_operation ? SLICE_NONE : bare_name(trace.id);
	uint64_t within_ms = admin_number_argument(request, "within_ms");
	trace.until_ns = clock_monotonic_ns() + (within_ms ? within_ms : TRACE_MS) * NS_PER_MS;
	TRY(parse_cursor(&trace));
	trace.steps = json_array();
	size_t count = steps_find(&request->op.arena, trace.is_operation ? &trace.operation : NULL,
		trace.name_hash, &notes);
	if (trace.is_operation && !count)
		count = find_published(&trace, trace.operation, &notes);
	trace.has_tries = count;
	if (!trace.goes_on)
		add_beginning(&trace, notes, count);
	json_t *queue_steps = json_array();
	struct error *err = admin_trace_queue(request, trace.id, queue_steps, &trace.queued);
	if (!trace.goes_on)
		json_array_extend(trace.steps, queue_steps);
	json_decref(queue_steps);
	if (!err)
		err = look(&trace, notes, count);
	json_t *next = next_json(&trace);
	if (!err && json_is_null(next))
		tell_end(&trace);
	request->answer = json_pack("{s:o, s:I, s:I, s:b, s:o, s:o}", "id",
		admin_json_text(trace.id), "places", (json_int_t)trace.found, "read",
		(json_int_t)trace.examined, "complete", !trace.is_cut && trace.has_room, "steps",
		trace.steps, "next", next);
	return err;
}

static const struct admin_field query_fields[] = {
	{"address", ADMIN_TEXT,
		"The recipient; required if no node has a trace of the id, or the message predates "
		"Message-ID recording",
		ADMIN_OPTIONAL, 1, 320},
	{"after", ADMIN_TEXT, "The `next` of the previous response", ADMIN_OPTIONAL, 1, 128},
	{"within_ms", ADMIN_NUMBER, "Time limit in milliseconds; default 800", ADMIN_OPTIONAL, 1,
		TRACE_MS},
	{0}};
static const struct admin_field step_fields[] = {
	{"at_us", ADMIN_TIME, "The time; null for the current state or if unknown", ADMIN_NULLABLE},
	{"step", ADMIN_TEXT, "The step"},
	{"outcome", ADMIN_TEXT, "The step's outcome"},
	{"detail", ADMIN_TEXT, "Details such as the node and the attempt"},
	{0},
};
static const struct admin_field trace_fields[] = {
	{"id", ADMIN_TEXT, "The requested id"},
	{"places", ADMIN_NUMBER, "Message locations found"},
	{"read", ADMIN_NUMBER, "Messages whose header was read during the search"},
	{"complete", ADMIN_BOOL, "False if a time or result limit ended the search early"},
	{"steps", ADMIN_LIST, "In chronological order, where known", .fields = step_fields},
	{"next", ADMIN_TEXT, "Cursor to continue the search; null if it is finished",
		ADMIN_NULLABLE},
	{0},
};

/* clang-format off */
static const struct admin_route routes[] = {
	{"GET", "v1/trace/{id}", ADMIN_READ, ADMIN_SERVER, 200, get_trace, "Traces one message step by step", query_fields, NULL, trace_fields},
};
/* clang-format on */
const struct admin_routes admin_trace_routes = ADMIN_ROUTES(routes);
