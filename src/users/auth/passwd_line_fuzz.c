/* Fuzzes the parser and the writer of passwd-file lines. */

#include <assert.h>

#include "users/auth/passwd_line.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

/* A line that parses must survive a round trip. */
int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct passwd_line line, again;
	bool has_user;
	struct error *err = passwd_line_parse(&op, slice_of(bytes, size), &has_user, &line);
	if (err || !has_user)
		return 0;
	struct buf text = buf_in(&op.arena);
	passwd_line_write(&text, &line);
	err = passwd_line_parse(&op, buf_as_slice(&text), &has_user, &again);
	assert(!err && has_user && slice_equal(line.user, again.user) &&
		slice_equal(line.hash, again.hash) && line.quota.bytes == again.quota.bytes &&
		line.quota.count == again.quota.count && line.is_disabled == again.is_disabled);
	return 0;
}
