/* Makes DNS lookups for tests/mta/transport. The arguments are NAME=VALUE settings. Each input line
 * is "TYPE NAME", with the type's number, or "health", and is answered with one line of JSON. */

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/buf.h"
#include "base/health.h"
#include "wire/dns/resolver.h"

static json_t *text(struct slice bytes)
{
	return json_stringn(bytes.len ? bytes.ptr : "", bytes.len);
}

static json_t *look_up(struct op *op, struct resolver *resolver, struct slice line)
{
	struct slice word;
	uint32_t type;
	if (!slice_split(&line, ' ', &word) || !slice_parse_u32(word, &type))
		abort();
	struct dns_answer answer;
	struct error *err = dns_lookup(op, resolver, line, (enum dns_type)type, &answer);
	if (err)
		return json_pack("{ssss}", "kind", error_kind_name(err->kind), "error",
			error_chain(&op->arena, err));
	json_t *records = json_array();
	for (size_t i = 0; i < answer.count; i++) {
		struct buf hex = buf_in(&op->arena);
		for (size_t k = 0; k < answer.records[i].data.len; k++)
			buf_printf(&hex, "%02x", (uint8_t)answer.records[i].data.ptr[k]);
		json_array_append_new(records,
			json_pack("[io]", answer.records[i].preference, text(buf_as_slice(&hex))));
	}
	return json_pack("{sosbsbso}", "records", records, "exists", answer.name_exists, "secure",
		answer.is_secure, "name", text(answer.canonical_name));
}

static json_t *health(struct op *op)
{
	struct health_report report = {.arena = &op->arena};
	health_report_add_signals(&report);
	json_t *list = json_array();
	for (size_t i = 0; i < report.count; i++)
		json_array_append_new(list, text(report.items[i].text));
	return list;
}

static struct error *start(struct op *op, char **arguments, struct resolver **ret_resolver)
{
	for (; *arguments; arguments++) {
		struct slice value = slice_from_cstr(*arguments);
		struct slice name;
		(void)slice_split(&value, '=', &name);
		for (size_t i = 0; dns_settings[i].name; i++)
			if (slice_equal(name, slice_from_cstr(dns_settings[i].name)))
				TRY(setting_store(op, &dns_settings[i], value));
	}
	return resolver_open(op, ret_resolver);
}

int main(int argc, char **argv)
{
	AUTO_OP(op, "driver");
	struct resolver *resolver;
	struct error *err = start(&op, argv + 1, &resolver);
	if (err) {
		(void)fprintf(stderr, "%s\n", error_chain(&op.arena, err));
		return 1;
	}
	char line[1024];
	while (fgets(line, sizeof(line), stdin)) {
		struct slice request = slice_trim(slice_from_cstr(line));
		json_t *reply = slice_equal(request, SLICE("health"))
					? health(&op)
					: look_up(&op, resolver, request);
		if (json_dumpf(reply, stdout, 0) || puts("") < 0 || fflush(stdout))
			abort();
		json_decref(reply);
	}
	resolver_close(resolver);
	return 0;
}
