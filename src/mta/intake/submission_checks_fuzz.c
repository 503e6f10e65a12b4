#include <assert.h>

#include "mta/intake/dsn_request.h"
#include "format/header.h"
#include "mta/intake/header_repair.h"
#include "mta/intake/long_lines.h"
#include "mta/intake/submission_checks.h"
#include "net/networks.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

/* Checks that repaired lines need no second repair, and that the other parsers of submitted text do
 * not crash. */
int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct slice input = slice_of(bytes, size);
	struct slice fixed = submission_fix_line_ends(&op.arena, input, true);
	assert(submission_fix_line_ends(&op.arena, fixed, true).ptr == fixed.ptr);
	const struct slice single = header_repair(&op.arena, fixed);
	assert(slice_ends_with(single, slice_from(fixed, header_length(fixed))));
	struct slice repaired = long_lines_repair(&op.arena, fixed);
	assert(long_lines_repair(&op.arena, repaired).ptr == repaired.ptr);
	assert(submission_remove_bcc(&op.arena, input).len <= size);
	submission_missing_fields(&op, input, SLICE("a@example.org"), "example.org");
	dsn_asks_for(input, SLICE("DELAY"));
	networks_contain(input, "192.0.2.1");
	return 0;
}
