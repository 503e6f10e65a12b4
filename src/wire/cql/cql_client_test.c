#include "testing/test.h"

#include <stdatomic.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/secret_file.h"
#include "wire/cql/cql.h"
#include "testing/cql_fake_server.h"

/* For what must not time out, however busy the machine is. */
#define PATIENCE_MS 120000
/* For what must end without waiting for such a timeout, or for the refresh of each minute. */
#define SOON_MS 40000

/* A fake server, its client, and the outcome of the last request. */
struct scene {
	struct op op;
	struct fake_server *server;
	struct cql_cluster *cluster;
	char point[32];
	const char *points[1];
	struct cql_options options;
	struct cql_result result;
	struct cql_failure failure;
	struct error *err;
	uint64_t took_ms;
	bool was_overlapped;
	char file[64]; /* removed at the end */
};

static int set_up(void **state)
{
	struct scene *s = HEAP_NEW(struct scene);
	op_init(&s->op, "test");
	s->options = cql_default_options();
	s->options.datacenter = "here";
	s->options.connections_per_host = 1;
	s->options.connect_timeout_ms = PATIENCE_MS;
	s->options.request_timeout_ms = PATIENCE_MS;
	s->options.heartbeat_ms = PATIENCE_MS;
	s->options.reconnect_min_ms = 50;
	s->options.reconnect_max_ms = 200;
	*state = s;
	return 0;
}

static int tear_down(void **state)
{
	struct scene *s = *state;
	cql_cluster_close(s->cluster);
	if (s->server)
		fake_server_stop(s->server);
	if (*s->file)
		unlink(s->file);
	op_done(&s->op);
	free(s);
	return 0;
}

static void given_server(struct scene *s, struct fake_options options)
{
	options.hosts = options.hosts ? options.hosts : 1;
	s->server = fake_server_start(&options);
	snprintf(s->point, sizeof(s->point), "127.0.0.1:%u", fake_server_port(s->server));
	s->points[0] = s->point;
	s->options.contact_points = s->points;
	s->options.contact_point_count = 1;
	s->options.port = fake_server_port(s->server);
}

static void when_opened(struct scene *s)
{
	s->err = cql_cluster_open(&s->op, &s->options, &s->cluster);
}

static void given_client(struct scene *s, struct fake_options options)
{
	given_server(s, options);
	when_opened(s);
	if (s->err)
		print_error("%s\n", error_chain(&s->op.arena, s->err));
	assert_null(s->err);
}

static void given_script(struct scene *s, enum fake_action action)
{
	fake_server_script(s->server, &(struct fake_step){.action = action}, 1);
}

static void when_executed(struct scene *s, const char *value, bool idempotent, uint64_t deadline_ms)
{
	struct cql_value bound_value = cql_from_bytes(slice_from_cstr(value));
	struct cql_bound bound = {.statement = cql_statement(s->cluster, "INSERT ?", false),
		.values = &bound_value,
		.value_count = 1};
	struct cql_request request = {.statements = &bound,
		.count = 1,
		.level = CQL_LOCAL_QUORUM,
		.idempotent = idempotent};
	uint64_t start = clock_monotonic_ns();
	s->op.deadline_ns = start + deadline_ms * NS_PER_MS;
	s->err = cql_execute(&s->op, s->cluster, &request, &s->result, &s->failure);
	s->took_ms = (clock_monotonic_ns() - start) / NS_PER_MS;
	s->op.deadline_ns = 0;
}

static void then_failed(struct scene *s, enum error_kind kind, enum cql_error_code code, bool sent)
{
	assert_non_null(s->err);
	assert_int_equal(s->failure.code, code);
	assert_int_equal(s->failure.may_have_been_sent, sent);
	assert_int_equal(s->err->kind, kind);
}

static void then_echo_is(struct scene *s, const char *value)
{
	if (s->err)
		print_error("%s\n", error_chain(&s->op.arena, s->err));
	assert_null(s->err);
	assert_int_equal(s->result.row_count, 1);
	assert_true(slice_equal(cql_to_bytes(cql_at(&s->result, 0, 0)), slice_from_cstr(value)));
}

static size_t hosts_up(struct scene *s)
{
	struct cql_host *hosts;
	size_t count, up = 0;
	cql_cluster_hosts(s->cluster, &s->op.arena, &hosts, &count);
	for (size_t i = 0; i < count; i++)
		up += hosts[i].is_up;
	return up;
}

/* Waits for what other threads bring about. */
#define EVENTUALLY(condition)                                                 \
	do {                                                                  \
		uint64_t until_ = clock_monotonic_ns() + SOON_MS * NS_PER_MS; \
		while (!(condition)) {                                        \
			assert_true(clock_monotonic_ns() < until_);           \
			clock_sleep_ns(5 * NS_PER_MS);                        \
		}                                                             \
	} while (0)

static void close_both(struct scene *s)
{
	cql_cluster_close(s->cluster);
	s->cluster = NULL;
	fake_server_stop(s->server);
	s->server = NULL;
}

/* For scenarios about short timeouts, which a stall of the machine can spoil. A scenario asserts
 * what holds at any speed, and returns whether the rest held too. If not, it is repeated with its
 * durations doubled. A fault in the client fails at every scale. */
static void at_some_scale(struct scene *s, bool (*scenario)(struct scene *s, uint32_t scale))
{
	for (uint32_t scale = 1; !scenario(s, scale); scale *= 2) {
		assert_true(scale < 64);
		close_both(s);
	}
}

static bool was_sent_and_timed_out(const struct scene *s)
{
	return s->err && s->failure.code == CQL_CLIENT_TIMEOUT && s->failure.may_have_been_sent;
}

/* ---- starting ---- */

static void a_statement_is_prepared_once_on_each_host(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){.hosts = 2});
	fake_server_always(s->server, FAKE_ECHO);
	for (int i = 0; i < 6; i++) {
		when_executed(s, "hello", false, PATIENCE_MS);
		then_echo_is(s, "hello");
	}
	struct fake_counts counts = fake_server_counts(s->server);
	assert_int_equal(counts.prepares, 2);
	assert_int_equal(counts.by_host[0], 3);
	assert_int_equal(counts.by_host[1], 3);
}

static void every_way_of_framing_carries_requests(void **state)
{
	struct scene *s = *state;
	char *large = arena_alloc(&s->op.arena, 300001);
	memset(large, 'x', 300000);
	for (uint8_t version = 4; version <= 5; version++)
		for (int compression = 0; compression < 2; compression++) {
			given_client(s, (struct fake_options){
						.version = version, .compression = compression});
			fake_server_always(s->server, FAKE_ECHO);
			when_executed(s, "hello", false, PATIENCE_MS);
			then_echo_is(s, "hello");
			when_executed(s, large, false, PATIENCE_MS);
			then_echo_is(s, large);
			close_both(s);
		}
}

static void credentials_are_sent(void **state)
{
	struct scene *s = *state;
	s->options.user = "mail";
	s->options.password = "secret";
	given_client(s, (struct fake_options){.user = "mail", .password = "secret"});
	when_executed(s, "x", false, PATIENCE_MS);
	assert_null(s->err);
}

static bool log_in_slowly(struct scene *s, uint32_t scale)
{
	s->options.user = "mail";
	s->options.password = "secret";
	s->options.connect_timeout_ms = 100 * scale;
	given_server(s, (struct fake_options){.user = "mail",
				.password = "secret",
				.late_login = true,
				.late_ms = 300 * scale});
	when_opened(s);
	if (s->err)
		return false;
	when_executed(s, "x", false, PATIENCE_MS);
	assert_null(s->err);
	return fake_server_counts(s->server).connections == 2;
}

static void a_slow_login_is_waited_for(void **state)
{
	at_some_scale(*state, log_in_slowly);
}

static void a_wrong_password_stops_the_start(void **state)
{
	struct scene *s = *state;
	s->options.user = "mail";
	s->options.password = "wrong";
	given_server(s, (struct fake_options){.user = "mail", .password = "secret"});
	when_opened(s);
	assert_non_null(s->err);
	assert_int_equal(s->err->kind, ERR_INVALID);
}

static void another_data_centre_stops_the_start(void **state)
{
	struct scene *s = *state;
	given_server(s, (struct fake_options){.datacenter = "elsewhere"});
	when_opened(s);
	assert_non_null(s->err);
	assert_int_equal(s->err->kind, ERR_INVALID);
}

static void a_missing_keyspace_stops_the_start(void **state)
{
	struct scene *s = *state;
	s->options.keyspace = "ks";
	given_server(s, (struct fake_options){.refuse_keyspace = true});
	when_opened(s);
	assert_non_null(s->err);
	assert_int_equal(s->err->kind, ERR_INVALID);
}

static void a_host_that_never_answers_stops_the_start_in_time(void **state)
{
	struct scene *s = *state;
	s->options.connect_timeout_ms = 200;
	given_server(s, (struct fake_options){0});
	fake_server_set_deaf(s->server, true);
	uint64_t start = clock_monotonic_ns();
	when_opened(s);
	assert_non_null(s->err);
	assert_int_equal(s->err->kind, ERR_UNAVAILABLE);
	assert_true(clock_monotonic_ns() - start < SOON_MS * NS_PER_MS);
}

/* ---- request outcomes ---- */

static const enum fake_action breaking[] = {
	FAKE_CLOSE, FAKE_HALF_FRAME, FAKE_WRONG_STREAM, FAKE_GARBAGE};

/* A request fails before its host is marked as down, so the new connection is awaited first. */
static void given_both_hosts_are_back(struct scene *s, size_t connections)
{
	EVENTUALLY(fake_server_counts(s->server).connections == connections);
	EVENTUALLY(hosts_up(s) == 2);
}

static void a_broken_connection_leaves_a_write_uncertain(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){.hosts = 2, .version = 4});
	size_t connections = fake_server_counts(s->server).connections;
	for (size_t i = 0; i < ARRAY_SIZE(breaking); i++) {
		given_both_hosts_are_back(s, connections + i);
		given_script(s, breaking[i]);
		when_executed(s, "x", false, PATIENCE_MS);
		then_failed(s, ERR_TIMEOUT, CQL_CONNECTION_LOST, true);
		assert_int_equal(s->failure.attempts, 1);
		assert_true(*s->failure.host);
		assert_true(s->took_ms < SOON_MS);
	}
}

static void what_is_idempotent_goes_to_another_host(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){.hosts = 2});
	fake_server_always(s->server, FAKE_ECHO);
	size_t connections = fake_server_counts(s->server).connections;
	for (size_t i = 0; i < ARRAY_SIZE(breaking); i++) {
		if (breaking[i] == FAKE_GARBAGE)
			continue; /* in v5, garbage is a damaged segment */
		given_both_hosts_are_back(s, connections + i);
		given_script(s, breaking[i]);
		when_executed(s, "x", true, PATIENCE_MS);
		then_echo_is(s, "x");
		assert_int_equal(s->failure.attempts, 2);
	}
}

static void an_answer_that_breaks_the_protocol_is_uncertain(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){0});
	given_script(s, FAKE_LYING_ROWS);
	when_executed(s, "x", false, PATIENCE_MS);
	then_failed(s, ERR_INTERNAL, CQL_PROTOCOL_ERROR, true);
}

/* Overlapped work that checks that the server has received the request. */
static void look_at_the_server(struct op *op, void *context)
{
	struct scene *s = context;
	EVENTUALLY(fake_server_counts(s->server).requests == 1);
	s->was_overlapped = true;
}

static void an_errand_is_run_while_the_answer_is_on_its_way(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){0});
	given_script(s, FAKE_LATE);
	struct overlapped_work overlapped = {.run = look_at_the_server, .context = s};
	op_set_overlapped(&s->op, &overlapped);
	when_executed(s, "late", false, PATIENCE_MS);
	then_echo_is(s, "late");
	assert_true(s->was_overlapped);
}

static void ask_too(struct op *op, void *context)
{
	struct scene *s = context;
	clock_sleep_ns(50 * NS_PER_MS);
	assert_int_equal(fake_server_counts(s->server).requests, 0);
	when_executed(s, "errand", false, PATIENCE_MS);
	then_echo_is(s, "errand");
	s->was_overlapped = true;
}

static void ask_nothing(struct op *op, void *context)
{
}

static void a_request_waits_for_that_of_its_errand_to_go_together(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){0});
	fake_server_always(s->server, FAKE_ECHO);
	struct overlapped_work overlapped = {.run = ask_too, .context = s, .asks_soon = true};
	op_set_overlapped(&s->op, &overlapped);
	when_executed(s, "first", false, PATIENCE_MS);
	then_echo_is(s, "first");
	assert_true(s->was_overlapped);
	overlapped.run = ask_nothing;
	op_set_overlapped(&s->op, &overlapped);
	when_executed(s, "alone", false, PATIENCE_MS);
	then_echo_is(s, "alone");
}

static bool is_echoed(struct scene *s, const char *value)
{
	when_executed(s, value, false, PATIENCE_MS);
	if (s->err)
		return false;
	then_echo_is(s, value);
	return true;
}

static bool answer_late(struct scene *s, uint32_t scale)
{
	uint64_t deadline_ms = UINT64_C(100) * scale;
	given_client(s, (struct fake_options){.late_ms = 300 * scale});
	fake_server_always(s->server, FAKE_ECHO);
	for (int i = 0; i < 4; i++) {
		given_script(s, FAKE_LATE);
		when_executed(s, "late", false, deadline_ms);
		if (!was_sent_and_timed_out(s))
			return false;
		then_failed(s, ERR_TIMEOUT, CQL_CLIENT_TIMEOUT, true);
		assert_true(s->took_ms >= deadline_ms);
		if (s->took_ms > 2 * deadline_ms || !is_echoed(s, "next"))
			return false;
	}
	clock_sleep_ns(4 * deadline_ms * NS_PER_MS);
	return is_echoed(s, "after") && fake_server_counts(s->server).connections == 2;
}

static void the_deadline_is_kept_and_a_late_answer_harms_nobody(void **state)
{
	at_some_scale(*state, answer_late);
}

static void a_deadline_that_has_passed_sends_nothing(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){0});
	when_executed(s, "x", false, 0);
	then_failed(s, ERR_UNAVAILABLE, CQL_CLIENT_TIMEOUT, false);
	assert_int_equal(fake_server_counts(s->server).requests, 0);
}

static void a_forgotten_statement_is_prepared_again(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){0});
	fake_server_always(s->server, FAKE_ECHO);
	when_executed(s, "x", false, PATIENCE_MS);
	given_script(s, FAKE_UNPREPARED);
	when_executed(s, "again", false, PATIENCE_MS);
	then_echo_is(s, "again");
	assert_int_equal(fake_server_counts(s->server).prepares, 2);

	fake_server_always(s->server, FAKE_UNPREPARED);
	when_executed(s, "x", false, PATIENCE_MS);
	then_failed(s, ERR_UNAVAILABLE, CQL_UNPREPARED, false);
}

static void a_servers_error_comes_with_its_fields(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){.version = 4});
	const struct fake_step step = {
		.action = FAKE_ERROR, .body = SLICE("\0\0\x11\0\0\2no\0\6\0\0\0\1\0\0\0\2\0\3CAS")};
	fake_server_script(s->server, &step, 1);
	when_executed(s, "x", false, PATIENCE_MS);
	then_failed(s, ERR_TIMEOUT, CQL_WRITE_TIMEOUT, true);
	assert_int_equal(s->failure.level, CQL_LOCAL_QUORUM);
	assert_int_equal(s->failure.received, 1);
	assert_int_equal(s->failure.required, 2);
	assert_int_equal(s->failure.write_type, CQL_WRITE_CAS);
	assert_int_equal(s->failure.attempts, 1);
}

static void an_uncertain_attempt_is_not_made_certain_by_a_refusal(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){.hosts = 2});
	const struct fake_step steps[] = {
		{.action = FAKE_CLOSE}, {.action = FAKE_ERROR, .body = SLICE("\0\0\x10\1\0\2no")}};
	fake_server_script(s->server, steps, 2);
	when_executed(s, "x", true, PATIENCE_MS);
	then_failed(s, ERR_TIMEOUT, CQL_OVERLOADED, true);
	assert_true(s->failure.is_uncertain);
	assert_int_equal(s->failure.attempts, 2);
}

static void with_no_host_nothing_is_sent(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){0});
	fake_server_set_host(s->server, 0, false);
	EVENTUALLY(hosts_up(s) == 0);
	when_executed(s, "x", false, PATIENCE_MS);
	then_failed(s, ERR_UNAVAILABLE, CQL_NO_HOST, false);
	assert_int_equal(s->failure.attempts, 0);

	fake_server_set_host(s->server, 0, true);
	EVENTUALLY(hosts_up(s) == 1);
	when_executed(s, "x", false, PATIENCE_MS);
	assert_null(s->err);
}

/* ---- many at once ---- */

#define MANY 200

struct many {
	struct cql_value values[MANY];
	struct cql_bound bounds[MANY];
	struct cql_request requests[MANY];
	struct cql_result results[MANY];
	struct cql_failure failures[MANY];
	struct error *errors[MANY];
};

static struct many *when_many_executed(struct scene *s, size_t count, uint64_t deadline_ms)
{
	struct many *many = ARENA_NEW(&s->op.arena, struct many);
	for (size_t i = 0; i < count; i++) {
		many->values[i] = cql_from_int(&s->op.arena, (int32_t)i);
		many->bounds[i] = (struct cql_bound){
			.statement = cql_statement(s->cluster, "INSERT ?", false),
			.values = &many->values[i],
			.value_count = 1};
		many->requests[i] = (struct cql_request){
			.statements = &many->bounds[i], .count = 1, .level = CQL_ONE};
	}
	s->op.deadline_ns = clock_monotonic_ns() + deadline_ms * NS_PER_MS;
	cql_execute_many(&s->op, s->cluster, many->requests, count, many->results, many->failures,
		many->errors);
	s->op.deadline_ns = 0;
	return many;
}

static void many_requests_get_each_its_own_answer(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){.hosts = 3, .compression = true});
	fake_server_always(s->server, FAKE_ECHO);
	struct many *many = when_many_executed(s, MANY, PATIENCE_MS);
	for (size_t i = 0; i < MANY; i++) {
		int32_t number;
		assert_null(many->errors[i]);
		assert_true(cql_to_int(cql_at(&many->results[i], 0, 0), &number));
		assert_int_equal(number, i);
	}
}

static void one_caller_keeps_within_the_bound_by_itself(void **state)
{
	struct scene *s = *state;
	s->options.max_requests_per_host = 8;
	given_client(s, (struct fake_options){0});
	fake_server_always(s->server, FAKE_ECHO);
	struct many *many = when_many_executed(s, MANY, PATIENCE_MS);
	for (size_t i = 0; i < MANY; i++) {
		int32_t number;
		assert_null(many->errors[i]);
		assert_true(cql_to_int(cql_at(&many->results[i], 0, 0), &number));
		assert_int_equal(number, i);
	}
}

static void a_connection_that_breaks_within_many_fails_each_of_them(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){0});
	when_executed(s, "x", false, PATIENCE_MS);
	fake_server_always(s->server, FAKE_SILENCE);
	struct fake_step steps[8] = {{.action = FAKE_SILENCE}};
	for (size_t i = 0; i < 7; i++)
		steps[i].action = FAKE_SILENCE;
	steps[7].action = FAKE_CLOSE;
	fake_server_script(s->server, steps, 8);
	struct many *many = when_many_executed(s, 50, PATIENCE_MS);
	for (size_t i = 0; i < 50; i++) {
		assert_int_equal(many->failures[i].code, CQL_CONNECTION_LOST);
		assert_true(many->failures[i].may_have_been_sent);
	}
}

static bool leave_many_unanswered(struct scene *s, uint32_t scale)
{
	given_client(s, (struct fake_options){0});
	fake_server_always(s->server, FAKE_SILENCE);
	for (int round = 0; round < 2; round++) {
		struct many *many = when_many_executed(s, MANY, UINT64_C(200) * scale);
		if (many->failures[0].code != CQL_CLIENT_TIMEOUT)
			return false;
		for (size_t i = 0; i < MANY; i++)
			if (!many->failures[i].may_have_been_sent)
				return false;
	}
	EVENTUALLY(fake_server_counts(s->server).connections >= 3);
	EVENTUALLY(hosts_up(s) == 1);
	fake_server_always(s->server, FAKE_ECHO);
	return is_echoed(s, "x") && fake_server_counts(s->server).connections == 3;
}

static void unanswered_requests_give_a_connection_up(void **state)
{
	at_some_scale(*state, leave_many_unanswered);
}

/* The server stops reading, so the socket buffers fill up. One request is partly sent, and those
 * queued after it must never be sent. */
static bool fill_the_buffers(struct scene *s, uint32_t scale)
{
	given_client(s, (struct fake_options){.version = 4});
	when_executed(s, "x", false, PATIENCE_MS);
	given_script(s, FAKE_STOP_READING);
	size_t size = MIB(8);
	char *large = arena_alloc(&s->op.arena, size + 1);
	for (size_t i = 0; i < size; i++)
		large[i] = (char)('a' + i % 26);
	struct cql_value values[3] = {cql_from_bytes(SLICE("first")),
		cql_from_bytes(slice_of(large, size)), cql_from_bytes(SLICE("last"))};
	struct cql_bound bounds[3];
	struct cql_request requests[3];
	for (size_t i = 0; i < 3; i++) {
		bounds[i] = (struct cql_bound){
			.statement = cql_statement(s->cluster, "INSERT ?", false),
			.values = &values[i],
			.value_count = 1};
		requests[i] = (struct cql_request){.statements = &bounds[i], .count = 1};
	}
	struct cql_result results[3];
	struct cql_failure failures[3];
	struct error *errors[3];
	s->op.deadline_ns = clock_monotonic_ns() + 300 * NS_PER_MS * scale;
	cql_execute_many(&s->op, s->cluster, requests, 3, results, failures, errors);
	s->op.deadline_ns = 0;
	assert_false(failures[2].may_have_been_sent);
	for (size_t i = 0; i < 3; i++) {
		if (failures[i].code != CQL_CLIENT_TIMEOUT ||
			failures[i].may_have_been_sent != (i < 2))
			return false;
		assert_int_equal(errors[i]->kind, i < 2 ? ERR_TIMEOUT : ERR_UNAVAILABLE);
	}
	return true;
}

static void what_still_waits_in_the_queue_is_certainly_not_sent(void **state)
{
	at_some_scale(*state, fill_the_buffers);
}

/* ---- hosts that come and go ---- */

static bool ask_a_slow_host(struct scene *s, uint32_t scale)
{
	s->options.speculative_delay_ms = 50 * scale;
	given_client(s, (struct fake_options){.hosts = 2});
	fake_server_always(s->server, FAKE_ECHO);
	given_script(s, FAKE_SILENCE);
	when_executed(s, "x", true, UINT64_C(1000) * scale);
	if (s->err)
		return false;
	then_echo_is(s, "x");
	assert_int_equal(s->failure.attempts, 2);
	given_script(s, FAKE_SILENCE);
	when_executed(s, "x", false, UINT64_C(300) * scale);
	if (!was_sent_and_timed_out(s))
		return false;
	then_failed(s, ERR_TIMEOUT, CQL_CLIENT_TIMEOUT, true);
	assert_int_equal(s->failure.attempts, 1);
	return true;
}

static void a_slow_host_does_not_hold_up_what_may_be_asked_twice(void **state)
{
	at_some_scale(*state, ask_a_slow_host);
}

static bool miss_heartbeats(struct scene *s, uint32_t scale)
{
	s->options.heartbeat_ms = 100 * scale;
	s->options.connect_timeout_ms = 300 * scale;
	given_server(s, (struct fake_options){0});
	when_opened(s);
	if (s->err)
		return false;
	clock_sleep_ns(500 * NS_PER_MS * scale);
	if (hosts_up(s) != 1)
		return false;
	fake_server_set_deaf(s->server, true);
	EVENTUALLY(hosts_up(s) == 0);
	fake_server_set_deaf(s->server, false);
	EVENTUALLY(hosts_up(s) == 1);
	return true;
}

static void a_host_that_misses_heartbeats_is_given_up(void **state)
{
	at_some_scale(*state, miss_heartbeats);
}

static bool let_a_request_wait(struct scene *s, uint32_t scale)
{
	given_client(s, (struct fake_options){0});
	fake_server_always(s->server, FAKE_SILENCE);
	when_executed(s, "x", false, UINT64_C(100) * scale);
	clock_sleep_ns(1500 * NS_PER_MS);
	if (!was_sent_and_timed_out(s) || hosts_up(s) != 1) /* slow, but still up */
		return false;
	fake_server_set_deaf(s->server, true);
	when_executed(s, "x", false, UINT64_C(100) * scale);
	if (!was_sent_and_timed_out(s))
		return false;
	EVENTUALLY(hosts_up(s) == 0);
	return true;
}

static void a_timeout_triggers_a_heartbeat(void **state)
{
	at_some_scale(*state, let_a_request_wait);
}

static void a_silent_host_is_given_the_time_that_is_allowed(void **state)
{
	struct scene *s = *state;
	s->options.heartbeat_ms = s->options.suspect_ms = 60000;
	given_client(s, (struct fake_options){0});
	fake_server_set_deaf(s->server, true);
	when_executed(s, "x", false, 100);
	clock_sleep_ns(1500 * NS_PER_MS);
	assert_int_equal(hosts_up(s), 1);
}

static void events_trigger_a_refresh(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){.hosts = 2});
	unsigned before = fake_server_counts(s->server).learned;
	fake_server_send_event(
		s->server, SLICE("\0\x0fTOPOLOGY_CHANGE\0\x08NEW_NODE\4\x7f\0\0\3\0\0\x23\x52"));
	EVENTUALLY(fake_server_counts(s->server).learned > before);
}

static void the_control_connection_comes_back(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){.hosts = 2});
	unsigned before = fake_server_counts(s->server).learned;
	fake_server_close_control(s->server);
	EVENTUALLY(fake_server_counts(s->server).learned > before);
	bool agreed = false;
	s->op.deadline_ns = clock_monotonic_ns() + PATIENCE_MS * NS_PER_MS;
	struct error *err = cql_await_schema_agreement(&s->op, s->cluster, &agreed);
	assert_null(err);
	assert_true(agreed);
}

/* ---- threads ---- */

#define THREADS 8

struct worker {
	struct cql_cluster *cluster;
	uint64_t deadline_ms, failed;
	atomic_uint answered;
	atomic_bool stops;
	bool keeps_deadlines, is_ours;
};

static void work_once(struct worker *worker, int32_t round)
{
	struct op op;
	op_init(&op, "worker");
	struct cql_value value = cql_from_int(&op.arena, round);
	struct cql_bound bound = {.statement = cql_statement(worker->cluster, "INSERT ?", false),
		.values = &value,
		.value_count = 1};
	struct cql_request request = {
		.statements = &bound, .count = 1, .idempotent = round % 2 == 0};
	struct cql_result result;
	struct cql_failure failure;
	op.deadline_ns = clock_monotonic_ns() + worker->deadline_ms * NS_PER_MS;
	struct error *err = cql_execute(&op, worker->cluster, &request, &result, &failure);
	worker->keeps_deadlines &= clock_monotonic_ns() < op.deadline_ns + SOON_MS * NS_PER_MS;
	int32_t echo = -1;
	if (!err)
		worker->is_ours &= result.row_count == 1 &&
				   cql_to_int(cql_at(&result, 0, 0), &echo) && echo == round;
	worker->answered += !err;
	worker->failed += err != NULL;
	op_done(&op);
}

static void *work(void *argument)
{
	struct worker *worker = argument;
	int32_t round = 0;
	do
		work_once(worker, round++);
	while (!worker->stops);
	return NULL;
}

static unsigned answered_by(const struct worker *workers)
{
	unsigned answered = 0;
	for (size_t i = 0; i < THREADS; i++)
		answered += workers[i].answered;
	return answered;
}

static void hosts_may_die_under_load(void **state)
{
	struct scene *s = *state;
	s->options.connections_per_host = 2;
	given_client(s, (struct fake_options){.hosts = 3, .compression = true});
	fake_server_always(s->server, FAKE_ECHO);
	struct worker workers[THREADS];
	pthread_t threads[THREADS];
	uint64_t until_ns = clock_monotonic_ns() + PATIENCE_MS * NS_PER_MS;
	for (size_t i = 0; i < THREADS; i++) {
		workers[i] = (struct worker){.cluster = s->cluster,
			.deadline_ms = 500,
			.keeps_deadlines = true,
			.is_ours = true};
		thread_start(&threads[i], "worker", work, &workers[i]);
	}
	for (size_t round = 0;
		(round < 16 || answered_by(workers) <= 100) && clock_monotonic_ns() < until_ns;
		round++) {
		size_t host = round % 3;
		fake_server_set_host(s->server, host, false);
		clock_sleep_ns(60 * NS_PER_MS);
		given_script(s, round % 2 ? FAKE_CLOSE : FAKE_HALF_FRAME);
		fake_server_set_host(s->server, host, true);
		clock_sleep_ns(60 * NS_PER_MS);
	}
	bool keep_deadlines = true, are_ours = true;
	for (size_t i = 0; i < THREADS; i++) {
		workers[i].stops = true;
		thread_join(threads[i]);
		keep_deadlines &= workers[i].keeps_deadlines;
		are_ours &= workers[i].is_ours;
	}
	assert_true(keep_deadlines);
	assert_true(are_ours);
	assert_true(answered_by(workers) > 100);
	EVENTUALLY(hosts_up(s) == 3);
}

static void threads_prepare_a_statement_once(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){0});
	fake_server_always(s->server, FAKE_ECHO);
	struct worker workers[THREADS];
	pthread_t threads[THREADS];
	for (size_t i = 0; i < THREADS; i++) {
		workers[i] = (struct worker){.cluster = s->cluster,
			.deadline_ms = PATIENCE_MS,
			.stops = true,
			.is_ours = true};
		thread_start(&threads[i], "worker", work, &workers[i]);
	}
	for (size_t i = 0; i < THREADS; i++) {
		thread_join(threads[i]);
		assert_int_equal(workers[i].failed, 0);
	}
	assert_int_equal(fake_server_counts(s->server).prepares, 1);
}

static void *work_one_silent(void *argument)
{
	struct worker *worker = argument;
	struct op op;
	op_init(&op, "worker");
	struct cql_bound bound = {.text = "silence"};
	struct cql_request request = {.statements = &bound, .count = 1, .idempotent = true};
	struct cql_result result;
	struct cql_failure failure;
	struct error *err = cql_execute(&op, worker->cluster, &request, &result, &failure);
	worker->failed += err && failure.code == CQL_CONNECTION_LOST && failure.may_have_been_sent;
	op_done(&op);
	return NULL;
}

static void past_the_bound_a_request_is_not_sent(void **state)
{
	struct scene *s = *state;
	s->options.max_requests_per_host = 1;
	given_client(s, (struct fake_options){0});
	when_executed(s, "x", false, PATIENCE_MS);
	fake_server_always(s->server, FAKE_SILENCE);
	struct worker worker = {.cluster = s->cluster};
	pthread_t thread;
	thread_start(&thread, "worker", work_one_silent, &worker);
	EVENTUALLY(fake_server_counts(s->server).requests == 2);
	when_executed(s, "x", false, PATIENCE_MS);
	then_failed(s, ERR_UNAVAILABLE, CQL_CLIENT_BUSY, false);
	assert_true(s->took_ms < SOON_MS);
	fake_server_set_host(s->server, 0, false);
	thread_join(thread);
}

static void closing_ends_what_is_under_way(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){.hosts = 2});
	fake_server_always(s->server, FAKE_SILENCE);
	struct worker workers[THREADS];
	pthread_t threads[THREADS];
	for (size_t i = 0; i < THREADS; i++) {
		workers[i] = (struct worker){.cluster = s->cluster};
		thread_start(&threads[i], "worker", work_one_silent, &workers[i]);
	}
	EVENTUALLY(fake_server_counts(s->server).requests == THREADS);
	uint64_t start = clock_monotonic_ns();
	cql_cluster_close(s->cluster);
	s->cluster = NULL;
	assert_true(clock_monotonic_ns() - start < SOON_MS * NS_PER_MS);
	for (size_t i = 0; i < THREADS; i++) {
		thread_join(threads[i]);
		assert_int_equal(workers[i].failed, 1);
	}
}

/* ---- the cluster's identity ---- */

static void then_error_has(struct scene *s, enum error_kind kind, const char *words)
{
	assert_non_null(s->err);
	assert_int_equal(s->err->kind, kind);
	assert_non_null(strstr(error_chain(&s->op.arena, s->err), words));
}

static size_t hosts_foreign(struct scene *s)
{
	struct cql_host *hosts;
	size_t count, foreign = 0;
	cql_cluster_hosts(s->cluster, &s->op.arena, &hosts, &count);
	for (size_t i = 0; i < count; i++)
		foreign += hosts[i].is_foreign;
	return foreign;
}

static void when_replaced(struct scene *s, size_t host, unsigned cluster)
{
	size_t before = hosts_up(s);
	fake_server_set_host(s->server, host, false);
	EVENTUALLY(hosts_up(s) == before - 1);
	fake_server_replace_host(s->server, host, cluster);
	fake_server_set_host(s->server, host, true);
}

static void when_reopened(struct scene *s)
{
	cql_cluster_close(s->cluster);
	s->cluster = NULL;
	when_opened(s);
}

static int given_file(struct scene *s)
{
	snprintf(s->file, sizeof(s->file), "/tmp/holdfast-cql-XXXXXX");
	int fd = mkstemp(s->file);
	assert_true(fd >= 0);
	return fd;
}

static void another_cluster_at_the_same_address_gets_no_request(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){0});
	when_replaced(s, 0, 1);
	EVENTUALLY(hosts_foreign(s) == 1);
	/* The control connection keeps trying too, and must not adopt it. */
	unsigned learned = fake_server_counts(s->server).learned;
	EVENTUALLY(fake_server_counts(s->server).learned > learned + 3);
	when_executed(s, "x", false, PATIENCE_MS);
	then_failed(s, ERR_UNAVAILABLE, CQL_NO_HOST, false);
	assert_int_equal(fake_server_counts(s->server).requests, 0);
}

static void every_host_may_be_replaced_in_turn(void **state)
{
	struct scene *s = *state;
	close(given_file(s));
	s->options.identity_file = s->file;
	given_client(s, (struct fake_options){.hosts = 2});
	assert_null(cql_cluster_save_identity(&s->op, s->cluster));
	for (size_t host = 0; host < 2; host++) {
		when_replaced(s, host, 0);
		EVENTUALLY(hosts_up(s) == 2);
	}
	when_reopened(s);
	assert_null(s->err);
}

static void the_cluster_is_remembered_across_a_restart(void **state)
{
	struct scene *s = *state;
	close(given_file(s));
	s->options.identity_file = s->file;
	given_client(s, (struct fake_options){.hosts = 2});
	assert_null(cql_cluster_save_identity(&s->op, s->cluster));
	fake_server_replace_host(s->server, 0, 1);
	when_reopened(s);
	then_error_has(s, ERR_UNAVAILABLE, "belongs to a different cluster");
	then_error_has(s, ERR_UNAVAILABLE, s->file);
	/* A new host is vouched for by a known peer. */
	fake_server_replace_host(s->server, 0, 0);
	when_reopened(s);
	assert_null(s->err);
}

static void a_damaged_identity_file_stops_the_start(void **state)
{
	struct scene *s = *state;
	int fd = given_file(s);
	assert_int_equal(write(fd, "nonsense\n", 9), 9);
	close(fd);
	s->options.identity_file = s->file;
	given_server(s, (struct fake_options){0});
	when_opened(s);
	then_error_has(s, ERR_INVALID, "line 1");
}

/* ---- what the operator is told ---- */

static void an_unavailable_system_auth_is_not_a_wrong_password(void **state)
{
	struct scene *s = *state;
	s->options.user = "mail";
	s->options.password = "secret";
	given_server(s, (struct fake_options){.user = "mail",
				.password = "secret",
				.login_error = "Unable to perform authentication: Cannot achieve "
					       "consistency level LOCAL_QUORUM"});
	when_opened(s);
	then_error_has(s, ERR_UNAVAILABLE, "system_auth is unavailable");
}

static void given_reloaded_password(struct scene *s, const char *password)
{
	FILE *file = fopen(s->file, "we");
	assert_true(file && fputs(password, file) >= 0 && fclose(file) == 0);
	assert_null(secret_file_load(&s->op, s->file, &password));
}

static void a_probe_logs_in_with_the_reloaded_password(void **state)
{
	struct scene *s = *state;
	strcpy(s->file, "/tmp/cql-password-XXXXXX");
	close(mkstemp(s->file));
	s->options.user = "mail";
	s->options.password = "secret";
	s->options.password_file = s->file;
	given_client(s, (struct fake_options){.user = "mail", .password = "secret"});

	given_reloaded_password(s, "wrong");
	s->err = cql_cluster_probe(&s->op, s->cluster);
	then_error_has(s, ERR_INVALID, "credentials");
	given_reloaded_password(s, "secret");
	assert_null(cql_cluster_probe(&s->op, s->cluster));
}

static void a_probe_fails_when_the_contact_points_have_left(void **state)
{
	struct scene *s = *state;
	given_client(s, (struct fake_options){.hosts = 3});
	assert_null(cql_cluster_probe(&s->op, s->cluster));
	fake_server_replace_host(s->server, 0, 1);
	assert_non_null(cql_cluster_probe(&s->op, s->cluster));
	fake_server_set_host(s->server, 0, false);
	assert_non_null(cql_cluster_probe(&s->op, s->cluster));
}

static void a_host_that_hangs_up_at_once_may_require_tls(void **state)
{
	struct scene *s = *state;
	given_server(s, (struct fake_options){.requires_tls = true});
	when_opened(s);
	then_error_has(s, ERR_UNAVAILABLE, "tls: yes");
}

static void warnings_are_logged_but_not_each_of_them(void **state)
{
	struct scene *s = *state;
	const struct fake_step step = {
		FAKE_WARNING, SLICE("Read 7 live rows and 5000 tombstone cells")};
	char text[2000] = "";
	given_client(s, (struct fake_options){0});
	int file = given_file(s), saved = dup(STDERR_FILENO);
	dup2(file, STDERR_FILENO);
	log_set_level(LOG_LEVEL_WARNING);
	for (int i = 0; i < 3; i++) {
		fake_server_script(s->server, &step, 1);
		when_executed(s, "x", false, PATIENCE_MS);
	}
	log_set_level(LOG_LEVEL_ERROR);
	dup2(saved, STDERR_FILENO);
	close(saved);
	assert_true(pread(file, text, sizeof(text) - 1, 0) > 0);
	close(file);
	assert_null(s->err);
	const char *found = strstr(text, "5000 tombstone cells");
	assert_non_null(found);
	assert_null(strstr(found + 1, "5000 tombstone cells"));
}

/* ---- a coordinator that is cut off ---- */

#define UNAVAILABLE_AT(level) SLICE_INIT("\0\0\x10\0\0\2no\0" level "\0\0\0\2\0\0\0\1")

static const struct fake_step no_serial_quorum = {FAKE_ERROR, UNAVAILABLE_AT("\x09")};

static void when_conditional(struct scene *s)
{
	struct cql_bound bound = {.statement = cql_statement(s->cluster, "UPDATE IF", false)};
	struct cql_request request = {.statements = &bound,
		.count = 1,
		.level = CQL_LOCAL_QUORUM,
		.serial_level = CQL_LOCAL_SERIAL};
	s->err = cql_execute(&s->op, s->cluster, &request, &s->result, &s->failure);
}

/* A host is avoided for five seconds only. */
static bool refuse_twice(struct scene *s, uint32_t scale)
{
	const struct fake_step refusals[] = {no_serial_quorum,
		{FAKE_ERROR, SLICE_INIT("\0\0\x21\0\0\x1fUnable to perform authorization")}};
	given_client(s, (struct fake_options){.hosts = 3});
	fake_server_script(s->server, refusals, 2);
	for (int i = 0; i < 6; i++) {
		when_conditional(s);
		assert_null(s->err);
	}
	struct fake_counts counts = fake_server_counts(s->server);
	assert_int_equal(counts.requests, 8);
	for (size_t host = 0; host < 3; host++)
		if (counts.by_host[host] != 1 && counts.by_host[host] != 6)
			return false;
	return true;
}

static void a_refused_cas_moves_on_and_the_host_is_avoided(void **state)
{
	at_some_scale(*state, refuse_twice);
}

static void a_cas_that_every_host_refuses_is_certainly_refused(void **state)
{
	struct scene *s = *state;
	const struct fake_step steps[] = {no_serial_quorum, no_serial_quorum, no_serial_quorum};
	given_client(s, (struct fake_options){.hosts = 3});
	fake_server_script(s->server, steps, 3);
	when_conditional(s);
	then_failed(s, ERR_UNAVAILABLE, CQL_UNAVAILABLE, true);
	assert_int_equal(s->failure.attempts, 3);
	assert_false(s->failure.is_uncertain);
	/* Hosts that are all avoided are still used. */
	when_conditional(s);
	assert_null(s->err);
}

static void a_cas_that_may_have_been_accepted_is_not_sent_again(void **state)
{
	struct scene *s = *state;
	const struct fake_step steps[] = {{FAKE_ERROR, UNAVAILABLE_AT("\x06")},
		{FAKE_ERROR, SLICE_INIT("\0\0\x10\1\0\2no")},
		{FAKE_ERROR, SLICE_INIT("\0\0\x17\0\0\2no\0\x09\0\0\0\1\0\0\0\2")},
		{.action = FAKE_CLOSE}};
	given_client(s, (struct fake_options){.hosts = 3});
	for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
		fake_server_script(s->server, &steps[i], 1);
		when_conditional(s);
		assert_non_null(s->err);
		assert_int_equal(fake_server_counts(s->server).requests, i + 1);
	}
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	log_set_level(LOG_LEVEL_ERROR);
	const struct CMUnitTest tests[] = {
		TEST(a_statement_is_prepared_once_on_each_host),
		TEST(every_way_of_framing_carries_requests),
		TEST(credentials_are_sent),
		TEST(a_slow_login_is_waited_for),
		TEST(a_wrong_password_stops_the_start),
		TEST(another_data_centre_stops_the_start),
		TEST(a_missing_keyspace_stops_the_start),
		TEST(a_host_that_never_answers_stops_the_start_in_time),
		TEST(a_broken_connection_leaves_a_write_uncertain),
		TEST(what_is_idempotent_goes_to_another_host),
		TEST(an_answer_that_breaks_the_protocol_is_uncertain),
		TEST(an_errand_is_run_while_the_answer_is_on_its_way),
		TEST(a_request_waits_for_that_of_its_errand_to_go_together),
		TEST(the_deadline_is_kept_and_a_late_answer_harms_nobody),
		TEST(a_deadline_that_has_passed_sends_nothing),
		TEST(a_forgotten_statement_is_prepared_again),
		TEST(a_servers_error_comes_with_its_fields),
		TEST(an_uncertain_attempt_is_not_made_certain_by_a_refusal),
		TEST(with_no_host_nothing_is_sent),
		TEST(many_requests_get_each_its_own_answer),
		TEST(one_caller_keeps_within_the_bound_by_itself),
		TEST(past_the_bound_a_request_is_not_sent),
		TEST(a_connection_that_breaks_within_many_fails_each_of_them),
		TEST(unanswered_requests_give_a_connection_up),
		TEST(what_still_waits_in_the_queue_is_certainly_not_sent),
		TEST(a_slow_host_does_not_hold_up_what_may_be_asked_twice),
		TEST(a_host_that_misses_heartbeats_is_given_up),
		TEST(a_timeout_triggers_a_heartbeat),
		TEST(a_silent_host_is_given_the_time_that_is_allowed),
		TEST(events_trigger_a_refresh),
		TEST(the_control_connection_comes_back),
		TEST(hosts_may_die_under_load),
		TEST(threads_prepare_a_statement_once),
		TEST(closing_ends_what_is_under_way),
		TEST(another_cluster_at_the_same_address_gets_no_request),
		TEST(every_host_may_be_replaced_in_turn),
		TEST(the_cluster_is_remembered_across_a_restart),
		TEST(a_damaged_identity_file_stops_the_start),
		TEST(an_unavailable_system_auth_is_not_a_wrong_password),
		TEST(a_probe_logs_in_with_the_reloaded_password),
		TEST(a_probe_fails_when_the_contact_points_have_left),
		TEST(a_host_that_hangs_up_at_once_may_require_tls),
		TEST(warnings_are_logged_but_not_each_of_them),
		TEST(a_refused_cas_moves_on_and_the_host_is_avoided),
		TEST(a_cas_that_every_host_refuses_is_certainly_refused),
		TEST(a_cas_that_may_have_been_accepted_is_not_sent_again),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
