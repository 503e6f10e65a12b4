/* Tests the threading algorithms. Expected trees are written in the notation of RFC 5256. */

#include "testing/test.h"

#include "base/op.h"
#include "base/random.h"
#include "format/imap/base_subject.h"
#include "format/imap/thread.h"
#include "front/imap/imap_thread_print.h"
#include "search/query/thread.h"

/* ---- Threads, as tables: "id subject date references" ---- */

#define CASE_MESSAGES_MAX 16

struct row {
	const char *id;
	const char *subject;
	int date;
	const char *references;
};

static void print_threads(struct op *op, const struct thread_message *messages, size_t count,
	bool by_references, struct buf *out)
{
	struct threading *t = threading_new(
		&op->arena, by_references ? THREAD_REFERENCES : THREAD_ORDEREDSUBJECT);
	for (size_t i = 0; i < count; i++)
		threading_add(t, &messages[i]);
	imap_thread_print(threading_finish(t), out);
}

static void then_threaded(const struct row *rows, bool by_references, const char *expected)
{
	AUTO_OP(op, "test");
	struct thread_message messages[CASE_MESSAGES_MAX];
	struct buf out = buf_in(&op.arena);
	size_t count = 0;
	for (; rows[count].subject; count++) {
		struct slice *references;
		struct thread_message *message = &messages[count];
		*message = (struct thread_message){.number = (uint32_t)count + 1,
			.sent_at = rows[count].date,
			.message_id = slice_from_cstr(rows[count].id)};
		message->subject = base_subject(
			&op.arena, slice_from_cstr(rows[count].subject), &message->is_reply);
		message_ids_read(&op.arena, slice_from_cstr(rows[count].references), 100,
			&references, &message->reference_count);
		message->references = references;
	}
	print_threads(&op, messages, count, by_references, &out);
	if (!slice_equal(buf_as_slice(&out), slice_from_cstr(expected)))
		fail_msg("expected %s, got " SLICE_FMT, expected, SLICE_ARG(buf_as_slice(&out)));
}

static void threads_follow_references(void **state)
{
	static const struct {
		struct row rows[CASE_MESSAGES_MAX];
		const char *threads;
	} cases[] = {
		{{{0}}, ""},
		{{{"a", "x", 1, ""}}, "(1)"},
		{{{"a", "x", 1, ""}, {"b", "y", 2, ""}}, "(1)(2)"},
		{{{"a", "x", 1, ""}, {"b", "re: x", 2, "<a>"}, {"c", "re: x", 3, "<a><b>"}},
			"(1 2 3)"},
		{{{"a", "x", 1, ""}, {"b", "re: x", 2, "<a>"}, {"c", "re: x", 3, "<a>"}},
			"(1 (2)(3))"},
		/* A missing parent becomes a placeholder for its replies. */
		{{{"b", "re: x", 2, "<a>"}, {"c", "re: x", 3, "<a>"}}, "((1)(2))"},
		{{{"b", "y", 2, "<a>"}}, "(1)"},
		/* A missing message within a thread is replaced by its children. */
		{{{"a", "x", 1, ""}, {"c", "re: x", 2, "<a><b>"}, {"d", "re: x", 3, "<a><b>"}},
			"(1 (2)(3))"},
		/* By subject alone. */
		{{{"a", "x", 1, ""}, {"b", "re: x", 2, ""}}, "(1 2)"},
		{{{"a", "x", 1, ""}, {"b", "x", 2, ""}}, "((1)(2))"},
		{{{"a", "re: x", 1, ""}, {"b", "x", 2, ""}}, "(2 1)"},
		/* A message without references has no parent, whatever an earlier message
		 * implies. */
		{{{"a", "x", 1, ""}, {"c", "re: y", 3, "<a><b>"}, {"b", "y", 2, ""}}, "(1)(3 2)"},
		{{{"a", "x", 1, ""}, {"b", "y", 2, ""}, {"c", "re: y", 3, "<a><b>"}}, "(1 2 3)"},
		/* Cycles and self-references. */
		{{{"a", "x", 1, "<b>"}, {"b", "y", 2, "<a>"}}, "(2 1)"},
		{{{"a", "x", 1, "<a>"}}, "(1)"},
		/* The same id twice. */
		{{{"a", "x", 1, ""}, {"a", "y", 2, ""}, {"b", "z", 3, "<a>"}}, "(1 3)(2)"},
		/* No message has an ID. */
		{{{"", "x", 2, ""}, {"", "y", 1, ""}}, "(2)(1)"},
		{{{"a", "x", 1, ""}, {"b", "re: x", 2, "<a>"}, {"c", "re: x", 3, "<a><b>"},
			 {"d", "re: x", 4, "<a><b>"}, {"e", "re: x", 5, "<a>"}},
			"(1 (2 (3)(4))(5))"},
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
		then_threaded(cases[i].rows, true, cases[i].threads);
}

static void threads_by_subject_have_one_level(void **state)
{
	static const struct {
		struct row rows[CASE_MESSAGES_MAX];
		const char *threads;
	} cases[] = {
		{{{"a", "x", 2, ""}, {"b", "re: x", 1, ""}, {"c", "y", 3, ""}}, "(2 1)(3)"},
		{{{"a", "x", 1, ""}, {"b", "re: x", 2, "<z>"}, {"c", "x", 3, ""}}, "(1 (2)(3))"},
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
		then_threaded(cases[i].rows, false, cases[i].threads);
}

/* With random references, each message appears once, and the parentheses are balanced. */
static void every_message_is_in_one_thread(void **state)
{
	enum { ROUNDS = 300, COUNT = 30 };
	for (int round = 0; round < ROUNDS; round++) {
		AUTO_OP(op, "test");
		struct thread_message messages[COUNT];
		bool seen[COUNT] = {false};
		struct buf out = buf_in(&op.arena);
		for (uint32_t i = 0; i < COUNT; i++) {
			struct slice *references = ARENA_ARRAY(&op.arena, struct slice, 4);
			size_t count = random_below(4);
			for (size_t j = 0; j < count; j++)
				references[j] = slice_printf(
					&op.arena, "id%d", (int)random_below(COUNT + 5));
			messages[i] = (struct thread_message){.number = i + 1,
				.sent_at = (int64_t)random_below(10),
				.is_reply = random_below(2),
				.subject = slice_printf(&op.arena, "%d", (int)random_below(COUNT)),
				.message_id =
					slice_printf(&op.arena, "id%d", (int)random_below(COUNT)),
				.references = references,
				.reference_count = count};
		}
		print_threads(&op, messages, COUNT, round % 2, &out);
		int depth = 0;
		size_t told = 0;
		for (size_t i = 0; i < out.len;) {
			char c = out.ptr[i];
			depth += (c == '(') - (c == ')');
			assert_true(depth >= 0);
			uint32_t number = 0;
			for (; i < out.len && ascii_is_digit(out.ptr[i]); i++)
				number = number * 10 + (uint32_t)(out.ptr[i] - '0');
			if (!number) {
				i++;
				continue;
			}
			assert_true(number <= COUNT && !seen[number - 1]);
			seen[number - 1] = true;
			told++;
		}
		assert_int_equal(depth, 0);
		assert_int_equal(told, COUNT);
	}
}

/* Neither a long chain nor a wide thread may take quadratic time. */
static void large_mailboxes_are_threaded(void **state)
{
	enum { COUNT = 50000 };
	AUTO_OP(op, "test");
	for (int shape = 0; shape < 3; shape++) {
		struct buf out = buf_in(&op.arena);
		struct thread_message *messages =
			ARENA_ARRAY(&op.arena, struct thread_message, COUNT);
		for (uint32_t i = 0; i < COUNT; i++) {
			struct slice *reference = ARENA_NEW(&op.arena, struct slice);
			uint32_t to = shape == 0 ? i : shape == 1 ? 0 : COUNT + i;
			*reference = slice_printf(&op.arena, "m%u", to);
			messages[i] = (struct thread_message){.number = i + 1,
				.sent_at = i,
				.message_id = slice_printf(&op.arena, "m%u", i + 1),
				.references = reference,
				.reference_count = 1};
		}
		print_threads(&op, messages, COUNT, true, &out);
		assert_true(out.len > COUNT);
	}
}

/* Each message adds a placeholder above all earlier ones, so no depth limit applies. */
static void a_deep_chain_of_placeholders_is_flattened(void **state)
{
	enum { COUNT = 100000 };
	AUTO_OP(op, "test");
	struct threading *t = threading_new(&op.arena, THREAD_REFERENCES);
	for (uint32_t number = 1; number <= COUNT; number++) {
		const uint32_t above = number + 1;
		const struct slice references[] = {
			slice_of(&above, sizeof(above)), slice_of(&number, sizeof(number))};
		threading_add(t,
			&(struct thread_message){
				.number = number, .references = references, .reference_count = 2});
	}
	assert_true(threading_bytes(t) < (uint64_t)COUNT * 256);
	const struct thread_node *top = threading_finish(t);
	uint32_t count = 0;
	assert_true(!top->number && !top->next);
	for (const struct thread_node *child = top->first; child; child = child->next) {
		assert_int_equal(child->number, ++count);
		assert_null(child->first);
	}
	assert_int_equal(count, COUNT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(threads_follow_references),
		cmocka_unit_test(threads_by_subject_have_one_level),
		cmocka_unit_test(every_message_is_in_one_thread),
		cmocka_unit_test(large_mailboxes_are_threaded),
		cmocka_unit_test(a_deep_chain_of_placeholders_is_flattened),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
