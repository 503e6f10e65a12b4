/* Reads only the ranges of a stored message that a listener asks for, and commits its changes. */

#include "events/extension/stored.h"

#include "base/digest.h"
#include "mail/store/content/parts.h"
#include "mail/store/transaction.h"

#define ACTOR_PROTOCOL "lua"

/* ---- Reading ---- */

static struct stored_message *stored_of(struct extension_message *message)
{
	return (struct stored_message *)message;
}

static struct error *read_range(struct op *op, struct extension_message *message, uint64_t from,
	uint64_t to, struct slice *ret_bytes)
{
	struct stored_message *stored = stored_of(message);
	op_done(&stored->last_read);
	op_init(&stored->last_read, op->name);
	stored->last_read.deadline_ns = op->deadline_ns;
	struct error *err = message_range(
		&stored->last_read, stored->store, &stored->message, from, to, ret_bytes);
	return err ? op_error_copy(op, err) : NULL;
}

static struct error *examine(
	struct op *op, struct extension_message *message, struct message_view **ret_view)
{
	struct stored_message *stored = stored_of(message);
	*ret_view = &stored->view;
	if (stored->view.arena)
		return NULL;
	TRY(message_abridged(
		op, stored->store, &stored->message, PART_NEVER_LEFT_OUT, &stored->abridged));
	stored->view = message_view_of(&op->arena, stored->abridged.bytes);
	return NULL;
}

static struct view_part *part_of(struct message_view *view, size_t index)
{
	struct view_part *parts;
	view_parts(view, &parts);
	return &parts[index];
}

static uint64_t body_size(struct extension_message *message, size_t index)
{
	struct stored_message *stored = stored_of(message);
	const struct mime_part *part = part_of(&stored->view, index)->mime;
	return abridged_offset(&stored->abridged, part->body_end) -
	       abridged_offset(&stored->abridged, part->body_start);
}

static struct error *decode(
	struct op *op, struct extension_message *message, size_t index, struct slice *ret_content)
{
	struct stored_message *stored = stored_of(message);
	struct view_part *part = part_of(&stored->view, index);
	const struct mime_part *mime = part->mime;
	struct slice bytes;
	if (body_size(message, index) == mime->body_end - mime->body_start) {
		*ret_content = view_part_content(&stored->view, part);
		return NULL;
	}
	TRY(read_range(op, message, abridged_offset(&stored->abridged, mime->header_start),
		abridged_offset(&stored->abridged, mime->body_end), &bytes));
	struct message_view alone = message_view_of(&stored->last_read.arena, bytes);
	*ret_content = mime->kind == MIME_LEAF
			       ? view_part_content(&alone, part_of(&alone, 0))
			       : slice_from(bytes, mime->body_start - mime->header_start);
	return NULL;
}

struct error *stored_message_open(struct op *op, struct mail_store *store,
	const struct log_item *item, struct stored_message *ret_stored)
{
	struct message message;
	TRY(message_row_decode(op, item->uid,
		row_encode_in(&op->arena, &mailbox_message_row, &item->row), &message));
	/* The message is marked as expunged, so that missing content is not reported as damage. It
	 * may indeed have been expunged since the event. */
	message.is_expunged = true;
	*ret_stored = (struct stored_message){.base = {.size = message.size,
						      .read = read_range,
						      .examine = examine,
						      .body_size = body_size,
						      .decode = decode,
						      .changes = &ret_stored->changes,
						      .header_length = message.header_length},
		.store = store,
		.mailbox = item->mailbox,
		.message = message};
	op_init(&ret_stored->last_read, op->name);
	return NULL;
}

void stored_message_close(struct stored_message *stored)
{
	op_done(&stored->last_read);
}

/* ---- Changing ---- */

const char *message_changes_flag(
	struct arena *arena, struct message_changes *changes, struct slice name, bool is_set)
{
	size_t at = 0;
	if (!message_flag_named(name) && !keyword_is_valid(name))
		return "expected a flag such as \\Seen, or a keyword";
	while (at < changes->flag_count && !slice_equal_nocase(changes->flags[at].name, name))
		at++;
	if (at == CHANGED_FLAGS_MAX)
		return "too many flags";
	if (at == changes->flag_count)
		changes->flags[changes->flag_count++].name = arena_dup(arena, name);
	changes->flags[at].is_set = is_set;
	return NULL;
}

static struct flag_change flag_change_of(
	struct arena *arena, const struct message_changes *changes, bool is_set)
{
	struct slice *keywords = ARENA_ARRAY(arena, struct slice, CHANGED_FLAGS_MAX);
	struct flag_change change = {
		.mode = is_set ? FLAGS_ADD : FLAGS_REMOVE, .keywords = keywords};
	for (size_t i = 0; i < changes->flag_count; i++) {
		uint16_t flag = message_flag_named(changes->flags[i].name);
		if (changes->flags[i].is_set != is_set)
			continue;
		change.flags |= flag;
		if (!flag)
			keywords[change.keyword_count++] = changes->flags[i].name;
	}
	return change;
}

static struct slice idempotency_key(struct arena *arena, const struct stored_message *stored,
	const struct consumer_event *event, struct slice actor)
{
	uint8_t *key = arena_alloc(arena, IDEMPOTENCY_KEY_SIZE);
	struct buf name = buf_in(arena);
	buf_slice(&name, actor);
	buf_u64(&name, event->modseq);
	buf_append(&name, uuid_as_slice(&stored->mailbox.uuid));
	buf_u32(&name, stored->message.uid);
	sha256_of(buf_as_slice(&name), key);
	return slice_of(key, IDEMPOTENCY_KEY_SIZE);
}

/* Checks whether the listener has asked for a move to another mailbox. A move into the message's
 * own mailbox is skipped, because it would only change the UID. */
static struct error *is_moving(
	struct op *op, struct stored_message *stored, struct account_id account, bool *ret_is)
{
	struct mailbox_status target;
	*ret_is = stored->changes.folder.len;
	if (!*ret_is)
		return NULL;
	struct error *err =
		mailbox_find(op, stored->store, account, stored->changes.folder, &target);
	*ret_is = err || !ID_EQUAL(target.id, stored->mailbox);
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

struct error *stored_message_commit(struct op *op, struct stored_message *stored,
	const struct consumer_event *event, const char *listener)
{
	const struct message_changes *changes = &stored->changes;
	struct uid_set uids = {.arena = &op->arena};
	bool moves;
	TRY(is_moving(op, stored, event->account, &moves));
	if (!moves && !changes->flag_count)
		return NULL;
	uid_set_add(&uids, stored->message.uid);
	const struct actor before = op->actor,
			   actor = {.kind = ACTOR_TASK,
				   .name = slice_printf(&op->arena, "lua:%s", listener),
				   .protocol = SLICE(ACTOR_PROTOCOL)};
	struct mail_step steps[5] = {{.kind = MAIL_REQUIRE}};
	struct mail_transaction transaction = {.account = event->account,
		.once_key = idempotency_key(&op->arena, stored, event, actor.name),
		.steps = steps,
		.count = 1};
	for (int is_set = 0; is_set <= 1; is_set++) {
		struct flag_change flags = flag_change_of(&op->arena, changes, is_set);
		if (flags.flags || flags.keyword_count)
			steps[transaction.count++] =
				(struct mail_step){.kind = MAIL_CHANGE_FLAGS, .flags = flags};
	}
	if (moves) {
		steps[transaction.count++] =
			(struct mail_step){.kind = MAIL_ENSURE_FOLDER, .path = changes->folder};
		steps[transaction.count++] =
			(struct mail_step){.kind = MAIL_MOVE, .path = changes->folder};
	}
	for (size_t i = 0; i < transaction.count; i++) {
		steps[i].mailbox = stored->mailbox;
		steps[i].uids = &uids;
	}
	op->actor = actor;
	struct error *err = mailbox_transact(op, stored->store, &transaction);
	op->actor = before;
	return err && transaction.is_stale && err->kind == ERR_NOT_FOUND ? NULL : err;
}

bool actor_is_listener(const struct actor *actor)
{
	return actor->kind == ACTOR_TASK && slice_equal(actor->protocol, SLICE(ACTOR_PROTOCOL));
}
