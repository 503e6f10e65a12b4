/* Implements the maildrop, which is INBOX as it was at the login, and the deletions that QUIT
 * applies. */

#include <stdio.h>
#include <stdlib.h>

#include "front/pop3/pop3_private.h"
#include "mail/store/folders/uidls.h"

/* Messages read at a time. */
#define PAGE 500

static struct principal principal_of(const struct pop3 *pop3)
{
	return (struct principal){.account = pop3->account,
		.store = pop3->service->store,
		.accounts = pop3->service->accounts};
}

static struct error *read_page(struct op *op, struct pop3 *pop3, const struct snapshot *snapshot,
	struct uidvalidity_history history, uint32_t first, uint32_t end)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct uid_set uids;
	uid_set_init(&uids, &op->arena);
	for (uint32_t i = first; i < end; i++)
		uid_set_add(&uids, snapshot_at(snapshot, i).uid);
	struct message *found;
	size_t count;
	TRY(mailbox_messages(op, pop3->service->store, pop3->account, pop3->maildrop.mailbox.id,
		&uids, &found, &count));
	for (size_t i = 0; i < count; i++)
		pop3->maildrop.messages[pop3->maildrop.count++] =
			(struct pop3_message){.uid = found[i].uid,
				.size = found[i].size,
				.first_place = first_place(history, &found[i])};
	arena_release(&op->arena, mark);
	return NULL;
}

static int compare_places(const void *a, const void *b)
{
	const struct pop3_message *left = *(struct pop3_message *const *)a;
	const struct pop3_message *right = *(struct pop3_message *const *)b;
	if (left->first_place != right->first_place)
		return left->first_place < right->first_place ? -1 : 1;
	return left->uid < right->uid ? -1 : left->uid > right->uid;
}

/* Messages with the same first location are copies, and need distinct unique-ids. */
static void number_copies(struct pop3_maildrop *maildrop)
{
	struct pop3_message **sorted =
		heap_alloc((maildrop->count + 1) * sizeof(struct pop3_message *));
	for (size_t i = 0; i < maildrop->count; i++)
		sorted[i] = &maildrop->messages[i];
	qsort(sorted, maildrop->count, sizeof(struct pop3_message *), compare_places);
	for (size_t i = 1; i < maildrop->count; i++)
		if (sorted[i]->first_place == sorted[i - 1]->first_place)
			sorted[i]->copy = sorted[i - 1]->copy + 1;
	free(sorted);
}

#define OWN_UIDL_SIZE 40

static struct slice own_uidl(const struct pop3_message *message, char text[static OWN_UIDL_SIZE])
{
	int length = snprintf(text, OWN_UIDL_SIZE, "%u.%u", (unsigned)(message->first_place >> 32),
		(unsigned)message->first_place);
	if (message->copy)
		length += snprintf(text + length, OWN_UIDL_SIZE - (size_t)length, ".%u",
			(unsigned)message->copy + 1);
	return slice_of(text, (size_t)length);
}

/* Assigns the UIDLs that were kept from another server. If that server was a Holdfast, its UIDLs
 * look like ours, so any of our own UIDLs that collides with one is marked. */
static struct error *take_kept_uidls(struct op *op, struct pop3 *pop3)
{
	struct pop3_maildrop *maildrop = &pop3->maildrop;
	struct kept_uidls kept;
	struct hash_map taken = {0};
	TRY(kept_uidls_read(op, pop3->service->store, pop3->account, &kept));
	if (!kept.count)
		return NULL;
	for (size_t i = 0; i < kept.count; i++)
		hash_map_put(&taken, kept.items[i].uidl, &kept);
	buf_u8(&maildrop->kept_uidls, 0);
	for (size_t i = 0; i < maildrop->count; i++) {
		struct pop3_message *message = &maildrop->messages[i];
		const struct kept_uidl *one = kept_uidls_find(&kept, message->first_place);
		char text[OWN_UIDL_SIZE];
		if (!one || message->copy) {
			message->is_uidl_taken =
				hash_map_find(&taken, own_uidl(message, text)) != NULL;
			continue;
		}
		message->kept_uidl = (uint32_t)maildrop->kept_uidls.len;
		buf_append(&maildrop->kept_uidls, one->uidl);
		buf_u8(&maildrop->kept_uidls, 0);
	}
	hash_map_done(&taken);
	return NULL;
}

static struct error *read_all(struct op *op, struct pop3 *pop3, const struct snapshot *snapshot)
{
	uint32_t count = snapshot_count(snapshot);
	struct pop3_maildrop *maildrop = &pop3->maildrop;
	struct uidvalidity_history history;
	TRY(uidvalidity_history_get(
		op, pop3->service->store, pop3->account, maildrop->mailbox.id, &history));
	maildrop->messages = heap_alloc((count + (size_t)1) * sizeof(*maildrop->messages));
	for (uint32_t first = 0; first < count; first += PAGE)
		TRY(read_page(op, pop3, snapshot, history, first, MIN_OF(first + PAGE, count)));
	number_copies(maildrop);
	return take_kept_uidls(op, pop3);
}

static struct error *open_flat(struct op *op, struct pop3 *pop3)
{
	struct pop3_maildrop *maildrop = &pop3->maildrop;
	struct maildrop_listing listing;
	TRY(maildrop_list(op, maildrop->drops, pop3->account, &listing));
	maildrop->messages = heap_alloc((listing.count + 1) * sizeof(*maildrop->messages));
	for (size_t i = 0; i < listing.count; i++)
		maildrop->messages[maildrop->count++] = (struct pop3_message){
			.id = listing.items[i].id, .size = listing.items[i].size};
	return NULL;
}

struct error *pop3_maildrop_open(struct op *op, struct pop3 *pop3)
{
	pop3->maildrop.drops = pop3->service->drops;
	if (pop3->maildrop.drops)
		return open_flat(op, pop3);
	struct mailbox_status inbox;
	const struct access_name name = {
		.owner = pop3->account, .path = SLICE("INBOX"), .shown = SLICE("INBOX")};
	TRY(access_open(op, principal_of(pop3), name, false, &pop3->maildrop.mailbox, &inbox));
	struct snapshot *snapshot;
	TRY(mailbox_snapshot(op, pop3->service->store, pop3->account, inbox.id, &snapshot));
	struct error *err = read_all(op, pop3, snapshot);
	snapshot_unref(snapshot);
	return err;
}

struct pop3_message *pop3_message_get(struct pop3 *pop3, struct slice number)
{
	uint32_t n = 0;
	bool is_number = slice_parse_u32(number, &n);
	struct pop3_message *message = is_number && n > 0 && n <= pop3->maildrop.count
					       ? &pop3->maildrop.messages[n - 1]
					       : NULL;
	if (!message || message->is_deleted) {
		pop3_reply(pop3,
			message ? "-ERR Message is marked as deleted" : "-ERR No such message");
		return NULL;
	}
	return message;
}

enum step pop3_stat(struct op *op, struct pop3 *pop3, struct command *command, struct slice args)
{
	uint64_t count = 0, bytes = 0;
	for (size_t i = 0; i < pop3->maildrop.count; i++) {
		const struct pop3_message *message = &pop3->maildrop.messages[i];
		count += !message->is_deleted;
		bytes += message->is_deleted ? 0 : message->size;
	}
	pop3_reply(pop3, "+OK %llu %llu", (unsigned long long)count, (unsigned long long)bytes);
	return STEP_DONE;
}

/* ---- LIST and UIDL ---- */

typedef void (*line_writer)(struct pop3 *pop3, const char *before, size_t index);

static void write_size(struct pop3 *pop3, const char *before, size_t index)
{
	pop3_reply(pop3, "%s%zu %llu", before, index + 1,
		(unsigned long long)pop3->maildrop.messages[index].size);
}

static void write_uid(struct pop3 *pop3, const char *before, size_t index)
{
	const struct pop3_message *message = &pop3->maildrop.messages[index];
	char text[OWN_UIDL_SIZE];
	if (pop3->maildrop.drops) {
		char id[UUID_TEXT_LENGTH + 1];
		uuid_format(&message->id.uuid, id);
		pop3_reply(pop3, "%s%zu %s", before, index + 1, id);
	} else if (message->kept_uidl) {
		pop3_reply(pop3, "%s%zu %s", before, index + 1,
			SPAN(pop3->maildrop.kept_uidls, message->kept_uidl, 1));
	} else {
		struct slice uidl = own_uidl(message, text);
		pop3_reply(pop3, "%s%zu " SLICE_FMT "%s", before, index + 1, SLICE_ARG(uidl),
			message->is_uidl_taken ? ".new" : "");
	}
}

static enum step list_all(
	struct op *op, struct pop3 *pop3, struct command *command, line_writer write)
{
	if (!command->cursor) {
		command->cursor = ARENA_NEW(&op->arena, size_t);
		pop3_reply(pop3, "+OK");
	}
	size_t *index = command->cursor;
	for (; *index < pop3->maildrop.count; ++*index) {
		if (*index % 64 == 0 && session_output_is_full(pop3->session))
			return STEP_MORE;
		if (!pop3->maildrop.messages[*index].is_deleted)
			write(pop3, "", *index);
	}
	pop3_reply(pop3, ".");
	return STEP_DONE;
}

static enum step list(struct op *op, struct pop3 *pop3, struct command *command, struct slice args,
	line_writer write)
{
	struct slice number = slice_trim(args);
	if (!number.len)
		return list_all(op, pop3, command, write);
	const struct pop3_message *message = pop3_message_get(pop3, number);
	if (message)
		write(pop3, "+OK ", (size_t)(message - pop3->maildrop.messages));
	return STEP_DONE;
}

enum step pop3_list(struct op *op, struct pop3 *pop3, struct command *command, struct slice args)
{
	return list(op, pop3, command, args, write_size);
}

enum step pop3_uidl(struct op *op, struct pop3 *pop3, struct command *command, struct slice args)
{
	return list(op, pop3, command, args, write_uid);
}

/* ---- Deleting ---- */

enum step pop3_dele(struct op *op, struct pop3 *pop3, struct command *command, struct slice args)
{
	struct pop3_message *message = pop3_message_get(pop3, slice_trim(args));
	if (!message)
		return STEP_DONE;
	message->is_deleted = true;
	pop3_reply(pop3, "+OK Marked for deletion");
	return STEP_DONE;
}

enum step pop3_rset(struct op *op, struct pop3 *pop3, struct command *command, struct slice args)
{
	for (size_t i = 0; i < pop3->maildrop.count; i++)
		pop3->maildrop.messages[i].is_deleted = false;
	pop3_reply(pop3, "+OK Deletion marks cleared");
	return STEP_DONE;
}

static struct error *delete_flat(struct op *op, struct pop3 *pop3)
{
	const struct pop3_maildrop *maildrop = &pop3->maildrop;
	struct maildrop_item *items =
		ARENA_ARRAY(&op->arena, struct maildrop_item, maildrop->count + 1);
	size_t count = 0;
	for (size_t i = 0; i < maildrop->count; i++)
		if (maildrop->messages[i].is_deleted)
			items[count++] = (struct maildrop_item){
				maildrop->messages[i].id, maildrop->messages[i].size};
	return maildrop_delete(op, maildrop->drops, pop3->account, items, count);
}

static struct error *delete_marked(struct op *op, struct pop3 *pop3)
{
	if (pop3->maildrop.drops)
		return delete_flat(op, pop3);
	struct uid_set uids;
	uid_set_init(&uids, &op->arena);
	for (size_t i = 0; i < pop3->maildrop.count; i++)
		if (pop3->maildrop.messages[i].is_deleted)
			uid_set_add(&uids, pop3->maildrop.messages[i].uid);
	if (uid_set_is_empty(&uids))
		return NULL;
	struct expunge_result result;
	return access_expunge(
		op, principal_of(pop3), &pop3->maildrop.mailbox, &uids, false, &result);
}

enum step pop3_quit(struct op *op, struct pop3 *pop3, struct command *command, struct slice args)
{
	struct error *err = pop3->is_open ? delete_marked(op, pop3) : NULL;
	if (err)
		pop3_answer_error(op, pop3, err);
	else
		pop3_reply(pop3, "+OK Bye");
	return STEP_CLOSE;
}
