#include <stdlib.h>
#include <unistd.h>

#include "base/metric.h"
#include "node/steps.h"
#include "testing/test.h"

#include "base/buf.h"
#include "base/clock.h"
#include "base/due_queue.h"
#include "base/hash_map.h"
#include "base/op.h"
#include "base/random.h"
#include "base/secret_file.h"
#include "base/setting.h"
#include "base/uuid.h"

static void a_reader_reads_what_a_buf_wrote(void **state)
{
	struct buf buf = buf_heap();
	buf_u8(&buf, 7);
	buf_u16(&buf, 0xabcd);
	buf_u32(&buf, 0xdeadbeef);
	buf_u64(&buf, UINT64_MAX);
	buf_varint(&buf, 0);
	buf_varint(&buf, 127);
	buf_varint(&buf, 128);
	buf_varint(&buf, UINT64_MAX);
	buf_slice(&buf, SLICE("holdfast"));

	struct reader reader = reader_of(buf_as_slice(&buf));
	assert_int_equal(reader_u8(&reader), 7);
	assert_int_equal(reader_u16(&reader), 0xabcd);
	assert_int_equal(reader_u32(&reader), 0xdeadbeef);
	assert_true(reader_u64(&reader) == UINT64_MAX);
	assert_int_equal(reader_varint(&reader), 0);
	assert_int_equal(reader_varint(&reader), 127);
	assert_int_equal(reader_varint(&reader), 128);
	assert_true(reader_varint(&reader) == UINT64_MAX);
	assert_true(slice_equal(reader_slice(&reader), SLICE("holdfast")));
	assert_true(reader_is_complete(&reader));
	buf_done(&buf);
}

static void a_reader_past_the_end_fails_and_stays_failed(void **state)
{
	struct reader reader = reader_of(SLICE("\x05"
					       "ab"));
	assert_null(reader_slice(&reader).ptr);
	assert_true(reader.failed);
	assert_int_equal(reader_u8(&reader), 0);
	assert_false(reader_is_complete(&reader));

	struct reader endless = reader_of(SLICE("\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff"));
	reader_varint(&endless);
	assert_true(endless.failed);
}

static void an_arena_released_to_a_mark_gives_the_same_memory_again(void **state)
{
	struct arena arena = {0};
	arena_alloc(&arena, 100);
	struct arena_mark mark = arena_mark(&arena);
	char *first = arena_alloc(&arena, 10);
	arena_alloc(&arena, 100000);
	arena_release(&arena, mark);
	char *second = arena_alloc(&arena, 10);
	assert_ptr_equal(first, second);
	arena_done(&arena);
}

static void a_growing_buf_keeps_its_bytes(void **state)
{
	struct arena arena = {0};
	struct buf a = buf_in(&arena);
	struct buf b = buf_in(&arena);
	for (int i = 0; i < 5000; i++) {
		buf_append_char(&a, (char)('a' + i % 26));
		if (i % 7 == 0)
			buf_u32(&b, (uint32_t)i);
	}
	for (int i = 0; i < 5000; i++)
		assert_int_equal(a.ptr[i], 'a' + i % 26);
	struct reader reader = reader_of(buf_as_slice(&b));
	for (int i = 0; i < 5000; i += 7)
		assert_int_equal(reader_u32(&reader), i);
	arena_done(&arena);
}

static void a_buf_prints_whatever_room_is_left(void **state)
{
	static const uint64_t numbers[] = {0, 7, 10, UINT32_MAX, UINT64_MAX};
	for (int length = 0; length < 200; length++) {
		struct buf buf = buf_heap();
		buf_append_char(&buf, '<');
		buf_printf(&buf, "%0*d>", length, 1);
		assert_int_equal(buf.len, MAX_OF(length, 1) + 2);
		assert_int_equal(buf.ptr[buf.len - 2], '1');
		assert_int_equal(buf.ptr[buf.len - 1], '>');
		buf_done(&buf);
	}
	for (size_t i = 0; i < ARRAY_SIZE(numbers); i++) {
		struct buf buf = buf_heap(), printed = buf_heap();
		buf_decimal(&buf, numbers[i]);
		buf_printf(&printed, "%llu", (unsigned long long)numbers[i]);
		assert_true(slice_equal(buf_as_slice(&buf), buf_as_slice(&printed)));
		buf_done(&buf);
		buf_done(&printed);
	}
}

static void uuids_follow_a_clock_that_is_corrected(void **state)
{
	clock_set_skew_us(INT64_C(86400) * 1000000);
	const struct uuid ahead = uuid_v7();
	clock_set_skew_us(INT64_C(86000) * 1000000);
	assert_true(uuid_compare(ahead, uuid_v7()) < 0);
	clock_set_skew_us(0);
	const struct uuid corrected = uuid_v7();
	assert_true(uuid_made_at_us(corrected) <= clock_realtime_us());
}

static void uuids_ascend_and_survive_their_text(void **state)
{
	struct uuid last = uuid_v7();
	for (int i = 0; i < 10000; i++) {
		struct uuid next = uuid_v7();
		assert_true(uuid_compare(last, next) < 0);
		last = next;
	}
	assert_int_equal(uuid_version(last), 7);
	struct uuid eight = uuid_v8();
	assert_int_equal(uuid_version(eight), 8);
	struct uuid after_it = uuid_v8();
	assert_true(uuid_compare(eight, after_it) < 0);
	char text[UUID_TEXT_LENGTH + 1];
	uuid_format(&last, text);
	struct uuid parsed;
	assert_true(uuid_parse(slice_from_cstr(text), &parsed));
	assert_true(uuid_equal(parsed, last));
	assert_false(uuid_parse(SLICE("0190-"), &parsed));
	assert_false(uuid_parse(SLICE("x1900000-0000-7000-8000-000000000000"), &parsed));
}

static void a_hash_map_finds_replaces_and_forgets(void **state)
{
	struct hash_map map = {0};
	int values[1000];
	for (int i = 0; i < 1000; i++)
		assert_null(hash_map_put(&map, slice_of(&i, sizeof(i)), &values[i]));
	for (int i = 0; i < 1000; i += 2)
		assert_ptr_equal(hash_map_remove(&map, slice_of(&i, sizeof(i))), &values[i]);
	for (int i = 0; i < 1000; i++)
		assert_ptr_equal(
			hash_map_find(&map, slice_of(&i, sizeof(i))), i % 2 ? &values[i] : NULL);
	size_t seen = 0;
	struct hash_cursor cursor = {0};
	while (hash_map_next(&map, &cursor, NULL, NULL))
		seen++;
	assert_int_equal(seen, 500);
	hash_map_done(&map);
}

static void numbers_are_digits_and_nothing_else(void **state)
{
	uint64_t value;
	assert_true(slice_parse_u64(SLICE("18446744073709551615"), &value));
	assert_true(value == UINT64_MAX);
	assert_false(slice_parse_u64(SLICE("18446744073709551616"), &value));
	assert_false(slice_parse_u64(SLICE("-1"), &value));
	assert_false(slice_parse_u64(SLICE(" 1"), &value));
	assert_false(slice_parse_u64(SLICE(""), &value));
}

static void a_setting_says_what_it_expected(void **state)
{
	AUTO_OP(op, "test");
	uint64_t bytes = 0;
	const struct setting size = {.name = "imap.max_literal",
		.type = SETTING_BYTES,
		.target = &bytes,
		.min = 1024,
		.max = 1 << 30};
	assert_null(setting_store(&op, &size, SLICE("64 KiB")));
	assert_int_equal(bytes, 65536);
	struct error *err = setting_store(&op, &size, SLICE("64 kbit"));
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_INVALID);
	assert_non_null(strstr(err->message, "imap.max_literal"));
	assert_non_null(setting_store(&op, &size, SLICE("3")));
	assert_int_equal(bytes, 65536);
}

static void a_wrapped_error_keeps_its_kind(void **state)
{
	AUTO_OP(op, "test");
	struct error *inner = op_fail(&op, ERR_UNCERTAIN, "no answer from %s", "the engine");
	struct error *outer = op_wrap(&op, inner, "append");
	assert_int_equal(outer->kind, ERR_UNCERTAIN);
	assert_string_equal(error_chain(&op.arena, outer), "append: no answer from the engine");
	assert_false(error_nothing_written(outer));
}

static void note_deadline(struct op *op, void *context)
{
	uint64_t *seen_ns = context;
	*seen_ns += op->deadline_ns;
	clock_sleep_ns(NS_PER_MS);
}

static void overlapped_work_runs_once_with_the_operations_deadline(void **state)
{
	AUTO_OP(op, "test");
	uint64_t seen_ns = 0;
	struct overlapped_work overlapped = {.run = note_deadline, .context = &seen_ns};
	op.deadline_ns = 1000;
	op_set_overlapped(&op, &overlapped);
	op.deadline_ns = 10; /* a request's shorter deadline */
	op_run_overlapped(&op);
	assert_int_equal(op.deadline_ns, 1000); /* extended, up to the operation's deadline */
	op_run_overlapped(&op);
	assert_int_equal(seen_ns, 1000);
	op.deadline_ns = 0;
	op_set_overlapped(&op, &overlapped);
	op.deadline_ns = 10;
	op_run_overlapped(&op);
	assert_true(op.deadline_ns >= 10 + NS_PER_MS);
}

static void a_skewed_clock_is_off_by_that_and_deadlines_are_not(void **state)
{
	const int64_t skew_us = 600 * (int64_t)US_PER_S;
	uint64_t monotonic_ns = clock_monotonic_ns(), now_us = clock_realtime_us();
	clock_set_skew_us(skew_us);
	assert_in_range(clock_realtime_us() - now_us, skew_us, skew_us + 60 * US_PER_S);
	clock_set_skew_us(-skew_us);
	assert_in_range(now_us - clock_realtime_us(), skew_us - 60 * US_PER_S, skew_us);
	clock_set_skew_us(0);
	assert_in_range(clock_monotonic_ns() - monotonic_ns, 0, 60 * NS_PER_S);
}

static void steps_are_found_by_operation_and_by_name_until_they_are_overwritten(void **state)
{
	struct uuid mine = uuid_v7();
	struct uuid other = uuid_v7();
	struct step_event *notes;
	AUTO_OP(op, "test");
	steps_record(&(struct step_event){.op = mine, .step = "first"});
	steps_record(&(struct step_event){.op = other, .step = "of another"});
	steps_record(&(struct step_event){.op = mine, .step = "second", .name_hash = 7});
	assert_int_equal(steps_find(&op.arena, &mine, 0, &notes), 2);
	assert_string_equal(notes[0].step, "first");
	assert_string_equal(notes[1].step, "second");
	assert_true(notes[0].at_us && notes[0].at_us <= notes[1].at_us);
	/* A search by Message-ID finds all steps of the operation. */
	assert_int_equal(steps_find(&op.arena, NULL, 7, &notes), 2);
	assert_int_equal(steps_find(&op.arena, NULL, 0, &notes), 0);
	for (size_t i = 0; i < STEPS_HELD - 1; i++)
		steps_record(&(struct step_event){.op = other, .step = "of another"});
	assert_int_equal(steps_find(&op.arena, &mine, 0, &notes), 1);
	assert_string_equal(notes[0].step, "second");
	steps_record(&(struct step_event){.op = other, .step = "of another"});
	assert_int_equal(steps_find(&op.arena, &mine, 0, &notes), 0);
}

static void a_quantile_is_the_bound_of_its_bucket(void **state)
{
	uint64_t buckets[METRIC_BUCKETS] = {0};
	assert_int_equal(metric_quantile_us(buckets, 0.5), 0);
	buckets[2] = 98;
	buckets[5] = 2;
	assert_int_equal(metric_quantile_us(buckets, 0.5), 16 << 2);
	assert_int_equal(metric_quantile_us(buckets, 0.99), 16 << 5);
}

static void a_secret_is_a_file_s_first_line(void **state)
{
	static const struct {
		const char *text;
		int repeats;
		const char *secret; /* NULL: refused */
	} cases[] = {{"a secret\nmore\n", 1, "a secret"}, {"x\r\n", 1, "x"}, {"x", 1, "x"},
		{"", 1, NULL}, {"\nx", 1, NULL}, {"0123456789abcdef", 64, NULL}};
	char path[] = "/tmp/holdfast-secret-XXXXXX";
	int fd = mkstemp(path);
	assert_true(fd >= 0);
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		AUTO_OP(op, "test");
		const char *secret;
		assert_int_equal(ftruncate(fd, 0), 0);
		assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
		for (int n = 0; n < cases[i].repeats; n++)
			assert_true(write(fd, cases[i].text, strlen(cases[i].text)) >= 0);
		struct error *err = secret_file_load(&op, path, &secret);
		assert_int_equal(!err, cases[i].secret != NULL);
		if (err)
			assert_int_equal(err->kind, ERR_INVALID);
		else
			assert_string_equal(secret, cases[i].secret);

		assert_null(secret_file_read(&op, path, &secret));
		assert_string_equal(secret, err ? "x" : cases[i].secret);
	}
	close(fd);
	unlink(path);
	AUTO_OP(op, "test");
	const char *secret;
	assert_non_null(secret_file_load(&op, path, &secret));
	assert_non_null(secret_file_read(&op, "/nonexistent/secret", &secret));
}

static void a_due_queue_lists_what_a_full_scan_would_find(void **state)
{
	struct due_entry entries[200] = {0}, **due;
	struct due_queue queue = {0};
	for (int step = 0; step < 5000; step++) {
		AUTO_OP(op, "test");
		struct due_entry *entry = &entries[random_below(ARRAY_SIZE(entries))];
		if (entry->place && random_below(3) == 0)
			due_queue_remove(&queue, entry);
		else
			due_queue_set(&queue, entry, random_below(100));
		uint64_t now = random_below(100);
		int listed[ARRAY_SIZE(entries)] = {0};
		size_t count = due_queue_list(&queue, now, &op.arena, &due);
		for (size_t i = 0; i < count; i++) {
			assert_true(due[0]->at <= due[i]->at);
			listed[due[i] - entries]++;
		}
		for (size_t i = 0; i < ARRAY_SIZE(entries); i++)
			assert_int_equal(listed[i], entries[i].place && entries[i].at <= now);
	}
	due_queue_done(&queue);
}

static void a_heap_array_keeps_its_elements_as_it_grows_and_shrinks(void **state)
{
	static const size_t lengths[] = {1, 0, 9, 8, 17, 3, 1000, 0, 5};
	size_t *numbers = NULL, count = 0;
	for (size_t i = 0; i < ARRAY_SIZE(lengths); i++) {
		count = MIN_OF(count, lengths[i]);
		for (size_t next = count; next < lengths[i]; next++)
			*HEAP_PUSH(numbers, count) = next;
		assert_int_equal(count, lengths[i]);
		for (size_t k = 0; k < count; k++)
			assert_int_equal(numbers[k], k);
	}
	free(numbers);
}

static void a_pause_doubles_up_to_its_maximum(void **state)
{
	static const uint64_t pauses[] = {100, 100, 200, 400, 500, 500};
	for (unsigned failures = 0; failures < ARRAY_SIZE(pauses); failures++)
		assert_int_equal(backoff(100, 500, failures), pauses[failures]);
	assert_int_equal(backoff(100, 500, UINT32_MAX), 500);
	assert_int_equal(backoff(100, 50, 1), 50);
}

static void jitter_keeps_at_least_half_of_a_pause(void **state)
{
	unsigned seen = 0;
	for (int i = 0; i < 1000; i++)
		seen |= 1U << random_jitter(4);
	assert_int_equal(seen, 1U << 2 | 1U << 3 | 1U << 4);
	assert_int_equal(random_jitter(0), 0);
}

static void an_array_with_a_capacity_reuses_the_room_of_removed_elements(void **state)
{
	struct arena arena = {0};
	size_t *numbers = ARENA_ARRAY(&arena, size_t, 3), count = 0, capacity = 3;
	for (size_t i = 0; i < 100; i++) {
		*ARENA_PUSH_SIZED(&arena, numbers, count, capacity) = SIZE_MAX;
		const size_t *before = numbers;
		assert_non_null(arena_alloc(&arena, 1));
		count--;
		*ARENA_PUSH_SIZED(&arena, numbers, count, capacity) = i;
		assert_ptr_equal(numbers, before);
	}
	assert_int_equal(count, 100);
	for (size_t i = 0; i < count; i++)
		assert_int_equal(numbers[i], i);
	arena_done(&arena);
}

static void count_call(void *value)
{
	++*(int *)value;
}

static void a_hash_map_frees_each_value_once_and_can_be_used_again(void **state)
{
	struct hash_map map = {0};
	int calls[100] = {0};
	for (int round = 1; round <= 2; round++) {
		for (size_t i = 0; i < ARRAY_SIZE(calls); i++)
			assert_null(hash_map_put(&map, slice_of(&i, sizeof(i)), &calls[i]));
		hash_map_free_values(&map, count_call);
		hash_map_free_values(&map, count_call);
		for (size_t i = 0; i < ARRAY_SIZE(calls); i++)
			assert_int_equal(calls[i], round);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_secret_is_a_file_s_first_line),
		cmocka_unit_test(a_reader_reads_what_a_buf_wrote),
		cmocka_unit_test(a_reader_past_the_end_fails_and_stays_failed),
		cmocka_unit_test(an_arena_released_to_a_mark_gives_the_same_memory_again),
		cmocka_unit_test(a_growing_buf_keeps_its_bytes),
		cmocka_unit_test(an_array_with_a_capacity_reuses_the_room_of_removed_elements),
		cmocka_unit_test(a_pause_doubles_up_to_its_maximum),
		cmocka_unit_test(jitter_keeps_at_least_half_of_a_pause),
		cmocka_unit_test(a_heap_array_keeps_its_elements_as_it_grows_and_shrinks),
		cmocka_unit_test(a_buf_prints_whatever_room_is_left),
		cmocka_unit_test(uuids_ascend_and_survive_their_text),
		cmocka_unit_test(uuids_follow_a_clock_that_is_corrected),
		cmocka_unit_test(a_hash_map_finds_replaces_and_forgets),
		cmocka_unit_test(a_hash_map_frees_each_value_once_and_can_be_used_again),
		cmocka_unit_test(a_due_queue_lists_what_a_full_scan_would_find),
		cmocka_unit_test(numbers_are_digits_and_nothing_else),
		cmocka_unit_test(a_setting_says_what_it_expected),
		cmocka_unit_test(a_wrapped_error_keeps_its_kind),
		cmocka_unit_test(overlapped_work_runs_once_with_the_operations_deadline),
		cmocka_unit_test(a_skewed_clock_is_off_by_that_and_deadlines_are_not),
		cmocka_unit_test(
			steps_are_found_by_operation_and_by_name_until_they_are_overwritten),
		cmocka_unit_test(a_quantile_is_the_bound_of_its_bucket),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
