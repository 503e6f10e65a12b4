/* Fuzzes the parser and the checks of imported password hashes. */

#include <assert.h>

#include "users/auth/foreign_hash.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

/* Every hash that is accepted must be checkable without an error. Only the cheap schemes are
 * actually checked here. */
int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct slice hash, given = slice_of(bytes, size);
	bool is_password, matches;
	struct error *err = foreign_hash_parse(&op, given, &hash, &is_password);
	assert(!err || err->kind == ERR_INVALID);
	if (err || is_password)
		return 0;
	bool is_cheap = slice_find_char(hash, '$') == hash.len ||
			slice_starts_with_nocase(hash, SLICE("{MD5}")) ||
			slice_starts_with_nocase(hash, SLICE("{MD5-CRYPT}"));
	if (is_cheap)
		assert(!foreign_hash_check(&op, hash, SLICE("hold fast"), &matches));
	return 0;
}
