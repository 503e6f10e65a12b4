/* Lets tests/mta/mailauth and tools/spf-suite call this folder with DNS records in memory. It reads
 * one JSON request per line and writes one JSON response per line; tests/support/mailauth_driver.py
 * is its client. Bytes are in base64. */

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "format/text/encoding.h"
#include "mta/mailauth/inbound.h"
#include "mta/mailauth/keys.h"
#include "mta/mailauth/spf.h"
#include "mta/mailauth/tags.h"
#include "storage/schema/directory.h"
#include "testing/engine_memory.h"
#include "testing/resolver_memory.h"

static struct slice text_of(const json_t *value)
{
	return slice_of(json_string_value(value), json_string_length(value));
}

static struct slice text_field(const json_t *object, const char *name)
{
	return text_of(json_object_get(object, name));
}

static struct slice bytes_field(struct op *op, const json_t *object, const char *name)
{
	struct slice text = text_field(object, name), bytes = SLICE("");
	if (text.len && !base64_decode(&op->arena, text, &bytes))
		abort();
	return bytes;
}

static json_t *json_text(struct slice text)
{
	return json_stringn(text.len ? text.ptr : "", text.len);
}

static json_t *json_bytes(struct op *op, struct slice bytes)
{
	struct buf text = buf_in(&op->arena);
	base64_encode(&text, bytes);
	return json_text(buf_as_slice(&text));
}

static void load_records(struct op *op, const json_t *records, struct memory_resolver *resolver)
{
	for (size_t i = 0; i < json_array_size(records); i++) {
		const json_t *record = json_array_get(records, i);
		struct slice name = text_field(record, "name");
		enum dns_type type =
			(enum dns_type)json_integer_value(json_object_get(record, "type"));
		if (!json_object_get(record, "data"))
			memory_resolver_fail(resolver, name, type);
		else
			memory_resolver_add(resolver, name, type,
				(struct dns_record){bytes_field(op, record, "data"),
					(uint16_t)json_integer_value(
						json_object_get(record, "preference"))});
	}
}

static struct error *load_settings(struct op *op, const json_t *given)
{
	for (size_t i = 0; mailauth_settings[i].name; i++) {
		const struct setting *setting = &mailauth_settings[i];
		struct slice value = text_field(given, setting->name);
		TRY(setting_store(
			op, setting, value.ptr ? value : slice_from_cstr(setting->default_value)));
	}
	return NULL;
}

static struct error *run_spf(
	struct op *op, const json_t *request, struct resolver *resolver, json_t **ret_response)
{
	struct spf_request spf = {.resolver = resolver,
		.helo = text_field(request, "helo"),
		.sender = text_field(request, "sender")};
	if (!ip_address_parse(text_field(request, "client"), &spf.client))
		return op_fail(op, ERR_INVALID, "invalid client address");
	struct spf_result result = spf_check(op, &spf);
	*ret_response = json_pack("{s:s, s:o}", "result", auth_result_name(result.result),
		"explanation", json_text(result.explanation));
	return NULL;
}

static struct error *is_local(struct op *op, void *context, struct slice domain, bool *ret_is_local)
{
	*ret_is_local = list_count(*(const struct slice *)context, ',', domain) > 0;
	return NULL;
}

static struct error *run_check(
	struct op *op, const json_t *request, struct resolver *resolver, json_t **ret_response)
{
	static const char *const actions[] = {"accept", "junk", "refuse"};
	struct slice local_domains = text_field(request, "local_domains");
	struct inbound_mail mail = {.resolver = resolver,
		.server_name = text_field(request, "server_name"),
		.client_address = text_field(request, "client"),
		.helo = text_field(request, "helo"),
		.sender = text_field(request, "sender"),
		.content = bytes_field(op, request, "content"),
		.is_local_domain = is_local,
		.context = &local_domains};
	struct inbound_verdict verdict;
	TRY(load_settings(op, json_object_get(request, "settings")));
	TRY(inbound_check(op, &mail, &verdict));
	*ret_response = json_pack("{s:s, s:o, s:o, s:o, s:b}", "action", actions[verdict.action],
		"reply", json_text(verdict.reply), "field", json_text(verdict.field), "content",
		json_bytes(op, verdict.content), "is_same_slice",
		verdict.content.ptr == mail.content.ptr);
	return NULL;
}

static struct error *sign(struct op *op, const json_t *request, struct engine *engine,
	struct dkim_signer *signer, json_t **ret_response)
{
	struct slice domain = text_field(request, "domain"), current, fields;
	struct domain row = {.revision = 1, .created_us = 1};
	struct mutation put = {.table = &domain_table,
		.partition = domain,
		.value = row_encode_in(&op->arena, &domain_row, &row)};
	struct cas cas = {.table = &domain_table,
		.partition = domain,
		.mutations = &put,
		.mutation_count = 1};
	struct dkim_new_key key = {
		.selector = text_field(request, "selector"), .pem = text_field(request, "pem")};
	struct dkim_key_info added;
	TRY(engine_cas(engine, op, &cas, &current));
	TRY(dkim_keys_add(op, signer, domain, &key, &added));
	TRY(dkim_signer_sign(op, signer, bytes_field(op, request, "content"), &fields));
	*ret_response = json_pack("{s:o, s:o}", "fields", json_text(fields), "record",
		json_text(dkim_record_text(&op->arena, &added.key)));
	return NULL;
}

static struct error *run_sign(struct op *op, const json_t *request, json_t **ret_response)
{
	struct engine *engine = memory_engine_new(false);
	struct dkim_signer *signer = dkim_signer_new(engine);
	struct error *err = sign(op, request, engine, signer, ret_response);
	dkim_signer_free(signer);
	engine_close(engine);
	return err;
}

static json_t *respond(const json_t *request)
{
	AUTO_OP(op, "driver");
	struct memory_resolver resolver = memory_resolver_in(&op.arena);
	load_records(&op, json_object_get(request, "records"), &resolver);
	resolver.delay_ns =
		(uint64_t)json_integer_value(json_object_get(request, "delay_ms")) * NS_PER_MS;
	struct slice command = text_field(request, "command");
	json_t *response = NULL;
	struct error *err;
	if (slice_equal(command, SLICE("spf")))
		err = run_spf(&op, request, &resolver.resolver, &response);
	else if (slice_equal(command, SLICE("check")))
		err = run_check(&op, request, &resolver.resolver, &response);
	else if (slice_equal(command, SLICE("sign")))
		err = run_sign(&op, request, &response);
	else
		err = op_fail(&op, ERR_INVALID, "unknown command");
	if (err)
		return json_pack("{s:s}", "error", error_chain(&op.arena, err));
	json_object_set_new(response, "lookups", json_integer((json_int_t)resolver.lookups));
	return response;
}

int main(void)
{
	char *line = NULL;
	size_t capacity = 0;
	while (getline(&line, &capacity, stdin) > 0) {
		json_t *request = json_loads(line, JSON_ALLOW_NUL, NULL);
		json_t *response = respond(request);
		json_dumpf(response, stdout, JSON_COMPACT);
		putchar('\n');
		fflush(stdout);
		json_decref(response);
		json_decref(request);
	}
	free(line);
	return EXIT_SUCCESS;
}
