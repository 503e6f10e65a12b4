/* Runs the inbound check on arbitrary messages: From, DKIM, ARC and forged results. */

#include <assert.h>

#include "mta/mailauth/authors.h"
#include "mta/mailauth/inbound.h"
#include "testing/resolver_memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct error *is_local(struct op *op, void *context, struct slice domain, bool *ret_is_local)
{
	*ret_is_local = slice_equal(domain, SLICE("example.org"));
	return NULL;
}

static void check_lines(struct slice field)
{
	struct slice line;
	assert(slice_ends_with(field, SLICE("\r\n")));
	field.len--;
	for (bool is_first = true; slice_split(&field, '\n', &line); is_first = false) {
		assert(line.len > 2 && line.len < 1000 && line.ptr[line.len - 1] == '\r');
		assert(is_first || line.ptr[0] == '\t');
		for (size_t i = 1; i + 1 < line.len; i++)
			assert(line.ptr[i] >= ' ' && line.ptr[i] <= '~');
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	AUTO_OP(op, "fuzz");
	mailauth_config = (struct mailauth_config){.dmarc_reject = INBOUND_REFUSE,
		.local_sender = INBOUND_REFUSE,
		.trusted_sealers = "a.test",
		.dns_timeout_ms = 20000,
		.max_signatures = 10};
	struct memory_resolver resolver = memory_resolver_in(&op.arena);
	memory_resolver_add(&resolver, SLICE("_dmarc.a.test"), DNS_TXT,
		(struct dns_record){SLICE("v=DMARC1; p=reject; np=quarantine")});
	memory_resolver_add(&resolver, SLICE("s._domainkey.a.test"), DNS_TXT,
		(struct dns_record){
			SLICE("k=ed25519; p=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=")});
	memory_resolver_fail(&resolver, SLICE("t._domainkey.a.test"), DNS_TXT);
	struct inbound_mail mail = {.resolver = &resolver.resolver,
		.server_name = SLICE("mx.test"),
		.client_address = SLICE("192.0.2.1"),
		.helo = SLICE("a.test"),
		.content = slice_of(data, size),
		.is_local_domain = is_local};
	struct inbound_verdict verdict;
	struct error *err = inbound_check(&op, &mail, &verdict);
	assert(!err);
	check_lines(verdict.field);
	assert((verdict.action == INBOUND_ACCEPT) == !verdict.reply.len);
	assert(auth_results_remove(&op, mail.server_name, verdict.content).len ==
		verdict.content.len);
	assert(!authors_are_qualified(&op.arena, mail.content) ||
		slice_find_char(mail.content, '@') < size);
	return 0;
}
