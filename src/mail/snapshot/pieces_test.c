/* UID sets, snapshots and map chunks against plain arrays, with random changes. */

#include "testing/test.h"

#include "base/random.h"
#include "mail/snapshot/map.h"

#define UIDS 4000

static void a_uid_set_is_what_was_added(void **state)
{
	AUTO_OP(op, "test");
	for (int round = 0; round < 50; round++) {
		static bool in[UIDS + 2];
		memset(in, 0, sizeof(in));
		struct uid_set set = {.arena = &op.arena};
		for (int i = 0; i < 60; i++) {
			uint32_t first = 1 + (uint32_t)random_below(UIDS);
			uint32_t last = first + (uint32_t)random_below(9);
			last = MIN_OF(last, (uint32_t)UIDS);
			uid_set_add_range(&set, i % 2 ? first : last, i % 2 ? last : first);
			for (uint32_t uid = first; uid <= last; uid++)
				in[uid] = true;
		}
		uint64_t count = 0;
		for (uint32_t uid = 0; uid <= UIDS; uid++) {
			assert_int_equal(uid_set_contains(&set, uid), in[uid]);
			count += in[uid];
		}
		assert_int_equal(uid_set_size(&set), count);
		for (uint32_t uid = UIDS + 1, next = 0; uid-- > 0;) {
			next = in[uid] ? uid : next;
			assert_int_equal(uid_set_from(&set, uid), next);
		}
		for (size_t i = 1; i < set.count; i++)
			assert_true(set.ranges[i].first > set.ranges[i - 1].last + 1);
		struct buf bytes = buf_in(&op.arena);
		uid_set_encode(&set, &bytes);
		struct reader reader = reader_of(buf_as_slice(&bytes));
		struct uid_set again;
		assert_true(uid_set_decode(&op.arena, &reader, &again));
		assert_true(reader_is_complete(&reader));
		assert_int_equal(again.count, set.count);
	}
}

/* Small and large sets are merged by different code. */
static void two_uid_sets_become_one(void **state)
{
	AUTO_OP(op, "test");
	for (int round = 0; round < 40; round++) {
		static bool in[UIDS + 2];
		memset(in, 0, sizeof(in));
		struct uid_set sets[2] = {{.arena = &op.arena}, {.arena = &op.arena}};
		for (uint64_t i = random_below(1000); i > 0; i--) {
			uint32_t uid = 1 + (uint32_t)random_below(UIDS);
			uid_set_add(&sets[random_below(2)], uid);
			in[uid] = true;
		}
		uid_set_add_all(&sets[0], &sets[1]);
		for (uint32_t uid = 0; uid <= UIDS; uid++)
			assert_int_equal(uid_set_contains(&sets[0], uid), in[uid]);
		for (size_t i = 1; i < sets[0].count; i++)
			assert_true(sets[0].ranges[i].first > sets[0].ranges[i - 1].last + 1);
	}
}

static void a_uid_set_prints_as_imap_wants_it(void **state)
{
	AUTO_OP(op, "test");
	struct uid_set set = {.arena = &op.arena};
	struct buf text = buf_in(&op.arena);
	uid_set_add_range(&set, 7, 9);
	uid_set_add(&set, 1);
	uid_set_add(&set, 3);
	uid_set_add(&set, 2);
	uid_set_add(&set, 5);
	uid_set_add(&set, UINT32_MAX);
	uid_set_print(&set, &text);
	assert_true(slice_equal(buf_as_slice(&text), SLICE("1:3,5,7:9,4294967295")));
}

struct model {
	bool exists;
	uint16_t flags;
	struct keyword_set keywords;
	uint64_t modseq;
};

static struct model model[UIDS + 1];

static void change_at_random(struct snapshot_builder *builder, uint64_t modseq)
{
	uint32_t uid = 1 + (uint32_t)random_below(UIDS);
	if (random_below(4) == 0) {
		builder_remove(builder, uid);
		model[uid].exists = false;
		return;
	}
	model[uid] = (struct model){
		.exists = true, .flags = (uint16_t)random_below(32), .modseq = modseq};
	if (random_below(3) == 0)
		keyword_set_add(&model[uid].keywords, (unsigned)random_below(KEYWORDS_MAX));
	builder_put(builder, uid, model[uid].flags, &model[uid].keywords, modseq);
}

static void compare(const struct snapshot *snapshot)
{
	uint32_t position = 0;
	uint64_t sum = 0;
	for (uint32_t uid = 1; uid <= UIDS; uid++) {
		struct snapshot_message message;
		uint32_t found;
		assert_int_equal(snapshot_find(snapshot, uid, &found, &message), model[uid].exists);
		if (!model[uid].exists)
			continue;
		assert_int_equal(found, position);
		assert_int_equal(message.flags, model[uid].flags);
		assert_true(message.modseq == model[uid].modseq);
		assert_true(keyword_set_equal(
			snapshot_keywords(snapshot, &message), &model[uid].keywords));
		assert_int_equal(snapshot_at(snapshot, position).uid, uid);
		assert_int_equal(snapshot_next_deleted(snapshot, position),
			message.flags & FLAG_DELETED
				? position
				: snapshot_next_deleted(snapshot, position + 1));
		position++;
		sum += uid;
		assert_int_equal(snapshot_uid_sum(snapshot, position), sum);
	}
	assert_int_equal(snapshot_count(snapshot), position);
}

static struct snapshot *finish(struct op *op, struct snapshot_builder *builder)
{
	struct account_mailbox row = {.uidvalidity = 1, .uidnext = UIDS + 1};
	struct snapshot *snapshot;
	assert_null(builder_finish(op, builder, (struct mailbox_id){0}, &row, 1, &snapshot));
	return snapshot;
}

/* The expunged messages must appear as they were before. */
static void compare_with_expunged(const struct snapshot *last, const struct snapshot *next,
	const struct model *before, const struct uid_set *expunged)
{
	static struct model after[UIDS + 1];
	memcpy(after, model, sizeof(model));
	for (uint32_t uid = 1; uid <= UIDS; uid++)
		if (!model[uid].exists)
			model[uid] = before[uid];
	struct snapshot *mixed = snapshot_with_expunged(next, last, expunged);
	compare(mixed);
	snapshot_unref(mixed);
	memcpy(model, after, sizeof(model));
}

static void a_chain_of_snapshots_holds_what_was_changed(void **state)
{
	AUTO_OP(op, "test");
	struct snapshot_builder builder;
	memset(model, 0, sizeof(model));
	builder_begin(&builder, NULL);
	struct snapshot *last = finish(&op, &builder);
	for (uint64_t round = 1; round <= 40; round++) {
		static struct model before[UIDS + 1];
		memcpy(before, model, sizeof(model));
		builder_begin(&builder, last);
		for (int i = 0; i < 200; i++)
			change_at_random(&builder, round * 1000 + (uint64_t)i);
		struct snapshot *next = finish(&op, &builder);
		compare(next);
		struct snapshot_difference difference;
		snapshot_diff(&op.arena, last, next, &difference);
		for (uint32_t uid = 1; uid <= UIDS; uid++) {
			bool stayed = before[uid].exists && model[uid].exists;
			assert_int_equal(uid_set_contains(&difference.expunged, uid),
				before[uid].exists && !model[uid].exists);
			assert_int_equal(uid_set_contains(&difference.added, uid),
				!before[uid].exists && model[uid].exists);
			assert_int_equal(uid_set_contains(&difference.changed, uid),
				stayed && before[uid].modseq != model[uid].modseq);
		}
		compare_with_expunged(last, next, before, &difference.expunged);
		snapshot_unref(last);
		last = next;
	}
	snapshot_unref(last);
}

static void removals_copy_their_block_once(void **state)
{
	AUTO_OP(op, "test");
	struct snapshot_builder builder;
	builder_begin(&builder, NULL);
	for (uint32_t uid = 1; uid <= 50; uid++)
		builder_put(&builder, uid, 0, &(struct keyword_set){0}, 1);
	struct snapshot *before = finish(&op, &builder);

	size_t copies = 0;
	builder_begin(&builder, before);
	for (uint32_t uid = 2; uid <= 50; uid += 2) {
		const uintptr_t block = (uintptr_t)builder.blocks[0];
		builder_remove(&builder, uid);
		copies += (uintptr_t)builder.blocks[0] != block;
	}
	assert_int_equal(copies, 1);
	struct snapshot *after = finish(&op, &builder);
	assert_int_equal(snapshot_at(before, 24).uid, 25);
	assert_int_equal(snapshot_at(after, 24).uid, 49);
	snapshot_unref(before);
	snapshot_unref(after);
}

static void a_map_chunk_comes_back_as_it_was(void **state)
{
	AUTO_OP(op, "test");
	struct snapshot_builder builder;
	struct snapshot_builder again;
	memset(model, 0, sizeof(model));
	builder_begin(&builder, NULL);
	for (int i = 0; i < 6000; i++)
		change_at_random(&builder, 1700000000000000 + random_below(1000000));
	struct slice bytes = map_encode_chunk(&op, &builder, 0);
	builder_begin(&again, NULL);
	assert_null(map_decode_chunk(&op, bytes, 0, &again));
	struct snapshot *snapshot = finish(&op, &again);
	compare(snapshot);
	snapshot_unref(snapshot);
	builder_drop(&builder);
}

static void a_map_chunk_of_short_runs_fills_its_blocks(void **state)
{
	AUTO_OP(op, "test");
	const struct keyword_set none = {0};
	struct snapshot_builder builder;
	struct snapshot_builder again;
	memset(model, 0, sizeof(model));
	builder_begin(&builder, NULL);
	for (uint32_t uid = 1; uid <= UIDS; uid++)
		if (uid % 5 > 1) {
			model[uid] = (struct model){.exists = true,
				.flags = uid % 7 ? FLAG_SEEN : 0,
				.modseq = uid / 2 + 1};
			builder_put(&builder, uid, model[uid].flags, &none, model[uid].modseq);
		}
	builder_begin(&again, NULL);
	assert_null(map_decode_chunk(&op, map_encode_chunk(&op, &builder, 0), 0, &again));
	assert_int_equal(again.block_count, (UIDS * 3 / 5 + BLOCK_MESSAGES - 1) / BLOCK_MESSAGES);
	struct snapshot *snapshot = finish(&op, &again);
	compare(snapshot);
	snapshot_unref(snapshot);
	builder_drop(&builder);
}

static struct snapshot *read_back(struct op *op, const struct snapshot_builder *written)
{
	struct snapshot_builder builder;
	builder_begin(&builder, NULL);
	assert_null(map_decode_chunk(op, map_encode_chunk(op, written, 0), 0, &builder));
	return finish(op, &builder);
}

static void set_flags(struct snapshot_builder *builder, uint32_t uid, uint16_t flags)
{
	const struct keyword_set none = {0};
	builder_put(builder, uid, flags, &none, uid);
}

/* A block whose messages are all seen is skipped, but only until one of them changes. */
static void the_first_unseen_message_of_a_map_is_found(void **state)
{
	AUTO_OP(op, "test");
	struct snapshot_builder builder;
	builder_begin(&builder, NULL);
	for (uint32_t uid = 1; uid <= UIDS; uid++)
		set_flags(&builder, uid, FLAG_SEEN);
	struct snapshot *seen = read_back(&op, &builder);
	assert_int_equal(snapshot_first_unseen(seen), UIDS);
	set_flags(&builder, UIDS - 1, FLAG_FLAGGED);
	struct snapshot *snapshot = read_back(&op, &builder);
	assert_int_equal(snapshot_first_unseen(snapshot), UIDS - 2);
	snapshot_unref(snapshot);
	builder_drop(&builder);

	builder_begin(&builder, seen);
	set_flags(&builder, 2000, 0);
	snapshot = finish(&op, &builder);
	assert_int_equal(snapshot_first_unseen(snapshot), 1999);
	assert_int_equal(snapshot_first_unseen(seen), UIDS);
	snapshot_unref(snapshot);
	snapshot_unref(seen);
}

static void a_deleted_message_is_found_without_opening_other_blocks(void **state)
{
	AUTO_OP(op, "test");
	struct snapshot_builder builder;
	builder_begin(&builder, NULL);
	for (uint32_t uid = 1; uid <= UIDS; uid++)
		set_flags(&builder, uid, uid == 2000 ? FLAG_DELETED : FLAG_SEEN);
	struct snapshot *loaded = read_back(&op, &builder);
	builder_drop(&builder);

	assert_int_equal(snapshot_next_deleted(loaded, 0), 1999);
	assert_int_equal(snapshot_next_deleted(loaded, 2000), UIDS);
	for (size_t i = 0; i < loaded->block_count; i++)
		assert_int_equal(loaded->blocks[i]->is_packed, i != 1999 / BLOCK_MESSAGES);

	builder_begin(&builder, loaded);
	set_flags(&builder, 5, FLAG_DELETED);
	struct snapshot *changed = finish(&op, &builder);
	assert_int_equal(snapshot_next_deleted(changed, 0), 4);
	snapshot_unref(changed);
	snapshot_unref(loaded);
}

static void *read_all(void *argument)
{
	const struct snapshot *snapshot = argument;
	for (uint32_t position = 0; position < UIDS; position++)
		if (snapshot_at(snapshot, position).modseq != position + 1)
			return argument;
	return NULL;
}

static void sessions_unpack_the_same_snapshot_at_once(void **state)
{
	AUTO_OP(op, "test");
	struct snapshot_builder builder;
	builder_begin(&builder, NULL);
	for (uint32_t uid = 1; uid <= UIDS; uid++)
		set_flags(&builder, uid, 0);
	for (int round = 0; round < 20; round++) {
		struct snapshot *snapshot = read_back(&op, &builder);
		pthread_t threads[4];
		for (size_t i = 0; i < ARRAY_SIZE(threads); i++)
			thread_start(&threads[i], "reader", read_all, snapshot);
		for (size_t i = 0; i < ARRAY_SIZE(threads); i++) {
			void *failed;
			pthread_join(threads[i], &failed);
			assert_null(failed);
		}
		snapshot_unref(snapshot);
	}
	builder_drop(&builder);
}

/* A chunk is validated when it is read, so that unpacking it later cannot fail. */
static void a_map_chunk_without_all_mod_sequences_is_refused(void **state)
{
	AUTO_OP(op, "test");
	struct snapshot_builder builder;
	builder_begin(&builder, NULL);
	for (uint32_t uid = 1; uid <= 20; uid++)
		set_flags(&builder, uid, 0);
	struct slice bytes = arena_dup(&op.arena, map_encode_chunk(&op, &builder, 0));
	char *length = (char *)bytes.ptr + bytes.len - 21;
	assert_int_equal(*length, 20);
	*length = 19;
	assert_non_null(map_decode_chunk(&op, slice_range(bytes, 0, bytes.len - 1), 0, &builder));
	*length = 20;
	length[20] = (char)0x82;
	assert_non_null(map_decode_chunk(&op, bytes, 0, &builder));
	builder_drop(&builder);
}

/* The stored format must not change. */
static void a_map_chunk_keeps_its_form(void **state)
{
	AUTO_OP(op, "test");
	static const uint8_t stored[] = {1, 2, 1, 3, 0xfb, 0xff, 3, 1, /* 1:3 and 65535 exist */
		1, 2, 2, 0, 0, 0, 0,                                   /* 2:3 are seen */
		1, 7, 1, 0xff, 0xff, 3, 1,                             /* 65535 has keyword 7 */
		4, 10, 0, 8, 3};                                       /* MODSEQs 5, 5, 9, 7 */
	const struct keyword_set none = {0};
	const struct keyword_set seventh = {.bits = {1 << 7}};
	struct snapshot_builder builder;
	builder_begin(&builder, NULL);
	builder_put(&builder, 1, 0, &none, 5);
	builder_put(&builder, 2, FLAG_SEEN, &none, 5);
	builder_put(&builder, 3, FLAG_SEEN, &none, 9);
	builder_put(&builder, 65535, 0, &seventh, 7);
	struct slice bytes = map_encode_chunk(&op, &builder, 0);
	assert_int_equal(bytes.len, sizeof(stored));
	assert_memory_equal(bytes.ptr, stored, sizeof(stored));
	builder_drop(&builder);
}

static void a_million_messages_take_sixteen_bytes_each(void **state)
{
	AUTO_OP(op, "test");
	const struct keyword_set none = {0};
	struct snapshot_builder builder;
	builder_begin(&builder, NULL);
	for (uint32_t uid = 1; uid <= 1000000; uid++)
		builder_put(&builder, uid, 0, &none, uid);
	struct snapshot *snapshot = finish(&op, &builder);
	assert_int_equal(snapshot_count(snapshot), 1000000);
	assert_true(snapshot_memory(snapshot) <= (size_t)16 * 1000000);
	snapshot_unref(snapshot);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_uid_set_is_what_was_added),
		cmocka_unit_test(two_uid_sets_become_one),
		cmocka_unit_test(a_uid_set_prints_as_imap_wants_it),
		cmocka_unit_test(a_chain_of_snapshots_holds_what_was_changed),
		cmocka_unit_test(removals_copy_their_block_once),
		cmocka_unit_test(a_map_chunk_comes_back_as_it_was),
		cmocka_unit_test(a_map_chunk_of_short_runs_fills_its_blocks),
		cmocka_unit_test(the_first_unseen_message_of_a_map_is_found),
		cmocka_unit_test(a_deleted_message_is_found_without_opening_other_blocks),
		cmocka_unit_test(sessions_unpack_the_same_snapshot_at_once),
		cmocka_unit_test(a_map_chunk_without_all_mod_sequences_is_refused),
		cmocka_unit_test(a_map_chunk_keeps_its_form),
		cmocka_unit_test(a_million_messages_take_sixteen_bytes_each),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
