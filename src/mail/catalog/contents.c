/* Holds a catalog's folders, messages and threads in memory, and keeps the folders' counts. Hash
 * tables find these objects by id, and each folder has its copies of messages in UID order. A
 * change first removes the affected thread from the counts of its folders. contents_settle() then
 * counts those threads again, and merges the new messages into the list by date. */

#include <stdlib.h>
#include <xxhash.h>

#include "base/sort.h"
#include "mail/catalog/catalog_private.h"

static void **find_slot(const struct id_table *table, struct uuid id)
{
	size_t at = XXH3_64bits(&id, sizeof(id)) & (table->size - 1);
	while (table->slots[at] && !uuid_equal(*(const struct uuid *)table->slots[at], id))
		at = (at + 1) & (table->size - 1);
	return &table->slots[at];
}

static void *table_find(const struct id_table *table, struct uuid id)
{
	return table->size ? *find_slot(table, id) : NULL;
}

/* Returns a zeroed object with this id. */
static void *table_add(struct id_table *table, struct arena *arena, struct uuid id, size_t size)
{
	if (table->count >= table->size / 2) {
		struct id_table larger = {
			.count = table->count, .size = MAX_OF(table->size * 2, 16)};
		larger.slots = heap_alloc(larger.size * sizeof(void *));
		for (size_t i = 0; i < table->size; i++)
			if (table->slots[i])
				*find_slot(&larger, *(const struct uuid *)table->slots[i]) =
					table->slots[i];
		free(table->slots);
		*table = larger;
	}
	struct uuid *object = arena_alloc(arena, size);
	*object = id;
	table->count++;
	return *find_slot(table, id) = object;
}

static void *make_room(void *pointers, size_t count, size_t *room)
{
	if (count < *room)
		return pointers;
	*room = MAX_OF(count + count / 2, 16);
	return heap_realloc(pointers, *room * sizeof(void *));
}

void contents_init(struct catalog_contents *contents)
{
	*contents = (struct catalog_contents){0};
	arena_init(&contents->arena);
	arena_init(&contents->slot_names);
	hash_map_init(&contents->keyword_sets);
}

void contents_done(struct catalog_contents *contents)
{
	for (size_t i = 0; i < contents->folders.size; i++) {
		struct catalog_folder *folder = contents->folders.slots[i];
		if (folder)
			free(folder->copies);
	}
	free(contents->folders.slots);
	free(contents->messages.slots);
	free(contents->threads.slots);
	free(contents->by_date);
	kept_changes_done(contents);
	buf_done(&contents->uncounted);
	hash_map_done(&contents->keyword_sets);
	arena_done(&contents->slot_names);
	arena_done(&contents->arena);
}

size_t contents_bytes(const struct catalog_contents *c)
{
	const size_t first_blocks = KIB(64), keyword_set = 128;
	size_t pointers = c->folders.size + c->messages.size + c->threads.size +
			  c->by_date_capacity + c->copy_count;
	return first_blocks + pointers * sizeof(void *) + c->keyword_sets.count * keyword_set +
	       c->folders.count * sizeof(struct catalog_folder) +
	       c->copy_count * sizeof(struct catalog_copy) +
	       c->messages.count * sizeof(struct catalog_message) +
	       c->threads.count * sizeof(struct catalog_thread) + kept_changes_bytes(c);
}

/* ---- Counts ---- */

uint16_t catalog_flags(const struct catalog_message *message)
{
	uint16_t flags = 0;
	FOR_VISIBLE_COPIES (copy, message)
		flags |= copy->flags;
	return flags;
}

/* Adds a thread to the counts of its folders, or with `sign` -1 takes it out. A thread is unread in
 * the folders that have one of its unread messages. */
static void count_thread(struct catalog_contents *c, const struct catalog_thread *thread, int sign)
{
	const uint32_t step = (uint32_t)sign;
	const uint64_t as_read = ++c->last_mark, as_unread = ++c->last_mark;
	for (const struct catalog_message *message = thread->messages; message;
		message = message->next) {
		const uint64_t mark = ++c->last_mark;
		const bool is_unread = !(catalog_flags(message) & (FLAG_SEEN | FLAG_DRAFT));
		FOR_VISIBLE_COPIES (copy, message) {
			struct catalog_folder *folder = copy->folder;
			if (folder->message_mark == mark)
				continue;
			folder->message_mark = mark;
			folder->counts.messages += step;
			folder->counts.unread_messages += is_unread ? step : 0;
			if (folder->thread_mark < as_read) {
				folder->thread_mark = as_read;
				folder->counts.threads += step;
			}
			if (is_unread && folder->thread_mark < as_unread) {
				folder->thread_mark = as_unread;
				folder->counts.unread_threads += step;
			}
		}
	}
}

/* Removes a thread from its folders' counts. Call it before changing anything that those counts
 * depend on. */
static void uncount(struct catalog_contents *contents, struct catalog_thread *thread)
{
	if (thread->is_uncounted)
		return;
	count_thread(contents, thread, -1);
	thread->is_uncounted = true;
	buf_append(&contents->uncounted, slice_of(&thread, sizeof(void *)));
}

/* ---- Folders ---- */

struct catalog_folder *contents_folder(
	const struct catalog_contents *contents, struct mailbox_id id)
{
	return table_find(&contents->folders, id.uuid);
}

static void set_deleted(struct catalog_contents *c, struct catalog_folder *folder, uint64_t modseq)
{
	for (size_t i = 0; !folder->deleted_modseq && modseq && i < folder->copy_count; i++)
		uncount(c, folder->copies[i]->message->thread);
	folder->deleted_modseq = modseq;
}

struct error *contents_set_folders(
	struct op *op, struct catalog_contents *c, const struct catalog_head *head)
{
	struct id_table listed = {0};
	bool are_whole = true;
	arena_release(&c->slot_names, (struct arena_mark){0});
	for (size_t i = 0; i < head->folder_count; i++) {
		const struct folder_row *row = &head->folders[i];
		struct catalog_folder *folder = contents_folder(c, row->id);
		if (!folder)
			folder = table_add(&c->folders, &c->arena, row->id.uuid, sizeof(*folder));
		table_add(&listed, &op->arena, row->id.uuid, sizeof(row->id));
		folder->uidvalidity = row->uidvalidity;
		set_deleted(c, folder, row->deleted_modseq);
		folder->slots = (struct keyword_names){0};
		if (row->keywords.len)
			are_whole &= keyword_names_decode(&c->slot_names,
				arena_dup(&c->slot_names, row->keywords), &folder->slots);
	}
	for (size_t i = 0; i < c->folders.size; i++) {
		struct catalog_folder *folder = c->folders.slots[i];
		if (!folder || table_find(&listed, folder->id.uuid))
			continue;
		/* The head no longer lists the folder, so it was deleted and emptied. The log
		 * supplies the real MODSEQ of the deletion. */
		set_deleted(c, folder, 1);
		folder->slots = (struct keyword_names){0};
	}
	free(listed.slots);
	return are_whole ? NULL
			 : op_fail(op, ERR_CORRUPT, "a mailbox's keywords cannot be decoded");
}

/* ---- Copies ---- */

static size_t lower_bound(const struct catalog_folder *folder, uint32_t uid)
{
	const size_t count = folder->copy_count;
	if (count && folder->copies[count - 1]->uid < uid)
		return count;
	return FIRST_INDEX_WHERE(i, count, folder->copies[i]->uid >= uid);
}

struct catalog_copy *contents_copy(const struct catalog_folder *folder, uint32_t uid)
{
	size_t at = lower_bound(folder, uid);
	struct catalog_copy *copy = at < folder->copy_count ? folder->copies[at] : NULL;
	return copy && copy->uid == uid && !copy->is_gone ? copy : NULL;
}

static struct catalog_message *message_of(struct catalog_contents *c, const struct message *row)
{
	struct catalog_message *message = table_find(&c->messages, row->id.uuid);
	if (message)
		return message;
	const struct uuid thread_id = thread_or_own(c, row->thread_id, row->id);
	struct catalog_thread *thread = table_find(&c->threads, thread_id);
	if (!thread)
		thread = table_add(&c->threads, &c->arena, thread_id, sizeof(*thread));
	c->by_date = make_room(c->by_date, c->messages.count, &c->by_date_capacity);
	message = table_add(&c->messages, &c->arena, row->id.uuid, sizeof(*message));
	*message = (struct catalog_message){.id = row->id,
		.date_us = row->internal_date_us,
		.thread = thread,
		.next = thread->messages};
	thread->messages = c->by_date[c->messages.count - 1] = message;
	thread->size++;
	return message;
}

void contents_add(
	struct catalog_contents *c, struct catalog_folder *folder, const struct message *row)
{
	const size_t at = lower_bound(folder, row->uid);
	if (at < folder->copy_count && folder->copies[at]->uid == row->uid)
		return;
	struct catalog_message *message = message_of(c, row);
	struct catalog_copy *copy = ARENA_NEW(&c->arena, struct catalog_copy);
	uncount(c, message->thread);
	message->blob_id = row->blob_id;
	message->size = row->size;
	message->header_length = row->header_length;
	*copy = (struct catalog_copy){message, folder, message->copies, .uid = row->uid};
	message->copies = copy;
	contents_set_flags(c, copy, row->flags, &row->keywords);
	folder->copies = make_room(folder->copies, folder->copy_count, &folder->copy_capacity);
	memmove(folder->copies + at + 1, folder->copies + at,
		(folder->copy_count++ - at) * sizeof(void *));
	folder->copies[at] = copy;
	c->copy_count++;
}

void contents_set_flags(struct catalog_contents *c, struct catalog_copy *copy, uint16_t flags,
	const struct keyword_set *keywords)
{
	const struct slice bits = slice_of(keywords, sizeof(*keywords));
	uncount(c, copy->message->thread);
	copy->flags = flags;
	if (keyword_set_is_empty(keywords)) {
		copy->keywords = NULL;
		return;
	}
	struct keyword_set *shared = hash_map_find(&c->keyword_sets, bits);
	if (!shared) {
		shared = ARENA_NEW(&c->arena, struct keyword_set);
		*shared = *keywords;
		hash_map_put(&c->keyword_sets, bits, shared);
	}
	copy->keywords = shared;
}

void contents_remove(struct catalog_contents *contents, struct catalog_copy *copy)
{
	struct catalog_copy **link = &copy->message->copies;
	uncount(contents, copy->message->thread);
	while (*link != copy)
		link = &(*link)->next;
	*link = copy->next;
	copy->is_gone = true;
	contents->gone_count++;
}

/* ---- The order of arrival ---- */

int catalog_compare_dates(const void *left, const void *right)
{
	const struct catalog_message *a = *(const struct catalog_message *const *)left;
	const struct catalog_message *b = *(const struct catalog_message *const *)right;
	if (a->date_us != b->date_us)
		return a->date_us < b->date_us ? -1 : 1;
	return uuid_compare(a->id.uuid, b->id.uuid);
}

/* Merges the new messages into the sorted list from the end, so that recent mail moves no other
 * entry. */
static void sort_new_messages(struct catalog_contents *c)
{
	size_t old = c->sorted_count, added = c->messages.count - old;
	if (!added)
		return;
	struct catalog_message **fresh = heap_alloc(added * sizeof(void *));
	memcpy(fresh, c->by_date + old, added * sizeof(void *));
	qsort(fresh, added, sizeof(void *), catalog_compare_dates);
	while (added) {
		struct catalog_message **last = &c->by_date[old + added - 1];
		bool takes_old =
			old && catalog_compare_dates(&c->by_date[old - 1], &fresh[added - 1]) > 0;
		*last = takes_old ? c->by_date[--old] : fresh[--added];
	}
	free(fresh);
	c->sorted_count = c->messages.count;
}

void contents_settle(struct catalog_contents *contents)
{
	struct catalog_thread **threads = (void *)contents->uncounted.ptr;
	for (size_t i = 0; i < contents->uncounted.len / sizeof(void *); i++) {
		count_thread(contents, threads[i], 1);
		threads[i]->is_uncounted = false;
	}
	buf_done(&contents->uncounted);
	contents->uncounted = buf_heap();
	sort_new_messages(contents);
}

/* ---- Reading ---- */

const struct catalog_folder *catalog_folder(const struct catalog *catalog, struct mailbox_id id)
{
	return contents_folder(&catalog->contents, id);
}

const struct catalog_message *catalog_message(const struct catalog *catalog, struct message_id id)
{
	return table_find(&catalog->contents.messages, id.uuid);
}

const struct catalog_thread *catalog_thread(const struct catalog *catalog, struct uuid id)
{
	return table_find(&catalog->contents.threads, id);
}

const struct catalog_message *const *catalog_messages(
	const struct catalog *catalog, size_t *ret_count)
{
	*ret_count = catalog->contents.messages.count;
	return (const struct catalog_message *const *)catalog->contents.by_date;
}

uint64_t catalog_new_mark(struct catalog *catalog)
{
	return ++catalog->contents.last_mark;
}

struct catalog_state catalog_state(const struct catalog *catalog)
{
	return catalog->state;
}

uint64_t catalog_account_modseq(const struct catalog *catalog)
{
	return catalog->account_modseq;
}

struct message catalog_row(const struct catalog_message *message)
{
	return (struct message){.id = message->id,
		.blob_id = message->blob_id,
		.thread_id = message->thread->id,
		.internal_date_us = message->date_us,
		.size = message->size,
		.header_length = message->header_length};
}
