/* Makes delivery attempts for tests/mta/transport. The arguments are NAME=VALUE settings. Each
 * input line is an attempt in JSON, and is answered with one line of JSON. SIGUSR1 cancels. */

#include <jansson.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "mta/transport/transport.h"
#include "wire/dns/resolver.h"

static struct transport *transport;

static json_t *text(struct slice bytes)
{
	return json_stringn(bytes.len ? bytes.ptr : "", bytes.len);
}

static struct slice field(const json_t *object, const char *name)
{
	const json_t *value = json_object_get(object, name);
	return slice_of(json_string_value(value), json_string_length(value));
}

static bool flag(const json_t *object, const char *name)
{
	return json_is_true(json_object_get(object, name));
}

static struct slice read_file(struct op *op, struct slice path)
{
	FILE *file = fopen(arena_cstr(&op->arena, path), "re");
	if (!file || fseek(file, 0, SEEK_END))
		abort();
	size_t length = (size_t)ftell(file);
	char *bytes = arena_alloc_raw(&op->arena, length + 1);
	if (fseek(file, 0, SEEK_SET) || fread(bytes, 1, length, file) != length || fclose(file))
		abort();
	return slice_of(bytes, length);
}

static bool may_finish(void *request)
{
	return !flag(request, "abandons");
}

static json_t *describe(struct op *op, struct slice sender, const struct transport_recipient *to)
{
	static const char *const outcomes[] = {"deferred", "delivered", "failed"};
	struct transport_route route =
		transport_route(op, transport, sender, to->address, SLICE_NONE);
	return json_pack("{sssssosbsosbsbsosbsIsI}", "outcome", outcomes[to->outcome], "status",
		to->status, "reply", text(to->reply), "is_peer_reply", to->is_peer_reply, "peer",
		text(to->peer), "peer_takes_dsn", to->peer_takes_dsn, "may_have_arrived",
		to->may_have_arrived, "destination", text(route.destination), "signs", route.signs,
		"concurrency", (json_int_t)route.concurrency, "rate",
		(json_int_t)route.mails_per_minute);
}

static json_t *make_attempt(json_t *request)
{
	AUTO_OP(op, "attempt");
	const json_t *addresses = json_object_get(request, "to");
	size_t count = json_array_size(addresses);
	struct transport_attempt attempt = {
		.sender = field(request, "sender"),
		.ret = field(request, "ret"),
		.envid = field(request, "envid"),
		.is_utf8 = flag(request, "is_utf8"),
		.is_binary = flag(request, "is_binary"),
		.requires_tls = flag(request, "requires_tls"),
		.is_retry = flag(request, "is_retry"),
		.priority = (int)json_integer_value(json_object_get(request, "priority")),
		.added_header = field(request, "added_header"),
		.content = read_file(&op, field(request, "file")),
		.recipients = ARENA_ARRAY(&op.arena, struct transport_recipient, count),
		.recipient_count = count,
		.may_finish = may_finish,
		.context = request,
	};
	for (size_t i = 0; i < count; i++)
		attempt.recipients[i] = (struct transport_recipient){
			.address = slice_from_cstr(json_string_value(json_array_get(addresses, i))),
			.notify = field(request, "notify"),
			.orcpt = field(request, "orcpt")};
	transport_close_idle(transport);
	transport_send(&op, transport, &attempt);
	json_t *results = json_array();
	for (size_t i = 0; i < count; i++) {
		json_t *result = describe(&op, attempt.sender, &attempt.recipients[i]);
		if (json_object_set_new(result, "tls", text(attempt.tls)) ||
			json_object_set_new(
				result, "is_down", json_boolean(attempt.is_destination_down)) ||
			json_array_append_new(results, result))
			abort();
	}
	return results;
}

static struct error *store(struct op *op, const struct setting *settings, char **arguments)
{
	for (size_t i = 0; settings[i].name; i++) {
		struct slice value = slice_from_cstr(settings[i].default_value);
		for (char **argument = arguments; *argument; argument++) {
			struct slice rest = slice_from_cstr(*argument);
			struct slice name;
			if (slice_split(&rest, '=', &name) &&
				slice_equal(name, slice_from_cstr(settings[i].name)))
				value = rest;
		}
		TRY(setting_store(op, &settings[i], value));
	}
	return NULL;
}

static struct error *start(struct op *op, char **arguments, struct resolver **ret_resolver)
{
	const char *setting;
	TRY(store(op, dns_settings, arguments));
	TRY(store(op, transport_settings, arguments));
	TRY(transport_check(op, &(bool){false}, &setting));
	TRY(resolver_open(op, ret_resolver));
	return transport_open(op, *ret_resolver, NULL, "mail.example.org", &transport);
}

static void cancel(int number)
{
	transport_cancel(transport); /* NOLINT: without a relay, an atomic store and a write(2) */
}

int main(int argc, char **argv)
{
	AUTO_OP(op, "driver");
	struct resolver *resolver = NULL;
	struct error *err = start(&op, argv + 1, &resolver);
	if (err) {
		(void)fprintf(stderr, "%s\n", error_chain(&op.arena, err));
		resolver_close(resolver);
		return 1;
	}
	if (signal(SIGPIPE, SIG_IGN) == SIG_ERR || signal(SIGUSR1, cancel) == SIG_ERR)
		abort();
	for (json_t *request; (request = json_loadf(stdin, JSON_DISABLE_EOF_CHECK, NULL));) {
		json_t *reply = make_attempt(request);
		if (json_dumpf(reply, stdout, 0) || puts("") < 0 || fflush(stdout))
			abort();
		json_decref(reply);
		json_decref(request);
	}
	transport_close(transport);
	resolver_close(resolver);
	return 0;
}
