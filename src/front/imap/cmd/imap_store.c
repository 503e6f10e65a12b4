/* STORE commits the flag change, and then reports it from a new snapshot. Once something is
 * committed the command succeeds, even if the reporting fails. Flags have no MODSEQ of their own,
 * so two cases compare a message with the client's view of it. A conditional STORE is retried for
 * messages on which only other flags have changed. A silent STORE still sends the flags of a
 * message that another session has changed too. */

#include "users/access/messages.h"
#include "base/log.h"
#include "front/imap/imap_limit.h"
#include "mail/model/log_entry.h"
#include "mail/store/mailbox.h"
#include "mail/store/messages/keywords.h"

struct store_request {
	struct imap_sequence messages;
	struct flag_change change;
	struct imap_flags flags;
	bool is_silent;
};

static struct error *take_unchanged_since(
	struct op *op, struct imap_args *args, struct flag_change *change)
{
	if (!imap_take_char(args, '('))
		return NULL;
	if (!imap_take_word(args, SLICE("UNCHANGEDSINCE")))
		return imap_bad(op, args, "Unknown STORE modifier");
	TRY(imap_space(op, args));
	TRY(imap_u64(op, args, &change->unchanged_since));
	change->has_unchanged_since = true;
	if (!imap_take_char(args, ')'))
		return imap_bad(op, args, "Unterminated list");
	return imap_space(op, args);
}

static struct error *parse_store(
	struct op *op, struct imap_args *args, struct store_request *ret_request)
{
	*ret_request = (struct store_request){0};
	struct flag_change *change = &ret_request->change;
	TRY(imap_space(op, args));
	TRY(imap_sequence(op, args, &ret_request->messages));
	TRY(imap_space(op, args));
	TRY(take_unchanged_since(op, args, change));
	if (imap_take_char(args, '+'))
		change->mode = FLAGS_ADD;
	else if (imap_take_char(args, '-'))
		change->mode = FLAGS_REMOVE;
	else
		change->mode = FLAGS_REPLACE;
	ret_request->is_silent = imap_take_word(args, SLICE("FLAGS.SILENT"));
	if (!ret_request->is_silent && !imap_take_word(args, SLICE("FLAGS")))
		return imap_bad(op, args, "Expected FLAGS");
	TRY(imap_space(op, args));
	TRY(imap_flag_list(op, args, true, &ret_request->flags));
	change->flags = ret_request->flags.flags;
	change->keywords = ret_request->flags.keywords;
	change->keyword_count = ret_request->flags.keyword_count;
	return imap_end(op, args);
}

static void write_modseq_fetch(struct imap_session *session, uint32_t sequence, uint32_t uid,
	uint64_t modseq, bool with_uid)
{
	imap_write_fetch_start(session, sequence, uid);
	if (imap_names_uid(session, with_uid)) {
		imap_write_uid(session, uid);
		buf_append_char(session->out, ' ');
	}
	imap_write_modseq(session, modseq);
	buf_append(session->out, SLICE(")\r\n"));
}

/* Writes one message's FETCH response, if one is due. Returns false if the message is not in the
 * view. */
static bool write_one(struct imap_session *session, const struct snapshot *now,
	const struct snapshot_message *message, bool by_uid, bool is_silent)
{
	uint32_t sequence = imap_view_sequence(session->view, message->uid);
	if (sequence == 0)
		return false;
	if (!is_silent)
		imap_write_flag_fetch(session, now, sequence, message, by_uid);
	else if (session->has_condstore)
		write_modseq_fetch(session, sequence, message->uid, message->modseq, by_uid);
	return true;
}

static struct keyword_set named_keywords(
	const struct snapshot *snapshot, const struct flag_change *change)
{
	return keyword_set_of(
		snapshot_keyword_names(snapshot), change->keywords, change->keyword_count);
}

/* Translates the keywords that the client knows of a message into the slots of `now`. Returns false
 * if the slot of one keyword has been reused, which means that the message has changed. */
static bool known_keywords(const struct snapshot *shown, const struct snapshot_message *known,
	const struct snapshot *now, struct keyword_set *ret_keywords)
{
	const struct keyword_set *set = snapshot_keywords(shown, known);
	const struct keyword_names *before = snapshot_keyword_names(shown);
	const struct keyword_names *after = snapshot_keyword_names(now);
	*ret_keywords = *set;
	for (unsigned bit = 0; !keyword_set_is_empty(set) && bit < before->count; bit++)
		if (keyword_set_has(set, bit) &&
			(bit >= after->count ||
				!slice_equal(before->names[bit], after->names[bit])))
			return false;
	return true;
}

/* Are the message's flags what the client expects from applying its change to the flags that it
 * knows? If not, another session has changed them too, and a silent STORE would hide that. */
static bool is_as_expected(const struct imap_session *session, const struct snapshot *now,
	const struct snapshot_message *message, const struct flag_change *change,
	const struct keyword_set *wanted)
{
	const struct snapshot *shown = session->view->shown;
	struct snapshot_message known;
	uint32_t position;
	if (!snapshot_find(shown, message->uid, &position, &known))
		return true;
	if (known.modseq > imap_view_modseq(session->view))
		return false;
	uint16_t flags = known.flags;
	struct keyword_set keywords;
	if (!known_keywords(shown, &known, now, &keywords))
		return false;
	flag_change_apply(change, wanted, &flags, &keywords);
	return flags == message->flags &&
	       keyword_set_equal(&keywords, snapshot_keywords(now, message));
}

/* Reports the new flags of the named messages that exist. A silent STORE reports only new
 * MODSEQs. */
static void write_result(struct op *op, struct imap_session *session, struct snapshot *takes,
	bool by_uid, const struct store_request *request, const struct uid_set *uids,
	const struct flag_result *result)
{
	bool is_silent = request->is_silent;
	const struct snapshot *now = takes;
	struct uid_set told;
	uid_set_init(&told, &op->arena);
	const struct keyword_set wanted = named_keywords(now, &request->change);
	struct uid_cursor cursor = {0};
	uint32_t uid, position;
	struct snapshot_message message;
	imap_announce_keywords(session, now);
	while (uid_cursor_next(is_silent ? &result->changed : uids, &cursor, &uid)) {
		if (!snapshot_find(now, uid, &position, &message) ||
			uid_set_contains(&result->modified, uid))
			continue;
		if (write_one(session, now, &message, by_uid,
			    is_silent && is_as_expected(session, now, &message, &request->change,
						 &wanted)))
			uid_set_add(&told, uid);
	}
	imap_sync_to(op, session, takes, by_uid, &told);
}

/* Sets the code "MODIFIED 7,9", in UIDs or sequence numbers as the command used (RFC 7162
 * 3.1.3). */
static void set_modified(struct op *op, struct imap_session *session, struct imap_args *args,
	const struct uid_set *modified)
{
	struct uid_set numbers = *modified;
	if (!args->is_uid) {
		struct uid_cursor cursor = {0};
		uint32_t uid;
		uid_set_init(&numbers, &op->arena);
		while (uid_cursor_next(modified, &cursor, &uid))
			uid_set_add(&numbers, imap_view_sequence(session->view, uid));
	}
	struct buf code = buf_in(&op->arena);
	buf_append(&code, SLICE("MODIFIED "));
	uid_set_print(&numbers, &code);
	args->ok_code = buf_as_slice(&code);
}

/* A plain OK to a conditional STORE says that the condition held. It did not hold for a message
 * that was expunged first, so such a message is reported as modified. */
static void report_expunged(struct op *op, struct imap_session *session, struct imap_args *args,
	const struct store_request *request, const struct uid_set *gone,
	const struct flag_result *result)
{
	struct uid_set failed;
	struct uid_cursor cursor = {0};
	uint32_t uid;
	uid_set_init(&failed, &op->arena);
	uid_set_add_all(&failed, &result->modified);
	while (request->change.has_unchanged_since && uid_cursor_next(gone, &cursor, &uid))
		if (!uid_set_contains(&result->changed, uid))
			uid_set_add(&failed, uid);
	if (uid_set_is_empty(&failed))
		args->ok_code = SLICE("EXPUNGEISSUED");
	else
		set_modified(op, session, args, &failed);
}

/* Messages that another session has expunged are skipped, and the command succeeds. */
static void report_result(struct op *op, struct imap_session *session, struct imap_args *args,
	const struct store_request *request, const struct uid_set *uids,
	const struct flag_result *result)
{
	struct snapshot *now;
	struct uid_set gone;
	struct error *err = imap_selected_snapshot(op, session, &now);
	if (err) {
		/* The change is committed, so the error is only logged. The next command reports
		 * the change. */
		log_warn(op, "imap-sync-failed", FIELD_ERROR(op, err));
		return;
	}
	uid_set_init(&gone, &op->arena);
	if (!args->is_uid && (!request->is_silent || request->change.has_unchanged_since))
		uid_set_split(&op->arena, uids, now, NULL, &gone);
	if (!uid_set_is_empty(&gone))
		report_expunged(op, session, args, request, &gone, result);
	write_result(op, session, now, args->is_uid, request, uids, result);
}

/* Are the flags that this change names still as the client's view has them? */
static bool is_untouched(const struct imap_session *session, const struct snapshot *now,
	const struct flag_change *change, const struct keyword_set *wanted, uint32_t uid)
{
	const struct snapshot *shown = session->view->shown;
	struct snapshot_message known, message;
	uint32_t position;
	if (!snapshot_find(shown, uid, &position, &known) ||
		!snapshot_find(now, uid, &position, &message) ||
		known.modseq > change->unchanged_since ||
		((known.flags ^ message.flags) & change->flags))
		return false;
	struct keyword_set before;
	if (!known_keywords(shown, &known, now, &before))
		return false;
	const struct keyword_set *after = snapshot_keywords(now, &message);
	for (size_t i = 0; i < ARRAY_SIZE(wanted->bits); i++)
		if ((before.bits[i] ^ after->bits[i]) & wanted->bits[i])
			return false;
	return true;
}

/* RFC 7162 3.1.12: a higher MODSEQ that is only due to other flags should not fail a conditional
 * STORE. Such messages are retried, conditional on the snapshot that we have just checked. */
static struct error *try_untouched(struct op *op, struct imap_session *session,
	const struct flag_change *change, struct flag_result *result)
{
	struct snapshot *now;
	struct uid_set again, left;
	struct uid_cursor cursor = {0};
	uint32_t uid;
	struct flag_change second = *change;
	struct flag_result more;
	/* If UNCHANGEDSINCE is above the view's MODSEQ, the view is not the state that the client
	 * means. */
	if (change->mode == FLAGS_REPLACE || uid_set_is_empty(&result->modified) ||
		change->unchanged_since > imap_view_modseq(session->view))
		return NULL;
	TRY(imap_selected_snapshot(op, session, &now));
	uid_set_init(&again, &op->arena);
	uid_set_init(&left, &op->arena);
	const struct keyword_set wanted = named_keywords(now, change);
	while (uid_cursor_next(&result->modified, &cursor, &uid))
		uid_set_add(is_untouched(session, now, change, &wanted, uid) ? &again : &left, uid);
	second.unchanged_since = snapshot_highest_modseq(now);
	snapshot_unref(now);
	if (uid_set_is_empty(&again))
		return NULL;
	TRY(access_change_flags(
		op, imap_principal(session), &session->selected, &again, &second, &more));
	uid_set_add_all(&result->changed, &more.changed);
	uid_set_add_all(&left, &more.modified);
	result->modified = left;
	return NULL;
}

/* STORE (RFC 9051 6.4.6, RFC 7162 3.1.3) */
IMAP_HANDLER(imap_store)
{
	struct store_request request;
	struct uid_set uids;
	struct flag_result result;
	TRY(parse_store(op, args, &request));
	TRY(imap_view_uids(op, args, session->view, &request.messages, args->is_uid, &uids));
	TRY(access_check(op, &session->selected, ACCESS_WRITE));
	if (request.change.has_unchanged_since)
		imap_enable_condstore(session);
	imap_limit_keep(op, args, &uids);
	TRY(access_change_flags(
		op, imap_principal(session), &session->selected, &uids, &request.change, &result));
	struct error *err = try_untouched(op, session, &request.change, &result);
	if (err && uid_set_is_empty(&result.changed))
		return err;
	/* The retry has failed, but the first change is committed. So the command succeeds, and
	 * reports the remaining messages as MODIFIED. */
	if (err)
		log_warn(op, "imap-store-left", FIELD_ERROR(op, err));
	if (!uid_set_is_empty(&result.modified))
		set_modified(op, session, args, &result.modified);
	report_result(op, session, args, &request, &uids, &result);
	return NULL;
}
