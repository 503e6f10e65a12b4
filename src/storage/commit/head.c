/* Holds an account's head in memory: its state, mailboxes, subscriptions, intents, annotations and
 * the tail of its log. head_build() decodes the stored rows and checks the tail for gaps, because a
 * read that races with a commit can be torn. After a CAS, head_install() applies the same
 * mutations, so the head need not be read again. Recently trimmed log rows stay cached for a few
 * seconds. */

#include "storage/commit/head.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/sort.h"
#include "base/world.h"

/* How long trimmed rows stay cached. Age is measured in MODSEQs, which are commit times in
 * microseconds. */
#define RECENT_US (10 * US_PER_S)

void head_init(struct head *head)
{
	*head = (struct head){0};
	hash_map_init(&head->mailboxes);
	hash_map_init(&head->paths);
	hash_map_init(&head->subscriptions);
	hash_map_init(&head->intents);
	hash_map_init(&head->annotations);
}

static void free_mailbox(void *value)
{
	struct head_mailbox *mailbox = value;
	if (!mailbox)
		return;
	free(mailbox->bytes);
	free(mailbox);
}

static void free_intent(void *value)
{
	struct head_intent *intent = value;
	if (!intent)
		return;
	free(intent->bytes);
	free(intent);
}

static void free_annotation(void *value)
{
	struct head_annotation *annotation = value;
	if (!annotation)
		return;
	free(annotation->bytes);
	free(annotation);
}

void head_done(struct head *head)
{
	hash_map_free_values(&head->mailboxes, free_mailbox);
	hash_map_free_values(&head->intents, free_intent);
	hash_map_free_values(&head->annotations, free_annotation);
	hash_map_done(&head->paths);
	free(head->sorted);
	hash_map_done(&head->subscriptions);
	for (size_t i = 0; i < head->tail_count; i++)
		free(head->tail[i].bytes);
	free(head->tail);
	for (size_t i = 0; i < head->recent.count; i++)
		free(head->recent.rows[i].bytes);
	free(head->recent.rows);
	free(head->static_bytes);
	*head = (struct head){0};
}

/* Decodes a row whose slices are to outlive the operation: the bytes are copied first. */
static struct error *decode_kept(struct op *op, const struct row_type *type, struct slice value,
	void *ret_row, char **ret_bytes)
{
	char *bytes = heap_cstr(value);
	struct error *err = row_decode(op, type, slice_of(bytes, value.len), ret_row);
	if (err) {
		free(bytes);
		return err;
	}
	*ret_bytes = bytes;
	return NULL;
}

static struct error *install_static(struct op *op, struct head *head, struct slice value)
{
	struct account_static state;
	char *bytes;
	TRY(decode_kept(op, &account_static_row, value, &state, &bytes));
	free(head->static_bytes);
	head->static_bytes = bytes;
	head->state = state;
	head->exists = true;
	return NULL;
}

/* Whether `path` sorts before `name` followed by the byte `next`. */
static bool sorts_before(struct slice path, struct slice name, unsigned char next)
{
	if (path.len > name.len && slice_starts_with(path, name))
		return (unsigned char)AT(path, name.len) < next;
	return slice_compare(path, name) <= 0;
}

/* The number of live mailboxes that sort before `name` followed by the byte `next`. */
static size_t count_before(const struct head *head, struct slice name, unsigned char next)
{
	return FIRST_INDEX_WHERE(
		i, head->paths.count, !sorts_before(head->sorted[i]->row.path, name, next));
}

struct head_range head_descendants(const struct head *head, struct slice path)
{
	size_t first = count_before(head, path, '/');
	size_t count = count_before(head, path, '/' + 1) - first;
	return (struct head_range){count ? head->sorted + first : NULL, count};
}

struct head_range head_with_prefix(const struct head *head, struct slice prefix)
{
	size_t first = 0, count = 0;
	if (prefix.len)
		first = count_before(head, slice_range(prefix, 0, prefix.len - 1),
			(unsigned char)AT(prefix, prefix.len - 1));
	while (first + count < head->paths.count &&
		slice_starts_with(head->sorted[first + count]->row.path, prefix))
		count++;
	return (struct head_range){count ? head->sorted + first : NULL, count};
}

static void forget_path(struct head *head, const struct head_mailbox *mailbox)
{
	if (hash_map_find(&head->paths, mailbox->row.path) != mailbox)
		return;
	size_t after = count_before(head, mailbox->row.path, 0);
	memmove(head->sorted + after - 1, head->sorted + after,
		(head->paths.count - after) * sizeof(void *));
	hash_map_remove(&head->paths, mailbox->row.path);
}

/* Replaces a mailbox that has the same path. */
static void add_path(struct head *head, struct head_mailbox *mailbox)
{
	size_t count = head->paths.count;
	size_t at = count_before(head, mailbox->row.path, 0);
	if (hash_map_put(&head->paths, mailbox->row.path, mailbox)) {
		head->sorted[at - 1] = mailbox;
		return;
	}
	head->sorted = heap_make_room(head->sorted, count, sizeof(void *));
	memmove(head->sorted + at + 1, head->sorted + at, (count - at) * sizeof(void *));
	head->sorted[at] = mailbox;
}

static struct error *install_mailbox(
	struct op *op, struct head *head, struct slice id, struct slice value, bool is_delete)
{
	struct head_mailbox *old = hash_map_find(&head->mailboxes, id);
	if (is_delete) {
		if (old) {
			forget_path(head, old);
			free_mailbox(hash_map_remove(&head->mailboxes, id));
		}
		return NULL;
	}
	struct head_mailbox *mailbox = HEAP_NEW(struct head_mailbox);
	struct error *err =
		decode_kept(op, &account_mailbox_row, value, &mailbox->row, &mailbox->bytes);
	if (!err && !uuid_from_slice(id, &mailbox->id.uuid))
		err = op_fail(op, ERR_CORRUPT, "a mailbox row has a key of %zu bytes", id.len);
	if (err) {
		free_mailbox(mailbox);
		return err;
	}
	/* The new path is added before the old one is removed, so that a change that keeps the path
	 * moves nothing in `sorted`. */
	if (!mailbox->row.deleted_modseq)
		add_path(head, mailbox);
	if (old)
		forget_path(head, old);
	free_mailbox(hash_map_put(&head->mailboxes, id, mailbox));
	return NULL;
}

static size_t first_after(const struct log_row *rows, size_t count, uint64_t modseq)
{
	return FIRST_INDEX_WHERE(i, count, rows[i].modseq > modseq);
}

size_t head_tail_after(const struct head *head, uint64_t modseq)
{
	return first_after(head->tail, head->tail_count, modseq);
}

bool head_has_changes_after(const struct head *head, uint64_t modseq)
{
	bool has = head->state.trimmed > modseq;
	for (size_t i = head_tail_after(head, modseq); i < head->tail_count && !has; i++)
		has = head->tail[i].row.entry.len != 0;
	return has;
}

size_t head_recent_after(const struct head *head, uint64_t modseq)
{
	return first_after(head->recent.rows, head->recent.count, modseq);
}

static void remove_log(struct head *head, uint64_t modseq)
{
	size_t at = head_tail_after(head, modseq);
	if (!at || head->tail[at - 1].modseq != modseq)
		return;
	head->tail_bytes -= head->tail[at - 1].size;
	free(head->tail[at - 1].bytes);
	memmove(&head->tail[at - 1], &head->tail[at],
		(head->tail_count - at) * sizeof(struct log_row));
	head->tail_count--;
}

static struct error *install_log(
	struct op *op, struct head *head, struct slice key, struct slice value, bool is_delete)
{
	struct reader reader = reader_of(key);
	uint64_t modseq = reader_u64(&reader);
	if (!reader_is_complete(&reader))
		return op_fail(op, ERR_CORRUPT, "a log row has a key of %zu bytes", key.len);
	if (is_delete) {
		remove_log(head, modseq);
		return NULL;
	}
	struct log_row row = {.modseq = modseq, .size = value.len};
	TRY(decode_kept(op, &account_log_row, value, &row.row, &row.bytes));
	if (head->tail_count == head->tail_capacity) {
		head->tail_capacity = head->tail_capacity ? head->tail_capacity * 2 : 16;
		head->tail = heap_realloc(head->tail, head->tail_capacity * sizeof(struct log_row));
	}
	size_t at = head_tail_after(head, modseq);
	memmove(&head->tail[at + 1], &head->tail[at],
		(head->tail_count - at) * sizeof(struct log_row));
	head->tail[at] = row;
	head->tail_count++;
	head->tail_bytes += value.len;
	return NULL;
}

static struct error *install_intent(
	struct op *op, struct head *head, struct slice id, struct slice value, bool is_delete)
{
	if (is_delete) {
		free_intent(hash_map_remove(&head->intents, id));
		return NULL;
	}
	struct head_intent *intent = HEAP_NEW(struct head_intent);
	struct error *err =
		decode_kept(op, &account_intent_row, value, &intent->row, &intent->bytes);
	if (!err && !uuid_from_slice(id, &intent->operation_id))
		err = op_fail(op, ERR_CORRUPT, "an intent row has a key of %zu bytes", id.len);
	if (err) {
		free_intent(intent);
		return err;
	}
	free_intent(hash_map_put(&head->intents, id, intent));
	return NULL;
}

static struct error *install_annotation(
	struct op *op, struct head *head, struct slice id, struct slice value, bool is_delete)
{
	if (is_delete) {
		free_annotation(hash_map_remove(&head->annotations, id));
		return NULL;
	}
	if (id.len < sizeof(struct uuid))
		return op_fail(op, ERR_CORRUPT, "an annotation has a key of %zu bytes", id.len);
	struct head_annotation *annotation = HEAP_NEW(struct head_annotation);
	/* One allocation holds the value and then the key. */
	annotation->bytes = heap_realloc(NULL, value.len + id.len);
	COPY_BYTES(annotation->bytes, value.len, value);
	COPY_BYTES(annotation->bytes + value.len, id.len, id);
	annotation->key = slice_of(annotation->bytes + value.len, id.len);
	struct error *err = row_decode(op, &account_annotation_row,
		slice_of(annotation->bytes, value.len), &annotation->row);
	if (err) {
		free_annotation(annotation);
		return err;
	}
	free_annotation(hash_map_put(&head->annotations, id, annotation));
	return NULL;
}

static struct error *install_row(
	struct op *op, struct head *head, struct slice key, struct slice value, bool is_delete)
{
	if (!key.len)
		return install_static(op, head, value);
	struct slice id = slice_from(key, 1);
	switch ((enum account_row_kind)AT(key, 0)) {
	case ACCOUNT_MAILBOX:
		return install_mailbox(op, head, id, value, is_delete);
	case ACCOUNT_LOG:
		return install_log(op, head, id, value, is_delete);
	case ACCOUNT_INTENT:
		return install_intent(op, head, id, value, is_delete);
	case ACCOUNT_SUBSCRIPTION:
		if (is_delete)
			hash_map_remove(&head->subscriptions, id);
		else
			hash_map_put(&head->subscriptions, id, head);
		return NULL;
	case ACCOUNT_ANNOTATION:
		return install_annotation(op, head, id, value, is_delete);
	}
	return op_fail(op, ERR_CORRUPT, "an account has a row of kind %d", AT(key, 0));
}

/* Checks that the log runs without a gap from `trimmed` to the account's MODSEQ. A read that races
 * with a commit can see the new MODSEQ without its rows. */
static struct error *check_whole(struct op *op, const struct head *head)
{
	if (!head->exists || is_planted(BUG_TORN_HEAD))
		return NULL;
	const struct account_static *state = &head->state;
	uint64_t newest = head->tail_count ? head->tail[head->tail_count - 1].modseq : 0;
	if (newest != state->modseq)
		return op_fail(op, ERR_CORRUPT,
			"the log ends at MODSEQ %llu, but the account is at %llu",
			(unsigned long long)newest, (unsigned long long)state->modseq);
	size_t first = head_tail_after(head, state->trimmed);
	if (first < head->tail_count && head->tail[first].row.previous > state->trimmed)
		return op_fail(op, ERR_CORRUPT, "the log has a gap before %llu",
			(unsigned long long)head->tail[first].modseq);
	for (size_t i = first + 1; i < head->tail_count; i++)
		if (head->tail[i].row.previous != head->tail[i - 1].modseq)
			return op_fail(op, ERR_CORRUPT, "the log has a gap before %llu",
				(unsigned long long)head->tail[i].modseq);
	return NULL;
}

struct error *head_load(struct op *op, struct engine *engine, struct slice partition,
	enum read_level level, struct head *head)
{
	struct engine_rows rows;
	TRY(engine_scan(engine, op, &account_table, partition, SLICE_NONE, SLICE_NONE, SIZE_MAX,
		false, level, &rows));
	return head_build(op, &rows, head);
}

struct error *head_build(struct op *op, const struct engine_rows *rows, struct head *head)
{
	head_done(head);
	head_init(head);
	struct error *err = NULL;
	for (size_t i = 0; i < rows->count && !err; i++)
		err = install_row(op, head, rows->rows[i].key, rows->rows[i].value, false);
	if (!err)
		err = check_whole(op, head);
	if (err) {
		head_done(head);
		head_init(head);
		return err;
	}
	/* Deleted rows at or below `trimmed` can reappear in a replicated store. They are not part
	 * of the tail. */
	while (head->tail_count && head->tail[0].modseq <= head->state.trimmed)
		remove_log(head, head->tail[0].modseq);
	head->is_loaded = true;
	return NULL;
}

static void add_rows(struct arena *arena, const struct hash_map *map, enum account_row_kind kind,
	size_t row_offset, struct engine_rows *out)
{
	/* The head keeps only the names of subscriptions, so each gets this constant row. */
	static const struct account_subscription subscription = {.modseq = 1};
	struct hash_cursor cursor = {0};
	struct slice id;
	void *value;
	while (hash_map_next(map, &cursor, &id, &value))
		out->rows[out->count++] = (struct engine_row){
			.key = key_account_row(arena, kind, id),
			.value = row_encode_in(arena, account_table.rows[kind],
				kind == ACCOUNT_SUBSCRIPTION ? (const void *)&subscription
							     : (const char *)value + row_offset)};
}

struct engine_rows head_rows(
	struct arena *arena, const struct head *head, const struct account_static *state)
{
	struct engine_rows out = {
		.rows = ARENA_ARRAY(arena, struct engine_row,
			1 + head->mailboxes.count + head->subscriptions.count +
				head->intents.count + head->annotations.count + head->tail_count)};
	out.rows[out.count++].value = row_encode_in(arena, &account_static_row, state);
	add_rows(
		arena, &head->mailboxes, ACCOUNT_MAILBOX, offsetof(struct head_mailbox, row), &out);
	add_rows(arena, &head->intents, ACCOUNT_INTENT, offsetof(struct head_intent, row), &out);
	add_rows(arena, &head->subscriptions, ACCOUNT_SUBSCRIPTION, 0, &out);
	add_rows(arena, &head->annotations, ACCOUNT_ANNOTATION,
		offsetof(struct head_annotation, row), &out);
	for (size_t i = 0; i < head->tail_count; i++)
		out.rows[out.count++] = (struct engine_row){
			.key = key_account_log(arena, head->tail[i].modseq),
			.value = row_encode_in(arena, &account_log_row, &head->tail[i].row)};
	return out;
}

struct error *head_install(
	struct op *op, struct head *head, const struct mutation *mutations, size_t count)
{
	for (size_t i = 0; i < count; i++)
		TRY(install_row(
			op, head, mutations[i].key, mutations[i].value, mutations[i].is_delete));
	head->is_loaded = true;
	return NULL;
}

static void move_to_recent(struct head *head, size_t count)
{
	struct recent_log *recent = &head->recent;
	if (!count)
		return;
	recent->rows = heap_realloc(recent->rows, (recent->count + count) * sizeof(struct log_row));
	for (size_t i = 0; i < count; i++) {
		recent->rows[recent->count++] = head->tail[i];
		recent->bytes += head->tail[i].size;
		head->tail_bytes -= head->tail[i].size;
	}
	head->tail_count -= count;
	memmove(head->tail, head->tail + count, head->tail_count * sizeof(struct log_row));
}

void head_keep_recent(
	struct head *head, const struct account_static *next, size_t most_rows, size_t most_bytes)
{
	struct recent_log *recent = &head->recent;
	size_t gone = 0;
	move_to_recent(head, head_tail_after(head, next->trimmed));
	while (recent->count && (recent->count > most_rows || recent->bytes > most_bytes ||
					recent->rows[gone].modseq + RECENT_US < next->modseq)) {
		recent->bytes -= recent->rows[gone].size;
		recent->count--;
		free(recent->rows[gone++].bytes);
	}
	if (!recent->count) {
		free(recent->rows);
		recent->rows = NULL;
	} else if (gone) {
		memmove(recent->rows, recent->rows + gone, recent->count * sizeof(struct log_row));
	}
}

void head_inherit_recent(struct head *head, struct head *old)
{
	if (head->state.trimmed != old->state.trimmed || !epoch_equal(head->epoch, old->epoch))
		return;
	head->recent = old->recent;
	old->recent = (struct recent_log){0};
}

const struct head_mailbox *head_mailbox(const struct head *head, struct mailbox_id id)
{
	return hash_map_find(&head->mailboxes, ID_SLICE(id));
}

const struct head_mailbox *head_mailbox_at(const struct head *head, struct slice path)
{
	return hash_map_find(&head->paths, path);
}

const struct log_row *head_find_operation(const struct head *head, struct uuid operation_id)
{
	for (size_t i = head->tail_count; i-- > 0;)
		if (uuid_equal(head->tail[i].row.operation_id, operation_id))
			return &head->tail[i];
	return NULL;
}
