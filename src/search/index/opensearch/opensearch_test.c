/* Tests request building and response parsing, and behaviour against a faulty mock server.
 * opensearch_contract_test.c uses a real server. */

#include "testing/test.h"

#include <netinet/in.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "search/index/opensearch/opensearch_private.h"

#define UUID "01a21dd6-a362-7001-abc4-cde64e5420ef"
#define FOUND(source) "{\"found\":true,\"_seq_no\":3,\"_primary_term\":1,\"_source\":" source "}"
#define HITS(shards, hits)                                                                \
	"{\"timed_out\":false,\"_shards\":{\"total\":1,\"failed\":" shards "},\"hits\":{" \
	"\"hits\":" hits "}}"

static void an_accounts_document_is_read_or_refused(void **state)
{
	static const struct {
		const char *text;
		bool is_good;
		uint64_t cursor;
	} cases[] = {
		{"{\"found\":false}", true, 0},
		{FOUND("{\"cursor\":7,\"generation\":\"00000000000000ff\",\"covered\":{}}"), true,
			7},
		{FOUND("{\"cursor\":7,\"generation\":\"00000000000000ff\",\"covered\":{\"" UUID
		       "\":[1,4294967295]}}"),
			true, 7},
		{"", false, 0},
		{"null", false, 0},
		{"[]", false, 0},
		{"{}", false, 0},
		{"{\"found\":\"true\"}", false, 0},
		{"{\"found\":true}", false, 0},
		{FOUND("{\"cursor\":-1,\"generation\":\"00000000000000ff\",\"covered\":{}}"), false,
			0},
		{FOUND("{\"cursor\":7,\"generation\":\"0000000000000000\",\"covered\":{}}"), false,
			0},
		{FOUND("{\"cursor\":7,\"generation\":\"ff\",\"covered\":{}}"), false, 0},
		{FOUND("{\"cursor\":7,\"generation\":255,\"covered\":{}}"), false, 0},
		{FOUND("{\"cursor\":7,\"generation\":\"00000000000000ff\"}"), false, 0},
		{FOUND("{\"cursor\":7,\"generation\":\"00000000000000ff\",\"covered\":{\"x\":[1,"
		       "2]}}"),
			false, 0},
		{FOUND("{\"cursor\":7,\"generation\":\"00000000000000ff\",\"covered\":{\"" UUID
		       "\":[1,4294967296]}}"),
			false, 0},
		{FOUND("{\"cursor\":7,\"cursor\":8,\"generation\":\"00000000000000ff\","
		       "\"covered\":{}}"),
			false, 0},
		{FOUND("{\"cursor\":1e3,\"generation\":\"00000000000000ff\",\"covered\":{}}"),
			false, 0},
	};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct opensearch_progress progress;
		struct error *err =
			opensearch_parse_progress(&op, slice_from_cstr(cases[i].text), &progress);
		if (!err != cases[i].is_good)
			fail_msg("%s", cases[i].text);
		if (err)
			assert_int_equal(err->kind, ERR_UNAVAILABLE);
		else
			assert_int_equal(progress.state.cursor, cases[i].cursor);
	}
}

static void hits_are_read_or_refused(void **state)
{
	static const struct {
		const char *text;
		int count; /* -1: refused */
	} cases[] = {
		{HITS("0", "[]"), 0},
		{HITS("0",
			 "[{\"fields\":{\"uid\":[5]}},{\"fields\":{\"uid\":[9],\"message\":[\"" UUID
			 "\"],\"fingerprint\":[3]}}]"),
			2},
		{HITS("1", "[]"), -1},
		{HITS("-1", "[]"), -1},
		{HITS("0", "{}"), -1},
		{HITS("0", "[{}]"), -1},
		{HITS("0", "[{\"fields\":{\"uid\":[]}}]"), -1},
		{HITS("0", "[{\"fields\":{\"uid\":[-1]}}]"), -1},
		{HITS("0", "[{\"fields\":{\"uid\":[4294967296]}}]"), -1},
		{HITS("0", "[{\"fields\":{\"uid\":[5]}},{\"fields\":{\"uid\":[5]}}]"), -1},
		{HITS("0", "[{\"fields\":{\"uid\":[5]}},{\"fields\":{\"uid\":[4]}}]"), -1},
		{HITS("0", "[{\"fields\":{\"uid\":[5],\"message\":[7]}}]"), -1},
		{"{\"timed_out\":true,\"_shards\":{\"failed\":0},\"hits\":{\"hits\":[]}}", -1},
		{"{\"_shards\":{\"failed\":0},\"hits\":{\"hits\":[]}}", -1},
		{"{\"timed_out\":false,\"hits\":{\"hits\":[]}}", -1},
		{"<html>busy</html>", -1},
		{"[[[[[[[[", -1},
	};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct index_entry *entries;
		size_t count = 0;
		struct error *err = opensearch_parse_hits(
			&op, slice_from_cstr(cases[i].text), 7, &entries, &count);
		if (!err != (cases[i].count >= 0))
			fail_msg("%s", cases[i].text);
		if (!err)
			assert_int_equal(count, cases[i].count);
	}
}

#define HELD(shards, uids, altered)                                        \
	"{\"timed_out\":false,\"_shards\":{\"total\":1,\"failed\":" shards \
	"},\"aggregations\":{\"uids\":" uids ",\"altered\":{\"doc_count\":" altered "}}}"

static void what_is_held_is_read_or_refused(void **state)
{
	static const struct {
		const char *text;
		int count; /* -1: refused */
	} cases[] = {
		{HELD("0", "{\"count\":3,\"min\":1.0,\"sum\":6.0}", "1"), 3},
		{HELD("0", "{\"count\":0,\"min\":null,\"sum\":0.0}", "1"), 0},
		{HELD("0", "{\"count\":2,\"sum\":8589934590}", "1"), 2},
		{HELD("1", "{\"count\":3,\"sum\":6.0}", "1"), -1},
		{HELD("0", "{\"count\":-3,\"sum\":6.0}", "1"), -1},
		{HELD("0", "{\"count\":3,\"sum\":-6.0}", "1"), -1},
		{HELD("0", "{\"count\":3,\"sum\":1e300}", "1"), -1},
		{HELD("0", "{\"count\":3,\"sum\":\"6\"}", "1"), -1},
		{HELD("0", "{\"count\":3,\"sum\":6.0}", "-1"), -1},
		{HELD("0", "{\"count\":3,\"sum\":6.0}", "null"), -1},
		{HELD("0", "{\"sum\":6.0}", "1"), -1},
		{HELD("0", "[]", "1"), -1},
		{HITS("0", "[]"), -1},
		{"", -1},
	};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct index_held held = {0};
		struct error *err =
			opensearch_parse_held(&op, slice_from_cstr(cases[i].text), &held);
		if (!err != (cases[i].count >= 0))
			fail_msg("%s", cases[i].text);
		if (err)
			continue;
		assert_int_equal(held.count, cases[i].count);
		assert_int_equal(held.altered, 1);
	}
}

static void what_was_written_later_is_altered(void **state)
{
	struct index_entry *entries;
	size_t count;
	AUTO_OP(op, "test");
	assert_null(opensearch_parse_hits(&op,
		SLICE(HITS("0", "[{\"_seq_no\":7,\"fields\":{\"uid\":[5]}},"
				"{\"_seq_no\":8,\"fields\":{\"uid\":[9]}}]")),
		7, &entries, &count));
	assert_int_equal(count, 2);
	assert_false(entries[0].is_altered);
	assert_true(entries[1].is_altered);
}

#define RANKED(uid, score) HITS("0", "[{\"_score\":" score ",\"fields\":{\"uid\":[" uid "]}}]")

/* The scores are for a query of two words. */
static void scores_are_likeness_and_what_bm25_makes_of_it(void **state)
{
	static const struct {
		const char *text;
		int score; /* -1: refused */
	} cases[] = {
		{RANKED("5", "0.0"), 0},
		{RANKED("5", "0"), 0},
		{RANKED("5", "200000.0"), 50},
		{RANKED("5", "200004.0"), 75},
		{RANKED("5", "209999.0"), 100},
		{RANKED("5", "150000.0"), 38},
		{RANKED("5", "60000.0"), 15},
		{RANKED("5", "299999"), 100},
		{RANKED("5", "300000"), -1},
		{RANKED("5", "-1"), -1},
		{RANKED("5", "1e300"), -1},
		{RANKED("5", "null"), -1},
		{RANKED("5", "\"7\""), -1},
		{RANKED("-1", "0"), -1},
		{HITS("0", "[{\"fields\":{\"uid\":[5]}}]"), -1},
		{HITS("1", "[]"), -1},
		{HITS("0", "{}"), -1},
		{HITS("0", "[{\"_score\":0,\"fields\":{\"uid\":[5]}},{\"_score\":0,\"fields\":{"
			   "\"uid\":[5]}}]"),
			-1},
	};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct index_hit *hits = NULL;
		size_t count = 0;
		struct error *err = opensearch_parse_ranking(
			&op, slice_from_cstr(cases[i].text), 2, &hits, &count);
		if (!err != (cases[i].score >= 0))
			fail_msg("%s", cases[i].text);
		if (err)
			assert_int_equal(err->kind, ERR_UNAVAILABLE);
		else if (count != 1 || hits[0].score != cases[i].score)
			fail_msg("%s: %u", cases[i].text, count ? hits[0].score : 0);
	}
}

static void a_bulk_of_which_a_part_was_not_done_is_none(void **state)
{
	static const struct {
		const char *text;
		bool is_good;
		bool is_refused; /* the error is permanent */
	} cases[] = {
		{"{\"errors\":false}", true},
		{"{\"errors\":true,\"items\":[{\"index\":{\"status\":201}},{\"index\":{\"status\":"
		 "409,\"error\":{\"reason\":\"newer\"}}},{\"delete\":{\"status\":404}}]}",
			true},
		{"{\"errors\":true,\"items\":[{\"index\":{\"status\":429,\"error\":{\"reason\":"
		 "\"busy\"}}}]}",
			false},
		{"{\"errors\":true,\"items\":[{\"index\":{\"status\":404,\"error\":{\"reason\":"
		 "\"no such index\"}}}]}",
			false},
		{"{\"errors\":true,\"items\":[{\"index\":{\"status\":400,\"error\":{\"reason\":"
		 "\"failed to parse\"}}}]}",
			false, true},
		{"{\"errors\":true,\"items\":[{\"index\":{}}]}", false},
		{"{\"errors\":true,\"items\":[3]}", false},
		{"{\"errors\":true}", false},
		{"{\"errors\":0}", false},
		{"{", false},
	};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct error *err = opensearch_parse_bulk(&op, slice_from_cstr(cases[i].text));
		bool is_refused = err && err->kind == ERR_INVALID;
		if (!err != cases[i].is_good || is_refused != cases[i].is_refused)
			fail_msg("%s", cases[i].text);
	}
}

static void any_text_becomes_json(void **state)
{
	static const struct {
		struct slice text, json;
	} cases[] = {{SLICE_INIT("a\"b\\c"), SLICE_INIT("\"a\\\"b\\\\c\"")},
		{SLICE_INIT("a\nb\0c\x1f"), SLICE_INIT("\"a\\u000ab\\u0000c\\u001f\"")},
		{SLICE_INIT("\xc3\xa9"), SLICE_INIT("\"\xc3\xa9\"")},
		{SLICE_INIT("x\xff"), SLICE_INIT("\"x\xef\xbf\xbd\"")}};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct buf out = buf_in(&op.arena);
		opensearch_put_text(&out, cases[i].text);
		assert_true(slice_equal(buf_as_slice(&out), cases[i].json));
	}
}

static void a_condensed_text_keeps_every_trigram(void **state)
{
	static const struct slice characters[] = {SLICE_INIT("\0"), SLICE_INIT("a"),
		SLICE_INIT("!"), SLICE_INIT("á"), SLICE_INIT("ѡ"), SLICE_INIT("北"),
		SLICE_INIT("😀")};
	uint32_t seed = 1;
	for (size_t count = 0; count < 600; count++) {
		AUTO_OP(op, "test");
		struct buf all = buf_in(&op.arena);
		size_t *starts = ARENA_ARRAY(&op.arena, size_t, count + 1);
		for (size_t i = 0; i < count; i++) {
			seed = seed * 1103515245 + 12345;
			buf_append(&all,
				characters[(seed >> 16) % (1 + count % ARRAY_SIZE(characters))]);
			starts[i + 1] = all.len;
		}

		const struct slice text = buf_as_slice(&all);
		const struct slice condensed = opensearch_condense(&op.arena, text);
		assert_true(count < 500 ? condensed.len <= text.len : condensed.len < text.len);
		for (size_t i = 0; i + 3 <= count; i++)
			assert_true(slice_find(condensed, slice_range(text, starts[i],
								  starts[i + 3])) < condensed.len);
	}

	AUTO_OP(op, "test");
	const struct slice cut_off = SLICE("aaaaaa\xe5\x8c");
	assert_true(slice_equal(opensearch_condense(&op.arena, cut_off), cut_off));
}

/* ---- A faulty server ---- */

/* Answers each connection's first request with the next of its texts. */
struct mock {
	int listener;
	unsigned port;
	const char *const *answers; /* NULL-terminated; the last one repeats; "" hangs up */
	_Atomic unsigned served;
	_Atomic bool has_removed; /* it was asked to remove documents */
	_Atomic bool has_kept;    /* all but those of one generation */
	_Atomic bool has_searched_old;
	struct buf bulks; /* the bodies of those that it has accepted */
	pthread_t thread;
};

static void *serve(void *argument)
{
	struct mock *mock = argument;
	for (size_t next = 0;;) {
		char request[65536] = "";
		int fd = accept(mock->listener, NULL, NULL);
		if (fd < 0)
			return NULL;
		const char *answer = mock->answers[next];
		next += mock->answers[next + 1] != NULL;
		ssize_t got = read(fd, request, sizeof(request) - 1);
		mock->served++;
		mock->has_removed |= strstr(request, "_delete_by_query") != NULL;
		mock->has_kept |=
			strstr(request,
				"\"must_not\":{\"term\":{\"generation\":\"00000000000000ff") !=
			NULL;
		mock->has_searched_old |= strstr(request, "/test-read/_search") != NULL;
		const char *header_end = strstr(request, "\r\n\r\n");
		if (header_end && strstr(request, "/_bulk") && strstr(answer, "200 OK"))
			buf_printf(&mock->bulks, "%s", header_end + 4);
		if (got > 0 && *answer) {
			ssize_t sent = write(fd, answer, strlen(answer));
			(void)sent;
		}
		close(fd);
	}
}

static void mock_start(struct mock *mock, const char *const *answers)
{
	struct sockaddr_in address = {
		.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t length = sizeof(address);
	*mock = (struct mock){.answers = answers, .bulks = buf_heap()};
	mock->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_int_equal(bind(mock->listener, (struct sockaddr *)&address, length), 0);
	assert_int_equal(listen(mock->listener, 16), 0);
	assert_int_equal(getsockname(mock->listener, (struct sockaddr *)&address, &length), 0);
	mock->port = ntohs(address.sin_port);
	thread_start(&mock->thread, "mock", serve, mock);
}

static void mock_stop(struct mock *mock)
{
	shutdown(mock->listener, SHUT_RDWR);
	thread_join(mock->thread);
	close(mock->listener);
}

/* For what must not time out, however busy the machine is. */
#define PATIENCE_MS 60000

static struct index *open_at(struct op *op, const char *hosts, uint64_t search_ms)
{
	struct index *index;
	const struct opensearch_options options = {.hosts = hosts,
		.name = "test",
		.connect_ms = PATIENCE_MS,
		.search_ms = search_ms,
		.write_ms = PATIENCE_MS,
		.refresh_ms = 100,
		.shards = 1,
		.rules = 1};
	struct error *err = opensearch_open(op, &options, &index);
	if (err)
		fail_msg("%s", error_chain(&op->arena, err));
	return index;
}

#define ANSWER(status, body) \
	"HTTP/1.1 " status "\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n" body

static enum error_kind ask(const char *const *answers, unsigned *ret_served)
{
	AUTO_OP(op, "test");
	struct mock mock;
	struct index_state known;
	struct account_id account = {uuid_v7()};
	mock_start(&mock, answers);
	struct index *index = open_at(
		&op, arena_printf(&op.arena, "http://127.0.0.1:%u/", mock.port), PATIENCE_MS);
	struct error *err = index_get_state(index, &op, account, &known);
	enum error_kind kind = err ? err->kind : ERR_KIND_COUNT;
	index_close(index);
	*ret_served = mock.served;
	mock_stop(&mock);
	return kind;
}

static void a_busy_host_is_retried(void **state)
{
	static const char *const busy_once[] = {ANSWER("429 Too Many Requests", "{}"),
		ANSWER("404 Not Found", "{\"found\":false}"), NULL};
	static const char *const always_busy[] = {ANSWER("503 Unavailable", "{}"), NULL};
	unsigned served;
	assert_int_equal(ask(busy_once, &served), ERR_KIND_COUNT);
	assert_int_equal(served, 2);
	assert_int_equal(ask(always_busy, &served), ERR_UNAVAILABLE);
	assert_int_equal(served, 2);
}

static void what_is_no_answer_is_unavailable(void **state)
{
	static const char *const hangs_up[] = {"", NULL};
	static const char *const no_json[] = {ANSWER("200 OK", "<html>"), NULL};
	static const char *const no_http[] = {"220 mail.example.org ESMTP\r\n", NULL};
	static const char *const denies[] = {ANSWER("401 Unauthorized", "{}"), NULL};
	static const char *const cut[] = {
		"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{\"found\"", NULL};
	static const char *const moved[] = {
		"HTTP/1.1 302 Found\r\nLocation: http://127.0.0.1:1/\r\nContent-Length: 0\r\n\r\n",
		NULL};
	unsigned served;
	assert_int_equal(ask(hangs_up, &served), ERR_UNAVAILABLE);
	assert_int_equal(ask(no_json, &served), ERR_UNAVAILABLE);
	assert_int_equal(ask(no_http, &served), ERR_UNAVAILABLE);
	assert_int_equal(ask(denies, &served), ERR_UNAVAILABLE);
	assert_int_equal(ask(cut, &served), ERR_UNAVAILABLE);
	assert_int_equal(ask(moved, &served), ERR_UNAVAILABLE);
}

/* The kernel accepts the connection into the listen backlog, but no response comes. */
static void a_silent_host_is_waited_for_once(void **state)
{
	AUTO_OP(op, "test");
	struct sockaddr_in address = {
		.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t length = sizeof(address);
	struct index_state known;
	struct account_id account = {uuid_v7()};
	int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_int_equal(bind(listener, (struct sockaddr *)&address, length), 0);
	assert_int_equal(listen(listener, 16), 0);
	assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &length), 0);
	struct index *index = open_at(
		&op, arena_printf(&op.arena, "http://127.0.0.1:%u", ntohs(address.sin_port)), 200);
	struct error *err = index_get_state(index, &op, account, &known);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_TIMEOUT);
	/* A stall may outlast the pause after a timeout. Each further timeout doubles it. */
	for (int tries = 0; err->kind == ERR_TIMEOUT && tries < 5; tries++) {
		err = index_get_state(index, &op, account, &known);
		assert_non_null(err);
	}
	assert_int_equal(err->kind, ERR_UNAVAILABLE);
	assert_non_null(strstr(error_chain(&op.arena, err), "timed out recently"));
	index_close(index);
	close(listener);
}

static void another_host_is_asked(void **state)
{
	static const char *const good[] = {ANSWER("404 Not Found", "{\"found\":false}"), NULL};
	AUTO_OP(op, "test");
	struct mock mock;
	struct index_state known;
	mock_start(&mock, good);
	/* Nobody listens at port 1. */
	struct index *index = open_at(&op,
		arena_printf(&op.arena, "http://127.0.0.1:1 http://127.0.0.1:%u", mock.port),
		PATIENCE_MS);
	assert_null(index_get_state(index, &op, (struct account_id){uuid_v7()}, &known));
	index_close(index);
	mock_stop(&mock);
}

static bool leaves_a_hung_host(uint64_t timeout_ms)
{
	static const char *const good[] = {ANSWER("404 Not Found", "{\"found\":false}"), NULL};
	AUTO_OP(op, "test");
	struct mock mock;
	struct index_state known;
	struct sockaddr_in address = {
		.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t length = sizeof(address);
	int hung = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	assert_int_equal(bind(hung, (struct sockaddr *)&address, length), 0);
	assert_int_equal(listen(hung, 16), 0);
	assert_int_equal(getsockname(hung, (struct sockaddr *)&address, &length), 0);
	mock_start(&mock, good);
	struct index *index = open_at(&op,
		arena_printf(&op.arena, "http://127.0.0.1:%u http://127.0.0.1:%u",
			ntohs(address.sin_port), mock.port),
		timeout_ms);
	bool is_left = true;
	for (int i = 0; i < 3; i++)
		is_left &= !index_get_state(index, &op, (struct account_id){uuid_v7()}, &known);
	/* Only the first request went there. */
	int connections = 0;
	for (int fd; (fd = accept(hung, NULL, NULL)) >= 0; connections++)
		close(fd);
	index_close(index);
	mock_stop(&mock);
	close(hung);
	return is_left && connections == 1;
}

/* The good host has the same timeout, which a stall may use up. */
static void a_hung_host_is_left_for_the_next(void **state)
{
	assert_true(leaves_a_hung_host(1000) || leaves_a_hung_host(20000));
}

static void a_removal_counts_only_when_it_is_complete(void **state)
{
	static const char *const incomplete[] = {"", "{}",
		"{\"timed_out\":true,\"total\":2,\"deleted\":2,\"failures\":[]}",
		"{\"timed_out\":false,\"total\":2,\"deleted\":1,\"failures\":[]}",
		"{\"timed_out\":false,\"total\":2,\"deleted\":2,\"failures\":[{}]}"};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(incomplete); i++)
		assert_non_null(opensearch_parse_removal(&op, slice_from_cstr(incomplete[i])));
}

/* The response to the first half of a swap was lost, so both account documents name the rebuilt
 * generation. The retry must not remove it. */
static void a_swap_that_was_cut_off_keeps_what_was_made(void **state)
{
#define MADE FOUND("{\"cursor\":7,\"generation\":\"00000000000000ff\",\"covered\":{}}")
#define OLD FOUND("{\"cursor\":7,\"generation\":\"00000000000000ee\",\"covered\":{}}")
#define REMOVED ANSWER("200 OK", "{\"timed_out\":false,\"total\":2,\"deleted\":2,\"failures\":[]}")
/* The index is chosen and made, its names are asked for and set. */
#define PREPARED                                                                \
	ANSWER("200 OK", "{}"), ANSWER("200 OK", "{}"), ANSWER("200 OK", "{}"), \
		ANSWER("200 OK", "{}")
	static const char *const cut_off[] = {ANSWER("200 OK", MADE), ANSWER("200 OK", MADE),
		PREPARED, ANSWER("200 OK", "{}"), REMOVED, ANSWER("200 OK", "{}"), NULL};
	static const char *const whole[] = {ANSWER("200 OK", OLD), ANSWER("200 OK", MADE), PREPARED,
		ANSWER("200 OK", "{}"), REMOVED, ANSWER("200 OK", "{}"), NULL};
	static const struct {
		const char *const *answers;
		bool is_repeated;
	} cases[] = {{cut_off, true}, {whole, false}};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		AUTO_OP(op, "test");
		struct mock mock;
		mock_start(&mock, cases[i].answers);
		struct index *index = open_at(&op,
			arena_printf(&op.arena, "http://127.0.0.1:%u", mock.port), PATIENCE_MS);
		assert_null(index_swap(index, &op, (struct account_id){uuid_v7()}));
		index_close(index);
		mock_stop(&mock);
		assert_true(mock.has_removed);
		assert_int_equal(mock.has_kept, cases[i].is_repeated);
	}
}

/* Locations were written, but the index was replaced before its coverage was updated. */
static void what_came_too_late_is_removed(void **state)
{
#define GONE ANSWER("404 Not Found", "{\"found\":false}")
#define LATE ANSWER("409 Conflict", "{}")
	static const char *const replaced[] = {
		ANSWER("200 OK", OLD), PREPARED, LATE, GONE, ANSWER("200 OK", MADE), REMOVED, NULL};
	static const char *const in_use[] = {ANSWER("200 OK", OLD), PREPARED, LATE, GONE,
		ANSWER("200 OK", OLD), ANSWER("200 OK", "{}"), NULL};
	static const struct {
		const char *const *answers;
		bool removes;
	} cases[] = {{replaced, true}, {in_use, false}};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		AUTO_OP(op, "test");
		struct mock mock;
		const struct index_batch batch = {.expected_cursor = 7, .cursor = 8};
		mock_start(&mock, cases[i].answers);
		struct index *index = open_at(&op,
			arena_printf(&op.arena, "http://127.0.0.1:%u", mock.port), PATIENCE_MS);
		struct error *err = index_apply(index, &op, (struct account_id){uuid_v7()}, &batch);
		assert_non_null(err);
		assert_int_equal(err->kind, ERR_CONFLICT);
		index_close(index);
		mock_stop(&mock);
		assert_int_equal(mock.has_removed, cases[i].removes);
	}
}

/* While an account moves to a new index, searches use the one that covers more of the mailbox. */
static void an_older_index_is_asked_while_it_has_more(void **state)
{
#define COVERED(generation, uidnext)                                        \
	ANSWER("200 OK", FOUND("{\"cursor\":7,\"generation\":\"" generation \
			       "\",\"covered\":{\"" UUID "\":[1," uidnext "]}}"))
	static const char *const behind[] = {COVERED("00000000000000aa", "5"),
		COVERED("00000000000000bb", "9"), ANSWER("200 OK", HITS("0", "[]")),
		COVERED("00000000000000bb", "9"), NULL};
	static const char *const whole[] = {COVERED("00000000000000aa", "9"),
		COVERED("00000000000000bb", "9"), ANSWER("200 OK", HITS("0", "[]")),
		COVERED("00000000000000aa", "9"), NULL};
	static const char *const none[] = {ANSWER("404 Not Found", "{\"found\":false}"),
		COVERED("00000000000000bb", "9"), ANSWER("200 OK", HITS("0", "[]")),
		COVERED("00000000000000bb", "9"), NULL};
	static const struct {
		const char *const *answers;
		bool is_old;
	} cases[] = {{behind, true}, {whole, false}, {none, true}};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		AUTO_OP(op, "test");
		struct mock mock;
		struct index_found found;
		struct index_query query = {
			.fields = INDEX_ALL_FIELDS, .needle = SLICE_INIT("needle")};
		assert_true(uuid_parse(SLICE(UUID), &query.mailbox.uuid));
		mock_start(&mock, cases[i].answers);
		struct index *index = open_at(&op,
			arena_printf(&op.arena, "http://127.0.0.1:%u", mock.port), PATIENCE_MS);
		assert_null(index_find(index, &op, (struct account_id){uuid_v7()}, &query, &found));
		assert_int_equal(found.cursor, 7);
		assert_int_equal(found.coverage.uidnext, 9);
		index_close(index);
		mock_stop(&mock);
		assert_int_equal(mock.has_searched_old, cases[i].is_old);
	}
}

static void settings_that_cannot_be_are_refused(void **state)
{
	static const struct opensearch_options cases[] = {
		{.hosts = "", .name = "a"},
		{.hosts = "ftp://host", .name = "a"},
		{.hosts = "http://user:secret@host", .name = "a"},
		{.hosts = "http://host/path", .name = "a"},
		{.hosts = "http://", .name = "a"},
		{.hosts = "http://host:9200", .name = ""},
		{.hosts = "http://host:9200", .name = "A"},
		{.hosts = "http://host:9200", .name = "-a"},
		{.hosts = "http://host:9200", .name = "a/b"},
		{.hosts = "http://host:9200", .name = "a", .password_file = "/nowhere"},
		{.hosts = "http://host:9200", .name = "a", .user = "u"},
	};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct index *index;
		struct error *err = opensearch_open(&op, &cases[i], &index);
		assert_non_null(err);
		assert_int_equal(err->kind, ERR_INVALID);
	}
}

static void a_bulk_that_is_too_large_is_divided_between_its_actions(void **state)
{
#define TOO_LARGE ANSWER("413 Content Too Large", "")
#define WRITTEN ANSWER("200 OK", "{\"errors\":false}")
#define REMOVAL "{\"delete\":{\"_id\":\"1\",\"routing\":\"a\"}}\n"
#define ADDITION "{\"index\":{\"_id\":\"2\",\"routing\":\"a\"}}\n{\"body\":\"some text\"}\n"
	static const char *const answers[] = {
		PREPARED, TOO_LARGE, WRITTEN, WRITTEN, TOO_LARGE, NULL};
	AUTO_OP(op, "test");
	struct mock mock;
	mock_start(&mock, answers);
	struct index *index = open_at(
		&op, arena_printf(&op.arena, "http://127.0.0.1:%u", mock.port), PATIENCE_MS);
	struct opensearch *shared = ((struct opensearch_view *)index)->shared;
	const struct error *both = opensearch_bulk(&op, shared, SLICE(REMOVAL ADDITION));
	const struct error *alone = opensearch_bulk(&op, shared, SLICE(ADDITION));
	index_close(index);
	mock_stop(&mock);

	assert_null(both);
	assert_true(alone && alone->kind == ERR_INVALID);
	/* The part that only deletes needs the guard. */
	assert_string_equal(arena_cstr(&op.arena, buf_as_slice(&mock.bulks)),
		"{\"index\":{\"_id\":\"alias-guard\",\"routing\":\"a\","
		"\"if_seq_no\":0,\"if_primary_term\":1}}\n{}\n" REMOVAL ADDITION);
	buf_done(&mock.bulks);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_accounts_document_is_read_or_refused),
		cmocka_unit_test(hits_are_read_or_refused),
		cmocka_unit_test(what_is_held_is_read_or_refused),
		cmocka_unit_test(what_was_written_later_is_altered),
		cmocka_unit_test(scores_are_likeness_and_what_bm25_makes_of_it),
		cmocka_unit_test(a_bulk_of_which_a_part_was_not_done_is_none),
		cmocka_unit_test(any_text_becomes_json),
		cmocka_unit_test(a_condensed_text_keeps_every_trigram),
		cmocka_unit_test(a_busy_host_is_retried),
		cmocka_unit_test(what_is_no_answer_is_unavailable),
		cmocka_unit_test(a_silent_host_is_waited_for_once),
		cmocka_unit_test(another_host_is_asked),
		cmocka_unit_test(a_hung_host_is_left_for_the_next),
		cmocka_unit_test(a_removal_counts_only_when_it_is_complete),
		cmocka_unit_test(a_swap_that_was_cut_off_keeps_what_was_made),
		cmocka_unit_test(what_came_too_late_is_removed),
		cmocka_unit_test(an_older_index_is_asked_while_it_has_more),
		cmocka_unit_test(settings_that_cannot_be_are_refused),
		cmocka_unit_test(a_bulk_that_is_too_large_is_divided_between_its_actions),
	};
	return cmocka_run_group_tests_name("index/opensearch", tests, NULL, NULL);
}
