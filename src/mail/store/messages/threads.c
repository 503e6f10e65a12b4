/* Assigns thread ids: see threads.h. */

#include "mail/store/messages/threads.h"

#include <xxhash.h>

#include "base/keyed_hash.h"
#include "format/imap/base_subject.h"
#include "format/search/envelope_texts.h"
#include "mail/model/log_entry.h"
#include "storage/schema/listing.h"

#define LABEL_BYTES_MAX 24
#define LABELS_MAX 16

/* Returns the length of a leading "AW:", "Automatic reply:", "(EXT)" or "***SPAM***"; 0 if there is
 * none. */
static size_t leading_label(struct slice subject)
{
	static const struct slice wide_colon = SLICE_INIT("\xef\xbc\x9a");
	struct slice start = slice_range(subject, 0, LABEL_BYTES_MAX);
	size_t opener = slice_find_char(SLICE("*({<"), AT(subject, 0)), end = 0;
	if (opener < 4) {
		while (end < start.len && AT(start, end) == AT(subject, 0))
			end++;
		end += slice_find_char(slice_from(start, end), "*)}>"[opener]);
		if (end >= start.len)
			return 0;
		while (end < subject.len && AT(subject, end) == "*)}>"[opener])
			end++;
		return end;
	}
	end = slice_find(start, wide_colon);
	if (end < slice_find_char(start, ':'))
		return end + wide_colon.len;
	end = slice_find_char(start, ':');
	/* A colon in a time of day does not end a label. */
	return end && end < start.len && !ascii_is_digit(AT(start, end - 1)) ? end + 1 : 0;
}

/* Removes a leading label or else a trailing "[tag]", because RFC 5256 knows only English prefixes.
 * Messages join a thread only if they also share a msg-id, so any short label may be removed. A
 * subject is returned unchanged if it has no label, or nothing but a label. */
static struct slice without_label(struct arena *arena, struct slice base)
{
	bool is_reply;
	if (!base.len)
		return base;
	struct slice rest = slice_from(base, leading_label(base));
	const char *tag = memrchr(base.ptr, '[', base.len);
	if (rest.len == base.len && tag && slice_ends_with(base, SLICE("]")))
		rest.len = (size_t)(tag - base.ptr);
	rest = rest.len < base.len ? base_subject(arena, rest, &is_reply) : base;
	return rest.len ? rest : base;
}

/* Thread keys are stored, so neither this hash nor the msg-id hash may ever change. White space and
 * ASCII case are ignored. */
static uint64_t subject_hash(struct arena *arena, struct slice base)
{
	char *folded = arena_alloc(arena, base.len + 1);
	size_t length = 0;
	for (size_t i = 0; i < base.len; i++) {
		char c = AT(base, i);
		if (c != ' ' && c != '\t')
			folded[length++] = c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
	}
	return XXH64(folded, length, 0);
}

static void add_key(struct thread_candidate *candidate, uint64_t id_hash, uint64_t subject)
{
	/* The subject alone chooses the shard, so one request reads the keys of a usual message. */
	uint64_t key = (id_hash - id_hash % THREAD_SHARDS) ^ subject;
	for (size_t i = 0; i < candidate->key_count; i++)
		if (candidate->keys[i] == key)
			return;
	if (id_hash && candidate->key_count < THREAD_KEYS_MAX)
		candidate->keys[candidate->key_count++] = key;
}

void thread_candidate_init(struct arena *arena, struct message_id message,
	const struct message_summary *summary, struct thread_candidate *ret_candidate)
{
	struct slice rest = summary->references;
	struct slice id;
	*ret_candidate = (struct thread_candidate){.message = message};
	if (!summary->message_id_hash && !rest.len)
		return;
	/* Keys are made from the subject with all its labels, without the first, and without any.
	 * Earlier releases stored only the first form, which may equal the second form of a
	 * reply. */
	bool is_reply;
	struct slice whole =
		base_subject(arena, envelope_subject(arena, summary->envelope), &is_reply);
	struct slice shorter = without_label(arena, whole), bare = shorter;
	for (size_t i = 0, before = whole.len; i < LABELS_MAX && bare.len < before; i++) {
		before = bare.len;
		bare = without_label(arena, bare);
	}
	const uint64_t subjects[] = {subject_hash(arena, whole), subject_hash(arena, shorter),
		subject_hash(arena, bare)};
	add_key(ret_candidate, summary->message_id_hash, subjects[0]);
	add_key(ret_candidate, summary->message_id_hash, subjects[2]);
	while (ret_candidate->key_count < THREAD_KEYS_MAX && slice_split(&rest, ' ', &id))
		for (size_t i = 0; i < ARRAY_SIZE(subjects); i++)
			add_key(ret_candidate, message_id_hash(id), subjects[i]);
}

static struct error *copy_applied(struct op *op, const struct head *head, void *context)
{
	*(uint64_t *)context = head_applied(head);
	return NULL;
}

/* Hashes a thread key with the store's secret, in such a way that keys of one shard still share a
 * shard. */
static uint64_t keyed(uint64_t key)
{
	return keyed_hash_u64(key) / THREAD_SHARDS * THREAD_SHARDS +
	       (key + keyed_hash_u64(0)) % THREAD_SHARDS;
}

static void add_reads(
	struct arena *arena, struct account_id account, bool is_keyed, struct thread_lookup *lookup)
{
	for (size_t i = 0; i < lookup->count; i++)
		for (size_t k = 0; k < lookup->candidates[i].key_count; k++) {
			const uint64_t plain = lookup->candidates[i].keys[k];
			const uint64_t key = is_keyed ? keyed(plain) : plain;
			lookup->reads[lookup->read_count++] =
				(struct engine_read){.table = &thread_key_table,
					.partition = key_thread_shard(arena, account, key),
					.key = key_u64_row(arena, key)};
		}
}

struct error *thread_lookup_begin(struct op *op, struct commit *commit, struct account_id account,
	struct thread_candidate *candidates, size_t count, struct thread_lookup *ret_lookup)
{
	struct arena *arena = &op->arena;
	size_t keys = 0;
	for (size_t i = 0; i < count; i++)
		keys += candidates[i].key_count;
	const bool is_keyed = keyed_hash_has_secret();
	*ret_lookup = (struct thread_lookup){.candidates = candidates,
		.count = count,
		.reads = ARENA_ARRAY(arena, struct engine_read, 2 * keys + 1),
		.unkeyed_from = is_keyed ? keys : 0};
	add_reads(arena, account, is_keyed, ret_lookup);
	if (is_keyed)
		add_reads(arena, account, false, ret_lookup);
	/* `applied` is read before the rows, so that no commit falls between the rows and the
	 * log. */
	return keys ? commit_read_cached(op, commit, account, copy_applied, &ret_lookup->applied)
		    : NULL;
}

/* A thread key and the thread that it leads to. There is one for each row that is read. */
struct known_key {
	struct slice key;      /* in the log's encoding */
	struct uuid thread_id; /* nil: none */
};

static void learn(struct known_key *known, size_t count, struct slice key, struct uuid thread_id)
{
	for (size_t i = 0; i < count; i++)
		if (slice_equal(known[i].key, key))
			known[i].thread_id = thread_id;
}

static struct error *learn_from_entry(
	struct op *op, struct known_key *known, size_t count, struct slice entry)
{
	/* Skip an entry whose bytes contain none of the keys. That search is cheaper than decoding
	 * the entry, unless there are many keys. */
	bool may_match = count > THREAD_KEYS_MAX;
	for (size_t i = 0; i < count && !may_match; i++)
		may_match = slice_find(entry, known[i].key) < entry.len;
	if (!may_match || !entry.len)
		return NULL;
	struct log_reader log = log_entry_read(op, entry);
	struct log_item item;
	while (log_reader_next(&log, &item))
		for (struct reader keys = reader_of(item.thread_keys); keys.rest.len;)
			learn(known, count, reader_bytes(&keys, sizeof(uint64_t)),
				item.row.thread_id);
	return log.err;
}

static struct error *list_thread_keys(struct op *op, const struct log_row *row, struct buf *out)
{
	struct log_reader log = log_entry_read(op, row->row.entry);
	struct log_item item;
	while (row->row.entry.len && log_reader_next(&log, &item))
		for (struct reader keys = reader_of(item.thread_keys); keys.rest.len;)
			buf_slice(out, reader_bytes(&keys, sizeof(uint64_t)));
	return row->row.entry.len ? log.err : NULL;
}

static struct error *find_known(struct op *op, struct engine *engine, struct commit_plan *plan,
	struct thread_lookup *lookup, struct known_key *known)
{
	const struct head *head = plan_head(plan);
	struct log_row *rows;
	size_t count;
	struct slice *keys = ARENA_ARRAY(&op->arena, struct slice, lookup->read_count);
	/* Reading the rows again is cheaper than reading the log that was trimmed since. */
	if (head_log_floor(head) > lookup->applied && head->state.applied > lookup->applied) {
		TRY(engine_get_many(engine, op, lookup->reads, lookup->read_count, READ_NORMAL));
		lookup->applied = head->state.applied;
	}
	for (size_t i = 0; i < lookup->read_count; i++) {
		const struct engine_read *read = &lookup->reads[i];
		struct thread_pointer row = {0};
		/* A damaged row splits a thread at worst, and must not stop the delivery. */
		if (read->found && !read->row.is_damaged)
			TRY(row_decode(op, &thread_pointer_row, read->row.value, &row));
		known[i] = (struct known_key){slice_from(read->key, 1), row.thread_id};
		keys[i] = known[i].key;
	}
	TRY(plan_log_with_keys(op, plan, lookup->applied, list_thread_keys, keys,
		lookup->read_count, &rows, &count));
	for (size_t i = 0; i < count; i++)
		TRY(learn_from_entry(op, known, lookup->read_count, rows[i].row.entry));
	for (size_t i = 0; i < lookup->unkeyed_from; i++)
		if (uuid_is_nil(known[i].thread_id))
			known[i].thread_id = known[lookup->unkeyed_from + i].thread_id;
	return NULL;
}

struct error *plan_threads(struct op *op, struct engine *engine, struct commit_plan *plan,
	struct thread_lookup *lookup)
{
	struct known_key *known = ARENA_ARRAY(&op->arena, struct known_key, lookup->read_count + 1);
	const struct known_key *own = known;
	if (lookup->read_count)
		TRY(find_known(op, engine, plan, lookup, known));
	for (size_t i = 0; i < lookup->count; i++) {
		struct thread_candidate *candidate = &lookup->candidates[i];
		struct buf new_keys = buf_in(&op->arena);
		/* The thread of the first known key wins, and the unknown keys are pointed to it.
		 * So another copy of an old message gets the same thread id whenever the upgrade
		 * task reaches it. */
		candidate->thread_id = candidate->message.uuid;
		for (size_t k = candidate->key_count; k-- > 0;)
			if (!uuid_is_nil(own[k].thread_id))
				candidate->thread_id = own[k].thread_id;
		for (size_t k = 0; k < candidate->key_count; k++)
			if (uuid_is_nil(own[k].thread_id)) {
				buf_append(&new_keys, own[k].key);
				learn(known, lookup->read_count, own[k].key, candidate->thread_id);
			}
		candidate->new_keys = buf_as_slice(&new_keys);
		own += candidate->key_count;
	}
	return NULL;
}
