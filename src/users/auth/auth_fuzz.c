/* Fuzzes SASL exchanges against a backend with fixed users. */

#include <assert.h>

#include "users/auth/auth.h"
#include "users/auth/local_backend.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

/* Finds a user with SCRAM keys that no known password matches. */
static struct error *find_login(
	struct op *op, struct accounts *accounts, struct slice name, struct login *ret_login)
{
	if (!slice_starts_with(name, SLICE("a")))
		return op_fail(op, ERR_NOT_FOUND, "nobody");
	*ret_login = (struct login){.is_enabled = true,
		.scram_salt = SLICE("0123456789abcdef"),
		.scram_iterations = 4096,
		.scram_stored_key = SLICE("0123456789abcdef0123456789abcdef"),
		.scram_server_key = SLICE("0123456789abcdef0123456789abcdef")};
	return NULL;
}

static struct error *find_salt_key(
	struct op *op, struct accounts *accounts, struct slice name, uint64_t *ret_key)
{
	*ret_key = name.len;
	return name.len ? NULL : op_fail(op, ERR_NOT_FOUND, "no such domain");
}

/* The first byte chooses a mechanism, and each line is one response. No input may log in. */
int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	if (!size)
		return 0;
	AUTO_OP(op, "fuzz");
	struct local_backend local = local_backend_of(NULL);
	local.find_login = find_login;
	local.find_salt_key = find_salt_key;
	const struct sasl_terms terms = {.backend = &local.backend,
		.is_private = true,
		.channel_binding = SLICE("0123456789abcdef0123456789abcdef")};
	const char *mechanism = sasl_mechanisms(&terms)[bytes[0] % 4];
	struct sasl_exchange *exchange;
	struct error *err = sasl_begin(&op, &terms, slice_from_cstr(mechanism), &exchange);
	assert(!err);
	struct slice rest = slice_of(bytes + 1, size - 1), line, output;
	enum sasl_outcome outcome = SASL_CONTINUE;
	while (!err && outcome == SASL_CONTINUE && slice_split(&rest, '\n', &line))
		err = sasl_step(&op, exchange, line, &output, &outcome);
	assert(outcome != SASL_SIGNED_IN);
	sasl_free(exchange);
	return 0;
}
